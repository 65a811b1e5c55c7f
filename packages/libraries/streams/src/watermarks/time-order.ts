// Sorts the records of a link's partition by their sort times (sort-times.ts), so that processors and their punctuators
// see a backlog as they see live input. A record is held until the link is complete up to its sort time.
//
// Held records are not stored. The committed offset is that of the first one, and a `HeldRange` in its metadata tells
// the next owner which later records are done. Invariant: each record that has been handed out since the first held
// offset sorts before all held records.
import { Heap } from '@odradek/base'
import type { RawRecord } from '../processor/record.ts'
import type { FutureTimes } from './future-times.ts'

/** Beyond these limits, the oldest records are handed out early. */
export const HELD_MAX = { records: 200_000, bytes: 64 * 1024 * 1024 }

/** The offsets from `from` to before `to` have been read, but some of their records are held. */
export interface HeldRange {
  readonly from: number
  readonly to: number
  /** The sort time and offset of the held record that sorts first. */
  readonly time: number
  readonly offset: number
}

type Position = Pick<RawRecord, 'sortTime' | 'offset'>

const sortTimeOf = ({ sortTime = -1 }: Position): number => sortTime
const compare = (a: Position, b: Position): number => sortTimeOf(a) - sortTimeOf(b) || a.offset - b.offset
const sizeOf = ({ key, value }: RawRecord): number => (key?.length ?? 0) + (value?.length ?? 0)

export class TimeOrder {
  readonly #held = new Heap<RawRecord>(compare)
  /** In ascending order. */
  readonly #offsets = new Set<number>()
  #bytes = 0
  /** No record that was handed out in order has a higher sort time. */
  #handedTime = -1
  /** The highest offset of a record that is not held. */
  #doneOffset = -1
  /** The previous owner's range, until it has been read again. */
  #replayed: HeldRange | undefined
  /** The highest sort time that has been held. */
  newestTime = -1

  constructor(range?: HeldRange) {
    this.#replayed = range
  }

  /** The lowest sort time that has yet to be handed out; Infinity if no record is held. */
  get oldestTime(): number {
    return this.#replayed?.time ?? this.#held.first?.sortTime ?? Number.POSITIVE_INFINITY
  }

  /** The lowest sort time of the previous owner's range; Infinity once that range has been read again. */
  get replayedTime(): number {
    return this.#replayed?.time ?? Number.POSITIVE_INFINITY
  }

  /** True if a record behind the first held offset may be done, so that a reader without the range would repeat it. */
  get isOutOfOrder(): boolean {
    const [from = Number.POSITIVE_INFINITY] = this.#offsets
    return this.#replayed !== undefined || this.#doneOffset > from
  }

  /**
   * False if the record has no sort time, or one from a clock that is ahead. It is then processed right after all held
   * records, so a held range never includes it.
   */
  canSort({ offset, sortTime }: RawRecord, future: FutureTimes): boolean {
    this.onRead(offset)
    return this.#replayed !== undefined || (sortTime !== undefined && !future.isFuture(sortTime))
  }

  /** Returns false if the record is to be processed now. Otherwise it is held, or the previous owner has processed it. */
  keep(record: RawRecord, completeTime: number): boolean {
    const time = sortTimeOf(record)
    const replayed = this.#replayed
    if (replayed !== undefined) {
      if (compare(record, { sortTime: replayed.time, offset: replayed.offset }) < 0) {
        // Only the records that are done show how far the previous owner got. The held ones wait for `completeTime`.
        this.#handedTime = Math.max(this.#handedTime, Math.min(time, replayed.time - 1))
        this.#doneOffset = record.offset
        return true
      }
    } else if (time <= Math.max(completeTime, this.#handedTime) && time < this.oldestTime) {
      this.#handedTime = Math.max(this.#handedTime, time)
      this.#doneOffset = record.offset
      return false
    }

    this.#held.add(record)
    this.#offsets.add(record.offset)
    this.#bytes += sizeOf(record)
    this.newestTime = Math.max(this.newestTime, time)
    return true
  }

  /** All records before `offset` have been read. */
  onRead(offset: number): void {
    if (this.#replayed !== undefined && offset >= this.#replayed.to) this.#replayed = undefined
  }

  /** The next record to process. It is held until `remove`. */
  due(completeTime: number): RawRecord | undefined {
    const { first } = this.#held
    if (first === undefined || this.#replayed !== undefined) return undefined
    const isFull = this.#offsets.size > HELD_MAX.records || this.#bytes > HELD_MAX.bytes
    return isFull || sortTimeOf(first) <= Math.max(completeTime, this.#handedTime) ? first : undefined
  }

  /** Returns false if the record was not held. */
  remove(record: RawRecord): boolean {
    if (this.#held.first !== record) return false
    this.#held.take()
    this.#offsets.delete(record.offset)
    this.#doneOffset = Math.max(this.#doneOffset, record.offset)
    this.#bytes -= sizeOf(record)
    this.#handedTime = Math.max(this.#handedTime, sortTimeOf(record))
    return true
  }

  /** What to commit when the partition has been read up to `to`; undefined if no record is held. */
  range(to: number): HeldRange | undefined {
    const { first } = this.#held
    if (first === undefined || this.#replayed !== undefined) return this.#replayed
    const [from] = this.#offsets
    return { from, to, time: sortTimeOf(first), offset: first.offset }
  }
}
