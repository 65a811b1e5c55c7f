// Schedules a thread's running tasks round-robin, in time slices: new records, pending work, punctuations and expiry.
import type { Consumer, TopicPartition } from '@odradek/client'
import type { ThreadMetrics } from '../metrics/thread-metrics.ts'
import type { StreamsSettings } from '../runtime/settings.ts'
import type { RecordCollector } from './record-collector.ts'
import type { TaskSlot, ThreadTasks } from './thread-tasks.ts'
import { CHECK_INTERVAL_MS, type TimeSlices } from './time-slices.ts'
import type { UpstreamWatch } from './upstream-watch.ts'

export interface ExecutorParts {
  readonly settings: StreamsSettings
  readonly tasks: ThreadTasks
  readonly consumer: Consumer
  readonly collector: RecordCollector
  readonly upstream: UpstreamWatch
  readonly global: { readonly isRebuilding: boolean }
  readonly slices: TimeSlices
  readonly metrics: ThreadMetrics
  /** The maximum age of the consumer's lag information while the brokers are responsive. */
  readonly freshMs: () => number
}

/** The number of records that one task processes before the next task is scheduled. */
const RUN_RECORDS = 100

export class TaskExecutor {
  isPaused = false
  readonly #parts: ExecutorParts
  /** The round-robin index. It persists across slices, so a slice starts with the task after the one that ran last. */
  #nextTaskIndex = 0
  /** True if the last slice ended before all expired entries were removed. */
  #hasExpired = false
  #freshMs = 0
  #rebalancedAtMs = Number.NEGATIVE_INFINITY

  constructor(parts: ExecutorParts) {
    this.#parts = parts
  }

  /** True if work is pending, so that the next poll must not block. */
  get hasWork(): boolean {
    return this.#hasExpired || this.#parts.tasks.running().some((slot) => slot.task.isBusy || this.#canProcess(slot))
  }

  /** The thread has not been fetching, so a partition that was empty before now may have records. */
  onRebalanced(): void {
    this.#rebalancedAtMs = this.#parts.slices.monotonicMs()
  }

  /** Runs tasks for one time slice. Returns true if it has started a record, or if pending work has made progress. */
  async process({ takesRecords }: { readonly takesRecords: boolean }): Promise<boolean> {
    const { tasks, collector, slices, metrics } = this.#parts
    if (slices.isSliceOver()) await slices.yield()
    const begin = metrics.tick()
    const running = tasks.running()
    this.#freshMs = this.#parts.freshMs()
    let [total, hasAdvanced] = [0, false]
    const beginMs = slices.monotonicMs()

    // `unproductive` counts the consecutive tasks that had nothing to do.
    for (let unproductive = 0; running.length > 0;) {
      const slot = running[this.#nextTaskIndex++ % running.length]
      const isAdvanced = slot.task.agenda.isReady && slices.measure(() => slot.task.runDueSteps())
      const count = takesRecords ? slices.measure(() => this.#runRecords(slot)) : 0
      if (isAdvanced) slot.advancedAtMs = slices.monotonicMs()
      hasAdvanced ||= isAdvanced
      total += count
      unproductive = isAdvanced || count > 0 ? 0 : unproductive + 1

      if (collector.isFull) await collector.drain()
      if (takesRecords && collector.wantsCommit) break
      // A wait begins a new slice, so the budget alone would not end this loop.
      if (slices.isSliceOver() || slices.monotonicMs() - beginMs >= CHECK_INTERVAL_MS) break
      if (unproductive < running.length) continue

      // No task can proceed. The slice is over, unless a task is waiting for an async call.
      if (!running.some(({ task }) => task.isBusy)) break

      // The results so far are sent before the wait.
      await collector.drain()
      if (!running.some(({ task }) => task.agenda.isReady)) await slices.sleep(CHECK_INTERVAL_MS)
      unproductive = 0
    }

    if (total > 0) {
      metrics.process.record(metrics.tick() - begin, total)
      metrics.processRecords.record(total)
    }
    return hasAdvanced || total > 0
  }

  /** Runs wall-clock punctuations, and advances the stream time of idle tasks. */
  async punctuate(): Promise<void> {
    const { tasks, slices } = this.#parts
    if (this.isPaused) return
    for (const { task, partitions, drainingSinceMs } of tasks.running()) {
      if (drainingSinceMs !== undefined) continue
      if (slices.isSliceOver()) await slices.yield()
      if (this.#parts.global.isRebuilding) return
      slices.measure(() => {
        task.punctuateWallClock()
        task.reachFutureTimes(() => this.#fetchedAgoMs(partitions))
        task.followWallClock(() => this.#caughtUpAgoMs(partitions))
      })
    }
  }

  /**
   * How long ago the brokers last reported that these partitions have no further records, including uncommitted
   * records. Returns Infinity during an outage, which resets the idle time, because producers could not write either.
   */
  #caughtUpAgoMs(partitions: readonly TopicPartition[]): number {
    const { upstream } = this.#parts
    const agoMs = this.#fetchedAgoMs(partitions)
    if (agoMs > this.#freshMs) return Number.POSITIVE_INFINITY
    return Math.max(agoMs, ...partitions.map(({ topic }) => upstream.caughtUpAgoMs(topic, agoMs)))
  }

  #fetchedAgoMs(partitions: readonly TopicPartition[]): number {
    const { consumer } = this.#parts
    return Math.max(0, ...partitions.map((partition) => consumer.caughtUpAgoMs(partition, 'read_uncommitted')))
  }

  /** Removes expired entries from the stores of idle tasks. Busy tasks remove them as part of their writes. */
  removeExpired(): void {
    const { tasks, slices } = this.#parts
    this.#hasExpired = false
    for (const slot of tasks.running()) {
      if (this.#canProcess(slot)) continue
      while (!this.#hasExpired && slot.task.removeExpired()) this.#hasExpired = slices.isSliceOver()
    }
  }

  /** Returns the number of records that were started. */
  #runRecords(slot: TaskSlot): number {
    const { collector, metrics, slices } = this.#parts
    if (!this.#canProcess(slot)) return 0
    const begin = metrics.tick()
    let count = 0
    do {
      if (slot.task.process()) count++
    } while (count < RUN_RECORDS && !collector.wantsCommit && !slices.isSliceOver() && this.#canProcess(slot))

    if (count > 0) slot.metrics.process.record(metrics.tick() - begin, count)
    return count
  }

  /**
   * A task waits while an empty partition may have older records on the broker, and for `max.task.idle.ms` after that.
   */
  #canProcess(slot: TaskSlot): boolean {
    const { settings, consumer, metrics, slices } = this.#parts
    const { task } = slot
    if (this.#parts.global.isRebuilding) return false
    if (slot.drainingSinceMs !== undefined) return false
    // Like restoration, a fill needs no input and continues while the application is paused.
    if (task.isFilling) return task.canProcess
    if (this.isPaused || !task.canProcess) return false
    if (slot.isAhead && !task.hasLinkRecords) return false
    const idleMs = settings['max.task.idle.ms']
    if (idleMs < 0) return true
    if (task.queues.isComplete) {
      slot.idleSinceMs = undefined
      return true
    }
    for (const partition of task.queues.empty()) {
      const agoMs = consumer.caughtUpAgoMs(partition)
      if (agoMs > Math.min(this.#freshMs, slices.monotonicMs() - this.#rebalancedAtMs)) return false
    }
    if (idleMs === 0) return true
    slot.idleSinceMs ??= metrics.tick()
    return metrics.tick() - slot.idleSinceMs >= idleMs
  }
}
