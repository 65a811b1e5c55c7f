// The loop behind a share consumer's `run` and `stream`, and so behind `queue.work()`. Once per event loop iteration (a
// turn), it admits fetched records, starts handlers, and sends acknowledgements together with the next fetch, so that
// one request serves many jobs. The decisions are in job.ts and scheduler.ts. See docs/internals/queue.md.
import { type TimerHandle, TurnGate } from '@odradek/world'
import { closedError, illegalState } from '../../errors.ts'
import { describeRecord } from '../../failures/failures.ts'
import type { CloseCoordinator } from '../../network/close-coordinator.ts'
import type { Cluster } from '../../network/cluster.ts'
import { endsWithin } from '../../network/retry.ts'
import type { ShareVerdict } from '../options.ts'
import type { ShareFetcher } from '../share-fetcher.ts'
import type { SharePartition } from '../share-partition.ts'
import { ApacheBackend } from './apache/backend.ts'
import type { ParkingLot } from './apache/parking-lot.ts'
import { BrokerLock, Deliveries, type Delivery, LOGGER } from './delivery.ts'
import { Drain } from './drain.ts'
import { type Acquired, JobExecutor, settlesBefore } from './executor.ts'
import { DEFAULT_RULES, type GroupRules, readGroupRules, toWorkerRules, type WorkerRules } from './group-rules.ts'
import { WorkerHistory } from './history.ts'
import { WorkerHolds } from './holds.ts'
import { IsolationTurns } from './isolation-turns.ts'
import type { JobPolicy } from './job.ts'
import type { JobStore } from './job-store.ts'
import { OdradekBackend } from './odradek-backend.ts'
import { LockRenewal } from './renewal.ts'
import type { JobRunner } from './runner.ts'
import { isCheapToRequeue, Scheduler } from './scheduler.ts'

interface WorkerOptions {
  readonly cluster: Cluster
  readonly closing: CloseCoordinator
  readonly groupId: string
  readonly fetcher: ShareFetcher
  readonly runner: JobRunner
  readonly store: JobStore
  readonly parking: ParkingLot | undefined
  readonly prefetchMax: number
  /** True for a queue: running jobs get time to finish before a stop aborts their signals. */
  readonly isQueue: boolean
  /** Returns the next records of one partition. Throws the errors that a poll would. */
  readonly takeAcquired: () => readonly Acquired[] | undefined
}

const TICK_MS = 250
const IDLE_TICK_MS = 10_000
/** How often the group's settings are read again. */
const REVIEW_MS = 30_000
const RULES_TIMEOUT_MS = 2000
const STARVED_MS = 1000
const LAST_WRITES_MS = 500

export class ShareWorker {
  readonly deliveries = new Deliveries()
  readonly drain: Drain
  readonly #options: WorkerOptions
  readonly #scheduler: Scheduler
  readonly #gate: TurnGate
  readonly #turns: IsolationTurns
  readonly #holds: WorkerHolds
  readonly #executor: JobExecutor
  readonly #renewal: LockRenewal
  readonly #odradek: OdradekBackend
  readonly #apache: ApacheBackend
  readonly #unwatch: () => void
  #rules: WorkerRules & JobPolicy
  /** False until the first attempt to read the group's settings is over. */
  #canFetch = false
  #hasExited = false
  #isTurnScheduled = false
  #fetchCount = 0
  /** The handlers that started before the stop, and still run. */
  #earlyHandlers = 0
  #activeAtMs: number
  #arrivedAtMs = 0
  #reviewAtMs = 0
  #ticker: { readonly timer: TimerHandle; readonly intervalMs: number } | undefined

