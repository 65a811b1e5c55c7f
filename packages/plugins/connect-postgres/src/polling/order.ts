// The columns by which each polling mode orders rows and finds new ones. Positions in this file use the columns' time,
// which may be local time.

import { ConfigError, type ConnectObject, DataError } from '@odradek/connect'
import { formatTimestampUs } from '@odradek/connectors/shared'
import { quoteName, type Text } from '../database.ts'
import { type Column, parseColumnUs, parseWhole } from './columns.ts'
import {
  type Checkpoint,
  type Floor,
  isUnseen,
  isWrittenBy,
  isWrittenSince,
  type LookbackPlan,
  NO_SERIAL,
  type Progress,
  REMEMBERED_MAX,
  ROW_TRANSACTION,
  type Sweep
} from './lookback.ts'
import { formatPosition, type Position } from './position.ts'
import type { PollingSettings } from './settings.ts'
import type { Input, StoredTable } from './tables.ts'
import { toInstantUs, toLocalUs, toOffsetUs } from './zone.ts'

const ID_TYPES = ['int2', 'int4', 'int8', 'numeric']
const TIME_TYPES = ['timestamp', 'timestamptz']

export interface Query {
  readonly text: string
  readonly values: Text[]
}

export interface ChangeRange {
  readonly end: Position
  /** Present for a sweep. */
  readonly sweepsTo: Progress | undefined
  /** The new partitions and child tables, all of whose rows a sweep selects. */
  readonly attached: readonly string[]
}

export class Order {
  readonly #input: Input
  readonly #columns: readonly Column[]
  readonly #settings: PollingSettings
  readonly #id: number | undefined
  /** The primary key, if it is an integer from a sequence. */
  readonly #serial: number | undefined
  readonly #times: readonly number[]
  readonly #zone: Pick<PollingSettings, 'toLocalMs'>

