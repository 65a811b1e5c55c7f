// Polls one table or query through a cursor. A record's offset is the last position whose rows have all been emitted,
// so a crash or a lost connection between rows with the same position repeats them and loses none.

import {
  ConfigError,
  type ConnectObject,
  DataError,
  objectFromEntries,
  type Schema,
  type SourceRecord
} from '@odradek/connect'
import { isEarlyDate, JULIAN_HEADER } from '../calendar.ts'
import type { Mapping } from '../columns/source-types.ts'
import type { Database, Text } from '../database.ts'
import { type Column, columnMapping, describeColumns, parseColumnUs } from './columns.ts'
import { Order } from './order.ts'
import type { Position } from './position.ts'
import type { PollingSettings } from './settings.ts'
import type { Input } from './tables.ts'

export type Connection = Pick<Database, 'query' | 'objects' | 'describe'>

export interface PollerOptions {
  readonly input: Input
  readonly settings: PollingSettings
  readonly partition: ConnectObject
  /** Its time is an instant. */
  readonly start: Position
  warn(message: string): void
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
  #layout: Layout | undefined

  constructor(options: PollerOptions) {
    this.#options = options
  }

  /** After an error the caller must close the connection, which ends the transaction. */
  async *poll(database: Connection): AsyncGenerator<SourceRecord[]> {
    const { input, settings } = this.#options
    const { isolation, suffix } = settings
    const isBulk = !settings.hasIds && !settings.hasTimes
    const select = isBulk ? `${input.select}\n${suffix}` : input.select
    await database.query(isolation === 'DEFAULT' ? 'BEGIN' : `BEGIN ISOLATION LEVEL ${isolation.replace('_', ' ')}`)
    // This statement's lock prevents column changes until the commit.
    const columns = await describeColumns(database, select)
    const layout = this.#updateLayout(columns)
    if (isBulk) {
      for await (const rows of this.#fetch(database, { text: select, values: [] })) {
        yield rows.map((row) => this.#record(layout, row, {}))
      }
    } else {
      yield* this.#pollNewRows(database, layout, new Order(input, columns, settings))
    }
    await database.query('COMMIT')
  }

  async *#pollNewRows(database: Connection, layout: Layout, order: Order): AsyncGenerator<SourceRecord[]> {
    const { settings, start } = this.#options
    this.#position ??= order.fromInstant(start)
    const endUs = settings.hasTimes ? (await databaseTimeUs(database)) - settings.delayUs : 0n
    let offset = order.toOffset(this.#position)
    // Only the next row tells whether a row is the last of its position.
    let held: { row: Text[]; position: Position } | undefined
    for await (const rows of this.#fetch(database, order.query(this.#position, endUs))) {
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

  async *#fetch(database: Connection, { text, values }: { text: string; values: Text[] }): AsyncGenerator<Text[][]> {
    const { batchRows } = this.#options.settings
    await database.query(`DECLARE polled_rows NO SCROLL CURSOR FOR ${text}`, values)
    for (let count = batchRows; count === batchRows; ) {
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
    const isJulian = settings.hasJulianDates && entries.some(([, value]) => isEarlyDate(value))
    return isJulian ? { ...record, headers: [JULIAN_HEADER] } : record
  }
}
