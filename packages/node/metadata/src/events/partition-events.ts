// Describes partition changes as human-readable events. Records do not contain their cause, so it is inferred from the
// broker changes in the same decision. Partitions with the same change share one event, because one failed broker
// affects thousands of partitions.
import type { MetadataDelta } from '../image/metadata-delta.ts'
import type { MetadataImage } from '../image/metadata-image.ts'
import {
  isReassigning,
  isSameList,
  NO_LEADER,
  type PartitionRegistration,
  RECOVERING
} from '../image/partition-registration.ts'
import { abbreviatePartitions, type ClusterEvent, info, warning, without } from './cluster-event.ts'
import { isFencingExpected, listLosslessRecoveries } from './notes.ts'

/** Each unclean election may have lost records, so an event lists many more of these partitions. */
const UNCLEAN_NAMES_MAX = 1000

interface Change {
  readonly before: PartitionRegistration
  readonly after: PartitionRegistration
  /** The reason why a broker cannot serve after this decision, as a clause. */
  cause(brokerId: number): string | undefined
  isStopping(brokerId: number): boolean
  hasRestarted(brokerId: number): boolean
  readonly isLossless: boolean
}

export function partitionEvents(delta: MetadataDelta, image: MetadataImage): ClusterEvent[] {
  const groups = new Map<string, { event: ClusterEvent; names: string[] }>()
  const cause = (brokerId: number) => brokerCause(delta, image, brokerId)
  const isStopping = (brokerId: number) =>
    image.brokers.get(brokerId)?.inControlledShutdown === true || isFencingExpected(delta.notes, brokerId)
  const hasRestarted = (brokerId: number) =>
    (image.brokers.get(brokerId)?.epoch ?? -1) > (delta.base.brokers.get(brokerId)?.epoch ?? -1)
  const lossless = listLosslessRecoveries(delta.notes)
  for (const { id, name, before: topicBefore, changedPartitions } of delta.changedTopics.values()) {
    const partitions = image.topicById(id)?.partitions
    for (const index of changedPartitions) {
      const before = topicBefore?.partitions.get(index)
      const after = partitions?.get(index)
      if (before === undefined || after === undefined) continue
      const change = { before, after, cause, isStopping, hasRestarted, isLossless: lossless.has(`${name}-${index}`) }
      for (const event of [reassignmentEvent(change), leaderEvent(change), isrEvent(change)]) {
        if (event === undefined) continue
        const group = groups.getOrInsertComputed(event.message, () => ({ event, names: [] }))
        group.names.push(`${name}-${index}`)
      }
    }
  }
  return Array.from(groups.values(), ({ event, names }) => ({
    ...event,
    message: `${event.message}: ${abbreviatePartitions(names, event.type === 'unclean-election' ? UNCLEAN_NAMES_MAX : undefined)}`
  }))
}

function brokerCause(delta: MetadataDelta, image: MetadataImage, id: number): string | undefined {
  const before = delta.base.brokers.get(id)
  const after = image.brokers.get(id)
  if (after === undefined) return `broker ${id} was removed`
  if (before?.epoch !== after.epoch) return `broker ${id} has restarted`
  if (after.inControlledShutdown) return `broker ${id} is shutting down`
  if (after.fenced) return `broker ${id} is fenced`
  if (after.directories.length < before.directories.length) return `a log directory of broker ${id} has failed`
  return undefined
}

const because = (cause: string | undefined): string => (cause === undefined ? '' : `, because ${cause}`)

function leaderEvent({ before, after, cause, isStopping, hasRestarted, isLossless }: Change): ClusterEvent | undefined {
  const { leader } = after
  if (leader === before.leader) return undefined
  if (leader === NO_LEADER) {
    // After a restart, the recovery reports a loss, or a partition that stays without a leader.
    const report = isStopping(before.leader) || hasRestarted(before.leader) ? info : warning
    return report('leader-lost', `No leader${because(cause(before.leader))}; reads and writes wait`)
  }
  // The last step of a reassignment adds a replica to the ISR and elects it in one record.
  const hasCaughtUp = before.addingReplicas.includes(leader) && after.leaderRecoveryState !== RECOVERING
  if (!before.isr.includes(leader) && !before.elr.includes(leader) && !hasCaughtUp) {
    const wasLast = before.isr.length === 0 && before.elr.length === 0
    if (wasLast && after.replicas.length === 1)
      return info('leader-changed', `Broker ${leader} leads again after an unclean shutdown, as the only replica`)
    if (isLossless)
      return info('leader-changed', `Broker ${leader} leads after an unclean shutdown, with all committed records`)
    return warning(
      'unclean-election',
      wasLast
        ? `Unclean recovery by broker ${leader}, after all in-sync replicas stopped uncleanly; records that had not reached its disk may be lost`
        : `Unclean leader election of broker ${leader}, which was not in sync; committed records that it lacks are lost`
    )
  }
  if (before.leader === NO_LEADER)
    return info('leader-changed', `Broker ${leader} leads after a period without a leader`)
  const reason = !after.replicas.includes(before.leader)
    ? 'of a reassignment'
    : (cause(before.leader) ?? (leader === after.replicas[0] ? 'it is the preferred leader' : undefined))
  return info('leader-changed', `Broker ${leader} leads instead of broker ${before.leader}${because(reason)}`)
}

function isrEvent({ before, after, cause }: Change): ClusterEvent | undefined {
  if (after.leader === NO_LEADER) return undefined
  const left = without(before.isr, after.isr).filter((id) => after.replicas.includes(id))
  const joined = without(after.isr, before.isr).filter((id) => id !== after.leader)
  if (left.length > 0) {
    const reason =
      cause(left[0]) ?? (after.leader === before.leader ? 'the leader reported that it is lagging' : undefined)
    return info('isr-shrunk', `Broker ${left.join()} left the ISR${because(reason)}`)
  }
  return joined.length === 0 ? undefined : info('isr-expanded', `Broker ${joined.join()} joined the ISR`)
}

function reassignmentEvent({ before, after }: Change): ClusterEvent | undefined {
  if (isReassigning(after)) {
    const target = without(after.replicas, after.removingReplicas).join()
    if (isReassigning(before) && target === without(before.replicas, before.removingReplicas).join()) return undefined
    const source = without(after.replicas, after.addingReplicas).join()
    return info('reassignment-started', `Reassignment from brokers ${source} to ${target} started`)
  }
  if (!isReassigning(before) && isSameList(after.replicas, before.replicas)) return undefined
  const replicas = after.replicas.join()
  return without(before.addingReplicas, after.replicas).length > 0
    ? info('reassignment-cancelled', `Reassignment cancelled, back to brokers ${replicas}`)
    : info('reassignment-completed', `Reassignment to brokers ${replicas} completed`)
}
