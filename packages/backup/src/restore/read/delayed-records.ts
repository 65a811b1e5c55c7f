// Replays the control records of delayed delivery (broker/src/delivery/delivery-records.ts).
import { hash } from 'node:crypto'
import { decodeRecords, ExtensionValue, RecordBatch } from '@odradek/protocol'
import type { Selection } from '../plan/selection.ts'

/** Byte positions in their values. */
export const HELD = { nextCrc: 2, dueMs: 10, producerId: 18, records: 26 }
const DELIVERED_OFFSETS = 10

/** Identifies the records in a HELD value, even after the broker has moved them. */
export const hashHeld = (value: Buffer): string => hash('sha256', value.subarray(HELD.records))

/**
 * The hashes of the HELD records that were pending at a time, by offset. Before a broker deletes the start of a log, it
 * moves the delayed records to the end, so the only saved copy of such a record may be after that time.
 */
export async function readPendingDelays(
  chunks: AsyncIterable<RecordBatch[]>,
  selection: Pick<Selection, 'keptBelow'>,
  asOfMs: number
): Promise<Map<number, string>> {
  const pending = new Map<number, string>()
  let linked: number[] = []

  const replay = (batch: RecordBatch): void => {
    // A new delayed record is restored only if the batch after it is restored.
    const isKept = batch.baseOffset < selection.keptBelow(batch)
    for (const offset of isKept ? [] : linked) pending.delete(offset)
    linked = []

    for (const { offset, key, value } of batch.isControl ? decodeRecords(batch) : []) {
      const type = key?.readInt16BE(2)
      if (value !== null && type === ExtensionValue.DELIVERED_RECORDS && isKept) {
        for (let at = DELIVERED_OFFSETS; at < value.length; at += 8) pending.delete(Number(value.readBigInt64BE(at)))
      } else if (value !== null && type === ExtensionValue.HELD_RECORDS) {
        const isMoved = value.readBigInt64BE(HELD.nextCrc) === -1n
        const existed = isKept || (isMoved && new RecordBatch(value, HELD.records).maxTimestamp <= asOfMs)
        if (existed) pending.set(offset, hashHeld(value))
        if (!isMoved) linked.push(offset)
      }
    }
  }
  for await (const batches of chunks) batches.forEach(replay)
  return pending
}
