// Replays the control records of delayed delivery (broker/src/queue/delivery/delivery-records.ts).
import { decodeRecords, ExtensionValue, JobLabel, type RecordBatch, readEntryNames } from '@odradek/protocol'
import type { Selection } from '../plan/selection.ts'
import { type HeldId, HeldIds } from './held-ids.ts'
import { hashHeld, readDelivered, readHeldBatch, readLabels, readNextCrc, WITHOUT_NEXT } from './held-layout.ts'

/**
 * The hashes of the HELD records that were pending at a time, by offset, and more about those with an id. Before a
 * broker deletes the start of a log, it moves the delayed records to the end, so the only saved copy of such a record
 * may be after that time. `cancelled` has the offsets of the released jobs that had been cancelled.
 */
export async function readPendingDelays(
  chunks: AsyncIterable<RecordBatch[]>,
  selection: Pick<Selection, 'keptBelow' | 'log'>,
  asOfMs: number
): Promise<{ pending: Map<number, string>; ids: Map<number, HeldId>; cancelled: Set<number> }> {
  const cancelled = new Set<number>()
  const pending = new Map<number, string>()
  const heldIds = new HeldIds(selection.log.unsaved, asOfMs)
  let linked: number[] = []

  const replay = (batch: RecordBatch): void => {
    // A new delayed record is restored only if the batch after it is restored.
    const isKept = batch.baseOffset < selection.keptBelow(batch)
    for (const offset of isKept ? [] : linked) pending.delete(offset)
    linked = []

    const records = batch.isControl && !batch.hasProducerId ? decodeRecords(batch) : []
    heldIds.add(batch, records, { isKept })
    for (const record of records) {
      const { offset, key, value } = record
      for (const delivered of isKept ? readDelivered(record) : []) pending.delete(delivered)
      for (const label of isKept ? readLabels(record, JobLabel.CANCELLED) : []) {
        for (const running of JSON.parse(label).running) cancelled.add(running)
      }
      if (value === null || key?.readInt16BE(2) !== ExtensionValue.HELD_RECORDS) continue
      if (readEntryNames(record.headers).length > 0) continue

      const isMoved = readNextCrc(record) === WITHOUT_NEXT
      const existed = isKept || (isMoved && readHeldBatch(value).maxTimestamp <= asOfMs)
      if (existed) pending.set(offset, hashHeld(value))
      if (!isMoved) linked.push(offset)
    }
  }
  for await (const batches of chunks) batches.forEach(replay)

  const ids = heldIds.list()
  for (const [offset, { hash }] of ids) pending.set(offset, hash)
  return { pending, ids, cancelled }
}
