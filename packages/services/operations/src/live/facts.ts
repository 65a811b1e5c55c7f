// Queries the cluster for a subscription's initial positions, and for the facts that `decideResume` needs.
import {
  type Cursor,
  LOG_START,
  listPartitions,
  type PartitionFacts,
  predatesHorizon,
  type ResumePolicy,
  type TopicFacts,
  UNRESOLVED
} from './resume.ts'
import { SILENCE_MS, type Source, type TopicState } from './source.ts'
import type { Position } from './spans.ts'

export type Start = 'earliest' | 'latest' | { readonly timestamp: number } | { readonly offset: number }

export interface ReadPolicy extends ResumePolicy {
  /** The client keeps only offsets and epochs, so it needs all leaders to start and gets no `compacted` gap. */
  readonly hasPlainCursor?: boolean | undefined
}

/** What a replay has learned about a position that the leader rejected. */
export interface Rejection extends PartitionFacts {
  readonly partition: number
}

/** Lists only the offsets that can affect the decision. For a plain reconnect, that is none. */
export async function collectFacts(
  source: Source,
  state: TopicState,
  { cursor, policy, rejection }: { cursor: Cursor; policy: ReadPolicy; rejection?: Rejection | undefined }
): Promise<TopicFacts> {
  const retentionMs = policy.hasPlainCursor ? undefined : await source.findTombstoneRetentionMs(state)
  const tombstoneHorizonMs = retentionMs === undefined ? undefined : Math.max(0, source.brokerTimeMs - retentionMs)
  const isOld = predatesHorizon(cursor, tombstoneHorizonMs)
  const hasUnresolved = cursor.positions.values().some(({ offset }) => offset < 0)
  const maySkip = policy.isKeyPartitioned === true || policy.replayOffsetsMax !== undefined

  const online = listPartitions(state.partitionCount, policy).filter((each) => !state.offline.includes(each))
  const list = async (spec: 'earliest' | 'latest' | { timestamp: number }) =>
    (await source.list(online, spec, SILENCE_MS)).positions
  const ends = isOld || hasUnresolved || maySkip ? await list('latest') : undefined
  const starts = isOld || rejection?.start !== undefined ? await list('earliest') : undefined
  const recent = isOld ? await list({ timestamp: tombstoneHorizonMs ?? 0 }) : undefined

  const partitions = new Map<number, PartitionFacts>()
  for (const partition of online) {
    const end = ends?.get(partition)
    const offset = recent?.get(partition)?.offset
    partitions.set(partition, {
      start: starts?.get(partition),
      end,
      horizonOffset: offset === -1 ? end?.offset : offset
    })
  }
  if (rejection !== undefined)
    partitions.set(rejection.partition, { ...partitions.get(rejection.partition), ...rejection })
  return { topicId: state.topicId, partitionCount: state.partitionCount, tombstoneHorizonMs, partitions }
}

export async function findStart(
  source: Source,
  state: TopicState,
  from: Start,
  policy: ReadPolicy
): Promise<Map<number, Position>> {
  const partitions = listPartitions(state.partitionCount, policy)
  if (typeof from === 'string') {
    const online = partitions.filter((partition) => !state.offline.includes(partition))
    const found = await source.listAll(policy.hasPlainCursor || online.length === 0 ? partitions : online, from)
    const fallback = from === 'earliest' ? LOG_START : UNRESOLVED
    return new Map(partitions.map((partition) => [partition, found.get(partition) ?? fallback]))
  }

  // List the ends first, so that a record that arrives between the two requests is not skipped.
  const ends = await source.listAll(partitions, 'latest')
  const found = await source.listAll(partitions, 'timestamp' in from ? from : 'earliest')
  return new Map(
    Array.from(ends, ([partition, end]) => {
      const first = found.get(partition)?.offset ?? -1
      const offset = 'offset' in from ? Math.max(first, from.offset) : first
      return [partition, offset < 0 || offset >= end.offset ? end : { offset, epoch: -1 }]
    })
  )
}
