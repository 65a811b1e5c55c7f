// Remembers which keys each short range of an evicted span contained, so that one client's scan lets others skip those
// ranges without fetching them.
// A summary may wrongly include a key, which costs a fetch. It never omits one.
import { assert, countWhile } from '@odradek/base'
import type { KeyFilter } from './key-index.ts'

const KEY_CHARS_MAX = 64
const OBJECT_BYTES = 400

interface OffsetRange {
  readonly from: number
  readonly to: { readonly offset: number; readonly epoch: number }
}

export class KeySummary {
  readonly from: number
  readonly to: OffsetRange['to']
  /** The sorted keys in one string, which takes far less memory than a string for each. */
  readonly #text: string
  readonly #starts: Uint16Array

  constructor({ from, to }: OffsetRange, keys: Iterable<string>) {
    this.from = from
    this.to = to
    const sorted = Array.from(keys, (key) => key.slice(0, KEY_CHARS_MAX)).sort()
    // Copy the text, because a slice would keep a long key in memory.
    this.#text = Buffer.from(sorted.join(''), 'latin1').toString('latin1')
    assert(this.#text.length < 2 ** 16, 'a summary covers a short range')
    this.#starts = new Uint16Array(sorted.length + 1)
    for (const [index, key] of sorted.entries()) this.#starts[index + 1] = this.#starts[index] + key.length
  }

  get weight(): number {
    return OBJECT_BYTES + this.#text.length + this.#starts.byteLength
  }

  mayMatch({ keys, prefixes }: KeyFilter): boolean {
    const shorten = (text: string) => text.slice(0, KEY_CHARS_MAX)
    return (
      keys.map(shorten).some((key) => this.#findCeiling(key) === key) ||
      prefixes.map(shorten).some((prefix) => this.#findCeiling(prefix)?.startsWith(prefix))
    )
  }

  #findCeiling(key: string): string | undefined {
    const read = (index: number) => this.#text.slice(this.#starts[index], this.#starts[index + 1])
    const count = this.#starts.length - 1
    const index = countWhile(count, (each) => read(each) < key)
    return index < count ? read(index) : undefined
  }
}

/** The summaries of a partition are sorted, and none contains another. */
export function findSummary(summaries: readonly KeySummary[], offset: number): KeySummary | undefined {
  const summary = summaries[countWhile(summaries.length, (index) => summaries[index].from <= offset) - 1]
  return summary !== undefined && offset < summary.to.offset ? summary : undefined
}

function isSummarized(summaries: readonly KeySummary[], { from, to }: OffsetRange): boolean {
  let summary = findSummary(summaries, from)
  while (summary !== undefined && summary.to.offset < to.offset) summary = findSummary(summaries, summary.to.offset)
  return summary !== undefined
}

/** One memory budget for the summaries of all partitions. */
export class SummaryCache {
  readonly #bytesMax: number
  /** Oldest first, each with the list of its partition. */
  readonly #lists = new Map<KeySummary, KeySummary[]>()
  #weight = 0

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  add(list: KeySummary[], range: OffsetRange, keys: Iterable<string>): void {
    if (isSummarized(list, range)) return
    const at = countWhile(list.length, (index) => list[index].from < range.from)
    while (at < list.length && list[at].to.offset <= range.to.offset) this.#drop(list, at)

    const summary = new KeySummary(range, keys)
    list.splice(at, 0, summary)
    this.#lists.set(summary, list)
    this.#weight += summary.weight
    for (const [oldest, owner] of this.#lists) {
      if (this.#weight <= this.#bytesMax) break
      this.#drop(owner, owner.indexOf(oldest))
    }
  }

  clear(list: KeySummary[]): void {
    while (list.length > 0) this.#drop(list, list.length - 1)
  }

  #drop(list: KeySummary[], index: number): void {
    const [summary] = list.splice(index, 1)
    this.#lists.delete(summary)
    this.#weight -= summary.weight
  }
}
