// The relay's side in Kafka. A transaction writes the rows of a batch, and commits the batch id as offset metadata. So
// Kafka knows whether a batch was sent, whatever became of the relay.
import { type Admin, buffer, type Producer, type ProducerOptions, type Transaction, topic } from '@odradek/client'
import {
  listDeniedTopics,
  mergeOptions,
  type ProducerBatch,
  producerConfigDefinitions,
  requireTopicPermission,
  SHARING
} from '@odradek/client/internal'
import { ErrorCode, OUTBOX_TOPIC, parseJobRefusal } from '@odradek/protocol'
import type { Kafka, Queue } from '@odradek/queue'
import { hasErrorCode } from '@odradek/queue/internal'
import { type Batch, type BlockedTopic, QUEUE_FULL, type Refusal, type Row, TOPIC_UNAVAILABLE } from './lease.ts'
import { decodeHeaders, decodeOrder, decodeQueue, decodeTopicConfig } from './messages.ts'
import { MESSAGE_ID_HEADER } from './schema.ts'
import type { Rejection } from './screening.ts'

type Target = Pick<BlockedTopic, 'topic' | 'queue' | 'headers'>

/** A relay that cannot reach the brokers gives up its lease after this time. A missing topic delays the others as long. */
export const CALL_TIMEOUT_MS = 5000
const DEFAULTS = { lingerMs: 0, maxBlockMs: CALL_TIMEOUT_MS, requestTimeoutMs: 10_000, deliveryTimeoutMs: 15_000 }
const QUEUES_MAX = 1000
const END_OF_TRIAL = new Error('A trial is never committed')

/** For a large row under a quota or over a slow link. */
function patientDefaults(patienceMs: number) {
  const transactionTimeoutMs = patienceMs + 5000
  return { ...DEFAULTS, requestTimeoutMs: patienceMs - 5000, deliveryTimeoutMs: patienceMs, transactionTimeoutMs }
}

/** True for the errors that a row can cause, and that a retry does not fix. */
export function isRefusal(error: unknown): error is Error & { readonly code: string } {
  return hasErrorCode(
    error,
    ErrorCode.MESSAGE_TOO_LARGE,
    ErrorCode.RECORD_LIST_TOO_LARGE,
    ErrorCode.INVALID_RECORD,
    ErrorCode.INVALID_TIMESTAMP,
    ErrorCode.INVALID_TOPIC_EXCEPTION,
    ErrorCode.INVALID_CONFIG,
    ErrorCode.INVALID_PARTITIONS,
    ErrorCode.INVALID_REPLICATION_FACTOR,
    ErrorCode.POLICY_VIOLATION,
    ErrorCode.UNSUPPORTED_VERSION,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.GROUP_AUTHORIZATION_FAILED
  )
}

export interface PublisherHost {
  readonly kafka: Kafka
  readonly admin: Admin
  readonly producer: ProducerOptions
}

export class Publisher {
  readonly #kafka: Kafka
  readonly #admin: Admin
  /** Both the transactional id and the group id. */
  readonly #id: string
  readonly #producer: Producer
  readonly #queues = new Map<string, Queue<Buffer>>()
  /** For the offset commit and the end of a transaction, which wait while a quota throttles their connection. */
  readonly #call: { readonly timeoutMs: number }
  /** The messages of the current transaction that a broker has refused, by id. */
  readonly #verdicts = new Map<string, Refusal & { readonly isSizeLimit: boolean }>()

