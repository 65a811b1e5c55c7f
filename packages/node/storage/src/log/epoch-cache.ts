// The start offset of each leader epoch (KIP-101, KIP-279), in memory; the log writes it to leader-epoch-checkpoint
// when `version` has changed. The epochs of the entries strictly increase, and their offsets never decrease.
// In Apache Kafka: the leader epoch cache, LeaderEpochFileCache.

import { countWhile } from '@odradek/base'
import type { EpochEntry } from '../directory/checkpoints.ts'

export const UNDEFINED_EPOCH = -1
export const UNDEFINED_EPOCH_OFFSET = -1

export class EpochCache {
  #list: EpochEntry[] = []
  /** Increases with every change, so that the owner knows when the file is outdated. */
  version = 0

  get entries(): readonly EpochEntry[] {
    return this.#list
  }

  get latestEpoch(): number {
    return this.#list.length === 0 ? UNDEFINED_EPOCH : this.#list[this.#list.length - 1].epoch
  }

  reset(entries: readonly EpochEntry[]): void {
    this.#list = []
    for (const { epoch, startOffset } of entries) this.assign(epoch, startOffset)
  }

  /**
   * Records that `epoch` begins at `startOffset`. Removes conflicting entries (same or greater epoch, or same or
   * greater offset).
   */
  assign(epoch: number, startOffset: number): void {
    const list = this.#list
    const last = list.length - 1
    if (last >= 0 && list[last].epoch === epoch && list[last].startOffset <= startOffset) return
    if (epoch < 0) return
    while (
      list.length > 0 &&
      (list[list.length - 1].epoch >= epoch || list[list.length - 1].startOffset >= startOffset)
    )
      list.pop()
    list.push({ epoch, startOffset })
    this.version++
  }

  /** The epoch of the record at `offset`, -1 when unknown. */
  epochForOffset(offset: number): number {
    return this.#list[this.#countUpTo(offset) - 1]?.epoch ?? UNDEFINED_EPOCH
  }

  /** The start of the first epoch that begins after `offset`; infinity when there is none. */
  nextStartAfter(offset: number): number {
    return this.#list.at(this.#countUpTo(offset))?.startOffset ?? Number.POSITIVE_INFINITY
  }

  #countUpTo(offset: number): number {
    return countWhile(this.#list.length, (at) => this.#list[at].startOffset <= offset)
  }

  /** The end of `epoch`: the largest known epoch up to it, and the offset after the last record of that epoch. */
  endOffsetFor(epoch: number, logEndOffset: number): { epoch: number; endOffset: number } {
    const list = this.#list
    if (epoch === UNDEFINED_EPOCH || list.length === 0)
      return { epoch: UNDEFINED_EPOCH, endOffset: UNDEFINED_EPOCH_OFFSET }
    if (epoch === this.latestEpoch) return { epoch, endOffset: logEndOffset }
    const higher = list.findIndex((entry) => entry.epoch > epoch)
    if (higher < 0) return { epoch: UNDEFINED_EPOCH, endOffset: UNDEFINED_EPOCH_OFFSET }
    return { epoch: higher === 0 ? epoch : list[higher - 1].epoch, endOffset: list[higher].startOffset }
  }

  /** Removes everything at or after `offset`. */
  truncateFromEnd(offset: number): void {
    const list = this.#list
    if (list.length === 0 || list[list.length - 1].startOffset < offset) return
    while (list.length > 0 && list[list.length - 1].startOffset >= offset) list.pop()
    this.version++
  }

  /** Removes everything before `offset`: the epoch at this offset begins there. */
  truncateFromStart(offset: number): void {
    const list = this.#list
    let first = 0
    while (first + 1 < list.length && list[first + 1].startOffset <= offset) first++
    if (list.length === 0 || (first === 0 && list[0].startOffset >= offset)) return
    const { epoch, startOffset } = list[first]
    this.#list = [{ epoch, startOffset: Math.max(startOffset, offset) }, ...list.slice(first + 1)]
    this.version++
  }

  clear(): void {
    if (this.#list.length === 0) return
    this.#list = []
    this.version++
  }
}
