// `send`, `add` and `addMany`: checks and serializes a message as a producer or queue does, and inserts its bytes in the caller's
// transaction. The relay therefore needs no serde, and an invalid message fails before the transaction commits.

import { QUEUE_OPTIONS } from '@odradek/base'
import {
  json,
  type ProducerInterceptor,
  type ProducerOptions,
  type ProducerRecord,
  type RecordMetadata,
  type TopicCreation,
  type TopicLike,
  topic
} from '@odradek/client'
import {
  checkInterceptors,
  copyBytes,
  createRecordPreparer,
  Interceptors,
  invalidConfig,
  type RecordPreparer,
  readList,
  requireNames,
  toHeaders
} from '@odradek/client/internal'
import { DELIVER_AT_HEADER, JOB_COMMAND_HEADER, JOB_ID_HEADER, parseDeliverAt, toBatchKey } from '@odradek/protocol'
import type { JobOptions, QueueOptions } from '@odradek/queue'
import {
  CALL_ID,
  checkOrder,
  createCallIds,
  isOrdered,
  jobHints,
  queueLayout,
  toDueTime,
  toRecord
} from '@odradek/queue/internal'
import type { World } from '@odradek/world'
import { type Transaction, toQuery } from './adapters.ts'
import { type Database, randomId } from './database.ts'
import { Inserter, type NewRow } from './inserts.ts'
import { MESSAGE_ID_HEADER, TOPIC_CONFIG_HEADER } from './schema.ts'

export type OutboxJobOptions = Pick<
  JobOptions,
  'key' | 'headers' | 'delayMs' | 'at' | 'priority' | 'group' | 'batch' | 'isLast'
>

export interface OutboxJob<In> extends OutboxJobOptions {
  readonly value: In
}

type AnyTopic = TopicLike<unknown, unknown>
type AnyRecord = ProducerRecord<unknown, unknown>
type Bytes = Uint8Array | string | null

interface JobColumns {
  readonly queue: string
  readonly atMs: number | undefined
  readonly delayMs: number | undefined
}

interface Message extends NewRow {
  readonly metadata: RecordMetadata
  readonly isLast?: boolean | undefined
}

/** A message before its interceptors have run. */
interface Draft {
  readonly record: AnyRecord
  prepare(to: AnyTopic, changed: AnyRecord): Message
}

interface WriterOptions {
  readonly producer: ProducerOptions
  readonly interceptorClasses: readonly ProducerInterceptor[] | undefined
  readonly notify: boolean
}

const JOB_NAMES = {
  key: true,
  headers: true,
  delayMs: true,
  at: true,
  priority: true,
  group: true,
  batch: true,
  isLast: true
} as const

export class MessageWriter {
  readonly #world: World
  readonly #preparer: RecordPreparer
  readonly #interceptors: Interceptors
  readonly #inserter: Inserter

  constructor(database: Database, { producer, interceptorClasses, notify }: WriterOptions) {
    const { world } = database
    this.#world = world
    this.#preparer = createRecordPreparer(producer, world)
    this.#interceptors = new Interceptors(checkInterceptors(interceptorClasses), world.logger)
    this.#inserter = new Inserter(database, notify)
  }

