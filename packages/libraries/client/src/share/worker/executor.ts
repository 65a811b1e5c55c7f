// Drives the state machine (job.ts). It converts fetched records, handler results, timers and responses into events,
// and executes the resulting effects. No other code changes the state of a job.
import { ErrorCode } from '@odradek/protocol'
import { exactBackoffMs, type World } from '@odradek/world'
import { reloadDeserializers } from '../../consumer/fetch/preload.ts'
import { KafkaError } from '../../errors.ts'
import { describeRecord, PermanentError } from '../../failures/failures.ts'
import type { DependencyWait } from '../../failures/outage.ts'
import type { RetryLater } from '../../failures/retry-later.ts'
import { unlessAborted } from '../../network/retry.ts'
import type { AnyRecord } from '../share-partition.ts'
import { isParked } from './apache/backend.ts'
import { Cancellation, type Deliveries, type Delivery, type JobBackend, LOGGER, type Lock } from './delivery.ts'
import type { Drain } from './drain.ts'
import type { WorkerRules } from './group-rules.ts'
import type { WorkerHistory } from './history.ts'
import { hasHandler, type JobEffect, type JobEvent, type JobPolicy, type Offer, step, usesRetryPolicy } from './job.ts'
import type { JobStore } from './job-store.ts'
import type { JobRunner, Outcome } from './runner.ts'

interface ExecutorOptions {
  readonly world: World
  readonly runner: JobRunner
  readonly store: JobStore
  readonly deliveries: Deliveries
  readonly history: WorkerHistory
  readonly drain: Drain
  readonly rules: () => WorkerRules & JobPolicy
  readonly clockLeadMs: () => number | undefined
  readonly enqueue: (delivery: Delivery) => void
  readonly mayStart: (delivery: Delivery) => boolean
  /** Resolves when no more jobs of the queue start. Never rejects. */
  readonly pauseQueue: (forMs: number) => Promise<void>
  readonly fail: (error: unknown) => void
  readonly wake: () => void
}

export interface Acquired {
  readonly record: AnyRecord
  readonly lock: Lock
  readonly inheritedAttempts: number
  readonly loading: Promise<unknown> | undefined
}

/** The broker redelivers a released job immediately, so a short outage would otherwise use up its deliveries. */
const RELEASE_BACKOFF = { initialMs: 250, maxMs: 30_000 }

/** Work that occupies the job's handler. It never rejects. */
type HandlerWork = Promise<void> | undefined

export class JobExecutor {
  /** The retries and dead letters that are being written. */
  readonly writes = new Set<Promise<void>>()
  readonly #options: ExecutorOptions

  constructor(options: ExecutorOptions) {
    this.#options = options
  }

  admit({ record, lock, inheritedAttempts, loading }: Acquired, backend: JobBackend, nowMs: number): void {
    const { deliveries, history, store } = this.#options
    const remembered = history.find(lock.partitionId, record.offset)
    const past = remembered?.timestamp === record.timestamp ? remembered : undefined
    if (past !== undefined && past.released === undefined) {
      // The broker did not receive this job's acknowledgement, so repeat the acknowledgement instead of the job.
      lock.settle('accept')
      return
    }

    // A different timestamp means a different job: the broker's log was truncated, and the offset has been reused.
    const known = deliveries.find(lock.partitionId, record.offset)
    if (known?.record.timestamp === record.timestamp) {
      this.#relock(known, lock, backend)
      return
    }
    if (known !== undefined) this.#discard(known)

    const storedAttempts = store.readAttempts(record)
    const released = past?.deliveryCount === lock.deliveryCount - 1 ? past.released : undefined
    const attempts = released?.attempts ?? storedAttempts + inheritedAttempts
    const delivery: Delivery = {
      record,
      arrivedAtMs: nowMs,
      loading,
      storedAttempts,
      inheritedAttempts,
      job: { state: 'new', attempts, crashes: released?.crashes ?? lock.deliveryCount - 1 },
      lock,
      backend,
      renewedAtMs: nowMs,
      runs: 0,
      failure: undefined,
      cancellation: undefined,
      timer: undefined
    }
    deliveries.add(delivery)
    backend.onAcquired(delivery)
    this.send(delivery, { type: 'acquired', dueInMs: store.readDueInMs(record) })
  }

  start(delivery: Delivery): HandlerWork {
    const { history, store } = this.#options
    const mayBeWorkersFault = delivery.job.attempts > 0 && history.mayBeAtFault(store.readId(delivery.record))
    return this.#apply(delivery, { type: 'scheduled', isLockHeld: delivery.lock.isHeld, mayBeWorkersFault })
  }

