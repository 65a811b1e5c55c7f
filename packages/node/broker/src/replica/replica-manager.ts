// The partitions that have a replica on this broker, by topic name and by topic id, and the waits of producers and
// consumers on them. Partitions come and go with the metadata (metadata-applier.ts); requests only look them up.

import type { Uuid } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { Histogram } from '../instruments/histogram.ts'
import { Traffic } from '../instruments/traffic.ts'
import { type Deadline, Deadlines, NOT_QUEUED } from './deadlines.ts'
import { DelayedFetch, type FetchWait, type WaitingFetches } from './delayed-fetch.ts'
import type { IsrCounts } from './isr-changes.ts'
import type { OffsetWaiter } from './offset-waiters.ts'
import type { Partition } from './partition.ts'

/** The local partitions of one topic, in a sparse array indexed by partition. */
export interface LocalTopic {
  readonly name: string
  readonly id: Uuid
  readonly partitions: (Partition | undefined)[]
  readonly traffic: Traffic
}

/** Counts the memory of requests that no longer belong to a connection. */
export interface RequestMemory {
  pin(bytes: number): void
  unpin(bytes: number): void
}

export interface AckWait {
  readonly partition: Partition
  readonly offset: number
  /** True for acks=all: the in-sync replicas must have the records too. */
  readonly isForAll: boolean
  /** An acks=1 write that waits for the in-sync replicas only until the quorum confirms this leader. */
  readonly isUnconfirmed?: boolean
  /** The size of the appended records. */
  readonly bytes: number
  readonly onResult: (errorCode: number) => void
}

export class ReplicaManager {
  /** The traffic of all topics, including deleted ones. */
  readonly traffic = new Traffic()
  readonly isrCounts: IsrCounts = { expands: 0, shrinks: 0, failures: 0 }
  /** The number of waits that timed out. A Produce request counts once per partition. */
  readonly expired = { consumer: 0, follower: 0, share: 0, produce: 0 }
  /** The times from the append of a Produce request to its acknowledgement. */
  readonly ackTimes = new Histogram()
  #waitingDeletions = 0
  readonly #world: World
  readonly #requestMemory: RequestMemory
  readonly #topics = new Map<string, LocalTopic>()
  readonly #topicsById = new Map<Uuid, LocalTopic>()
  readonly #deadlines: Deadlines<Deadline>
  readonly #fetches: WaitingFetches
  readonly #unconfirmed = new Map<OffsetWaiter, AckWait>()
  /** The errors of partitions that belong to this broker and could not be opened. */
  readonly #offline = new Map<string, number>()

  constructor(world: World, requestMemory: RequestMemory) {
    this.#world = world
    this.#requestMemory = requestMemory
    this.#deadlines = new Deadlines(world)
    this.#fetches = { deadlines: new Deadlines(world), expired: this.expired }
  }

  topic(name: string): LocalTopic | undefined {
    return this.#topics.get(name)
  }

  topicById(id: Uuid): LocalTopic | undefined {
    return this.#topicsById.get(id)
  }

  get(topic: string, partition: number): Partition | undefined {
    return this.#topics.get(topic)?.partitions[partition]
  }

  *partitions(): IterableIterator<Partition> {
    for (const topic of this.#topics.values()) {
      for (const partition of topic.partitions) {
        if (partition !== undefined) yield partition
      }
    }
  }

  topics(): IterableIterator<LocalTopic> {
    return this.#topics.values()
  }

  /** The number of partitions that belong to this broker and could not be opened. */
  get offlineCount(): number {
    return this.#offline.size
  }

  /** The numbers of waiting requests, by the name of their API. */
  get waits(): Record<string, number> {
    const ShareFetch = this.#fetches.deadlines.all().filter(({ isShared }) => isShared).length
    const DeleteRecords = this.#waitingDeletions
    return {
      Produce: this.#deadlines.size - DeleteRecords,
      Fetch: this.waitingFetches - ShareFetch,
      ShareFetch,
      DeleteRecords
    }
  }

  get waitingFetches(): number {
    return this.#fetches.deadlines.size
  }

  get size(): number {
    let count = 0
    for (const _ of this.partitions()) count++
    return count
  }

  add(partition: Partition): void {
    let topic = this.#topics.get(partition.topic)
    if (topic === undefined) {
      topic = { name: partition.topic, id: partition.topicId, partitions: [], traffic: new Traffic() }
      this.#topics.set(topic.name, topic)
      this.#topicsById.set(topic.id, topic)
    }
    topic.partitions[partition.partition] = partition
    this.#offline.delete(`${partition.topic}-${partition.partition}`)
  }

  /** Ends all waits on the partition, with UNKNOWN_TOPIC_OR_PARTITION or the given error. */
  remove(partition: Partition, errorCode: number = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION): void {
    const topic = this.#topics.get(partition.topic)
    if (topic?.partitions[partition.partition] !== partition) return
    delete topic.partitions[partition.partition]
    if (topic.partitions.every((other) => other === undefined)) {
      this.#topics.delete(topic.name)
      this.#topicsById.delete(topic.id)
    }
    partition.fail(errorCode)
  }

