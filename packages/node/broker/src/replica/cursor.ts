// A fetch session's position in one partition. A cursor is awake, so that the next fetch reads its partition, or it
// rests at the end of the readable records until the replica or the client changes something.
import { assert } from '@odradek/base'
import type { FetchSource, ReadableEnd } from './delayed-fetch.ts'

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

/** A replica, which wakes its resting cursors at each change, before it notifies its waiting fetches. */
export interface RestingSource extends FetchSource {
  readonly restingReaders: RestingReaders
  readonly log: { readonly highWatermark: number; readonly lastStableOffset: number; readonly logStartOffset: number }
  endFor(end: ReadableEnd): number
  /** Called when the cursor of a follower wakes, with the time of the last fetch that has skipped it. */
  onRested(replicaId: number, fetchedMs: number): void
}

interface CursorOwner {
  onWoken(cursor: Cursor, source: RestingSource): void
  /** The cursor rests, but its client does not know the current high watermark or log start offset. */
  onNewOffsets(cursor: Cursor): void
}

export class Cursor implements FetchPartition {
  topic: string
  readonly topicId: string
  readonly partition: number
  maxBytes = 0
  currentLeaderEpoch = -1
  fetchOffset = 0
  lastFetchedEpoch = -1
  logStartOffset = -1
  sentHighWatermark: number
  sentLogStartOffset: number
  /** The replica at which the cursor rests; undefined while it is awake. */
  restsAt: RestingSource | undefined
  /** True once the partition has left its session. */
  isClosed = false
  /** The cursor's place in the owner's queue of reads. `served` moves it behind the others. */
  turn: 'none' | 'queued' | 'served' = 'none'
  /** True while the owner lists the cursor for `onNewOffsets`. */
  hasNewOffsets = false
  readonly owner: CursorOwner
  /** The replica's list that contains this resting cursor, and the index in it. */
  #list: Cursor[] | undefined
  #index = 0

  constructor(owner: CursorOwner, entry: FetchPartition) {
    this.owner = owner
    this.topic = entry.topic
    this.topicId = entry.topicId
    this.partition = entry.partition
    this.sentHighWatermark = entry.sentHighWatermark
    this.sentLogStartOffset = entry.sentLogStartOffset
    this.move(entry)
  }

  /** Takes the client's new values. */
  move(wanted: FetchPartition): void {
    this.maxBytes = wanted.maxBytes
    this.currentLeaderEpoch = wanted.currentLeaderEpoch
    this.fetchOffset = wanted.fetchOffset
    this.lastFetchedEpoch = wanted.lastFetchedEpoch
    this.logStartOffset = wanted.logStartOffset
    this.wake()
  }

  rest(source: RestingSource, readsToLogEnd: boolean): void {
    if (this.isClosed || this.restsAt !== undefined) return
    this.restsAt = source
    this.#list = readsToLogEnd ? source.restingReaders.followers : source.restingReaders.consumers
    this.#index = this.#list.push(this) - 1
    this.checkOffsets()
  }

  onServed(): void {
    if (this.turn === 'queued') this.turn = 'served'
  }

  checkOffsets(): void {
    if (this.restsAt === undefined) return
    const { highWatermark, logStartOffset } = this.restsAt.log
    if (highWatermark !== this.sentHighWatermark || logStartOffset !== this.sentLogStartOffset) {
      this.owner.onNewOffsets(this)
    }
  }

  wake(): void {
    const source = this.restsAt
    if (source === undefined) return
    const list = this.#list as Cursor[]
    assert(list[this.#index] === this, 'a resting cursor is not at its index')
    const last = list.pop() as Cursor
    if (last !== this) {
      list[this.#index] = last
      last.#index = this.#index
    }
    this.restsAt = undefined
    this.owner.onWoken(this, source)
  }

  close(): void {
    this.wake()
    this.isClosed = true
  }
}

/**
 * The cursors that rest at one replica. A woken cursor leaves, so an abandoned session costs nothing. These are arrays
 * because a Set reallocates its table after a few deletions, which would happen every few records.
 */
export class RestingReaders {
  readonly followers: Cursor[] = []
  readonly consumers: Cursor[] = []

  get size(): number {
    return this.followers.length + this.consumers.length
  }

  wakeAll(): void {
    wake(this.followers)
    wake(this.consumers)
  }

  wakeFollowers(): void {
    wake(this.followers)
  }

  /** Followers get the new high watermark with their next response, without a read. */
  onHighWatermark(): void {
    wake(this.consumers)
    for (const cursor of this.followers) cursor.checkOffsets()
  }
}

function wake(cursors: Cursor[]): void {
  while (cursors.length > 0) cursors[0].wake()
}
