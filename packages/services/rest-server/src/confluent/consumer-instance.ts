// A v2 consumer instance. It polls continuously, so that its group can rebalance while the HTTP client is idle. Records
// stay buffered until a response containing them has been written completely, and no commit passes a buffered record.
// In Confluent's proxy: KafkaConsumerState.
import { SerialQueue } from '@odradek/base'
import type { Consumer, ConsumerRecord, TopicPartition, TopicPartitionOffset } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { sleep, type World } from '@odradek/world'
import { ProxyCode, ProxyError } from './errors.ts'
import type { V2Format } from './formats.ts'

export interface InstanceSettings {
  readonly format: V2Format
  readonly commitsAutomatically: boolean
  /** A read returns early once more than this many bytes are available. */
  readonly bytesMin: number
  readonly waitMs: number
}

export interface ReadLimits {
  readonly bytesMax: number
  readonly waitMs: number
  readonly signal: AbortSignal
}

export type Subscription = readonly string[] | { readonly regex: string }
export type Seek = TopicPartition & { readonly to: number | 'beginning' | 'end' }

const RECORDS_MAX = 10_000
const CHECK_MS = 20
/** Committed offsets can expire, so unchanged ones are committed again at Kafka's default interval. */
const RECOMMIT_MS = 5000
const RETRY_MS = 500
/** How long a read waits for an assignment, which may take the next heartbeats of two members and may be empty. */
const ASSIGNMENT_MS = 12_000
export const CALL_LIMITS = { timeoutMs: 15_000 }

const keyOfPartition = ({ topic, partition }: TopicPartition): string => partitionKey(topic, partition)

function sizeOfRecord({ serializedKeySize, serializedValueSize, headers }: ConsumerRecord): number {
  const headerBytes = headers.reduce((sum, { key, value }) => sum + 1 + key.length + (value?.length ?? 0), 0)
  return Math.max(0, serializedKeySize) + Math.max(0, serializedValueSize) + headerBytes
}

export class ConsumerInstance {
  readonly consumer: Consumer
  readonly settings: InstanceSettings
  readonly #world: Pick<World, 'clock' | 'timers'>
  /** Serializes reads, subscription changes and seeks. */
  readonly #queue = new SerialQueue()
  /** The records that were polled but not yet delivered, in order, with their sizes. */
  readonly #waiting = new Map<ConsumerRecord, number>()
  #waitingBytes = 0
  /** For each partition, the topic id of the last delivered record. */
  readonly #deliveredTopicIds = new Map<string, string | undefined>()
  /** Above 0 during a read. */
  #wantedBytes = 0
  #subscription: string | undefined
  #polling: { readonly stop: AbortController; readonly ended: Promise<void> } | undefined
  /** The error of a failed poll, which the next read reports. */
  #failure: unknown
  /** The deadline until which the first read waits for the assignment and its first records. */
  #startingUntilMs = 0
  /** The offsets that a read last committed automatically, as JSON. */
  #lastCommit: string | undefined
  #recommitAtMs = 0
  /** Until the first read, the partitions whose position the client has set. Only those are committed automatically. */
  #soughtBeforeRead: Set<string> | undefined = new Set()
  #isClosed = false

  constructor(consumer: Consumer, settings: InstanceSettings, world: Pick<World, 'clock' | 'timers'>) {
    this.consumer = consumer
    this.settings = settings
    this.#world = world
  }

  get hasSubscription(): boolean {
    return this.#subscription !== undefined
  }

  subscribe(to: Subscription): Promise<void> {
    return this.#change(async () => {
      const subscription = JSON.stringify(to)
      if (subscription === this.#subscription) return
      // Leave first, or records of the previous topics would be delivered until the group has rebalanced.
      if (this.#subscription !== undefined) await this.#leave()

      this.consumer.subscribe(to, {
        // If the commit fails, the partition's next owner delivers those records again.
        onRevoked: async (partitions) => {
          await this.#commitIfAutomatic(partitions).catch(() => {})
          this.#drop(partitions)
        },
        onLost: (partitions) => this.#drop(partitions)
      })
      this.#subscription = subscription
      this.#start()
    })
  }

