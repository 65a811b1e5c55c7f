// The health of all clients of one `Kafka` object: one periodic check of their unfinished work, and `kafka.health()`.
//
// Time counts against the application only while the cluster is serving its calls, because a restart cannot help a
// handler that waits for Kafka. The check sends nothing, runs only while work is watched, and does not keep the
// process alive.
import type { DurationInput, InMs } from '@odradek/base'
import type { TimerHandle, World } from '@odradek/world'
import type { Wait } from './waits.ts'
import type { ClusterState, Sampler, UnfinishedWork, WorkTracker } from './work-tracker.ts'

export interface HealthOptions {
  /** The `stalledMs` at which work counts as stalled. Default: its client's `max.poll.interval.ms`, or 300,000. */
  readonly stalledAfterMs?: DurationInput
}

export interface Health {
  /** For liveness: a callback or record has been unfinished for too long, and the cluster is not the cause. */
  readonly isStalled: boolean
  /** For readiness: a broker has responded, and the cluster has not been found unreachable since. */
  readonly isReachable: boolean
  /** The oldest stalled work, or else the oldest unfinished work. */
  readonly oldest: UnfinishedWork | undefined
  /** What the clients are waiting for without a deadline, oldest first. Absent if nothing waits. */
  readonly waiting?: readonly Wait[]
}

export interface MonitoredClient {
  /** The monotonic time since which a call has been waiting for the cluster, or Infinity. */
  readonly waitingSinceMs: number
  readonly work: Pick<WorkTracker, 'sendWaits' | 'waiting'>
  /** Requests metadata on a temporary connection. */
  probe(signal: AbortSignal): Promise<void>
}

/** Monotonic times. */
interface Contact {
  readonly respondedAtMs: number
  readonly failedAtMs: number
  readonly waitingSinceMs: number
}

const CHECK_INTERVAL_MS = 1_000
const SLOW_CALL_MS = 2_000
/** After this long without a response, `health` probes the cluster. */
const QUIET_MS = 5_000
const OUTAGE_MS = 10_000
const WAITS_MAX = 100

function classifyCluster({ respondedAtMs, failedAtMs, waitingSinceMs }: Contact, now: number): ClusterState {
  if (failedAtMs > respondedAtMs) return now - respondedAtMs >= OUTAGE_MS ? 'down' : 'slow'
  return now - waitingSinceMs >= SLOW_CALL_MS ? 'slow' : 'up'
}

export class HealthMonitor implements Sampler {
  readonly #world: World
  readonly #clients = new Set<MonitoredClient>()
  readonly #active = new Set<WorkTracker>()
  #timer: TimerHandle | undefined
  #probing: AbortController | undefined
  #respondedAtMs = -Infinity
  #failedAtMs = -Infinity

  constructor(world: World) {
    this.#world = world
  }

  get reachableForMs(): number {
    return this.#failedAtMs > this.#respondedAtMs ? 0 : this.#world.clock.monotonicMs() - this.#failedAtMs
  }

  add(client: MonitoredClient): void {
    this.#clients.add(client)
  }

  remove(client: MonitoredClient): void {
    this.#clients.delete(client)
    if (this.#clients.size === 0) this.cancelProbe()
  }

  cancelProbe(): void {
    this.#probing?.abort()
  }

  onResponse(): void {
    this.#respondedAtMs = this.#world.clock.monotonicMs()
  }

  /** Called when all brokers were tried and none has responded. */
  onSilence(): void {
    this.#failedAtMs = this.#world.clock.monotonicMs()
  }

  setActive(tracker: WorkTracker, isActive: boolean): void {
    if (isActive) this.#active.add(tracker)
    else this.#active.delete(tracker)
    this.#schedule()
  }

  /** `fallback` probes the cluster if no client is open. */
  health({ stalledAfterMs }: InMs<HealthOptions>, fallback: MonitoredClient['probe'] | undefined): Health {
    const [client] = this.#clients
    const probe = client === undefined ? fallback : (signal: AbortSignal) => client.probe(signal)
    // An application that is not ready gets no requests, so its own calls would never find that the cluster is back.
    const isQuiet = this.#world.clock.monotonicMs() - this.#respondedAtMs >= QUIET_MS
    if (isQuiet && probe !== undefined && this.#probing === undefined) void this.#probe(probe)

    this.#check()
    const all = [...this.#active]
      .flatMap((tracker) =>
        tracker.unfinished().map((work) => ({ work, limitMs: stalledAfterMs ?? tracker.warnAfterMs }))
      )
      .sort((a, b) => b.work.ageMs - a.work.ageMs)
    const stalled = all.find(({ work, limitMs }) => work.stalledMs >= limitMs)
    const waiting = [...this.#clients].flatMap(({ work }) => work.waiting()).sort((a, b) => b.ageMs - a.ageMs)
    return {
      isStalled: stalled !== undefined,
      isReachable: probe !== undefined && this.#respondedAtMs > this.#failedAtMs,
      oldest: (stalled ?? all.at(0))?.work,
      ...(waiting.length === 0 ? {} : { waiting: waiting.slice(0, WAITS_MAX) })
    }
  }

  async #probe(probe: MonitoredClient['probe']): Promise<void> {
    const startMs = this.#world.clock.monotonicMs()
    this.#probing = new AbortController()
    try {
      await probe(this.#probing.signal)
      this.onResponse()
    } catch {
      if (!this.#probing.signal.aborted && this.#respondedAtMs < startMs) this.onSilence()
    } finally {
      this.#probing = undefined
    }
  }

  #schedule(): void {
    if (this.#active.size === 0) {
      this.#timer?.cancel()
      this.#timer = undefined
    } else if (this.#timer === undefined) {
      this.#timer = this.#world.timers.schedule(CHECK_INTERVAL_MS, () => {
        this.#timer = undefined
        this.#schedule()
        this.#check()
      })
      this.#timer.unref?.()
    }
  }

  #check(): void {
    const waitingSinceMs = Math.min(...[...this.#clients].map((client) => client.waitingSinceMs))
    const contact = { respondedAtMs: this.#respondedAtMs, failedAtMs: this.#failedAtMs, waitingSinceMs }
    const state = classifyCluster(contact, this.#world.clock.monotonicMs())
    const missingTopicMs = Math.max(0, ...[...this.#clients].map(({ work }) => work.sendWaits().missingTopicMs))
    for (const tracker of this.#active) tracker.check(state, missingTopicMs)
  }
}
