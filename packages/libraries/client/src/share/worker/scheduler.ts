// Decides which job starts next, and how many more jobs to lock. It performs no I/O.
//
// Isolated jobs come first. New jobs and in-memory retries alternate, so that neither can starve the other.
import type { Delivery } from './delivery.ts'
import type { WorkerRules } from './group-rules.ts'
import { PoisonJobIsolation } from './isolation.ts'
import type { IsolationTurns } from './isolation-turns.ts'
import { Prefetch } from './prefetch.ts'

interface SchedulerOptions {
  readonly concurrency: number
  readonly prefetchMax: number
  readonly turns: IsolationTurns
  readonly rules: () => WorkerRules
  /** True while records, acknowledgements or lock requests are in flight. */
  readonly isExchanging: () => boolean
  readonly isFull: () => boolean
  readonly evict: (delivery: Delivery) => void
  /** True if the next job must wait for a later event loop turn. */
  readonly mustYield?: () => boolean
}

/** A job that has found no free handler in this time is left to other workers. */
const SURPLUS_MS = 250
/** After this much of one event loop turn, the brokers are contacted first, so that blocking handlers cannot delay renewals. */
const TURN_MS_MAX = 250

export class Scheduler {
  readonly #options: SchedulerOptions
  readonly #prefetch: Prefetch
  readonly #isolation = new PoisonJobIsolation()
  #ready: Delivery[] = []
  readonly #due: Delivery[] = []
  #busyHandlers = 0
  #retriesSinceFetch = 0
  #wasLastJobIsolated = false
  /** A prefetched job of a limited queue would take a place, and start later than the leader has counted it. */
  #isLimited = false
  /** True while jobs wait for a later event loop turn, although handlers are free. */
  #isYielding = false
  #turnStartMs: number | undefined
  /** True while nothing may start or be fetched, until the brokers know the outcomes so far. */
  #mustFlush = false
  /** The requests to pause the queue that have no result yet. */
  #pausing = 0
  #pausedUntilMs = -Infinity

  constructor(options: SchedulerOptions) {
    this.#options = options
    this.#prefetch = new Prefetch(options)
  }

  get busyHandlers(): number {
    return this.#busyHandlers
  }

  get hasDueRetries(): boolean {
    return this.#due.length > 0
  }

  get mustFlush(): boolean {
    return this.#mustFlush
  }

  /** True while no job starts or is fetched, because a handler has asked to pause the queue. */
  isPaused(nowMs: number): boolean {
    return this.#pausing > 0 || nowMs < this.#pausedUntilMs
  }

  /** Returns the function that sets the end of this pause. Prefetched jobs go back to the broker as surplus. */
  pause(): (untilMs: number) => void {
    this.#pausing++
    return (untilMs) => {
      this.#pausing--
      this.#pausedUntilMs = Math.max(this.#pausedUntilMs, untilMs)
    }
  }

