// `once`: runs a handler in the transaction that inserts its message's inbox row (docs/internals/outbox.md).
//
// Invariant: an attempt resolves only if the inbox row is committed, and the row commits only with all writes of one
// successful handler. The primary key makes a concurrent duplicate wait for the outcome of the first.
import { createHash } from 'node:crypto'
import { errorText } from '@odradek/base'
import {
  type Identity,
  identify,
  invalidConfig,
  type Message,
  requireOptions,
  SerializedResult,
  trackJobs
} from '@odradek/client/internal'
import type { TimerHandle, World } from '@odradek/world'
import { type LibraryDatabase, type Query, type TransactionSource, toQuery, toTransactionSource } from './adapters.ts'
import { type ClientPool, guardPool, withTransaction } from './connection.ts'
import type { Database } from './database.ts'
import { isDatabaseOutage, isReportedOutage, markOutage } from './outages.ts'
import { LOGGER } from './relay.ts'
import { explainSchemaError } from './schema.ts'

export interface OnceOptions<Tx> {
  /** A Drizzle database, Kysely instance or Prisma client. The handler's `tx` is then a transaction of that library. */
  readonly db?: LibraryDatabase<Tx> | undefined
  /** How long a handled message is remembered. Keep it above the retention of dead letters. Default: 30 days. */
  readonly retentionMs?: number | undefined
  /** PostgreSQL rolls the transaction back if this process is frozen for so long. Default 10,000. */
  readonly freezeTimeoutMs?: number | undefined
}

interface Context {
  readonly signal: AbortSignal
}

type Handler = (message: Message, context: Context & { readonly tx: unknown }) => unknown

interface Attempt {
  readonly identity: Identity<Message>
  readonly context: Context
  /** Rejects when the transaction must end although its handler still runs. */
  readonly cutOff: Promise<never>
  hasStarted: boolean
  isOver: boolean
}

const DEFAULTS = { retentionMs: 30 * 86_400_000, freezeTimeoutMs: 10_000 }
const RANGES = { retentionMs: [1, 1e14], freezeTimeoutMs: [100, 2 ** 31 - 1] }
const NAME_LENGTH_MAX = 255
/** A handler may finish for this long after a shutdown or rebalance has aborted its signal. */
const GRACE_MS = 5000
/** A step removes more rows than the messages between two steps add. */
const CLEANUP = { rowsMax: 1000, afterMessages: 250, afterMs: 60_000 }
const SERIALIZATION_FAILURE = '40001'

const CLAIM = `INSERT INTO odradek_inbox (reader, id)
SELECT $1::text, $2::text FROM set_config('idle_in_transaction_session_timeout', $3::text, true)
ON CONFLICT DO NOTHING RETURNING 1 AS claimed`
const READ_RESULT = "SELECT encode(result, 'base64') AS result FROM odradek_inbox WHERE reader = $1 AND id = $2"
const STORE_RESULT = "UPDATE odradek_inbox SET result = decode($3, 'base64') WHERE reader = $1 AND id = $2"
const REMOVE_OLD = `DELETE FROM odradek_inbox WHERE ctid = ANY (ARRAY(
  SELECT ctid FROM odradek_inbox WHERE reader = $1 AND at < now() - $2::float8 * interval '1 ms'
  ORDER BY at LIMIT ${CLEANUP.rowsMax} FOR UPDATE SKIP LOCKED))`

export class InboxReader {
  readonly #world: World
  readonly #pool: ClientPool
  readonly #tables: Database['tables']
  readonly #name: string
  readonly #handler: Handler
  readonly #source: TransactionSource
  readonly #settings: typeof DEFAULTS
  readonly #cleanup = { dueMs: -Infinity, messages: 0, isRunning: false }

