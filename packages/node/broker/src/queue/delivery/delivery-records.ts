// The control records for delayed delivery (docs/internals/delivery-at-a-time.md). Consumers skip control batches, or
// never get them (fetch/records-only.ts), so the log itself can store the pending records.
//
// HELD contains the records for one delivery time, DELIVERED lists delivered groups, and OPEN lists all pending groups.
// HELD and DELIVERED take effect only if the batch that follows them exists, because a crash may have persisted only
// the first of the two batches. Jobs with ids add headers to those two, and a version to OPEN (docs/internals/queue.md).
import { DecodeError } from '@odradek/base'
import {
  ExtensionValue,
  encodeBatch,
  JobLabel,
  openRecords,
  parseKeptRetryName,
  type RecordBatch,
  type RecordHeader,
  type RecordInput,
  readEntryNames,
  toRetryLabels
} from '@odradek/protocol'
import type { Cancelled } from './cancellations.ts'
import { readHeaders } from './deliver-at.ts'
import type { HeldGroup } from './held-group.ts'
import { decodeIdList, encodeIdList, type IdListDraft } from './id-list.ts'

const { HELD_RECORDS: HELD, DELIVERED_RECORDS: DELIVERED, WAITING_LIST: OPEN } = ExtensionValue

const VERSION = 0
/** The version of an OPEN record with ids. */
const ID_LIST_VERSION = 1
const KEY_BYTES = 4
const VERSION_BYTES = 2
/** Replaces the CRC in a record that does not depend on the next batch. */
export const WITHOUT_NEXT = -1

export type DeliveryRecord =
  | {
      readonly type: 'held'
      readonly group: HeldGroup
      readonly nextCrc: number
      readonly records: Buffer
      readonly raises?: number
      readonly cancelled?: Cancelled | undefined
    }
  | {
      readonly type: 'delivered'
      readonly offsets: readonly number[]
      readonly nextCrc: number
      readonly releasedIds?: readonly string[]
    }
  | {
      readonly type: 'open'
      readonly groups: Iterable<HeldGroup>
      readonly running?: ReadonlyMap<string, number>
      readonly cancelled?: Cancelled | undefined
    }

export interface ControlPosition {
  readonly baseOffset: number
  readonly leaderEpoch: number
  readonly now: number
}

export interface GroupToHold
  extends Pick<HeldGroup, 'dueMs' | 'producerId' | 'id' | 'rule' | 'priority' | 'earlierRun'> {
  /** The offset of the pending job that takes this record's priority. */
  readonly raises?: number | undefined
  readonly cancelled?: Cancelled | undefined
  /** A batch with the records. */
  readonly records: Buffer
}

/** `discarded` has the offsets of groups that the same batch replaces or cancels. */
export function encodeHeld(
  position: ControlPosition,
  nextCrc: number,
  groups: readonly GroupToHold[],
  discarded: readonly number[] = []
): Buffer {
  const key = controlKey(HELD)
  const held = groups.map(
    ({ dueMs, producerId, records, id, rule, priority, earlierRun, raises, cancelled }): RecordInput => {
      const fields = new Fields(24)
      fields.write(nextCrc)
      fields.write(dueMs)
      fields.write(producerId)

      const headers = id === undefined ? [] : (findRetryLabels(id) ?? [{ key: JobLabel.ID, value: id }])
      if (rule !== undefined) headers.push({ key: JobLabel.RULE, value: rule })
      if (priority !== undefined) headers.push({ key: JobLabel.PRIORITY, value: String(priority) })
      if (earlierRun !== undefined) headers.push({ key: JobLabel.FIRST_OFFSET, value: String(earlierRun.firstOffset) })
      if (earlierRun?.isPostponed) headers.push({ key: JobLabel.POSTPONED, value: '' })
      if (raises !== undefined) headers.push({ key: JobLabel.RAISES, value: String(raises) })
      headers.push(...toCancelledLabels(cancelled))
      return { key, value: Buffer.concat([fields.bytes, records]), headers }
    }
  )
  if (discarded.length > 0) held.push(deliveredRecord(nextCrc, discarded))
  return encodeControl(position, held)
}

/** `releasedIds` has the id of each record in the next batch. */
export function encodeDelivered(
  position: ControlPosition,
  nextCrc: number,
  offsets: readonly number[],
  releasedIds: readonly string[] = []
): Buffer {
  const headers = releasedIds.flatMap((value) => {
    const labels = findRetryLabels(value)
    return labels === undefined ? { key: JobLabel.ID, value } : [{ key: JobLabel.ID, value: '' }, ...labels]
  })
  return encodeControl(position, [{ ...deliveredRecord(nextCrc, offsets), headers }])
}

function toCancelledLabels(cancelled: Cancelled | undefined) {
  return cancelled === undefined ? [] : [{ key: JobLabel.CANCELLED, value: JSON.stringify(cancelled) }]
}

function readCancelled(headers: readonly RecordHeader[]): { cancelled: Cancelled } | undefined {
  const label = headers.find(({ key }) => key === JobLabel.CANCELLED)
  return label && { cancelled: JSON.parse(String(label.value)) }
}