  constructor(input: Input, columns: readonly Column[], settings: PollingSettings, table?: StoredTable) {
    this.#input = input
    this.#columns = columns
    this.#settings = settings
    const [key] = table?.primaryKey.length === 1 ? table.primaryKey.filter((name) => table.serials.includes(name)) : []
    const serial = columns.findIndex(({ name, type }) => name === key && /^int\d$/.test(type))
    this.#serial = serial < 0 ? undefined : serial
    const isTable = settings.query === ''
    if (settings.hasIds) {
      const name = (isTable && settings.idMappings(input.name)?.[0]) || settings.idColumn
      const index = name === '' ? columns.findIndex(({ isSerial }) => isSerial) : this.#find(name, ID_TYPES)
      if (index < 0) throw new ConfigError(`${input.name} has no serial column: set incrementing.column.name`)
      if (name !== '') this.#requireNotNull([index])
      this.#id = index
    }
    const names = settings.hasTimes ? (isTable && settings.timeMappings(input.name)) || settings.timeColumns : []
    this.#times = names.map((name) => this.#find(name, TIME_TYPES))
    if (settings.hasTimes) this.#requireNotNull(this.#times)
    const types = new Set(this.#times.map((index) => columns[index].type))
    if (types.size > 1 && settings.toLocalMs !== undefined)
      throw new ConfigError(`${input.name} has timestamp columns with and without a zone, which needs db.timezone=UTC`)
    this.#zone = { toLocalMs: types.has('timestamp') ? settings.toLocalMs : undefined }
  }

  /** Selects the last of the rows after `start` and before the instant `endUs`. */
  lastRowQuery(start: Position, endUs: bigint): Query {
    const values: Text[] = []
    const keys = this.#keys()
    const conditions = [`(${keys}) > (${this.#bind(start, values)})`]
    if (start.timeUs !== undefined)
      conditions.push(`${keys[0]} < ${this.#bind({ timeUs: this.#completeBefore(endUs) }, values)}`)
    return { text: `${this.#select(conditions)} ORDER BY ${keys.map((key) => `${key} DESC`)} LIMIT 1`, values }
  }

  /** Selects the rows after `start`, up to and including `end`. */
  query({ start, end }: Record<'start' | 'end', Position>): Query {
    const values: Text[] = []
    const keys = this.#keys()
    const conditions = [`(${keys}) > (${this.#bind(start, values)})`, `(${keys}) <= (${this.#bind(end, values)})`]
    return { text: `${this.#select(conditions)} ORDER BY ${keys} ${this.#settings.suffix}`, values }
  }

  /** Selects the rows up to `end` that the checkpoint's poll did not see, or else the newest that it saw. */
  lookbackQuery(
    checkpoint: Checkpoint,
    range: { floor: Floor; end: Position; isLate: boolean; writers?: readonly string[] | undefined }
  ): Query {
    const values: Text[] = []
    const isWanted = range.writers === undefined ? 'true' : isWrittenBy(range.writers)
    const isLate = isUnseen(checkpoint, (floor) => this.#isAbove(floor, values))
    const keys = this.#keys()
    const rows = `${this.#input.select} WHERE ${this.#isAbove(range.floor, values)} AND (${keys}) <= (${this.#bind(range.end, values)})`
    const newest = `${rows} AND NOT ${isLate} ORDER BY ${keys.map((key) => `${key} DESC`)} LIMIT ${REMEMBERED_MAX}`
    return {
      text: `${range.isLate ? `${rows} AND ${isLate} AND ${isWanted}` : `SELECT * FROM (${newest}) newest`} ORDER BY ${keys}`,
      values
    }
  }

  /**
   * Selects the rows up to `end` that have changed: above the sweep's floor since the checkpoint, and below it between
   * the last sweep and `sweepsTo`.
   */
  changesQuery(checkpoint: Checkpoint, sweep: Sweep, range: ChangeRange): Query {
    const values: Text[] = []
    const keys = this.#keys()
    const isAbove = (floor: Floor): string => this.#isAbove(floor, values)
    const ranges = [`${isAbove(sweep.floor)} AND ${isUnseen(checkpoint, isAbove)}`]
    if (range.sweepsTo !== undefined) {
      const isChanged = `NOT ${isAbove(sweep.floor)} AND ${isUnseen(sweep, isAbove)}`
      const isAttached = `tableoid = ANY ('{${range.attached}}'::oid[])`
      ranges.push(
        `(${isChanged} OR ${isAttached}) AND ${this.#isWanted(values)} AND NOT ${isWrittenSince(range.sweepsTo)}`
      )
    }
    const isPassed = `(${keys}) <= (${this.#bind(range.end, values)})`
    return {
      text: `${this.#input.select} WHERE (${ranges.join(' OR ')}) AND ${isPassed} AND NOT ${isWrittenBy(sweep.rewrites)} ORDER BY ${keys}`,
      values
    }
  }

  /** Selects `Checkpoint.seen`. */
  seenQuery({ progress, seenFloor, endUs }: LookbackPlan): Query {
    const values: Text[] = []
    const range = `${this.#isAbove(seenFloor, values)} AND ${this.#keys()[0]} <= ${this.#bind({ timeUs: endUs }, values)}`
    return {
      text: `SELECT DISTINCT ${ROW_TRANSACTION} FROM ${this.#input.table} WHERE ${range} AND ${isWrittenSince(progress)}`,
      values
    }
  }

  get idColumn(): string | undefined {
    return this.#id === undefined ? undefined : this.#columns[this.#id].name
  }

  /** Selects the highest serial, if the table has one. */
  get serialQuery(): string | undefined {
    if (this.#serial === undefined) return undefined
    return `SELECT max(${quoteName(this.#columns[this.#serial].name)}) FROM ${this.#input.table}`
  }

  rowFloor(row: readonly Text[]): Floor {
    const serial = this.#serial === undefined ? null : row[this.#serial]
    return { timeUs: this.rowPosition(row).timeUs ?? 0n, serial: BigInt(serial ?? NO_SERIAL) }
  }

  #isAbove({ timeUs, serial }: Floor, values: Text[]): string {
    const isAfter = (position: Position): string => `${this.#keys()[0]} > ${this.#bind(position, values)}`
    if (this.#serial === undefined) return isAfter({ timeUs })

    const isNew = `${quoteName(this.#columns[this.#serial].name)} > ${this.#bind({ id: serial }, values)}`
    return `(${isAfter({ timeUs })} OR ${isNew} AND ${this.#isWanted(values)})`
  }

  #isWanted(values: Text[]): string {
    return `${this.#keys()[0]} > ${this.#bind(this.fromInstant({ timeUs: this.#settings.initialTimeUs }), values)}`
  }

  #select(conditions: readonly string[]): string {
    return `SELECT * FROM (${this.#input.select}\n) polled WHERE ${conditions.join(' AND ')}`
  }

  #keys(): string[] {
    const quoted = (index: number): string => quoteName(this.#columns[index].name)
    const times = this.#times.length > 1 ? [`COALESCE(${this.#times.map(quoted)})`] : this.#times.map(quoted)
    return this.#id === undefined ? times : [...times, quoted(this.#id)]
  }

  /** Appends the position to `values`, and returns its parameters. */
  #bind({ timeUs, id }: Position, values: Text[]): string[] {
    const bounds: string[] = []
    if (timeUs !== undefined)
      bounds.push(`$${values.push(formatTimestampUs(timeUs))}::${this.#columns[this.#times[0]].type}`)
    if (id !== undefined) bounds.push(`$${values.push(String(id))}::int8`)
    return bounds
  }