  constructor(options: WorkerOptions) {
    const { cluster, fetcher, runner, store } = options
    const { world } = cluster
    const { deliveries } = this
    const history = new WorkerHistory()
    const shared = { ...options, world, deliveries, history, rules: () => this.#rules, wake: () => this.wake() }

    this.#options = options
    this.#rules = this.#toRules(DEFAULT_RULES)
    this.#activeAtMs = this.#now()
    this.#odradek = new OdradekBackend({
      ...shared,
      onCancelled: (delivery) => this.#executor.send(delivery, { type: 'withdrawn' })
    })
    this.#apache = new ApacheBackend({ ...shared, hasAttemptLimit: store.policy.attemptsMax < Infinity })
    this.#renewal = new LockRenewal(deliveries, (delivery) => this.#executor.send(delivery, { type: 'lockLost' }))
    this.drain = new Drain(world, {
      graceMs: options.isQueue ? runner.graceMs : 0,
      onGraceEnd: () => {
        for (const delivery of deliveries.all()) this.#executor.send(delivery, { type: 'graceEnded' })
      }
    })
    this.#turns = new IsolationTurns(world.clock, options.groupId)
    this.#gate = new TurnGate(world.turnBudget, () => {
      if (!this.#hasExited) this.#startHandlers()
      this.wake()
    })
    this.#scheduler = new Scheduler({
      ...shared,
      turns: this.#turns,
      concurrency: runner.concurrency,
      isExchanging: () => this.#isExchanging,
      isFull: () => deliveries.isFull,
      mustYield: () => this.#gate.mustWait(),
      evict: (delivery) => this.#executor.evict(delivery)
    })
    this.#holds = new WorkerHolds({ ...options, scheduler: this.#scheduler, stopSignal: this.drain.stopSignal })
    this.#executor = new JobExecutor({
      ...shared,
      drain: this.drain,
      clockLeadMs: () => fetcher.locks.clockLeadMs,
      enqueue: (delivery) => this.#scheduler.add(delivery),
      mayStart: this.#mayStart,
      pauseQueue: (forMs) => this.#holds.pauseQueue(forMs),
      fail: (error) => this.fail(error)
    })
    this.#unwatch = cluster.work.watch(() => runner.unfinished())
    this.#tick()
  }

  get hasOverdueHandlers(): boolean {
    return this.#earlyHandlers > 0
  }

  /** Schedules a turn, because something has changed. */
  wake(): void {
    if (this.#isTurnScheduled || this.#hasExited) return
    this.#isTurnScheduled = true
    this.#options.cluster.world.timers.defer(() => {
      this.#isTurnScheduled = false
      if (!this.#hasExited) this.#turn()
    })
  }

  /** An acknowledgement by the program itself. It replaces the outcome of the job's handler. */
  acknowledge(delivery: Delivery, verdict: ShareVerdict): void {
    void this.#executor.conclude(delivery, verdict)
  }

  /** Repeats failed acknowledgements where the broker supports that. Returns the number that are not repeated. */
  recoverAcknowledgements(partition: SharePartition, offsets: readonly number[]): number {
    return offsets.filter((offset) => !(partition.hasLockRequests && this.#odradek.acceptAgain(partition, offset)))
      .length
  }

  stop(reason: unknown = closedError()): void {
    this.drain.stop(reason)
    this.wake()
  }

  fail(error: unknown): void {
    this.drain.failure ??= { error }
    this.stop(error)
  }

  /**
   * Returns all unfinished jobs to the broker, and copies those that the broker would drop. `signal` aborts the wait.
   */
  async exit(signal: AbortSignal): Promise<void> {
    const { cluster, store } = this.#options
    const untilWritten = () => settlesBefore(Promise.all(this.#executor.writes), signal)
    try {
      this.stop()
      this.drain.exit()
      this.#receive()
      await Promise.all([this.#apache.prepareExit(signal), endsWithin(cluster.world, untilWritten(), LAST_WRITES_MS)])

      this.#evictAll()
      if (this.deliveries.size > 0) await untilWritten()
      await this.#odradek.close(signal)
      this.#receive()
      for (const delivery of this.deliveries.all()) this.#abandon(delivery)
    } finally {
      this.#hasExited = true
      this.#unwatch()
      this.#turns.close()
      this.#holds.close()
      this.#ticker?.timer.cancel()
      await this.#apache.close(signal)
      await store.close()
    }
  }

  #evictAll(): void {
    this.#receive()
    this.#options.cluster.work.abandon('Stopping the worker')
    for (const delivery of this.deliveries.all()) this.#executor.evict(delivery)
  }

  /** Returns a job to the broker when there is no time left to write a copy. */
  #abandon(delivery: Delivery): void {
    const isAtRisk = delivery.backend.requeueCost(delivery) === 'last' && !this.#rules.hasBrokerDeadLetters
    this.#executor.send(delivery, { type: 'evicted', isLastDelivery: false })
    if (!isAtRisk) return

    const name = describeRecord(delivery.record)
    this.fail(illegalState(`The job ${name} is unfinished and has no copy, so the broker may drop it`))
  }

  #turn(): void {
    const { fetcher, parking } = this.#options
    const scheduler = this.#scheduler
    scheduler.onTurn()
    const arrived = this.#receive()
    if (this.deliveries.size > 0) this.#scheduleTick()
    this.#startHandlers()

    // Let short handlers finish first, so that the next request carries their acknowledgements.
    if (arrived > 0) {
      this.wake()
      return
    }

    const quietMs = scheduler.hasDueRetries ? 0 : this.#now() - this.#activeAtMs
    const room = this.#room()
    if (fetcher.fetchCount > 0 && !this.drain.isStopping) parking?.step(room)
    const holdsRecords = this.deliveries.size > 0 || parking?.isWatching === true
    fetcher.exchange({ room: parking?.isClaiming ? 0 : room, holdsRecords, quietMs })
    this.#scheduleTick()

    if (scheduler.mustFlush) {
      if (this.#isExchanging) return
      scheduler.onFlushed()
      this.wake()
    } else if (this.drain.isStopping && scheduler.busyHandlers === 0 && this.#executor.writes.size === 0) {
      if (!this.#apache.isProtecting && !fetcher.isExchanging && !this.#gate.isWaiting) this.drain.onDrained()
    }
  }

  get #isExchanging(): boolean {
    const { fetcher, parking } = this.#options
    const isWriting = this.#executor.writes.size > 0 && this.#now() - this.#activeAtMs < LAST_WRITES_MS
    return isWriting || fetcher.isExchanging || parking?.isExchanging === true
  }

  /** Admits the fetched records, and returns their number. */
  #receive(): number {
    const { fetcher, takeAcquired } = this.#options
    if (fetcher.fetchCount !== this.#fetchCount) {
      this.#fetchCount = fetcher.fetchCount
      this.#scheduler.onFetched(fetcher)
      this.#holds.onFetched(fetcher.heldBy)
    }

    let count = 0
    try {
      for (let batch = takeAcquired(); batch !== undefined; batch = takeAcquired()) {
        const [{ lock }] = batch
        const backend = lock instanceof BrokerLock && lock.partition.hasLockRequests ? this.#odradek : this.#apache
        this.#activeAtMs = this.#now()
        this.#arrivedAtMs = this.#activeAtMs
        for (const acquired of batch) this.#executor.admit(acquired, backend, this.#arrivedAtMs)
        count += batch.length
      }
    } catch (error) {
      if (!this.drain.isStopping) this.fail(error)
    }
    return count
  }

  #room(): number {
    return this.#canFetch && !this.drain.isStopping && !this.#apache.isProtecting
      ? this.#scheduler.room(this.#now())
      : 0
  }

  #startHandlers(): void {
    for (let next = this.#take(this.#now()); next !== undefined; next = this.#take(this.#now())) {
      const first = next
      this.#options.closing.runHandlers(() => this.#runHandler(first))
    }
  }

  /** One of the concurrent handlers. It continues for as long as a job is ready. */
  async #runHandler(first: Delivery): Promise<void> {
    let startMs = this.#now()
    for (let next: Delivery | undefined = first; next !== undefined; next = this.#take(startMs)) {
      const early = this.drain.isStopping ? 0 : 1
      this.#earlyHandlers += early
      await this.#executor.start(next)
      this.#earlyHandlers -= early

      this.#activeAtMs = this.#now()
      this.#scheduler.onEnd(next, this.#activeAtMs - startMs)
      this.#turns.onEnd(next, this.#activeAtMs)
      startMs = this.#activeAtMs
    }
    this.wake()
  }

  #take(nowMs: number): Delivery | undefined {
    return this.#apache.isProtecting ? undefined : this.#scheduler.take(nowMs, this.#mayStart)
  }

  /** After the stop, a job only starts if returning it would use a delivery that it needs. */
  readonly #mayStart = (delivery: Delivery): boolean => {
    const { drain } = this
    if (!drain.isStopping) return true

    const canDrain = this.#options.runner.canDrain && drain.failure === undefined && !drain.exitSignal.aborted
    return canDrain && delivery.runs === 0 && !isCheapToRequeue(delivery)
  }

  #scheduleTick(): void {
    const isBusy = this.deliveries.size > 0 || this.drain.isStopping || this.#scheduler.isPaused(this.#now())
    const isIdle = !isBusy && this.#options.fetcher.isLongPolling
    const intervalMs = isIdle ? IDLE_TICK_MS : TICK_MS
    if (this.#ticker !== undefined && this.#ticker.intervalMs <= intervalMs) return

    this.#ticker?.timer.cancel()
    this.#ticker = { intervalMs, timer: this.#options.cluster.world.timers.schedule(intervalMs, () => this.#tick()) }
  }

  #tick(): void {
    const nowMs = this.#now()
    const lockMs = this.#options.fetcher.acquisitionLockTimeoutMs
    this.#ticker = undefined
    this.wake()
    if (this.drain.exitSignal.aborted) return

    this.#scheduler.tick(nowMs)
    this.#holds.tick(nowMs)
    if (lockMs !== undefined) this.#renewal.tick({ nowMs, lockMs })
    if (nowMs >= this.#reviewAtMs) void this.#review(nowMs)

    const isStarved = nowMs - this.#arrivedAtMs >= STARVED_MS && this.#room() > 0
    void this.#apache.relieveWindows(isStarved, this.drain.stopSignal)
  }

  /** Reads the group's settings, and reports a worker that cannot take more jobs. */
  async #review(nowMs: number): Promise<void> {
    const { cluster, groupId, store, isQueue } = this.#options
    this.#reviewAtMs = nowMs + REVIEW_MS

    const options = { signal: this.drain.stopSignal, timeoutMs: RULES_TIMEOUT_MS }
    const checking = this.#canFetch ? undefined : store.findMissingPermission(options).catch(() => undefined)
    try {
      this.#rules = this.#toRules(await readGroupRules(cluster, groupId, options))
    } catch {
      this.#reviewAtMs = nowMs + RULES_TIMEOUT_MS
    }

    const refusal = await checking
    if (refusal !== undefined) this.fail(refusal)
    this.#canFetch = true
    this.wake()
    if (!this.deliveries.isFull) return

    const remedy = isQueue ? 'lower attempts or backoff' : 'limit retry and set deadLetter'
    this.#warn(
      `This worker accepts no more jobs, because it holds ${this.deliveries.size} in memory that are running or waiting for a retry: add workers, or ${remedy}`
    )
  }

  #toRules(group: GroupRules): WorkerRules & JobPolicy {
    const { policy } = this.#options.store
    return { ...toWorkerRules(group, policy.hasDeadLetterTopic), ...policy }
  }

  #warn(message: string): void {
    this.#options.cluster.world.logger.log('WARN', LOGGER, message)
  }

  #now(): number {
    return this.#options.cluster.world.clock.monotonicMs()
  }
}
