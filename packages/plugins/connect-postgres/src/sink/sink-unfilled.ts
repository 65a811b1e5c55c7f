// Holds updates that omit a TOAST value and match no existing row. Records are redelivered after a crash, so the row's
// delete or a complete row may follow. An update without such a successor is a bad record. No offset advances while
// updates are held.

import { topicPartitionKey } from '@odradek/base'
import type { SinkPartition, SinkRecord } from '@odradek/connect'
import type { FittedRow } from './sink-tables.ts'

/** The wait for a successor ends after `QUIET_MS` without records, and after `WAIT_MS` at the latest. */
const QUIET_MS = 10_000
const WAIT_MS = 300_000
const ROWS_MAX = 100_000

const sourceOf = ({ topic, originalTopic = topic, partition }: SinkRecord): string =>
  topicPartitionKey({ topic: originalTopic, partition })

/** The values that a row has in the columns of a key. */
function keyText({ key, others, values }: FittedRow, columns = key): string {
  const names = [...key, ...others]
  return columns.map((name) => values[names.indexOf(name)]).join('\0')
}

export class UnfilledRows {
  readonly #clock: { monotonicMs(): number }
  /** By table and the columns of the key, then by the key's values. */
  readonly #groups = new Map<string, Map<string, FittedRow>>()
  /**
   * The first offsets since a row started waiting. All partitions are held, so that a restart redelivers their records
   * in order.
   */
  readonly #heldFrom = new Map<string, number>()
  #sinceMs = 0
  #lastWriteMs = 0

  constructor(clock: { monotonicMs(): number }) {
    this.#clock = clock
  }

  /** After the commit of a delivery. `unfilled` are those of its rows that were not written. */
  onWritten(records: readonly SinkRecord[], rows: readonly FittedRow[], unfilled: ReadonlySet<FittedRow>): void {
    if (this.#groups.size === 0 && unfilled.size === 0) return
    this.#lastWriteMs = this.#clock.monotonicMs()
    if (this.#groups.size === 0) this.#sinceMs = this.#lastWriteMs

    for (const row of rows) {
      if (unfilled.has(row)) this.#add(row)
      else this.#removeReplaced(row)
    }

    for (const record of records) {
      if (!this.#heldFrom.has(sourceOf(record))) this.#heldFrom.set(sourceOf(record), record.offset)
    }
    if (this.#groups.size === 0) this.#heldFrom.clear()
  }

  heldFrom(partition: SinkPartition): number | undefined {
    return this.#heldFrom.get(topicPartitionKey(partition))
  }

  /** Whether the rows have waited long enough for their successors. */
  get isOverdue(): boolean {
    const nowMs = this.#clock.monotonicMs()
    const count = this.#groups.values().reduce((sum, { size }) => sum + size, 0)
    return nowMs - this.#lastWriteMs >= QUIET_MS || nowMs - this.#sinceMs >= WAIT_MS || count > ROWS_MAX
  }

  /** The offsets stay held if `reject` throws. */
  async rejectAll(reject: (row: FittedRow) => Promise<void>): Promise<void> {
    for (const rows of this.#groups.values()) {
      for (const row of rows.values()) await reject(row)
    }
    this.#groups.clear()
    this.#heldFrom.clear()
  }

  release(partitions: readonly SinkPartition[]): void {
    const released = new Set(partitions.map(topicPartitionKey))
    for (const key of released) this.#heldFrom.delete(key)
    for (const id of this.#groups.keys()) this.#remove(id, ({ record }) => released.has(sourceOf(record)))
    if (this.#groups.size === 0) this.#heldFrom.clear()
  }

  #add(row: FittedRow): void {
    const id = [row.table, ...row.key].join('\0')
    this.#groups.set(id, (this.#groups.get(id) ?? new Map()).set(keyText(row), row))
  }

  #removeReplaced(later: FittedRow): void {
    const ownId = [later.table, ...later.key].join('\0')
    for (const [id, rows] of this.#groups) {
      // A truncate has no key, and so replaces each row. Other records may have a key of other columns.
      if (id !== ownId && id.startsWith(`${later.table}\0`))
        this.#remove(id, (row) => keyText(row, later.key) === keyText(later))
      else if (id === ownId && rows.delete(keyText(later)) && rows.size === 0) this.#groups.delete(id)
    }
  }

  #remove(id: string, matches: (row: FittedRow) => boolean): void {
    const kept = [...(this.#groups.get(id) ?? [])].filter(([, row]) => !matches(row))
    if (kept.length > 0) this.#groups.set(id, new Map(kept))
    else this.#groups.delete(id)
  }
}
