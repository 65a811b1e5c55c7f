// The loop behind `run` and `stream` of a share consumer. It locks as many jobs as it can begin, gives each to a free
// handler, renews the locks of all unfinished ones, and acknowledges.
//
// The broker drops a job after a few deliveries, so the loop spends them with care: a retry waits under its lock, and a
// job is given back only where that is free, or where it has a delivery to spare. Otherwise it is run, or copied.
// A job that the broker would drop, or that fills its window of locks, is set aside (mover.ts).
// All decisions are taken in `#step`, once in a turn of the event loop, so that one request serves many jobs.
import { setMaxListeners } from 'node:events'
import { exactBackoffMs, type TimerHandle } from '@odradek/world'
import { loadAgain } from '../../consumer/fetch/warm-up.ts'
import { closedError, illegalState } from '../../errors.ts'
import { describeRecord } from '../../failures/failures.ts'
import type { Closing } from '../../network/closing.ts'
import type { Cluster } from '../../network/cluster.ts'
import { endsWithin, unlessAborted } from '../../network/retry.ts'
import type { ShareVerdict } from '../options.ts'
import type { ShareFetcher } from '../share-fetcher.ts'
import type { AnyRecord, SharePartition } from '../share-partition.ts'
import { AcceptedJobs } from './accepted.ts'
import type { ParkingLot } from './apache/parking-lot.ts'
import { DEFAULT_RULES, type DeliveryBudget, deliveryBudget, type GroupRules, readGroupRules } from './group-rules.ts'
import { isLocked, type Job, Jobs, LOGGER, type Outcome } from './job.ts'
import { isAside, Mover } from './mover.ts'
import { Prefetch } from './prefetch.ts'
import type { Rescue } from './rescue.ts'
import { Suspects } from './isolation.ts'

export interface Arrival {
  readonly partition: SharePartition
  readonly records: readonly AnyRecord[]
  readonly loading: Promise<unknown> | undefined
}

export interface AttemptContext {
  readonly signal: AbortSignal
  readonly rules: GroupRules
  readonly budget: DeliveryBudget
  /** Resolves to false if the job has lost its lock, and so will be delivered again. */
  readonly confirmLock: (job: Job) => Promise<boolean>
}

/** The side of the program: a run or a stream. */
export interface JobRunner {
  readonly concurrency: number
  readonly hasDeadLetterTopic: boolean
  /** False if no job can begin after the stop. */
  readonly canWorkOff: boolean
  /** A rejection ends the worker with that error. */
  attempt(job: Job, context: AttemptContext): Promise<Outcome>
}

export interface WorkerOptions {
  readonly cluster: Cluster
  readonly closing: Closing
  readonly groupId: string
  readonly fetcher: ShareFetcher
  readonly runner: JobRunner
  readonly rescue: Rescue
  readonly aside: ParkingLot | undefined
  readonly prefetchMax: number
  /** Returns the next fetched records of one partition. Throws the errors that a poll would. */
  readonly takeArrival: () => Arrival | undefined
}

const TICK_MS = 250
/** A job that has found no free handler in this time is left to other workers. */
const SURPLUS_MS = 250
/** The pause before a release by the program, doubled with each delivery. */
const RELEASE_PAUSE_MS = 250
const RELEASE_PAUSE_MS_MAX = 30_000
/** How often the group's settings are read again. */
const REVIEW_MS = 30_000
const STARVED_MS = 1000
const COPY_PAUSE_MS = 5000
const RULES_TIMEOUT_MS = 2000
const LAST_SCAN_MS = 1000

