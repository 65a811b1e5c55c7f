// Sends the output of a thread's tasks in order, and then commits the input offsets that the output is based on. With
// exactly-once, both are in one transaction. A transaction's timeout starts with its first record, and any user
// function may become slow, so records are buffered until the commit. Read-committed consumers could not see them
// earlier anyway. Each task has its own buffer, so that a commit can leave a task out.
// A rejected record aborts its transaction, which is repeated without it if the application may skip it.
// A transaction is also repeated if its id has expired while the application was idle.

import { assert, OdradekError, type Uuid } from '@odradek/base'
import {
  type CallOptions,
  type Consumer,
  type Kafka,
  KafkaError,
  type Producer,
  type SendCallback,
  type Topic
} from '@odradek/client'
import { createSeparation, FIND_LEADER_EPOCH, forCopies, SHARING } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { processingFailed } from '../errors.ts'
import type { OutgoingRecord } from '../processor/record.ts'
import type { TaskId } from '../processor/task-id.ts'
import type { ReadOptions } from '../runtime/options.ts'
import { explainDenial } from '../runtime/required-transactions.ts'
import { decideOnFailure, handlesFailures } from './failed-records.ts'
import { type Pace, paceAfterAbort, paceAfterCommit, type Transaction } from './transaction-pace.ts'

export interface OffsetToCommit {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly metadata: string
}

interface CollectorHost {
  readonly kafka: Kafka
  readonly world: World
  readonly options: ReadOptions
  /** The declared topics by name. */
  readonly outputs: ReadonlyMap<string, Topic>
  /** The size of the changes that the next commit flushes from the caches. */
  cachedBytes(): number
}

interface Rejection {
  readonly error: unknown
  readonly record: OutgoingRecord
}

/** Errors of a rebalance or of a fenced transaction. Uncommitted records are processed again. */
const recoverable: ReadonlySet<string> = new Set([
  'ILLEGAL_GENERATION',
  'UNKNOWN_MEMBER_ID',
  'STALE_MEMBER_EPOCH',
  'REBALANCE_IN_PROGRESS',
  'FENCED_INSTANCE_ID',
  'PRODUCER_FENCED',
  'INVALID_PRODUCER_EPOCH',
  'INVALID_PRODUCER_ID_MAPPING',
  'TRANSACTION_ABORTABLE',
  'TRANSACTION_ABORTED',
  'INVALID_TXN_STATE',
  'CONCURRENT_TRANSACTIONS'
])

const recordErrors: ReadonlySet<string> = new Set([
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'INVALID_RECORD',
  'INVALID_TIMESTAMP'
])

/** The other records of the transaction fail with the same code, and with this error as their cause. */
function isCausedByRecord(error: unknown): boolean {
  return error instanceof KafkaError && recordErrors.has(error.code) && error.cause === undefined
}

/** Brokers forget a transactional id that has been idle for transactional.id.expiration.ms. */
function isIdExpired(error: unknown): boolean {
  return error instanceof KafkaError && error.code === 'INVALID_PRODUCER_ID_MAPPING'
}

export function memberLost(message: string): KafkaError {
  return new KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, { message })
}

export function isRecoverable(error: unknown): boolean {
  return error instanceof KafkaError && (error.retriable || recoverable.has(error.code))
}

/**
 * Buffered records beyond this size start their transaction before the commit. The thread commits at half this size.
 */
const HELD_BYTES_MAX = 64_000_000
/** The approximate memory overhead of a record, in addition to its key and value. */
const RECORD_BYTES = 250
const HEADER_BYTES = 150

function estimateBytes({ key, value, headers }: OutgoingRecord): number {
  let bytes = RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += HEADER_BYTES + header.key.length + (header.value?.length ?? 0)
  return bytes
}

const emptyBuffer = (): { records: OutgoingRecord[]; bytes: number } => ({ records: [], bytes: 0 })

