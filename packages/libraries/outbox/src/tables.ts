// Where a store's tables are. Our statements use the plain names, such as `odradek_outbox`, and pass through `qualify`.
//
// Invariant: all statements of a store use the tables of one schema, whatever the search_path of their connection is.
// That schema is the option `schema`, or else the one that TABLES_SCHEMA gives for a new connection of the pool.
import { assert, OdradekError } from '@odradek/base'
import { invalidConfig } from '@odradek/client/internal'
import { endsWithin, type World } from '@odradek/world'
import { schemaError, TABLES_SCHEMA } from './schema.ts'

type Rows = readonly Record<string, unknown>[]

interface Connection {
  on(event: 'error', listener: () => void): unknown
  connect(): Promise<unknown>
  query(text: string): Promise<{ rows: Rows }>
  end(): Promise<void>
}

/** A `Pool` of `pg`. */
interface PoolInternals {
  readonly Client: new (options: unknown) => Connection
  readonly options: { onConnect?(connection: Connection): unknown }
  listeners(event: 'connect'): ((connection: Connection) => unknown)[]
}

/** A name directly after a quote is a string, such as the channel, and stays as it is. */
const NAMES = /(?<!')\bodradek_(outbox|inbox|relay|batches)\b/g
const FIND = `SELECT ${TABLES_SCHEMA} AS result,
  (SELECT count(*)::text FROM pg_class WHERE relname = 'odradek_relay') AS copies`
const CONNECTION_TIMEOUT_MS = 10_000

export class Tables {
  readonly #pool: PoolInternals
  readonly #world: World
  /** A quoted identifier. It never changes once it is set. */
  #schema: string | undefined
  #asking: Promise<unknown> | undefined

  constructor(pool: object, world: World, schemaName: string | undefined) {
    this.#pool = pool as PoolInternals
    this.#world = world
    this.#schema = schemaName === undefined ? undefined : `"${checkSchemaName(schemaName)}"`
  }

  get isLocated(): boolean {
    return this.#schema !== undefined
  }

  /**
   * Call it before `qualify`. `query` runs on a connection that the caller already has, because waiting for a second one
   * could deadlock a full pool. Rejects with OUTBOX_SCHEMA_MISMATCH if there are no tables.
   */
  async locate(query: (text: string, values: unknown[]) => Promise<Rows>): Promise<void> {
    if (this.isLocated) return

    const [{ result, copies }] = await query(FIND, [])
    // The search_path of a used connection may be that of a tenant, so it counts only if there is no choice.
    const isCertain = copies === '0' || (copies === '1' && result !== null)
    const found = isCertain ? result : await this.#askOnce()
    if (typeof found !== 'string') throw schemaError(undefined)
    this.#schema ??= found
  }

  /** Prefixes the names of our tables with their schema. The text must contain no user's string. */
  qualify(text: string): string {
    const schema = this.#schema
    assert(schema !== undefined, 'the tables are located before a statement names them')
    return text.replace(NAMES, (name) => `${schema}.${name}`)
  }

  #askOnce(): Promise<unknown> {
    this.#asking ??= this.#askNewConnection().finally(() => {
      this.#asking = undefined
    })
    return this.#asking
  }

  /** The pool's hooks run too, because programs set their search_path there. */
  async #askNewConnection(): Promise<unknown> {
    const pool = this.#pool
    const connection = new pool.Client(pool.options)
    connection.on('error', () => {})
    const asking = connection.connect().then(async () => {
      await pool.options.onConnect?.(connection)
      await Promise.all(pool.listeners('connect').map((listener) => listener.call(pool, connection)))
      return (await connection.query(FIND)).rows[0].result
    })
    try {
      if (await endsWithin(this.#world, asking, CONNECTION_TIMEOUT_MS)) return await asking
      throw new OdradekError('REQUEST_TIMEOUT', `PostgreSQL has not responded within ${CONNECTION_TIMEOUT_MS} ms`)
    } finally {
      connection.end().catch(() => {})
    }
  }
}

function checkSchemaName(name: unknown): string {
  if (typeof name === 'string' && /^(?!pg_)[\w-]{1,63}$/.test(name)) return name
  throw invalidConfig(
    "The option schema takes a name such as 'odradek': up to 63 letters, digits, _ and -, without the prefix pg_"
  )
}
