// A PostgreSQL server with the tables of `odradek/postgres`, which a fixture stores as a dump.
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { schema } from '@odradek/outbox'
import type { TestPool } from '../../../outbox/support.ts'
import { startPostgres } from '../repeatable-postgres.ts'

const pg: { Pool: new (options: object) => TestPool } = createRequire(import.meta.url)('pg')
const DUMP_FILE = 'tables.sql'
/** The tables of a fixture are in one of these schemas, depending on its release. */
const FIND_TABLES = 'SET search_path TO public, odradek'

/** For `record`. */
export const createTables = () => startDatabase([schema])

/** For `verify`. The times in the tables are those of the database's clock, which the fixture cannot set. */
export const restoreTables = () =>
  startDatabase([
    readFileSync(DUMP_FILE, 'utf8'),
    `${schema}; ${FIND_TABLES}; UPDATE odradek_relay SET until = now(); UPDATE odradek_inbox SET at = now() WHERE isfinite(at)`
  ])

async function startDatabase(scripts: readonly string[]) {
  await using cleanup = new AsyncDisposableStack()
  const { port, sql: execute, run } = cleanup.use(await startPostgres())
  for (const script of scripts) execute(script)
  const sql = (text: string): string => execute(`${FIND_TABLES}; ${text}`)
  const pool = new pg.Pool({ host: '127.0.0.1', port, user: 'postgres', ssl: false })
  pool.on('error', () => {})
  cleanup.defer(() => pool.end())

  function saveTables(): void {
    // The settings and commands of pg_dump depend on its version.
    const dump = run('pg_dump', '--username=postgres', '--inserts', '--no-owner')
    writeFileSync(DUMP_FILE, dump.replace(/^(SET |\\|--).*\n/gm, ''))
  }
  return Object.assign(cleanup.move(), { pool, sql, saveTables })
}
