// Waits for a membership's pending work, such as a join, until a poll times out, is woken up or is aborted.
import type { Cluster } from '../../network/cluster.ts'
import type { PollWait } from '../poll-wait.ts'
import { POLL_TIMED_OUT } from '../run/engine.ts'
import type { Membership } from './membership.ts'

export class GroupWork {
  /** The rebalance that the current poll is waiting for. */
  current: Promise<void> | undefined
  readonly #cluster: Cluster
  readonly #wait: PollWait
  /** Aborts the next wait. It is reused until then, because creating a signal for each poll is costly. */
  #stop = new AbortController()

  constructor(cluster: Cluster, wait: PollWait) {
    this.#cluster = cluster
    this.#wait = wait
  }

  async run(membership: Membership, deadlineMs: number, signal: AbortSignal | undefined): Promise<void> {
    const stop = this.#stop
    const work = membership.poll(stop.signal)
    if (work === undefined) return

    this.#stop = new AbortController()
    const { timers, clock } = this.#cluster.world
    const onAbort = (): void => stop.abort(signal?.reason)
    const timer = timers.schedule(Math.max(0, deadlineMs - clock.monotonicMs()), () => stop.abort(POLL_TIMED_OUT))
    this.#wait.onWake(() => this.#wait.isWokenUp && stop.abort(POLL_TIMED_OUT))
    signal?.addEventListener('abort', onAbort, { once: true })

    try {
      this.current = work
      await work
    } catch (error) {
      if (error !== POLL_TIMED_OUT && !this.#cluster.isClosed) throw error
    } finally {
      this.current = undefined
      this.#wait.onWake(undefined)
      timer.cancel()
      signal?.removeEventListener('abort', onAbort)
    }
    signal?.throwIfAborted()
  }
}
