// Finds connections that will never respond, such as those to a server that was replaced without resetting them.
//
// Invariant: a connection is closed for silence only if no work of a handler can still commit on it. Time alone cannot
// tell a slow statement from a lost one, so the server is asked whether the transaction still exists.
import { OdradekError } from '@odradek/base'
import { endsWithin, type TimerHandle, type World } from '@odradek/world'

export const SILENCE_MS = 10_000
/** A server that has scaled to zero can take this long to accept a login. */
const LOGIN_MS = 30_000
/** The error for a transaction id that the server has not reached, as after a failover. */
const INVALID_PARAMETER = '22023'

interface Connection {
  readonly _connecting?: boolean
  readonly connection?: { readonly stream: { destroy(): void } }
  on(event: 'error', listener: () => void): unknown
  connect(): Promise<unknown>
  query(text: string, values: unknown[]): Promise<{ rows: { status?: unknown }[] }>
  end(): Promise<void>
}

/** A `Pool` of `pg`. */
export interface WatchedPool<Client> {
  readonly ending?: boolean
  readonly options: { readonly connectionTimeoutMillis?: number; readonly query_timeout?: number }
  readonly Client: new (options: unknown) => Connection
  readonly _clients?: readonly Connection[]
  connect(): Promise<Client>
}

/** A pool cannot cancel a request for a client, so the next caller takes over a request whose caller has given up. */
const abandoned = new WeakMap<object, Set<Promise<unknown>>>()

export async function acquire<Client extends { release(destroy: boolean): void }>(
  pool: WatchedPool<Client>,
  world: World,
  cutOff: Promise<never>
): Promise<Client> {
  const requests = abandoned.getOrInsert(pool, new Set())
  const request =
    (requests.values().next().value as Promise<Client> | undefined) ?? watchLogins(pool, world, pool.connect())
  requests.delete(request)
  try {
    return await Promise.race([cutOff, request])
  } catch (error) {
    requests.add(request)
    request.then(
      (client) => requests.delete(request) && client.release(false),
      () => requests.delete(request)
    )
    throw error
  }
}

/** Without `connectionTimeoutMillis`, a login that gets no response would keep its place in the pool forever. */
export async function watchLogins<T>(pool: WatchedPool<unknown>, world: World, request: Promise<T>): Promise<T> {
  while (!pool.options?.connectionTimeoutMillis && !pool.ending) {
    const logins = pool._clients?.filter((client) => client._connecting) ?? []
    if (await endsWithin(world, request, LOGIN_MS)) break
    for (const login of logins) {
      if (login._connecting) login.connection?.stream.destroy()
    }
  }
  return request
}

/** Runs a statement on a connection outside the pool, and closes that connection. */
export async function queryNewConnection(pool: WatchedPool<unknown>, world: World, text: string, values: unknown[]) {
  const connection = new pool.Client(pool.options)
  connection.on('error', () => {})
  const asking = connection.connect().then(() => connection.query(text, values))
  // The server counts the connection against its limit until it has closed it.
  const closing = asking.catch(() => {}).then(() => connection.end())
  if (await endsWithin(world, closing, SILENCE_MS)) return asking

  connection.connection?.stream.destroy()
  throw silenceError()
}

function silenceError(): OdradekError {
  const message = `PostgreSQL has not responded within ${SILENCE_MS} ms, so the connection was closed`
  return new OdradekError('REQUEST_TIMEOUT', message)
}

/** Watches one transaction. Until it has an id, no handler has run in it, so it gets only `SILENCE_MS`. */
export class Watchdog {
  transactionId: string | undefined
  readonly #pool: WatchedPool<unknown>
  readonly #world: World
  readonly #silence = Promise.withResolvers<never>()
  #timer: TimerHandle | undefined
  #hasResponded = false

  constructor(pool: WatchedPool<unknown>, world: World) {
    this.#pool = pool
    this.#world = world
    this.#schedule()
  }

  /** Rejects when the connection must be closed. */
  get silence(): Promise<never> {
    return this.#silence.promise
  }

  onResponse(): void {
    this.#hasResponded = true
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #schedule(): void {
    this.#hasResponded = false
    this.#timer = this.#world.timers.schedule(SILENCE_MS, async () => {
      const isSilent = !this.#hasResponded && (await this.#isGone()) && !this.#hasResponded
      if (this.#timer === undefined) return
      if (isSilent) this.#silence.reject(silenceError())
      else this.#schedule()
    })
  }

  /** Uses a connection of its own, because those of the pool may all be busy or silent. */
  async #isGone(): Promise<boolean> {
    if (this.transactionId === undefined) return true

    const status = 'SELECT pg_xact_status($1::xid8) AS status'
    return queryNewConnection(this.#pool, this.#world, status, [this.transactionId]).then(
      ({ rows }) => rows[0].status !== 'in progress',
      (error) => Object(error).code === INVALID_PARAMETER
    )
  }
}
