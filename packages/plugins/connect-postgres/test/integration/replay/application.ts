// Stands in for the application: runs migrations, and generates rows for whatever tables they create.

import type { TestDatabase } from '../../../../../../test/support/postgres/instance.ts'
import type { Dice } from '../../../../iceberg/test/integration/model/dice.ts'

interface Column {
  /** Quoted for SQL. */
  readonly name: string
  readonly type: string
  /** False for a time with a default, such as `created_at`, on which data migrations rely. */
  readonly isNullable: boolean
  readonly isKey: boolean
  readonly isSerial: boolean
  readonly isEnum: boolean
  /** A query for the values that a foreign key allows. */
  readonly parent: string | null
}

export interface Table {
  readonly name: string
  /** The primary key, unquoted. */
  readonly key: readonly string[]
  readonly columns: readonly Column[]
}

const ROWS_MIN = 10
const ATTEMPTS_MAX = 60
const TABLES = `
  SELECT json_build_object('name', relname,
    'key', coalesce(json_agg(attname) FILTER (WHERE attnum = ANY(k.conkey)), '[]'),
    'columns', json_agg(json_build_object(
      'name', quote_ident(attname), 'type', format_type(atttypid, atttypmod),
      'isNullable', NOT attnotnull AND NOT (atthasdef AND typcategory = 'D'),
      'isKey', attnum = ANY(k.conkey), 'isSerial', pg_get_serial_sequence(c.oid::regclass::text, attname) IS NOT NULL,
      'isEnum', EXISTS (SELECT FROM pg_enum WHERE enumtypid IN (t.oid, t.typelem)),
      'parent', (SELECT format('SELECT %I AS id FROM %s', p.attname, confrelid::regclass) FROM pg_constraint f
        JOIN pg_attribute p ON p.attrelid = confrelid AND p.attnum = confkey[array_position(f.conkey, a.attnum)]
        WHERE f.conrelid = c.oid LIMIT 1)
    ) ORDER BY attnum) FILTER (WHERE attgenerated = ''))
  FROM pg_class c JOIN pg_attribute a ON attrelid = c.oid AND attnum > 0 AND NOT attisdropped
  JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_constraint k ON k.conrelid = c.oid AND k.contype = 'p'
  WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p') AND NOT relispartition
  GROUP BY c.oid ORDER BY c.oid`

export const quote = (name: string): string => `"${name.replaceAll('"', '""')}"`

export class Application {
  /** The number of successful writes to each table. */
  readonly writes = new Map<string, number>()
  readonly #database: TestDatabase
  readonly #dice: Dice
  #counter = 1000

  constructor(database: TestDatabase, dice: Dice) {
    this.#database = database
    this.#dice = dice
  }

