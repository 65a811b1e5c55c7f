// The records of one partition in one response to ShareFetch. The data may contain more records than this consumer has
// acquired, and an acquired offset may have no record (a gap, which is reported to the broker). Synchronous and lazy.
import { ExtensionTag, readExtension, type ShareFetchResponse } from '@odradek/protocol'
import type { RecordRange } from '../consumer/consumer-records.ts'
import { type Deserializers, FetchedRecords } from '../consumer/fetch/fetched-records.ts'
import { PartitionState } from '../consumer/fetch/partition-state.ts'
import type { ConsumerRecord } from '../consumer/record.ts'
import type { AnyRecord, SharePartition } from './share-partition.ts'

export type ShareFetchedPartition = ShareFetchResponse['responses'][number]['partitions'][number]

type Ranges = ShareFetchedPartition['acquiredRecords']

export interface AcquiredOptions {
  readonly checksCrc: boolean
  /** True to release a batch that cannot be read, instead of rejecting it. */
  readonly keepsDamaged?: boolean
  readonly decompressedBytesMax?: number
  readonly onAck: (partition: SharePartition, offset: number) => void
}

/** The number of records that are searched at once for acquired ones. */
const STEP = 500

export class AcquiredRecords {
  readonly partition: SharePartition
  readonly sizeInBytes: number
  readonly #state: PartitionState
  readonly #fetched: FetchedRecords
  readonly #ranges: Ranges
  readonly #keepsDamaged: boolean
  /** Decoded records that are not delivered yet. */
  #read: AnyRecord[] = []
  #readAt = 0
  #rangeAt = 0
  /** The first acquired offset without an acknowledgement. */
  #next: number

  constructor(
    partition: SharePartition,
    data: Pick<ShareFetchedPartition, 'records' | 'acquiredRecords'>,
    options: AcquiredOptions
  ) {
    this.partition = partition
    this.#keepsDamaged = options.keepsDamaged ?? false
    this.#ranges = inOrder(data.acquiredRecords)
    const first = this.#ranges[0]?.firstOffset ?? 0
    this.#next = first
    this.#state = new PartitionState(partition.location.topic, partition.location.partition)
    this.#state.seek(first)
    const ranges = this.#ranges
    const hooks = {
      onAck: (offset: number) => options.onAck(partition, offset),
      getDeliveryCount: (offset: number) => findRange(ranges, offset)?.deliveryCount ?? 1
    }
    const settings = { ...options, isReadCommitted: false }
    this.#fetched = new FetchedRecords(
      this.#state,
      first,
      { records: data.records, abortedTransactions: null },
      settings,
      hooks
    )
    this.sizeInBytes = this.#fetched.sizeInBytes
  }

  /** Returns the number of failed attempts of a record that another worker has offered. */
  readAttempts(offset: number): number {
    const range = findRange(this.#ranges, offset)
    const data = range && readExtension(range, ExtensionTag.SHARE_LOCKS)
    return data?.length === 4 ? data.readUInt32BE() : 0
  }

  get isDrained(): boolean {
    return this.#rangeAt >= this.#ranges.length
  }

  /**
   * Appends up to `max` records to `out`, and marks them as held. Corrupt data throws only while `out` is empty. The
   * corrupt batch is then rejected, and the later records are released.
   */
  take<K, V>(max: number, deserializers: Deserializers<K, V>, out: ConsumerRecord<K, V>[]): RecordRange | undefined {
    const from = out.length
    while (out.length - from < max && !this.isDrained) {
      if (this.#readAt === this.#read.length && !this.#readMore(deserializers, out.length > 0)) break
      const record = this.#read[this.#readAt++]
      if (!this.#isAcquired(record.offset)) continue
      this.partition.hold(record)
      out.push(record as ConsumerRecord<K, V>)
    }
    return out.length === from ? undefined : { state: this.#state, from, to: out.length }
  }

  /** Acknowledges the undelivered records up to `lastOffset` as `type`. */
  giveUp(type: 'release' | 'reject' | 'gap', lastOffset = Number.POSITIVE_INFINITY): void {
    while (!this.isDrained && this.#next <= lastOffset) {
      const rangeEnd = this.#ranges[this.#rangeAt].lastOffset
      this.partition.settle(this.#next, Math.min(lastOffset, rangeEnd), type)
      if (lastOffset < rangeEnd) {
        this.#next = lastOffset + 1
        return
      }
      this.#nextRange()
    }
  }

  /** Returns false at the end, or before damaged data when there are records to deliver first. */
  #readMore<K, V>(deserializers: Deserializers<K, V>, hasRecords: boolean): boolean {
    const read: ConsumerRecord<K, V>[] = []
    try {
      this.#fetched.take(STEP, deserializers, read)
    } catch (error) {
      if (hasRecords) return false
      if (!this.#keepsDamaged) this.giveUp('reject', this.#fetched.batchLastOffset)
      this.giveUp('release')
      throw error
    }
    this.#read = read as AnyRecord[]
    this.#readAt = 0
    if (read.length > 0) return true
    this.giveUp('gap')
    return false
  }

  /** Advances to the offset; acquired offsets before it without a record are gaps. */
  #isAcquired(offset: number): boolean {
    while (this.#rangeAt < this.#ranges.length) {
      const { firstOffset, lastOffset } = this.#ranges[this.#rangeAt]
      if (offset < firstOffset) return false
      if (offset <= lastOffset) {
        this.partition.settle(this.#next, offset - 1, 'gap')
        this.#next = offset + 1
        if (offset === lastOffset) this.#nextRange()
        return true
      }
      this.partition.settle(this.#next, lastOffset, 'gap')
      this.#nextRange()
    }
    return false
  }

  #nextRange(): void {
    this.#rangeAt++
    this.#next = this.#ranges[this.#rangeAt]?.firstOffset ?? 0
  }
}

/** Sorts the broker's ranges, and drops empty and overlapping ones. */
function inOrder(ranges: Ranges): Ranges {
  const sorted = ranges.toSorted((a, b) => a.firstOffset - b.firstOffset)
  let end = -1
  return sorted.filter(({ firstOffset, lastOffset }) => {
    if (firstOffset <= end || lastOffset < firstOffset) return false
    end = lastOffset
    return true
  })
}

function findRange(ranges: Ranges, offset: number): Ranges[number] | undefined {
  let low = 0
  let high = ranges.length - 1
  while (low < high) {
    const middle = (low + high + 1) >> 1
    if (ranges[middle].firstOffset <= offset) low = middle
    else high = middle - 1
  }
  return ranges[low]
}
