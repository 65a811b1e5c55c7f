// An application that keeps the rows of a topic by `op`, as the guide describes it, and ignores the headers.
import assert from 'node:assert/strict'
import type { ConnectObject, SourceRecord } from '@odradek/connect'
import { eventOf } from '../../../../connect-postgres/test/integration/reader.ts'
import type { Row } from './meaning.ts'

const PLACEHOLDER = '__debezium_unavailable_value'

export class PlainConsumer {
  #keyColumns: string[] = []
  #rows = new Map<string, ConnectObject>()

  read(record: SourceRecord): void {
    if (record.value === null) return
    const { op, after } = eventOf(record)
    if (record.key) this.#indexBy(Object.keys(record.key))
    const key = JSON.stringify(Object.values(record.key ?? {}))
    if (op === 't') this.#rows.clear()
    else if (after === null) this.#rows.delete(key)
    else {
      const given = Object.entries(after).filter(([, value]) => value !== PLACEHOLDER)
      this.#rows.set(key, { ...this.#rows.get(key), ...Object.fromEntries(given) })
    }
  }

  /** With unlogged.changes=snapshot, a new primary key comes without a truncate, and the application migrates its own. */
  #indexBy(columns: string[]): void {
    if (String(columns) === String(this.#keyColumns)) return
    this.#keyColumns = columns
    this.#rows = new Map(this.#rows.values().map((row) => [JSON.stringify(columns.map((name) => row[name])), row]))
  }

  /** The consumer must have the last write of each row, and its strings in `textColumns`. */
  check(table: readonly Row[], textColumns: readonly string[]): void {
    const found = [...this.#rows.values()].map((row) => [
      `number ${row.version}`,
      ...textColumns.map((name) => (typeof row[name] === 'string' ? `text ${row[name]}` : null))
    ])
    const expected = table.map((row) => [row.version, ...textColumns.map((name) => row[name])])
    assert.deepEqual(found.sort(), expected.sort(), 'an ordinary consumer has different rows')
  }
}