function findRetryLabels(name: string) {
  const retry = parseKeptRetryName(name)
  return retry && toRetryLabels(retry)
}

function deliveredRecord(nextCrc: number, offsets: readonly number[]): RecordInput {
  const fields = new Fields(8 + 8 * offsets.length)
  fields.write(nextCrc)
  for (const offset of offsets) fields.write(offset)
  return { key: controlKey(DELIVERED), value: fields.bytes }
}

/**
 * A no-op control record that follows a batch whose last offset has no record. kafkajs advances only past offsets that
 * have a record, and would otherwise fetch that batch forever.
 */
export function encodeFiller(position: ControlPosition): Buffer {
  return encodeDelivered(position, WITHOUT_NEXT, [])
}

/** With `running`, it writes the version with ids. */
export function encodeOpen(
  position: ControlPosition,
  groups: readonly HeldGroup[],
  running?: ReadonlyMap<string, number>,
  draft?: IdListDraft,
  cancelled?: Cancelled
): Buffer {
  if (running !== undefined) {
    const value = encodeIdList(VERSION_BYTES, { groups, running }, draft)
    value.writeInt16BE(ID_LIST_VERSION, 0)
    return encodeControl(position, [{ key: controlKey(OPEN), value, headers: toCancelledLabels(cancelled) }])
  }

  const fields = new Fields(32 * groups.length)
  for (const { offset, dueMs, originOffset, producerId } of groups) {
    fields.write(offset)
    fields.write(dueMs)
    fields.write(originOffset)
    fields.write(producerId)
  }
  return encodeControl(position, [{ key: controlKey(OPEN), value: fields.bytes }])
}

function controlKey(type: number): Buffer {
  const key = Buffer.alloc(KEY_BYTES)
  key.writeInt16BE(VERSION, 0)
  key.writeInt16BE(type, 2)
  return key
}

function encodeControl({ baseOffset, leaderEpoch, now }: ControlPosition, records: readonly RecordInput[]): Buffer {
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
  const hasGaps = count !== batch.lastOffsetDelta + 1
  for (let i = 0; i < count; i++) {
    if (!hasGaps && !isWanted(baseOffset + i)) {
      const length = reader.readLength()
      reader.position += length
      continue
    }

    reader.next()
    const offset = baseOffset + reader.offsetDelta
    if (reader.keyLength !== KEY_BYTES || reader.valueLength < 0 || !isWanted(offset)) continue

    const type = reader.buffer.readInt16BE(reader.keyStart + 2)
    const value = reader.buffer.subarray(reader.valueStart, reader.valueStart + reader.valueLength)
    if (type !== HELD && type !== DELIVERED && type !== OPEN) continue
    if (type === OPEN && value.length > VERSION_BYTES && value.readInt16BE(0) === ID_LIST_VERSION) {
      found.push({
        type: 'open',
        ...decodeIdList(value.subarray(VERSION_BYTES)),
        ...readCancelled(readHeaders(reader))
      })
      continue
    }
    if (value.length < VERSION_BYTES || value.readInt16BE(0) !== VERSION)
      throw new DecodeError(`the control record at offset ${offset} was written by a later version`)

    const record = decodeValue(type, value.subarray(VERSION_BYTES), offset, batch)
    found.push(reader.headerCount === 0 ? record : withLabels(record, readHeaders(reader)))
  }
  return found
}

/** True for the batch of an OPEN record, which is not decoded. */
export function isOpenList(batch: RecordBatch): boolean {
  if (!batch.isControl || batch.hasProducerId || batch.count !== 1) return false

  const reader = openRecords(batch, batch.sizeInBytes)
  reader.next()
  return reader.keyLength === KEY_BYTES && reader.buffer.readInt16BE(reader.keyStart + 2) === OPEN
}

function withLabels(record: DeliveryRecord, headers: readonly RecordHeader[]): DeliveryRecord {
  const read = (name: string) => headers.filter(({ key }) => key === name).map(({ value }) => String(value))
  if (record.type === 'delivered') return { ...record, releasedIds: readEntryNames(headers) }
  if (record.type === 'open') return record

  const { offset, dueMs, originOffset, producerId } = record.group
  const firstOffset = read(JobLabel.FIRST_OFFSET).at(0)
  const group = {
    offset,
    dueMs,
    originOffset,
    producerId,
    id: readEntryNames(headers).at(0),
    rule: read(JobLabel.RULE).at(0),
    priority: Number(read(JobLabel.PRIORITY).at(0)) || undefined,
    ...(firstOffset !== undefined && {
      earlierRun: { firstOffset: Number(firstOffset), isPostponed: read(JobLabel.POSTPONED).length > 0 }
    })
  }
  const raises = read(JobLabel.RAISES).at(0)
  return { ...record, group, ...readCancelled(headers), ...(raises !== undefined && { raises: Number(raises) }) }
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
    const high = Math.floor(value / 2 ** 32)
    this.#position = this.bytes.writeUInt32BE(value - high * 2 ** 32, this.bytes.writeInt32BE(high, this.#position))
  }
}