  constructor(host: PublisherHost, name: string, patienceMs: number | undefined) {
    this.#kafka = host.kafka
    this.#admin = host.admin
    this.#id = `${OUTBOX_TOPIC}-${name}`
    const given: Record<string, unknown> = { ...host.producer }
    const hasOwnTimeout = (given.deliveryTimeoutMs ?? given['delivery.timeout.ms']) !== undefined
    const defaults = patienceMs === undefined || hasOwnTimeout ? DEFAULTS : patientDefaults(patienceMs)
    const maxBlockMs = Number(given.maxBlockMs ?? given['max.block.ms'] ?? 0)
    this.#call = { timeoutMs: Math.max(defaults.deliveryTimeoutMs, maxBlockMs) }

    const settings = mergeOptions(producerConfigDefinitions, defaults, host.producer)
    this.#producer = host.kafka.producer(
      mergeOptions(producerConfigDefinitions, settings, { transactionalId: this.#id })
    )
    // The results of `send` do not distinguish a refused record from the others of its batch.
    const separate = (batch: ProducerBatch, error: Refusal): undefined => void this.#noteVerdicts(batch, error)
    Object.assign(this.#producer[SHARING], { separate, isPipelined: true })
  }

  /** Fences the previous relay, which also decides its open transaction. Resolves to the last committed batch id. */
  async takeOver(): Promise<string | undefined> {
    await Promise.all([this.#producer.initTransactions(), this.#createMarkerTopic()])
    // A denied offset commit does not name its topic.
    await requireTopicPermission(this.#admin, 'READ', [OUTBOX_TOPIC])
    const groups = await this.#admin.listConsumerGroupOffsets([{ groupId: this.#id }], { requireStable: true })
    const [{ offsets }] = groups.values()
    const [marker] = offsets.values()
    return marker?.metadata || undefined
  }

  /** Rejects if the batch may be committed. After a `Rejection`, it never will be. */
  publish({ id, rows }: Pick<Batch, 'id' | 'rows'>): Promise<Rejection | undefined> {
    const marker = { topic: OUTBOX_TOPIC, partition: 0, offset: 0, metadata: id }
    return this.#transact(rows, (tx, writing) => Promise.all([writing, tx.sendOffsets([marker], this.#id, this.#call)]))
  }

  /** Writes the rows in a transaction, and aborts it. */
  async trial(rows: readonly Row[]): Promise<Rejection | undefined> {
    const rejection = await this.#transact(rows, (_, writing) => writing.then(() => Promise.reject(END_OF_TRIAL)))
    return rejection?.error === END_OF_TRIAL ? undefined : rejection
  }

  /** Finds the topics that are missing, or that the user may not write to. */
  async findBlocked(targets: readonly Target[]): Promise<BlockedTopic[]> {
    const byTopic = Map.groupBy(targets, (target) => target.topic)
    const names = [...byTopic.keys()]
    const denied = await listDeniedTopics(this.#admin, 'WRITE', names)
    const { errors } = await this.#admin.describeTopics(names).outcomes()
    return [...byTopic].flatMap(([name, ofTopic]) => {
      const isDenied = denied.includes(name)
      if (!isDenied && !hasErrorCode(errors.get(name), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) return []
      const message = isDenied ? `The relay needs Write on the topic ${name}` : describeMissing(name)
      const { queue, headers } = findDeclaring(ofTopic)
      return [{ topic: name, queue, headers, code: TOPIC_UNAVAILABLE, message }]
    })
  }

  /** Adds the reason if the cluster refuses to create a missing topic as it is declared. */
  async explain(blocked: BlockedTopic): Promise<BlockedTopic> {
    const isMissing = blocked.message === describeMissing(blocked.topic)
    if (!isMissing || decodeTopicConfig(blocked.headers) === undefined) return blocked
    const error = await this.#producer.partitionsFor(toTopic(blocked), { timeoutMs: CALL_TIMEOUT_MS }).catch((e) => e)
    return isRefusal(error) ? { ...blocked, message: error.message } : blocked
  }

  /** Finds the rows whose explicit partition does not exist. */
  async findMisplaced(rows: readonly Row[]): Promise<Row[]> {
    const placed = rows.filter((row) => row.partition !== null)
    if (placed.length === 0) return []
    const { values: topics } = await this.#admin.describeTopics([...new Set(placed.map((row) => row.topic))]).outcomes()
    return placed.filter((row) => Number(row.partition) >= (topics.get(row.topic)?.partitions.length ?? Infinity))
  }

  /** Creates the topic if a write would: always that of a queue or a declaration, and others if the brokers create topics. */
  async tryToCreate(target: Target): Promise<void> {
    const { queue } = target
    const creating =
      queue === null
        ? this.#producer.partitionsFor(toTopic(target), { timeoutMs: 500 })
        : this.#queue(queue).addMany([], { timeoutMs: CALL_TIMEOUT_MS })
    await creating.catch(() => {})
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.#producer.close({ timeoutMs: 1000 }), this.#closeQueues()])
  }

  /** The topic stays empty. An offset can only be committed for a topic that exists. */
  async #createMarkerTopic(): Promise<void> {
    const { errors } = await this.#admin.describeTopics([OUTBOX_TOPIC]).outcomes()
    const [problem] = errors.values()
    // The caller explains a denial.
    if (problem === undefined || problem.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return
    if (!hasErrorCode(problem, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw problem

    await this.#admin.createTopics([{ name: OUTBOX_TOPIC, numPartitions: 1 }]).catch((error) => {
      if (!hasErrorCode(error, ErrorCode.TOPIC_ALREADY_EXISTS)) throw error
    })
  }

  async #transact(
    rows: readonly Row[],
    finish: (transaction: Transaction, writing: Promise<unknown>) => Promise<unknown>
  ): Promise<Rejection | undefined> {
    if (this.#queues.size > QUEUES_MAX) await this.#closeQueues()
    this.#verdicts.clear()
    let hasFailedEarly = false
    try {
      await this.#producer.transaction((tx) => {
        const groups = [...Map.groupBy(rows, (row) => row.queue ?? row.topic).values()]
        return finish(tx, Promise.all(groups.map((group) => this.#write(tx, group)))).catch((error) => {
          hasFailedEarly = true
          throw error
        })
      }, this.#call)
      return undefined
    } catch (error) {
      if (!hasFailedEarly) throw error
      // This completes the abort, and rejects if the producer is fenced.
      await this.#producer.initTransactions()
      return { error, refused: this.#listRefused(rows) }
    }
  }

  #noteVerdicts(batch: ProducerBatch, batchError: Refusal): void {
    const isTooLarge = hasErrorCode(batchError, ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE)
    const isInvalid = hasErrorCode(batchError, ErrorCode.INVALID_RECORD, ErrorCode.INVALID_TIMESTAMP)
    if (!isInvalid && !(isTooLarge && batch.count === 1)) return

    const isSizeLimit = isTooLarge && batch.settings.compression === 'none'
    for (const [index, { headers }] of batch.decode().entries()) {
      const error = batch.recordErrors?.get(index) ?? (batch.count === 1 ? batchError : undefined)
      const id = headers.findLast(({ key }) => key === MESSAGE_ID_HEADER)?.value
      if (error === undefined) continue

      const kind = parseJobRefusal(error.message)?.kind
      const code = kind === 'full' || kind === 'crowded' ? QUEUE_FULL : error.code
      this.#verdicts.set(String(id), { code, message: error.message, isSizeLimit })
    }
  }

  /** A broker reports one oversized record at a time. The same limit applies to those of its topic that are no smaller. */
  #listRefused(rows: readonly Row[]): Map<Row, Refusal> {
    const oversized = rows.filter((row) => this.#verdicts.get(row.id)?.isSizeLimit)
    const refused = new Map<Row, Refusal>()
    for (const row of rows) {
      const cause = this.#verdicts.has(row.id) ? row : oversized.find((each) => isNoSmaller(row, each))
      const verdict = cause && this.#verdicts.get(cause.id)
      if (verdict !== undefined) refused.set(row, verdict)
    }
    return refused
  }

  #write(transaction: Transaction, rows: readonly Row[]): Promise<unknown> {
    const [{ queue }] = rows
    const headers = (row: Row) => [...decodeHeaders(row.headers), { key: MESSAGE_ID_HEADER, value: row.id }]
    const toMs = (text: string | null) => (text === null ? undefined : Number(text))
    if (queue === null) {
      const records = rows.map((row) => ({
        key: row.key,
        value: row.value,
        headers: headers(row),
        partition: row.partition ?? undefined,
        timestamp: toMs(row.timeMs)
      }))
      return transaction.sendBatch(toTopic(findDeclaring(rows)), records)
    }

    const jobs = rows.map((row) => ({
      key: row.key?.toString(),
      value: row.value as Buffer,
      ...decodeOrder(headers(row)),
      at: toMs(row.timeMs),
      delayMs: toMs(row.delayMs)
    }))
    return this.#queue(queue).addMany(jobs, { transaction })
  }

  #queue(definition: string): Queue<Buffer> {
    const known = this.#queues.get(definition)
    if (known !== undefined) return known

    const { name, ...options } = decodeQueue(definition)
    const queue = this.#kafka.queue<Buffer>(name, { ...options, value: buffer() })
    this.#queues.set(definition, queue)
    return queue
  }

  async #closeQueues(): Promise<void> {
    const queues = [...this.#queues.values()]
    this.#queues.clear()
    await Promise.all(queues.map((queue) => queue.close({ timeoutMs: 0 })))
  }
}

/** Returns the last of a topic's rows that has a declaration, or else the last one. */
function findDeclaring(targets: readonly Target[]): Target {
  return targets.findLast(({ headers }) => decodeTopicConfig(headers) !== undefined) ?? targets[targets.length - 1]
}

function describeMissing(name: string): string {
  return `The topic ${name} does not exist`
}

function toTopic({ topic: name, headers }: Target) {
  return topic(name, { config: decodeTopicConfig(headers) })
}

function isNoSmaller(row: Row, other: Row): boolean {
  const parts = ['key', 'value', 'headers'] as const
  return row.topic === other.topic && parts.every((part) => (row[part]?.length ?? 0) >= (other[part]?.length ?? 0))
}
