// The partitions of one fetch session, with a cursor for each. A fetch reads only the awake cursors, so its cost depends
// on the number of changes, not on the size of the session. This file uses no clock or I/O.
import { ZERO_UUID } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import { Cursor, type FetchPartition, type RestingSource } from '../replica/cursor.ts'
import type { DelayedFetch, ReadableEnd } from '../replica/delayed-fetch.ts'

export type PartitionName = Pick<FetchPartition, 'topic' | 'topicId' | 'partition'>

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

export class Subscription {
  /** The waiting fetch of the session, which watches each partition that wakes. */
  parked: DelayedFetch | undefined
  /** The number of cursors woken so far. A fetch compares it before and after a read that took time. */
  wakes = 0
  /** By topic and partition. */
  readonly #cursors = new Map<string, Map<number, Cursor>>()
  #size = 0
  /** All awake cursors, and those that have begun to rest since the last call of `awake`. */
  #queue: Cursor[] = []
  #withNewOffsets: Cursor[] = []
  #lastFetch: SessionFetch | undefined
  #reviewedMs = 0

  get size(): number {
    return this.#size
  }

  /** The cursors to read. Those that were served go last, so that all get their turn when responses are full. */
  awake(): Cursor[] {
    const awake: Cursor[] = []
    for (const cursor of this.#queue) {
      if (cursor.isClosed || cursor.restsAt !== undefined) cursor.turn = 'none'
      if (cursor.turn === 'queued') awake.push(cursor)
    }
    for (const cursor of this.#queue) {
      if (cursor.turn !== 'served') continue
      cursor.turn = 'queued'
      awake.push(cursor)
    }
    this.#queue = awake
    return awake.slice()
  }

  get hasNewOffsets(): boolean {
    return this.#withNewOffsets.length > 0
  }

  /** Returns the cursors that were passed to `onNewOffsets` since the last call. */
  takeNewOffsets(): Cursor[] {
    const taken = this.#withNewOffsets
    this.#withNewOffsets = []
    for (const cursor of taken) cursor.hasNewOffsets = false
    return taken
  }

  /** Adds a partition, or takes the client's new values for a known one. */
  put(wanted: FetchPartition): void {
    const ofTopic = this.#cursors.get(topicKey(wanted)) ?? new Map<number, Cursor>()
    const known = ofTopic.get(wanted.partition)
    if (known !== undefined) {
      known.move(wanted)
      return
    }
    const cursor = new Cursor(this, wanted)
    this.#cursors.set(topicKey(wanted), ofTopic.set(wanted.partition, cursor))
    this.#size++
    this.#enqueue(cursor)
  }

  forget(name: PartitionName): void {
    const ofTopic = this.#cursors.get(topicKey(name))
    ofTopic?.get(name.partition)?.close()
    if (ofTopic?.delete(name.partition)) this.#size--
    if (ofTopic?.size === 0) this.#cursors.delete(topicKey(name))
  }

  /** Replicas keep no reference to a session that has ended. */
  close(): void {
    this.#forEach((cursor) => cursor.close())
  }

  onWoken(cursor: Cursor, source: RestingSource): void {
    this.#enqueue(cursor)
    this.wakes++
    if (this.#lastFetch?.replicaId !== undefined) source.onRested(this.#lastFetch.replicaId, this.#lastFetch.nowMs)
    const { parked } = this
    if (parked === undefined || parked.isDone) return
    if (parked.takesAnyRecord && cursor.fetchOffset < source.endFor(parked.end)) parked.finish()
    else parked.watch(source)
  }

  onNewOffsets(cursor: Cursor): void {
    if (!cursor.hasNewOffsets) this.#withNewOffsets.push(cursor)
    cursor.hasNewOffsets = true
  }

  /**
   * Called at each request. Wakes the cursors that changes of the metadata or retention affect, because replicas report
   * neither.
   */
  review(fetch: SessionFetch): void {
    const last = this.#lastFetch
    if (last?.end !== fetch.end || last.replicaId !== fetch.replicaId) this.wakeAll()
    else this.reviewMetadata(fetch.metadata)
    this.#lastFetch = fetch
    if (fetch.nowMs - this.#reviewedMs < REVIEW_MS) return
    this.#reviewedMs = fetch.nowMs
    this.#forEach((cursor) => {
      if (cursor.restsAt?.log.logStartOffset !== cursor.sentLogStartOffset) cursor.wake()
    })
  }

  /** Wakes all cursors if the metadata has changed since the last request, for example an ACL. */
  reviewMetadata(metadata: SessionFetch['metadata']): void {
    const before = this.#lastFetch?.metadata
    if (before !== metadata && READ_METADATA.some((part) => before?.[part] !== metadata[part])) this.wakeAll()
  }

  wakeAll(): void {
    this.#forEach((cursor) => cursor.wake())
  }

  #enqueue(cursor: Cursor): void {
    if (cursor.turn === 'none') this.#queue.push(cursor)
    cursor.turn = 'queued'
  }

  #forEach(visit: (cursor: Cursor) => void): void {
    for (const ofTopic of this.#cursors.values()) ofTopic.forEach(visit)
  }
}

/** A session uses either names or ids. */
function topicKey({ topic, topicId }: PartitionName): string {
  return topicId === ZERO_UUID ? topic : topicId
}
