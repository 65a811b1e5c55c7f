// Counts the failed jobs in partitions that this broker leads. Each count reads only the records since the last one.
import { FailedJobIndex } from '@odradek/protocol'
import type { Partition } from '../../replica/partition.ts'
import { type LogView, viewLog } from './log-view.ts'
import { decode, readBatches } from './unfinished-records.ts'

interface Scan {
  /** A follower may truncate its log, so a scan is valid for one leader epoch. */
  readonly leaderEpoch: number
  readonly index: FailedJobIndex
  nextOffset: number
}

/** About 30 MB for a partition. Beyond it, each further offset counts as one failed job. */
const ENTRIES_MAX = 250_000

export class FailedJobCounter {
  readonly #scans = new WeakMap<Partition, Scan>()

  /** The count is not exact above ENTRIES_MAX, or while an open transaction may resolve jobs. */
  async count(partition: Partition, pause: LogView['pause']): Promise<{ count: number; isExact: boolean }> {
    const { log, leaderEpoch } = partition
    const { highWatermark, lastStableOffset, logStartOffset } = log
    const known = this.#scans.get(partition)
    const scan =
      known?.leaderEpoch === leaderEpoch ? known : { leaderEpoch, index: new FailedJobIndex(), nextOffset: 0 }
    this.#scans.set(partition, scan)

    const { index } = scan
    index.forgetBefore(logStartOffset)
    scan.nextOffset = Math.max(scan.nextOffset, logStartOffset)

    const view = { ...viewLog(log, pause), isCommitted: true }
    await log.writer.whenWritten(lastStableOffset)
    for await (const batches of readBatches(view, [
      { firstOffset: scan.nextOffset, lastOffset: lastStableOffset - 1 }
    ])) {
      if (index.entryCount >= ENTRIES_MAX) {
        return { count: index.failedCount + Math.max(0, lastStableOffset - scan.nextOffset), isExact: false }
      }

      for (const record of batches.flatMap((batch) => decode(view, batch))) {
        // A concurrent count may have added the record already.
        if (record.offset < scan.nextOffset || record.offset >= lastStableOffset) continue
        index.add({ ...record, partition: partition.partition })
        scan.nextOffset = record.offset + 1
      }
    }
    scan.nextOffset = Math.max(scan.nextOffset, lastStableOffset)
    return { count: index.failedCount, isExact: lastStableOffset === highWatermark }
  }
}
