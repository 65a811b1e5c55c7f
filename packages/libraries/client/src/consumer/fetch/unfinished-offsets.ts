// The offsets of one partition that are delivered in order and finished in any order.
//
// They are stored as bits, in blocks of 32 offsets. A block exists only while it has an unfinished offset, so a record
// that is withheld costs neither memory nor time for the records that finish behind it.
import { type Linked, LinkedList } from '@odradek/base'

const BLOCK_OFFSETS = 32

interface Block extends Linked<Block> {
  /** A multiple of BLOCK_OFFSETS. */
  readonly start: number
  /** Bit n is set while `start + n` is unfinished. Never 0. */
  bits: number
}

export class UnfinishedOffsets {
  #blocks = new LinkedList<Block>()
  /** Has at least the blocks between the first and the last. */
  readonly #byStart = new Map<number, Block>()
  #lastDone = -1
  readonly #onFirst: (() => void) | undefined

  /** `onFirst` is called when an offset is added while none is unfinished. */
  constructor(onFirst?: () => void) {
    this.#onFirst = onFirst
  }

  get first(): number | undefined {
    const block = this.#blocks.first
    return block && block.start + 31 - Math.clz32(block.bits & -block.bits)
  }

  /** The highest finished offset that follows an unfinished one, or -1 if there is none. */
  get lastDone(): number {
    return this.#lastDone
  }

  add(offset: number): void {
    this.#insert(offset, this.#blocks.last, undefined)
  }

  /** Adds an unfinished record before all others. */
  addFirst(offset: number): void {
    const { first } = this.#blocks
    if (offset < (this.first ?? Infinity)) this.#insert(offset, first, first)
  }

  /** Ignores an offset that is not unfinished. */
  finish(offset: number): void {
    const { first, last } = this.#blocks
    const start = blockStart(offset)
    const block = first?.start === start ? first : last?.start === start ? last : this.#byStart.get(start)
    const bit = 1 << (offset - start)
    if (block === undefined || (block.bits & bit) === 0) return

    block.bits ^= bit
    if (block.bits === 0) {
      this.#blocks.delete(block)
      this.#byStart.delete(start)
    }
    const highest = Math.max(this.#lastDone, offset)
    this.#lastDone = highest > (this.first ?? Infinity) ? highest : -1
  }

  /** Finishes all records up to and including this offset. */
  finishUpTo(offset: number): void {
    while (this.first !== undefined && this.first <= offset) this.finish(this.first)
  }

  clear(): void {
    this.#blocks = new LinkedList()
    this.#byStart.clear()
    this.#lastDone = -1
  }

  /** Adds the offset to the block at one end of the list, or to a new block at that end, which is before `next`. */
  #insert(offset: number, end: Block | undefined, next: Block | undefined): void {
    const start = blockStart(offset)
    const bit = 1 << (offset - start)
    if (end?.start === start) {
      end.bits |= bit
      return
    }

    if (end === undefined) this.#onFirst?.()
    else this.#byStart.set(end.start, end)
    this.#blocks.add({ start, bits: bit, previous: undefined, next: undefined }, next)
  }
}

/** Offsets may exceed 32 bits. */
const blockStart = (offset: number): number => offset - (offset & (BLOCK_OFFSETS - 1))
