// What a task remembers of a table's topic. The notes are in the offset metadata, so they are committed together with
// the table's rows. A task merges the metadata of its partitions by taking the maximum.
import { crc32c } from '@odradek/base'
import { OPTIONAL_PREFIX } from '../processor/observed-time.ts'

const PREFIXES = {
  /** Removed tombstones below this offset cannot affect the table. */
  coveredOffset: `${OPTIONAL_PREFIX}removed`,
  /** The table needs no tombstone that compaction could have found before this wall-clock time. */
  upToDateMs: `${OPTIONAL_PREFIX}current`,
  /** The table's position at its last comparison. */
  comparedOffset: `${OPTIONAL_PREFIX}compared`,
  /** The table has to be compared at this position or a later one. */
  dueOffset: `${OPTIONAL_PREFIX}due`,
  /** 1 if every row has come from this topic. Release 0.12 has neither this note nor the next. */
  hasOwnRows: `${OPTIONAL_PREFIX}own`,
  /** 1 if rows may have come from a former input. It is not optional, because it prevents deletes. */
  hasForeignRows: '#foreign'
}

type Note = keyof typeof PREFIXES

export class TableNotes {
  readonly #metadata: Map<string, number>
  readonly #suffix: string

  constructor(metadata: Map<string, number>, topic: string) {
    this.#metadata = metadata
    this.#suffix = crc32c(Buffer.from(topic)).toString(16)
  }

  get(note: Note): number | undefined {
    return this.#metadata.get(PREFIXES[note] + this.#suffix)
  }

  set(note: Note, value: number): void {
    this.#metadata.set(PREFIXES[note] + this.#suffix, value)
  }

  raise(note: Note, value: number): void {
    if (value > (this.get(note) ?? 0)) this.set(note, value)
  }

  clear(): void {
    for (const prefix of Object.values(PREFIXES)) this.#metadata.delete(prefix + this.#suffix)
  }
}
