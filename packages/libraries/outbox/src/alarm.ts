// How an idle relay learns of new rows: from a notification, and otherwise by polling with exponential backoff.
//
// LISTEN uses a connection of its own, so that it takes none from the pool. It is skipped behind a pooler, where it
// would stay on a server connection that others use.
import { sleep, type World } from '@odradek/world'
import type { Pool } from './database.ts'
import { NOTIFY_PAUSE_MS } from './inserts.ts'
import { CHANNEL } from './schema.ts'

/** A `Client` of `pg`. */
interface Connection {
  readonly processID?: number
  on(event: string, listener: () => void): unknown
  connect(): Promise<unknown>
  query(text: string): Promise<{ rows: { pid: unknown }[] }>
  end(): Promise<void>
}

interface PoolInternals {
  readonly Client?: new (options: unknown) => Connection
  readonly options?: unknown
}

const POLL_MS_MIN = 4

export class Alarm {
  readonly #world: World
  #pool: PoolInternals | undefined
  #connection: Connection | undefined
  #isListening = false
  #ringing = new AbortController()

  /** Without a pool, it only polls. */
  constructor(world: World, pool: Pool | undefined) {
    this.#world = world
    this.#pool = pool as PoolInternals | undefined
  }

  /** Does nothing while it has a connection, and never rejects. */
  async listen(): Promise<void> {
    if (this.#connection !== undefined || this.#pool?.Client === undefined) return

    const connection = new this.#pool.Client(this.#pool.options)
    const drop = (): void => {
      if (this.#connection === connection) this.#disconnect()
    }
    this.#connection = connection
    connection.on('error', drop)
    connection.on('notification', () => this.#ringing.abort(null))
    try {
      await connection.connect()
      // A pooler makes up the process id that it reports at the login.
      const { rows } = await connection.query('SELECT pg_backend_pid() AS pid')
      if (Number(rows[0].pid) !== connection.processID) return this.close()

      await connection.query(`LISTEN ${CHANNEL}`)
      this.#isListening = this.#connection === connection
    } catch {
      drop()
    }
  }

  /** Waits until the next poll is due. Resolves to true if a notification has arrived since the last call. */
  async wait(idleMs: number): Promise<boolean> {
    const pollMs = idleMs < NOTIFY_PAUSE_MS ? POLL_MS_MIN : Math.min(idleMs, this.#isListening ? 250 : 50)
    const { signal } = this.#ringing
    await sleep(this.#world, pollMs, signal).catch(() => {})
    if (signal.aborted) this.#ringing = new AbortController()
    return signal.aborted
  }

  close(): void {
    this.#pool = undefined
    this.#disconnect()
    this.#ringing.abort(null)
  }

  #disconnect(): void {
    this.#connection?.end().catch(() => {})
    this.#connection = undefined
    this.#isListening = false
  }
}