export class ShareWorker {
  readonly #options: WorkerOptions
  readonly #jobs = new Jobs()
  readonly #accepted = new AcceptedJobs()
  readonly #prefetch: Prefetch
  readonly #mover: Mover
  readonly #suspects = new Suspects()
  readonly #stop = new AbortController()
  readonly #end = new AbortController()
  readonly #stopped = Promise.withResolvers<void>()
  readonly #drained = Promise.withResolvers<void>()
  /** Jobs before their first attempt, oldest first. */
  #fresh: Job[] = []
  /** Jobs whose backoff is over. */
  #due: Job[] = []
  #running = 0
  /** The number of running jobs that began after the stop. */
  #workingOff = 0
  #context: AttemptContext
  /** False until the first attempt to read the group's settings is over. */
  #canFetch = false
  #wasLastJobSuspect = false
  /** Retries take turns with new jobs: when this reaches the number of handlers, a fetch has to come first. */
  #retriesSinceFetch = 0
  #fetchCount = 0
  #isStepScheduled = false
  #activeAtMs: number
  #arrivedAtMs = 0
  #renewedAtMs = 0
  #reviewAtMs = 0
  #ticker: TimerHandle | undefined
  #failure: { readonly error: unknown } | undefined

  constructor(options: WorkerOptions) {
    this.#options = options
    this.#prefetch = new Prefetch({ concurrency: options.runner.concurrency, prefetchMax: options.prefetchMax })
    this.#mover = new Mover({ ...options, jobs: this.#jobs, wake: () => this.wake() })
    this.#context = this.#createContext(DEFAULT_RULES)
    this.#activeAtMs = this.#now()

    // All handlers share these signals, so many listeners are no leak.
    setMaxListeners(0, this.#stop.signal, this.#end.signal)
    this.#tick()
  }

  /** Resolves when the worker takes no more jobs. */
  get stopped(): Promise<void> {
    return this.#stopped.promise
  }

  /** Resolves after the stop, when no handler runs and no fetch is in flight. */
  get drained(): Promise<void> {
    return this.#drained.promise
  }

  /** The error that has stopped the worker. */
  get failure(): { readonly error: unknown } | undefined {
    return this.#failure
  }

  /** True if a handler still runs although its signal has aborted. */
  get hasOverdueHandlers(): boolean {
    return this.#running > this.#workingOff
  }

  /** Schedules a step, because something has changed. */
  wake(): void {
    if (this.#isStepScheduled || this.#end.signal.aborted) return
    this.#isStepScheduled = true
    this.#options.cluster.world.timers.defer(() => {
      this.#isStepScheduled = false
      if (!this.#end.signal.aborted) this.#step()
    })
  }

  /** An acknowledgement by the program itself. It replaces the outcome of the job's handler. */
  acknowledge(partition: SharePartition, offset: number, verdict: ShareVerdict): void {
    const job = this.#jobs.find(partition, offset)
    if (job !== undefined) this.#apply(job, verdict)
    this.wake()
  }

  stop(reason: unknown = closedError()): void {
    this.#stop.abort(reason)
    this.#stopped.resolve()
    this.wake()
  }

  fail(error: unknown): void {
    this.#failure ??= { error }
    this.stop(error)
  }

  /** Gives all unfinished jobs back, and copies those that would never run again. `signal` ends the copying. */
  async end(signal: AbortSignal): Promise<void> {
    const { aside, cluster } = this.#options
    this.stop()
    this.#receive()
    this.#end.abort(this.#stop.signal.reason)
    this.#ticker?.cancel()
    this.#drained.resolve()

    // Locks that are on their way have to be given back too.
    if (this.#mover.moves !== undefined || aside?.isClaiming) {
      await settlesBefore(Promise.all([this.#mover.moves, aside?.untilClaimed()]), signal)
      this.#receive()
    }

    if (aside !== undefined && this.#jobs.all().some(isAside)) {
      await settlesBefore(endsWithin(cluster.world, aside.dropDeleted(), LAST_SCAN_MS), signal)
      this.#receive()
    }

    const endangered: Job[] = []
    for (const job of this.#jobs.all()) {
      if (job.state === 'running') this.#warn(`The worker ends while the job ${describeRecord(job.record)} still runs`)

      const isLastRun = job.deliveryCount >= this.#context.budget.lastRun
      if (isLastRun && isLocked(job) && !this.#isGivenBackForFree(job)) endangered.push(job)
      else this.#giveBack(job)
      this.#jobs.finish(job)
    }

    const copies = endangered.map(async (job) => {
      if (await this.#options.rescue.copy(job, signal)) this.#finish(job, 'accept')
      else if (!this.#outlivesCrash(job))
        this.fail(
          illegalState(`The job ${describeRecord(job.record)} is unfinished and has no copy, so the broker may drop it`)
        )
    })
    await Promise.all(copies)
    await aside?.close(signal)
  }

  // ---- one step

  #step(): void {
    const { fetcher, aside } = this.#options
    const arrived = this.#receive()
    this.#dispatch()

    // Let quick handlers finish first, so that the next request carries their acknowledgements.
    if (arrived > 0) {
      this.wake()
      return
    }

    const quietMs = this.#due.length > 0 ? 0 : this.#now() - this.#activeAtMs
    const room = this.#room()
    if (fetcher.fetchCount > 0 && !this.#stop.signal.aborted) aside?.step(room)
    fetcher.exchange({ room: aside?.isClaiming ? 0 : room, holdsRecords: this.#jobs.size > 0, quietMs })

    const isIdle = this.#running === 0 && !this.#mover.isGuarding
    if (this.#stop.signal.aborted && isIdle && !fetcher.isExchanging) this.#drained.resolve()
  }

  /** Makes jobs of the fetched records, and returns their number. */
  #receive(): number {
    const { fetcher, takeArrival } = this.#options
    if (fetcher.fetchCount !== this.#fetchCount) {
      this.#fetchCount = fetcher.fetchCount
      this.#retriesSinceFetch = 0
      if (!fetcher.hasBacklog) this.#prefetch.reset()
    }

    let count = 0
    try {
      for (let arrival = takeArrival(); arrival !== undefined; arrival = takeArrival()) {
        this.#activeAtMs = this.#now()
        this.#arrivedAtMs = this.#activeAtMs
        if (this.#jobs.size === 0) this.#renewedAtMs = this.#activeAtMs
        for (const record of arrival.records) this.#admit(record, arrival)
        count += arrival.records.length
      }
    } catch (error) {
      if (!this.#stop.signal.aborted) this.fail(error)
    }
    return count
  }

  #admit(record: AnyRecord, { partition, loading }: Arrival): void {
    const deliveryCount = record.deliveryCount ?? 1
    if (deliveryCount > 1) this.#prefetch.reset()

    if (this.#accepted.has({ partition, record })) {
      partition.acknowledge(record.offset, 'accept')
      return
    }

    // Another timestamp means another job: the broker has lost the end of its log, and has used the offset again.
    const known = this.#jobs.find(partition, record.offset)
    if (known?.record.timestamp === record.timestamp) {
      this.#relock(known, partition, deliveryCount)
      return
    }
    if (known !== undefined) this.#jobs.finish(known)

    const job: Job = {
      record,
      arrivedAtMs: this.#activeAtMs,
      loading,
      partition,
      deliveryCount,
      state: 'ready',
      attempts: 0,
      error: undefined,
      isReleased: false,
      timer: undefined
    }
    this.#jobs.add(job)
    this.#guard(job)

    this.#wasLastJobSuspect = this.#suspects.isSuspect(job, this.#context.budget)
    if (this.#wasLastJobSuspect) this.#suspects.add(job)
    else this.#fresh.push(job)
  }

  /** A job that comes again, as after a broken connection, goes on under one lock and is not run twice. */
  #relock(job: Job, partition: SharePartition, deliveryCount: number): void {
    const { offset } = job.record
    if (isAside(job) && isLocked(job)) {
      partition.acknowledge(offset, 'accept')
      return
    }

    if (isAside({ partition }) && isLocked(job)) job.partition.acknowledge(offset, 'accept')
    else if (job.partition !== partition) job.partition.dropLock(offset)
    job.partition = partition
    job.deliveryCount = deliveryCount
    this.#guard(job)
  }

  #guard(job: Job): void {
    const { firstAside, firstCopy } = this.#context.budget
    const isEndangered = job.deliveryCount >= firstAside && job.deliveryCount < firstCopy
    if (isEndangered && !this.#outlivesCrash(job)) this.#mover.guard(job)
  }

  /** True if a crash in the job's last delivery would not drop it. */
  #outlivesCrash(job: Job): boolean {
    return this.#options.fetcher.hasWorkerExtensions || this.#context.rules.hasBrokerDeadLetters || isAside(job)
  }

  /** The number of further jobs to lock. */
  #room(): number {
    const isTrial = this.#mover.isGuarding || this.#suspects.holdsUpFetches(this.#now())
    if (!this.#canFetch || this.#stop.signal.aborted || this.#jobs.isFull || isTrial) return 0

    const freeHandlers = this.#options.runner.concurrency - this.#running - this.#fresh.length
    if (this.#wasLastJobSuspect) return Math.min(1, freeHandlers)

    // Prefetched jobs would always be ahead of a due retry, and a crash costs each of them its first delivery.
    const canPrefetch = this.#due.length === 0 && this.#isSpare(1)
    return freeHandlers + (canPrefetch ? this.#prefetch.size : 0)
  }

  // ---- handlers

  #dispatch(): void {
    while (this.#running < this.#options.runner.concurrency) {
      const job = this.#takeRunnable(this.#now())
      if (job === undefined) return
      this.#options.closing.runHandlers(() => this.#runHandler(job))
    }
  }

  /** One of the concurrent handlers. It goes on as long as a job is ready. */
  async #runHandler(first: Job): Promise<void> {
    this.#running++
    let beganAtMs = this.#now()
    const yieldAtMs = beganAtMs + TICK_MS

    for (let job: Job | undefined = first; job !== undefined; job = this.#takeRunnable(beganAtMs)) {
      job.state = 'running'
      this.#suspects.onBegin(job, beganAtMs)
      // A job that is worked off after the stop gets a signal that has not aborted yet.
      const isWorkedOff = this.#stop.signal.aborted
      const context = isWorkedOff ? { ...this.#context, signal: this.#end.signal } : this.#context
      if (isWorkedOff) this.#workingOff++

      let outcome: Outcome = 'keep'
      try {
        const loading =
          job.loading && job.attempts > 0 ? loadAgain(this.#options.cluster.world, job.record) : job.loading
        const isLoaded = loading === undefined || (await settlesBefore(loading, context.signal))
        if (isLoaded) outcome = await this.#attempt(job, context)
      } catch (error) {
        this.fail(error)
      }
      if (isWorkedOff) this.#workingOff--
      if (job.state === 'running') this.#apply(job, outcome)

      this.#activeAtMs = this.#now()
      const durationMs = this.#activeAtMs - beganAtMs
      beganAtMs = this.#activeAtMs
      if (isFinished(job)) this.#prefetch.onFinished(durationMs)
      this.wake()

      // Return to the event loop now and then: handlers that only compute would keep renewals from being sent.
      if (beganAtMs > yieldAtMs) break
    }

    this.#running--
  }

  #attempt(job: Job, context: AttemptContext): Promise<Outcome> {
    const { runner, rescue } = this.#options
    const { rules, budget } = context
    if (job.deliveryCount >= budget.firstCopy) {
      return rescue.copy(job, this.#end.signal).then((isCopied) => (isCopied ? 'accept' : { retryInMs: COPY_PAUSE_MS }))
    }

    if (job.deliveryCount >= rules.deliveriesMax && job.attempts === 0 && !this.#outlivesCrash(job)) {
      this.#warn(
        `The job ${describeRecord(job.record)} is in its last delivery, so the broker drops it if this worker dies. A run with deadLetter keeps such jobs`
      )
    }
    return runner.attempt(job, context)
  }

  #takeRunnable(nowMs: number): Job | undefined {
    if (this.#end.signal.aborted) return undefined

    for (let job = this.#takeNext(nowMs); job !== undefined; job = this.#takeNext(nowMs)) {
      if (job.state !== 'ready') continue

      if (!isLocked(job)) this.#jobs.finish(job)
      else if (!this.#stop.signal.aborted || this.#mustWorkOff(job)) return job
    }
    return undefined
  }

  #takeNext(nowMs: number): Job | undefined {
    const { fetcher, runner, aside } = this.#options

    // Any next job may kill the worker, also one that is no suspect yet.
    for (const job of this.#suspects.takeEndangered()) {
      if (!this.#context.rules.hasBrokerDeadLetters) this.#mover.guard(job, job.deliveryCount - 1)
    }
    if (this.#mover.isGuarding || this.#suspects.isOneRunningAlone(nowMs)) return undefined

    // A suspect begins when the brokers know of all finished jobs, and no further job is on its way here.
    if (this.#suspects.hasWaiting) {
      for (const job of this.#suspects.behindNext()) {
        if (this.#isGivenBackForFree(job)) this.#giveBack(job)
      }

      const isBusy = fetcher.isExchanging || aside?.isExchanging || this.#mover.isGuarding
      return isBusy ? undefined : this.#suspects.takeNext(nowMs, this.#context.budget)
    }

    const isTurnOfRetry = this.#retriesSinceFetch < runner.concurrency || this.#jobs.isFull
    if (this.#fresh.length > 0 || this.#due.length === 0 || !isTurnOfRetry) return this.#fresh.shift()

    this.#retriesSinceFetch++
    return this.#due.shift()
  }

  /** True for a job that begins in spite of the stop, because giving it back would cost a delivery that it needs. */
  #mustWorkOff(job: Job): boolean {
    const canRun = this.#options.runner.canWorkOff && this.#failure === undefined
    return canRun && job.attempts === 0 && !this.#isGivenBackHarmlessly(job)
  }

  // ---- outcomes

  #apply(job: Job, outcome: Outcome): void {
    if (outcome === 'accept' || outcome === 'reject') this.#finish(job, outcome)
    else if (outcome === 'release') this.#release(job)
    else if (outcome === 'keep') job.state = 'waiting'
    else {
      this.#wait(job, outcome.retryInMs, () => {
        job.state = 'ready'
        this.#due.push(job)
      })
    }
  }

  /** Releases after a pause: the broker delivers again at once, and a short outage would use up all deliveries. */
  #release(job: Job): void {
    job.isReleased = true

    const { deliveriesMax, hasBrokerDeadLetters } = this.#context.rules
    if (job.deliveryCount >= deliveriesMax) {
      const fate = hasBrokerDeadLetters ? 'writes its dead letter' : 'drops it. A run with deadLetter keeps such jobs'
      this.#warn(`The job ${describeRecord(job.record)} was released in its last delivery, so the broker ${fate}`)
      this.#finish(job, isAside(job) ? 'reject' : 'release')
      return
    }

    const pauseMs = exactBackoffMs({ initialMs: RELEASE_PAUSE_MS, maxMs: RELEASE_PAUSE_MS_MAX }, job.deliveryCount - 1)
    this.#wait(job, pauseMs, () => {
      this.#suspects.excuseNextDelivery(job)
      this.#finish(job, 'release')
    })
  }

  /** Also has Odradek store the delivery, so that a next worker knows that the job may have a dead letter. */
  async #confirmLock(job: Job): Promise<boolean> {
    const { partition, record } = job
    if (this.#context.rules.canRenew) {
      await settlesBefore(partition.untilRenewed(record.offset), this.#end.signal)
      partition.renew(record.offset, { isStored: true })
      this.wake()
      await settlesBefore(partition.untilRenewed(record.offset), this.#end.signal)
    }
    return job.state === 'running' && isLocked(job)
  }

  #wait(job: Job, delayMs: number, onEnd: () => void): void {
    job.state = 'waiting'
    job.timer?.cancel()
    job.timer = this.#options.cluster.world.timers.schedule(delayMs, () => {
      onEnd()
      this.wake()
    })
  }

  #finish(job: Job, type: ShareVerdict | 'refund'): void {
    if (type === 'accept') this.#accepted.add(job)
    if (isLocked(job)) job.partition.acknowledge(job.record.offset, type)
    this.#jobs.finish(job)
  }

  // ---- giving jobs back

  #giveBack(job: Job): void {
    // A job that was begun is charged once, so that its next handler can tell by `deliveryCount`.
    const isFirstRepeat = job.attempts > 0 && job.deliveryCount === 1 && this.#isSpare(1)
    this.#finish(job, job.isReleased || isFirstRepeat ? 'release' : 'refund')
  }

  #isGivenBackForFree(job: Job): boolean {
    return (this.#options.fetcher.hasWorkerExtensions || isAside(job)) && !job.isReleased
  }

  #isGivenBackHarmlessly(job: Job): boolean {
    return this.#isGivenBackForFree(job) || this.#isSpare(job.deliveryCount)
  }

  #isSpare(deliveryCount: number): boolean {
    return deliveryCount + 1 < this.#context.budget.firstSuspect
  }

  #giveBackSurplus(nowMs: number): void {
    const surplus = this.#fresh.filter(({ arrivedAtMs }) => nowMs - arrivedAtMs >= SURPLUS_MS)
    if (surplus.length === 0) return

    this.#prefetch.reset()
    for (const job of surplus) {
      if (this.#isGivenBackHarmlessly(job)) this.#giveBack(job)
    }
    this.#fresh = this.#fresh.filter(({ state }) => state === 'ready')
  }

  // ---- periodic work

  #tick(): void {
    const nowMs = this.#now()
    this.#ticker = this.#options.cluster.world.timers.schedule(TICK_MS, () => this.#tick())

    this.#giveBackSurplus(nowMs)
    this.#renewLocks(nowMs)
    if (nowMs >= this.#reviewAtMs) void this.#review(nowMs)

    const passesFinished = this.#options.fetcher.hasWorkerExtensions
    const isStarved = nowMs - this.#arrivedAtMs >= STARVED_MS && this.#room() > 0
    void this.#mover.relieveWindows({ ...this.#context, passesFinished, isStarved })

    // Retries do not wait for a fetch that cannot be sent.
    if (this.#running === 0 && !this.#options.fetcher.isExchanging) this.#retriesSinceFetch = 0
    this.wake()
  }

  #renewLocks(nowMs: number): void {
    const lockMs = this.#options.fetcher.acquisitionLockTimeoutMs
    if (lockMs === undefined || nowMs - this.#renewedAtMs < lockMs / 4) return

    this.#renewedAtMs = nowMs
    for (const job of this.#jobs.all()) {
      // A young lock lasts until the next round. A refused renewal would also fail the acknowledgements beside it.
      const isDue = this.#context.rules.canRenew && nowMs - job.arrivedAtMs >= lockMs / 4
      if (isDue) job.partition.renew(job.record.offset)
      if (job.state === 'waiting' && !isLocked(job)) this.#jobs.finish(job)
    }
  }

  /** Reads the group's settings, and reports what holds the worker up. */
  async #review(nowMs: number): Promise<void> {
    const { cluster, groupId, rescue } = this.#options
    const { signal } = this.#stop
    this.#reviewAtMs = nowMs + REVIEW_MS

    const options = { signal, timeoutMs: RULES_TIMEOUT_MS }
    const checking = this.#canFetch ? undefined : rescue.findLackingRight(options).catch(() => undefined)
    try {
      this.#context = this.#createContext(await readGroupRules(cluster, groupId, options))
    } catch {
      this.#reviewAtMs = nowMs + RULES_TIMEOUT_MS
    }

    const refusal = await checking
    if (refusal !== undefined) this.fail(refusal)
    this.#canFetch = true
    this.wake()

    if (this.#jobs.isFull) {
      this.#warn(
        `This worker takes no more jobs, because ${this.#jobs.size} wait for a retry or an acknowledgement: let failed jobs leave with deadLetter`
      )
    }
  }

  #createContext(rules: GroupRules): AttemptContext {
    const budget = deliveryBudget(rules, this.#options.runner.hasDeadLetterTopic)
    return { signal: this.#stop.signal, rules, budget, confirmLock: (job) => this.#confirmLock(job) }
  }

  #warn(message: string): void {
    this.#options.cluster.world.logger.log('WARN', LOGGER, message)
  }

  #now(): number {
    return this.#options.cluster.world.clock.monotonicMs()
  }
}

function isFinished({ state }: Job): boolean {
  return state === 'finished'
}

function settlesBefore(promise: Promise<unknown>, signal: AbortSignal): Promise<boolean> {
  return unlessAborted(promise, signal).then(
    () => true,
    () => false
  )
}