  /** Applies the result of an attempt, or an acknowledgement by the program. */
  conclude(delivery: Delivery, outcome: Outcome): HandlerWork {
    const { history, store, rules } = this.#options
    if (outcome === 'accept') history.onSuccess()
    if (outcome === 'accept' || outcome === 'reject')
      return this.#apply(delivery, { type: 'settled', verdict: outcome })
    if (outcome === 'keep' || delivery.job.state === 'withdrawn') return this.#apply(delivery, { type: 'kept' })

    if (typeof outcome === 'object') {
      if (store.isPostponement(outcome.error)) return this.#postpone(delivery, outcome.error)

      delivery.failure = { error: outcome.error, isCounted: true }
      history.onFailure(store.readId(delivery.record))
      return this.#apply(delivery, { type: 'threw', isPermanent: outcome.error instanceof PermanentError })
    }

    const { deliveryCount } = delivery.lock
    const isLastDelivery = deliveryCount >= rules().lastRun
    if (outcome === 'abandon') return this.#apply(delivery, { type: 'abandoned', isLastDelivery })

    const delayMs = exactBackoffMs(RELEASE_BACKOFF, deliveryCount - 1)
    return this.#apply(delivery, { type: 'released', delayMs, isLastDelivery })
  }

  /** The job keeps its handler and its lock until the pause is in force, so that no other job takes its place. */
  async #postpone(delivery: Delivery, { afterMs, pauseQueue, pauseGroup }: RetryLater): Promise<void> {
    delivery.failure = undefined
    if (pauseQueue) await this.#options.pauseQueue(afterMs)
    if (pauseGroup) await this.#options.store.pauseGroup(delivery.record, afterMs)
    this.send(delivery, { type: 'postponed', delayMs: afterMs })
  }

  evict(delivery: Delivery): void {
    const isLastDelivery = delivery.lock.isHeld && delivery.backend.requeueCost(delivery) === 'last'
    this.send(delivery, { type: 'evicted', isLastDelivery })
  }

  send(delivery: Delivery, event: JobEvent): void {
    void this.#apply(delivery, event)
  }

  #apply(delivery: Delivery, event: JobEvent): HandlerWork {
    const { store, rules } = this.#options
    const own = usesRetryPolicy(event) ? store.readOwnPolicy(delivery) : undefined
    const { job, effects } = step(delivery.job, event, own === undefined ? rules() : { ...rules(), ...own })
    if (job === delivery.job) return undefined

    delivery.job = job
    delivery.timer?.cancel()
    if (job.state === 'gone') this.#options.deliveries.remove(delivery)
    this.#options.wake()

    let work: HandlerWork
    for (const effect of effects) work = this.#execute(delivery, effect) ?? work
    return work
  }

  #execute(delivery: Delivery, effect: JobEffect): HandlerWork {
    const { world, store, history, drain } = this.#options
    switch (effect.type) {
      case 'confirm':
        return this.#confirm(delivery, effect.offer)
      case 'run':
        return this.#run(delivery)
      case 'storeFailure':
        return this.#write(delivery, this.#storeFailure(delivery))
      case 'storeRetry':
        // The handler is free meanwhile, so that the retries of an outage are written in batches.
        void this.#write(delivery, this.#storeRetry(delivery, effect.delayMs))
        break
      case 'enqueue':
        this.#options.enqueue(delivery)
        break
      case 'abort':
        delivery.cancellation?.abort(
          effect.cause === 'shutdown' ? drain.stopSignal.reason : explainAbort(effect.cause, delivery.record)
        )
        break
      case 'reportRetry':
        store.reportRetry(delivery)
        break
      case 'wait':
        if (drain.exitSignal.aborted) break
        delivery.timer = world.timers.schedule(effect.delayMs, () => this.send(delivery, { type: 'timerFired' }))
        if (delivery.job.state === 'backoff') delivery.backend.onBackoff(delivery)
        break
      case 'acknowledge':
        if (effect.verdict === 'accept') history.remember(delivery)
        delivery.backend.settle(delivery, effect.verdict)
        break
      case 'release':
        this.#release(delivery)
        break
      case 'requeue':
        this.#requeue(delivery)
        break
      case 'stopWorker':
        store.reportFatal(delivery)
        this.#options.fail(delivery.failure?.error)
    }
    return undefined
  }

  async #confirm(delivery: Delivery, offer: Offer): Promise<void> {
    const { drain, mayStart } = this.#options
    const confirming = delivery.backend.confirmRun(delivery, offer)
    await settlesBefore(confirming, drain.isStopping ? drain.exitSignal : drain.stopSignal)

    if (!mayStart(delivery)) return this.#apply(delivery, { type: 'kept' })
    return this.#apply(delivery, { type: delivery.lock.isHeld ? 'confirmed' : 'lockLost' })
  }

  async #run(delivery: Delivery): Promise<void> {
    const { world, runner, store, drain, rules, fail } = this.#options
    const cancellation = new Cancellation()
    delivery.cancellation = cancellation
    let wait: DependencyWait | undefined
    try {
      do {
        const loading =
          delivery.loading && delivery.runs > 0 ? reloadDeserializers(world, delivery.record) : delivery.loading
        const isAborted = loading !== undefined && !(await settlesBefore(loading, cancellation.signal))
        const outcome = isAborted
          ? { error: cancellation.signal.reason }
          : await runner.attempt(delivery, cancellation, rules())

        // An acknowledgement by the program replaces the outcome of its handler.
        if (!hasHandler(delivery.job)) return
        if (typeof outcome !== 'object' || !store.isOutage(outcome.error)) {
          wait?.end()
          const work = this.conclude(delivery, outcome)
          if (work !== undefined) await work
          return
        }

        // The job keeps its handler and its lock, so that the worker does not fetch its backlog during an outage.
        delivery.failure = { error: outcome.error, isOutage: true }
        if (wait === undefined && delivery.lock.isHeld) delivery.backend.onOutage(delivery)
        wait ??= store.createOutageWait(delivery)
        const isDue = await wait.pause(outcome.error, cancellation.signal, drain.stopSignal)
        if (!isDue) return this.send(delivery, { type: 'interrupted' })
      } while (hasHandler(delivery.job))
    } catch (error) {
      this.send(delivery, { type: 'kept' })
      fail(error)
    } finally {
      wait?.end()
    }
  }

  async #storeRetry(delivery: Delivery, delayMs: number): Promise<boolean> {
    const { store, clockLeadMs } = this.#options
    const isPostponed = delivery.job.postponedMs !== undefined
    // Without the lock, the original would be delivered again in addition to its copy.
    if (!delivery.lock.isHeld) await delivery.backend.renew(delivery)
    if (delivery.lock.isHeld) {
      return store.storeRetry(delivery, {
        delayMs,
        clockLeadMs: clockLeadMs(),
        isParked: isParked(delivery),
        isPostponed
      })
    }

    if (!isPostponed) store.reportRetry(delivery)
    return false
  }

  async #storeFailure(delivery: Delivery): Promise<boolean> {
    const { store, drain } = this.#options
    if (!drain.exitSignal.aborted) await delivery.backend.confirmFailure(delivery)
    return delivery.job.state === 'storingFailure' && delivery.lock.isHeld && store.storeFailure(delivery)
  }

  #write(delivery: Delivery, storing: Promise<boolean>): Promise<void> {
    const { drain, fail, wake } = this.#options
    const done = storing
      .catch((error) => {
        if (!drain.isStopping) fail(error)
        return false
      })
      .then((isStored) => this.send(delivery, { type: isStored ? 'copied' : 'copyFailed' }))
      .catch(fail)
      .finally(() => {
        this.writes.delete(done)
        wake()
      })
    this.writes.add(done)
    return done
  }

  #release(delivery: Delivery): void {
    const { world, history, rules } = this.#options
    if (delivery.lock.deliveryCount >= rules().deliveriesMax) {
      const fate = rules().hasBrokerDeadLetters
        ? 'writes its dead letter'
        : 'drops it. Set deadLetter to keep such jobs'
      const message = `The job ${describeRecord(delivery.record)} was released in its last delivery, so the broker ${fate}`
      world.logger.log('WARN', LOGGER, message)
    }
    history.remember(delivery, { attempts: delivery.storedAttempts, crashes: delivery.job.crashes })
    delivery.backend.settle(delivery, 'release')
  }

  /** A job that has started uses one delivery at most, so that its next handler can detect the repetition. */
  #requeue(delivery: Delivery): void {
    const isFirstRepeat = delivery.runs > 0 && delivery.lock.deliveryCount === 1 && !delivery.failure?.isOutage
    delivery.backend.settle(
      delivery,
      isFirstRepeat && this.#options.rules().crashesToIsolate > 1 ? 'release' : 'refund'
    )
  }

  /** A job that arrives again, for example after a lost connection, continues under one lock and does not run twice. */
  #relock(delivery: Delivery, lock: Lock, backend: JobBackend): void {
    // A parked job is a durable copy, so the other lock can be acknowledged.
    if (isParked(delivery) && delivery.lock.isHeld) {
      lock.settle('accept')
      return
    }

    if (isParked({ lock })) delivery.lock.settle('accept')
    else delivery.lock.drop()
    delivery.lock = lock
    delivery.backend = backend
    backend.onAcquired(delivery)
  }

  /** Forgets a job whose record no longer exists. */
  #discard(delivery: Delivery): void {
    if (!isParked(delivery)) delivery.lock.drop()
    this.send(delivery, { type: 'lockLost' })
    this.evict(delivery)
  }
}

function explainAbort(cause: 'lockLost' | 'withdrawn', record: AnyRecord): KafkaError {
  const message =
    cause === 'withdrawn'
      ? `The job ${describeRecord(record)} was cancelled with its group or batch`
      : `This worker has lost the lock of the job ${describeRecord(record)}, so another worker may run it`
  const { topic, partition, offset } = record
  return new KafkaError(ErrorCode.INVALID_RECORD_STATE, {
    message,
    reason: cause === 'withdrawn' ? 'JOB_CANCELLED' : 'JOB_LOCK_LOST',
    details: { topic, partition, offset }
  })
}

export function settlesBefore(promise: Promise<unknown>, signal: AbortSignal): Promise<boolean> {
  return unlessAborted(promise, signal).then(
    () => true,
    () => false
  )
}
