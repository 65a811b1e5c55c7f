// Lists, retries and discards the rows that Kafka has refused. Any instance may do so, without the lease.
import { invalidConfig, requireNames } from '@odradek/client/internal'
import { JOB_COMMAND_HEADER } from '@odradek/protocol'
import { type Database, literal, lockedTransaction, runScript, transaction } from './database.ts'
import { QUEUE_FULL, TOPIC_UNAVAILABLE } from './lease.ts'
import { decodeHeaders, toHeaderPattern } from './messages.ts'
import { decodeBytes, type Encoded, KEY_AND_VALUE } from './scans.ts'

export interface RefusedMessage {
  /** The message id, which `send` or `add` has returned. */
  readonly id: string
  /** For a job, the topic of its queue. */
  readonly topic: string
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
  readonly createdAt: Date
  readonly error: { readonly code: string; readonly message: string }
}

export interface ListRefusedOptions {
  /** The maximum number of messages to list, up to 1,000. Default 100. */
  readonly limit?: number
  /** The number of messages to skip. Default 0. */
  readonly offset?: number
}

/** All refused messages, or those with these ids. */
export type RefusedSelection = 'all' | readonly string[]

type Listed = Encoded<Pick<RefusedMessage, 'id' | 'topic'>> & Record<'headers' | 'ms' | 'code' | 'error', string>

const IS_REFUSED = 'is_parked AND error_code IS NOT NULL'
/** The rows are older than all others, so each of them delays the other messages. */
const FULL_ROWS_AT_ONCE = 2000
const UNPARK = 'UPDATE odradek_outbox SET is_parked = false, parked_key = NULL, error_code = NULL, error = NULL'
const IS_LAST_JOB = `CASE WHEN queue IS NOT NULL THEN position('"isLast":true' IN convert_from(decode(
  substring(headers FROM '${toHeaderPattern(JOB_COMMAND_HEADER)}'), 'base64'), 'UTF8')) > 0 END`
const INCOMPLETE = 'A job of this batch was discarded, so its last job was not added. Retry it to run it regardless'

export async function listRefused(database: Database, options: ListRefusedOptions): Promise<RefusedMessage[]> {
  requireNames('listRefused()', options, { limit: true, offset: true })
  const { limit = 100, offset = 0 } = options
  if (!(Number.isInteger(limit) && limit >= 1 && limit <= 1000 && Number.isSafeInteger(offset) && offset >= 0)) {
    throw invalidConfig('listRefused() takes a limit from 1 to 1,000 and an offset of at least 0')
  }

  const list = `SELECT 1 AS result, id, topic, ${KEY_AND_VALUE}, headers, (1000 * extract(epoch FROM created_at))::text AS ms,
    error_code AS code, error FROM odradek_outbox WHERE ${IS_REFUSED} ORDER BY position LIMIT ${limit} OFFSET ${offset}`
  const [rows] = await runScript<[Listed[]]>(database, transaction(list))
  return rows.map(({ id, topic, key, value, headers, ms, code, error }) => ({
    id,
    topic,
    key: decodeBytes(key),
    value: decodeBytes(value),
    headers: decodeHeaders(headers),
    createdAt: new Date(Number(ms)),
    error: { code, message: error }
  }))
}

export async function retryRefused(database: Database, selection: RefusedSelection): Promise<number> {
  return resolve(database, `${UNPARK} WHERE ${isSelected(selection)}`)
}

/** The last job of a batch that loses a job becomes a refused message itself, so that it does not run unasked. */
export async function discardRefused(database: Database, selection: RefusedSelection): Promise<number> {
  const refuseLastJobs = `UPDATE odradek_outbox SET error_code = 'BATCH_INCOMPLETE', error = '${INCOMPLETE}'
    WHERE is_parked AND error_code IS NULL AND ${IS_LAST_JOB}
      AND parked_key IN (SELECT parked_key FROM changed)`
  return resolve(database, `DELETE FROM odradek_outbox WHERE ${isSelected(selection)}`, refuseLastJobs)
}

export async function retryTopic(database: Database, topic: string): Promise<void> {
  await resolve(
    database,
    `${UNPARK} WHERE is_parked AND error_code = '${TOPIC_UNAVAILABLE}' AND topic = ${literal(topic)}`
  )
}

/** Retries the oldest jobs for which there was no room, and resolves to their number. */
export function retryFullQueues(database: Database): Promise<number> {
  const oldest = `SELECT position FROM odradek_outbox WHERE is_parked AND error_code = '${QUEUE_FULL}'
    ORDER BY position LIMIT ${FULL_ROWS_AT_ONCE}`
  return resolve(database, `${UNPARK} WHERE is_parked AND position IN (${oldest})`)
}

function isSelected(selection: RefusedSelection): string {
  if (selection === 'all') return IS_REFUSED
  const isId = (id: unknown) => typeof id === 'string' && /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/.test(id)
  if (!Array.isArray(selection) || !selection.every(isId)) throw invalidConfig("Pass 'all', or a list of message ids")
  return `${IS_REFUSED} AND id = ANY ('{${selection.join()}}'::uuid[])`
}

/**
 * Also releases the rows that are held behind others; the relay parks those again that must still wait. It ends the
 * lease, because the relay's search has passed these positions, and would let newer rows overtake them.
 */
async function resolve(database: Database, change: string, refuse?: string): Promise<number> {
  const refused = refuse === undefined ? 'SELECT 0::bigint AS position WHERE false' : `${refuse} RETURNING position`
  const script = `WITH changed AS (${change} RETURNING parked_key), refused AS (${refused}),
    released AS (${UNPARK} WHERE is_parked AND error_code IS NULL AND EXISTS (TABLE changed)
      AND position NOT IN (TABLE refused)),
    ended AS (UPDATE odradek_relay SET epoch = NULL, until = now() WHERE one AND EXISTS (TABLE changed))
    SELECT count(*)::text AS result FROM changed`
  const [[{ result }]] = await runScript<[{ result: string }[]]>(database, lockedTransaction(script))
  return Number(result)
}
