// The partitions of one fetch session. Once the client has seen everything in a partition, the partition is idle
// ("resting"), and fetches skip it until the replica or the client changes it. The cost of a fetch therefore depends on
// the number of changes, not on the size of the session. This file uses no clock or I/O.
import { ZERO_UUID } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import type { DelayedFetch, FetchSource, ReadableEnd } from './delayed-fetch.ts'

/** One partition of a fetch: the client's request and the last response. */
export interface FetchPartition {
  /** The topic's name. If the request identifies the topic by id, this is empty while the id is unknown. */
  topic: string
  /** ZERO_UUID when the request names topics by name. */
  readonly topicId: string
  readonly partition: number
  maxBytes: number
  currentLeaderEpoch: number
  fetchOffset: number
  lastFetchedEpoch: number
  logStartOffset: number
  sentHighWatermark: number
  sentLogStartOffset: number
}

export type PartitionName = Pick<FetchPartition, 'topic' | 'topicId' | 'partition'>

/** A replica, which wakes its resting readers at each change, before it notifies its waiting fetches. */
export interface RestingSource extends FetchSource {
  readonly restingReaders: Map<FetchPartition, SessionPartitions>
  readonly logStartOffset: number
  /** Called when the partition of a follower wakes, with the time of the last fetch that has skipped it. */
  onRested(replicaId: number, fetchedMs: number): void
}

/** The parts of the metadata that can change the result of a read without a change of its replica. */
const READ_METADATA = ['acls', 'brokers', 'configResources', 'featureLevels', 'topicIds'] as const

export interface SessionFetch {
  readonly metadata: Pick<MetadataImage, (typeof READ_METADATA)[number]>
  readonly end: ReadableEnd
  /** Undefined for a consumer. */
  readonly replicaId: number | undefined
  readonly nowMs: number
}

/** The maximum delay until a reader learns that retention has advanced the log start offset. */
const REVIEW_MS = 3000

export class SessionPartitions {
  /** The waiting fetch of the session, which watches each partition that wakes. */
  parked: DelayedFetch | undefined
  /** The number of partitions woken so far. A fetch compares it before and after a read that took time. */
  wakes = 0
  readonly #all = new Map<string, FetchPartition>()
  readonly #awake = new Set<FetchPartition>()
  readonly #resting = new Map<FetchPartition, RestingSource>()
  #lastFetch: SessionFetch | undefined
  #reviewedMs = 0

  get size(): number {
    return this.#all.size
  }

  get isAnyResting(): boolean {
    return this.#resting.size > 0
  }

  /** The partitions to read, in their order. */
  awake(): FetchPartition[] {
    return [...this.#awake]
  }

  /** Adds a partition, or takes the client's new values for a known one. */
  put(wanted: FetchPartition): void {
    const key = sessionPartitionKey(wanted)
    const known = this.#all.get(key)
    if (known === undefined) {
      this.#all.set(key, wanted)
      this.#awake.add(wanted)
      return
    }
    known.maxBytes = wanted.maxBytes
    known.currentLeaderEpoch = wanted.currentLeaderEpoch
    known.fetchOffset = wanted.fetchOffset
    known.lastFetchedEpoch = wanted.lastFetchedEpoch
    known.logStartOffset = wanted.logStartOffset
    this.wake(known)
  }

  forget(name: PartitionName): void {
    const key = sessionPartitionKey(name)
    const known = this.#all.get(key)
    if (known === undefined) return
    this.wake(known)
    this.#awake.delete(known)
    this.#all.delete(key)
  }

  /** Replicas keep no reference to a session that has ended. */
  close(): void {
    this.wakeAll()
    this.#awake.clear()
  }

  /** Moves a partition that returned records to the end, so that all get their turn when responses are full. */
  rotate(served: FetchPartition): void {
    if (this.#awake.size > 1 && this.#awake.delete(served)) this.#awake.add(served)
  }

  rest(entry: FetchPartition, source: RestingSource): void {
    if (!this.#awake.delete(entry)) return
    this.#resting.set(entry, source)
    source.restingReaders.set(entry, this)
  }

  wake(entry: FetchPartition): void {
    const source = this.#resting.get(entry)
    if (source === undefined) return
    source.restingReaders.delete(entry)
    this.#resting.delete(entry)
    this.#awake.add(entry)
    this.wakes++
    if (this.#lastFetch?.replicaId !== undefined) source.onRested(this.#lastFetch.replicaId, this.#lastFetch.nowMs)
    if (this.parked?.isDone === false) this.parked.watch(source)
  }

  /**
   * Called at each fetch. Wakes the partitions that changes of the metadata or retention affect, because replicas
   * report neither.
   */
  review(fetch: SessionFetch): void {
    const last = this.#lastFetch
    const isSameReader = last?.end === fetch.end && last.replicaId === fetch.replicaId
    if (!isSameReader || READ_METADATA.some((part) => last.metadata[part] !== fetch.metadata[part])) this.wakeAll()
    this.#lastFetch = fetch
    if (fetch.nowMs - this.#reviewedMs < REVIEW_MS) return
    this.#reviewedMs = fetch.nowMs
    this.#resting.forEach((source, entry) => {
      if (source.logStartOffset !== entry.sentLogStartOffset) this.wake(entry)
    })
  }

  wakeAll(): void {
    for (const entry of this.#resting.keys()) this.wake(entry)
  }
}

function sessionPartitionKey({ topic, topicId, partition }: PartitionName): string {
  return topicId === ZERO_UUID ? `${partition}:${topic}` : `${partition}#${topicId}`
}
