// Counts and lists the failed jobs in partitions that this broker leads. Each call reads only the records since the last
// one, and the dead letters that it returns.
import {
  type BacklogReport,
  classifyFailedRecord,
  ErrorCode,
  FailedJobIndex,
  type FailedLetter,
  type FailedQuery,
  iterateBatches,
  type KafkaRecord,
  toCleanupKey
} from '@odradek/protocol'
import { readAnyTier } from '@odradek/storage'
import type { Partition } from '../../replica/partition.ts'
import { FailedLists, takePage, toList } from './failed-lists.ts'
import { type ListLimits, type LogView, RecordList, viewLog } from './log-view.ts'
import { decode, readBatches } from './unfinished-records.ts'

export interface FailedJobTable {
  /** A follower may truncate its log, so a table is valid for one leader epoch. */
  readonly leaderEpoch: number
  readonly index: FailedJobIndex
  readonly lists: FailedLists
  nextOffset: number
  /** The offset of the latest resolution record that asks the leader for a cleanup, or -1. */
  requestOffset: number
  /** The jobs whose resolution record asks for an erasure, with the offset of that record. */
  readonly removals: Map<string, number>
}

/** Bounds the memory of a partition's table. Beyond it, each further offset counts as one failed job. */
const ENTRIES_MAX = 250_000
/** A cleanup reads a little further to find a request. That call may have resolved every job of a full table. */
const CLEANUP_ENTRIES_MAX = { withoutRequest: 1.1 * ENTRIES_MAX, withRequest: 3 * ENTRIES_MAX }

export class FailedJobTables {
  readonly #tables = new WeakMap<Partition, FailedJobTable>()

  /** The count is not exact above ENTRIES_MAX, or while an open transaction may resolve jobs. */
  async count(partition: Partition, pause: LogView['pause']): Promise<{ count: number; isExact: boolean }> {
    const { highWatermark, lastStableOffset } = partition.log
    const { index, nextOffset } = await this.#update(partition, pause)
    return {
      count: index.failedCount + Math.max(0, lastStableOffset - nextOffset),
      isExact: nextOffset >= highWatermark
    }
  }

  /** Reports nothing above ENTRIES_MAX, so that the client reads the topic. */
  async list(
    partition: Partition,
    query: FailedQuery,
    { pause, ...limits }: ListLimits & Pick<LogView, 'pause'>
  ): Promise<Partial<BacklogReport>> {
    const { highWatermark, lastStableOffset } = partition.log
    const table = await this.#update(partition, pause)
    const stableOffset = table.nextOffset
    if (stableOffset < lastStableOffset || table.index.entryCount > ENTRIES_MAX) return {}

    const { count, letters } = takePage(select(table, query), query)
    return {
      failedPages: [{ count, ids: letters.map(({ id }) => id), stableOffset, highWatermark }],
      unfinishedRecords: await readLetters(viewLog(partition.log, pause), letters, limits)
    }
  }

  updateForCleanup(partition: Partition, pause: LogView['pause']): Promise<FailedJobTable> {
    const { withRequest, withoutRequest } = CLEANUP_ENTRIES_MAX
    return this.#update(partition, pause, ({ requestOffset }) =>
      requestOffset >= partition.log.logStartOffset ? withRequest : withoutRequest
    )
  }

  async #update(
    partition: Partition,
    pause: LogView['pause'],
    entriesMax = (_: FailedJobTable) => ENTRIES_MAX
  ): Promise<FailedJobTable> {
    const { log, leaderEpoch } = partition
    const { lastStableOffset, logStartOffset } = log
    const known = this.#tables.get(partition)
    const table = known?.leaderEpoch === leaderEpoch ? known : createTable(leaderEpoch)
    this.#tables.set(partition, table)

    const { index } = table
    index.forgetBefore(logStartOffset)
    for (const [id, offset] of table.removals) {
      if (offset >= logStartOffset) break
      table.removals.delete(id)
    }
    table.nextOffset = Math.max(table.nextOffset, logStartOffset)

    const view = { ...viewLog(log, pause), isCommitted: true }
    await log.writer.whenWritten(lastStableOffset)
    const unread = { firstOffset: table.nextOffset, lastOffset: lastStableOffset - 1 }
    for await (const batches of readBatches(view, [unread])) {
      if (index.entryCount >= entriesMax(table)) return table

      for (const record of batches.flatMap((batch) => decode(view, batch))) {
        // A concurrent call may have added the record already.
        if (record.offset < table.nextOffset || record.offset >= lastStableOffset) continue
        addRecord(table, partition, record)
        table.nextOffset = record.offset + 1
      }
    }
    table.nextOffset = Math.max(table.nextOffset, lastStableOffset)
    return table
  }
}

function createTable(leaderEpoch: number): FailedJobTable {
  const lists = new FailedLists()
  return { leaderEpoch, index: new FailedJobIndex(lists), lists, nextOffset: 0, requestOffset: -1, removals: new Map() }
}

function addRecord(table: FailedJobTable, { partition, topicId }: Partition, stored: KafkaRecord): void {
  const record = { ...stored, partition }
  table.index.add(record)
  if (record.key === null || classifyFailedRecord(record) !== 'resolution') return

  const key = String(record.key)
  const isRemoval = key === toCleanupKey('remove', topicId)
  if (isRemoval) table.removals.set(String(record.headers[0].value), record.offset)
  if (isRemoval || key === toCleanupKey('retry', topicId)) table.requestOffset = record.offset
}

function select({ index, lists }: FailedJobTable, { group, batch, customId, ids }: FailedQuery) {
  const filter = { group: group || undefined, batch: batch || undefined, id: customId || undefined }
  if (ids.length === 0) return lists.select(filter)

  const found = [...new Set(ids)].flatMap((id) => index.find(id) ?? [])
  return toList(found, filter)
}

/** Returns the records of the first letters, in the same order. */
export async function readLetters(view: LogView, letters: readonly FailedLetter[], limits: ListLimits) {
  const list = new RecordList(limits)
  const findNextOffset = () => (list.isFull ? undefined : letters.at(list.records.length)?.offset)

  for (let offset = findNextOffset(); offset !== undefined;) {
    const read = await readAnyTier(view.log, offset, { maxBytes: 1, minOneBatch: true })
    try {
      const batches = read.errorCode === ErrorCode.NONE ? read.buffers.flatMap((buffer) => iterateBatches(buffer)) : []
      const records = new Map(batches.flatMap((batch) => decode(view, batch)).map((each) => [each.offset, each]))
      // The letter was deleted in the meantime.
      if (!records.has(offset)) break

      for (let record = records.get(offset); record !== undefined; record = records.get(offset ?? -1)) {
        list.add({ ...record, deliverAt: -1, deliveryCount: 0, isAcquired: false })
        offset = findNextOffset()
      }
    } finally {
      read.release?.()
    }
    await view.pause()
  }
  return list.records
}
