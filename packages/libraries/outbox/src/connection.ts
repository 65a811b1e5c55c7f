// Runs one transaction of `once` on a client of the pool.
//
// Invariant: the handler's statements run in this transaction or not at all, and a client returns to the pool only
// after its transaction has ended. This holds for every library, because none of them ends the transaction.
import { illegalState } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import { type Query, toQuery } from './adapters.ts'
import { type Client, type ClientPool, COMMIT_DURABLY, type Emitter, type Queryable } from './database.ts'
import { isDatabaseOutage } from './outages.ts'
import { acquire, Watchdog } from './silence.ts'

/** The type of a pool's clients. `pg` declares it in the callback of `connect`. */
export type PoolClient<P> = 0 extends 1 & P
  ? PlainClient
  : P extends { connect(callback: (error: never, client: infer C, done: never) => void): void }
    ? unknown extends C
      ? PlainClient
      : NonNullable<C>
    : PlainClient

export interface PlainClient {
  query(text: string, values?: unknown[]): Promise<{ rows: Record<string, unknown>[]; rowCount: number | null }>
}

const ENDS_TRANSACTION = /^\s*(commit|end|abort|rollback(?!\s+((work|transaction)\s+)?to\b))\b/i
/** SAVEPOINT fails unless a transaction is open and healthy, whereas COMMIT alone would report no error. */
const COMMIT = `SAVEPOINT odradek; SELECT ${COMMIT_DURABLY}; COMMIT`
const COMMIT_FAILURES: Record<string, string | undefined> = {
  '25P01': 'The handler has ended the transaction of once() itself',
  '25P02':
    'The transaction was rolled back, because the handler ignored a failed statement. Let the error propagate, or use a savepoint'
}
const guarded = new WeakSet<Emitter>()

/** A lost connection emits an error, which would crash the process. The next statement reports it too. */
export function guardPool(pool: ClientPool): void {
  // Kysely does not listen to the clients that it takes from the pool.
  if (ignoreErrors(pool)) pool.on('acquire', ignoreErrors)
}

function ignoreErrors(emitter: Emitter): boolean {
  if (guarded.has(emitter)) return false
  guarded.add(emitter)
  emitter.on('error', () => {})
  return true
}

export interface Session {
  /** The client for the handler. */
  readonly client: Queryable
  readonly query: Query
  /** The rows of the statement `begin`. */
  readonly begun: readonly Record<string, unknown>[]
  /** Rejects when the transaction must end although its handler still runs. */
  readonly ended: Promise<never>
  readonly watchdog: Watchdog
}

/** When `cutOff` rejects, the connection is closed, because a ROLLBACK would wait for the running statement. */
export async function withTransaction<T>(
  { pool, world, cutOff, begin }: { pool: ClientPool; world: World; cutOff: Promise<never>; begin: string },
  run: (session: Session) => Promise<T>
): Promise<T> {
  const client = await acquire(pool, world, cutOff)
  const watchdog = new Watchdog(pool, world)
  const ended = Promise.race([cutOff, watchdog.silence])
  const query = (text: string) => Promise.race([ended, client.query(text)])
  let isOpen = true
  let isReusable = false
  try {
    const begun = [await query(begin)].flat().flatMap((result) => Object(result).rows)
    const restricted = restrict(client, () => isOpen)
    const result = await Promise.race([
      ended,
      run({ client: restricted, query: toQuery(restricted), begun, ended, watchdog })
    ])
    isOpen = false

    await query(COMMIT).catch((error) => {
      const message = COMMIT_FAILURES[Object(error).code]
      throw message === undefined ? error : illegalState(message)
    })
    isReusable = true
    return result
  } catch (error) {
    isOpen = false
    // After a failover, the connection may lead to a server that has become read-only.
    isReusable = await query('ROLLBACK').then(
      () => !isDatabaseOutage(error),
      () => false
    )
    throw error
  } finally {
    watchdog.stop()
    client.release(!isReusable)
  }
}

/** The pool gives the client to someone else after the transaction, so a handler that keeps it must not reach it. */
function restrict(client: Client, isOpen: () => boolean): Queryable {
  const overrides: Record<PropertyKey, unknown> = {
    __proto__: null,
    query(statement: string | { readonly text?: string }, ...rest: unknown[]) {
      if (!isOpen())
        return Promise.reject(illegalState('The transaction of once() has ended, so its tx cannot be used'))
      if (ENDS_TRANSACTION.test(typeof statement === 'string' ? statement : (statement?.text ?? ''))) {
        return Promise.reject(
          illegalState('once() ends its transaction itself: return to commit, or throw to roll back')
        )
      }
      return Reflect.apply(client.query, client, [statement, ...rest])
    },
    release() {
      throw illegalState('once() releases its client itself')
    }
  }
  return new Proxy(client, { get: (target, name) => overrides[name] ?? Reflect.get(target, name) })
}