export class RecordCollector {
  readonly #host: CollectorHost
  readonly #makeProducer: () => Producer
  readonly #isTransactional: boolean
  #producer: Producer
  #isOpen = false
  #hasRecords = false
  /** The size of all buffered records. */
  #heldBytes = 0
  /** The tasks that have sent records since their last commit, with the records that no transaction includes yet. */
  readonly #held = new Map<TaskId, { records: OutgoingRecord[]; bytes: number }>()
  #pace: Pace
  /** The start of the open transaction, and the size of the records that the producer has received in it. */
  #opened = { atMs: 0, bytes: 0, isCommitRequested: false }
  #isDraining = false
  #isAbandoned = false
  readonly #waiting: OutgoingRecord[] = []
  /** The optional records of the open transaction, as long as it has no others. */
  #optional: readonly OutgoingRecord[] | undefined
  /** The records that have made the open transaction fail. */
  readonly #rejected = new Map<OutgoingRecord, Error>()
  readonly #partitionCounts = new Map<string, number>()
  #failure: Error | undefined
  /** Throws if a rejected record must stop the application. */
  readonly #decide: ((error: Error, record: OutgoingRecord) => void) | undefined
  /** The next offset of each partition that was written to, by topic and partition. */
  readonly #written = new Map<string, number[]>()

