// Merges the partitions of each topic by record timestamp. A key moves to another partition when partitions are added,
// or when a new type or name changes the key's bytes. A record that is read late would then overwrite a newer row.
//
// Each partition keeps its own order. A record waits until every other partition of its topic has a later record, or
// has reached its end. If the key hashes show which record is earlier, they override the timestamps.

import { topicPartitionKey } from '@odradek/base'
import type { ConsumerRecord, TopicPartition } from '@odradek/client'
import { keyForm } from './key-form.ts'
import { KeyHomes, leastPartitionCount } from './key-homes.ts'
import { isLaterInLog } from './log-position.ts'

/** A partition is paused while its waiting records reach this size, or its share of the total limit. */
const PARTITION_BYTES_MAX = 2 << 20
const ALL_BYTES_MAX = 64 << 20
const RECORD_BYTES = 200
/**
 * After the key form changes, earlier records have this long to appear, because a transaction's commit does not reach
 * all partitions at once.
 */
const SETTLE_MS = 500
/** How long a producer may be unaware of new partitions: the default of `metadata.max.age.ms`. */
const STALE_PRODUCER_MS = 300_000

/** The part of the consumer that the merge uses. */
export interface OrderedLog {
  assignment(): readonly TopicPartition[]
  position(partition: TopicPartition): number
  endOffsets(partitions: readonly TopicPartition[]): Promise<ReadonlyMap<string, number>>
  /**
   * The topics that have new, still unassigned partitions. Their records wait, because those partitions may have
   * earlier records.
   */
  findGrown(topics: readonly string[]): Promise<ReadonlySet<string>>
}

export type OrderedRecord = Pick<
  ConsumerRecord,
  'topic' | 'partition' | 'offset' | 'timestamp' | 'rawKey' | 'rawValue'
> &
  Partial<Pick<ConsumerRecord, 'producerId' | 'timestampType'>>

const sizeOf = ({ rawKey, rawValue }: OrderedRecord): number =>
  RECORD_BYTES + (rawKey?.length ?? 0) + (rawValue?.length ?? 0)

/**
 * Whether the displaced record may nevertheless be the later one. The source's log position decides where both records
 * have one. Otherwise it may be later if a broker set its timestamp, or if its producer has another partitioner or stale
 * metadata.
 */
function mayBeLater(displaced: OrderedRecord, other: OrderedRecord, homes: KeyHomes): boolean {
  const isLater = isLaterInLog(displaced, other)
  if (isLater !== undefined) return isLater

  const leadMs = displaced.timestamp - other.timestamp
  if (leadMs > 0 && displaced.timestampType === 'LogAppendTime') return true

  const isSameProducer = (displaced.producerId ?? -1) >= 0 && displaced.producerId === other.producerId
  return !isSameProducer && leadMs >= 0 && (leadMs <= STALE_PRODUCER_MS || homes.mayBeOfOtherPartitioner(displaced))
}

/** The waiting records of a partition. */
class Queue<Item extends OrderedRecord> {
  readonly source: TopicPartition
  bytes = 0
  #records: Item[] = []
  #taken = 0
  #keyForm: string | undefined
  #leastCount: number | undefined
  /** The last waiting displaced records, by the highest partition count that the topic can have had at the time. */
  readonly #displaced = new Map<number, Item>()
  /** The number of trailing records that `findDisplaced` has not examined. */
  #unseen = 0

  constructor({ topic, partition }: TopicPartition) {
    this.source = { topic, partition }
  }

  get first(): Item | undefined {
    return this.#records[this.#taken]
  }

  get firstMs(): number {
    return this.first?.timestamp ?? 0
  }