  async send(tx: Transaction, target: AnyTopic, record: AnyRecord): Promise<string> {
    // The producer's own check explains a missing topic or record.
    if (!target || record?.value === undefined) this.#preparer.prepare(target, record)
    const draft: Draft = { record, prepare: (to, changed) => this.#prepare(to, changed) }
    const [id] = await this.#write(tx, this.#interceptors, target, [draft])
    return id
  }

  async add(tx: Transaction, queue: { readonly name: string }, value: unknown, options: OutboxJobOptions) {
    checkJob('store.add()', options, JOB_NAMES)
    const [id] = await this.#addJobs(tx, queue, [{ ...options, value }])
    return id
  }

  async addMany(tx: Transaction, queue: { readonly name: string }, given: Iterable<OutboxJob<unknown>>) {
    const jobs = readList('store.addMany', given)
    for (const job of jobs) checkJob('A job of store.addMany()', job, { ...JOB_NAMES, value: true })
    return this.#addJobs(tx, queue, jobs)
  }

  #addJobs(tx: Transaction, queue: { readonly name: string }, jobs: readonly OutboxJob<unknown>[]): Promise<string[]> {
    const settings: QueueOptions | undefined = Object(queue)[Symbol.for(QUEUE_OPTIONS)]
    if (settings === undefined) throw invalidConfig('store.add() and store.addMany() take a queue from kafka.queue()')

    const nowMs = this.#world.clock.now()
    const name = queueLayout(queue.name).topic
    const definition = encodeQueue(queue.name, settings)
    const serde = settings.value ?? json()
    const findCallId = createCallIds(this.#world)
    const drafts = jobs.map((job): Draft => {
      const due = toDueTime(job, nowMs)
      const columns = {
        queue: definition,
        atMs: due?.isRelative === false ? due.ms : undefined,
        delayMs: due?.isRelative ? Math.ceil(due.ms - nowMs) : undefined
      }
      return {
        record: { key: job.key, value: job.value, headers: job.headers },
        prepare: (_, changed) => {
          const record = toRecord(changed as AnyRecord & OutboxJobOptions, serde, name)
          const headers = [...(record.headers ?? []), ...encodeOrder(job, findCallId(job))]
          return { ...this.#prepare(topic(name), { ...record, headers }, columns), isLast: job.isLast }
        }
      }
    })
    const interceptors = new Interceptors(checkInterceptors(settings.interceptorClasses), this.#world.logger)
    return this.#write(tx, interceptors, name, drafts)
  }

  /** Inserts nothing if one message is invalid. The interceptors of the others then get its error. */
  async #write(tx: Transaction, interceptors: Interceptors, target: AnyTopic, drafts: readonly Draft[]) {
    const query = toQuery(tx)
    const messages: Message[] = []
    const inserted = Promise.withResolvers<unknown>()
    const outcomes = Promise.all(
      drafts.map(({ record, prepare }) =>
        interceptors.around(target, record, (to, changed) => {
          const message = prepare(to, changed)
          messages.push(message)
          return inserted.promise.then(() => message.metadata)
        })
      )
    )
    // The relay may split a batch, so its last jobs follow the others.
    const rows = messages.toSorted((a, b) => Number(a.isLast ?? false) - Number(b.isLast ?? false))
    inserted.resolve(messages.length < drafts.length ? outcomes : this.#inserter.insert(tx, query, rows))
    await Promise.all([outcomes, inserted.promise])
    return messages.map(({ id }) => id)
  }

  #prepare(to: AnyTopic, given: AnyRecord, job?: JobColumns): Message {
    const id = randomId(this.#world)
    // A forwarded record has the id of the message that it came from.
    const own =
      toHeaders(given.headers)?.filter(({ key }) => key !== MESSAGE_ID_HEADER && key !== TOPIC_CONFIG_HEADER) ?? []
    const record = this.#preparer.prepare(to, { ...given, headers: [...own, { key: MESSAGE_ID_HEADER, value: id }] })
    const { name } = topic(record.topic)
    const { partition, timestamp, whenFinal, topicConfig = {} } = record
    const declared = Object.keys(topicConfig).length === 0 ? [] : [encodeTopicConfig(topicConfig)]
    const headers = JSON.stringify(
      [...declared, ...own].map(({ key, value }) => [key, toBuffer(value)?.toString('base64') ?? null])
    )
    // The caller may reuse its buffers while the statement waits.
    const [key, value] = [record.key, record.value]
      .map((part) => copyBytes(part))
      .map((part) => (typeof part === 'string' ? Buffer.from(part) : part))
    const times = [job === undefined ? timestamp : job.atMs, job?.delayMs].map((ms) => ms?.toString() ?? null)
    return {
      id,
      values: [id, name, job?.queue ?? null, partition ?? null, key, value, headers, ...times],
      bytes: (key?.length ?? 0) + (value?.length ?? 0) + headers.length,
      whenFinal,
      metadata: { topic: name, partition: partition ?? -1, offset: -1, timestamp }
    }
  }
}

function checkJob(call: string, job: OutboxJobOptions, names: Record<string, true>): void {
  const { id, ifPending }: JobOptions = job ?? {}
  if (id !== undefined || ifPending !== undefined) {
    throw invalidConfig('A job with an id cannot be added through the outbox, because the relay uses transactions')
  }
  requireNames(call, job, names, jobHints)
  checkOrder(job)
}

/** No job can have these headers of its own. An earlier relay therefore parks the row, and does not ignore them. */
function encodeOrder(job: OutboxJobOptions, callId: string | undefined): { key: string; value: string }[] {
  const { priority, group, batch } = job
  if (!isOrdered(job)) return []

  const value = JSON.stringify({ priority, group, batch, isLast: job.isLast || undefined, callId })
  const order = { key: JOB_COMMAND_HEADER, value }
  return batch === undefined ? [order] : [order, { key: JOB_ID_HEADER, value: toBatchKey({ group, batch }) }]
}

/** The same for all jobs of a batch, and undefined for other rows. */
export function findStoredBatch(headers: string): string | undefined {
  return new RegExp(toHeaderPattern(JOB_ID_HEADER)).exec(headers)?.[1]
}

/** True if the stored headers have a `deliverAt` after `nowMs`. */
export function hasFutureDelivery(headers: string, nowMs: number): boolean {
  if (!headers.includes(`["${DELIVER_AT_HEADER}",`)) return false
  const time = parseDeliverAt(decodeHeaders(headers).findLast(({ key }) => key === DELIVER_AT_HEADER)?.value ?? null)
  return 'ms' in time && time.ms > nowMs
}

/** Captures the value of a stored header, as base64. It works in JavaScript and in SQL. */
export function toHeaderPattern(name: string): string {
  return `[[]"${name.replaceAll('.', '[.]')}","([^"]*)"`
}

/** Separates the priority, the group and the batch of a job from its headers. */
export function decodeOrder<Header extends { key: string; value: Bytes }>(
  stored: readonly Header[]
): Pick<JobOptions, 'priority' | 'group' | 'batch' | 'isLast'> & { headers: Header[] } {
  const order = stored.find(({ key }) => key === JOB_COMMAND_HEADER)
  const { callId, ...options } = order === undefined ? {} : JSON.parse(String(order.value))
  return {
    ...options,
    [CALL_ID]: callId,
    headers: stored.filter((header) => header !== order && header.key !== JOB_ID_HEADER)
  }
}

function toBuffer(bytes: Bytes): Buffer | null {
  return bytes === null ? null : Buffer.from(bytes)
}

function encodeTopicConfig(config: TopicCreation): { key: string; value: string } {
  const toPlain = (_: string, value: unknown) => {
    // JSON would turn Infinity and NaN into null, which stands for the brokers' default.
    if (typeof value === 'bigint' || (typeof value === 'number' && !Number.isFinite(value))) return String(value)
    return value instanceof Map ? Object.fromEntries(value) : value
  }
  return { key: TOPIC_CONFIG_HEADER, value: JSON.stringify(config, toPlain) }
}

/** Returns the config of the `topic()` with which the message was stored, if that had one. */
export function decodeTopicConfig(headers: string | null): TopicCreation | undefined {
  if (!headers?.startsWith(`[["${TOPIC_CONFIG_HEADER}",`)) return undefined
  return JSON.parse(String(decodeStoredHeaders(headers)[0].value))
}

/** Returns the headers of the message itself. */
export function decodeHeaders(text: string): { key: string; value: Buffer | null }[] {
  return decodeStoredHeaders(text).filter(({ key }) => key !== TOPIC_CONFIG_HEADER)
}

function decodeStoredHeaders(text: string): { key: string; value: Buffer | null }[] {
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
