// Builds and runs the sink's statements. Only consecutive rows share a statement, so rows reach the database in record
// order.

import { type Database, parameters, quoteName, quoteNames, SqlError, type Text } from '../database.ts'
import { hasOwnValue, undecidedError } from './sink-absent.ts'
import { keepOneRow } from './sink-heuristics.ts'
import { isSameList } from './sink-reduction.ts'
import type { FittedRow } from './sink-tables.ts'

const NO_UNIQUE_INDEX = '42P10'
const PARAMETERS_MAX = 32_767
/** The server nests the conditions for keys of several columns, and its stack is limited. */
const DELETES_MAX = 500

/** Divides rows into the runs for single statements. An upsert cannot touch a row twice. */
export function groupIntoRuns(rows: readonly FittedRow[], rowsMax: number): FittedRow[][] {
  const runs: FittedRow[][] = []
  const keys = new Set<string>()
  for (const row of rows) {
    const { action, key, values } = row
    const id = values.slice(0, key.length).join('\0')
    const run = runs.at(-1) ?? []
    const canShare =
      action === 'insert' || (action === 'delete' && run.length < DELETES_MAX) || (action === 'upsert' && !keys.has(id))
    const hasRoom = run.length < rowsMax && (run.length + 1) * values.length <= PARAMETERS_MAX
    if (canShare && hasRoom && run.length > 0 && hasSameShape(run[0], row)) run.push(row)
    else {
      runs.push([row])
      keys.clear()
    }
    keys.add(id)
  }
  return runs
}

const hasSameShape = (a: FittedRow, b: FittedRow): boolean =>
  a.action === b.action &&
  a.table === b.table &&
  isSameList(a.key, b.key) &&
  isSameList(a.others, b.others) &&
  isSameList(a.cleared, b.cleared) &&
  isSameList(a.undecided, b.undecided)

/** False for a patch that omits a value and finds no row. It writes nothing. */
export async function execute(database: Database, run: readonly FittedRow[]): Promise<boolean> {
  const [{ action, table, key, others, cleared = [], omitted, widerKey }] = run
  const values: Text[] = []
  for (const row of run) values.push(...row.values)
  if (action === 'patch' && widerKey !== undefined) await keepOneRow(database, run[0], widerKey)
  if (run[0].undecided?.length) await checkUndecided(database, run)

  // An upsert checks NOT NULL before it finds the existing row, so a patch begins as an update.
  if (action === 'update' || action === 'patch') {
    const where = `WHERE (${quoteNames(key)}) = (${parameters(key.length)})`
    const changes = others.map((name, i) => `${quoteName(name)} = $${key.length + i + 1}`).concat(toNulls(cleared))
    const statement =
      changes.length === 0
        ? `SELECT 1 FROM ${table} ${where}`
        : `UPDATE ${table} SET ${changes.join()} ${where} RETURNING 1`
    if ((await database.query(statement, values)).length > 0 || action === 'update') return true
    if (omitted !== undefined) return false
  }
  await database.query(buildStatement(run), values).catch((error) => {
    if (!(error instanceof SqlError) || error.state !== NO_UNIQUE_INDEX) throw error
    throw new SqlError(
      `for upserts the table ${table} needs a primary key or a unique index on ${quoteNames(key)}`,
      error.state
    )
  })
  return true
}

/** Throws if a row has a value that its record neither replaces nor is known to keep. */
async function checkUndecided(database: Database, run: readonly FittedRow[]): Promise<void> {
  const [{ record, table, key, undecided = [] }] = run
  const filled = `CASE ${undecided.map((column, i) => `WHEN ${hasOwnValue(column)} THEN ${i}`).join(' ')} END`
  for (let start = 0; start < run.length; start += DELETES_MAX) {
    const rows = run.slice(start, start + DELETES_MAX)
    const tuples = rows.map((_, i) => `(${parameters(key.length, i * key.length)})`)
    const [[index] = []] = await database.query(
      `SELECT min(${filled}) FROM ${table} WHERE (${quoteNames(key)}) IN (${tuples})`,
      rows.flatMap(({ values }) => values.slice(0, key.length))
    )
    if (typeof index === 'string') throw undecidedError(record.topic, table, undecided[Number(index)])
  }
}

const toNulls = (columns: readonly string[]): string[] => columns.map((name) => `${quoteName(name)} = NULL`)

let lastTuples = { rows: 0, columns: 0, text: '' }

/** Under load, consecutive statements have the same size. */
function parameterTuples(rows: number, columns: number): string {
  if (rows !== lastTuples.rows || columns !== lastTuples.columns) {
    const text = Array.from({ length: rows }, (_, i) => `(${parameters(columns, i * columns)})`).join()
    lastTuples = { rows, columns, text }
  }
  return lastTuples.text
}

function buildStatement(run: readonly FittedRow[]): string {
  const [{ action, table, key, others, cleared = [], values, widerKey = key }] = run
  // PostgreSQL rejects TRUNCATE for a table that a foreign key refers to.
  if (action === 'truncate') return `DELETE FROM ${table}`
  const tuples = parameterTuples(run.length, values.length)
  if (action === 'delete') return `DELETE FROM ${table} WHERE (${quoteNames(key)}) IN (${tuples})`
  const insert = `INSERT INTO ${table} AS target (${quoteNames([...key, ...others])}) OVERRIDING SYSTEM VALUE VALUES ${tuples}`
  if (action === 'insert') return insert
  const changes = others
    .map(quoteName)
    .map((name) => `${name} = EXCLUDED.${name}`)
    .concat(toNulls(cleared))
  return `${insert} ON CONFLICT (${quoteNames(widerKey)}) DO ${changes.length === 0 ? 'NOTHING' : `UPDATE SET ${changes.join()}`}`
}
