// The evidence in a flow's offset-syncs and checkpoints topics. A running task keeps only 64 offset syncs per
// partition, so it may have translated a group's offset with a sync that it has since dropped. This reader keeps the
// closest sync for each committed offset, which bounds its memory by the number of committed offsets.

import { topicPartitionKey } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import { type Checkpoint, type KeyAndValue, type OffsetSync, parseCheckpoint, parseOffsetSync } from '../formats.ts'
import type { GroupOffset } from '../group-offsets.ts'
import { OffsetSyncs } from '../offset-syncs.ts'
import { isOtherTopic, topicIdsFromHeaders, type WithTopicIds } from '../topic-ids.ts'
import type { Clusters, ClusterView } from './clusters.ts'

interface PartitionHistory {
  last?: OffsetSync
  /** The current target partition has no record from below this source offset. */
  firstCopiedOffset: number
  /** By committed offset, the newest offset sync at or before it. */
  readonly closest: Map<number, OffsetSync | undefined>
  /** The last checkpoint of each group. It outlives offset syncs that compaction removes. */
  readonly checkpoints: Map<string, Checkpoint>
}

export class SyncHistory {
  /** The offset syncs that a task would keep. */
  readonly syncs = new OffsetSyncs()
  readonly #partitions = new Map<string, PartitionHistory>()

  static async read({ pair, source, target }: Clusters, offsets: readonly GroupOffset[]): Promise<SyncHistory> {
    const history = new SyncHistory()
    for (const committed of offsets) history.get(committed).closest.set(committed.offset, undefined)

    const syncsCluster = pair.syncs.kafka === pair.sourceKafka ? source : target
    for await (const sync of readParsed(syncsCluster, pair.syncs.topic, parseOffsetSync)) {
      if (!isOtherTopic(sync.topicId, source.topicIds.get(sync.topic))) history.#add(sync)
    }

    const originals = new Map(source.topics.keys().map((topic) => [pair.copyName(topic), topic]))
    for await (const checkpoint of readParsed(target, pair.policy.checkpointsTopic(pair.source), parseCheckpoint)) {
      const topic = originals.get(checkpoint.topic)
      if (topic === undefined || isOtherTopic(checkpoint.topicId, source.topicIds.get(topic))) continue
      if (isOtherTopic(checkpoint.copyId, target.topicIds.get(checkpoint.topic))) continue
      history.get({ topic, partition: checkpoint.partition }).checkpoints.set(checkpoint.group, checkpoint)
    }
    return history
  }

  /** Returns the history of a source partition. */
  get(partition: TopicPartition): PartitionHistory {
    const key = topicPartitionKey(partition)
    return this.#partitions.getOrInsertComputed(key, () => ({
      firstCopiedOffset: 0,
      closest: new Map(),
      checkpoints: new Map()
    }))
  }

  #add(sync: OffsetSync): void {
    this.syncs.add(sync)
    const history = this.get(sync)
    const isFirstOfCopy = sync.downstreamOffset === 0
    history.firstCopiedOffset = isFirstOfCopy
      ? sync.upstreamOffset
      : Math.min(history.firstCopiedOffset, sync.upstreamOffset)
    history.last = sync

    for (const offset of history.closest.keys()) {
      if (sync.upstreamOffset <= offset) history.closest.set(offset, sync)
      else if (isFirstOfCopy) history.closest.set(offset, undefined)
    }
  }
}

/** Skips records that are not in MirrorMaker's format, as the checkpoint task does. */
export async function* readParsed<T>(
  cluster: Pick<ClusterView, 'committed'> & { readonly topicIds: ReadonlyMap<string, unknown> },
  topic: string,
  parse: (bytes: KeyAndValue) => T
): AsyncGenerator<T & WithTopicIds> {
  if (!cluster.topicIds.has(topic)) return
  for await (const record of cluster.committed.readTopic(topic)) {
    const { rawKey: key, rawValue: value } = record
    try {
      if (key !== null && value !== null) yield { ...parse({ key, value }), ...topicIdsFromHeaders(record) }
    } catch (error) {
      if (!(error instanceof RangeError)) throw error
    }
  }
}
