// What the store needs from a driver, and how the relay runs its statements.
//
// A script is one message to the server, which runs it to its end without the client. So a frozen process holds no
// lock, and a pooler in transaction mode sees no session state. Scripts cannot have parameters: see `literal`.
import { OdradekError } from '@odradek/base'
import { endsWithin, type World } from '@odradek/world'
import { explainSchemaError } from './schema.ts'
import { type WatchedPool, watchLogins } from './silence.ts'
import type { Tables } from './tables.ts'

/** A connection in a transaction, such as a client of `pg`. */
export interface Queryable {
  query(text: string, values: unknown[]): PromiseLike<unknown>
}

/** A `Pool` of `pg`. */
export interface Pool {
  query(text: string): Promise<unknown>
}

export interface Emitter {
  on(event: 'error', listener: () => void): unknown
}

export interface Client extends Emitter {
  query(text: string, values?: unknown[]): Promise<unknown>
  release(destroy: boolean): void
}

/** The members of that pool which the store uses. */
export interface ClientPool extends Emitter, WatchedPool<Client> {
  query(statement: string | { text: string; values: unknown[] | undefined; query_timeout: number }): Promise<unknown>
  on(event: 'error' | 'acquire', listener: (client: Client) => void): unknown
}

export function isClientPool(pool: Pool): pool is ClientPool {
  return 'idleCount' in pool
}

export interface Database {
  readonly pool: ClientPool
  readonly world: World
  readonly tables: Tables
}

const TIMEOUT_MS = 60_000

/** An outbox changes its size faster than its statistics, so the planner must be kept to the indexes. */
const USE_INDEXES = `SELECT set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true),
  set_config('enable_sort', 'off', true), set_config('jit', 'off', true)`

/** Kafka must not get a row or an offset on the strength of a commit that a crash of the database could still undo. */
export const COMMIT_DURABLY =
  "CASE current_setting('synchronous_commit') WHEN 'off' THEN set_config('synchronous_commit', 'on', true) END"

export function transaction(...statements: string[]): string {
  return ['BEGIN ISOLATION LEVEL READ COMMITTED', USE_INDEXES, ...statements, 'COMMIT'].join(';\n')
}

/** The lock is a statement of its own, so that the others see everything that its previous holder has done. */
export function lockedTransaction(...statements: string[]): string {
  return transaction(`SELECT ${COMMIT_DURABLY} FROM odradek_relay WHERE one FOR UPDATE`, ...statements)
}

/** A string as an SQL expression. Hexadecimal digits are safe under every setting of the server. */
export function literal(text: string): string {
  return `convert_from(decode('${Buffer.from(text.replaceAll('\0', '')).toString('hex')}', 'hex'), 'UTF8')`
}

/** The pool closes a connection whose statement has timed out, so a silent one does not keep its place. */
export function queryPool(
  { pool, world }: Pick<Database, 'pool' | 'world'>,
  text: string,
  values?: unknown[]
): Promise<unknown> {
  const timeoutMs = pool.options?.query_timeout || TIMEOUT_MS
  return watchLogins(pool, world, pool.query({ text, values, query_timeout: timeoutMs }))
}

/** Resolves to the rows of each statement whose first column is named `result`. */
export async function runScript<R extends object[][]>({ pool, world, tables }: Database, script: string): Promise<R> {
  type Result = { readonly fields: readonly { readonly name: string }[]; readonly rows: object[] }
  const running = tables
    .locate(async (text) => Object(await queryPool({ pool, world }, text)).rows)
    .then(() => queryPool({ pool, world }, tables.qualify(script)))
    .catch((error) => Promise.reject(explainSchemaError(error)))
  if (!(await endsWithin(world, running, TIMEOUT_MS))) {
    throw new OdradekError('REQUEST_TIMEOUT', `PostgreSQL has not responded within ${TIMEOUT_MS} ms`)
  }

  const results = [await running].flat() as Result[]
  return results.filter(({ fields }) => fields[0]?.name === 'result').map(({ rows }) => rows) as R
}

export function randomId({ random }: World): string {
  const bytes = Buffer.from(random.bytes(16))
  bytes[6] = (bytes[6] & 0x0f) | 0x40
  bytes[8] = (bytes[8] & 0x3f) | 0x80
  return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
}
