// Polls one table or query through a cursor. A record's offset is the last position whose rows have all been emitted,
// so a crash or a lost connection between rows with the same position repeats them and loses none.
// Transactions commit out of order, so rows are read only up to a position that no open transaction can write below.

import {
  ConfigError,
  type ConnectObject,
  DataError,
  objectFromEntries,
  type Schema,
  type SourceRecord
} from '@odradek/connect'
import type { World } from '@odradek/world'
import { isEarlyDate, JULIAN_HEADER } from '../calendar.ts'
import type { Mapping } from '../columns/source-types.ts'
import type { Database, Text } from '../database.ts'
import { type Column, columnMapping, describeColumns, parseColumnUs } from './columns.ts'
import { listOpenTransactions, type OpenTransaction, stillOpen } from './open-transactions.ts'
import { Order, type Query } from './order.ts'
import type { Position } from './position.ts'
import type { PollingSettings } from './settings.ts'
import type { Input } from './tables.ts'

const WAIT_WARNING_MS = 60_000

export type Connection = Pick<Database, 'query' | 'objects' | 'describe'>

export interface PollerOptions {
  readonly input: Input
  readonly settings: PollingSettings
  readonly partition: ConnectObject
  /** Its time is an instant. */
  readonly start: Position
  readonly clock: Pick<World['clock'], 'monotonicMs'>
  warn(message: string): void
}

/** The highest position that was visible at some time, and the transactions that have been open since then. */
interface Horizon {
  readonly end: Position
  readonly awaited: readonly OpenTransaction[]
  readonly sinceMs: number
}

interface Layout {
  readonly key: string
  readonly schema: Schema
  readonly fields: readonly (Mapping & { readonly name: string; readonly index: number })[]
}

export async function databaseTimeUs(database: Connection): Promise<bigint> {
  const [[now]] = await database.query('SELECT now()')
  return parseColumnUs(String(now))
}

export class Poller {
  readonly #options: PollerOptions
  #position: Position | undefined
  #horizon: Horizon | undefined
  #layout: Layout | undefined

  constructor(options: PollerOptions) {
    this.#options = options
  }

  /** Whether the last poll found rows that must wait for open transactions. */
  get isWaiting(): boolean {
    return this.#horizon !== undefined
  }

