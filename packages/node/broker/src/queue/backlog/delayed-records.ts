// Counts and lists the records whose `deliverAt` time is still pending, except those in open or aborted transactions.
import {
  type BacklogRecord,
  decodeRecords,
  iterateBatches,
  withJobPriority,
  withoutJobCommand
} from '@odradek/protocol'
import { decompressedBytesMax } from '@odradek/storage'
import type { HeldGroup } from '../delivery/held-group.ts'
import { readHeld } from '../delivery/read-held.ts'
import { type ListLimits, type LogView, RecordList } from './log-view.ts'

const COUNTED_AT_ONCE = 5_000
/** Each group may have the size of a whole batch. */
const LISTED_AT_ONCE = 16

/**
 * The bytes that moving a group writes in addition to its batch: the rest of its HELD record, and its DELIVERED entry.
 */
const MOVE_OVERHEAD_BYTES = 48
/**
 * An id is also in the header of HELD and in a new list of ids. The estimate is high, so that the copies alone never
 * make another deletion worthwhile.
 */
const ID_OVERHEAD_BYTES = 64
const ABORTED = { count: 0, bytes: 0 }

export function isDecided({ isUndecided }: LogView, { producerId, originOffset }: HeldGroup): boolean {
  return producerId < 0 || !isUndecided({ producerId, offset: originOffset })
}

export class DelayedRecords {
  /** Caches the sizes of groups that have already been read. */
  readonly #sizes = new WeakMap<HeldGroup, { readonly count: number; readonly bytes: number }>()

  /** The bytes that a deletion before `endOffset` has to copy. Call it after `describe`. */
  measureMove(groups: readonly HeldGroup[], endOffset: number): number {
    let bytes = 0
    for (const group of groups) {
      if (group.offset >= endOffset) continue

      const { id, rule = '' } = group
      bytes += MOVE_OVERHEAD_BYTES + (this.#sizes.get(group)?.bytes ?? 0)
      if (id !== undefined) bytes += ID_OVERHEAD_BYTES + 2 * (Buffer.byteLength(id) + rule.length)
    }
    return bytes
  }

  async describe(
    view: LogView,
    groups: readonly HeldGroup[],
    limits: ListLimits
  ): Promise<{ count: number; records: BacklogRecord[] }> {
    const decided = groups.filter((group) => isDecided(view, group))
    const count = await this.#count(view, decided)
    return { count, records: limits.limit === 0 ? [] : await listSoonest(view, decided, limits) }
  }

  async #count({ log, pause }: LogView, groups: readonly HeldGroup[]): Promise<number> {
    const unknown = groups.filter((group) => !this.#sizes.has(group))
    for (let begin = 0; begin < unknown.length; begin += COUNTED_AT_ONCE) {
      const some = unknown.slice(begin, begin + COUNTED_AT_ONCE)
      const sizes = await readHeld(log, some, (batch) => ({
        count: iterateBatches(batch)[0].count,
        bytes: batch.length
      }))
      for (const group of some) this.#sizes.set(group, sizes.get(group.offset) ?? ABORTED)
      await pause()
    }
    return groups.reduce((sum, group) => sum + (this.#sizes.get(group)?.count ?? 0), 0)
  }
}

export function listSoonest(view: LogView, groups: readonly HeldGroup[], limits: ListLimits): Promise<BacklogRecord[]> {
  const soonest = groups.toSorted((a, b) => a.dueMs - b.dueMs || a.offset - b.offset)
  return listInOrder(view, soonest, limits)
}

/** A schedule keeps its command header, which has its rule. Only a job with an id has an offset: that of HELD. */
export async function listInOrder(
  { log, pause }: LogView,
  groups: readonly HeldGroup[],
  limits: ListLimits
): Promise<BacklogRecord[]> {
  const list = new RecordList(limits)
  const outputBytesMax = decompressedBytesMax(log.config)

  for (let begin = 0; begin < groups.length && !list.isFull; begin += LISTED_AT_ONCE) {
    const some = groups.slice(begin, begin + LISTED_AT_ONCE)
    const batches = await readHeld(log, some, (batch) => iterateBatches(Buffer.from(batch))[0])

    for (const { offset, dueMs, id, rule, priority } of some) {
      const batch = batches.get(offset)
      if (batch === undefined || list.isFull) continue
      for (const record of decodeRecords(batch, { outputBytesMax })) {
        const headers = id === undefined || rule !== undefined ? record.headers : withoutJobCommand(record.headers)
        list.add({
          ...record,
          headers: withJobPriority(headers, priority),
          offset: id === undefined ? -1 : offset,
          deliverAt: dueMs,
          deliveryCount: 0,
          isAcquired: false
        })
      }
    }
    await pause()
  }
  return list.records
}
