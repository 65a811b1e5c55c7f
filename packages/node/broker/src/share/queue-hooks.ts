// What share groups ask of job queues, which `queue/` implements (docs/internals/queue.md). A queue is a topic with the
// share group of the same name. No other group calls these hooks.
import type { HoldReason, QueueSettings } from '@odradek/protocol'
import type { Partition } from '../replica/partition.ts'

export interface QueueHooks {
  /** Returns the limiter for the partition's current leader epoch. */
  openLimiter(partition: Partition): Limiter
  /** Defined for the partition that has the queue's jobs with ids. */
  findReleases(partition: Partition): Releases | undefined
  /** The offsets of the released jobs that are cancelled. No member gets them any more. */
  listCancelled(partition: Partition): readonly number[]
  /** Called whenever a member uses the partition. */
  onOpened(partition: Partition, workers: WorkerProgress & { readonly isLoaded: boolean }): void
}

export interface Allowance {
  /** Infinity if nothing limits the queue. */
  readonly count: number
  /** Set if `count` is 0. */
  readonly heldBy?: HoldReason
  /** Set if time alone can raise a count of 0: when to ask again. */
  readonly retryInMs?: number
}

export interface Starts {
  readonly timeMs: number
  readonly count: number
}

/** A queue's pause and limits. `QueueLimiter` describes the members. */
export interface Limiter {
  readonly settings: QueueSettings | undefined
  readonly isStoring: boolean
  readonly needsLoad: boolean
  load(): Promise<boolean>
  decide(running: number, listWaiting: () => readonly Record<'firstOffset' | 'lastOffset', number>[]): Allowance
  reserve(countDemand: () => number): number
  awaitReservation(count: number): Promise<void>
  onStarted(starts: Starts): void
  refund(starts: Starts): void
}

/** The progress of the queue's share group in the partition. */
export interface WorkerProgress {
  /** No record from this offset on has been delivered. */
  readonly deliveredEnd: number
  /** True once the record's acknowledgement is stored, so that no later leader delivers it again. */
  isFinished(offset: number): boolean
  /** True if the record waits for a worker. */
  isAvailable(offset: number): boolean
  /** The number of gaps in the group's state. It may be 0 below `GAPS_MAX`. */
  readonly gapCount?: number
  /** The number of jobs that the queue's pause and limits allow to start now. */
  readonly allowance?: number
  readonly queueSettings?: QueueSettings | undefined
}

/** A job that overtakes a backlog leaves a gap of undelivered offsets before it, and so two ranges in the state. */
export const GAPS_MAX = 1000
/** The limit for jobs with a priority. The state must fit into one record of the coordinator. */
export const URGENT_GAPS_MAX = 10_000

/** A release normally takes one round of replication. After this long, fetches take the backlog instead. */
export const TURN_WAIT_MS_MAX = 500

/** Appends a queue's held jobs to the log when fetches ask for them. `JobReleases` describes the members. */
export interface Releases {
  readonly isReleasing: boolean
  ask(progress: WorkerProgress, count: number): () => void
  askOnce(progress: WorkerProgress, count: number): void
  askInTurn(
    progress: WorkerProgress,
    fetch: { readonly count: number; readonly isWorker: boolean; readonly hasWaited: boolean }
  ): (() => void) | undefined
  askEarly(count: number): (() => void) | undefined
  onAcquired(progress: WorkerProgress, count: number): void
  findPreferred(isAvailable: (offset: number) => boolean): { firstOffset: number; lastOffset: number } | undefined
}
