// The lease, and every statement that needs it. Each script first locks the relay's row, and changes nothing unless the
// epoch is still its own. Clocks only decide when another relay may take over.

import { JOB_ID_HEADER } from '@odradek/protocol'
import { type Database, literal, lockedTransaction, randomId, runScript, transaction } from './database.ts'
import { type Floor, moveFloor, NO_FLOOR, searchStart } from './floor.ts'
import type { History } from './history.ts'
import { hasFutureDelivery, toHeaderPattern } from './messages.ts'
import { decodeBytes, type Encoded, KEY_AND_VALUE, SCAN_MS, scanPauseMs } from './scans.ts'
import { SCHEMA_VERSION, schemaError, TOPIC_CONFIG_HEADER } from './schema.ts'

export interface Row {
  readonly positionText: string
  readonly id: string
  readonly topic: string
  /** Set for a job. */
  readonly queue: string | null
  readonly partition: number | null
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: string
  readonly timeMs: string | null
  /** The remaining delay. */
  readonly delayMs: string | null
  readonly bytes: number
  /** A record with a future `deliverAt`. Later records overtake it in any case, so none is held if it is refused. */
  readonly isDelayed: boolean
}

export interface Batch {
  readonly id: string
  readonly rows: readonly Row[]
  /** False if there was no row, not even one to park. */
  readonly isBusy: boolean
  /** True if the claim has reached its limit in rows or bytes, so more rows may be waiting. */
  readonly isFull: boolean
}

export interface Refusal {
  readonly code: string
  readonly message: string
}

export interface BlockedTopic extends Refusal, Pick<Row, 'topic' | 'queue'> {
  /** The stored headers of a row that has the config of its `topic()`, if there is one. */
  readonly headers: string | null
}

/** The code of rows whose topic is missing or denied. The relay retries them by itself. */
export const TOPIC_UNAVAILABLE = 'TOPIC_UNAVAILABLE'
/** The code of jobs for which their queue or group has no room. The relay retries them by itself. */
export const QUEUE_FULL = 'QUEUE_FULL'

interface Claim {
  readonly result: boolean
  readonly first: string | null
  readonly last: string | null
  /** The marked positions, separated by commas. */
  readonly free: string | null
  /** Includes the rows that were parked. */
  readonly count: string
  readonly snapshot: string
}

const EXPIRY = "clock_timestamp() + interval '5 seconds'"
/** A restore or a failover can bring back the epoch together with positions below the floor, so it ends the lease. */
const SERVER_START = 'extract(epoch FROM pg_postmaster_start_time())::text'
const IS_DECLARING = `starts_with(headers, '[["${TOPIC_CONFIG_HEADER}",')`
const BATCH_ROWS_MAX = 500
/** Rows with the same value keep their order. It is null for jobs without a batch, and for records without a key. */
const ORDER_KEY = `sha256(convert_to(topic || ' ', 'UTF8') || CASE WHEN queue IS NULL THEN key
  ELSE convert_to(substring(headers FROM '${toHeaderPattern(JOB_ID_HEADER)}'), 'UTF8') END)`
/** The constant stands for the message id and the framing of a record. */
const ROW_BYTES = '64 + coalesce(octet_length(key), 0) + coalesce(octet_length(value), 0) + octet_length(headers)'
/** The batch id is removed, because the rest of the batch may still be committed. */
const PARK = 'batch = NULL, is_parked = true'

export class Lease {
  /** Identifies the outbox in Kafka. */
  readonly name: string
  readonly #database: Database
  readonly #history: History
  readonly #isMine: string
  #floor: Floor = NO_FLOOR
  /** False if no row is parked. Only the owner of the lease parks rows. */
  #mayHaveParked = true
  #sweepAtMs = -Infinity

  private constructor(
    database: Database,
    history: History,
    { name, epoch, serverStart }: Record<'name' | 'epoch' | 'serverStart', string>
  ) {
    this.name = name
    this.#database = database
    this.#history = history
    this.#isMine = `EXISTS (SELECT FROM odradek_relay WHERE one AND epoch = '${epoch}' AND ${SERVER_START} = '${serverStart}')`
  }

