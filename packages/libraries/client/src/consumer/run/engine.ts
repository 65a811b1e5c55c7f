// The interface through which `stream` and `run` use their consumer, and small helpers for consumer.ts.
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { KafkaError, toKafkaError } from '../../errors.ts'
import type { WorkTracker } from '../../health/work-tracker.ts'
import type { CloseCoordinator } from '../../network/close-coordinator.ts'
import type { ShutdownDeadline } from '../../network/shutdown-deadline.ts'
import type { RecordRange } from '../consumer-records.ts'
import type { PartitionState } from '../fetch/partition-state.ts'
import type { ReaderSlot } from '../reader-slot.ts'
import type { ConsumerRecord } from '../record.ts'

export const POLL_TIMED_OUT = Symbol('the time of this poll is over')

export interface TakeOptions {
  readonly timeoutMs: number
  readonly signal?: AbortSignal
  readonly max: number
  /** No batch is decoded once the records have this size. Default: `DECODED_BYTES_MAX`. */
  readonly bytesMax?: number
  /** True if the result must include all buffered records up to `max`, even if they take several turns to decode. */
  readonly isComplete?: boolean
  /** Returns the maximum number of records to take from a partition. Called once per partition that has records. */
  readonly partitionLimit?: (state: PartitionState) => number
  /** Called after each event; true ends the wait. */
  readonly until?: () => boolean
}

export interface ConsumerEngine<K, V> {
  readonly world: World
  readonly maxPollRecords: number
  readonly groupId: string
  readonly commitsAutomatically: boolean
  readonly slot: ReaderSlot
  take(options: TakeOptions): Promise<{ records: ConsumerRecord<K, V>[]; taken: RecordRange[] }>
  /** Returns the object in which the application gets a record of `take`. It is called once for each record. */
  readonly handOver: (record: ConsumerRecord<K, V>) => ConsumerRecord<K, V>
  /** Called before partitions are revoked. */
  setDrain(drain: Drain | undefined): void
  readonly work: WorkTracker
  /** Logs the unfinished work, and makes a running `take` stop waiting for it. */
  abandon(what: string): void
  readonly wake: () => void
  readonly closing: CloseCoordinator
  /** True after close() was called: no more records are delivered. */
  isClosing(): boolean
  beginShutdown(what: string, timeoutMs: number): ShutdownDeadline
  commitFinished(shutdown: ShutdownDeadline): Promise<void>
  /** If the consumer is closing, this resolves when it has closed. */
  unsubscribe(shutdown: ShutdownDeadline): Promise<void>
}

/**
 * Resolves when no record of these partitions is being processed. For up to `limitMs`, it also waits for queued records
 * that precede finished ones, because the finished ones would otherwise be redelivered.
 */
export type Drain = (states: readonly PartitionState[], limitMs: number) => Promise<void>

export function toListenerError(error: unknown): KafkaError {
  if (error instanceof KafkaError) return error
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
    code: 'REBALANCE_LISTENER_FAILED',
    message: `A rebalance listener threw: ${toKafkaError(error).message}`,
    cause: error,
    retriable: false
  })
}
