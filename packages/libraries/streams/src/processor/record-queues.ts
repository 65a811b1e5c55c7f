// A task's unprocessed records, in one queue per partition. The next record is the queue head with the lowest
// timestamp, so the available records are processed in timestamp order. The queues also own the task's stream time,
// which a record from the future does not advance (watermarks/future-times.ts).
import { Heap } from '@odradek/base'
import type { Serde, TopicPartition } from '@odradek/client'
import { requireSynchronous } from '../errors.ts'
import { FutureTimes } from '../watermarks/future-times.ts'
import { takeSortTime } from '../watermarks/sort-times.ts'
import { type HeldRange, TimeOrder } from '../watermarks/time-order.ts'
import type { RawRecord, RecordContext } from './record.ts'
import type { RunningNode, TimestampExtractor } from './types.ts'

export interface QueueSource {
  readonly node: RunningNode
  readonly key: Serde<unknown>
  readonly value: Serde<unknown>
  readonly extract: (...args: Parameters<TimestampExtractor>) => number
}

export interface QueuedRecord {
  readonly raw: RawRecord
  readonly source: QueueSource
  readonly context: RecordContext
  readonly key: unknown
  readonly value: unknown
  /** The size of key and value. */
  readonly bytes: number
  /** The timestamp was ahead of the reader's clock. */
  readonly isFuture: boolean
}

export interface ReaderClock {
  now(): number
  /** The number of queued records above which a partition is no longer fetched. */
  readonly queuedMax: number
}

export interface QueueProgress extends TopicPartition {
  readonly offset: number
  readonly partitionTime: number
  readonly held?: HeldRange
}

/** What the queues of a task share. */
interface Shared {
  readonly events: QueueEvents
  readonly future: FutureTimes
  readonly queuedMax: number
  /** The time up to which sorted links hand out their records; Infinity if the task sorts none. */
  completeTime: number
  /** True if sorted links hand out the records that they hold, and hold no further ones. */
  isInOffsetOrder?: boolean
  /** True if the task has input beside its sorted links, and all of it feeds tables. */
  hasOnlyTables?: boolean
}

/** Callbacks for records that cannot be deserialized or have no valid timestamp. They may throw. */
export interface QueueEvents {
  unreadable(record: RawRecord, error: unknown): void
  withoutTime(record: RawRecord): void
}

class PartitionQueue {
  readonly topic: string
  readonly partition: number
  readonly source: QueueSource
  readonly #shared: Shared
  readonly #records: RawRecord[] = []
  #taken = 0
  /** The topic id of the newest record that has one. */
  #topicId: string | undefined
  /** The records after a head from the future that have been examined, and the timestamp of the first one on time. */
  #ahead: { count: number; time: number | undefined } | undefined
  head: QueuedRecord | undefined
  /** The head's place among the heads of all queues. */
  mergeTime = -1
  order: TimeOrder | undefined
  /** The queue gets no further record before it is empty. */
  isDraining = false
  /** The highest timestamp so far; -1 without one. */
  partitionTime: number
  /** The offset after the last record that was processed, skipped or held. */
  nextOffset: number | undefined

  constructor(topicPartition: TopicPartition, source: QueueSource, shared: Shared, partitionTime: number) {
    this.topic = topicPartition.topic
    this.partition = topicPartition.partition
    this.source = source
    this.#shared = shared
    this.partitionTime = partitionTime
  }

  get size(): number {
    return this.#records.length - this.#taken + (this.head === undefined ? 0 : 1)
  }

  add(record: RawRecord): void {
    // The offsets of a recreated topic start again.
    const isFirstOfSuccessor = this.#topicId !== undefined && this.#isOfOtherTopic(record)
    if (isFirstOfSuccessor || (this.size === 0 && record.offset < (this.nextOffset ?? 0)))
      this.nextOffset = record.offset
    this.#topicId = record.topicId ?? this.#topicId
    if (this.size === 0 && this.order === undefined) this.#offer(record)
    else this.#records.push(record)
    this.advance()
  }

  take(): QueuedRecord {
    const record = this.head as QueuedRecord
    if (!record.isFuture) this.partitionTime = Math.max(this.partitionTime, record.context.timestamp)
    if (!this.order?.remove(record.raw)) this.#pass(record.raw)
    this.head = undefined
    this.advance()
    return record
  }