  add(delivery: Delivery): void {
    const { state, crashes } = delivery.job
    if (state === 'due') {
      this.#due.push(delivery)
      return
    }

    if (crashes > 0) this.#prefetch.reset()
    this.#wasLastJobIsolated = state === 'isolated'
    if (this.#wasLastJobIsolated) this.#isolation.add(delivery)
    else this.#ready.push(delivery)
  }

  /** The number of further jobs to lock. */
  room(nowMs: number): number {
    const { concurrency, isFull, rules, turns } = this.#options
    // A fetch would return the job that this worker has just released.
    if (turns.mustWait(nowMs)) return 0
    if (this.isPaused(nowMs)) return 0
    if (this.#mustFlush || isFull() || this.#isolation.suspendsFetching(nowMs)) return 0

    const freeHandlers = concurrency - this.#busyHandlers - this.#ready.length
    if (this.#wasLastJobIsolated) return Math.min(1, freeHandlers)

    // Prefetched jobs would always precede a due retry, and a crash counts against each of them.
    const canPrefetch = this.#due.length === 0 && rules().crashesToIsolate > 1 && !this.#isLimited
    return freeHandlers + (canPrefetch ? this.#prefetch.size : 0)
  }

  /** Assigns a handler to the next job that `mayStart` allows. The caller must call `onEnd` for it. */
  take(nowMs: number, mayStart: (delivery: Delivery) => boolean): Delivery | undefined {
    if (nowMs - (this.#turnStartMs ?? nowMs) > TURN_MS_MAX) this.#mustFlush = true
    // The leader has counted these jobs, so starting them after the pause could exceed the queue's rate.
    if (this.#isLimited && this.isPaused(nowMs)) this.#returnJobs(this.#ready)
    if (this.#mustFlush || this.#busyHandlers >= this.#options.concurrency) return undefined
    if (this.isPaused(nowMs)) return undefined
    this.#isYielding = this.#ready.length + this.#due.length > 0 && this.#options.mustYield?.() === true
    if (this.#isYielding) return undefined

    for (let next = this.#takeNext(nowMs); next !== undefined; next = this.#takeNext(nowMs)) {
      if (next.job.state === 'gone' || !mayStart(next)) continue

      this.#turnStartMs ??= nowMs
      this.#busyHandlers++
      this.#isolation.onStart(next, nowMs, this.#options.rules().lastRun)
      if (next.job.state === 'isolated') this.#options.turns.onStart(next, nowMs)
      return next
    }
    return undefined
  }

  onEnd(delivery: Delivery, durationMs: number): void {
    // During a yield, fewer handlers overlap than the prefetch assumes, so each job also stands for the idle ones.
    const handlerMs = this.#isYielding ? (durationMs * this.#options.concurrency) / this.#busyHandlers : durationMs
    this.#busyHandlers--
    if (this.#isolation.onEnd(delivery)) this.#mustFlush = true
    if (delivery.job.state === 'gone' || delivery.job.state === 'storingRetry') this.#prefetch.onFinished(handlerMs)
  }

  /** Must be called in the event loop turn after each `take`. */
  onTurn(): void {
    this.#turnStartMs = undefined
  }

  onFlushed(): void {
    this.#mustFlush = false
  }

  onFetched({ hasBacklog, isLimited = false }: { readonly hasBacklog: boolean; readonly isLimited?: boolean }): void {
    this.#isLimited = isLimited
    this.#retriesSinceFetch = 0
    if (!hasBacklog) this.#prefetch.reset()
  }

  tick(nowMs: number): void {
    // Retries do not wait for a fetch that cannot be sent.
    if (this.#busyHandlers === 0 && !this.#options.isExchanging()) this.#retriesSinceFetch = 0

    const surplus = this.#ready.filter(({ arrivedAtMs }) => nowMs - arrivedAtMs >= SURPLUS_MS)
    if (surplus.length === 0) return

    this.#prefetch.reset()
    this.#returnJobs(surplus)
  }

  #returnJobs(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries.filter(isCheapToRequeue)) this.#options.evict(delivery)
    this.#ready = this.#ready.filter(({ job }) => job.state === 'ready')
  }

  #takeNext(nowMs: number): Delivery | undefined {
    const { concurrency, isExchanging, isFull, evict, rules, turns } = this.#options
    if (this.#isolation.isOneRunningAlone(nowMs)) return undefined

    // An isolated job starts when the brokers know of all finished jobs, and no other job is in transit.
    const waiting = this.#isolation.hasWaiting ? this.#isolation.listWaiting() : undefined
    if (waiting !== undefined && waiting.length > 0) {
      const willRun = waiting[0].job.crashes < rules().crashesMax
      if (willRun) turns.claim(waiting[0], nowMs)
      const mustWait = willRun && turns.mustWait(nowMs)

      // A crash would also count against the jobs that only wait.
      for (const delivery of waiting.slice(mustWait ? 0 : 1)) {
        if (delivery.backend.requeueCost(delivery) === 'free') evict(delivery)
      }
      return mustWait || isExchanging() ? undefined : this.#isolation.takeNext()
    }

    const mayRetry = this.#retriesSinceFetch < concurrency || isFull()
    if (this.#ready.length > 0 || this.#due.length === 0 || !mayRetry) return this.#ready.shift()

    this.#retriesSinceFetch++
    return this.#due.shift()
  }
}

export function isCheapToRequeue(delivery: Delivery): boolean {
  const cost = delivery.backend.requeueCost(delivery)
  return cost === 'free' || cost === 'spare'
}
