// A consumer has one reader at a time: a poll, a run, or a stream. A second reader is refused before it changes the
// subscription or anything else, so the first one continues. A stream refuses others only while it polls: between two
// records, it looks the same as an iterator that its program has dropped. The body of a loop may pause
// partitions and poll, to stay in its group during long work.
import { illegalState, type KafkaError } from '../errors.ts'
import type { PartitionState } from './fetch/partition-state.ts'

export interface Reader {
  /** False if the reader is not expected to read again. */
  isActive(): boolean
  /** Rewinds the partitions of those records, so that the next reader does not skip them. */
  releaseUndelivered(): void
  /** Returns the partitions that a poll must leave to this reader, or undefined if it takes over. Throws to refuse it. */
  admitPoll(hasPaused: boolean): ReadonlySet<PartitionState> | undefined
  /** Finishes the record during which the program has polled, if any. */
  finishPolledRecord(): void
}

export function busyError(): KafkaError {
  return illegalState(
    'Another poll (or stream, or run) of this consumer is running: pass all topics to one call, or create a second consumer'
  )
}

interface ConsumerState {
  isPolling(): boolean
  isClosed(): boolean
}

export class ReaderSlot {
  /** The stream that has read last, unless a run has started since. */
  holder: Reader | undefined
  readonly #consumer: ConsumerState
  #isRunning = false

  constructor(consumer: ConsumerState) {
    this.#consumer = consumer
  }

  /** True if a new reader is refused. */
  get isBusy(): boolean {
    return this.#consumer.isPolling() || this.#isRunning
  }

  /** Also true while a loop handles a record. */
  get isInUse(): boolean {
    return this.isBusy || this.holder?.isActive() === true
  }

  /** A closed consumer reports that it is closed instead. */
  requireFree(): void {
    if (this.isBusy && !this.#consumer.isClosed()) throw busyError()
  }

  /** Holds the slot until `run` settles, which includes its preparation and its shutdown. */
  async hold(run: () => Promise<void>): Promise<void> {
    this.requireFree()
    this.holder?.releaseUndelivered()
    this.holder = undefined
    this.#isRunning = true
    try {
      await run()
    } finally {
      this.#isRunning = false
    }
  }
}