  constructor(database: Database, name: string, handler: Handler, options: OnceOptions<unknown>) {
    if (typeof name !== 'string' || name === '' || name.length > NAME_LENGTH_MAX || name.includes('\0')) {
      throw invalidConfig(`once() takes a name of 1 to ${NAME_LENGTH_MAX} characters, and then the handler`)
    }
    if (typeof handler !== 'function') throw invalidConfig('once() takes a name, and then a function')
    requireOptions('once()', options, { db: true, retentionMs: true, freezeTimeoutMs: true })

    this.#world = database.world
    this.#pool = database.pool as unknown as ClientPool
    this.#tables = database.tables
    this.#name = name
    this.#handler = handler
    this.#source = toTransactionSource(options.db)
    this.#settings = {
      retentionMs: readMs(options, 'retentionMs'),
      freezeTimeoutMs: readMs(options, 'freezeTimeoutMs')
    }
    guardPool(this.#pool)
    trackJobs()
  }

  async handle(message: Message, context: Context): Promise<unknown> {
    const identity = identify(Object(message))
    if (identity === undefined || context?.signal === undefined) {
      throw invalidConfig('A handler from once() needs the record or job and the context that run() or work() passes')
    }
    const { signal } = context
    signal.throwIfAborted()

    const { promise: cutOff, reject } = Promise.withResolvers<never>()
    const neverStarts = Promise.withResolvers<never>()
    const attempt = { identity, context, cutOff, hasStarted: false, isOver: false }
    let grace: TimerHandle | undefined
    const onAbort = (): void => {
      const { reason } = signal
      const isTimeout = reason?.name === 'TimeoutError'
      // The time was spent waiting for the database, and the runner reports this same error. The waiting statement
      // keeps its connection, because the server would not notice a closed one, and each try would occupy another.
      if (!attempt.hasStarted) neverStarts.reject(isTimeout ? markOutage(reason) : reason)
      else if (isTimeout) reject(reason)
      else grace = this.#world.timers.schedule(GRACE_MS, () => reject(reason))
    }

    signal.addEventListener('abort', onAbort, { once: true })
    try {
      const result = await Promise.race([cutOff, neverStarts.promise, this.#transact(attempt)])
      this.#removeOldRows()
      return result
    } catch (error) {
      if (error instanceof Rollback) return error.unwrap()
      const isLostRace = !attempt.hasStarted && Object(error).code === SERIALIZATION_FAILURE
      throw isLostRace || isDatabaseOutage(error) ? markOutage(error) : error
    } finally {
      attempt.isOver = true
      grace?.cancel()
      signal.removeEventListener('abort', onAbort)
    }
  }

  #transact(attempt: Attempt): Promise<unknown> {
    const source = this.#source
    const run = (tx: unknown, query: Query) => Promise.race([attempt.cutOff, this.#runOnce(attempt, tx, query)])
    if ('wrap' in source) {
      return withTransaction(this.#pool, attempt.cutOff, async (client) =>
        run(await source.wrap(client), toQuery(client))
      )
    }

    return source.transact(async (tx) => {
      const query = toQuery(tx)
      const result = await run(tx, query)
      // If the handler has swallowed a failed statement, the library's COMMIT would roll back without an error.
      await query('SELECT 1', [])
      return result
    })
  }

  async #runOnce(attempt: Attempt, tx: unknown, query: Query): Promise<unknown> {
    const { parts, serializeResult } = attempt.identity
    const key = [this.#name, hashParts(parts)]
    attempt.context.signal.throwIfAborted()
    await this.#tables.locate(query)
    const claimed = await query(this.#tables.qualify(CLAIM), [...key, String(this.#settings.freezeTimeoutMs)]).catch(
      rejectExplained
    )
    if (claimed.length === 0)
      return serializeResult && decodeResult((await query(this.#tables.qualify(READ_RESULT), key)).at(0)?.result)

    attempt.context.signal.throwIfAborted()
    const result = await this.#callHandler(attempt, tx, query)
    if (serializeResult === undefined || result === undefined) return result

    // A worker may crash between the commit and the write of the result, and the next one skips the handler.
    const bytes = serializeResult(result)
    await query(this.#tables.qualify(STORE_RESULT), [...key, encodeResult(bytes)])
    return result
  }

  async #callHandler(attempt: Attempt, tx: unknown, query: Query): Promise<unknown> {
    const { message } = attempt.identity
    const stopPings = this.#keepAlive(attempt, query)
    let result: unknown
    try {
      attempt.hasStarted = true
      result = await this.#handler(message, { ...attempt.context, tx })
    } catch (error) {
      // The error may concern another server, or hide the database's own error, so the connection decides.
      if (isReportedOutage(error)) throw error
      await query('SELECT 1', []).catch((probed) => (isDatabaseOutage(probed) ? Promise.reject(probed) : undefined))
      throw new Rollback({ error })
    } finally {
      stopPings()
    }

    const isDeclined = 'topic' in message && message.deliveryCount && (result === 'release' || result === 'reject')
    if (isDeclined) throw new Rollback({ result })
    return result
  }

  /** Keeps the transaction from timing out while the handler waits for something else, but not while it is frozen. */
  #keepAlive(attempt: Attempt, query: Query): () => void {
    let isStopped = false
    const schedule = (): TimerHandle =>
      this.#world.timers.schedule(this.#settings.freezeTimeoutMs / 4, async () => {
        if (!attempt.isOver) await query('SELECT 1', []).catch(() => {})
        if (!attempt.isOver && !isStopped) timer = schedule()
      })
    let timer = schedule()
    return () => {
      isStopped = true
      timer.cancel()
    }
  }

  /** Each reader removes its own rows, because readers may differ in retention, and their process may run no relay. */
  #removeOldRows(): void {
    const cleanup = this.#cleanup
    const nowMs = this.#world.clock.monotonicMs()
    const isDue = ++cleanup.messages >= CLEANUP.afterMessages || nowMs >= cleanup.dueMs
    if (!isDue || cleanup.isRunning) return

    Object.assign(cleanup, { dueMs: nowMs + CLEANUP.afterMs, messages: 0, isRunning: true })
    void this.#pool
      .query(this.#tables.qualify(REMOVE_OLD), [this.#name, this.#settings.retentionMs])
      .catch((error) => {
        if (isDatabaseOutage(error) || this.#pool.ending) return
        const message = `Old inbox rows of ${this.#name} could not be removed: ${errorText(error)}`
        this.#world.logger.log('WARN', LOGGER, message)
      })
      .finally(() => {
        cleanup.isRunning = false
      })
  }
}

/** Carries the handler's own outcome through the rollback, so that it is not mistaken for an error of the database. */
class Rollback extends Error {
  readonly #outcome: { readonly error: unknown } | { readonly result: unknown }

  constructor(outcome: { readonly error: unknown } | { readonly result: unknown }) {
    super('The handler did not succeed')
    this.#outcome = outcome
  }

  unwrap(): unknown {
    if ('error' in this.#outcome) throw this.#outcome.error
    return this.#outcome.result
  }
}

function readMs(options: OnceOptions<unknown>, name: keyof typeof DEFAULTS): number {
  const ms = options[name] ?? DEFAULTS[name]
  const [min, max] = RANGES[name]
  if (Number.isInteger(ms) && ms >= min && ms <= max) return ms
  throw invalidConfig(`${name} of once() must be a whole number of ms from ${min} to ${max}, not ${String(ms)}`)
}

function rejectExplained(error: unknown): never {
  throw explainSchemaError(error)
}

/** This is a stored format: a change would make every handled message look new. */
function hashParts(parts: Identity<Message>['parts']): string {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(`${part === null ? -1 : Buffer.byteLength(part)}:`).update(part ?? '')
  return hash.digest().toString('base64url', 0, 18)
}

/** The first byte is 0 for the result null, and 1 before the bytes of any other result. */
function encodeResult(bytes: Uint8Array | string | null): string {
  return Buffer.concat([Buffer.of(bytes === null ? 0 : 1), Buffer.from(bytes ?? '')]).toString('base64')
}

function decodeResult(stored: unknown): SerializedResult | null | undefined {
  if (typeof stored !== 'string') return undefined
  const bytes = Buffer.from(stored, 'base64')
  return bytes[0] === 0 ? null : new SerializedResult(bytes.subarray(1))
}
