// Groups the failed jobs of a queue by their error.
//
// A group's id has a hash of its pattern and of the failed-jobs topic's id, and the offset after its last job in each
// partition. The id therefore selects no job that was not counted in the group, and nothing is stored between calls.
import { createHash } from 'node:crypto'
import type { FailedJobSummary } from '@odradek/queue/internal'
import { Refusal } from '../refusal.ts'

export interface ErrorGroup {
  /** Selects these jobs, but none that fail later. */
  readonly id: string
  /** The error, with `#` in place of ids and numbers. */
  readonly error: string
  readonly count: number
  readonly firstFailedAt: number
  readonly lastFailedAt: number
  /** The error of the group's last job. */
  readonly example: string
  /** Divides all jobs of the group, commonest first. A `#` remains where the jobs have many different values. */
  readonly messages: readonly { readonly error: string; readonly count: number }[]
}

export interface ErrorGroups {
  /** Largest first. */
  readonly groups: readonly ErrorGroup[]
  /** The failed jobs that are in none of these groups. */
  readonly otherCount: number
}

interface Tally {
  count: number
  firstFailedAt: number
  lastFailedAt: number
  example: string
  /** By partition. */
  readonly endOffsets: number[]
  readonly variants: VariantCounter
}

export const ERROR_GROUPS_MAX = 10_000
const TEXT_LENGTH_MAX = 300
const VARIANTS_MAX = 8
const WORDS_MAX = 16
const WORD_LENGTH_MAX = 40
const HASH_LENGTH = 12
const GROUP_ID = new RegExp(`^([0-9a-f]{${HASH_LENGTH}})((?:-\\d+)+)$`)

/** Replaces each word of the message that has a digit or an `@` with `#`. Errors with equal patterns form a group. */
export function toErrorPattern({ name, message }: FailedJobSummary['error']): string {
  // Foreign text: the message comes from the user's handler.
  return toLine(`${name}: ${message.replace(/[\w.@+-]+/g, (word) => (/[\d@]/.test(word) ? '#' : word))}`)
}

function toLine(text: string): string {
  const line = text.replace(/[\s\p{Cc}]+/gu, ' ').trim()
  // The copy lets a long message be garbage collected.
  return line.length > TEXT_LENGTH_MAX ? Buffer.from(`${line.slice(0, TEXT_LENGTH_MAX)}…`).toString() : line
}

function hashPattern({ topicId, pattern }: { topicId: string; pattern: string }): string {
  return createHash('sha256').update(`${topicId} ${pattern}`).digest('hex').slice(0, HASH_LENGTH)
}

/** What each `#` of the error's pattern stands for. A long word stays `#`. */
function listVariableWords({ name, message }: FailedJobSummary['error']): string[] {
  // Foreign text: the message comes from the user's handler.
  const words = [...(name.match(/#/g) ?? []), ...(message.match(/[\w.@+-]+|#/g) ?? [])]
  return words
    .filter((word) => /[\d@#]/.test(word))
    .slice(0, WORDS_MAX)
    .map((word) => (word.length > WORD_LENGTH_MAX ? '#' : word))
}

/**
 * Counts the jobs of one pattern by their variable words. With too many variants, it ignores the position that has the
 * most distinct words, so ids disappear and status codes remain.
 */
class VariantCounter {
  /** By the words, joined with spaces. */
  #counts = new Map<string, number>()
  readonly #ignored = new Set<number>()

  add(words: readonly string[]): void {
    this.#count(words, 1)
    while (this.#counts.size > VARIANTS_MAX) {
      const variants = Array.from(this.#counts, ([key, count]) => ({ words: key.split(' '), count }))
      const spread = Array.from(
        { length: WORDS_MAX },
        (_, at) => new Set(variants.map((one) => one.words[at] ?? '#')).size
      )
      this.#ignored.add(spread.indexOf(Math.max(...spread)))
      this.#counts = new Map()
      for (const one of variants) this.#count(one.words, one.count)
    }
  }

  #count(words: readonly string[], count: number): void {
    const kept = words.map((word, at) => (this.#ignored.has(at) ? '#' : word))
    while (kept.at(-1) === '#') kept.pop()
    const key = kept.join(' ') || '#'
    // The copy lets a long message be garbage collected.
    this.#counts.set(this.#counts.has(key) ? key : Buffer.from(key).toString(), (this.#counts.get(key) ?? 0) + count)
  }

  list(pattern: string): ErrorGroup['messages'] {
    const counts = new Map<string, number>()
    for (const [key, count] of this.#counts) {
      const words = key.split(' ')
      const error = pattern.replaceAll('#', () => words.shift() ?? '#')
      counts.set(error, (counts.get(error) ?? 0) + count)
    }
    return Array.from(counts, ([error, count]) => ({ error, count })).sort((a, b) => b.count - a.count)
  }
}

/** Takes failed jobs in log order. Its size does not depend on their number. */
export class ErrorCounter {
  readonly #tallies = new Map<string, Tally>()
  #jobCount = 0

  add({ error, failedAt, partition, offset }: FailedJobSummary): void {
    this.#jobCount++
    const pattern = toErrorPattern(error)
    let tally = this.#tallies.get(pattern)
    if (tally === undefined) {
      if (this.#tallies.size === ERROR_GROUPS_MAX) return
      tally = {
        count: 0,
        firstFailedAt: failedAt,
        lastFailedAt: failedAt,
        example: '',
        endOffsets: [],
        variants: new VariantCounter()
      }
      this.#tallies.set(pattern, tally)
    }

    tally.count++
    tally.variants.add(listVariableWords(error))
    tally.firstFailedAt = Math.min(tally.firstFailedAt, failedAt)
    tally.lastFailedAt = Math.max(tally.lastFailedAt, failedAt)
    tally.example = toLine(`${error.name}: ${error.message}`)
    tally.endOffsets[partition] = Math.max(tally.endOffsets[partition] ?? 0, offset + 1)
  }

  listLargest(topicId: string, limit: number): ErrorGroups {
    const largest = [...this.#tallies].sort(([, a], [, b]) => b.count - a.count).slice(0, limit)
    const groups = largest.map(([pattern, { endOffsets, variants, ...tally }]) => ({
      id: [hashPattern({ topicId, pattern }), ...Array.from(endOffsets, (end) => end ?? 0)].join('-'),
      error: pattern,
      ...tally,
      messages: variants.list(pattern)
    }))
    return { groups, otherCount: groups.reduce((rest, { count }) => rest - count, this.#jobCount) }
  }
}

/** Returns the test for whether a failed job was counted in the group with this id. */
export function matchErrorGroup(group: { id: string; topicId: string }): (job: FailedJobSummary) => boolean {
  const [, hash, ends] = GROUP_ID.exec(group.id) ?? []
  if (hash === undefined) {
    throw new Refusal('USAGE', 'An error group is given by its id, such as 3f9a1c2b7d04-15: see odradek queue errors')
  }

  const { topicId } = group
  const endOffsets = ends.slice(1).split('-').map(Number)
  return ({ error, partition, offset }) =>
    offset < (endOffsets[partition] ?? 0) && hashPattern({ topicId, pattern: toErrorPattern(error) }) === hash
}
