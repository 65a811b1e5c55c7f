// A partition's failed jobs in the order of their failures: all of them, and those of each group, batch and id. A count
// or a page therefore does not depend on the number of other jobs.
import { assert } from '@odradek/base'
import {
  type FailedJobListener,
  type FailedLetter,
  type JobFilter,
  matchesJobFilter,
  toBatchKey
} from '@odradek/protocol'

/** A sorted list in non-empty chunks, so that an insertion or a deletion moves the letters of only one. */
type Chunks = FailedLetter[][]

const CHUNK_LENGTH_MAX = 1024

export class FailedLists implements FailedJobListener {
  readonly #lists = new Map<string, Chunks>()

  add(letter: FailedLetter): void {
    for (const key of listKeys(letter.name ?? {})) {
      const chunks = this.#lists.get(key)
      if (chunks === undefined) {
        this.#lists.set(key, [[letter]])
        continue
      }

      const { chunk, chunkAt, at } = locate(chunks, letter)
      chunk.splice(at, 0, letter)
      if (chunk.length > CHUNK_LENGTH_MAX) chunks.splice(chunkAt + 1, 0, chunk.splice(CHUNK_LENGTH_MAX / 2))
    }
  }

  delete(letter: FailedLetter): void {
    for (const key of listKeys(letter.name ?? {})) {
      const chunks = this.#lists.get(key)
      assert(chunks !== undefined, 'a failed job is in each of its lists')

      const { chunk, chunkAt, at } = locate(chunks, letter)
      assert(chunk[at] === letter, 'a list of failed jobs is sorted')
      chunk.splice(at, 1)
      if (chunk.length === 0) chunks.splice(chunkAt, 1)
      if (chunks.length === 0) this.#lists.delete(key)
    }
  }

  /** The matching jobs, oldest first. */
  select(filter: JobFilter): Chunks {
    const chunks = this.#lists.get(listKeys(filter)[0]) ?? []
    // The list of an id spans the groups.
    return filter.id === undefined ? chunks : [chunks.flat().filter(({ name = {} }) => matchesJobFilter(name, filter))]
  }
}

export function takePage(chunks: Chunks, page: { skip: number; length: number; isNewestFirst: boolean }) {
  const count = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
  const first = page.isNewestFirst ? count - page.skip - page.length : page.skip

  const letters: FailedLetter[] = []
  let position = 0
  for (const chunk of chunks) {
    const [start, end] = [Math.max(first - position, 0), Math.min(first + page.length - position, chunk.length)]
    for (let at = start; at < end; at++) letters.push(chunk[at])
    position += chunk.length
  }
  return { count, letters: page.isNewestFirst ? letters.reverse() : letters }
}

/** Another writer can give two letters one first offset, but not one offset. */
export function compareLetters(a: FailedLetter, b: FailedLetter): number {
  return a.firstOffset - b.firstOffset || a.offset - b.offset
}

/** The most selective key comes first. */
function listKeys({ group, batch, id }: JobFilter): string[] {
  const keys = ['']
  if (group !== undefined) keys.unshift(`g${group}`)
  if (batch !== undefined) keys.unshift(`b${toBatchKey({ group, batch })}`)
  if (id !== undefined) keys.unshift(`i${id}`)
  return keys
}

/** Where the letter is, or belongs. */
function locate(chunks: Chunks, letter: FailedLetter) {
  const chunkAt = Math.max(0, countLeading(chunks, ([first]) => compareLetters(first, letter) <= 0) - 1)
  const chunk = chunks[chunkAt]
  return { chunk, chunkAt, at: countLeading(chunk, (other) => compareLetters(other, letter) < 0) }
}

function countLeading<T>(sorted: readonly T[], isLeading: (item: T) => boolean): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isLeading(sorted[middle])) low = middle + 1
    else high = middle
  }
  return low
}
