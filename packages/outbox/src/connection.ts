// Runs one transaction of `once` on a client of the pool.
//
// Invariant: the handler's statements run in this transaction or not at all, and a client returns to the pool only
// after its transaction has ended.
import { illegalState, invalidConfig } from '@odradek/client/internal'
import type { Queryable } from './database.ts'
import { isDatabaseOutage } from './outages.ts'

interface Emitter {
  on(event: 'error', listener: () => void): unknown
}

interface Client extends Emitter {
  query(text: string, values?: unknown[]): Promise<unknown>
  release(destroy: boolean): void
  getTransactionStatus?(): unknown
}

export interface ClientPool extends Emitter {
  readonly ending?: boolean
  connect(): Promise<Client>
  query(text: string, values: unknown[]): Promise<unknown>
  on(event: 'error' | 'acquire', listener: (client: Client) => void): unknown
}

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
const guarded = new WeakSet<Emitter>()

/** A lost connection emits an error, which would crash the process. The next statement reports it too. */
export function guardPool(pool: ClientPool): void {
  if (typeof pool.connect !== 'function' || typeof pool.on !== 'function' || !('idleCount' in pool)) {
    throw invalidConfig('once() needs a store that was created with a Pool of pg')
  }
  // Kysely does not listen to the clients that it takes from the pool.
  if (ignoreErrors(pool)) pool.on('acquire', ignoreErrors)
}

function ignoreErrors(emitter: Emitter): boolean {
  if (guarded.has(emitter)) return false
  guarded.add(emitter)
  emitter.on('error', () => {})
  return true
}

/** When `cutOff` rejects, the connection is closed, because a ROLLBACK would wait for the running statement. */
export async function withTransaction<T>(
  pool: ClientPool,
  cutOff: Promise<never>,
  run: (client: Queryable) => Promise<T>
): Promise<T> {
  const client = await pool.connect()
  const query = (text: string) => Promise.race([cutOff, client.query(text)])
  let isOpen = true
  let isReusable = false
  try {
    await query('BEGIN')
    const result = await run(restrict(client, () => isOpen))
    isOpen = false

    // After a failed statement or a ROLLBACK, COMMIT reports no error.
    const hasEnded = client.getTransactionStatus?.() === 'I'
    if (hasEnded || Object(await query('COMMIT')).command !== 'COMMIT') {
      const message = hasEnded
        ? 'The handler has ended the transaction of once() itself'
        : 'The transaction was rolled back, because the handler ignored a failed statement. Let the error propagate, or use a savepoint'
      throw illegalState(message)
    }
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
