// Finds the waiting records in the log. A new leader does this once.

import { ErrorCode, findRunningId, iterateBatches, type RecordBatch } from '@odradek/protocol'
import { type PartitionLog, readAnyTier } from '@odradek/storage'
import type { Pause } from '@odradek/world'
import type { Cancellations } from './cancellations.ts'
import { type DeliveryRecord, decodeDelivery, isOpenList, WITHOUT_NEXT } from './delivery-records.ts'
import type { HeldGroup } from './held-group.ts'

const READ_BYTES = 1024 * 1024
const LISTED_AT_ONCE = 4096

/** Groups by the offset of their control record. */
export type OpenGroups = Map<number, HeldGroup>

type List = Extract<DeliveryRecord, { type: 'open' }>
type Change = Exclude<DeliveryRecord, List>

interface FoundIds {
  /** The offset of the last released record of each id, in ascending order. It may have been acknowledged since. */
  readonly running: Map<string, number>
  /** The offset of the last list, if it has the version with ids; otherwise -1. */
  listOffset: number
  readonly cancellations?: Cancellations
}

/**
 * Returns the pending groups at `endOffset`, and fills `ids`. Each segment starts with a list of the pending groups,
 * so reading the last one or two segments is enough.
 */
export async function readOpenGroups(
  log: PartitionLog,
  endOffset: number,
  pause: Pause,
  ids: FoundIds = { running: new Map(), listOffset: -1 }
): Promise<OpenGroups> {
  const open: OpenGroups = new Map()
  let waiting: Change[] = []
  await walk(log, await findStartOffset(log, endOffset, pause), endOffset, pause, (batch) => {
    for (const record of waiting) {
      if (record.nextCrc === batch.crc) apply(open, ids, record, batch)
    }
    waiting = []
    for (const record of decodeDelivery(batch)) {
      if (record.type === 'open') return applyList(open, ids, { ...record, offset: batch.baseOffset }, pause)

      // An earlier release may have compacted the delivered batch. A second delivery would overwrite newer values.
      const isCleanedDelivery = record.type === 'delivered' && batch.baseOffset < log.state.cleanedOffset
      if (isCleanedDelivery || record.nextCrc === WITHOUT_NEXT) apply(open, ids, record, batch)
      else waiting.push(record)
    }
    return undefined
  })
  return open
}

/** True when the last batch before `endOffset` has no records. */
export async function endsWithEmptyBatch(log: PartitionLog, endOffset: number, pause: Pause): Promise<boolean> {
  let isEmpty = false
  await walk(log, Math.max(endOffset - 1, log.logStartOffset), endOffset, pause, ({ count }) => {
    isEmpty = count === 0
  })
  return isEmpty
}

/** `batch` is the one with which the record takes effect: the next one, or else its own. */
function apply(open: OpenGroups, ids: FoundIds, record: Change, batch: RecordBatch): void {
  if (record.type === 'held') {
    open.set(record.group.offset, record.group)
    if (record.cancelled) ids.cancellations?.add(record.cancelled, batch.baseOffset)
    const raised = open.get(record.raises ?? -1)
    if (raised !== undefined) open.set(raised.offset, { ...raised, priority: record.group.priority })
  } else {
    for (const offset of record.offsets) open.delete(offset)
    record.releasedIds?.forEach((name, index) => {
      setRunning(ids, name, batch.baseOffset + index)
    })
  }
}

/** A kept retry is released under its own name, which a leader of release 0.9 also lists as running. */
function setRunning({ running }: FoundIds, name: string, offset: number): void {
  const id = findRunningId(name)
  running.delete(id)
  running.set(id, offset)
}

async function applyList(
  open: OpenGroups,
  ids: FoundIds,
  list: List & { offset: number },
  pause: Pause
): Promise<void> {
  open.clear()
  for (const group of list.groups) {
    if (open.set(group.offset, group).size % LISTED_AT_ONCE === 0) await pause()
  }

  ids.running.clear()
  for (const [name, offset] of list.running ?? []) setRunning(ids, name, offset)
  if (list.cancelled) ids.cancellations?.add(list.cancelled, list.offset)
  ids.listOffset = list.running === undefined ? -1 : list.offset
}

/** The position of the last list of open groups, or the start of the log. */
async function findStartOffset(log: PartitionLog, endOffset: number, pause: Pause): Promise<number> {
  let end = endOffset
  for (const { baseOffset } of log.state.segments.toReversed()) {
    let found: number | undefined
    await walk(log, Math.max(baseOffset, log.logStartOffset), end, pause, (batch) => {
      if (isOpenList(batch)) found = batch.baseOffset
    })
    if (found !== undefined) return found
    end = Math.min(end, baseOffset)
  }
  return log.logStartOffset
}

async function walk(
  log: PartitionLog,
  startOffset: number,
  endOffset: number,
  pause: Pause,
  visit: (batch: RecordBatch) => unknown
): Promise<void> {
  for (let offset = startOffset; offset < endOffset;) {
    const read = await readAnyTier(log, offset, { maxBytes: READ_BYTES, endOffset, minOneBatch: true })
    if (read.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE && log.logStartOffset > offset) {
      offset = log.logStartOffset
      continue
    }
    if (read.errorCode !== ErrorCode.NONE) throw new Error(`the log of ${log.name} cannot be read at offset ${offset}`)
    for (const buffer of read.buffers) {
      for (const batch of iterateBatches(buffer)) {
        const visiting = visit(batch)
        if (visiting instanceof Promise) await visiting
      }
    }
    read.release?.()
    if (read.nextOffset === offset) return
    offset = read.nextOffset
    await pause()
  }
}
