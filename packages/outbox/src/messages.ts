// `send` and `add`: checks and serializes a message as a producer or queue does, and inserts its bytes in the caller's
// transaction. The relay therefore needs no serde, and an invalid message fails before the transaction commits.
import { QUEUE_OPTIONS } from '@odradek/base'
import {
  type JobOptions,
  json,
  type ProducerInterceptor,
  type ProducerOptions,
  type ProducerRecord,
  type QueueOptions,
  type RecordMetadata,
  type TopicLike,
  topic
} from '@odradek/client'
import {
  checkInterceptors,
  copyBytes,
  createRecordPreparer,
  Interceptors,
  invalidConfig,
  jobHints,
  queueLayout,
  type RecordPreparer,
  requireOptions,
  toDueTime,
  toHeaders,
  toRecord
} from '@odradek/client/internal'
import type { World } from '@odradek/world'
import { type Transaction, toQuery } from './adapters.ts'
import { type Database, randomId } from './database.ts'
import { CHANNEL, explainSchemaError, MESSAGE_ID_HEADER } from './schema.ts'
import type { Tables } from './tables.ts'

export type OutboxJobOptions = Pick<JobOptions, 'key' | 'headers' | 'delayMs' | 'at'>

type AnyTopic = TopicLike<unknown, unknown>
type AnyRecord = ProducerRecord<unknown, unknown>
type Bytes = Uint8Array | string | null

interface JobColumns {
  readonly queue: string
  readonly atMs: number | undefined
  readonly delayMs: number | undefined
}

interface WriterOptions {
  readonly producer: ProducerOptions
  readonly interceptorClasses: readonly ProducerInterceptor[] | undefined
  readonly notify: boolean
}

/**
 * Commits with NOTIFY run one at a time. So only a message after a pause this long has one, and the relay polls
 * frequently for this long after each batch.
 */
export const NOTIFY_PAUSE_MS = 20

/** The condition gives the transaction its id before the row gets its position, on which floor.ts relies. */
const INSERT = `INSERT INTO odradek_outbox (id, topic, queue, partition, key, value, headers, time_ms, delay_ms)
SELECT $1::uuid, $2::text, $3::text, $4::integer, $5::bytea, $6::bytea, $7::text, $8::bigint, $9::bigint
WHERE pg_current_xact_id() IS NOT NULL`
const INSERT_AND_NOTIFY = `WITH added AS (${INSERT}) SELECT 1 AS one FROM pg_notify('${CHANNEL}', '')`

export class MessageWriter {
  readonly #world: World
  readonly #tables: Tables
  readonly #preparer: RecordPreparer
  readonly #interceptors: Interceptors
  readonly #notifies: boolean
  /** For a transaction in which a message had to wait for its schema id: when its latest message may be inserted. */
  readonly #turns = new WeakMap<object, Promise<unknown>>()
  #insertedAtMs = -Infinity

  constructor({ world, tables }: Database, { producer, interceptorClasses, notify }: WriterOptions) {
    this.#world = world
    this.#tables = tables
    this.#preparer = createRecordPreparer(producer, world)
    this.#interceptors = new Interceptors(checkInterceptors(interceptorClasses), world.logger)
    this.#notifies = notify
  }

