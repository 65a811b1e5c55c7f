// Fits rows to their tables, and creates tables and columns where the settings allow it. An instance serves one batch,
// so that the sink notices the changes that others make to a table.

import type { Schema, SinkRecord } from '@odradek/connect'
import { DataError, RetriableError } from '@odradek/connect'
import { type Database, quoteLiteral, quoteName, quoteNames, type Text } from '../database.ts'
import { isCanonicalKey } from './canonical-keys.ts'
import { type AbsentColumns, findAbsent } from './sink-absent.ts'
import {
  type Columns,
  describeTable,
  ignoredDeletesError,
  type TargetColumn,
  type UniqueIndex,
  uniqueIndexes
} from './sink-catalog.ts'
import { commentStatement, VALUES_MARK } from './sink-comments.ts'
import { debeziumColumnType, type TableNames } from './sink-dialect.ts'
import { DriftWarnings, findWiderKey } from './sink-heuristics.ts'
import {
  adapt,
  findWiderType,
  hasDuration,
  hasType,
  isDeclaredRounding,
  type Typed,
  wideningStatement
} from './sink-misfits.ts'
import type { Cell, Row } from './sink-rows.ts'
import type { SinkSettings } from './sink-settings.ts'
import { inCalendar, inZone, sqlColumnType, type Target, toSqlText } from './sink-types.ts'

export interface FittedRow extends Pick<Row, 'action' | 'isStaged'>, AbsentColumns {
  /** The quoted name. */
  readonly table: string
  readonly record: SinkRecord
  readonly key: readonly string[]
  readonly others: readonly string[]
  /** The values of `key`, then those of `others`. */
  readonly values: readonly Text[]
  /** A column whose value only an existing row can give. */
  readonly omitted?: string | undefined
  /** The table's primary key, where `key` is only a part of it. */
  readonly widerKey?: readonly string[] | undefined
  /** Whether its order relative to rows with other keys has no effect. */
  readonly canReorder?: boolean
}

/**
 * A task that waited for a lock without a limit would drop out of its group. Offsets are committed after the
 * transaction, so it must survive a crash of the server. Every level of synchronous_commit except `off` ensures that.
 */
const BEGIN = `BEGIN; SET LOCAL lock_timeout = '30s'; SET LOCAL TimeZone = 'UTC';
  SELECT set_config('synchronous_commit', 'local', true) WHERE current_setting('synchronous_commit') = 'off'`

export async function inTransaction<T>(database: Database, work: () => Promise<T>): Promise<T> {
  await database.query(BEGIN)
  try {
    const result = await work()
    await database.query('COMMIT')
    return result
  } catch (error) {
    await database.query('ROLLBACK').catch(() => undefined)
    throw error
  }
}

export class SinkTables {
  readonly #database: Database
  readonly #settings: SinkSettings
  readonly #known = new Map<string, Columns>()
  readonly #indexes = new Map<string, readonly UniqueIndex[]>()
  readonly #orderFree = new Set<string>()
  readonly #drift: DriftWarnings
  readonly #chosen = new Map<string, string>()
  readonly #warn: (message: string) => void

  constructor(database: Database, settings: SinkSettings, warn: (message: string) => void) {
    this.#warn = warn
    this.#drift = new DriftWarnings(settings, warn)
    this.#database = database
    this.#settings = settings
  }

