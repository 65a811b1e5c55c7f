// What keeps a queue's worker from starting jobs on purpose: the leader's pause and limits, and the worker's own pause.
// Each is listed in `health()`.
//
// A worker pauses alone only while the leader has not taken its pause over. It repeats an unanswered request,
// because `resume()` ends only the pauses that are stored with the queue. It never repeats a stored one, which would
// undo a `resume()`.
import type { HoldReason } from '@odradek/protocol'
import type { Waiter } from '../../health/waits.ts'
import type { Cluster } from '../../network/cluster.ts'
import { backoffMs, sleep } from '../../network/retry.ts'
import type { JobStore, PauseOutcome } from './job-store.ts'
import type { Scheduler } from './scheduler.ts'

interface HoldsOptions {
  readonly cluster: Cluster
  /** A queue's group has the name of its topic. */
  readonly groupId: string
  readonly store: Pick<JobStore, 'pauseQueue'>
  readonly scheduler: Pick<Scheduler, 'pause' | 'isPaused'>
  readonly stopSignal: AbortSignal
}

/** Long enough to receive and return the jobs that the leader handed out just before it paused the queue. */
const PAUSE_OVERLAP_MS = 1000
/** By then, a leader that has not confirmed a stored pause has applied it or has been replaced. */
const UNCONFIRMED_MS = 30_000
/** Short, so that the pause is stored before an operator can react to the end of an outage. */
const BACKOFF = { initialMs: 500, maxMs: 2000 }
/** No request is repeated this close to the end of a pause, which it could outlast. */
const LAST_REQUEST_MS = 5000

export class WorkerHolds {
  readonly #options: HoldsOptions
  readonly #own: Waiter
  #ofLeader: { readonly reason: HoldReason; readonly waiter: Waiter } | undefined
  /** The end of the pause that the leader has not taken over, while this worker keeps asking. */
  #aloneUntilMs: number | undefined

  constructor(options: HoldsOptions) {
    const { cluster, groupId: topic } = options
    this.#options = options
    this.#own = cluster.work.waiter({
      kind: 'worker pause',
      topic,
      cause: 'hold',
      message: `This worker of ${topic} pauses alone after RetryLater, because it could not pause the queue`
    })
  }

  /** Resolves when the first request to the leader has ended. Until one succeeds, this worker starts no job. */
  async pauseQueue(forMs: number): Promise<void> {
    const { scheduler, store } = this.#options
    const endPause = scheduler.pause()
    const outcome = await store.pauseQueue(forMs)
    if (outcome !== 'enforced') this.#own.report()
    if (outcome !== 'unanswered') return endPause(this.#now() + limitOwnPause(outcome, forMs))

    const isAsking = this.#aloneUntilMs !== undefined
    this.#aloneUntilMs = Math.max(this.#aloneUntilMs ?? -Infinity, this.#now() + forMs)
    if (isAsking) endPause(-Infinity)
    else void this.#keepAsking(endPause)
  }

  async #keepAsking(endPause: (untilMs: number) => void): Promise<void> {
    const { cluster, store, stopSignal } = this.#options
    const readUntilMs = () => this.#aloneUntilMs ?? -Infinity
    for (let round = 0; ; round++) {
      const delayMs = backoffMs(BACKOFF, round, cluster.world)
      if (this.#now() + delayMs + LAST_REQUEST_MS > readUntilMs()) break
      await sleep(cluster.world, delayMs, stopSignal).catch(() => {})

      // The process may have been suspended, and another handler may extend the pause during the request.
      const untilMs = readUntilMs()
      if (stopSignal.aborted || untilMs <= this.#now()) break
      const outcome = await store.pauseQueue(untilMs - this.#now())
      if (outcome === 'unanswered' || untilMs !== readUntilMs()) continue

      this.#aloneUntilMs = this.#now() + limitOwnPause(outcome, untilMs - this.#now())
      break
    }
    endPause(readUntilMs())
    this.#aloneUntilMs = undefined
  }

  tick(nowMs: number): void {
    if (!this.#options.scheduler.isPaused(nowMs)) this.#own.end()
  }

  /** `reason` is why the leader has handed out no job in its last response. */
  onFetched(reason: HoldReason | undefined): void {
    if (reason === this.#ofLeader?.reason) return
    this.#ofLeader?.waiter.end()
    this.#ofLeader = undefined
    if (reason === undefined) return

    const { cluster, groupId: topic } = this.#options
    const message = `The queue's ${reason === 'pause' ? reason : `${reason} limit`} holds back this worker of ${topic}`
    this.#ofLeader = { reason, waiter: cluster.work.waiter({ kind: `queue ${reason}`, topic, cause: 'hold', message }) }
    this.#ofLeader.waiter.report()
  }

  close(): void {
    this.#own.end()
    this.onFetched(undefined)
  }

  #now(): number {
    return this.#options.cluster.world.clock.monotonicMs()
  }
}

function limitOwnPause(outcome: Exclude<PauseOutcome, 'unanswered'>, forMs: number): number {
  return Math.min(forMs, { enforced: PAUSE_OVERLAP_MS, stored: UNCONFIRMED_MS, refused: Infinity }[outcome])
}
