// Implements `consumer.ready()`: waits until the consumer has partitions, and a position in each of them that is
// stored if its group stores start offsets.
//
// An empty assignment proves nothing, because a coordinator may send one before the real assignment. A member without
// partitions is therefore ready only when the coordinator confirms that other members have them all.
import { describeConsumerGroups } from '../admin/groups.ts'
import type { Cluster } from '../network/cluster.ts'
import type { CallOptions } from '../types.ts'
import type { Assignment } from './assignment.ts'
import type { Commits } from './group/commits.ts'
import type { Membership } from './group/membership.ts'

interface Readiness {
  readonly cluster: Cluster
  readonly assignment: Assignment
  readonly membership: Membership | undefined
  readonly commits: Pick<Commits, 'isStoringStart'>
  /** Works towards the positions, and resolves after the next event or a short time. */
  readonly advance: (signal: AbortSignal) => Promise<void>
}

const DESCRIBE_INTERVAL_MS = 1000

export function awaitReady(readiness: Readiness, options: CallOptions): Promise<void> {
  const { cluster, assignment, commits, advance } = readiness
  const { clock } = cluster.world

  return cluster.retry('Waiting for partitions and their positions', options, async (signal) => {
    for (let describeAtMs = clock.monotonicMs() + DESCRIBE_INTERVAL_MS; ; await advance(signal)) {
      const states = [...assignment.states()]
      if (states.length > 0 && states.every(({ hasPosition }) => hasPosition) && !commits.isStoringStart) return
      if (states.length > 0 || clock.monotonicMs() < describeAtMs) continue

      if (await isSpareMember(readiness, signal)) return
      describeAtMs = clock.monotonicMs() + DESCRIBE_INTERVAL_MS
    }
  })
}

async function isSpareMember({ cluster, membership }: Readiness, signal: AbortSignal): Promise<boolean> {
  const { groupId, memberId } = membership?.identity() ?? {}
  if (groupId === undefined || !memberId) return false

  const { values } = await describeConsumerGroups(cluster, [groupId], { signal }).outcomes()
  const { groupState, members = [] } = values.get(groupId) ?? {}
  const own = members.find(({ consumerId }) => consumerId === memberId)
  const hasOthers = members.some(({ assignment }) => assignment.length > 0)
  return groupState === 'Stable' && own?.assignment.length === 0 && hasOthers
}
