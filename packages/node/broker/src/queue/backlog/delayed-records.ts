// Reads the records that a leader holds, except those in open or aborted transactions.
import {
  type BacklogRecord,
  DELIVER_AT_HEADER,
  isKeptRetryName,
  iterateBatches,
  type RecordHeader,
  withJobPriority,
  withoutJobCommand
} from '@odradek/protocol'
import type { HeldGroup } from '../delivery/held-group.ts'
import type { HeldView } from '../delivery/held-records.ts'
import { readHeld } from '../delivery/read-held.ts'
import type { Contents, HeldIndex } from './held-index.ts'
import { type ListLimits, type LogView, RecordList } from './log-view.ts'
import { decode } from './unfinished-records.ts'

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
const ABORTED: Contents = { count: 0, retries: 0 }

export function isDecided({ isUndecided }: LogView, { producerId, originOffset }: HeldGroup): boolean {
  return producerId < 0 || !isUndecided({ producerId, offset: originOffset })
}

/** Reads groups of `index.unread`, which then need no further read. Omits the aborted ones. */
export async function readContents(
  view: LogView,
  index: HeldIndex,
  groups: readonly HeldGroup[]
): Promise<Map<HeldGroup, Contents>> {
  const found = new Map<HeldGroup, Contents>()
  for (let begin = 0; begin < groups.length; begin += COUNTED_AT_ONCE) {
    const some = groups.slice(begin, begin + COUNTED_AT_ONCE)
    const read = await readHeld(view.log, some, (batch): Contents => {
      const records = decode(view, iterateBatches(batch)[0])
      return { count: records.length, retries: records.filter(({ headers }) => isRetry(headers)).length }
    })

    for (const group of some) {
      const isKept = read.has(group.offset) && isKeptRetryName(group.id)
      const contents = isKept ? { count: 1, retries: 1 } : read.get(group.offset)
      index.onRead(group, contents ?? ABORTED)
      if (contents !== undefined) found.set(group, contents)
    }
    await view.pause()
  }
  return found
}

/** A client may copy a retry's header to another job, where it has a different time (queue/src/retry-header.ts). */
function isRetry(headers: readonly RecordHeader[]): boolean {
  const at = headers.findLastIndex(({ key }) => key === 'queue.retry')
  const time = headers.at(at + 1)
  if (at < 0 || time?.key !== DELIVER_AT_HEADER) return false
  return /^\{.*?"dueMs":(\d+)/.exec(String(headers[at].value))?.[1] === String(time.value)
}

/** The bytes that a deletion before `endOffset` has to copy. It reads each group once. */
export async function measureMove({ log, pause }: LogView, held: HeldView, endOffset: number): Promise<number> {
  const groups = held.index.listUnweighed(held.open, endOffset)
  const weights = new Map<number, number>()
  for (let begin = 0; begin < groups.length; begin += COUNTED_AT_ONCE) {
    const some = groups.slice(begin, begin + COUNTED_AT_ONCE)
    const sizes = await readHeld(log, some, (batch) => batch.length)
    for (const { offset, id, rule = '' } of some) {
      const ofId = id === undefined ? 0 : ID_OVERHEAD_BYTES + 2 * (Buffer.byteLength(id) + rule.length)
      weights.set(offset, MOVE_OVERHEAD_BYTES + (sizes.get(offset) ?? 0) + ofId)
    }
    await pause()
  }

  for (const offset of weights.keys()) {
    if (!held.open.has(offset)) weights.delete(offset)
  }
  return held.index.weigh(weights, endOffset)
}

/**
 * A schedule keeps its command header, which has its rule. Only a job with an id has an offset: that of HELD.
 * `after` omits the first records of one group.
 */
export async function listInOrder(
  view: LogView,
  groups: readonly HeldGroup[],
  limits: ListLimits,
  after?: Pick<BacklogRecord, 'heldOffset' | 'heldIndex'>
): Promise<BacklogRecord[]> {
  const list = new RecordList(limits)

  for (let begin = 0; begin < groups.length && !list.isFull; begin += LISTED_AT_ONCE) {
    const some = groups.slice(begin, begin + LISTED_AT_ONCE)
    const batches = await readHeld(view.log, some, (batch) => iterateBatches(Buffer.from(batch))[0])

    for (const { offset, dueMs, id, rule, priority } of some) {
      const batch = batches.get(offset)
      if (batch === undefined || list.isFull) continue
      for (const [heldIndex, record] of decode(view, batch).entries()) {
        if (offset === after?.heldOffset && heldIndex <= (after.heldIndex ?? -1)) continue

        const headers = id === undefined || rule !== undefined ? record.headers : withoutJobCommand(record.headers)
        list.add({
          ...record,
          headers: withJobPriority(headers, priority),
          offset: id === undefined ? -1 : offset,
          deliverAt: dueMs,
          deliveryCount: 0,
          isAcquired: false,
          heldOffset: offset,
          heldIndex
        })
      }
    }
    await view.pause()
  }
  return list.records
}
