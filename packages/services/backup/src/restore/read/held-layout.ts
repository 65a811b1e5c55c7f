// The layout of the control records of delayed delivery (broker/src/queue/delivery/delivery-records.ts).
import { hash } from 'node:crypto'
import { ExtensionValue, type KafkaRecord, RecordBatch } from '@odradek/protocol'

/** Byte positions in their values. */
export const HELD = { nextCrc: 2, dueMs: 10, producerId: 18, records: 26 }
const DELIVERED_OFFSETS = 10

/** Replaces the CRC in a record that does not depend on the next batch. */
export const WITHOUT_NEXT = -1

/** Identifies the records in a HELD value, even after the broker has moved them. */
export const hashHeld = (value: Buffer): string => hash('sha256', value.subarray(HELD.records))

export const readHeldBatch = (value: Buffer): RecordBatch => new RecordBatch(value, HELD.records)

/** For HELD and DELIVERED. */
export const readNextCrc = ({ value }: KafkaRecord): number => Number(value?.readBigInt64BE(HELD.nextCrc))

/** The offsets that a DELIVERED record lists. Empty for other records. */
export function readDelivered({ key, value }: KafkaRecord): number[] {
  if (value === null || key?.readInt16BE(2) !== ExtensionValue.DELIVERED_RECORDS) return []

  const length = (value.length - DELIVERED_OFFSETS) / 8
  return Array.from({ length }, (_, index) => Number(value.readBigInt64BE(DELIVERED_OFFSETS + 8 * index)))
}

export function readLabels({ headers }: KafkaRecord, name: string): string[] {
  return headers.filter(({ key }) => key === name).map(({ value }) => String(value))
}

export function encodeControlKey(type: number): Buffer {
  const key = Buffer.alloc(4)
  key.writeInt16BE(type, 2)
  return key
}

/** A HELD value that depends on neither the next batch nor a transaction. */
export function encodeHeldValue(dueMs: number, batch: Buffer): Buffer {
  const fields = Buffer.alloc(HELD.records).fill(0xff, HELD.nextCrc)
  fields.writeBigInt64BE(BigInt(dueMs), HELD.dueMs)
  return Buffer.concat([fields, batch])
}

/** An OPEN value of version 1 without pending groups (broker/src/queue/delivery/id-list.ts). */
export function encodeRunningIds(offsets: ReadonlyMap<string, number>): Buffer {
  const start = Buffer.alloc(18)
  start.writeInt16BE(1, 0)
  start.writeDoubleBE(offsets.size, 10)

  const entries = [...offsets]
    .sort(([, a], [, b]) => a - b)
    .map(([id, offset]) => {
      const entry = Buffer.alloc(10 + Buffer.byteLength(id))
      entry.writeDoubleBE(offset, 0)
      entry.writeUInt16BE(entry.write(id, 10), 8)
      return entry
    })
  return Buffer.concat([start, ...entries])
}
