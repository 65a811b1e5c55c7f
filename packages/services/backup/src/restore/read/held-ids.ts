// Finds the jobs with ids and the schedules that were pending at a time (docs/internals/queue.md).
//
// An id has two slots, for its pending job and its schedule, and each slot has at most one entry. Queue cleanup leaves a
// gap between two backups, in which an entry of the earlier backup may have been released, replaced or cancelled. Such
// an entry is restored as unproven, unless the records after the gap show what its slot held at the time.
import {
  DELIVER_AT_HEADER,
  decodeRecords,
  ExtensionValue,
  JobLabel,
  type KafkaRecord,
  parseJobCommand,
  type RecordBatch,
  readEntryNames
} from '@odradek/protocol'
import { ANY_SIZE } from '../plan/selection.ts'
import { HELD, hashHeld, readDelivered, readHeldBatch, readLabels, readNextCrc, WITHOUT_NEXT } from './held-layout.ts'

export interface HeldId {
  /** The offset of its HELD record. */
  readonly offset: number
  readonly id: string
  /** Set for a schedule. */
  readonly rule: string | undefined
  readonly hash: string
  dueMs: number
  /** `unproven` may have left its slot in the gap. `unknown` had left it, if the time is after the gap. */
  evidence: 'proven' | 'unproven' | 'unknown'
}

interface Gap {
  readonly startOffset: number
  readonly endOffset: number
}

const NO_GAP: Gap = { startOffset: 0, endOffset: 0 }

const jobSlot = (id: string): string => `job ${id}`
const scheduleSlot = (id: string): string => `schedule ${id}`
const findSlot = ({ id, rule }: HeldId): string => (rule === undefined ? jobSlot(id) : scheduleSlot(id))

export class HeldIds {
  readonly #gap: Gap
  readonly #asOfMs: number
  readonly #bySlot = new Map<string, HeldId>()
  readonly #byOffset = new Map<number, HeldId>()
  /** The slots that have changed after the time, so that further records reveal nothing about it. */
  readonly #changedLater = new Set<string>()
  #time: 'before the gap' | 'in the gap' | 'after the gap' = 'in the gap'
  /** The records of the previous batch, which take effect together with the next one. */
  #linked: { readonly records: readonly KafkaRecord[]; readonly isKept: boolean } | undefined

  constructor(gap: Gap | undefined, asOfMs: number) {
    this.#gap = gap ?? NO_GAP
    this.#asOfMs = asOfMs
  }

  /** `records` are the batch's delivery control records. */
  add(batch: RecordBatch, records: readonly KafkaRecord[], { isKept }: { isKept: boolean }): void {
    const linked = this.#linked
    this.#linked = undefined
    if (linked !== undefined && readNextCrc(linked.records[0]) === batch.crc) {
      this.#apply(linked.records, { isKept: isKept && linked.isKept })
    }

    this.#locateTime(batch, { isKept, isDelivery: records.length > 0 })
    if (records.length === 0 || records[0].key?.readInt16BE(2) === ExtensionValue.WAITING_LIST) return
    if (readNextCrc(records[0]) === WITHOUT_NEXT) this.#apply(records, { isKept })
    else this.#linked = { records, isKept }
  }

