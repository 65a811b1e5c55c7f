// Incremental fetch sessions (KIP-227), without clock or I/O. A session stores the partitions of a client and the last
// response for each, so that requests and responses contain only changes.
import { FairShare } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { FetchPartition } from '../replica/cursor.ts'
import { BulkLimit } from './bulk-limit.ts'
import { type PartitionName, Subscription } from './subscription.ts'

export const INVALID_SESSION_ID = 0
/** Asks for a new session (with a full request). */
export const INITIAL_EPOCH = 0
/** Ends the session; the request is full and sessionless. */
export const FINAL_EPOCH = -1

export interface FetchSession {
  readonly id: number
  /** The epoch the next request must have. */
  epoch: number
  readonly usesTopicIds: boolean
  readonly isFollower: boolean
  readonly owner: string
  readonly createdMs: number
  lastUsedMs: number
  readonly partitions: Subscription
  /** Undefined for a consumer, which gets its partitions in Apache Kafka's order. */
  readonly bulkLimit: BulkLimit<FetchPartition> | undefined
}

export interface FetchSessionRequest {
  readonly sessionId: number
  readonly sessionEpoch: number
  readonly usesTopicIds: boolean
  readonly partitions: readonly FetchPartition[]
  readonly forgotten: readonly PartitionName[]
}

/** The partitions to fetch and the kind of response: `session` is set for an incremental one. */
export interface FetchScope {
  readonly errorCode: number
  readonly session: FetchSession | undefined
  /** True for a full request that asks for a session. */
  readonly wantsSession: boolean
  /** The partitions of a full request; a session has its own. */
  readonly partitions: readonly FetchPartition[]
}

/** A session that was used within this time is evicted only for a larger and newer one. */
const EVICTION_MS = 120_000
/**
 * The limit of partitions in all sessions together; beyond it no session is created. Apache Kafka has no such limit.
 */
const PARTITIONS_MAX = 250_000
const PARTITION_BYTES = 400
/** A limit on nonexistent partitions, because every response in the session must report all of them. */
const MISSING_PARTITIONS_MAX = 2_000
/** No topic has a longer name. */
const TOPIC_LENGTH_MAX = 249

export interface FetchSessionLimits {
  /** The memory for all sessions. */
  readonly bytesMax: () => number
  /** The number of partitions in the cluster. */
  readonly existingPartitions: () => number
}

const UNLIMITED = () => Number.POSITIVE_INFINITY

export class FetchSessionCache {
  /** The number of sessions that had to make room for others. */
  evictions = 0
  readonly #slots: FairShare
  readonly #partitions: FairShare
  readonly #existingPartitions: () => number
  readonly #randomId: () => number
  /** Sessions in the order of their last use. */
  readonly #sessions = new Map<number, FetchSession>()
  #partitionCount = 0

  /** `randomId` returns an integer in [1, 2^31). */
  constructor(
    slots: () => number,
    randomId: () => number,
    { bytesMax, existingPartitions }: FetchSessionLimits = { bytesMax: UNLIMITED, existingPartitions: UNLIMITED }
  ) {
    this.#slots = new FairShare(slots)
    this.#partitions = new FairShare(() => Math.min(PARTITIONS_MAX, bytesMax() / PARTITION_BYTES))
    this.#existingPartitions = existingPartitions
    this.#randomId = randomId
  }

  get size(): number {
    return this.#sessions.size
  }

  get partitionCount(): number {
    return this.#partitionCount
  }

