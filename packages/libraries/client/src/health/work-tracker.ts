// The application's unfinished work in one client: running callbacks and unacknowledged records.
//
// Work is sampled, so a record costs neither a timer nor a clock read. An item's age counts from the first sample that
// listed it, and is therefore up to one check interval too low. The tracker only reports: it never ends any work.
import type { World } from '@odradek/world'
import { type Reachability, type Wait, type Waiter, WaitList, type WaitOptions } from './waits.ts'

export interface Work {
  /** For example `handler`, `onAssigned listener` or `unacknowledged record`. */
  readonly kind: string
  readonly topic?: string
  readonly partition?: number
  readonly offset?: number
  /** Distinguishes consecutive calls for the same record. */
  readonly attempt?: number
}

export interface UnfinishedWork extends Work {
  readonly clientId: string
  /** How long the work has been unfinished, to within a second. */
  readonly ageMs: number
  /** The part of `ageMs` since the last outage in which no call was waiting for the cluster. */
  readonly stalledMs: number
}

/** The part of the HealthMonitor that a tracker uses. */
export interface Sampler extends Reachability {
  setActive(tracker: WorkTracker, isActive: boolean): void
}

/** `slow` means that a call is waiting for the cluster, and `down` that no broker has responded for a while. */
export type ClusterState = 'up' | 'slow' | 'down'

/** What a producer's unfinished sends are waiting for. */
export interface SendWaits {
  /** The monotonic time since which a send has been waiting for the cluster, or Infinity. */
  readonly sinceMs: number
  /** How long a send may wait for a topic that the cluster does not have, or 0 if no send does. */
  readonly missingTopicMs: number
}

interface Item {
  readonly work: Work
  readonly startMs: number
  checkedAtMs: number
  stalledMs: number
  /** The time that was not charged because a send was waiting for a missing topic. */
  excusedMs: number
  /** True if `abandon` has already listed the item, or never lists it. */
  isReported: boolean
}

interface Source {
  readonly list: () => Iterable<Work>
  readonly isFallback: boolean
  items: Map<string, Item>
}

const LISTED_MAX = 20

export class WorkTracker {
  readonly #world: World
  readonly #clientId: string
  readonly #sampler: Sampler
  readonly #sources = new Set<Source>()
  readonly #waits: WaitList
  #warnedAtMs = -Infinity
  #isClosed = false
  /** max.poll.interval.ms, or its default in a client without that setting. */
  warnAfterMs = 300_000
  sendWaits: () => SendWaits = () => ({ sinceMs: Infinity, missingTopicMs: 0 })

  constructor(world: World, clientId: string, sampler: Sampler) {
    this.#world = world
    this.#clientId = clientId
    this.#sampler = sampler
    this.#waits = new WaitList(world, clientId, sampler)
  }

  /** Returns the handle with which a loop without a deadline reports what it waits for. See waits.ts. */
  waiter(options: WaitOptions): Waiter {
    return this.#waits.waiter(options)
  }

  waiting(): Wait[] {
    return this.#waits.list()
  }

  /** Samples `list` until the returned function is called. A fallback counts only while no other work is listed. */
  watch(list: () => Iterable<Work>, { isFallback = false } = {}): () => void {
    if (this.#isClosed) return () => {}
    const source = { list, isFallback, items: new Map() }
    this.#sources.add(source)
    this.#sampler.setActive(this, true)
    return () => {
      this.#sources.delete(source)
      this.#sampler.setActive(this, this.#sources.size > 0)
    }
  }

  /** Tracks one piece of work until the returned function is called. Hot paths use `watch`. */
  begin(work: Work): () => void {
    return this.watch(() => [work])
  }

  async track<T>(work: Work, callback: () => T): Promise<Awaited<T>> {
    const end = this.begin(work)
    try {
      return await callback()
    } finally {
      end()
    }
  }

  /** Oldest first. */
  unfinished(): UnfinishedWork[] {
    const items = this.#sample()
    const now = this.#world.clock.monotonicMs()
    return items.map(({ work, startMs, stalledMs }) => ({
      ...work,
      clientId: this.#clientId,
      ageMs: Math.round(now - startMs),
      stalledMs: Math.round(stalledMs)
    }))
  }

  /**
   * Charges the time since the last check to the application or to the cluster, and warns of old work. Work that awaits
   * a send to a missing topic gets an error within `missingTopicMs`, so such sends excuse no work for longer.
   */
  check(cluster: ClusterState, missingTopicMs = 0): void {
    const items = this.#sample()
    const now = this.#world.clock.monotonicMs()
    for (const item of items) {
      if (cluster === 'down') item.stalledMs = 0
      else if (cluster === 'up') {
        const account = item.excusedMs < missingTopicMs ? 'excusedMs' : 'stalledMs'
        item[account] += now - item.checkedAtMs
      }
      item.checkedAtMs = now
    }

    const overdue = items.filter(({ startMs }) => now - startMs >= this.warnAfterMs)
    if (overdue.length === 0 || now - this.#warnedAtMs < this.warnAfterMs) return
    this.#warnedAtMs = now
    const advice = cluster === 'up' ? 'Check whether that code hangs' : 'That code may be waiting for the cluster'
    this.#warn(`${this.#clientId} is still waiting for the application: ${this.#describe(overdue)}. ${advice}`)
  }

  /** Logs the work that a shutdown no longer waits for. `what` is, for example, "Closing the consumer". */
  abandon(what: string): void {
    const message = this.takeAbandoned(what)
    if (message !== undefined) this.#warn(message)
  }

  /** Like `abandon`, for a caller that includes the message in its own warning. */
  takeAbandoned(what: string): string | undefined {
    const items = this.#sample().filter(({ isReported }) => !isReported)
    for (const item of items) item.isReported = true
    if (items.length === 0) return undefined
    return `${what} abandoned unfinished work of ${this.#clientId}: ${this.#describe(items)}`
  }

  close(): void {
    this.#isClosed = true
    this.#sources.clear()
    this.#waits.close()
    this.#sampler.setActive(this, false)
  }

  #sample(): Item[] {
    const now = this.#world.clock.monotonicMs()
    for (const source of this.#sources) {
      const known = source.items
      source.items = new Map()
      for (const work of source.list()) {
        const key = `${work.kind}/${work.topic}/${work.partition}/${work.offset}/${work.attempt}`
        const item = known.get(key) ?? {
          work,
          startMs: now,
          checkedAtMs: now,
          stalledMs: 0,
          excusedMs: 0,
          isReported: source.isFallback
        }
        source.items.set(key, item)
      }
    }
    const hasSpecific = [...this.#sources].some(({ isFallback, items }) => !isFallback && items.size > 0)
    for (const { isFallback, items } of this.#sources) {
      if (isFallback && hasSpecific) items.clear()
    }
    return [...this.#sources].flatMap(({ items }) => [...items.values()]).sort((a, b) => a.startMs - b.startMs)
  }

  #describe(items: readonly Item[]): string {
    const now = this.#world.clock.monotonicMs()
    const listed = items.slice(0, LISTED_MAX).map(({ work: { kind, topic, partition, offset }, startMs }) => {
      const where = topic === undefined ? '' : ` of ${topic}${partition === undefined ? '' : `-${partition}`}`
      return `${kind}${where}${offset === undefined ? '' : ` at offset ${offset}`} (${Math.round((now - startMs) / 1000)} s)`
    })
    return listed.join(', ') + (items.length > LISTED_MAX ? ` and ${items.length - LISTED_MAX} more` : '')
  }

  #warn(message: string): void {
    this.#world.logger.log('WARN', 'odradek.client.Health', message)
  }
}
