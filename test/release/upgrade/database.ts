// The service's PostgreSQL server. It has the orders, the results that the parts note, and the sink's copies.
import { createRequire } from 'node:module'
import type { TestPool } from '../../outbox/support.ts'
import { startPostgres } from '../formats/repeatable-postgres.ts'
import { type Entry, type Output, type PlacedOrder, type Result, TIMES } from './outputs.ts'

const pg: { Pool: new (options: object) => TestPool } = createRequire(import.meta.url)('pg')

export const COPIED_TABLES = ['orders', 'carts']
/** The load ends in the middle between the times at which two windows close, so that all tasks agree on them. */
const LAST_ORDER_POSITION_MS = (TIMES.graceMs + TIMES.windowMs / 2) % TIMES.windowMs

const TABLES = `
  CREATE TABLE load (last_id integer, max_id integer, start_ms float8, step_ms integer, window_ms integer, grace_ms integer);
  CREATE TABLE orders (id integer PRIMARY KEY, customer text, product text, cents integer, time_ms float8, writer text, state text);
  CREATE TABLE carts (id integer PRIMARY KEY, customer text);
  CREATE TABLE results (
    position serial, at timestamptz DEFAULT clock_timestamp(), output text, instance text, key text, value text, order_id integer
  );
  CREATE INDEX ON results (output, order_id);
  CREATE SCHEMA copy;`

/** `outboxSchema` is that of the latest release. The server stops when the process exits. */
export async function startDatabase(outboxSchema: string) {
  const server = await startPostgres()
  process.on('exit', () => server.dispose())
  const { stepMs, windowMs, graceMs } = TIMES
  const startMs = Date.now() - (Date.now() % windowMs)
  server.sql(`${TABLES} INSERT INTO load VALUES (0, 0, ${startMs}, ${stepMs}, ${windowMs}, ${graceMs})`)
  server.sql(outboxSchema)

  const pool = new pg.Pool({ host: '127.0.0.1', port: server.port, user: 'postgres', ssl: false })
  const query = async <Row>(text: string, ...values: unknown[]) => (await pool.query(text, values)).rows as Row[]
  const readNumber = async (text: string, ...values: unknown[]) =>
    Number(Object.values((await query<object>(text, ...values))[0])[0])

  return {
    port: server.port,
    isCaptured: async () => (await readNumber('SELECT count(*) FROM pg_replication_slots WHERE active')) > 0,
    startLoad: () => query('UPDATE load SET max_id = 1000000'),
    /** Returns the id of the last order. It is late enough to close the windows that are open now. */
    limitLoad: () =>
      readNumber(
        'UPDATE load SET max_id = (last_id * step_ms + grace_ms + 2 * window_ms) / window_ms * window_ms / step_ms + $1 RETURNING max_id',
        LAST_ORDER_POSITION_MS / stepMs
      ),
    readLastId: () => readNumber('SELECT last_id FROM load'),
    /** The id of the latest order that has reached the output. */
    readProgress: (output: Output) => readNumber('SELECT max(order_id) FROM results WHERE output = $1', output),
    countResults: () => readNumber('SELECT count(*) FROM results'),
    readCopiedId: () => readNumber('SELECT max(id) FROM copy.orders'),
    readOrders: () => query<PlacedOrder>('SELECT *, time_ms AS "timeMs" FROM orders ORDER BY id'),
    readResults: (output: Output) => query<Result>('SELECT * FROM results WHERE output = $1 ORDER BY position', output),
    /** `to_jsonb` makes the order of the columns irrelevant. */
    readTable: (name: string) => query<Entry>(`SELECT id::text AS key, to_jsonb(row)::text AS value FROM ${name} row`)
  }
}
