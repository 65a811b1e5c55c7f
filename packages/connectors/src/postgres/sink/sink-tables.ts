// Fits rows to their tables, and creates tables and columns where the settings allow it. An instance serves one batch,
// so that the sink notices the changes that others make to a table.

import type { Schema, SinkRecord } from '@odradek/connect'
import { DataError } from '@odradek/connect'
import { type Database, quoteName, quoteNames, type Text } from '../database.ts'
import { type ClearableColumn, findCleared } from './sink-absent.ts'
import { commentStatement, VALUES_MARK } from './sink-comments.ts'
import { debeziumColumnType, type TableNames } from './sink-dialect.ts'
import { findWiderKey, UNIQUE_INDEXES, type UniqueIndex } from './sink-keys.ts'
import { adapt, findWiderType, hasType, isDeclaredRounding, type Typed, wideningStatement } from './sink-misfits.ts'
import type { Cell, Row } from './sink-rows.ts'
import type { SinkSettings } from './sink-settings.ts'
import { inZone, sqlColumnType, type Target, toSqlText } from './sink-types.ts'

interface TargetColumn extends Target, ClearableColumn {
  readonly comment?: string | null
  /** The type as SQL spells it. */
  readonly declared: string
  /** Those of the table, with its first column. */
  readonly indexes?: readonly UniqueIndex[] | null
}

const OLD_ROWS = 'rows without a later change or snapshot'

type Columns = ReadonlyMap<string, TargetColumn>

export interface FittedRow extends Pick<Row, 'action'> {
  /** The quoted name. */
  readonly table: string
  readonly record: SinkRecord
  readonly key: readonly string[]
  readonly others: readonly string[]
  /** The values of `key`, then those of `others`. */
  readonly values: readonly Text[]
  /** The columns that become null in an existing row. */
  readonly cleared?: readonly string[]
  /** A column whose value only an existing row can give. */
  readonly omitted?: string | undefined
  /** The table's primary key, where `key` is only a part of it. */
  readonly widerKey?: readonly string[] | undefined
}

