// Polls one table or query through a cursor. A record's offset is the last position whose rows have all been emitted,
// so a crash or a lost connection between rows with the same position repeats them and loses none.
// Transactions commit out of order. A table that is polled by timestamp is therefore searched for late rows. Any other
// input is read only up to a position that no open transaction can write below.

import { isDeepStrictEqual } from 'node:util'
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
import {
  type Checkpoint,
  formatCheckpoint,
  Lookback,
  type LookbackPlan,
  NO_SERIAL,
  raiseFloor,
  type Sweep
} from './lookback.ts'
import { listOpenTransactions, type OpenTransaction, stillOpen } from './open-transactions.ts'
import { type ChangeRange, Order, type Query } from './order.ts'
import type { Position } from './position.ts'
import type { PollingSettings } from './settings.ts'
import { type Activity, countWrites, readStorage, SweepSchedule } from './sweep.ts'
import { findStoredTable, type Input, type StoredTable } from './tables.ts'

const WAIT_WARNING_MS = 60_000
/** Allows for timestamps that an application chose before its transaction began, where late rows cannot be found. */
const DEFAULT_DELAY_US = 5_000_000n

export type Connection = Pick<Database, 'query' | 'objects' | 'describe'>

export interface PollerOptions {
  readonly input: Input
  readonly settings: PollingSettings
  readonly partition: ConnectObject
  /** Its time is an instant. */
  readonly start: Position
  readonly checkpoint: Checkpoint | undefined
  readonly isSwept: boolean
  /** Called at each poll of a table that has had updates. */
  readonly onUpdated: (() => void) | undefined
  readonly clock: Pick<World['clock'], 'monotonicMs'>
  /** The number of the task's tables, which share the time for sweeps. */
  countTables(): number
  warn(message: string): void
}

/** The highest position that was visible at some time, and the transactions that have been open since then. */
interface Horizon {
  readonly end: Position
  readonly awaited: readonly OpenTransaction[]
  readonly relations: readonly number[] | undefined
  readonly sinceMs: number
}

/** What one poll reads. */
interface Range {
  /** Undefined if there are no new rows. */
  readonly end: Position | undefined
  readonly late?: LateRange
}

interface LateRange {
  readonly lookback: Lookback
  readonly plan: LookbackPlan
  readonly table: StoredTable
  /** Present if the poll includes a sweep. */
  readonly activity: Activity | undefined
}

interface Search extends ChangeRange {
  readonly sweep?: Sweep
}

/** The source partition of a table's checkpoint. The table's own offset keeps the format of the JDBC sources. */
export const lookbackPartition = ({ name }: Input): ConnectObject => ({ lookback: name })

interface Layout {
  readonly key: string
  readonly schema: Schema
  readonly fields: readonly (Mapping & { readonly name: string; readonly index: number })[]
}

interface Reading {
  readonly database: Connection
  readonly layout: Layout
  readonly order: Order
  /** Undefined if the row cannot be recognized. */
  identify(row: readonly Text[]): string | undefined
}