  assign(partitions: readonly TopicPartition[]): Promise<void> {
    return this.#change(async () => {
      if (this.#subscription !== undefined)
        throw new ProxyError(ProxyCode.ILLEGAL_STATE, 'This instance has a subscription: delete that first')
      if (partitions.length === 0) return await this.#leave()

      const kept = new Set(partitions.map(keyOfPartition))
      const removed = this.consumer.assignment().filter((each) => !kept.has(keyOfPartition(each)))
      await this.#commitIfAutomatic(removed)
      await this.#betweenPolls()
      this.consumer.assign(partitions)
      this.#drop(removed)
      this.#start()
    })
  }

  unsubscribe(): Promise<void> {
    return this.#change(() => this.#leave())
  }

  /** Changes all positions or none. `choose` receives the assigned partitions. */
  seek(choose: (assigned: TopicPartition[]) => readonly Seek[], signal: AbortSignal): Promise<void> {
    return this.#change(async () => {
      const { consumer } = this
      const isJoining = () => this.#failure === undefined && consumer.assignment().length === 0
      await this.#waitWhile(isJoining, this.#startingUntilMs, signal)
      await this.#betweenPolls()

      const seeks = choose(consumer.assignment())
      const assigned = new Set(consumer.assignment().map(keyOfPartition))
      const foreign = seeks.map(keyOfPartition).find((key) => !assigned.has(key))
      if (foreign !== undefined) throw new ProxyError(ProxyCode.ILLEGAL_STATE, `${foreign} is not assigned`)
      if (seeks.length === 0) return

      for (const { to, ...partition } of seeks) {
        if (to === 'beginning') consumer.seekToBeginning([partition])
        else if (to === 'end') consumer.seekToEnd([partition])
        else consumer.seek(partition, to)
      }
      for (const each of seeks) this.#soughtBeforeRead?.add(keyOfPartition(each))
      this.#drop(seeks)
      this.#start()
      // Resolve the positions now, so that "end" means the current end and a following commit uses the new position.
      await Promise.all(seeks.map((each) => consumer.position(each, { ...CALL_LIMITS, signal })))
    })
  }

  /**
   * Resolves to the next records, at least one if any is available. They are redelivered unless they are passed to
   * `markDelivered` before `signal` aborts. The next read waits for that outcome.
   */
  read(limits: ReadLimits): Promise<ConsumerRecord[]> {
    const { signal } = limits
    return new Promise((resolve, reject) => {
      void this.#queue.run(async () => {
        await this.#collect(limits).then(resolve, reject)
        if (!signal.aborted) await new Promise((ended) => signal.addEventListener('abort', ended, { once: true }))
      }, 'read')
    })
  }

  markDelivered(records: readonly ConsumerRecord[]): void {
    for (const record of records) this.#deliveredTopicIds.set(keyOfPartition(record), record.topicId)
    this.#remove(records)
  }

  /** Undefined if no record of the partition was delivered, or if the brokers do not support topic ids. */
  deliveredTopicId(partition: TopicPartition): string | undefined {
    return this.#deliveredTopicIds.get(keyOfPartition(partition))
  }

  /** Commits the positions after the delivered records. */
  async commit(partitions = this.consumer.assignment()): Promise<void> {
    const offsets = this.#deliveredOffsets(partitions)
    if (offsets.length > 0) await this.consumer.commitSync(offsets, CALL_LIMITS)
  }

  /** Before the first read, the instance also continues at these offsets, although it has already fetched from others. */
  async commitOffsets(offsets: readonly TopicPartitionOffset[]): Promise<void> {
    await this.consumer.commitSync(offsets, CALL_LIMITS)
    if (this.#soughtBeforeRead === undefined) return

    await this.#queue.run(async () => {
      await this.#betweenPolls()
      if (this.#soughtBeforeRead === undefined || this.#polling === undefined) return
      const assigned = new Set(this.consumer.assignment().map(keyOfPartition))
      const moved = offsets.filter((each) => assigned.has(keyOfPartition(each)))
      for (const { topic, partition, offset } of moved) this.consumer.seek({ topic, partition }, offset)
      this.#drop(moved)
      this.#start()
    })
  }

  /** Rejects if the final commit fails. The instance is closed anyway. */
  close(): Promise<void> {
    this.#isClosed = true
    return this.#queue.run(() => this.#leave().finally(() => this.consumer.close(CALL_LIMITS)))
  }

  #change(change: () => Promise<void>): Promise<void> {
    return this.#queue.run(() => {
      this.#ensureOpen()
      return change()
    })
  }

  #ensureOpen(): void {
    if (this.#isClosed) throw new ProxyError(ProxyCode.INSTANCE_NOT_FOUND, 'Consumer instance not found: it has ended')
  }

  async #collect({ bytesMax, waitMs, signal }: ReadLimits): Promise<ConsumerRecord[]> {
    signal.throwIfAborted()
    this.#ensureOpen()
    if (this.#polling === undefined)
      throw new ProxyError(ProxyCode.ILLEGAL_STATE, 'This instance has neither a subscription nor assignments')

    this.#soughtBeforeRead = undefined
    // As with Kafka's poll, a new read implies that the client has processed the previous records.
    this.#commitChangedPositions()

    this.#want(bytesMax)
    try {
      const isQuiet = () => this.#failure === undefined && !this.#isClosed
      await this.#waitWhile(() => isQuiet() && !this.#hasStarted(), this.#startingUntilMs, signal)
      this.#startingUntilMs = 0
      const wantsMore = () => !this.#isFull() && this.#waitingBytes <= this.settings.bytesMin
      await this.#waitWhile(() => isQuiet() && wantsMore(), this.#world.clock.monotonicMs() + waitMs, signal)
    } finally {
      this.#want(0)
    }

    // Report a failure first, or a steady flow from one topic would hide that another topic cannot be read.
    this.#ensureOpen()
    // The starting positions may have become known during this read.
    this.#commitChangedPositions()
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure

    // Never mix records of a deleted topic and its recreated successor, because a commit could not distinguish their
    // offsets.
    const records: ConsumerRecord[] = []
    const topicIds = new Map<string, string | undefined>()
    let bytes = 0
    for (const [record, size] of this.#waiting) {
      bytes += size
      const isOfSuccessor = (topicIds.get(record.topic) ?? record.topicId) !== record.topicId
      if (records.length > 0 && (bytes > bytesMax || isOfSuccessor)) break
      topicIds.set(record.topic, record.topicId)
      records.push(record)
    }
    return records
  }

  /** Includes partitions without records. Otherwise the next member would apply auto.offset.reset again and skip some. */
  #commitChangedPositions(): void {
    if (!this.settings.commitsAutomatically) return
    const offsets = this.#deliveredOffsets(this.consumer.assignment())
    const commit = JSON.stringify(offsets)
    const isRecent = this.#world.clock.monotonicMs() < this.#recommitAtMs
    if (offsets.length === 0 || (commit === this.#lastCommit && isRecent)) return

    this.#lastCommit = commit
    this.#recommitAtMs = this.#world.clock.monotonicMs() + RECOMMIT_MS
    this.consumer.commitAsync(offsets, (error) => {
      if (error !== undefined) this.#lastCommit = undefined
    })
  }

  #hasStarted(): boolean {
    const lags = this.consumer.lag()
    return this.#waiting.size > 0 || (lags.length > 0 && lags.every(({ lag }) => lag === 0))
  }

  #start(): void {
    this.#failure = undefined
    this.#startingUntilMs = this.#world.clock.monotonicMs() + ASSIGNMENT_MS
    if (this.#polling !== undefined) return
    const stop = new AbortController()
    this.#polling = { stop, ended: this.#poll(stop.signal) }
  }

  async #poll(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        for (const record of await this.consumer.poll({ signal })) {
          const size = sizeOfRecord(record)
          this.#waiting.set(record, size)
          this.#waitingBytes += size
        }
        this.#applyBackpressure()
      } catch (error) {
        this.#failure = error
        await sleep(this.#world, RETRY_MS, signal).catch(() => {})
      }
    }
  }

  async #leave(): Promise<void> {
    const { consumer } = this
    const polling = this.#polling
    if (polling === undefined) return
    polling.stop.abort()
    await polling.ended

    try {
      await this.#commitIfAutomatic(consumer.assignment())
    } finally {
      this.#polling = undefined
      this.#subscription = undefined
      this.#startingUntilMs = 0
      this.#soughtBeforeRead = new Set()
      await consumer.unsubscribe(CALL_LIMITS).finally(() => this.#remove([...this.#waiting.keys()]))
    }
  }

  async #commitIfAutomatic(partitions: readonly TopicPartition[]): Promise<void> {
    if (!this.settings.commitsAutomatically || this.#polling === undefined) return
    await this.commit(partitions.filter((each) => this.#soughtBeforeRead?.has(keyOfPartition(each)) ?? true))
  }

  #deliveredOffsets(partitions: readonly TopicPartition[]): TopicPartitionOffset[] {
    const wanted = new Set(partitions.map(keyOfPartition))
    const waiting = Map.groupBy(this.#waiting.keys(), keyOfPartition)
    return this.consumer.consumedOffsets().flatMap((position) => {
      const key = keyOfPartition(position)
      if (!wanted.has(key)) return []
      // The first buffered record may not have the lowest offset, because the topic may have been recreated since.
      const offset = (waiting.get(key) ?? []).reduce((lowest, each) => Math.min(lowest, each.offset), position.offset)
      return offset === position.offset ? position : { topic: position.topic, partition: position.partition, offset }
    })
  }

  #drop(partitions: readonly TopicPartition[]): void {
    const keys = new Set(partitions.map(keyOfPartition))
    this.#remove([...this.#waiting.keys()].filter((record) => keys.has(keyOfPartition(record))))
  }

  #remove(records: readonly ConsumerRecord[]): void {
    for (const record of records) {
      this.#waitingBytes -= this.#waiting.get(record) ?? 0
      this.#waiting.delete(record)
    }
    this.#applyBackpressure()
  }

  #want(bytes: number): void {
    this.#wantedBytes = bytes
    this.#applyBackpressure()
  }

  #isFull(): boolean {
    const count = this.#waiting.size
    return count >= RECORDS_MAX || (count > 0 && this.#waitingBytes >= this.#wantedBytes)
  }

  /** Pauses the consumer while the buffer is full, so that at most one poll's records are added between reads. */
  #applyBackpressure(): void {
    if (this.#isClosed) return
    const { consumer } = this
    if (this.#isFull()) consumer.pause(consumer.assignment())
    else consumer.resume(consumer.paused())
  }

  /** Waits for a timer, so that a poll that has just returned has added its records to the buffer. */
  #betweenPolls(): Promise<void> {
    return sleep(this.#world, 0)
  }

  async #waitWhile(holds: () => boolean, deadlineMs: number, signal: AbortSignal): Promise<void> {
    const { clock } = this.#world
    while (holds() && clock.monotonicMs() < deadlineMs) await sleep(this.#world, CHECK_MS, signal)
  }
}