  /** After an error the caller must close the connection, which ends the transaction. */
  async *poll(database: Connection): AsyncGenerator<SourceRecord[]> {
    const { input, settings } = this.#options
    const { isolation, suffix } = settings
    const isBulk = !settings.hasIds && !settings.hasTimes
    const select = isBulk ? `${input.select}\n${suffix}` : input.select
    // This precedes BEGIN, because the rows must be read in a snapshot that is newer than the awaited commits.
    const end = isBulk ? undefined : await this.#findSafeEnd(database)
    if (!isBulk && end === undefined) return

    await database.query(isolation === 'DEFAULT' ? 'BEGIN' : `BEGIN ISOLATION LEVEL ${isolation.replace('_', ' ')}`)
    // This statement's lock prevents column changes until the commit.
    const columns = await describeColumns(database, select)
    const layout = this.#updateLayout(columns)
    if (end === undefined) {
      for await (const rows of this.#fetch(database, { text: select, values: [] })) {
        yield rows.map((row) => this.#record(layout, row, {}))
      }
    } else {
      yield* this.#pollNewRows(database, layout, new Order(input, columns, settings), end)
    }
    await database.query('COMMIT')
  }

  /** The position up to which all rows are committed. Undefined if there are no new rows, or if they must wait. */
  async #findSafeEnd(database: Connection): Promise<Position | undefined> {
    const { input, settings, clock, warn } = this.#options
    const earlier = this.#horizon
    const end = earlier?.end ?? (await this.#findLastPosition(database))
    if (end === undefined) return undefined

    const open = await listOpenTransactions(database, settings)
    const awaited = earlier === undefined ? open : stillOpen({ awaited: earlier.awaited, open })
    const sinceMs = earlier?.sinceMs ?? clock.monotonicMs()
    this.#horizon = awaited.length === 0 ? undefined : { end, awaited, sinceMs }
    if (awaited.length === 0) return end

    if (clock.monotonicMs() - sinceMs >= WAIT_WARNING_MS) {
      for (const { name } of awaited)
        warn(`new rows of ${input.name} are delayed until ${name} ends, because it may still commit earlier rows`)
    }
    return undefined
  }

  async #findLastPosition(database: Connection): Promise<Position | undefined> {
    const { input, settings, start } = this.#options
    // As in a poll, the transaction keeps the columns as they were described.
    await database.query('BEGIN')
    const columns = await describeColumns(database, input.select)
    this.#updateLayout(columns)
    const order = new Order(input, columns, settings)
    const endUs = settings.hasTimes ? (await databaseTimeUs(database)) - settings.delayUs : 0n
    const { text, values } = order.lastRowQuery(this.#position ?? order.fromInstant(start), endUs)
    const [row] = await database.query(text, values)
    await database.query('COMMIT')
    return row && order.rowPosition(row)
  }

  async *#pollNewRows(
    database: Connection,
    layout: Layout,
    order: Order,
    end: Position
  ): AsyncGenerator<SourceRecord[]> {
    this.#position ??= order.fromInstant(this.#options.start)
    let offset = order.toOffset(this.#position)
    // Only the next row tells whether a row is the last of its position.
    let held: { row: Text[]; position: Position } | undefined
    for await (const rows of this.#fetch(database, order.query({ start: this.#position, end }))) {
      const records: SourceRecord[] = []
      for (const row of rows) {
        const position = order.rowPosition(row)
        if (held !== undefined) {
          if (held.position.timeUs !== position.timeUs || held.position.id !== position.id) {
            this.#position = held.position
            offset = order.toOffset(held.position)
          }
          records.push(this.#record(layout, held.row, offset))
        }
        held = { row, position }
      }
      if (records.length > 0) yield records
    }
    if (held === undefined) return
    this.#position = held.position
    yield [this.#record(layout, held.row, order.toOffset(held.position))]
  }

  async *#fetch(database: Connection, { text, values }: Query): AsyncGenerator<Text[][]> {
    const { batchRows } = this.#options.settings
    await database.query(`DECLARE polled_rows NO SCROLL CURSOR FOR ${text}`, values)
    for (let count = batchRows; count === batchRows;) {
      const rows = await database.query(`FETCH ${batchRows} FROM polled_rows`)
      count = rows.length
      if (count > 0) yield rows
    }
  }

  /** Converters cache by the identity of a schema, so unchanged columns keep theirs. */
  #updateLayout(columns: readonly Column[]): Layout {
    const { input, settings, warn } = this.#options
    const key = JSON.stringify(columns)
    if (this.#layout?.key === key) return this.#layout
    const fields = columns.flatMap((column, index) => {
      const { name, type, isNotNull } = column
      const mapping = columnMapping(column, settings)
      if (mapping !== undefined)
        return [{ name, index, parse: mapping.parse, schema: { ...mapping.schema, optional: !isNotNull } }]
      warn(
        `the column ${name} of ${input.name} is excluded, since its type ${type} has no field; a query can cast it to text`
      )
      return []
    })
    const twice = fields.find(({ name }, index) => fields.findIndex((other) => other.name === name) < index)
    if (twice !== undefined) throw new ConfigError(`The query has two columns named ${twice.name}: rename one with AS`)
    const schema: Schema = {
      type: 'STRUCT',
      ...(input.schemaName !== undefined && { name: input.schemaName }),
      fields: fields.map(({ name, schema }) => ({ name, schema }))
    }
    this.#layout = { key, schema, fields }
    return this.#layout
  }

  #record({ schema: valueSchema, fields }: Layout, row: readonly Text[], offset: ConnectObject): SourceRecord {
    const { input, partition, settings } = this.#options
    const entries = fields.map(({ name, index, schema, parse }) => {
      const text = row[index]
      try {
        if (text === null && !schema.optional) throw new DataError('the value is null, but its table has NOT NULL')
        return [name, text === null ? null : parse(text)] as const
      } catch (error) {
        if (!(error instanceof DataError)) throw error
        throw new DataError(
          `The column ${name} of ${input.name}: ${error.message}. Cast or replace it in a query or a view`
        )
      }
    })
    const record = {
      topic: input.topic,
      value: objectFromEntries(entries),
      valueSchema,
      partition,
      offset,
      hasJavaText: true
    }
    const isJulian =
      settings.hasJulianDates &&
      entries.some(([, value]) => (Array.isArray(value) ? value.some(isEarlyDate) : isEarlyDate(value)))
    return isJulian ? { ...record, headers: [JULIAN_HEADER] } : record
  }
}
