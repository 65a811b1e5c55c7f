// The control records for delayed delivery (docs/internals/delivery-at-a-time.md). All clients skip control batches, so
// the log itself can store the pending records.
//
// HELD contains the records for one delivery time, DELIVERED lists delivered groups, and OPEN lists all pending groups.
// HELD and DELIVERED take effect only if the batch that follows them exists, because a crash may have persisted only
// the first of the two batches.
import { DecodeError } from '@odradek/base'
import { ExtensionValue, encodeBatch, openRecords, type RecordBatch } from '@odradek/protocol'

const { HELD_RECORDS: HELD, DELIVERED_RECORDS: DELIVERED, WAITING_LIST: OPEN } = ExtensionValue

const VERSION = 0
const KEY_BYTES = 4
const VERSION_BYTES = 2
/** Replaces the CRC in a record that does not depend on the next batch. */
export const WITHOUT_NEXT = -1

/** Records for the same delivery time, in one control record. */
export interface HeldGroup {
  /** The offset of the control record. */
  readonly offset: number
  readonly dueMs: number
  /** The offset of the client's batch that contained the records. They are stable only when that batch is. */
  readonly originOffset: number
  /** The producer of an open transaction; -1 for records without one. */
  readonly producerId: number
}

export type DeliveryRecord =
  | { readonly type: 'held'; readonly group: HeldGroup; readonly nextCrc: number; readonly records: Buffer }
  | { readonly type: 'delivered'; readonly offsets: readonly number[]; readonly nextCrc: number }
  | { readonly type: 'open'; readonly groups: readonly HeldGroup[] }

export interface ControlPosition {
  readonly baseOffset: number
  readonly leaderEpoch: number
  readonly now: number
}

export interface GroupToHold {
  readonly dueMs: number
  readonly producerId: number
  /** A batch with the records. */
  readonly records: Buffer
}

export function encodeHeld(position: ControlPosition, nextCrc: number, groups: readonly GroupToHold[]): Buffer {
  const values = groups.map(({ dueMs, producerId, records }) => {
    const fields = new Fields(24)
    fields.write(nextCrc)
    fields.write(dueMs)
    fields.write(producerId)
    return Buffer.concat([fields.bytes, records])
  })
  return encodeControl(position, HELD, values)
}

export function encodeDelivered(position: ControlPosition, nextCrc: number, offsets: readonly number[]): Buffer {
  const fields = new Fields(8 + 8 * offsets.length)
  fields.write(nextCrc)
  for (const offset of offsets) fields.write(offset)
  return encodeControl(position, DELIVERED, [fields.bytes])
}

/**
 * A no-op control record that follows a batch whose last offset has no record. kafkajs advances only past offsets that
 * have a record, and would otherwise fetch that batch forever.
 */
export function encodeFiller(position: ControlPosition): Buffer {
  return encodeDelivered(position, WITHOUT_NEXT, [])
}

export function encodeOpen(position: ControlPosition, groups: readonly HeldGroup[]): Buffer {
  const fields = new Fields(32 * groups.length)
  for (const { offset, dueMs, originOffset, producerId } of groups) {
    fields.write(offset)
    fields.write(dueMs)
    fields.write(originOffset)
    fields.write(producerId)
  }
  return encodeControl(position, OPEN, [fields.bytes])
}

function encodeControl(
  { baseOffset, leaderEpoch, now }: ControlPosition,
  type: number,
  values: readonly Buffer[]
): Buffer {
  const key = Buffer.alloc(KEY_BYTES)
  key.writeInt16BE(VERSION, 0)
  key.writeInt16BE(type, 2)
  const records = values.map((value) => ({ key, value }))
  return encodeBatch({ records, baseOffset, partitionLeaderEpoch: leaderEpoch, timestamp: now, isControl: true })
}

/** The delivery records of a batch; empty for other batches. */
export function decodeDelivery(batch: RecordBatch): DeliveryRecord[] {
  return decodeDeliveryAt(batch, () => true)
}

/** Decodes only some records, because a batch can hold thousands of groups that are due at different times. */
export function decodeDeliveryAt(batch: RecordBatch, isWanted: (offset: number) => boolean): DeliveryRecord[] {
  if (!batch.isControl || batch.hasProducerId) return []
  const found: DeliveryRecord[] = []
  const { baseOffset, count } = batch
  // These batches are never compressed.
  const reader = openRecords(batch, batch.sizeInBytes)
  for (let i = 0; i < count; i++) {
    reader.next()
    const offset = baseOffset + reader.offsetDelta
    if (reader.keyLength !== KEY_BYTES || reader.valueLength < 0 || !isWanted(offset)) continue

    const type = reader.buffer.readInt16BE(reader.keyStart + 2)
    const value = reader.buffer.subarray(reader.valueStart, reader.valueStart + reader.valueLength)
    if (type !== HELD && type !== DELIVERED && type !== OPEN) continue
    if (value.length < VERSION_BYTES || value.readInt16BE(0) !== VERSION)
      throw new DecodeError(`the control record at offset ${offset} was written by a later version`)
    found.push(decodeValue(type, value.subarray(VERSION_BYTES), offset, batch))
  }
  return found
}

function decodeValue(type: number, value: Buffer, offset: number, batch: RecordBatch): DeliveryRecord {
  const read = (index: number): number => Number(value.readBigInt64BE(8 * index))
  if (type === HELD) {
    const nextCrc = read(0)
    const originOffset = nextCrc === WITHOUT_NEXT ? offset : batch.nextOffset
    return {
      type: 'held',
      group: { offset, dueMs: read(1), originOffset, producerId: read(2) },
      nextCrc,
      records: value.subarray(24)
    }
  }
  const count = value.length >>> 3
  if (type === DELIVERED)
    return { type: 'delivered', nextCrc: read(0), offsets: Array.from({ length: count - 1 }, (_, i) => read(i + 1)) }
  const groups = Array.from({ length: count >>> 2 }, (_, i) => ({
    offset: read(4 * i),
    dueMs: read(4 * i + 1),
    originOffset: read(4 * i + 2),
    producerId: read(4 * i + 3)
  }))
  return { type: 'open', groups }
}

/** Encodes a record value: a version, followed by 64-bit integers. */
class Fields {
  readonly bytes: Buffer
  #position = VERSION_BYTES

  constructor(size: number) {
    this.bytes = Buffer.alloc(VERSION_BYTES + size)
    this.bytes.writeInt16BE(VERSION, 0)
  }

  write(value: number): void {
    this.#position = this.bytes.writeBigInt64BE(BigInt(value), this.#position)
  }
}