  /** Reads the next record that can be used. */
  advance(): void {
    while (this.head === undefined) {
      const next: RawRecord | undefined = this.#records[this.#taken]
      const isUnsorted = next !== undefined && this.order?.canSort(next, this.#shared.future) === false
      const due = this.order?.due(isUnsorted ? Number.POSITIVE_INFINITY : this.#handOutTime)
      if (due !== undefined) {
        this.head = this.#read(due)
        if (this.head === undefined) this.order?.remove(due)
      } else if (next !== undefined) this.#offer(this.#shift(), isUnsorted)
      else return
    }
  }

  /**
   * A head from the future takes the place of the next record on time, which would otherwise wait behind it while the
   * other queues advance time. Returns false if that record may still be on the broker.
   */
  placeFutureHead({ context: { timestamp } }: QueuedRecord): boolean {
    this.mergeTime = -1
    // In a sorted link it goes first, so that no stream passes the watermark. It only lets the rows of tables pass.
    if (this.order !== undefined && !this.#shared.hasOnlyTables) return true
    if (this.order !== undefined && Number.isFinite(this.order.oldestTime)) {
      this.mergeTime = this.order.oldestTime
      return true
    }

    this.#ahead ??= { count: 0, time: undefined }
    const ahead = this.#ahead
    while (ahead.time === undefined && this.#taken + ahead.count < this.#records.length) {
      const time = this.#peekTime(this.#records[this.#taken + ahead.count++])
      if (time >= 0 && !this.#shared.future.isFuture(time)) ahead.time = time
    }
    // A full queue gets no further record. The negative time puts it first, in timestamp order with other such queues.
    if (this.size > this.#shared.queuedMax || this.isDraining) ahead.time ??= -1
    this.mergeTime = ahead.time === -1 ? -1 / timestamp : Math.min(timestamp, ahead.time ?? timestamp)
    return ahead.time !== undefined
  }

  get #handOutTime(): number {
    return this.#shared.isInOffsetOrder ? Number.POSITIVE_INFINITY : this.#shared.completeTime
  }

  #shift(): RawRecord {
    const record = this.#records[this.#taken++]
    if (this.#ahead !== undefined && --this.#ahead.count <= 0) this.#ahead = undefined
    // Under load the queue never becomes empty, so processed records are removed once they make up half of the array.
    if (this.#taken * 2 >= this.#records.length) {
      this.#records.splice(0, this.#taken)
      this.#taken = 0
    }
    return record
  }

  #offer(record: RawRecord, isUnsorted = false): void {
    if (isUnsorted || !this.order?.keep(record, this.#handOutTime)) this.head = this.#read(record)
    if (this.head === undefined) this.#pass(record)
  }

  /** The queued records of a deleted topic are still processed, but their offsets are no progress in its successor. */
  #pass(record: RawRecord): void {
    if (record.deletedKey !== undefined) return
    if (!this.#isOfOtherTopic(record)) this.nextOffset = record.offset + 1
  }

  #isOfOtherTopic({ topicId }: RawRecord): boolean {
    return topicId !== undefined && topicId !== this.#topicId
  }

  /** Returns -1 after a failure, which is reported when the record becomes the head. */
  #peekTime(raw: RawRecord): number {
    try {
      const [key, value] = [this.#deserialize(raw, 'key'), this.#deserialize(raw, 'value')]
      const { topic, partition, offset, timestamp, headers } = raw
      return this.source.extract({ topic, partition, offset, timestamp, headers, key, value }, this.partitionTime)
    } catch {
      return -1
    }
  }

  #deserialize(raw: RawRecord, part: 'key' | 'value'): unknown {
    const bytes = part === 'key' ? raw.key : raw.value
    if (bytes === null) return null
    const serde = part === 'key' ? this.source.key : this.source.value
    const plain = serde.withHeaders?.(bytes, raw.headers, part) ?? bytes
    return requireSynchronous(serde.deserialize(plain, raw.topic), 'a serde')
  }

  #read(raw: RawRecord): QueuedRecord | undefined {
    const { topic, partition, offset, headers } = raw
    if (raw.deletedKey !== undefined) {
      const context = { topic, partition, offset, timestamp: raw.timestamp, headers }
      return { raw, bytes: 0, source: this.source, context, key: raw.deletedKey, value: null, isFuture: false }
    }

    let key: unknown
    let value: unknown
    try {
      key = this.#deserialize(raw, 'key')
      value = this.#deserialize(raw, 'value')
    } catch (error) {
      this.#shared.events.unreadable(raw, error)
      return undefined
    }

    const timestamp = this.source.extract(
      { topic, partition, offset, timestamp: raw.timestamp, headers, key, value },
      this.partitionTime
    )
    if (timestamp >= 0) {
      const bytes = (raw.key?.length ?? 0) + (raw.value?.length ?? 0)
      const context = { topic, partition, offset, timestamp, headers }
      return { raw, bytes, source: this.source, context, key, value, isFuture: this.#shared.future.isFuture(timestamp) }
    }

    this.#shared.events.withoutTime(raw)
    return undefined
  }
}

export class RecordQueues {
  /** By topic and partition. */
  readonly #queues = new Map<string, PartitionQueue[]>()
  #all: readonly PartitionQueue[] = []
  #byTime = new Heap<PartitionQueue>(compareHeads)
  /** The queues whose head is from the future, and has no record on time behind it. */
  readonly #unplaced = new Set<PartitionQueue>()
  /** The queues with a `TimeOrder`. */
  #sorted: PartitionQueue[] = []
  #sortedTopics: readonly string[] = []
  readonly #shared: Shared
  readonly #now: () => number
  #count = 0
  readonly #findSource: (topic: string) => QueueSource
  readonly #sources = new Map<string, QueueSource>()
  /** The number of empty queues. */
  #emptyCount = 0
  /** The highest timestamp of the records taken so far, except those from the future; -1 before the first. */
  streamTime = -1

  /** Without a clock, no record is from the future. */
  constructor(sourceOf: (topic: string) => QueueSource, events: QueueEvents, clock?: ReaderClock) {
    const { now = () => Number.POSITIVE_INFINITY, queuedMax = 0 } = clock ?? {}
    this.#findSource = sourceOf
    this.#now = now
    this.#shared = { events, future: new FutureTimes(now), queuedMax, completeTime: Number.POSITIVE_INFINITY }
  }

  get future(): FutureTimes {
    return this.#shared.future
  }

  findSource(topic: string): QueueSource {
    const source = this.#sources.get(topic) ?? this.#findSource(topic)
    this.#sources.set(topic, source)
    return source
  }

  /** `storedTime` and `held` were committed before a restart, possibly by an owner with another clock. */
  open(topic: string, partition: number, storedTime = -1, held?: HeldRange): PartitionQueue {
    const partitionTime = Math.min(storedTime, this.#now())
    const queue = new PartitionQueue({ topic, partition }, this.findSource(topic), this.#shared, partitionTime)
    if (held !== undefined || this.#sortedTopics.includes(topic)) this.#sort(queue, held)
    this.#count++
    const ofTopic = this.#queues.get(topic) ?? []
    ofTopic[partition] = queue
    this.#queues.set(topic, ofTopic)
    this.#listQueues()
    this.#emptyCount++
    this.streamTime = Math.max(this.streamTime, partitionTime)
    return queue
  }

  /** Drops the queue with its records. */
  close(topic: string, partition: number): void {
    const queue = this.#at(topic, partition)
    if (queue === undefined) return
    if (queue.head === undefined) this.#emptyCount--
    queue.head = undefined
    queue.mergeTime = -1
    this.#count--
    this.#unplaced.delete(queue)
    this.#sorted = this.#sorted.filter((each) => each !== queue)
    delete this.#queues.get(topic)?.[partition]
    this.#listQueues()
  }

  add(record: RawRecord): void {
    const queue = this.#at(record.topic, record.partition) ?? this.open(record.topic, record.partition)
    const wasEmpty = queue.head === undefined
    queue.add(takeSortTime(record))
    if (queue.head === undefined) return
    if (wasEmpty) {
      this.#emptyCount--
      this.#enqueue(queue, queue.head)
    } else if (queue.head.isFuture) this.#placeAgain(queue, queue.head)
  }

  /** A draining queue gets no record of its partition, so a head from the future must not wait for one. */
  setDraining({ topic, partition }: TopicPartition, isDraining: boolean): void {
    const queue = this.#at(topic, partition)
    if (queue === undefined) return
    queue.isDraining = isDraining
    if (queue.head?.isFuture) this.#placeAgain(queue, queue.head)
  }

  #placeAgain(queue: PartitionQueue, head: QueuedRecord): void {
    if (!this.#unplaced.has(queue) || !queue.placeFutureHead(head)) return
    this.#unplaced.delete(queue)
    this.#byTime = new Heap(compareHeads)
    for (const each of this.#all.filter(({ head }) => head !== undefined)) this.#byTime.add(each)
  }

  /** True if a record can be taken. */
  get hasRecords(): boolean {
    const { first } = this.#byTime
    if (first === undefined) return false
    // Other input waits for the sorted links, unless one of those already hands out a later record.
    if (first.mergeTime <= this.#shared.completeTime || first.head?.isFuture) return true
    return this.#sorted.some(({ head }) => head !== undefined)
  }

  /** From now on, the records of these links are taken by their sort times, as far as `release` allows. */
  sortLinks(links: readonly string[], completeTime: number, { hasOnlyTables = false } = {}): void {
    this.#shared.hasOnlyTables = hasOnlyTables
    this.#sortedTopics = links
    this.#shared.completeTime = completeTime
    for (const queue of this.#all) {
      if (queue.order === undefined && links.includes(queue.topic)) this.#sort(queue)
    }
  }

  /** Suspends the sorting, so that commits have no held range. Stream time still waits for `release`. */
  setOffsetOrder(isInOffsetOrder: boolean): void {
    if (isInOffsetOrder === this.isInOffsetOrder) return
    this.#shared.isInOffsetOrder = isInOffsetOrder
    this.release(-1)
  }

  get isInOffsetOrder(): boolean {
    return this.#shared.isInOffsetOrder ?? false
  }

  get isSorting(): boolean {
    return this.#sortedTopics.length > 0
  }

  /** True if records have been read that wait for `release`, or for their turn after it. */
  get isHolding(): boolean {
    return this.#sorted.some(({ order }) => Number.isFinite(order?.oldestTime))
  }

  /** True if a record may be done that follows a held one in its partition. */
  get isOutOfOrder(): boolean {
    return this.#sorted.some(({ order }) => order?.isOutOfOrder)
  }

  /** Lets the records up to `time` be taken, but none that would overtake a held range that is still being read. */
  release(time: number): void {
    for (const { order, nextOffset = -1 } of this.#sorted) order?.onRead(nextOffset)
    const until = Math.min(time, ...this.#sorted.map(({ order }) => order?.replayedTime ?? time))
    this.#shared.completeTime = Math.max(this.#shared.completeTime, until)
    for (const queue of this.#sorted) {
      if (queue.head !== undefined) continue
      queue.advance()
      if (queue.head === undefined) continue
      this.#emptyCount--
      this.#enqueue(queue, queue.head)
    }
  }

  /** No record of a sorted link that is still to be taken is older, unless it is late. */
  get sortedTime(): number {
    let time = this.#shared.completeTime
    for (const { order } of this.#sorted) time = Math.min(time, order?.oldestTime ?? time)
    return time
  }

  /** The stream time that the task would reach if no record had to wait for `release`. */
  get readTime(): number {
    if (!this.isSorting) return this.streamTime
    const { head } = this.#byTime.first ?? {}
    const headTime = head === undefined || head.isFuture ? -1 : head.context.timestamp
    return Math.max(this.streamTime, headTime, ...this.#sorted.map(({ order }) => order?.newestTime ?? -1))
  }

  /** Lets a timestamp that has waited for the clock count. */
  reach(time: number): void {
    if (time <= this.streamTime) return
    this.streamTime = time
    for (const queue of this.#all) queue.partitionTime = time
  }

  get size(): number {
    return this.#all.reduce((sum, { size }) => sum + size, 0)
  }

  /** Advances the partition's progress to `offset`, but not past a record that is still queued. */
  skipTo({ topic, partition }: TopicPartition, offset: number): void {
    const queue = this.#at(topic, partition)
    if (queue?.size === 0) queue.nextOffset = Math.max(offset, queue.nextOffset ?? 0)
    else if (queue !== undefined) queue.nextOffset ??= queue.head?.raw.offset
  }

  /** Like `skipTo`, but also follows a consumer back: the progress in a deleted topic would skip records of its successor. */
  followPosition(topicPartition: TopicPartition, position: number): void {
    const queue = this.#at(topicPartition.topic, topicPartition.partition)
    if (queue?.size === 0) queue.nextOffset = position
    else this.skipTo(topicPartition, position)
  }

  /** True when every partition has a queued record on time. */
  get isComplete(): boolean {
    return this.#emptyCount === 0 && this.#unplaced.size === 0
  }

  /** The partitions whose next record is on the broker, and may be older than the records of other partitions. */
  empty(): TopicPartition[] {
    return this.#all.filter((queue) =>
      queue.head === undefined ? !this.#sortedTopics.includes(queue.topic) : this.#unplaced.has(queue)
    )
  }

  take(): QueuedRecord | undefined {
    const queue = this.#byTime.take()
    // The queue was closed while it was in the heap.
    if (queue === undefined || queue.head === undefined) return queue && this.take()
    const record = queue.take()
    if (record.isFuture) this.#unplaced.delete(queue)
    if (queue.head === undefined) this.#emptyCount++
    else this.#enqueue(queue, queue.head)

    const { future } = this.#shared
    if (record.isFuture) {
      this.reach(future.takeUndisputed())
      future.add(record.context.timestamp)
    } else {
      future.onTime()
      this.streamTime = Math.max(this.streamTime, record.context.timestamp)
    }
    return record
  }

  /** The offset of the next record if it is queued, and the highest timestamp up to and including that record. */
  front({ topic, partition }: TopicPartition): { readonly offset: number | undefined; readonly time: number } {
    const { head, order, nextOffset, partitionTime = -1 } = this.#at(topic, partition) ?? {}
    const time = head === undefined || head.isFuture ? partitionTime : Math.max(partitionTime, head.context.timestamp)
    // Held records have been read, so the front of a sorted link is behind them.
    return { offset: head && (order === undefined ? head.raw.offset : (nextOffset ?? head.raw.offset)), time }
  }

  queueSize(topic: string, partition: number): number {
    return this.#at(topic, partition)?.size ?? 0
  }

  /** The next offset to process in each partition. Partitions without a known offset are omitted. */
  *progress(): IterableIterator<QueueProgress> {
    for (const { topic, partition, nextOffset, partitionTime, head, order } of this.#all) {
      if (nextOffset === undefined) continue
      const held = order?.range(nextOffset)
      // Input that waits for the links must not hold back the tasks that write those.
      const isWaiting = this.isSorting && order === undefined && head?.isFuture === false
      const waitedTime = isWaiting ? Math.min(head.context.timestamp, this.#shared.completeTime + 1) : -1
      const progress = { topic, partition, offset: nextOffset, partitionTime: Math.max(partitionTime, waitedTime) }
      yield held === undefined ? progress : { ...progress, offset: held.from, held }
    }
  }

  #sort(queue: PartitionQueue, held?: HeldRange): void {
    queue.order = new TimeOrder(held)
    this.#sorted.push(queue)
  }

  #enqueue(queue: PartitionQueue, head: QueuedRecord): void {
    const { timestamp } = head.context
    queue.mergeTime = queue.order === undefined ? timestamp : Math.min(timestamp, head.raw.sortTime ?? timestamp)
    if (head.isFuture && this.#count > 1 && !queue.placeFutureHead(head)) this.#unplaced.add(queue)
    this.#byTime.add(queue)
  }

  #at(topic: string, partition: number): PartitionQueue | undefined {
    return this.#queues.get(topic)?.[partition]
  }

  #listQueues(): void {
    this.#all = [...this.#queues.values()].flat()
  }
}

function compareHeads(a: PartitionQueue, b: PartitionQueue): number {
  return a.mergeTime - b.mergeTime
}