export async function inTransaction<T>(database: Database, work: () => Promise<T>): Promise<T> {
  // A task that waited for a lock without a limit would drop out of its group.
  await database.query("BEGIN; SET LOCAL lock_timeout = '30s'; SET LOCAL TimeZone = 'UTC'")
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
  /** By table: the schema of the last change whose columns were compared. */
  readonly #compared = new Map<string, Schema>()
  readonly #chosen = new Map<string, string>()
  readonly #warn: (message: string) => void

  constructor(database: Database, settings: SinkSettings, warn: (message: string) => void) {
    this.#warn = warn
    this.#database = database
    this.#settings = settings
  }

  /** Undefined for a removal from a table that is not created yet. */
  async fit(record: SinkRecord, given: Row): Promise<FittedRow | undefined> {
    const { action, table: names } = given
    const table =
      names.existing.length === 1
        ? names.existing[0]
        : (this.#chosen.get(names.existing[0]) ?? (await this.#choose(names)))
    const { canEvolve } = this.#settings
    let columns = this.#known.get(table) ?? (await this.#describe(table))
    const row = this.#settings.prefersLowerCase ? withColumnNames(given, columns) : given
    if (columns === undefined) this.#requireAutoCreate(table)
    if (columns === undefined && (action === 'delete' || action === 'truncate')) return undefined
    if (missingCells(row, columns).length > 0 && (columns === undefined || canEvolve))
      columns = await this.#extend(table, row)
    if (columns !== undefined) this.#reportDifferences(record, row, { table, columns })

    const key = row.key.map(({ name }) => name)
    const isUpsert = this.#settings.mode === 'upsert' && action !== 'truncate'
    const indexes = this.#indexes.get(table) ?? []
    const hasColumn = (name: string): boolean => columns?.has(name) === true
    const widerKey = isUpsert ? findWiderKey(key, { name: table, indexes, hasColumn }) : undefined

    const others = row.others.filter(({ name, value }) =>
      columns?.has(name) ? !columns.get(name)?.isGenerated : value !== null
    )
    const values = [...row.key, ...others].map((cell, i) => {
      const { name } = cell
      const column = columns?.get(name)
      const remedy = i < row.key.length ? ' for the key' : ': add it, or set auto.evolve=true'
      if (column === undefined) throw new DataError(`the table ${table} has no column ${quoteName(name)}${remedy}`)
      return this.#toText(cell, row, { table, column })
    })
    if (values.length === 0 && action !== 'truncate') throw new DataError('the record has no field to write')

    const write = columns && { topic: record.topic, row, table, columns }
    return {
      record,
      cleared: write === undefined ? [] : findCleared(write, this.#settings, this.#warn),
      omitted: row.omitted?.find(({ name }) => !columns?.get(name)?.isGenerated)?.name,
      action: action === 'upsert' && widerKey !== undefined ? 'patch' : action,
      table,
      key,
      others: others.map(({ name }) => name),
      values,
      widerKey
    }
  }

  /** The types of the columns of a row's values. */
  declaredTypes({ table, key, others }: FittedRow): string[] {
    return [...key, ...others].map((name) => this.#known.get(table)?.get(name)?.declared ?? 'text')
  }

  /** A value that its column would change gets a warning if the user has chosen the type, and is refused otherwise. */
  #toText(cell: Cell, row: Row, { table, column }: { table: string; column: TargetColumn }): Text {
    const { choosesTypes, zone } = this.#settings
    const format = ({ schema, value }: Typed, target: Target): Text =>
      toSqlText(schema, inZone(schema, value, target, zone), target)
    const isUsual = column.modifier < 0 && hasType(column, sqlColumnType(cell.schema, cell.value))
    if (isUsual && column.type !== 'jsonb') return format(cell, column)

    const adapted = choosesTypes ? adapt(cell, column) : cell
    const isCounting = column.category === 'N' && !knowsTimes(row, this.#settings)
    const seen = isCounting ? { ...adapted, schema: withoutTimes(adapted.schema) } : adapted
    const wider = findWiderType(seen, column, (item) => format(item, { ...column, isArray: false }) ?? '')
    if (wider === undefined) return format(adapted, column)

    const type = sqlColumnType(adapted.schema, adapted.value)
    const misfit = `the column ${quoteName(cell.name)} of ${table} has the type ${column.declared}, which does not keep a value of the type ${type}`
    const remedy = `run ${wideningStatement(table, column, wider)}`
    // Rounding a key would merge rows.
    const isIntended = !row.key.includes(cell) && isDeclaredRounding(seen, column, this.#settings)
    if (choosesTypes && !isIntended) throw new DataError(`${misfit}: ${remedy} and restart the task`)
    this.#warn(`${misfit}; to keep such values, ${remedy}`)
    return format(adapted, column)
  }

  /**
   * The log of a database has no changes for the rows that ALTER TABLE has changed, so the copy can only name the
   * columns.
   */
  #reportDifferences(
    { valueSchema }: SinkRecord,
    row: Row,
    { table, columns }: { table: string; columns: Columns }
  ): void {
    if (!row.isChange || !this.#settings.choosesTypes || !valueSchema || this.#compared.get(table) === valueSchema)
      return
    this.#compared.set(table, valueSchema)

    const cells = [...row.key, ...row.others, ...(row.omitted ?? [])]
    for (const column of columns.values()) {
      const cell = cells.find(({ name }) => name === column.name)
      const type = cell && sqlColumnType(cell.schema, cell.value)
      const subject = `the column ${quoteName(column.name)} of ${table}`
      if (type === undefined && !column.isGenerated)
        this.#warn(`${subject} is not in the records: if the source has dropped or renamed it, it keeps its old values`)
      else if (type !== undefined && !hasType(column, type))
        this.#warn(
          `${subject} has the type ${column.declared}, and its field ${type}: if the source has altered it, ${OLD_ROWS} keep their old values`
        )
    }
  }

  /** A missing table is no fault of the record, and must not send a whole topic to the dead letter queue. */
  #requireAutoCreate(table: string): void {
    if (!this.#settings.canCreate)
      throw new Error(`the table ${table} does not exist: create it, or set auto.create=true`)
  }

  async #choose({ existing, created }: TableNames): Promise<string> {
    const found: string[] = []
    for (const name of existing) {
      if ((await this.#describe(name)) !== undefined) found.push(name)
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

  /** The advisory lock orders tasks that find the same table missing. */
  async #extend(table: string, row: Row): Promise<Columns | undefined> {
    const database = this.#database
    const { key } = row
    await inTransaction(database, async () => {
      await database.query('SELECT pg_advisory_xact_lock(hashtextextended($1, 0))', [`odradek ${table}`])
      const columns = await this.#describe(table)
      if (columns === undefined) this.#requireAutoCreate(table)
      const added = missingCells(row, columns).map((cell) =>
        columnDefinition(cell, row, this.#settings, columns === undefined)
      )
      const primary = key.length === 0 ? [] : [`PRIMARY KEY (${quoteNames(key.map(({ name }) => name))})`]
      if (columns === undefined)
        await database.query(`CREATE TABLE IF NOT EXISTS ${table} (${[...added, ...primary].join()})`)
      else if (added.length > 0 && this.#settings.canEvolve) {
        await database.query(`ALTER TABLE ${table} ${added.map((column) => `ADD IF NOT EXISTS ${column}`).join()}`)
        for (const { name } of row.isChange ? missingCells(row, columns) : [])
          this.#warn(
            `the column ${quoteName(name)} is new in ${table}: ${OLD_ROWS} lack its default, or its values from before a rename`
          )
      } else return

      for (const { name, schema, value } of missingCells(row, columns)) {
        const isPlainJson = schema === null && sqlColumnType(null, value) === 'jsonb'
        if (isPlainJson) await database.query(commentStatement({ table, name }, VALUES_MARK))
      }
    })
    return this.#describe(table)
  }

  async #describe(table: string): Promise<Columns | undefined> {
    const found = await this.#database.objects<TargetColumn>(
      `SELECT attname AS name, attgenerated <> '' AS "isGenerated", t.typcategory = 'A' AS "isArray", t.typdelim AS delimiter,
         e.typcategory AS category, greatest(atttypmod, t.typtypmod) AS modifier, format_type(atttypid, atttypmod) AS declared,
         atthasdef OR attidentity <> '' AS "hasDefault", col_description(attrelid, attnum) AS comment,
         strpos(col_description(attrelid, attnum), '${VALUES_MARK}') > 0 AS "holdsValues",
         CASE WHEN row_number() OVER () = 1 THEN ${UNIQUE_INDEXES} END AS indexes,
         (WITH RECURSIVE bases AS (SELECT e.typname, e.typbasetype UNION ALL SELECT b.typname, b.typbasetype FROM pg_type b, bases
           WHERE b.oid = bases.typbasetype) SELECT typname FROM bases WHERE typbasetype = 0) AS type
       FROM pg_attribute JOIN pg_type t ON t.oid = atttypid JOIN pg_type e ON e.oid = CASE t.typcategory WHEN 'A' THEN coalesce(nullif(t.typelem, 0), t.oid) ELSE t.oid END
       WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped`,
      [table]
    )
    this.#indexes.set(
      table,
      found.flatMap(({ indexes }) => indexes ?? [])
    )
    if (found.length > 0) this.#known.set(table, new Map(found.map((column) => [column.name, column])))
    else this.#known.delete(table)
    return this.#known.get(table)
  }
}

/** Names are in small letters, unless the table has only the exact one. */
function withColumnNames(row: Row, columns: Columns | undefined): Row {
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
  const known = knowsTimes(row, { dialect }) ? schema : withoutTimes(schema)
  const seen = dialect === 'odradek' || known === null ? known : { ...known, avroType: undefined }
  const usual = sqlColumnType(seen, value)
  const parts = [quoteName(name), dialect === 'debezium' ? debeziumColumnType(seen, usual) : usual]
  if (dialect === 'odradek' || seen === null) return parts.join(' ')
  const target = { type: usual, category: '', modifier: 0, isArray: usual.endsWith('[]'), delimiter: ',' }
  const byDefault = usual === 'varbit' ? null : toSqlText(seen, seen.default ?? null, target)
  if (byDefault !== null)
    parts.push(
      `DEFAULT ${/^\d+$/.test(byDefault) && /^(?:smallint|integer|bigint)$/.test(usual) ? byDefault : `E'${byDefault.replace(/['\\]/g, '$&$&')}'`}`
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
