// Reports to the worker's `CopyWatch` whether the tables of a delivery have rows, so that the worker detects a table
// that someone else has emptied.

import type { CopyState, CopyWatch, SinkRecord, TopicIdentity } from '@odradek/connect'
import type { Database } from '../database.ts'
import type { FittedRow } from './sink-tables.ts'

/** A foreign key can remove rows together with those of another table. */
const HAS_CASCADE = "EXISTS (SELECT FROM pg_constraint WHERE conrelid = to_regclass($1) AND confdeltype = 'c')"

interface Copy {
  readonly source: TopicIdentity
  readonly isShared: boolean
  readonly table: string
  hasRemovals: boolean
  hasRows?: boolean
}

export class WatchedCopies {
  readonly #database: Database
  readonly #watch: CopyWatch
  readonly #isRouted: boolean
  readonly #copies = new Map<string, Copy>()

  constructor(
    database: Database,
    watch: CopyWatch,
    {
      rows,
      isRouted,
      sharesTable
    }: { rows: readonly FittedRow[]; isRouted: boolean; sharesTable(record: SinkRecord): boolean }
  ) {
    this.#database = database
    this.#watch = watch
    this.#isRouted = isRouted

    for (const { record, table, action } of rows) {
      const { topicId, originalTopic: topic = record.topic } = record
      const key = `${topic} ${topicId} ${table}`
      const copy = this.#copies.get(key) ?? {
        source: { topic, topicId },
        isShared: sharesTable(record),
        table,
        hasRemovals: false
      }
      copy.hasRemovals ||= action === 'delete' || action === 'truncate'
      this.#copies.set(key, copy)
    }
  }

  async beforeWrite(): Promise<void> {
    for (const copy of this.#copies.values()) await this.#watch.check(copy.source, await this.#look(copy))
  }

  /**
   * If the sink itself empties a table, it reports that first, so that a crash after the commit does not look like a
   * loss.
   */
  async beforeCommit(): Promise<void> {
    for (const copy of this.#copies.values()) {
      if (copy.hasRows && !copy.hasRemovals) continue
      const state = await this.#look(copy)
      if (!state.hasRows) await this.#watch.note(copy.source, state)
    }
  }

  async afterCommit(): Promise<void> {
    for (const { source, table, hasRows = false } of this.#copies.values())
      await this.#watch.note(source, { table, hasRows })
  }

  async #look(copy: Copy): Promise<CopyState> {
    const { table, isShared } = copy
    const [[hasRows, hasCascade]] = await this.#database.query(`SELECT EXISTS (SELECT FROM ${table}), ${HAS_CASCADE}`, [
      table
    ])
    copy.hasRows = hasRows === 't'
    return { table, hasRows: copy.hasRows, isRouted: this.#isRouted, hasOtherWriters: isShared || hasCascade === 't' }
  }
}
