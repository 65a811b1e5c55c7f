// Counts the iterators of a store that are neither exhausted nor closed with `return()`, which `for … of` calls on an
// early exit. No references to the iterators are kept, so an abandoned iterator can still be garbage collected.
import type { ClientMetric, Sensor } from '@odradek/client/internal'
import { avgAndMaxMetrics, type MetricScope } from '../processor/custom-metrics.ts'
import { type Methods, queryMethods } from '../state/plain-values.ts'
import type { ThreadMetrics } from './thread-metrics.ts'

/** The open iterators that share a start time. */
interface IteratorGroup {
  readonly sinceMs: number
  count: number
}

/** Beyond this many distinct start times, new iterators are counted under the latest start time. */
const TIMES_MAX = 1000

export class OpenIterators {
  readonly #thread: ThreadMetrics
  /** The oldest first. */
  readonly #groups = new Set<IteratorGroup>()
  #latest: IteratorGroup = { sinceMs: Number.NaN, count: 0 }
  readonly #duration: Sensor | undefined

  constructor(store: object, thread: ThreadMetrics) {
    this.#thread = thread
    this.#duration = thread.isDetailed ? thread.sensor() : undefined
    const methods = store as Partial<Methods>
    for (const name of [...queryMethods, 'withPrefix', 'versions']) {
      const plain = methods[name]
      if (plain === undefined || name === 'get') continue
      methods[name] = (...args) => {
        const result = plain.apply(store, args)
        // Some query methods delegate to another query method, whose iterator is already tracked.
        return result instanceof Iterator && !(result instanceof TrackedIterator) ? this.#watch(result) : result
      }
    }
  }

  *read(scope: MetricScope): IterableIterator<ClientMetric> {
    const open = [...this.#groups].filter(({ count }) => count > 0)
    yield {
      ...scope,
      name: 'num-open-iterators',
      value: open.reduce((sum, { count }) => sum + count, 0),
      isCounter: false
    }
    yield { ...scope, name: 'oldest-iterator-open-since-ms', value: open[0]?.sinceMs ?? 0, isCounter: false }
    if (this.#duration !== undefined) yield* avgAndMaxMetrics(scope, 'iterator-duration', this.#duration)
  }

  #watch(iterator: Iterator<unknown>): TrackedIterator {
    const thread = this.#thread
    const beginMs = this.#duration === undefined ? 0 : thread.tick()
    if (this.#latest.sinceMs !== thread.wallClockMs && this.#groups.size < TIMES_MAX) {
      if (this.#latest.count === 0) this.#groups.delete(this.#latest)
      this.#latest = { sinceMs: thread.wallClockMs, count: 0 }
      this.#groups.add(this.#latest)
    }
    const group = this.#latest
    group.count++
    return new TrackedIterator(iterator, () => {
      if (--group.count === 0 && group !== this.#latest) this.#groups.delete(group)
      // Durations of stores are in nanoseconds.
      this.#duration?.record((thread.tick() - beginMs) * 1e6)
    })
  }
}

class TrackedIterator extends Iterator<unknown> {
  readonly #inner: Iterator<unknown>
  #onEnd: (() => void) | undefined

  constructor(inner: Iterator<unknown>, onEnd: () => void) {
    super()
    this.#inner = inner
    this.#onEnd = onEnd
  }

  next(): IteratorResult<unknown, undefined> {
    let result: IteratorResult<unknown, undefined> | undefined
    try {
      result = this.#inner.next()
      return result
    } finally {
      if (result?.done !== false) this.#end()
    }
  }

  override return(): IteratorResult<unknown, undefined> {
    this.#end()
    this.#inner.return?.()
    return { done: true, value: undefined }
  }

  #end(): void {
    this.#onEnd?.()
    this.#onEnd = undefined
  }
}