  /** Looks up or closes the request's session, and applies the request's changes to the session. */
  begin(request: FetchSessionRequest, now: number): FetchScope {
    const { sessionId, sessionEpoch, partitions } = request
    if (isFull(sessionEpoch)) {
      if (sessionId !== INVALID_SESSION_ID) this.#remove(sessionId)
      return full(sessionEpoch, partitions)
    }

    const session = this.#sessions.get(sessionId)
    if (session === undefined) return failed(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    if (session.epoch !== sessionEpoch) return failed(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
    if (session.usesTopicIds !== request.usesTopicIds) return failed(ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR)

    const hasGrown = this.#update(session, request)
    if (session.partitions.size === 0) {
      this.#remove(sessionId)
      return { errorCode: ErrorCode.NONE, session: undefined, wantsSession: false, partitions: [] }
    }

    // A session that has outgrown its limits ends, and the client starts again with a full fetch.
    if (
      hasGrown &&
      !(this.#partitions.hasRoom(session.owner, 0) && this.#isPlausible(session.partitions.size, partitions))
    ) {
      this.#remove(sessionId)
      return failed(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    }

    session.epoch = epochAfter(session.epoch)
    this.#touch(session, now)
    return { errorCode: ErrorCode.NONE, session, wantsSession: false, partitions: [] }
  }

  /** Returns the scope of a resumed request, which `begin` accepted before the wait. */
  resume({ sessionId, sessionEpoch, partitions }: Omit<FetchSessionRequest, 'usesTopicIds' | 'forgotten'>): FetchScope {
    if (isFull(sessionEpoch)) return full(sessionEpoch, partitions)
    const session = this.#sessions.get(sessionId)
    if (session === undefined) return failed(ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    if (session.epoch !== epochAfter(sessionEpoch)) return failed(ErrorCode.INVALID_FETCH_SESSION_EPOCH)
    return { errorCode: ErrorCode.NONE, session, wantsSession: false, partitions: [] }
  }

  /** Creates a session from a completed full fetch, and returns its id. Returns 0 if the cache is full. */
  create(
    partitions: readonly FetchPartition[],
    usesTopicIds: boolean,
    now: number,
    isFollower = false,
    owner = ''
  ): number {
    if (!this.#isPlausible(partitions.length, partitions)) return INVALID_SESSION_ID
    if (isFollower) this.#evictConsumersFor(owner, partitions.length)
    if (!this.#partitions.hasRoom(owner, partitions.length)) return INVALID_SESSION_ID
    if (!this.#slots.hasRoom(owner, 1) && !this.#evictFor(partitions.length, now)) return INVALID_SESSION_ID

    let id = this.#randomId()
    while (this.#sessions.has(id)) id = this.#randomId()
    const stored = new Subscription()
    for (const partition of partitions) stored.put(partition)
    this.#sessions.set(id, {
      id,
      epoch: 1,
      usesTopicIds,
      isFollower,
      owner,
      createdMs: now,
      lastUsedMs: now,
      partitions: stored,
      bulkLimit: isFollower ? new BulkLimit() : undefined
    })

    this.#slots.add(owner, 1)
    this.#countPartitions(owner, stored.size)
    return id
  }

  /** False if the session has too many nonexistent partitions, or a topic name that is too long to be valid. */
  #isPlausible(size: number, added: readonly FetchPartition[]): boolean {
    if (added.some(({ topic }) => topic.length > TOPIC_LENGTH_MAX)) return false
    return size <= MISSING_PARTITIONS_MAX || size <= MISSING_PARTITIONS_MAX + this.#existingPartitions()
  }

  #countPartitions(owner: string, change: number): void {
    this.#partitionCount += change
    this.#partitions.add(owner, change)
  }

  /** Returns whether the session has got a new partition. */
  #update(session: FetchSession, request: FetchSessionRequest): boolean {
    const before = session.partitions.size
    for (const wanted of request.partitions) session.partitions.put(wanted)
    const hasGrown = session.partitions.size > before
    for (const gone of request.forgotten) session.partitions.forget(gone)
    if (session.partitions.size !== before) this.#countPartitions(session.owner, session.partitions.size - before)
    return hasGrown
  }

  #touch(session: FetchSession, now: number): void {
    session.lastUsedMs = now
    this.#sessions.delete(session.id)
    this.#sessions.set(session.id, session)
  }

  /**
   * Followers have priority. Without a session, each follower fetch lists all partitions, which delays every acks=all
   * write.
   */
  #evictConsumersFor(owner: string, size: number): void {
    for (const { id, isFollower } of this.#sessions.values()) {
      if (this.#slots.hasRoom(owner, 1) && this.#partitions.hasRoom(owner, size)) return
      if (!isFollower) this.#evict(id)
    }
  }

  #evictFor(size: number, now: number): boolean {
    const [oldest] = this.#sessions.values()
    if (oldest === undefined) return false
    if (now - oldest.lastUsedMs > EVICTION_MS) return this.#evict(oldest.id)
    let smallest: FetchSession | undefined
    for (const session of this.#sessions.values()) {
      const isEvictable = !session.isFollower && now - session.createdMs > EVICTION_MS
      if (isEvictable && (smallest === undefined || session.partitions.size < smallest.partitions.size))
        smallest = session
    }
    if (smallest === undefined || smallest.partitions.size >= size) return false
    return this.#evict(smallest.id)
  }

  #evict(id: number): boolean {
    this.evictions++
    return this.#remove(id)
  }

  #remove(id: number): boolean {
    const session = this.#sessions.get(id)
    if (session === undefined) return false
    this.#slots.add(session.owner, -1)
    this.#countPartitions(session.owner, -session.partitions.size)
    session.partitions.close()
    return this.#sessions.delete(id)
  }
}

function isFull(sessionEpoch: number): boolean {
  return sessionEpoch === INITIAL_EPOCH || sessionEpoch === FINAL_EPOCH
}

function epochAfter(epoch: number): number {
  return epoch === 0x7fffffff ? 1 : epoch + 1
}

function full(sessionEpoch: number, partitions: readonly FetchPartition[]): FetchScope {
  return { errorCode: ErrorCode.NONE, session: undefined, wantsSession: sessionEpoch === INITIAL_EPOCH, partitions }
}

function failed(errorCode: number): FetchScope {
  return { errorCode, session: undefined, wantsSession: false, partitions: [] }
}

/** The fields of a response that decide whether a partition has changed. */
export interface FetchOutcome {
  readonly errorCode: number
  readonly highWatermark: number
  readonly logStartOffset: number
  readonly sizeInBytes: number
  readonly divergingEpoch: { readonly epoch: number; readonly endOffset: number } | undefined
  /** -1: none. */
  readonly preferredReadReplica?: number
}

/** Returns true when the response must contain this outcome, and stores it. Errors are always sent. */
export function recordOutcome(partition: FetchPartition, outcome: FetchOutcome): boolean {
  let mustRespond =
    outcome.sizeInBytes > 0 || outcome.divergingEpoch !== undefined || (outcome.preferredReadReplica ?? -1) >= 0
  if (partition.sentHighWatermark !== outcome.highWatermark) {
    partition.sentHighWatermark = outcome.highWatermark
    mustRespond = true
  }
  if (partition.sentLogStartOffset !== outcome.logStartOffset) {
    partition.sentLogStartOffset = outcome.logStartOffset
    mustRespond = true
  }
  if (outcome.errorCode !== ErrorCode.NONE) {
    partition.sentHighWatermark = -1
    mustRespond = true
  }
  return mustRespond
}