  async listTables(): Promise<Table[]> {
    return (await this.#database.sql(TABLES)).map((row) => JSON.parse(row))
  }

  /**
   * Some migrations cannot run on arbitrary rows: they add a required column without a default, for example. This
   * empties tables until the migration succeeds, and returns their names.
   */
  async migrate(sql: string, affected: readonly Table[]): Promise<string[]> {
    const emptied: string[] = []
    for (let error = await this.#attempt(sql); error !== undefined; error = await this.#attempt(sql)) {
      await this.#database.sql('ROLLBACK')
      const candidates = affected.map(({ name }) => name).filter((name) => !emptied.includes(name))
      if (candidates.length === 0) throw error
      await this.#empty(error.table && candidates.includes(error.table) ? error.table : candidates[0], emptied)
    }
    return emptied
  }

  /** Fills the tables that have too few rows. The second pass finds the parents that the first pass created. */
  async fill(tables: readonly Table[]): Promise<void> {
    for (const table of [...tables, ...tables]) {
      let count = Number(await this.#database.sql(`SELECT count(*) FROM ${quote(table.name)}`))
      if (count >= ROWS_MIN / 2) continue
      for (let attempt = 0; count < ROWS_MIN && attempt < ATTEMPTS_MAX; attempt++) count += await this.#insert(table)
    }
  }

  /** Leaves most rows unchanged, because those show whether a migration reached the sinks. */
  async change(table: Table): Promise<void> {
    const name = quote(table.name)
    const anyRow = () =>
      `WHERE ctid = (SELECT ctid FROM ${name} ORDER BY md5(ctid::text || ${this.#counter++}) LIMIT 1)`
    const columns = table.columns.filter(({ isKey }) => this.#dice.oneIn(isKey ? 8 : 3))
    const assignments = columns.map((column) => `${column.name} = ${this.#value(column)}`)

    await this.#insert(table)
    if (columns.length > 0) await this.#write(table, `UPDATE ${name} SET ${assignments} ${anyRow()}`)
    if (this.#dice.oneIn(2)) await this.#write(table, `DELETE FROM ${name} ${anyRow()}`)
  }

  async #empty(name: string, emptied: string[]): Promise<void> {
    emptied.push(name)
    const deleteAll = () => this.#attempt(`DELETE FROM ${quote(name)}`)
    for (let error = await deleteAll(); error !== undefined; error = await deleteAll()) {
      if (error.table === undefined || emptied.includes(error.table)) throw error
      await this.#empty(error.table, emptied)
    }
  }

  #insert(table: Table): Promise<number> {
    const names = table.columns.map(({ name }) => name)
    const values = table.columns.map((column) => this.#value(column))
    return this.#write(table, `INSERT INTO ${quote(table.name)} (${names}) VALUES (${values})`)
  }

  async #write({ name }: Table, sql: string): Promise<number> {
    if ((await this.#attempt(sql)) !== undefined) return 0
    this.writes.set(name, (this.writes.get(name) ?? 0) + 1)
    return 1
  }

  /** Returns an error that the data caused (SQLSTATE classes 21 to 23), and throws any other. */
  #attempt(sql: string): Promise<(Error & { table?: string }) | undefined> {
    return this.#database.sql(sql).then(
      () => undefined,
      (error) => (/^2[123]/.test(error.code) ? error : Promise.reject(error))
    )
  }

  #value({ type, isNullable, isKey, isSerial, isEnum, parent }: Column): string {
    const n = this.#counter++
    const pick = (query: string) => `(SELECT id FROM (${query}) choices ORDER BY md5(id::text || ${n}) LIMIT 1)`
    if (isNullable && this.#dice.oneIn(parent === null ? 5 : 3)) return 'NULL'
    if (parent !== null) return pick(parent)
    if (isSerial) return 'DEFAULT'
    // PostgreSQL stores this value out of line, and omits it from the WAL when another column is updated.
    if (type === 'text' && !isKey && this.#dice.oneIn(40))
      return `(SELECT '"' || string_agg(md5((i * ${n})::text), '') || '"' FROM generate_series(1, 70) i)`

    const element = type.replace(/\[\]$/, '')
    const value = isEnum ? pick(`SELECT unnest(enum_range(NULL::${element})) AS id`) : this.#scalar(element, n)
    if (value === undefined) return 'DEFAULT'
    return element === type ? `(${value})::${type}` : `ARRAY[${value}]::${type}`
  }

  #scalar(type: string, n: number): string | undefined {
    if (type === 'boolean') return String(this.#dice.oneIn(2))
    if (type === 'bigint') return `9007199254740993 + ${n}`
    if (type === 'integer') return String(n)
    if (type === 'smallint') return String(n % 32_768)
    if (/^(numeric|real|double)/.test(type)) return `${this.#dice.pick([n % 10, -n, 150_000_000])}.125`
    if (/^(time|date)/.test(type)) return `timestamptz '2024-02-29' + ${n} * interval '61.123457 seconds'`
    if (type.startsWith('json')) return `'{"n": ${n}, "list": [1.50, null, "ž"]}'`
    if (type === 'uuid') return `md5('${n}')`
    if (type === 'bytea') return `decode(md5('${n}'), 'hex')`
    // Strings are short and valid JSON, so that a migration can narrow or cast them.
    return /^(text|character)/.test(type) ? `'"${n}ž"'` : undefined
  }
}
