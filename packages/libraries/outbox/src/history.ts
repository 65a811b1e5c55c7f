// Detects a database that has gone back in time, as after a restore or a failover to an asynchronous replica.
//
// Each batch has a number, which is part of its id, and which its claim stores in the sequence `odradek_batches`.
// Invariant: the sequence is at least the number that Kafka has committed, unless the database has lost that claim. It
// then stays behind until an operator advances it, so the report survives restarts.
//
// Unlike a row, a sequence leaves no old versions beside a long transaction. Unlike nextval, setval is logged exactly.
import type { Waiter, WorkTracker } from '@odradek/client/internal'
import { sleep } from '@odradek/world'
import { type Database, randomId, runScript, transaction } from './database.ts'

const POLL_MS = 2000
/** A UUID of version 8, whose first 48 bits are the number. The batch ids of 0.11 have version 4. */
const NUMBERED_ID = /^([0-9a-f]{8})-([0-9a-f]{4})-8/
/** The sequence is missing until step 2 has run, and a restore without ACLs removes its grant. */
const FIND_SEQUENCE = `SELECT 1 AS result FROM odradek_relay r JOIN pg_class t ON t.oid = r.tableoid
  JOIN pg_class s ON s.relname = 'odradek_batches' AND s.relnamespace = t.relnamespace
  WHERE has_table_privilege(s.oid, 'SELECT') AND has_table_privilege(s.oid, 'UPDATE')`

export class History {
  readonly #database: Database
  readonly #waiter: Waiter
  /** The number of the last claim. Undefined without a usable sequence. */
  #number: number | undefined
  #isBehind = false

  constructor(database: Database, work: WorkTracker, loggerName: string) {
    this.#database = database
    const message = 'The database has gone back in time'
    this.#waiter = work.waiter({ kind: 'restored database', message, cause: 'dependency', loggerName })
  }

  /** Call it after each takeover and before the next claim, with the last batch id that Kafka has committed. */
  async check(batchId: string | undefined): Promise<void> {
    const [, high = '', low = '0'] = NUMBERED_ID.exec(batchId ?? '') ?? []
    const [found] = await runScript(this.#database, transaction(FIND_SEQUENCE))
    if (found.length > 0) return this.#compare(Number.parseInt(high + low, 16))

    this.#number = undefined
    this.#isBehind = false
    this.#waiter.end()
  }

  /** Repeats the report until the operator has advanced the sequence. Never rejects. */
  async watch(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (this.#isBehind) await this.#compare(Number(this.#number)).catch(() => {})
      await sleep(this.#database.world, POLL_MS, signal).catch(() => {})
    }
    this.#waiter.end()
  }

  /**
   * Returns the next batch id, and the statements that record it if `isMine` holds. Call `onClaimed` once they have
   * committed. They do not advance a sequence that has fallen behind in the meantime.
   */
  nextBatch(isMine: string): { id: string; statements: string[]; onClaimed(): void } {
    const random = randomId(this.#database.world)
    const last = this.#number
    if (last === undefined) return { id: random, statements: [], onClaimed() {} }
    if (this.#isBehind) return { id: withNumber(random, last), statements: [], onClaimed() {} }

    const record = `SELECT setval(tableoid, greatest(last_value, ${last + 1})) FROM odradek_batches
      WHERE last_value >= ${last} AND ${isMine}`
    const onClaimed = (): void => {
      if (this.#number === last) this.#number = last + 1
    }
    return { id: withNumber(random, last + 1), statements: [record], onClaimed }
  }

  async #compare(sent: number): Promise<void> {
    const read = transaction('SELECT last_value::text AS result FROM odradek_batches')
    const [[{ result }]] = await runScript<[{ result: string }[]]>(this.#database, read)
    this.#isBehind = Number(result) < sent
    this.#number = Math.max(Number(result), sent)
    if (!this.#isBehind) return this.#waiter.end()

    const sequence = this.#database.tables.qualify('odradek_batches').replaceAll("'", "''")
    this.#waiter.report(
      undefined,
      `The database has gone back in time, as after a restore or a failover: Kafka has messages of transactions that may be lost, and does not redeliver those that were handled. Follow "After a restore or a failover" in docs/queues/outbox-failures.md, and then run SELECT setval('${sequence}', ${sent})`
    )
  }
}

function withNumber(id: string, number: number): string {
  const digits = number.toString(16).padStart(12, '0')
  return `${digits.slice(0, 8)}-${digits.slice(8)}-8${id.slice(15)}`
}