  setOffline(topic: string, partition: number, errorCode: number): void {
    this.#offline.set(`${topic}-${partition}`, errorCode)
  }

  /** Forgets an offline partition that no longer belongs to this broker. */
  forgetOffline(topic: string, partition: number): void {
    this.#offline.delete(`${topic}-${partition}`)
  }

  /** The error for a partition that is not on this broker although the metadata assigns it. */
  missingCode(topic: string, partition: number): number {
    return this.#offline.get(`${topic}-${partition}`) ?? ErrorCode.NOT_LEADER_OR_FOLLOWER
  }

  /**
   * Runs `onDone` when `missingBytes` became readable in the partitions or at `atMs`, unless it is abandoned before.
   */
  parkFetch(wait: FetchWait): DelayedFetch {
    return new DelayedFetch(this.#fetches, wait)
  }

  /** Completes the waiting fetches of all followers. */
  completeFollowerFetches(): void {
    for (const fetch of this.#fetches.deadlines.all()) {
      if (fetch.end === 'logEnd') fetch.finish()
    }
  }

  /**
   * Calls `onDone` when all offsets are acknowledged or have failed, or after `timeoutMs`. Without a timeout, only the
   * log ends the wait. Each wait's `onResult` receives an error code. A request that times out before its records are
   * written still counts towards the memory budget, so that a stalled disk blocks producers regardless of their
   * timeout.
   */
  awaitAcks(waits: readonly AckWait[], timeoutMs: number | undefined, onDone: () => void): void {
    let missing = waits.length
    const waiters = new Array<OffsetWaiter | undefined>(waits.length)

    const expire = (): void => {
      waits.forEach(({ partition, offset, bytes, onResult }, index) => {
        const waiter = waiters[index]
        if (waiter === undefined) return
        this.#unconfirmed.delete(waiter)
        partition.leaveCommit(waiter)
        partition.leaveWrite(waiter)
        this.#requestMemory.pin(bytes)
        partition.whenWritten(offset, () => this.#requestMemory.unpin(bytes))
        this.expired.produce++
        onResult(ErrorCode.REQUEST_TIMED_OUT)
      })
      onDone()
    }
    const deadline = timeoutMs === undefined ? undefined : this.#addDeadline(timeoutMs, expire)

    waits.forEach((wait, index) => {
      const waiter = (errorCode: number): void => {
        waiters[index] = undefined
        if (wait.isUnconfirmed) this.#unconfirmed.delete(waiter)
        wait.onResult(errorCode)
        if (--missing > 0) return
        if (deadline !== undefined) this.#deadlines.remove(deadline)
        onDone()
      }
      waiters[index] = waiter
      if (wait.isUnconfirmed) this.#unconfirmed.set(waiter, wait)
      if (wait.isForAll) wait.partition.whenCommitted(wait.offset, waiter)
      else wait.partition.whenLeaderAcked(wait.offset, waiter)
    })
  }

  get hasUnconfirmedWrites(): boolean {
    return this.#unconfirmed.size > 0
  }

  /** Returns a function that ends the wait for followers of the writes that are unconfirmed now, and of no later one. */
  collectUnconfirmedWrites(): () => void {
    const collected = [...this.#unconfirmed]
    return () => {
      for (const [waiter, wait] of collected) {
        if (!this.#unconfirmed.delete(waiter)) continue
        wait.partition.leaveCommit(waiter)
        wait.partition.whenLeaderAcked(wait.offset, waiter)
      }
    }
  }

  /**
   * Resolves to NONE when all live replicas have deleted the records before `offset`, otherwise to the error that ended
   * the wait.
   */
  awaitDeletion(partition: Partition, offset: number, timeoutMs: number): Promise<number> {
    return new Promise((resolve) => {
      let isSettled = false
      const waiter = (errorCode: number): void => {
        isSettled = true
        if (deadline !== undefined) {
          this.#deadlines.remove(deadline)
          this.#waitingDeletions--
        }
        resolve(errorCode)
      }
      let deadline: Deadline | undefined
      partition.whenDeleted(offset, waiter)
      if (isSettled) return
      this.#waitingDeletions++
      deadline = this.#addDeadline(timeoutMs, () => {
        partition.leaveDeletion(waiter)
        this.#waitingDeletions--
        resolve(ErrorCode.REQUEST_TIMED_OUT)
      })
    })
  }

  #addDeadline(delayMs: number, onExpired: () => void): Deadline {
    return this.#deadlines.add({ atMs: this.#world.clock.monotonicMs() + delayMs, position: NOT_QUEUED, onExpired })
  }

  close(): void {
    this.#deadlines.close()
    this.#fetches.deadlines.close()
  }
}
