// Translates source offsets to target offsets. An offset sync pairs a source offset with its target offset. Only some
// syncs are stored, and an offset between two syncs is translated with the earlier sync, so a consumer that fails over
// may read records again but never misses any.

import { topicPartitionKey } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import type { OffsetSync } from './formats.ts'
import { isOtherTopic, type WithTopicId, type WithTopicIds } from './topic-ids.ts'

const SYNCS_MAX = 64

export type StoredSync = OffsetSync & WithTopicIds

/** Translates an offset with an offset sync at or before it. */
export function translateWith(sync: OffsetSync, upstream: number): number {
  return sync.upstreamOffset === upstream ? sync.downstreamOffset : sync.downstreamOffset + 1
}

export class OffsetSyncs {
  /** By partition, the newest first. */
  readonly #syncs = new Map<string, StoredSync[]>()

  add(sync: StoredSync): void {
    const name = topicPartitionKey(sync)
    const known = this.#ofTopic(name, sync.topicId)
    // Offsets decrease when records are replicated again, or when the target topic or a source topic without an id is
    // recreated.
    const kept = known.filter(
      (old) => old.upstreamOffset < sync.upstreamOffset && old.downstreamOffset < sync.downstreamOffset
    )
    const syncs = [sync, ...kept]
    if (syncs.length > SYNCS_MAX) syncs.splice(findEvictionIndex(syncs), 1)
    this.#syncs.set(name, syncs)
  }

  /**
   * The target offset at which a consumer resumes after reading everything below `upstream`; undefined if it is
   * unknown.
   */
  translate(partition: TopicPartition & WithTopicId, upstream: number): number | undefined {
    const sync = this.find(partition, upstream)
    return sync && translateWith(sync, upstream)
  }

  /** The newest offset sync at or before `upstream`. */
  find(partition: TopicPartition & WithTopicId, upstream: number): StoredSync | undefined {
    const syncs = this.#ofTopic(topicPartitionKey(partition), partition.topicId)
    return syncs.find(({ upstreamOffset }) => upstreamOffset <= upstream)
  }

  /** The offset syncs of a deleted topic do not apply to a new topic with the same name. */
  #ofTopic(name: string, topicId: string | undefined): readonly StoredSync[] {
    const syncs = this.#syncs.get(name) ?? []
    return isOtherTopic(syncs[0]?.topicId, topicId) ? [] : syncs
  }
}

/**
 * Finds the offset sync whose removal loses the least precision: the smallest gap relative to its distance from the
 * newest sync. The two newest syncs and the oldest sync are always kept.
 */
function findEvictionIndex(syncs: readonly OffsetSync[]): number {
  const newest = syncs[0].upstreamOffset
  let found = syncs.length - 2
  let least = Number.POSITIVE_INFINITY
  for (let i = 2; i < syncs.length - 1; i++) {
    const gap = (syncs[i - 1].upstreamOffset - syncs[i + 1].upstreamOffset) / (newest - syncs[i].upstreamOffset + 1)
    if (gap < least) {
      least = gap
      found = i
    }
  }
  return found
}

/** Decides for one partition which delivered records produce an offset sync. */
export class SyncPlan {
  readonly topicId: string | undefined
  /** The id of the copy when the last record was delivered. */
  copyId: string | undefined
  readonly #lagMax: number
  #last: { upstream: number; downstream: number } | undefined
  #synced: { upstream: number; downstream: number } | undefined

  constructor(lagMax: number, topicId: string | undefined) {
    this.topicId = topicId
    this.#lagMax = lagMax
  }

  /** Returns true when the position of this record should be published. */
  delivered(upstream: number, downstream: number): boolean {
    const last = this.#last
    const synced = this.#synced
    this.#last = { upstream, downstream }
    const hasGap = last === undefined || upstream - last.upstream !== 1 || downstream <= last.downstream
    const isDue = synced === undefined || hasGap || downstream - synced.downstream >= Math.max(this.#lagMax, 1)
    if (isDue) this.#synced = { upstream, downstream }
    return isDue
  }

  /** The last delivered record, if it has no offset sync yet. */
  takePending(): { upstream: number; downstream: number } | undefined {
    if (this.#last === undefined || this.#last.upstream === this.#synced?.upstream) return undefined
    this.#synced = this.#last
    return this.#last
  }
}
