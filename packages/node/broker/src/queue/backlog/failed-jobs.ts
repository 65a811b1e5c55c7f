// Counts and lists the failed jobs in partitions that this broker leads. Each call reads only the records since the last
// one, and the dead letters that it returns.
import {
  type BacklogReport,
  ErrorCode,
  FailedJobIndex,
  type FailedLetter,
  type FailedQuery,
  iterateBatches
} from '@odradek/protocol'
import { readAnyTier } from '@odradek/storage'
import type { Partition } from '../../replica/partition.ts'
import { FailedLists, takePage, toList } from './failed-lists.ts'
import { type ListLimits, type LogView, RecordList, viewLog } from './log-view.ts'
import { decode, readBatches } from './unfinished-records.ts'

interface Table {
  /** A follower may truncate its log, so a table is valid for one leader epoch. */
  readonly leaderEpoch: number
  readonly index: FailedJobIndex
  readonly lists: FailedLists
  nextOffset: number
}

/** Bounds the memory of a partition's table. Beyond it, each further offset counts as one failed job. */
const ENTRIES_MAX = 250_000

export class FailedJobTables {
  readonly #tables = new WeakMap<Partition, Table>()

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
    if (stableOffset < lastStableOffset) return {}

    const { count, letters } = takePage(select(table, query), query)
    return {
      failedPages: [{ count, ids: letters.map(({ id }) => id), stableOffset, highWatermark }],
      unfinishedRecords: await readLetters(viewLog(partition.log, pause), letters, limits)
    }
  }

  async #update(partition: Partition, pause: LogView['pause']): Promise<Table> {
    const { log, leaderEpoch } = partition
    const { lastStableOffset, logStartOffset } = log
    const known = this.#tables.get(partition)
    const table = known?.leaderEpoch === leaderEpoch ? known : createTable(leaderEpoch)
    this.#tables.set(partition, table)

    const { index } = table
    index.forgetBefore(logStartOffset)
    table.nextOffset = Math.max(table.nextOffset, logStartOffset)

    const view = { ...viewLog(log, pause), isCommitted: true }
    await log.writer.whenWritten(lastStableOffset)
    const unread = { firstOffset: table.nextOffset, lastOffset: lastStableOffset - 1 }
    for await (const batches of readBatches(view, [unread])) {
      if (index.entryCount >= ENTRIES_MAX) return table

      for (const record of batches.flatMap((batch) => decode(view, batch))) {
        // A concurrent call may have added the record already.
        if (record.offset < table.nextOffset || record.offset >= lastStableOffset) continue
        index.add({ ...record, partition: partition.partition })
        table.nextOffset = record.offset + 1
      }
    }
    table.nextOffset = Math.max(table.nextOffset, lastStableOffset)
    return table
  }
}

function createTable(leaderEpoch: number): Table {
  const lists = new FailedLists()
  return { leaderEpoch, index: new FailedJobIndex(lists), lists, nextOffset: 0 }
}

function select({ index, lists }: Table, { group, batch, customId, ids }: FailedQuery) {
  const filter = { group: group || undefined, batch: batch || undefined, id: customId || undefined }
  if (ids.length === 0) return lists.select(filter)

  const found = [...new Set(ids)].flatMap((id) => index.find(id) ?? [])
  return toList(found, filter)
}

/** Returns the records of the first letters, in the same order. */
async function readLetters(view: LogView, letters: readonly FailedLetter[], limits: ListLimits) {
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
