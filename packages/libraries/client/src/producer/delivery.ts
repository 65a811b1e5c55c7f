// The result of one send, as a thenable that creates a real promise only on demand. An application that sends a million
// records and awaits only `flush` allocates one small object per record. With `await` there is one promise per record,
// and all promises of a batch resolve together.

import { unlessAborted, type World } from '@odradek/world'
import { KafkaError, timedOut, withOutcome } from '../errors.ts'
import { linked } from '../network/retry.ts'
import { withDurations } from '../options.ts'
import type { BatchWait, ProducerBatch } from './producer-batch.ts'
import type { RecordMetadata, SendCallback, SendOptions } from './types.ts'

const TIMER_MAX_MS = 2 ** 31 - 1

export class Delivery implements Promise<RecordMetadata> {
  readonly #batch: ProducerBatch
  readonly #index: number
  readonly #timestamp: number
  readonly #wait: BatchWait | undefined
  #isObserved = false

  constructor(batch: ProducerBatch, index: number, timestamp: number, wait?: BatchWait) {
    this.#wait = wait
    this.#batch = batch
    this.#index = index
    this.#timestamp = timestamp
  }

  get partition(): number {
    return this.#batch.queue.partition
  }

  get [Symbol.toStringTag](): string {
    return 'Promise'
  }

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  then<A = RecordMetadata, B = never>(
    onFulfilled?: ((value: RecordMetadata) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null
  ): Promise<A | B> {
    this.observe()
    return settle(this.#batch, this.#index, this.#timestamp, onFulfilled, onRejected, this.#wait)
  }

  catch<B = never>(onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null): Promise<RecordMetadata | B> {
    return this.then(undefined, onRejected)
  }

  finally(onFinally?: (() => void) | null): Promise<RecordMetadata> {
    return this.then().finally(onFinally)
  }

  /** Like `then`, without a new promise. */
  report(callback: SendCallback): void {
    this.#isObserved = true
    this.#batch.report(this.#index, this.#timestamp, callback)
  }

  /** Marks the result as handled. */
  observe(): void {
    if (this.#isObserved) return
    this.#isObserved = true
    this.#batch.observe()
  }

  /** The result without a promise when it is known, otherwise undefined. Throws the record's error. */
  get settled(): RecordMetadata | undefined {
    if (!this.#batch.isDone) return undefined
    const outcome = this.#batch.outcome(this.#index, this.#timestamp)
    if (outcome instanceof KafkaError) throw outcome
    return 'batch' in outcome ? undefined : outcome
  }
}

type Result = Promise<RecordMetadata>

/**
 * The result of a record that is not in a batch yet. Its observers move to the batch together with the record, because
 * an intermediate promise would notify them after the observers of later records.
 */
export class PendingDelivery implements Result {
  #result: Result | undefined
  #observers: ((result: Result) => void)[] | undefined

  get [Symbol.toStringTag](): string {
    return 'Promise'
  }

  /** `result` is the record's Delivery, or a rejected promise. */
  follow(result: Result): void {
    this.#result = result
    for (const observer of this.#observers ?? []) observer(result)
    this.#observers = undefined
  }

  // biome-ignore lint/suspicious/noThenProperty: this is a promise
  then<A = RecordMetadata, B = never>(
    onFulfilled?: ((value: RecordMetadata) => A | PromiseLike<A>) | null,
    onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null
  ): Promise<A | B> {
    if (this.#result !== undefined) return this.#result.then(onFulfilled, onRejected)
    return new Promise((resolve) => this.#whenKnown((result) => resolve(result.then(onFulfilled, onRejected))))
  }

  catch<B = never>(onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null): Promise<RecordMetadata | B> {
    return this.then(undefined, onRejected)
  }

  finally(onFinally?: (() => void) | null): Result {
    return this.then().finally(onFinally)
  }

  report(callback: SendCallback): void {
    this.#whenKnown((result) => report(result, callback))
  }

  #whenKnown(observer: (result: Result) => void): void {
    if (this.#result !== undefined) observer(this.#result)
    else if (this.#observers === undefined) this.#observers = [observer]
    else this.#observers.push(observer)
  }
}

/** Calls back with the result of a send. */
export function report(result: Result, callback: SendCallback): void {
  if (result instanceof Delivery || result instanceof PendingDelivery) result.report(callback)
  else
    result.then(
      (metadata) => callback(null, metadata),
      (error) => callback(error, null)
    )
}

/** Marks a failure of the send as handled. */
export function observe(result: Result): void {
  if (result instanceof Delivery) result.observe()
  else result.catch(() => {})
}

/** Like Promise.all for observed results, with one promise for each batch instead of each record. */
export async function settleAll(deliveries: readonly Result[]): Promise<RecordMetadata[]> {
  const results: RecordMetadata[] = []
  while (!addSettled(deliveries, results)) results.push(await deliveries[results.length])
  return results
}

/** Returns false at the first result that is not known yet. */
function addSettled(deliveries: readonly Result[], results: RecordMetadata[]): boolean {
  while (results.length < deliveries.length) {
    const delivery = deliveries[results.length]
    const known = delivery instanceof Delivery ? delivery.settled : undefined
    if (known === undefined) return false
    results.push(known)
  }
  return true
}

/** Implements `then` for the record at `index`. Calling it marks the record's failure as handled. */
export function settle<A = RecordMetadata, B = never>(
  batch: ProducerBatch,
  index: number,
  timestamp: number,
  onFulfilled?: ((value: RecordMetadata) => A | PromiseLike<A>) | null,
  onRejected?: ((reason: unknown) => B | PromiseLike<B>) | null,
  wait?: BatchWait
): Promise<A | B> {
  return (wait?.done ?? batch.done()).then((): A | B | PromiseLike<A | B> => {
    const outcome = batch.outcome(index, timestamp)
    if ('batch' in outcome) {
      const partWait = wait && waitFor(outcome.batch, wait.signal)
      return settle(outcome.batch, outcome.index, timestamp, onFulfilled, onRejected, partWait)
    }
    if (!(outcome instanceof KafkaError)) return onFulfilled ? onFulfilled(outcome) : (outcome as A)
    if (onRejected) return onRejected(outcome)
    throw outcome
  }, onRejected)
}

/** Returns the wait that the batch's records with this signal share. */
export function waitFor(batch: ProducerBatch, signal: AbortSignal, onCancel?: (reason: unknown) => void): BatchWait {
  if (batch.lastWait?.signal !== signal) {
    batch.lastWait = { signal, done: unlessAborted(batch.done(), signal) }
    batch.lastWait.done.catch((reason) => onCancel?.(reason))
  }
  return batch.lastWait
}

/** Calls `send` with options whose signal also aborts after `timeoutMs`. */
export async function sendWithin<O extends SendOptions, T>(
  world: World,
  options: O,
  send: (options: O) => Promise<T>
): Promise<T> {
  const { timeoutMs = Infinity, signal } = withDurations('send()', options)
  const { controller, unlink } = linked(signal)
  // A retry by the caller could store the record twice.
  const expire = () => controller.abort(withOutcome(timedOut('The send', timeoutMs), 'unknown', false))
  const timer = timeoutMs > TIMER_MAX_MS ? undefined : world.timers.schedule(Math.max(0, timeoutMs), expire)
  try {
    return await send({ ...options, timeoutMs: undefined, signal: controller.signal })
  } finally {
    timer?.cancel()
    unlink()
  }
}