  rowPosition(row: readonly Text[]): Position {
    const time = this.#times.map((index) => row[index]).find((text) => text !== null)
    const id = this.#id === undefined ? undefined : row[this.#id]
    if (id === null) throw new DataError(`The incrementing column of ${this.#input.name} is null in a row`)
    return {
      timeUs: time === undefined ? undefined : parseColumnUs(time),
      id: id === undefined ? undefined : BigInt(parseWhole(id, 64))
    }
  }

  fromInstant({ timeUs, id }: Position): Position {
    return { id, timeUs: timeUs === undefined ? undefined : toLocalUs(this.#zone, timeUs) }
  }

  toOffset({ timeUs, id }: Position): ConnectObject {
    return formatPosition({ id, timeUs: timeUs === undefined ? undefined : toOffsetUs(this.#zone, timeUs) })
  }

  /**
   * A lower bound for the times of rows that are written from the instant `endUs` on. It allows for columns that round
   * times, and for clocks that go back.
   */
  #completeBefore(endUs: bigint): bigint {
    const digits = Math.min(...this.#times.map((index) => this.#columns[index].modifier).filter((n) => n >= 0), 6)
    const instantUs = endUs - (10n ** BigInt(6 - digits) - 1n)
    const localUs = toLocalUs(this.#zone, instantUs)
    return localUs - (toInstantUs(this.#zone, localUs) - instantUs)
  }

  #find(given: string, types: readonly string[]): number {
    const name = this.#settings.isFolding ? given.toLowerCase() : given
    const index = this.#columns.findIndex((column) => column.name === name)
    if (index < 0) throw new ConfigError(`${this.#input.name} has no column ${name}; names are case-sensitive`)
    const { type } = this.#columns[index]
    if (!types.includes(type))
      throw new ConfigError(
        `The column ${name} of ${this.#input.name} has the type ${type}; the mode needs ${types.join(' or ')}`
      )
    return index
  }

  #requireNotNull(indexes: readonly number[]): void {
    const columns = indexes.map((index) => this.#columns[index])
    if (!this.#settings.needsNotNull || columns.some(({ isNotNull }) => isNotNull)) return
    throw new ConfigError(
      `Rows of ${this.#input.name} with null in ${columns.map(({ name }) => name).join(', ')} would never be read: add NOT NULL, or set validate.non.null=false`
    )
  }
}