  /** By offset. An entry that was pending after the gap has been moved or removed there, or it could not be deleted. */
  list(): Map<number, HeldId> {
    const entries = new Map<number, HeldId>()
    for (const [offset, entry] of this.#byOffset) {
      if (this.#time === 'after the gap' && entry.evidence === 'unknown') continue

      const isProven = this.#time === 'before the gap' || entry.evidence === 'proven'
      entries.set(offset, { ...entry, evidence: isProven ? 'proven' : 'unproven' })
    }
    return entries
  }

  /** A delivered record has its due time as its timestamp, so it does not show when it was appended. */
  #locateTime(batch: RecordBatch, { isKept, isDelivery }: { isKept: boolean; isDelivery: boolean }): void {
    if (this.#time !== 'in the gap') return

    if (batch.nextOffset <= this.#gap.endOffset) {
      if (isDelivery && !isKept) this.#time = 'before the gap'
    } else if (isKept) {
      const first = isDelivery ? undefined : decodeRecords(batch, ANY_SIZE).at(0)
      const isImmediate = first?.headers.every(({ key }) => key !== DELIVER_AT_HEADER)
      if (isDelivery || isImmediate) this.#time = 'after the gap'
    }
  }

  #apply(records: readonly KafkaRecord[], { isKept }: { isKept: boolean }): void {
    const removed = new Set(records.flatMap(readDelivered))
    const released = records.flatMap((record) => (isHeld(record) ? [] : readEntryNames(record.headers))).map(jobSlot)
    const changes = records.flatMap((record) => this.#readChange(record, removed) ?? [])

    if (isKept) {
      for (const slot of released) this.#remove(this.#bySlot.get(slot))
      for (const { slots, entry } of changes) {
        for (const slot of slots) this.#remove(this.#bySlot.get(slot))
        if (entry !== undefined) this.#store(entry)
      }
      for (const offset of removed) this.#remove(this.#byOffset.get(offset))
    } else if (this.#time !== 'before the gap' && records[0].offset >= this.#gap.endOffset) {
      this.#applyLater(changes, removed)
      for (const slot of released) this.#changedLater.add(slot)
    }
  }

  /** Undefined for a record without an id, and for a command that changed nothing. */
  #readChange(record: KafkaRecord, removed: ReadonlySet<number>): Change | undefined {
    const { offset, value } = record
    const id = isHeld(record) ? readEntryNames(record.headers).at(0) : undefined
    if (id === undefined || value === null) return undefined

    const held = readHeldBatch(value)
    if (removed.has(offset)) {
      const command = parseJobCommand(decodeRecords(held, ANY_SIZE)[0].headers)
      const isCancel = command !== 'invalid' && command?.action === 'cancel'
      return isCancel ? { slots: [jobSlot(id), scheduleSlot(id)] } : undefined
    }

    const entry: HeldId = {
      offset,
      id,
      rule: readLabels(record, JobLabel.RULE).at(0),
      hash: hashHeld(value),
      dueMs: Number(value.readBigInt64BE(HELD.dueMs)),
      evidence: offset < this.#gap.endOffset ? 'unknown' : 'proven'
    }
    const isCopy = readNextCrc(record) === WITHOUT_NEXT
    return { slots: [findSlot(entry)], entry, ...(isCopy && { addedMs: held.maxTimestamp }) }
  }

  /** The first change of a slot after the time shows what the slot held. */
  #applyLater(changes: readonly Change[], removed: ReadonlySet<number>): void {
    const { startOffset, endOffset } = this.#gap
    const removesUnsaved = removed.values().some((offset) => startOffset <= offset && offset < endOffset)
    for (const offset of removed) {
      const entry = this.#byOffset.get(offset)
      if (entry !== undefined) entry.evidence = 'proven'
    }

    for (const [index, { slots, entry, addedMs }] of changes.entries()) {
      for (const slot of slots.filter((each) => !this.#changedLater.has(each))) {
        this.#changedLater.add(slot)
        const saved = this.#bySlot.get(slot)
        if (saved?.evidence === 'proven') continue

        if (entry === undefined || addedMs === undefined) {
          // The command removed an entry that no backup has, which may have been a copy of the saved one.
          if (saved !== undefined && removesUnsaved) saved.evidence = 'unproven'
        } else if (endOffset > 0) {
          this.#adoptCopy(saved, { entry, addedMs, next: changes.at(index + 1)?.entry })
        }
      }
    }
  }

  /** The leader copies an entry to move it, and a schedule also when it is due. The schedule's job then follows it. */
  #adoptCopy(saved: HeldId | undefined, copy: { entry: HeldId; addedMs: number; next: HeldId | undefined }): void {
    const { entry, addedMs, next } = copy
    const existed = addedMs <= this.#asOfMs
    const isRedeclared = !existed && entry.rule !== undefined && entry.rule === saved?.rule

    // A schedule keeps the earlier due time, because it may have been due in the gap, after the time.
    if (saved !== undefined && this.#time === 'in the gap' && (isRedeclared || saved.hash === entry.hash)) {
      saved.evidence = 'proven'
    } else if (existed) {
      if (entry.rule !== undefined && next?.id === entry.id && next.dueMs > this.#asOfMs) {
        entry.dueMs = Math.min(entry.dueMs, next.dueMs)
      }
      this.#remove(saved)
      this.#store(entry)
    }
  }

  #store(entry: HeldId): void {
    this.#bySlot.set(findSlot(entry), entry)
    this.#byOffset.set(entry.offset, entry)
  }

  #remove(entry: HeldId | undefined): void {
    if (entry === undefined) return
    this.#bySlot.delete(findSlot(entry))
    this.#byOffset.delete(entry.offset)
  }
}

/** What one HELD record does: it empties slots, and may store an entry. */
interface Change {
  readonly slots: readonly string[]
  readonly entry?: HeldId
  /** Set if the leader wrote the record: the time of the command, or of the schedule's occurrence. */
  readonly addedMs?: number
}

function isHeld({ key }: KafkaRecord): boolean {
  return key?.readInt16BE(2) === ExtensionValue.HELD_RECORDS
}
