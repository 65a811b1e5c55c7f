// A sorted list in chunks, so that an insertion or a removal moves at most one chunk's elements. Removals take
// effect at the next other call, which applies many of them in one pass.
import { assert, countWhile } from '@odradek/base'

const CHUNK_LENGTH_MAX = 1024
/** A single removal costs about as much as passing this many elements. */
const REMOVAL_COST = 32

/** True for a prefix of the list. */
type IsBefore<T> = (element: T) => boolean

export class SortedList<T> {
  readonly #compare: (a: T, b: T) => number
  /** None is empty. */
  #chunks: T[][] = []
  /** These are still in the chunks. */
  #deleted: T[] = []
  #size = 0

  /** No two elements may compare as equal. */
  constructor(compare: (a: T, b: T) => number) {
    this.#compare = compare
  }

  get size(): number {
    return this.#size
  }

  add(element: T): void {
    this.#applyDeletions()
    this.#size++
    if (this.#chunks.length === 0) {
      this.#chunks = [[element]]
      return
    }

    // Most elements arrive in order.
    const last = this.#chunks[this.#chunks.length - 1]
    if (this.#compare(last[last.length - 1], element) < 0) {
      if (last.length < CHUNK_LENGTH_MAX) last.push(element)
      else this.#chunks.push([element])
      return
    }

    const [chunkAt, at] = this.#locate((each) => this.#compare(each, element) < 0)
    const chunk = this.#chunks[chunkAt]
    chunk.splice(at, 0, element)
    if (chunk.length > CHUNK_LENGTH_MAX) this.#chunks.splice(chunkAt + 1, 0, chunk.splice(CHUNK_LENGTH_MAX / 2))
  }

  delete(element: T): void {
    this.#deleted.push(element)
    this.#size--
  }

  #applyDeletions(): void {
    const deleted = this.#deleted
    if (deleted.length === 0) return

    this.#deleted = []
    if (deleted.length === 1 || deleted.length * REMOVAL_COST < this.#size) {
      for (const element of deleted) this.#deleteOne(element)
      return
    }

    deleted.sort(this.#compare)
    let count = 0
    const stays = (element: T) => {
      if (element !== deleted[count]) return true
      count++
      return false
    }
    this.#chunks = this.#chunks.map((chunk) => chunk.filter(stays)).filter(({ length }) => length > 0)
    assert(count === deleted.length, 'only an element of the list is deleted')
  }

  #deleteOne(element: T): void {
    const [chunkAt, at] = this.#locate((each) => this.#compare(each, element) < 0)
    const chunk = this.#chunks[chunkAt]
    assert(chunk[at] === element, 'only an element of the list is deleted')
    chunk.splice(at, 1)
    if (chunk.length === 0) this.#chunks.splice(chunkAt, 1)
  }

  countWhile(isBefore: IsBefore<T>): number {
    this.#applyDeletions()
    if (this.#size === 0) return 0

    let [chunkAt, count] = this.#locate(isBefore)
    while (--chunkAt >= 0) count += this.#chunks[chunkAt].length
    return count
  }

  /** The elements from the index `start` to before `end`. Either may be outside the list. */
  slice(start: number, end: number): T[] {
    this.#applyDeletions()
    const elements: T[] = []
    let position = 0
    for (const chunk of this.#chunks) {
      for (let at = Math.max(start - position, 0); at < Math.min(end - position, chunk.length); at++) {
        elements.push(chunk[at])
      }
      position += chunk.length
    }
    return elements
  }

  /** Yields the elements after the prefix. The list must not change meanwhile. */
  *dropWhile(isBefore: IsBefore<T>): Generator<T> {
    this.#applyDeletions()
    if (this.#size === 0) return

    for (let [chunkAt, at] = this.#locate(isBefore); chunkAt < this.#chunks.length; chunkAt++, at = 0) {
      const chunk = this.#chunks[chunkAt]
      while (at < chunk.length) yield chunk[at++]
    }
  }

  /** The position of the first element after the prefix, or else the end of the last chunk. */
  #locate(isBefore: IsBefore<T>): [chunkAt: number, at: number] {
    const chunks = this.#chunks
    const chunkAt = countWhile(chunks.length - 1, (at) => isBefore(chunks[at][chunks[at].length - 1]))
    const chunk = chunks[chunkAt]
    return [chunkAt, countWhile(chunk.length, (at) => isBefore(chunk[at]))]
  }
}
