// Exactly-once consume-transform-produce. The output and the offsets of one batch of records are written in one
// transaction. After a failure, the consumer rewinds to the start of the batch. Transient errors, such as a rebalance
// or a coordinator change, are retried with the partitions that are assigned at that time.
import { isError } from '@odradek/base'
import { errorByCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { closedError, illegalState, KafkaError, toKafkaError } from '../../errors.ts'
import { backoffMs, sleep } from '../../network/retry.ts'
import type { Producer, Transaction } from '../../producer/producer.ts'
import { UNTIL_IDLE } from '../../producer/transaction-runner.ts'
import { partitionKey, type TopicPartition } from '../../types.ts'
import type { Consumer } from '../consumer.ts'
import { type ConsumerRecords, HAS_UNFINISHED_LOOP } from '../consumer-records.ts'
import { RenewalTimer } from '../group/renewal-timer.ts'
import type { PollOptions, TopicPartitionOffset } from '../types.ts'

export interface ConsumeTransaction<K, V> extends Pick<Transaction, 'send' | 'sendBatch'> {
  /** The transaction commits all of these records. Leaving a loop before its last record aborts it. */
  readonly records: ConsumerRecords<K, V>
}

export interface ConsumeTransactionOptions extends PollOptions {
  /**
   * The transactional id of the producer that is created for the consumer. With a stable id, a restart immediately
   * aborts any transaction that a crash left open. Default: a generated id.
   */
  readonly transactionalId?: string
  /** The number of retries after transient errors. Default 10. */
  readonly retries?: number
}

const BACKOFF = { initialMs: 100, maxMs: 1000 }
/** The default of transaction.timeout.ms, which the producer of these transactions always has. */
const TRANSACTION_TIMEOUT_MS = 60_000
/** A transaction waits at most this long for the offsets that are renewed with it. */
const RENEWAL_TIMEOUT_MS = 2000
const expiredCodes: ReadonlySet<string> = new Set(['INVALID_PRODUCER_EPOCH', 'PRODUCER_FENCED', 'INVALID_TXN_STATE'])

/** The transient errors: the group has rebalanced, or a broker requires an abort. */
const transientCodes: ReadonlySet<string> = new Set([
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'STALE_MEMBER_EPOCH',
  'FENCED_MEMBER_EPOCH',
  'REBALANCE_IN_PROGRESS',
  'TRANSACTION_ABORTABLE',
  'CONCURRENT_TRANSACTIONS'
])

/** An undecided commit is not retriable for others, but here the committed offsets reveal its outcome. */
const isPassing = (error: unknown): boolean =>
  error instanceof KafkaError &&
  (error.retriable ||
    (error.outcome === 'unknown' && errorByCode(error.errorCode).retriable) ||
    transientCodes.has(error.code))

export class TransactionalWork<K, V> {
  readonly #consumer: Consumer<K, V>
  readonly #world: World
  readonly #makeProducer: (transactionalId: string | undefined) => Producer
  readonly #renewal: RenewalTimer
  #producer: Producer | undefined
  #isRunning = false
  #isStopped = false
  /** The records of a commit that has failed and may have taken effect. */
  #inDoubt: ConsumerRecords<K, V> | undefined

  constructor(consumer: Consumer<K, V>, world: World, makeProducer: (transactionalId: string | undefined) => Producer) {
    this.#consumer = consumer
    this.#world = world
    this.#makeProducer = makeProducer
    this.#renewal = new RenewalTimer(world)
  }

  /** Prevents new transactions, and waits for the running one, which needs its consumer until the commit. */
  async stop(timeoutMs: number): Promise<void> {
    this.#isStopped = true
    await this.#producer?.[UNTIL_IDLE](timeoutMs)
  }

  async close(timeoutMs: number): Promise<void> {
    await this.#producer?.close({ timeoutMs })
  }

  /** Resolves to the number of records; 0 means that none arrived in time and `body` was not called. */
  async run(
    body: (transaction: ConsumeTransaction<K, V>) => Promise<unknown>,
    options: ConsumeTransactionOptions
  ): Promise<number> {
    if (this.#isStopped) throw closedError()

    // Two calls would share the consumer's position, and one would commit the records of the other.
    if (this.#isRunning) throw illegalState('Another transaction of this consumer is running: await it first')

    this.#isRunning = true
    try {
      return await this.#runWithRetries(body, options)
    } finally {
      this.#isRunning = false
    }
  }

  async #runWithRetries(
    body: (transaction: ConsumeTransaction<K, V>) => Promise<unknown>,
    options: ConsumeTransactionOptions
  ): Promise<number> {
    const { retries = 10, signal, timeoutMs } = options
    if (this.#producer === undefined && options.transactionalId !== undefined) {
      // If a crashed predecessor left offsets in an open transaction, the consumer cannot read until a producer with
      // the same id has aborted it.
      this.#producer = this.#makeProducer(options.transactionalId)
      // The first transaction tries again, and reports the failure.
      this.#producer.initTransactions().catch(() => {})
    }
    for (let failures = 0; ; failures++) {
      try {
        if (this.#inDoubt !== undefined) await this.#skipCommitted(this.#inDoubt, signal)
      } catch (error) {
        if (isPassing(error) && failures < retries) continue
        throw error
      }
      const records = await this.#consumer.poll({ signal, timeoutMs })
      let renewed = records.isEmpty && this.#renewal.isDue ? await this.#findRenewed(records, signal) : []
      if ((records.isEmpty && renewed.length === 0) || this.#isStopped) return 0
      this.#producer ??= this.#makeProducer(options.transactionalId)
      let isCommitting = false
      const startMs = this.#world.clock.monotonicMs()
      try {
        await this.#producer.transaction(
          async ({ sendOffsets, ...sending }) => {
            if (!records.isEmpty) await body({ records, ...sending })
            requireFinishedLoop(records)
            // A topic or an offset may have been deleted while the body ran.
            if (!records.isEmpty && this.#renewal.isDue) renewed = await this.#findRenewed(records, signal)

            // The offsets are sent first, so that a fenced member fails with the coordinator's error, which is retried.
            const offsets = this.#offsetsToCommit(records)
            await sendOffsets([...offsets, ...renewed], this.#consumer.groupMetadata(), { signal })
            requireOffsetForEach(records.partitions, offsets)
            isCommitting = true
          },
          { signal }
        )
        return records.count
      } catch (error) {
        explainTimeout(error, records, this.#world.clock.monotonicMs() - startMs)
        if (isCommitting) await this.#skipCommitted(records, signal).catch(() => this.#rewind(records))
        else this.#rewind(records)
        if (isPassing(error) && records.isEmpty) return 0
        if (isPassing(error) && failures < retries) {
          await sleep(this.#world, backoffMs(BACKOFF, failures, this.#world), signal)
          continue
        }
        // The producer may be fenced or unusable, so the next transaction gets a new one.
        const producer = this.#producer
        this.#producer = undefined
        await producer.close().catch(() => {})
        throw isError(error) ? error : toKafkaError(error)
      }
    }
  }

  /**
   * The stored offsets of the partitions without records. They are renewed in a transaction, because a plain commit that
   * arrived late could overwrite that of a later transaction.
   */
  async #findRenewed(records: ConsumerRecords<K, V>, signal: AbortSignal | undefined): Promise<TopicPartitionOffset[]> {
    // Without a position, a partition may still have the open transaction of its previous owner.
    const positions = this.#consumer.consumedOffsets()
    if (positions.length === 0 || positions.length < this.#consumer.assignment().length) return []
    this.#renewal.restart()

    const quiet = positions.filter((each) => records.records(each).length === 0)
    if (quiet.length === 0) return []
    const stored = await this.#consumer.committed(quiet, { signal, timeoutMs: RENEWAL_TIMEOUT_MS }).catch(() => {})
    return quiet.flatMap(({ topic, partition, offset }) => {
      const found = stored?.get(partitionKey(topic, partition))
      // A later offset was committed by someone else.
      return found === undefined || found.offset > offset ? [] : { ...found, topic, partition }
    })
  }

  #offsetsToCommit(records: ConsumerRecords<K, V>) {
    const read = new Set(records.partitions.map(({ topic, partition }) => partitionKey(topic, partition)))
    return this.#consumer.consumedOffsets().filter(({ topic, partition }) => read.has(partitionKey(topic, partition)))
  }

  /**
   * After a failed commit, the committed offsets decide where to resume. No transaction starts until they are known.
   */
  async #skipCommitted(records: ConsumerRecords<K, V>, signal: AbortSignal | undefined): Promise<void> {
    this.#inDoubt = records
    const assigned = this.#consumer.assignment().filter((topicPartition) => records.records(topicPartition).length > 0)
    if (assigned.length > 0) this.#rewind(records, await this.#consumer.committed(assigned, { signal }))
    this.#inDoubt = undefined
  }

  #rewind(records: ConsumerRecords<K, V>, committed?: ReadonlyMap<string, { offset: number } | undefined>): void {
    const assigned = new Set(this.#consumer.assignment().map(({ topic, partition }) => partitionKey(topic, partition)))
    for (const topicPartition of records.partitions) {
      const key = partitionKey(topicPartition.topic, topicPartition.partition)
      const [first] = records.records(topicPartition)
      const offset = Math.max(first.offset, committed?.get(key)?.offset ?? 0)
      if (assigned.has(key)) this.#consumer.seek(topicPartition, { offset, inTopicId: first.topicId })
    }
  }
}

/** Brokers report a transaction that they have aborted for its age only as an old epoch. */
function explainTimeout(error: unknown, { count }: { readonly count: number }, elapsedMs: number): void {
  if (!(error instanceof KafkaError) || !expiredCodes.has(error.code) || elapsedMs < TRANSACTION_TIMEOUT_MS) return
  error.message += ` (the transaction took ${Math.round(elapsedMs)} ms for ${count} records, and transaction.timeout.ms is ${TRANSACTION_TIMEOUT_MS}: lower the consumer's max.poll.records)`
}

function requireFinishedLoop<K, V>(records: ConsumerRecords<K, V>): void {
  if (records[HAS_UNFINISHED_LOOP])
    throw illegalState(
      'The transaction is aborted, because its loop over tx.records ended early, and a commit would skip the remaining records. Handle every record, or lower maxPollRecords. To skip records on purpose, loop over tx.records.toArray()'
    )
}

/** Without its offset, the records of a partition would be transformed again. */
function requireOffsetForEach(read: readonly TopicPartition[], offsets: readonly TopicPartition[]): void {
  const toKey = ({ topic, partition }: TopicPartition) => partitionKey(topic, partition)
  const missing = new Set(read.map(toKey)).difference(new Set(offsets.map(toKey)))
  if (missing.size > 0)
    throw illegalState(`The consumer gave up ${[...missing]} during the transaction, which is aborted`)
}
