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
import { SortedList } from './sorted-list.ts'

type List = SortedList<FailedLetter>

export class FailedLists implements FailedJobListener {
  readonly #lists = new Map<string, List>()

  add(letter: FailedLetter): void {
    for (const key of listKeys(letter.name ?? {})) this.#lists.getOrInsertComputed(key, () => toList([])).add(letter)
  }

  delete(letter: FailedLetter): void {
    for (const key of listKeys(letter.name ?? {})) {
      const list = this.#lists.get(key)
      assert(list !== undefined, 'a failed job is in each of its lists')
      list.delete(letter)
      if (list.size === 0) this.#lists.delete(key)
    }
  }

  /** The matching jobs, oldest first. */
  select(filter: JobFilter): List {
    const list = this.#lists.get(listKeys(filter)[0]) ?? toList([])
    // The list of an id spans the groups.
    return filter.id === undefined ? list : toList(list.slice(0, list.size), filter)
  }
}

/** Sorts the letters that match the filter. */
export function toList(letters: readonly FailedLetter[], filter: JobFilter = {}): List {
  const list = new SortedList(compareLetters)
  for (const letter of letters) {
    if (matchesJobFilter(letter.name ?? {}, filter)) list.add(letter)
  }
  return list
}

export function takePage(list: List, page: { skip: number; length: number; isNewestFirst: boolean }) {
  const first = page.isNewestFirst ? list.size - page.skip - page.length : page.skip
  const letters = list.slice(first, first + page.length)
  return { count: list.size, letters: page.isNewestFirst ? letters.reverse() : letters }
}

/** Another writer can give two letters one first offset, but not one offset. */
function compareLetters(a: FailedLetter, b: FailedLetter): number {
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