  /** The quoted name of the table to write. */
  resolve(names: TableNames): string | Promise<string> {
    const [first] = names.existing
    return names.existing.length === 1 ? first : (this.#chosen.get(first) ?? this.#choose(names))
  }

  /** Undefined for a removal from a table that is not created yet. */
  async fit(record: SinkRecord, given: Row): Promise<FittedRow | undefined> {
    const { action, table: names } = given
    const resolved = this.resolve(names)
    const table = typeof resolved === 'string' ? resolved : await resolved
    const canEvolve = this.#settings.canEvolve || given.isStaged
    let columns = this.#known.get(table) ?? (await this.#describe(table))
    const row = this.#settings.prefersLowerCase ? withColumnNames(given, columns) : given
    if (columns === undefined && row.isStaged) throw new RetriableError(`the staging table ${table} is gone`)
    if (columns === undefined) requireAutoCreate(table, this.#settings)
    if (columns === undefined && (action === 'delete' || action === 'truncate')) return undefined
    const refusal = (action === 'delete' || action === 'truncate') && ignoredDeletesError(table, columns, action)
    if (refusal) throw refusal
    if (missingCells(row, columns).length > 0 && (columns === undefined || canEvolve))
      columns = await this.#extend(table, row)
    if (columns !== undefined) this.#drift.reportDifferences(record, row, { table, columns })

    const key = row.key.map(({ name }) => name)
    const isUpsert = this.#settings.mode === 'upsert' && action !== 'truncate'
    const indexes = this.#indexes.get(table) ?? []
    const hasColumn = (name: string): boolean => columns?.has(name) === true
    const widerKey = isUpsert ? findWiderKey(key, { name: table, indexes, hasColumn }) : undefined

    const others = row.others.filter(({ name, value }) =>
      columns?.has(name) ? !columns.get(name)?.isGenerated : value !== null
    )
    const values = row.key.concat(others).map((cell, i) => {
      const { name } = cell
      const column = columns?.get(name)
      const remedy = i < row.key.length ? ' for the key' : ': add it, or set auto.evolve=true'
      if (column === undefined) throw new DataError(`the table ${table} has no column ${quoteName(name)}${remedy}`)
      const text = this.#usualText(cell, row, column)
      return text === undefined ? this.#adaptedText(cell, row, { table, column }) : text
    })
    if (values.length === 0 && action !== 'truncate') throw new DataError('the record has no field to write')

    const write = columns && { topic: record.topic, row, table, columns }
    const { cleared, undecided } = write === undefined ? {} : findAbsent(write, this.#settings, this.#warn)
    return {
      record,
      cleared,
      undecided,
      omitted: row.omitted?.find(({ name }) => !columns?.get(name)?.isGenerated)?.name,
      action: action === 'upsert' && widerKey !== undefined ? 'patch' : action,
      table,
      key,
      others: others.map(({ name }) => name),
      values,
      widerKey,
      isStaged: row.isStaged,
      canReorder:
        isUpsert &&
        widerKey === undefined &&
        this.#orderFree.has(table) &&
        key.every((name, i) => isCanonicalKey(columns?.get(name), values[i]))
    }
  }

  /** The types of the columns of a row's values. */
  declaredTypes({ table, key, others }: FittedRow): string[] {
    return [...key, ...others].map((name) => this.#known.get(table)?.get(name)?.declared ?? 'text')
  }

  #format({ schema, value }: Typed, { hasJulianDates = false }: Row, target: Target): Text {
    const { zone } = this.#settings
    return toSqlText(schema, inCalendar(inZone(schema, value, target, zone), hasJulianDates), target)
  }

  /** Undefined unless the column has the type that the sink would choose, and so keeps the value. */
  #usualText(cell: Cell, row: Row, column: TargetColumn): Text | undefined {
    const isUsual = column.modifier < 0 && hasType(column, sqlColumnType(cell.schema, cell.value))
    if (!isUsual || column.type === 'jsonb') return undefined

    const text = this.#format(cell, row, column)
    return column.type === 'time' && hasDuration(text) ? undefined : text
  }

  /** Rejects a value that its column would alter, unless the column's type declares that rounding. */
  #adaptedText(cell: Cell, row: Row, { table, column }: { table: string; column: TargetColumn }): Text {
    const adapted = this.#settings.choosesTypes ? adapt(cell, column) : cell
    const isCounting = column.category === 'N' && !knowsTimes(row, this.#settings)
    const seen = isCounting ? { ...adapted, schema: withoutTimes(adapted.schema) } : adapted
    const wider = findWiderType(seen, column, (item) => this.#format(item, row, { ...column, isArray: false }) ?? '')
    if (wider === undefined) return this.#format(adapted, row, column)

    const type = sqlColumnType(adapted.schema, adapted.value)
    const misfit = `the column ${quoteName(cell.name)} of ${table} has the type ${column.declared}, which does not keep a value of the type ${type}`
    const remedy = `run ${wideningStatement(table, column, wider)}`
    // Rounding a key would merge rows.
    const isIntended = !row.key.includes(cell) && isDeclaredRounding(seen, column, this.#settings)
    // PostgreSQL would reject a duration for a time column, without naming the column.
    const isRejected = wider.startsWith('interval') || !isIntended
    if (isRejected) throw new DataError(`${misfit}: ${remedy} and restart the task`)
    this.#warn(`${misfit}; to keep such values, ${remedy}`)
    return this.#format(adapted, row, column)
  }

  async #choose({ existing, created }: TableNames): Promise<string> {
    const found: string[] = []
    for (const name of existing) {
      if ((await describeTable(this.#database, name)) !== undefined) found.push(name)
    }
    if (found.length > 1) this.#warn(`the tables ${found.join(' and ')} both fit a topic, and the first is written`)
    for (const name of found.length === 0 ? created : []) {
      const [[isPossible]] = await this.#database.query(
        'SELECT cardinality(parts) = 1 OR EXISTS (SELECT FROM pg_namespace WHERE nspname = parts[1]) FROM parse_ident($1) parts',
        [name]
      )
      if (isPossible === 't') found.push(name)
    }
    const [table = created[0]] = found
    this.#chosen.set(existing[0], table)
    return table
  }

  /** The advisory lock serializes tasks that find the same table missing. */
  async #extend(table: string, row: Row): Promise<Columns | undefined> {
    const database = this.#database
    const { key } = row
    await inTransaction(database, async () => {
      await database.query('SELECT pg_advisory_xact_lock(hashtextextended($1, 0))', [`odradek ${table}`])
      const columns = await this.#describe(table)
      if (columns === undefined) requireAutoCreate(table, this.#settings)
      const added = missingCells(row, columns).map((cell) =>
        columnDefinition(cell, row, this.#settings, columns === undefined)
      )
      const primary = key.length === 0 ? [] : [`PRIMARY KEY (${quoteNames(key.map(({ name }) => name))})`]
      if (columns === undefined)
        await database.query(`CREATE TABLE IF NOT EXISTS ${table} (${[...added, ...primary].join()})`)
      else if (added.length > 0 && (this.#settings.canEvolve || row.isStaged)) {
        await database.query(`ALTER TABLE ${table} ${added.map((column) => `ADD IF NOT EXISTS ${column}`).join()}`)
        this.#drift.reportAdded(row, table, missingCells(row, columns))
      } else return

      for (const { name, schema, value } of missingCells(row, columns)) {
        const isPlainJson = schema === null && sqlColumnType(null, value) === 'jsonb'
        if (isPlainJson) await database.query(commentStatement({ table, name }, VALUES_MARK))
      }
    })
    return this.#describe(table)
  }

  async #describe(table: string): Promise<Columns | undefined> {
    const columns = await describeTable(this.#database, table)
    this.#indexes.set(table, uniqueIndexes(columns))
    if (columns?.values().some(({ isOrderFree }) => isOrderFree)) this.#orderFree.add(table)
    if (columns !== undefined) this.#known.set(table, columns)
    else this.#known.delete(table)
    return columns
  }
}

/** A missing table is not the record's fault, and must not send a whole topic to the dead letter queue. */
export function requireAutoCreate(table: string, { canCreate }: SinkSettings): void {
  if (!canCreate) throw new Error(`the table ${table} does not exist: create it, or set auto.create=true`)
}

/** Names are lowercase, unless the table has only the exact spelling. */
export function withColumnNames(row: Row, columns: Columns | undefined): Row {
  const named = (cell: Cell): Cell => {
    const name = cell.name.toLowerCase()
    return name === cell.name || (columns?.has(cell.name) && !columns.has(name)) ? cell : { ...cell, name }
  }
  return { ...row, key: row.key.map(named), others: row.others.map(named), omitted: row.omitted?.map(named) }
}

/** The sinks of Confluent and Aiven store Debezium's times as numbers and text. They take no envelopes. */
const knowsTimes = ({ isChange }: Pick<Row, 'isChange'>, { dialect }: Pick<SinkSettings, 'dialect'>): boolean =>
  dialect === 'odradek' || dialect === 'debezium' || isChange === true

function withoutTimes(schema: Schema | null): Schema | null {
  return schema?.name?.startsWith('io.debezium.') && schema.type !== 'STRUCT' ? { ...schema, name: undefined } : schema
}

function dialectSchema(
  schema: Schema | null,
  row: Pick<Row, 'isChange'>,
  settings: Pick<SinkSettings, 'dialect'>
): Schema | null {
  const known = knowsTimes(row, settings) ? schema : withoutTimes(schema)
  return settings.dialect === 'odradek' || known === null ? known : { ...known, avroType: undefined }
}

export function newColumnType(cell: Cell, row: Pick<Row, 'isChange'>, settings: Pick<SinkSettings, 'dialect'>): string {
  const schema = dialectSchema(cell.schema, row, settings)
  const usual = sqlColumnType(schema, cell.value)
  return settings.dialect === 'debezium' ? debeziumColumnType(schema, usual) : usual
}

/**
 * Under the class PostgresSink all columns accept null. An added column does so too, unless a default fills the
 * existing rows.
 */
export function columnDefinition(
  { name, schema, value }: Cell,
  row: Pick<Row, 'isChange'>,
  { dialect }: Pick<SinkSettings, 'dialect'>,
  isNewTable: boolean
): string {
  const seen = dialectSchema(schema, row, { dialect })
  const usual = sqlColumnType(seen, value)
  const parts = [quoteName(name), newColumnType({ name, schema, value }, row, { dialect })]
  if (dialect === 'odradek' || seen === null) return parts.join(' ')
  const target = { type: usual, category: '', modifier: 0, isArray: usual.endsWith('[]'), delimiter: ',' }
  const byDefault = usual === 'varbit' ? null : toSqlText(seen, seen.default ?? null, target)
  if (byDefault !== null)
    parts.push(
      `DEFAULT ${/^\d+$/.test(byDefault) && /^(?:smallint|integer|bigint)$/.test(usual) ? byDefault : quoteLiteral(byDefault)}`
    )
  if (!seen.optional && (byDefault === null ? isNewTable : dialect === 'debezium')) parts.push('NOT NULL')
  return parts.join(' ')
}

/**
 * A null without a schema has no type, so its column waits for the first value. The key of an existing table is never
 * changed.
 */
function missingCells({ key, others }: Row, columns: Columns | undefined): Cell[] {
  const missing = others.filter(({ name, schema, value }) => !columns?.has(name) && (schema !== null || value !== null))
  return columns === undefined ? [...key, ...missing] : missing
}
