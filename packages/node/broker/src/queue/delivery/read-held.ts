// Reads delayed records out of their control records.
import { ErrorCode, iterateBatches } from '@odradek/protocol'
import { type PartitionLog, readAnyTier } from '@odradek/storage'
import { decodeDeliveryAt } from './delivery-records.ts'
import type { HeldGroup } from './held-group.ts'

const READ_BYTES = 256 * 1024
/** Groups that are due together, such as retries with jitter, are often far apart. Reading ahead is wasted then. */
const SPARSE_READ_BYTES = 4 * 1024
const DENSE_GROUPS = 8
const DENSE_OFFSETS = 256

/**
 * Returns the result of `keep` for each group's batch, keyed by the group's offset. Omits groups in aborted
 * transactions and groups below the log start offset. The batch buffer is valid only during the call to `keep`.
 */
export async function readHeld<Kept>(
  log: PartitionLog,
  groups: readonly HeldGroup[],
  keep: (batch: Buffer) => Kept
): Promise<Map<number, Kept>> {
  const { generation } = log.state
  const wanted = new Set(groups.map(({ offset }) => offset))
  const kept = new Map<number, Kept>()
  let knownEnd = -1

  const sorted = groups.toSorted((a, b) => a.offset - b.offset)
  for (const [at, { offset, originOffset, producerId }] of sorted.entries()) {
    if (offset >= knownEnd && offset >= log.logStartOffset) {
      const isDense = (sorted.at(at + DENSE_GROUPS)?.offset ?? Infinity) - offset <= DENSE_OFFSETS
      const read = await readAnyTier(log, offset, {
        maxBytes: isDense ? READ_BYTES : SPARSE_READ_BYTES,
        minOneBatch: true
      })
      if (read.errorCode !== ErrorCode.NONE)
        throw new Error(`the log of ${log.name} cannot be read at offset ${offset}`)

      const batches = read.buffers.flatMap((buffer) => iterateBatches(buffer))
      for (const record of batches.flatMap((batch) => decodeDeliveryAt(batch, (each) => wanted.has(each)))) {
        if (record.type === 'held') kept.set(record.group.offset, keep(record.records))
      }
      read.release?.()
      knownEnd = read.nextOffset
    }

    if (producerId < 0) continue
    const aborted = await (log.remote ?? log).abortedTransactions(originOffset, originOffset + 1)
    if (aborted.some((txn) => txn.producerId === producerId)) kept.delete(offset)
  }

  // Read again if a segment was deleted in the meantime, because its aborted transaction entries were deleted with it.
  return generation === log.state.generation ? kept : await readHeld(log, groups, keep)
}
