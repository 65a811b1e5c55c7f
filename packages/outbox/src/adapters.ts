// Recognizes the transactions of pg, Drizzle, Kysely and Prisma by their shape, and imports none of these libraries.
//
// A pool or a database object gets a helpful error here. Whether a transaction is open is decided in inserts.ts.
import { invalidConfig } from '@odradek/client/internal'
import type { Queryable } from './database.ts'

type Row = Record<string, unknown>
export type Query = (text: string, values: unknown[]) => Promise<Row[]>

interface DrizzleTransaction {
  readonly _: { readonly session: object }
  rollback(): never
}

interface KyselyTransaction {
  readonly isTransaction: true
  executeQuery(query: never): PromiseLike<{ readonly rows: unknown[] }>
}

interface PrismaTransaction {
  $queryRawUnsafe(text: string, ...values: unknown[]): PromiseLike<unknown>
}

/** The open transaction of `pg`, Drizzle, Kysely or Prisma. */
export type Transaction = Queryable | DrizzleTransaction | KyselyTransaction | PrismaTransaction

interface DrizzleDatabase<Tx> {
  readonly _: { readonly session: object }
  transaction(run: (tx: Tx) => Promise<unknown>): unknown
}

interface KyselyDatabase<Tx> {
  transaction(): { execute(run: (tx: Tx) => Promise<unknown>): Promise<unknown> }
}

interface PrismaDatabase<Tx> {
  $transaction(run: (tx: Tx) => Promise<unknown>): Promise<unknown>
}

/** A database object of Drizzle, Kysely or Prisma, whose transactions have the type `Tx`. */
export type LibraryDatabase<Tx> = DrizzleDatabase<Tx> | KyselyDatabase<Tx> | PrismaDatabase<Tx>

/** How `once` gets a transaction: it wraps a client of the store's pool, or lets the library run the transaction. */
export type TransactionSource =
  | { readonly wrap: (client: Queryable) => unknown }
  | { readonly transact: (run: (tx: unknown) => Promise<unknown>) => Promise<unknown> }

/** Throws INVALID_CONFIG unless `tx` is a transaction. Prisma cannot return a column of the type void. */
export function toQuery(tx: unknown): Query {
  const given = Object(tx)
  if (typeof given.$queryRawUnsafe === 'function') {
    if ('$connect' in given) throw notInTransaction('the Prisma client', 'prisma.$transaction(async (tx) => …)')
    return async (text, values) => await given.$queryRawUnsafe(text, ...values)
  }

  if (typeof given.executeQuery === 'function') {
    if (!given.isTransaction) throw notInTransaction('a Kysely instance', 'db.transaction().execute(async (tx) => …)')
    return async (sql, parameters) => {
      const query = { kind: 'RawNode', sqlFragments: [sql], parameters: [] }
      return (await given.executeQuery({ sql, parameters, query, queryId: { queryId: 'odradek' } })).rows
    }
  }

  const session = given._?.session
  if (session === undefined) return toPgQuery(given)
  if (typeof given.rollback !== 'function') {
    throw notInTransaction('a Drizzle database', 'db.transaction(async (tx) => …)')
  }
  return toPgQuery(Object(session.client))
}

function toPgQuery(client: Queryable): Query {
  if (typeof client.query !== 'function') {
    throw invalidConfig('The first argument must be a transaction of pg, Kysely, Prisma, or Drizzle with the driver pg')
  }

  const remedy = "a client from pool.connect(), after client.query('BEGIN')"
  if ('idleCount' in client) throw invalidConfig(`A pool is not a transaction: pass ${remedy}`)
  return async (text, values) => {
    // Wrappers such as TypeORM's return the rows themselves.
    const result = await client.query(text, values)
    return Array.isArray(result) ? result : Object(result).rows
  }
}

export function toTransactionSource(db: unknown): TransactionSource {
  if (db === undefined) return { wrap: (client) => client }

  const given = Object(db)
  if (typeof given.$connect === 'function') return { transact: (run) => given.$transaction(run) }
  if (given.isTransaction === false) return { transact: (run) => given.transaction().execute(run) }

  const session = given._?.session
  if (typeof session?.client?.query === 'function' && given.rollback === undefined) {
    return { wrap: (client) => wrapForDrizzle(session, client) }
  }
  throw invalidConfig('db must be a Kysely instance, a Prisma client, or a Drizzle database with the driver pg')
}

/**
 * Returns a Drizzle transaction on a client whose transaction is already open. A transaction that Drizzle runs itself
 * stays usable after its end, and leaks its connection if BEGIN fails.
 */
async function wrapForDrizzle(session: object, client: Queryable): Promise<unknown> {
  const own = Object.assign(Object.create(session), { client: { query: async () => ({ rows: [] }) } })
  const tx = await own.transaction(async (created: unknown) => created)
  own.client = client
  return tx
}

function notInTransaction(what: string, call: string): Error {
  return invalidConfig(`The first argument is ${what}, which is not a transaction: pass the tx of ${call}`)
}