  /** Resolves to undefined while another relay has the lease. An epoch is random, so a restore cannot repeat it. */
  static async acquire(database: Database, history: History): Promise<Lease | undefined> {
    const epoch = randomId(database.world)
    const [[relay]] = await runScript<[{ result: boolean; version: number; name: string; start: string }[]]>(
      database,
      transaction(
        `UPDATE odradek_relay SET epoch = '${epoch}', until = ${EXPIRY}
         WHERE one AND until <= clock_timestamp() AND version = ${SCHEMA_VERSION}`,
        `SELECT epoch = '${epoch}' AS result, version, name, ${SERVER_START} AS start FROM odradek_relay WHERE one`
      )
    )
    if (relay?.version !== SCHEMA_VERSION) throw schemaError(relay?.version)
    return relay.result
      ? new Lease(database, history, { name: relay.name, epoch, serverStart: relay.start })
      : undefined
  }

  /** Resolves to false if the lease is lost, or if a row lies below the floor, as after a restart of the sequence. */
  async renew(): Promise<boolean> {
    const { clock } = this.#database.world
    const isSweeping = clock.monotonicMs() >= this.#sweepAtMs
    const sweep = `AND NOT EXISTS (SELECT FROM odradek_outbox WHERE NOT is_parked AND position <= ${searchStart(this.#floor)})`
    const renew = `UPDATE odradek_relay SET until = ${EXPIRY} WHERE one AND ${this.#isMine} ${isSweeping ? sweep : ''}
      RETURNING ${SCAN_MS} AS result`
    const [[row]] = await runScript<[{ result: string }[]]>(this.#database, lockedTransaction(renew))
    if (isSweeping && row !== undefined) this.#sweepAtMs = clock.monotonicMs() + scanPauseMs(row.result)
    return row !== undefined
  }

  async release(sent: Batch | undefined): Promise<void> {
    const release = `UPDATE odradek_relay SET epoch = NULL, until = now() WHERE one AND ${this.#isMine}`
    await runScript(this.#database, lockedTransaction(...this.#deleteSent(sent), release))
  }

  /**
   * Deletes the rows of the batch that Kafka has committed last. Resolves to the topics that rows are waiting for, or to
   * undefined if the lease is lost.
   */
  async recover(batchId: string | undefined): Promise<BlockedTopic[] | undefined> {
    const [[mine], blocked] = await runScript<[{ result: boolean; hasParked: boolean }[], BlockedTopic[]]>(
      this.#database,
      lockedTransaction(
        `DELETE FROM odradek_outbox WHERE NOT is_parked AND batch::text = ${literal(batchId ?? '')} AND ${this.#isMine}`,
        `SELECT ${this.#isMine} AS result, EXISTS (SELECT FROM odradek_outbox WHERE is_parked) AS "hasParked"`,
        `SELECT 1 AS result, topic, min(queue) AS queue, error_code AS code, min(error) AS message,
           min(headers) FILTER (WHERE ${IS_DECLARING}) AS headers FROM odradek_outbox
         WHERE is_parked AND error_code = '${TOPIC_UNAVAILABLE}' GROUP BY topic, error_code`
      )
    )
    this.#mayHaveParked = mine.hasParked
    return mine.result ? blocked : undefined
  }

  /** For each topic that rows are waiting for, the stored headers of the latest row with the config of its `topic()`. */
  async findDeclarations(): Promise<Map<string, string>> {
    const select = `SELECT 1 AS result, topic, headers FROM odradek_outbox WHERE is_parked AND position IN (
      SELECT max(position) FROM odradek_outbox WHERE is_parked AND error_code = '${TOPIC_UNAVAILABLE}' AND ${IS_DECLARING}
      GROUP BY topic)`
    const [rows] = await runScript<[{ topic: string; headers: string }[]]>(this.#database, transaction(select))
    return new Map(rows.map(({ topic, headers }) => [topic, headers]))
  }

  get mayHaveParked(): boolean {
    return this.#mayHaveParked
  }

  /** Unlike `claim`, it writes nothing. It is also true if the search must go back, which only a claim records. */
  async hasRows(): Promise<boolean> {
    const check = `SELECT 1 AS result WHERE ${searchStart(this.#floor)} < ${this.#floor.position}
      OR (SELECT true ${this.#unsent} LIMIT 1)`
    const [rows] = await runScript(this.#database, transaction(check))
    return rows.length > 0
  }

  /**
   * Deletes the batch that was sent, and gives the next rows a new batch id. It parks those of blocked topics, and those
   * that follow a parked row of their key. Resolves to undefined if the lease is lost.
   */
  async claim(sent: Batch | undefined, bytesMax: number, blocked: readonly BlockedTopic[]): Promise<Batch | undefined> {
    const { id, statements, onClaimed } = this.#history.nextBatch(this.#isMine)
    this.#mayHaveParked ||= blocked.length > 0
    const isTaken = (list: string): string => `NOT is_parked AND position = ANY ((SELECT ${list} FROM taken)::bigint[])
      AND position BETWEEN (SELECT first FROM taken) AND (SELECT last FROM taken)`
    const messages = literal(JSON.stringify(Object.fromEntries(blocked.map(({ topic, message }) => [topic, message]))))
    const blockage = `((SELECT ${messages}::jsonb) ->> topic)`
    const park = `, parked AS (
        UPDATE odradek_outbox SET ${PARK}, parked_key = ${ORDER_KEY}, error = ${blockage},
          error_code = CASE WHEN ${blockage} IS NOT NULL THEN '${TOPIC_UNAVAILABLE}' END WHERE ${isTaken('held')})`
    const mark = `WITH taken AS (
        SELECT min(position) AS first, max(position) AS last, count(*),
          array_agg(position) FILTER (WHERE NOT is_held) AS free, array_agg(position) FILTER (WHERE is_held) AS held
        FROM (
          SELECT position, is_held, sum(CASE WHEN is_held THEN 0 ELSE bytes END)
            OVER (ORDER BY position ROWS UNBOUNDED PRECEDING EXCLUDE CURRENT ROW) AS bytes_before
          FROM (${this.#selectNext(blockage)}) c
        ) measured WHERE coalesce(bytes_before, 0) < ${bytesMax} AND ${this.#isMine}
      ), marked AS (
        UPDATE odradek_outbox SET batch = '${id}' WHERE ${isTaken('free')}
      ) ${this.#mayHaveParked ? park : ''}
      SELECT ${this.#isMine} AS result, first::text, last::text, count::text, array_to_string(free, ',') AS free,
        pg_current_snapshot()::text AS snapshot FROM taken`
    const [[claim]] = await runScript<[Claim[]]>(
      this.#database,
      lockedTransaction(...this.#deleteSent(sent), ...statements, mark)
    )
    if (!claim.result) return undefined
    onClaimed()

    const { first, last, free, count, snapshot } = claim
    const found = first === null || last === null ? undefined : { first: BigInt(first), last: BigInt(last) }
    this.#floor = moveFloor(this.#floor, { runningIds: snapshot.split(':')[2].match(/\d+/g) ?? [], found })
    const rows = free === null ? [] : await this.#read(free.split(',').sort(comparePositions))
    const isFull = Number(count) === BATCH_ROWS_MAX || rows.reduce((sum, row) => sum + row.bytes, 0) >= bytesMax
    return { id, rows, isBusy: found !== undefined, isFull }
  }

  /**
   * Parks rows of the current batch; those without a refusal are held. Resolves to false if the lease is lost. The rows
   * then keep their batch id, so the rest of that batch must not be committed.
   */
  async park(rows: ReadonlyMap<Row, Refusal | undefined>): Promise<boolean> {
    this.#mayHaveParked = true
    const errors = Object.fromEntries(
      [...rows].map(([row, refusal]) => [row.positionText, refusal && [refusal.code, toStorable(refusal.message)]])
    )
    const error = `(SELECT ${literal(JSON.stringify(errors))}::jsonb) -> position::text`
    const keyless = listPositions([...rows.keys()].filter((row) => row.isDelayed && rows.get(row) !== undefined))
    const park = `UPDATE odradek_outbox SET ${PARK}, error_code = ${error} ->> 0, error = ${error} ->> 1,
        parked_key = CASE WHEN position <> ALL ('{${keyless.join()}}'::bigint[]) THEN ${ORDER_KEY} END
      WHERE ${isAmong(listPositions([...rows.keys()]))} AND ${this.#isMine}`
    const script = lockedTransaction(park, `SELECT ${this.#isMine} AS result`)
    const [[mine]] = await runScript<[{ result: boolean }[]]>(this.#database, script)
    return mine.result
  }

  /** The next unsent rows. Each key is looked up once, because its index keeps the entries of released rows. */
  #selectNext(blockage: string): string {
    const next = `${ROW_BYTES} AS bytes ${this.#unsent} LIMIT ${BATCH_ROWS_MAX}`
    if (!this.#mayHaveParked) return `SELECT position, false AS is_held, ${next}`

    return `SELECT position, bytes,
        is_blocked OR coalesce(min(first_parked) OVER (PARTITION BY order_key) < position, false) AS is_held
      FROM (
        SELECT *, CASE WHEN row_number() OVER (PARTITION BY order_key) = 1 THEN
          (SELECT position FROM odradek_outbox WHERE parked_key = n.order_key ORDER BY position LIMIT 1) END AS first_parked
        FROM (SELECT position, ${ORDER_KEY} AS order_key, ${blockage} IS NOT NULL AS is_blocked, ${next}) n
      ) keyed`
  }

  /** The rows are read after the commit, because the server keeps its locks while a frozen client reads no results. */
  async #read(positions: readonly string[]): Promise<Row[]> {
    const read = `SELECT ${ROW_BYTES} AS result, position::text AS "positionText", id, topic, queue, partition, headers,
        ${KEY_AND_VALUE}, time_ms::text AS "timeMs",
        ceil(delay_ms - 1000 * extract(epoch FROM clock_timestamp() - created_at))::text AS "delayMs"
      FROM odradek_outbox WHERE ${isAmong(positions)}`
    const [rows] = await runScript<[(Encoded<Row> & { result: number })[]]>(this.#database, transaction(read))
    // With ORDER BY, PostgreSQL before version 17 would scan the whole index.
    rows.sort((a, b) => comparePositions(a.positionText, b.positionText))
    const nowMs = this.#database.world.clock.now()
    return rows.map((row) => ({
      ...row,
      key: decodeBytes(row.key),
      value: decodeBytes(row.value),
      bytes: Number(row.result),
      isDelayed: row.queue === null && hasFutureDelivery(row.headers, nowMs)
    }))
  }

  get #unsent(): string {
    return `FROM odradek_outbox WHERE NOT is_parked AND position > ${searchStart(this.#floor)} ORDER BY position`
  }

  #deleteSent(sent: Batch | undefined): string[] {
    if (sent === undefined || sent.rows.length === 0) return []
    const isSent = `${isAmong(listPositions(sent.rows))} AND batch = '${sent.id}'`
    return [`DELETE FROM odradek_outbox WHERE ${isSent} AND ${this.#isMine}`]
  }
}

const listPositions = (rows: readonly Row[]): string[] => rows.map((row) => row.positionText)
const comparePositions = (a: string, b: string): number => Number(BigInt(a) - BigInt(b))
const toStorable = (text: string): string => text.toWellFormed().replaceAll('\0', '')

/** The positions are in ascending order. With stale statistics, the planner uses only their range to search the index. */
function isAmong(positions: readonly string[]): string {
  return `NOT is_parked AND position = ANY ('{${positions.join()}}'::bigint[])
    AND position BETWEEN ${positions[0]} AND ${positions.at(-1)}`
}
