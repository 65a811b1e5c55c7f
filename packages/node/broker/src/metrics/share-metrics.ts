// Share group metrics: records in the partitions that this node leads, and the lag of the groups that it coordinates.
// Computing a lag needs data from other brokers, so each scrape requests that data, and skips groups whose responses do
// not arrive in time.
import type { GroupCoordinator } from '@odradek/coordinator'
import { ErrorCode, ListGroupsRequest } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { counter, type Family, gauge, labelled, type Sample } from '../instruments/prometheus-text.ts'
import type { SharePartition } from '../share/share-partition.ts'
import type { Sharing } from '../share/sharing.ts'
import { coordinatorFamilies } from './coordinator-metrics.ts'
import { OWN_REQUEST } from './group-metrics.ts'
import { LagSums } from './lag-metrics.ts'

interface Sources {
  readonly groups: Pick<GroupCoordinator, 'listGroups'> & {
    readonly share: Pick<GroupCoordinator['share'], 'describeOffsets'>
  }
  readonly world: Pick<World, 'timers'>
}

const TIMEOUT_MS = 2000
const GROUPS_AT_ONCE = 8
const DEAD_LETTER_METRICS = [
  ['kafka_server_sharegroupmetrics_deadletterqueuerecordcount_count_total', 'records'],
  ['kafka_server_sharegroupmetrics_deadletterqueuetotalproducerequests_total', 'produceRequests'],
  ['kafka_server_sharegroupmetrics_deadletterqueuefailedproducerequests_total', 'failures']
] as const

export function* shareFamilies({ partitions, coordinator, deadLetters }: Sharing): Generator<Family> {
  yield gauge('kafka_server_sharesessioncache_sharesessionscount', partitions.sessions.size)
  yield gauge('kafka_server_sharesessioncache_sharepartitionscount', partitions.sessions.partitionCount)
  yield counter('kafka_server_sharesessioncache_sharesessionevictions_total', partitions.evictions)
  const [, Accept, Release, Reject, Renew] = partitions.acknowledged
  yield labelled('kafka_server_sharegroupmetrics_recordacknowledgements_total', 'counter', 'ackType', {
    Accept,
    Release,
    Reject,
    Renew
  })
  for (const [name, field] of DEAD_LETTER_METRICS)
    yield {
      name,
      type: 'counter',
      samples: Array.from(deadLetters.counts, ([group, counts]) => ({ labels: { group }, value: counts[field] }))
    }
  const samples = (read: (shared: SharePartition) => number): Sample[] =>
    partitions.all().map((shared) => ({
      labels: { group: shared.groupId, topic: shared.partition.topic, partition: String(shared.partition.partition) },
      value: read(shared)
    }))
  const prefix = 'kafka_server_sharepartitionmetrics'
  yield { name: `${prefix}_inflightmessagecount`, type: 'gauge', samples: samples(({ inFlight }) => inFlight.records) }
  yield { name: `${prefix}_inflightbatchcount`, type: 'gauge', samples: samples(({ inFlight }) => inFlight.ranges) }
  yield {
    name: `${prefix}_acquisitionlocktimeout_total`,
    type: 'counter',
    samples: samples(({ lockTimeouts }) => lockTimeouts)
  }
  yield* coordinatorFamilies('kafka_server_share_coordinator_metrics', coordinator.runtimeMetrics)
  yield counter('kafka_server_share_coordinator_metrics_write_total', coordinator.writeCount)
}

export async function shareLagSamples({ groups, world }: Sources, detail = 'partition'): Promise<readonly Sample[]> {
  const waiting = groups
    .listGroups(OWN_REQUEST, ListGroupsRequest.create({ typesFilter: ['share'] }))
    .groups.map(({ groupId }) => groupId)
  if (waiting.length === 0) return []
  const found: Sample[] = []
  const ask = async (): Promise<void> => {
    for (let groupId = waiting.pop(); groupId !== undefined; groupId = waiting.pop()) {
      const { topics } = await groups.share.describeOffsets({ groupId, topics: null })
      const sums = new LagSums({ sharegroup: groupId }, detail)
      for (const { topicName: topic, partitions } of topics) {
        for (const { partitionIndex, errorCode, lag } of partitions) {
          // A partition that the group has not started to read has no lag.
          if (errorCode === ErrorCode.NONE && lag < 0) continue
          if (detail !== 'partition') sums.add(topic, errorCode === ErrorCode.NONE ? lag : Number.NaN)
          else if (errorCode === ErrorCode.NONE)
            found.push({ labels: { sharegroup: groupId, topic, partition: String(partitionIndex) }, value: lag })
        }
      }
      for (const sample of sums.samples()) found.push(sample)
    }
  }
  const late = Promise.withResolvers<void>()
  const timer = world.timers.schedule(TIMEOUT_MS, late.resolve)
  await Promise.race([Promise.allSettled(Array.from({ length: GROUPS_AT_ONCE }, ask)), late.promise])
  timer.cancel()
  // Late responses must neither start further requests nor change the result.
  waiting.length = 0
  return [...found]
}
