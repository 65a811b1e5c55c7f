// Inserts messages in the caller's transaction.
//
// Invariant: a row is inserted only in the transaction block that was open when the call's first statement ran. The
// server decides that, so it holds for every driver: a statement outside a block never starts with a transaction id.
import { invalidConfig } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import type { Query } from './adapters.ts'
import type { Database } from './database.ts'
import { CHANNEL, explainSchemaError } from './schema.ts'
import type { Tables } from './tables.ts'

export interface NewRow {
  readonly id: string
  /** In the order of COLUMNS. */
  readonly values: readonly unknown[]
  readonly bytes: number
  /** Resolves when the serializer has written a schema id into the key or the value. */
  readonly whenFinal: Promise<unknown> | undefined
}

/**
 * Commits with NOTIFY run one at a time. So only a message after a pause this long has one, and the relay polls
 * frequently for this long after each batch.
 */
export const NOTIFY_PAUSE_MS = 20

const COLUMNS = 'id, topic, queue, partition, key, value, headers, time_ms, delay_ms'
const TYPES = ['uuid', 'text', 'text', 'integer', 'bytea', 'bytea', 'text', 'bigint', 'bigint']
const STATEMENT = { rowsMax: 1000, bytesMax: 8 * 2 ** 20 }
/** Gives the transaction an id, if it has none. */
const CURRENT_ID = 'pg_current_xact_id()::text AS id'
/** A setting that is local to the transaction, with the id of its last message. */
const LAST_MESSAGE = "'odradek.last_message'"

/**
 * Inserts the rows only if the transaction already has an id, and that is $1 unless $1 is null. So the id is also older
 * than the rows' positions, on which floor.ts relies. Unless $2 is null, the transaction's last message must have that id.
 */
function insertSql(count: number, notifies: boolean): string {
  const rows = Array.from({ length: count }, (_, row) =>
    TYPES.map((type, column) => `$${3 + row * TYPES.length + column}::${type}`).join(', ')
  )
  // The server plans the statement for every call, and each subquery adds to that cost.
  const given = count === 1 ? rows[0] : `* FROM (VALUES (${rows.join('), (')})) given`
  return `WITH added AS (
  INSERT INTO odradek_outbox (${COLUMNS})
  SELECT ${given}
  WHERE pg_current_xact_id_if_assigned()::text = coalesce($1::text, pg_current_xact_id_if_assigned()::text)
    AND ($2::text IS NULL OR $2::text = current_setting(${LAST_MESSAGE}, true))
  RETURNING set_config(${LAST_MESSAGE}, id::text, true))
SELECT count(*)::text AS added, ${CURRENT_ID}${notifies ? `, pg_notify('${CHANNEL}', '')::text` : ''} FROM added`
}

/** The last call with a `tx`, while it or an earlier one is unfinished. */
interface Turn {
  readonly ended: Promise<unknown>
  readonly lastId: string
}

export class Inserter {
  readonly #world: World
  readonly #tables: Tables
  readonly #notifies: boolean
  readonly #turns = new WeakMap<object, Turn>()
  #insertedAtMs = -Infinity

  constructor({ world, tables }: Database, notifies: boolean) {
    this.#world = world
    this.#tables = tables
    this.#notifies = notifies
  }

  /** The rows of concurrent calls with one `tx` get their positions in the order of the calls. */
  async insert(tx: object, query: Query, rows: readonly NewRow[]): Promise<void> {
    if (rows.length === 0) return

    const previous = this.#turns.get(tx)
    const inserting = this.#insertAfter(previous, query, rows)
    const ended = Promise.allSettled([previous?.ended, inserting]).then(() => {
      if (this.#turns.get(tx)?.ended === ended) this.#turns.delete(tx)
    })
    this.#turns.set(tx, { ended, lastId: rows[rows.length - 1].id })
    await ended
    await inserting
  }

  /** The first statement does not wait for the previous call, so that it precedes a COMMIT that the caller sends next. */
  async #insertAfter(previous: Turn | undefined, query: Query, rows: readonly NewRow[]): Promise<void> {
    const waits = rows.map((row) => row.whenFinal).filter((each) => each !== undefined)
    let transactionId: unknown = null
    if (waits.length > 0 || !this.#tables.isLocated) {
      // During the wait, the transaction can end, and a pool can lend its connection to another one.
      transactionId = readRow(await query(`SELECT ${CURRENT_ID}`, [])).id
      await Promise.all([previous?.ended, ...waits])
      await this.#tables.locate(query)
    }

    const nowMs = this.#world.clock.monotonicMs()
    const notifies = this.#notifies && nowMs - this.#insertedAtMs >= NOTIFY_PAUSE_MS
    this.#insertedAtMs = nowMs
    for (const part of split(rows)) {
      const text = this.#tables.qualify(insertSql(part.length, notifies))
      const values = part.flatMap((row) => row.values)
      const run = (id: unknown, afterId: string | null = null) =>
        query(text, [id, afterId, ...values]).then(readRow, (error) => Promise.reject(explainSchemaError(error)))

      let result = await run(transactionId, transactionId === null ? previous?.lastId : null)
      if (result.added === '0' && transactionId === null) {
        // A transaction that had written nothing has an id now. Outside a block, the next statement has none again.
        await previous?.ended
        result = await run(result.id)
      }
      if (result.added === '0') {
        throw invalidConfig(
          'The transaction has not begun, or has already ended, so the message was not stored. Pass an open transaction, and await the call before it commits'
        )
      }
      transactionId = result.id
    }
  }
}

function readRow(rows: Awaited<ReturnType<Query>> | undefined): Record<string, unknown> {
  if (typeof rows?.[0]?.id === 'string') return rows[0]
  throw invalidConfig('The first argument must be a transaction of pg, Kysely, Prisma, or Drizzle with the driver pg')
}

function* split(rows: readonly NewRow[]): Generator<NewRow[]> {
  let part: NewRow[] = []
  let bytes = 0
  for (const row of rows) {
    part.push(row)
    bytes += row.bytes
    if (part.length < STATEMENT.rowsMax && bytes < STATEMENT.bytesMax) continue
    yield part
    part = []
    bytes = 0
  }
  if (part.length > 0) yield part
}