  get #firstLeastCount(): number {
    this.#leastCount ??= this.first === undefined ? 0 : leastPartitionCount(this.first)
    return this.#leastCount
  }

  get hasDisplaced(): boolean {
    return this.#displaced.size > 0
  }

  get firstKeyForm(): string {
    this.#keyForm ??= keyForm(this.first?.rawKey ?? null)
    return this.#keyForm
  }

  findDisplaced(homes: KeyHomes, partitionCount: number): void {
    for (const record of this.#records.slice(Math.max(this.#taken, this.#records.length - this.#unseen))) {
      const countMax = homes.findFormerCountMax(record, partitionCount)
      if (countMax !== undefined) this.#displaced.set(countMax, record)
    }
    this.#unseen = 0
  }

  /** Whether a waiting record was written before the topic grew, and the first one of `queue` afterwards. */
  hasEarlierThan(queue: Queue<Item>, homes: KeyHomes): boolean {
    const { first } = queue
    if (first === undefined) return false

    for (const [countMax, record] of this.#displaced) {
      if (countMax < queue.#firstLeastCount && !mayBeLater(record, first, homes)) return true
    }
    return false
  }

  push(record: Item): void {
    this.#unseen++
    if (this.#taken > 0) this.#records = this.#records.slice(this.#taken)
    this.#taken = 0
    this.#records.push(record)
    this.bytes += sizeOf(record)
  }

  take(): Item {
    const record = this.#records[this.#taken++]
    this.bytes -= sizeOf(record)
    this.#keyForm = undefined
    this.#leastCount = undefined
    for (const [countMax, last] of this.#displaced) {
      if (last === record) this.#displaced.delete(countMax)
    }
    return record
  }
}

export class TimeOrder<Item extends OrderedRecord = ConsumerRecord> {
  readonly #clock: { monotonicMs(): number }
  readonly #log: OrderedLog
  /** Only for partitions with waiting records. */
  readonly #queues = new Map<string, Queue<Item>>()
  /**
   * The end offsets. They were fetched after all waiting records were written, so no earlier record lies beyond them.
   */
  #ends: ReadonlyMap<string, number> = new Map()
  /** Found after the ends were fetched. */
  #grown: ReadonlySet<string> = new Set()
  /** By topic: the form of the last released key. */
  readonly #keyForms = new Map<string, string>()
  readonly #homes = new KeyHomes()
  /** The end offsets from at least `SETTLE_MS` ago, and their pending successor. */
  #settled: ReadonlyMap<string, number> = new Map()
  #settling: { readonly ends: ReadonlyMap<string, number>; readonly atMs: number } | undefined

  constructor(clock: { monotonicMs(): number }, log: OrderedLog) {
    this.#clock = clock
    this.#log = log
  }

  /** The offset of the partition's first waiting record. */
  waitingFrom(partition: TopicPartition): number | undefined {
    return this.#queues.get(topicPartitionKey(partition))?.first?.offset
  }

  /** The partitions to pause before the next poll. */
  fullPartitions(): TopicPartition[] {
    const bytesMax = Math.min(PARTITION_BYTES_MAX, ALL_BYTES_MAX / this.#queues.size)
    return [...this.#queues.values()].filter(({ bytes }) => bytes >= bytesMax).map(({ source }) => source)
  }

  /** Returns the records that are next in order. After an error all polled records wait. */
  async merge(polled: readonly Item[]): Promise<readonly Item[]> {
    const assigned = Map.groupBy(this.#log.assignment(), ({ topic }) => topic)
    for (const record of polled) this.#enqueue(record)
    // After an empty poll, the awaited partition may have been truncated.
    if (polled.length === 0) this.#ends = new Map()
    this.#settle()
    if (this.#queues.size === 0) return []

    const waiting = Map.groupBy(this.#queues.values(), ({ source }) => source.topic)
    const unfinished = await this.#findUnfinished([...waiting.keys()].flatMap((topic) => assigned.get(topic) ?? []))
    const isAwaited = (key: string): boolean => unfinished.has(key) && !this.#queues.has(key)

    return [...waiting].flatMap(([topic, queues]) => {
      const keys = assigned.get(topic)?.map(topicPartitionKey) ?? []
      if (this.#grown.has(topic) || keys.some(isAwaited)) return []
      if (keys.length === 1) return this.#takeAll(queues[0])

      // Only here is it certain that no waiting record was written to a topic with more partitions.
      for (const queue of queues) queue.findDisplaced(this.#homes, keys.length)
      return this.#takeEarliest(topic, queues, unfinished)
    })
  }

  /** Forgets the waiting records of partitions that are read again from another offset. */
  drop(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) {
      this.#queues.delete(topicPartitionKey(partition))
      this.#keyForms.delete(partition.topic)
    }
    this.#ends = new Map()
  }

  /** Stops waiting at a new key form once `SETTLE_MS` has passed. */
  #settle(): void {
    if (this.#settling === undefined || this.#clock.monotonicMs() < this.#settling.atMs) return
    this.#settled = this.#settling.ends
    this.#settling = undefined
    this.#ends = new Map()
  }

  #enqueue(record: Item): void {
    const key = topicPartitionKey(record)
    const queue = this.#queues.get(key) ?? new Queue<Item>(record)
    this.#queues.set(key, queue)
    queue.push(record)

    const isBeyondEnds = this.#ends.size > 0 && record.offset >= (this.#ends.get(key) ?? 0)
    if (isBeyondEnds) this.#ends = new Map()
  }

  async #findUnfinished(partitions: readonly TopicPartition[]): Promise<Set<string>> {
    const hasAllEnds = partitions.every((partition) => this.#ends.has(topicPartitionKey(partition)))
    if (!hasAllEnds || this.#grown.size > 0) {
      const ends = await this.#log.endOffsets(partitions)
      this.#grown = await this.#log.findGrown([...new Set(partitions.map(({ topic }) => topic))])
      this.#ends = ends
    }

    const unfinished = new Set<string>()
    for (const partition of partitions) {
      const key = topicPartitionKey(partition)
      if (this.#log.position(partition) < (this.#ends.get(key) ?? 0)) unfinished.add(key)
    }
    return unfinished
  }

  /** The queues whose first records need not wait for displaced ones. */
  #findReady(topic: string, open: readonly Queue<Item>[]): readonly Queue<Item>[] {
    const behind = open.filter(({ hasDisplaced }) => hasDisplaced)
    if (behind.length === 0 || this.#homes.isForeign(topic)) return open

    const mustWait = (queue: Queue<Item>): boolean =>
      behind.some((other) => other !== queue && other.hasEarlierThan(queue, this.#homes))
    const ready = open.filter((queue) => !mustWait(queue))
    return ready.length > 0 ? ready : open
  }

  #takeAll(queue: Queue<Item>): Item[] {
    const passed: Item[] = []
    while (queue.first !== undefined) passed.push(queue.take())
    this.#queues.delete(topicPartitionKey(queue.source))
    return passed
  }

  /** Stops when an unfinished partition has no waiting record, because its next record may be the earliest. */
  #takeEarliest(topic: string, queues: readonly Queue<Item>[], unfinished: ReadonlySet<string>): Item[] {
    const passed: Item[] = []
    const open = [...queues]

    while (open.length > 0) {
      // Within one millisecond, the keys of the former form are the earlier ones.
      const form = this.#keyForms.get(topic)
      const precedes = (a: Queue<Item>, b: Queue<Item>): boolean =>
        a.firstMs === b.firstMs ? b.firstKeyForm !== form && a.firstKeyForm === form : a.firstMs < b.firstMs
      const queue = this.#findReady(topic, open).reduce((earliest, each) =>
        precedes(each, earliest) ? each : earliest
      )

      const key = topicPartitionKey(queue.source)
      const hasNewForm = form !== undefined && form !== queue.firstKeyForm
      if (hasNewForm && (queue.first?.offset ?? 0) >= (this.#settled.get(key) ?? 0)) {
        this.#settling ??= { ends: this.#ends, atMs: this.#clock.monotonicMs() + SETTLE_MS }
        break
      }

      this.#keyForms.set(topic, queue.firstKeyForm)
      passed.push(queue.take())
      if (queue.first !== undefined) continue

      this.#queues.delete(key)
      if (unfinished.has(key)) break
      open.splice(open.indexOf(queue), 1)
    }
    return passed
  }
}