/** A row is delivered once for each time that it has. */
function identifyRows(
  columns: readonly Column[],
  order: Order,
  { table, isSwept }: { table: StoredTable | undefined; isSwept: boolean }
): Reading['identify'] {
  const key = order.idColumn === undefined ? (table?.primaryKey ?? []) : [order.idColumn]
  // Without a key, an updated row looks like a late one. With a sweep, only a rewrite must be recognized, by all values.
  if (key.length === 0 && !isSwept) return () => undefined

  const indexes = [...columns.keys()].filter((i) => key.length === 0 || key.includes(columns[i].name))
  return (row) => `${order.rowPosition(row).timeUs} ${JSON.stringify(indexes.map((i) => row[i]))}`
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
  #lookback: Lookback | undefined
  /** Whether the lookback knows the rows that earlier tasks have delivered. */
  #isRecalled = false
  readonly #schedule = new SweepSchedule()
  /** The time that the current poll has waited for changed rows. */
  #scanMs = 0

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
    const isBulk = !settings.hasIds && !settings.hasTimes
    const select = isBulk ? `${input.select}\n${settings.suffix}` : input.select
    // This precedes BEGIN, because the rows must be read in a snapshot that is newer than the awaited commits.
    const range = isBulk ? undefined : await this.#findRange(database)
    if (!isBulk && range === undefined) return

    // The late rows and the new rows must come from one snapshot.
    const isolation = range?.late && settings.isolation !== 'SERIALIZABLE' ? 'REPEATABLE_READ' : settings.isolation
    await database.query(isolation === 'DEFAULT' ? 'BEGIN' : `BEGIN ISOLATION LEVEL ${isolation.replace('_', ' ')}`)
    // This statement's lock prevents column changes until the commit.
    const columns = await describeColumns(database, select)
    const layout = this.#updateLayout(columns)
    if (range === undefined) {
      for await (const rows of this.#fetch(database, { text: select, values: [] })) {
        yield rows.map((row) => this.#record(layout, row, {}))
      }
    } else {
      const { end, late } = range
      const order = new Order(input, columns, settings, late?.table)
      const identify = identifyRows(columns, order, { table: late?.table, isSwept: this.#options.isSwept })
      const reading = { database, layout, order, identify }
      if (late !== undefined) yield* this.#pollLateRows(reading, late)
      if (end !== undefined) yield* this.#pollNewRows(reading, end)
      const times = { endMs: this.#options.clock.monotonicMs(), durationMs: this.#scanMs }
      if (late?.activity !== undefined) this.#schedule.onSwept(late.activity, times)
    }
    await database.query('COMMIT')
  }

  /** Undefined if there is nothing to read, or if the rows must wait. */
  async #findRange(database: Connection): Promise<Range | undefined> {
    if (this.#horizon !== undefined) return this.#awaitTransactions(database, this.#horizon)

    const { input, settings, start, checkpoint, isSwept, onUpdated, clock } = this.#options
    // As in a poll, the transaction keeps the columns as they were described.
    await database.query('BEGIN')
    const columns = await describeColumns(database, input.select)
    this.#updateLayout(columns)
    const table = await findStoredTable(database, input)
    const order = new Order(input, columns, settings, table)
    const delayUs = settings.delayUs ?? (table === undefined ? DEFAULT_DELAY_US : 0n)
    const beforeUs = settings.hasTimes ? (await databaseTimeUs(database)) - delayUs : 0n
    const position = this.#position ?? order.fromInstant(start)
    const { text, values } = order.lastRowQuery(position, beforeUs)
    const [row] = await database.query(text, values)
    const serials = settings.hasTimes && order.serialQuery ? await database.query(order.serialQuery) : []
    await database.query('COMMIT')
    const end = row && order.rowPosition(row)

    if (table !== undefined && position.timeUs !== undefined) {
      const serial = BigInt(serials.at(0)?.[0] ?? NO_SERIAL)
      this.#lookback ??= new Lookback({ timeUs: position.timeUs, serial }, checkpoint)
      // The statistics must count no write that a sweep cannot see.
      const counts = isSwept || onUpdated ? await countWrites(database, table) : undefined
      if (counts?.updates !== 0) onUpdated?.()
      const plan = await this.#lookback.plan(database, { timeUs: end?.timeUs ?? position.timeUs, serial })
      if (plan === undefined) return undefined

      const sweep = isSwept ? this.#lookback.checkpoint?.sweep : undefined
      const activity = { connection: database, writes: counts?.writes, progress: plan.progress }
      const now = { nowMs: clock.monotonicMs(), tableCount: this.#options.countTables() }
      const isDue = sweep !== undefined && this.#schedule.isDue(activity, now)
      const seenFloor = isSwept ? (sweep?.floor ?? plan.searched) : plan.seenFloor
      const late = { lookback: this.#lookback, plan: { ...plan, seenFloor }, table }
      return { end, late: { ...late, activity: isDue ? activity : undefined } }
    }
    // An id without a sequence of its own may be taken from any other table.
    const relations = table?.serials.includes(String(order.idColumn)) ? table.relations : undefined
    return end && this.#awaitTransactions(database, { end, relations })
  }

  async #awaitTransactions(
    database: Connection,
    horizon: Horizon | Pick<Horizon, 'end' | 'relations'>
  ): Promise<Range | undefined> {
    const { input, settings, clock, warn } = this.#options
    const { end, relations } = horizon
    const earlier = 'awaited' in horizon ? horizon : undefined
    const open = await listOpenTransactions(database, { hasTimes: settings.hasTimes, relations })
    const awaited = earlier === undefined ? open : stillOpen({ awaited: earlier.awaited, open })
    const sinceMs = earlier?.sinceMs ?? clock.monotonicMs()
    this.#horizon = awaited.length === 0 ? undefined : { end, awaited, relations, sinceMs }
    if (awaited.length === 0) return { end }

    if (clock.monotonicMs() - sinceMs >= WAIT_WARNING_MS) {
      for (const { name } of awaited)
        warn(`new rows of ${input.name} are delayed until ${name} ends, because it may still commit earlier rows`)
    }
    return undefined
  }

  /** Late rows belong to the checkpoint's source partition, so the next checkpoint is stored only after them. */
  async *#pollLateRows(reading: Reading, late: LateRange): AsyncGenerator<SourceRecord[]> {
    const { database, layout, order } = reading
    const { lookback, plan } = late
    const partition = lookbackPartition(this.#options.input)
    const { checkpoint } = lookback
    const earlier = checkpoint && formatCheckpoint(checkpoint)
    const { text, values } = order.seenQuery(plan)
    const seen = (await database.query(text, values)).map(([id]) => String(id))
    const end = this.#position ?? order.fromInstant(this.#options.start)
    const { next, ...search } = await this.#planSweep(database, late, { end, seen })

    let last: Text[][] = []
    const toRecords = (): SourceRecord[] =>
      last.map((row) => {
        this.#remember(reading, row)
        return { ...this.#record(layout, row, earlier ?? {}), partition }
      })
    for await (const rows of this.#findLateRows(reading, late, search)) {
      if (last.length > 0) yield toRecords()
      last = rows
    }
    this.#isRecalled = true
    // With exactly-once delivery, the last rows and their checkpoint are committed together.
    const records = toRecords()
    const offset = formatCheckpoint(lookback.advance(plan, seen, next))
    if (records.length > 0 || !isDeepStrictEqual(offset, earlier))
      yield [...records, { isOffsetOnly: true, value: null, partition, offset }]
  }

  /** Returns what this poll searches, and the sweep of its checkpoint. */
  async #planSweep(
    database: Connection,
    { lookback: { checkpoint }, plan, table, activity }: LateRange,
    { end, seen }: { end: Position; seen: readonly string[] }
  ): Promise<Search & { next?: Sweep }> {
    const { input, isSwept } = this.#options
    if (!isSwept) return { end, sweepsTo: undefined, attached: [] }

    // The catalog is read again, in the snapshot of the rows.
    const current = (await findStoredTable(database, input)) ?? table
    const { files, alteredBy } = await readStorage(database, current, checkpoint ?? plan.progress)
    const relations = current.relations.map(String).sort()
    const covered = { ...plan.progress, seen, seenFloor: plan.seenFloor, files, relations }
    const stored = checkpoint?.sweep
    if (stored === undefined)
      return { end, sweepsTo: undefined, attached: [], next: { ...covered, floor: plan.searched, rewrites: [] } }

    const rewrites = files === stored.files ? [] : alteredBy
    const sweep = { ...stored, files, relations, rewrites: [...stored.rewrites, ...rewrites] }
    const attached = [...new Set(relations).difference(new Set(stored.relations))]
    if (activity === undefined && attached.length === 0)
      return { end, sweep, sweepsTo: undefined, attached, next: sweep }

    const floor = raiseFloor(stored.floor, { ...plan.recent, timeUs: end.timeUs ?? 0n })
    return { end, sweep, sweepsTo: plan.progress, attached, next: { ...covered, floor, rewrites } }
  }

  /** Where a new `xmin` does not count as a change, a row is late only if it has not been sent with its timestamp. */
  async *#findLateRows(
    { database, order, identify }: Reading,
    { lookback, plan }: LateRange,
    { sweep, ...changed }: Search
  ): AsyncGenerator<Text[][]> {
    const { checkpoint } = lookback
    if (checkpoint === undefined) return

    const range = { floor: plan.searched, end: changed.end, writers: sweep?.rewrites }
    if (!this.#isRecalled) {
      for await (const rows of this.#fetch(database, order.lookbackQuery(checkpoint, { ...range, isLate: false }))) {
        for (const row of rows) lookback.remember(identify(row), order.rowFloor(row))
      }
      lookback.recall(checkpoint, plan.recent.serial)
    }
    if (sweep?.rewrites.length !== 0) {
      for await (const rows of this.#fetch(database, order.lookbackQuery(checkpoint, { ...range, isLate: true })))
        yield rows.filter((row) => !lookback.isDelivered(identify(row)))
    }
    if (sweep === undefined) return

    const { clock } = this.#options
    const changes = order.changesQuery(checkpoint, sweep, changed)
    let sinceMs = clock.monotonicMs()
    this.#scanMs = 0
    for await (const rows of this.#fetch(database, changes)) {
      this.#scanMs += clock.monotonicMs() - sinceMs
      yield rows
      sinceMs = clock.monotonicMs()
    }
    this.#scanMs += clock.monotonicMs() - sinceMs
  }

  /** Call it for each row that is sent. */
  #remember({ order, identify }: Reading, row: readonly Text[]): void {
    this.#schedule.onSent()
    this.#lookback?.remember(identify(row), order.rowFloor(row))
  }

  async *#pollNewRows(reading: Reading, end: Position): AsyncGenerator<SourceRecord[]> {
    const { database, layout, order } = reading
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
          this.#remember(reading, held.row)
          records.push(this.#record(layout, held.row, offset))
        }
        held = { row, position }
      }
      if (records.length > 0) yield records
    }
    if (held === undefined) return
    this.#position = held.position
    this.#remember(reading, held.row)
    yield [this.#record(layout, held.row, order.toOffset(held.position)), ...this.#recordDelivered()]
  }

  /** A worker may store this before the new rows. That loses none, because the table's offset is then behind them. */
  #recordDelivered(): SourceRecord[] {
    const { input, isSwept } = this.#options
    if (isSwept || this.#lookback?.checkpoint === undefined) return []
    const offset = formatCheckpoint(this.#lookback.recordDelivered(this.#lookback.checkpoint))
    return [{ isOffsetOnly: true, value: null, partition: lookbackPartition(input), offset }]
  }

  async *#fetch(database: Connection, { text, values }: Query): AsyncGenerator<Text[][]> {
    const { batchRows } = this.#options.settings
    await database.query(`DECLARE polled_rows NO SCROLL CURSOR FOR ${text}`, values)
    for (let count = batchRows; count === batchRows;) {
      const rows = await database.query(`FETCH ${batchRows} FROM polled_rows`)
      count = rows.length
      if (count > 0) yield rows
    }
    await database.query('CLOSE polled_rows')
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