  constructor(host: CollectorHost, transactionalId: string | undefined) {
    const { kafka, options } = host
    const { producer, settings } = options
    this.#host = host
    this.#pace = { bytesMax: Number.POSITIVE_INFINITY, timeoutMs: Number(producer.transactionTimeoutMs) }
    this.#isTransactional = transactionalId !== undefined
    const deadLetters = settings['errors.dead.letter.queue.topic.name']
    if (handlesFailures(options))
      this.#decide = (error, { topic, key, value, timestamp, headers }) => {
        // Unreachable brokers and missing permissions affect every record, so skipping would drop all of them.
        if (isRecoverable(error) || (error instanceof KafkaError && /AUTHORIZATION|AUTHENTICATION/.test(error.code)))
          throw error
        const failure = processingFailed(`A record for ${topic} could not be written: ${error.message}`, error)
        // Skipping a changelog record would give the store different contents after a restart.
        const isChangelog = topic.startsWith(`${settings['application.id']}-`) && topic.endsWith('-changelog')
        if (topic === deadLetters || isChangelog) throw failure
        const record = { topic, partition: -1, offset: -1, timestamp: timestamp ?? -1, key, value, headers }
        const deadLetter = decideOnFailure(options, failure, { record, node: undefined, refusedBy: topic })
        if (deadLetter !== undefined) this.send(deadLetter)
      }
    this.#makeProducer = () => {
      const made = forCopies(
        kafka.producer({ ...producer, transactionalId, transactionTimeoutMs: this.#pace.timeoutMs })
      )
      // Otherwise the valid records of a batch would be skipped with an invalid one.
      if (this.#decide !== undefined)
        Object.assign(made[SHARING], { separate: createSeparation(host.world.clock), isPipelined: true })
      return made
    }
    this.#producer = this.#makeProducer()
  }

  async start(): Promise<void> {
    if (this.#isTransactional) await this.#producer.initTransactions().catch(explainDenial)
  }

  /** Accepts a record immediately; `drain` passes it to the producer. Without a task, it belongs to the next commit. */
  readonly send = (record: OutgoingRecord, task?: TaskId): void => {
    const bytes = this.#isTransactional ? estimateBytes(record) : 0
    this.#heldBytes += bytes
    const held = task === undefined ? undefined : this.#held.getOrInsertComputed(task, emptyBuffer)
    if (held === undefined) this.#hasRecords = true
    if (held === undefined || !this.#isTransactional) this.#waiting.push(record)
    else {
      held.records.push(record)
      held.bytes += bytes
    }
  }

  holdsOutput(task: TaskId): boolean {
    return this.#isTransactional && this.#held.has(task)
  }

  /** Makes the task's records part of the next commit, which must include the task's offsets. */
  include(task: TaskId): void {
    const held = this.#held.get(task)
    if (held === undefined) return
    this.#held.delete(task)
    this.#hasRecords = true
    for (const record of held.records) this.#waiting.push(record)
  }

  /** Drops the uncommitted records of a task that has closed, because its next owner repeats them. */
  forget(task: TaskId): void {
    this.#heldBytes -= this.#held.get(task)?.bytes ?? 0
    this.#held.delete(task)
  }

  /** True if the transaction has started early. It then has records of any task, so its commit can leave none out. */
  get hasStartedEarly(): boolean {
    return this.#isOpen
  }

  /** The size of the records that the next transaction does not include. */
  get #excludedBytes(): number {
    return this.#held.values().reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** True when the buffered records use too much memory, or more of them might not be written in time. */
  get wantsCommit(): boolean {
    return this.#heldBytes > HELD_BYTES_MAX / 2 || this.#heldBytes + this.#host.cachedBytes() >= this.#pace.bytesMax
  }

  get #transaction(): Transaction {
    return { bytes: this.#opened.bytes, durationMs: this.#host.world.clock.monotonicMs() - this.#opened.atMs }
  }

  get #isBuffering(): boolean {
    return this.#isTransactional && !this.#isOpen && this.#heldBytes < HELD_BYTES_MAX
  }

  /** The offset after the last record that this thread has written to the partition; 0 without one. */
  readonly writtenOffset = (topic: string, partition: number): number => this.#written.get(topic)?.[partition] ?? 0

  /** The partition's leader epoch in the producer's metadata; -1 if it is unknown. */
  leaderEpoch(topic: string, partition: number): number {
    return this.#producer[FIND_LEADER_EPOCH](topic, partition)
  }

  /** The limit is low because V8 grows its young generation by the size of the objects that survive a collection. */
  get isFull(): boolean {
    return !this.#isBuffering && (this.#waiting.length >= 50 || this.#heldBytes >= 50 * RECORD_BYTES)
  }

  /** True if the next commit includes records. */
  get hasRecords(): boolean {
    return this.#hasRecords
  }

  async drain(): Promise<void> {
    if (this.#isBuffering) return
    if (this.#isTransactional) {
      for (const task of this.#held.keys()) this.include(task)
    }
    await this.#drain()
  }

  async #drain(): Promise<void> {
    this.#throwFailure()
    if (this.#waiting.length === 0) return

    assert(!this.#isDraining, 'records reach the producer once and in order')
    this.#begin()
    this.#optional = undefined
    this.#opened.bytes += this.#heldBytes - this.#excludedBytes
    this.#isDraining = true
    const { turnBudget } = this.#host.world
    try {
      for (const record of this.#waiting) {
        const { partition } = record
        const chosen = typeof partition === 'function' ? partition(await this.#partitionCount(record.topic)) : partition
        if (Array.isArray(chosen)) {
          for (const each of chosen) this.#produce(record, each)
        } else {
          this.#produce(record, chosen as number | undefined)
        }
        if (this.#producer.isFull) await this.#producer.ready()
        // A transaction may have 100,000 small records without filling the producer's buffer.
        if (turnBudget?.isSpentSampled()) await turnBudget.nextSlice()
      }
    } finally {
      this.#isDraining = false
    }

    this.#waiting.length = 0
    this.#heldBytes = this.#excludedBytes
  }

  /**
   * Writes records that the application can do without, and returns the first rejection. They share no batch with other
   * records. With exactly-once they start the transaction, so a rejection aborts only them. A commit must follow.
   */
  async sendOptional(records: readonly OutgoingRecord[]): Promise<Rejection | undefined> {
    if (records.length === 0) return undefined
    assert(!this.#isOpen, 'optional records start their transaction')
    if (!this.#isTransactional) {
      await this.#drain()
      await this.#producer.flush()
    }

    this.#begin()
    let rejection: Rejection | undefined
    for (const record of records) {
      const { topic, key, value, headers } = record
      const [partition, timestamp] = [Number(record.partition), record.timestamp ?? undefined]
      try {
        this.#producer.send(topic, { key, value, headers, partition, timestamp }, (error, metadata) => {
          if (error === null) this.#onSent(error, metadata)
          else rejection ??= { error, record }
        })
        if (this.#producer.isFull) await this.#producer.ready()
      } catch (error) {
        rejection ??= { error, record }
      }
      if (rejection !== undefined) break
    }
    await this.#producer.flush()

    if (rejection === undefined) {
      this.#hasRecords = true
      this.#optional = records
    } else if (this.#isOpen) await this.#abort()
    return rejection
  }

  /**
   * A producer that cannot abort, as after the expiry of its transactional id, is replaced. The tasks need not restart,
   * and must not if their stores are the only copy of optional records.
   */
  async #abort(): Promise<void> {
    try {
      await this.#producer.abortTransaction({ timeoutMs: 5000 })
    } catch (error) {
      await this.#producer.close({ timeoutMs: 0 }).catch(() => {})
      if (this.#isAbandoned) throw error
      this.#producer = this.#makeProducer()
      await this.start()
    } finally {
      this.#isOpen = false
    }
  }

  /**
   * Waits for all records, then commits the offsets. Returns false if the group has rebalanced and rejects the offsets
   * (at_least_once only).
   */
  async commit(offsets: readonly OffsetToCommit[], consumer: Consumer, signal: AbortSignal): Promise<boolean> {
    // Refresh the partition counts, because topics can gain partitions.
    this.#partitionCounts.clear()
    // After the first attempt, each repetition has fewer of the original records, and a rejected dead letter throws.
    for (let attempt = 1; this.#isTransactional; attempt++) {
      const sent = this.#isOpen ? this.#optional : []
      const records = sent?.concat(this.#waiting)
      try {
        await this.#commitTransaction(offsets, consumer, signal)
      } catch (error) {
        // After a commit request, the id may have expired because that commit succeeded long ago.
        const isExpired = attempt === 1 && isIdExpired(error) && !this.#opened.isCommitRequested
        if (records !== undefined && (await this.#withdraw(records, { isExpired }))) continue
        throw error
      }
      this.#throwFailure()
      return true
    }

    await this.#drain()
    this.#hasRecords = false
    await this.#producer.flush()
    // The dead letters of rejected records must be written before the offsets are committed.
    await this.drain()
    await this.#producer.flush()
    this.#throwFailure()

    if (offsets.length === 0) return true
    try {
      await consumer.commitSync(offsets, { signal })
      return true
    } catch (error) {
      if (isRecoverable(error)) return false
      throw error
    }
  }

  async #commitTransaction(offsets: readonly OffsetToCommit[], consumer: Consumer, signal: AbortSignal): Promise<void> {
    await this.#drain()
    this.#hasRecords = false
    if (offsets.length === 0 && !this.#isOpen) return
    if (offsets.length === 0) throw memberLost('The transaction has no partition whose offset could fence it')
    // The coordinator would accept offsets without a generation, although other members may have the tasks by now.
    if (consumer.groupMetadata().generationId < 0) throw memberLost('This member is no longer in the group')

    this.#begin()
    await this.#producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata(), { signal })
    this.#opened.isCommitRequested = true
    await this.#producer.commitTransaction()
    this.#pace = paceAfterCommit(this.#pace, this.#transaction)
    this.#isOpen = false
  }

  /**
   * Aborts a failed transaction, and buffers its records again, with the rejected ones skipped or replaced by dead
   * letters. Returns false if neither a record nor an expired id is at fault.
   */
  async #withdraw(records: readonly OutgoingRecord[], { isExpired }: { isExpired: boolean }): Promise<boolean> {
    if (this.#decide === undefined && !isExpired) return false
    // The transaction can fail before the callback of its rejected record has run.
    await this.#producer.flush().catch(() => {})
    if (this.#rejected.size === 0 && !isExpired) return false

    await (isExpired ? this.#abort() : this.#producer.abortTransaction())
    const rejected = new Map(this.#rejected)
    this.#discard()
    for (const record of records) {
      const error = rejected.get(record)
      if (error === undefined) this.send(record)
      else this.#decide?.(error, record)
    }
    return true
  }

  #discard(): void {
    this.#isOpen = false
    this.#failure = undefined
    this.#rejected.clear()
    this.#waiting.length = 0
    this.#hasRecords = false
    this.#heldBytes = this.#excludedBytes
  }

  producerInstanceId(options: CallOptions): Promise<Uuid> {
    return this.#producer.clientInstanceId(options)
  }

  /** Aborts the transaction and starts a new producer. */
  async reset(): Promise<void> {
    if (this.#isOpen) {
      this.#pace = paceAfterAbort(this.#pace, this.#transaction, this.#host.options.slowTransactionTimeoutMs)
      await this.#producer.abortTransaction({ timeoutMs: 5000 }).catch(() => {})
    }
    await this.#producer.close({ timeoutMs: 5000 }).catch(() => {})
    // The collector has been abandoned, so nothing would abort the calls of a new producer.
    if (this.#isAbandoned) return
    this.#producer = this.#makeProducer()
    this.#discard()
    this.#written.clear()
    await this.start()
  }

  /** Abandons the producer, which fails all calls that are waiting for brokers. */
  abandon(): void {
    this.#isAbandoned = true
    this.#producer.close({ timeoutMs: 0 }).catch(() => {})
  }

  async close(): Promise<void> {
    if (this.#isOpen && !this.#isAbandoned) await this.#producer.abortTransaction({ timeoutMs: 5000 }).catch(() => {})
    await this.#producer.close()
  }

  #begin(): void {
    if (!this.#isTransactional || this.#isOpen) return
    this.#producer.beginTransaction()
    this.#opened = { atMs: this.#host.world.clock.monotonicMs(), bytes: 0, isCommitRequested: false }
    this.#optional = undefined
    this.#isOpen = true
  }

  #produce(outgoing: OutgoingRecord, partition: number | undefined): void {
    const { topic, key, value, timestamp, headers } = outgoing
    assert(this.#isOpen || !this.#isTransactional, 'a record of exactly_once_v2 is part of a transaction')
    const record = { key, value, headers, partition, timestamp: timestamp ?? undefined }
    const target = this.#host.outputs.get(topic) ?? topic
    this.#producer.send(target, record, this.#decide === undefined ? this.#onSent : this.#sendCallback(outgoing))
  }

  #sendCallback(record: OutgoingRecord): SendCallback {
    return (error, metadata) => {
      if (error !== null && this.#isTransactional && isCausedByRecord(error)) this.#rejected.set(record, error)
      if (error === null || this.#isTransactional) return this.#onSent(error, metadata)
      try {
        this.#decide?.(error, record)
      } catch (cause) {
        this.#failure ??= cause as Error
      }
    }
  }

  readonly #onSent: SendCallback = (error, metadata) => {
    if (error !== null) this.#failure ??= error
    else if (metadata !== null && metadata.offset >= 0) {
      const offsets = this.#written.get(metadata.topic) ?? []
      if (offsets.length === 0) this.#written.set(metadata.topic, offsets)
      offsets[metadata.partition] = metadata.offset + 1
    }
  }

  async #partitionCount(topic: string): Promise<number> {
    let count = this.#partitionCounts.get(topic)
    if (count === undefined) {
      count = (await this.#producer.partitionsFor(this.#host.outputs.get(topic) ?? topic)).length
      this.#partitionCounts.set(topic, count)
    }
    return count
  }

  #throwFailure(): void {
    if (this.#failure === undefined) return
    const cause = this.#failure
    if (cause instanceof OdradekError) throw cause
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
      message: `A record could not be written: ${cause.message}`,
      cause
    })
  }
}

/** With the id of the topic that the offset belongs to, if that is known. */
export type CommittedOffset = OffsetToCommit & { readonly topicId: string | undefined }
