// The relay's side in Kafka. A transaction writes the rows of a batch, and commits the batch id as offset metadata. So
// Kafka knows whether a batch was sent, whatever became of the relay.
import {
  type Admin,
  buffer,
  type Kafka,
  type Producer,
  type ProducerOptions,
  type Queue,
  type Transaction,
  topic
} from '@odradek/client'
import {
  hasErrorCode,
  listDeniedTopics,
  mergeOptions,
  producerConfigDefinitions,
  requireTopicPermission
} from '@odradek/client/internal'
import { ErrorCode, OUTBOX_TOPIC } from '@odradek/protocol'
import { type Batch, type BlockedTopic, type Row, TOPIC_UNAVAILABLE } from './lease.ts'
import { decodeHeaders, decodeQueue } from './messages.ts'
import { MESSAGE_ID_HEADER } from './schema.ts'

type Target = Pick<Row, 'topic' | 'queue'>

/** A relay that cannot reach the brokers gives up its lease after this time. A missing topic delays the others as long. */
export const CALL_TIMEOUT_MS = 5000
const DEFAULTS = { lingerMs: 0, maxBlockMs: CALL_TIMEOUT_MS, requestTimeoutMs: 10_000, deliveryTimeoutMs: 15_000 }
const QUEUES_MAX = 1000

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

export class Publisher {
  readonly #kafka: Kafka
  readonly #admin: Admin
  /** Both the transactional id and the group id. */
  readonly #id: string
  readonly #producer: Producer
  readonly #queues = new Map<string, Queue<Buffer>>()

  constructor(kafka: Kafka, admin: Admin, name: string, options: ProducerOptions) {
    this.#kafka = kafka
    this.#admin = admin
    this.#id = `${OUTBOX_TOPIC}-${name}`
    const settings = mergeOptions(producerConfigDefinitions, DEFAULTS, options)
    this.#producer = kafka.producer(mergeOptions(producerConfigDefinitions, settings, { transactionalId: this.#id }))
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

  async publish({ id, rows }: Pick<Batch, 'id' | 'rows'>): Promise<void> {
    const marker = { topic: OUTBOX_TOPIC, partition: 0, offset: 0, metadata: id }
    if (this.#queues.size > QUEUES_MAX) await this.#closeQueues()
    await this.#producer.transaction((tx) => {
      const groups = [...Map.groupBy(rows, (row) => row.queue ?? row.topic).values()]
      return Promise.all([...groups.map((group) => this.#write(tx, group)), tx.sendOffsets([marker], this.#id)])
    })
  }

  /** Finds the topics that are missing, or that the user may not write to. */
  async findBlocked(targets: readonly Target[]): Promise<BlockedTopic[]> {
    const queues = new Map(targets.map((target) => [target.topic, target.queue]))
    const names = [...queues.keys()]
    const denied = await listDeniedTopics(this.#admin, 'WRITE', names)
    const { errors } = await this.#admin.describeTopics(names).outcomes()
    return [...queues].flatMap(([name, queue]) => {
      const isDenied = denied.includes(name)
      if (!isDenied && !hasErrorCode(errors.get(name), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) return []
      const message = isDenied ? `The relay needs Write on the topic ${name}` : `The topic ${name} does not exist`
      return [{ topic: name, queue, code: TOPIC_UNAVAILABLE, message }]
    })
  }

  /** Finds the rows whose explicit partition does not exist. */
  async findMisplaced(rows: readonly Row[]): Promise<Row[]> {
    const placed = rows.filter((row) => row.partition !== null)
    if (placed.length === 0) return []
    const topics = await this.#admin.describeTopics([...new Set(placed.map((row) => row.topic))])
    return placed.filter((row) => Number(row.partition) >= (topics.get(row.topic)?.partitions.length ?? Infinity))
  }

  /** Creates the topic if a write would: always that of a queue, and others if the brokers create topics. */
  async tryToCreate({ topic: name, queue }: Target): Promise<void> {
    const creating =
      queue === null
        ? this.#producer.partitionsFor(name, { timeoutMs: 500 })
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

  #write(transaction: Transaction, rows: readonly Row[]): Promise<unknown> {
    const [{ topic: name, queue }] = rows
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
      return transaction.sendBatch(topic(name), records)
    }

    const jobs = rows.map((row) => ({
      key: row.key?.toString(),
      value: row.value as Buffer,
      headers: headers(row),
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