  async send(tx: Transaction, target: AnyTopic, record: AnyRecord): Promise<string> {
    const id = randomId(this.#world)
    // The producer's own check explains a missing topic or record.
    if (!target || record?.value === undefined) this.#preparer.prepare(target, record)
    await this.#interceptors.around(target, record, (to, changed) => this.#insert(tx, id, to, changed))
    return id
  }

  async add(tx: Transaction, queue: { readonly name: string }, value: unknown, options: OutboxJobOptions) {
    const settings: QueueOptions | undefined = Object(queue)[Symbol.for(QUEUE_OPTIONS)]
    if (settings === undefined) throw invalidConfig('store.add() takes a queue from kafka.queue()')
    const { id: jobId, ifPending }: JobOptions = options ?? {}
    if (jobId !== undefined || ifPending !== undefined) {
      throw invalidConfig('A job with an id cannot be added through the outbox, because the relay uses transactions')
    }
    requireOptions('store.add()', options, { key: true, headers: true, delayMs: true, at: true }, jobHints)

    const nowMs = this.#world.clock.now()
    const due = toDueTime(options, nowMs)
    const columns = {
      queue: encodeQueue(queue.name, settings),
      atMs: due?.isRelative === false ? due.ms : undefined,
      delayMs: due?.isRelative ? Math.ceil(due.ms - nowMs) : undefined
    }

    const id = randomId(this.#world)
    const name = queueLayout(queue.name).topic
    const interceptors = new Interceptors(checkInterceptors(settings.interceptorClasses), this.#world.logger)
    await interceptors.around(name, { key: options.key, value, headers: options.headers }, (_, job) => {
      const record = toRecord(job as AnyRecord & OutboxJobOptions, settings.value ?? json(), name)
      return this.#insert(tx, id, topic(name), record, columns)
    })
    return id
  }

  async #insert(
    tx: Transaction,
    id: string,
    to: AnyTopic,
    given: AnyRecord,
    job?: JobColumns
  ): Promise<RecordMetadata> {
    const query = toQuery(tx)

    // A forwarded record has the id of the message that it came from.
    const own = toHeaders(given.headers)?.filter(({ key }) => key !== MESSAGE_ID_HEADER) ?? []
    const record = this.#preparer.prepare(to, { ...given, headers: [...own, { key: MESSAGE_ID_HEADER, value: id }] })
    const { name } = topic(record.topic)
    const { partition, timestamp } = record
    const headers = JSON.stringify(own.map(({ key, value }) => [key, toBuffer(value)?.toString('base64') ?? null]))
    // The caller may reuse its buffers while the statement waits.
    const parts = [copyBytes(record.key), copyBytes(record.value)]
    if (record.whenFinal !== undefined || this.#turns.has(tx)) await this.#takeTurn(tx, record.whenFinal)

    const bytes = [...parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)), headers]
    const times = [job === undefined ? timestamp : job.atMs, job?.delayMs].map((ms) => ms?.toString() ?? null)

    const nowMs = this.#world.clock.monotonicMs()
    const text = this.#notifies && nowMs - this.#insertedAtMs >= NOTIFY_PAUSE_MS ? INSERT_AND_NOTIFY : INSERT
    this.#insertedAtMs = nowMs
    try {
      await this.#tables.locate(query)
      await query(this.#tables.qualify(text), [id, name, job?.queue ?? null, partition ?? null, ...bytes, ...times])
    } catch (error) {
      throw explainSchemaError(error)
    }
    return { topic: name, partition: partition ?? -1, offset: -1, timestamp }
  }

  /** Waits for the message's schema id, and keeps the order of the calls in a transaction. */
  #takeTurn(tx: object, whenFinal: Promise<unknown> | undefined): Promise<unknown> {
    const turn = Promise.resolve(this.#turns.get(tx)).then(() => whenFinal)
    this.#turns.set(
      tx,
      turn.catch(() => {})
    )
    return turn
  }
}

function toBuffer(bytes: Bytes): Buffer | null {
  return bytes === null ? null : Buffer.from(bytes)
}

export function decodeHeaders(text: string): { key: string; value: Buffer | null }[] {
  const pairs: [string, string | null][] = JSON.parse(text)
  return pairs.map(([key, value]) => ({ key, value: value === null ? null : Buffer.from(value, 'base64') }))
}

/** The relay may be the first to use a queue, and may run in a process that lacks its definition. */
function encodeQueue(name: string, { partitions, replicationFactor, failedRetentionMs, limits }: QueueOptions): string {
  return JSON.stringify({ name, partitions, replicationFactor, failedRetentionMs, limits })
}

export function decodeQueue(text: string): { readonly name: string } & Omit<QueueOptions, 'value'> {
  const queue = JSON.parse(text)
  // JSON writes Infinity as null.
  return queue.failedRetentionMs === null ? { ...queue, failedRetentionMs: Infinity } : queue
}
