// Applies a queue's pause and limits to one partition during one leader epoch (docs/internals/queue.md). It
// outlives the group's SharePartition, which is dropped with the last session, so that restarting the workers does not
// reset the rate window.
//
// Invariant: the stored window contains each start before its job is handed out. One write is in progress at a time.
import type { ShareStateStore } from '@odradek/coordinator'
import { CONFIG_RESOURCE_TOPIC, type MetadataImage } from '@odradek/metadata'
import {
  ErrorCode,
  QUEUE_SETTINGS,
  type QueueRate,
  type QueueSettings,
  REMOVED_LIMIT,
  readQueueSettings
} from '@odradek/protocol'
import { endsWithin, type TimerHandle } from '@odradek/world'
import type { ClusterView } from '../../cluster/cluster-view.ts'
import type { Partition } from '../../replica/partition.ts'
import type { Allowance, Limiter, Starts } from '../../share/queue-hooks.ts'
import type { OffsetRange } from '../../share/shared-records.ts'
import { advancePace, decideAllowance, isStoredRate, RecentStarts } from './allowance.ts'
import { JobOffsets } from './job-offsets.ts'
import { RateStore } from './rate-store.ts'

interface QueueLimiterOptions {
  readonly cluster: Pick<ClusterView, 'world' | 'image'>
  readonly partition: Partition
  readonly store: ShareStateStore
  /** False once the leader epoch has ended, or the broker has stopped. */
  readonly isCurrent: () => boolean
  /** Called when `isStoring` becomes false, and when the waiting jobs may have been found to fit the rate. */
  readonly wake: () => void
  /** The number of held jobs that could be released. The result is exact only up to `countMax`. */
  readonly countReady: (countMax: number) => number
}

/** A write also reserves the jobs that the rate allows in this time, so that a high rate needs few writes. */
const SPARE_MS = 1000
/** Reserved jobs are stored as if they started this much later, and may start until then. */
const RESERVATION_MS = 5000
/** After this time, a write removes the jobs that were reserved or refunded, and have not started. */
const CORRECTION_MS = 2000
const RETRY_MS = 1000
/** How long a lock request waits for a write. It may also carry renewals. */
const LOCK_WAIT_MS_MAX = 1000

export class QueueLimiter implements Limiter {
  readonly leaderEpoch: number
  readonly #options: QueueLimiterOptions
  readonly #store: RateStore
  readonly #starts = new RecentStarts()
  readonly #jobOffsets: JobOffsets
  #paceMs = -Infinity
  readonly #epochStartMs: number
  /** False if no earlier leader can have used the rate. */
  #isInherited: boolean
  /** What this leader has learned from the coordinator. */
  #past: { readonly priorEpoch: number; readonly unknownUntilMs: number } | undefined
  #hasStored = false
  #writing: Promise<void> | undefined
  #reservation = { count: 0, untilMs: 0 }
  /** True if the stored window lacks a refund or a change of the rate. */
  #isOutdated = false
  #correction: TimerHandle | undefined
  #backoff: TimerHandle | undefined
  #image: MetadataImage | undefined
  #settings: QueueSettings | undefined

  constructor(options: QueueLimiterOptions) {
    const { cluster, partition, store } = options
    this.#options = options
    this.#store = new RateStore(store, partition)
    this.#jobOffsets = new JobOffsets({ world: cluster.world, partition, onRead: options.wake })
    this.leaderEpoch = partition.leaderEpoch
    this.#isInherited = partition.leaderEpoch > 0
    this.#epochStartMs = cluster.world.clock.monotonicMs() - partition.leaderEpochAgeMs
  }

  /** Undefined for a queue without a pause or limit. */
  get settings(): QueueSettings | undefined {
    const { image } = this.#options.cluster
    if (image !== this.#image) {
      const texts = image.configs(CONFIG_RESOURCE_TOPIC, this.#options.partition.topic)
      this.#image = image
      const hasAny = QUEUE_SETTINGS.some((name) => (texts.get(name) ?? REMOVED_LIMIT) !== REMOVED_LIMIT)
      this.#settings = hasAny ? readQueueSettings(texts) : undefined
    }
    return this.#settings
  }

  get #storedRate(): QueueRate | undefined {
    const rate = this.settings?.rate
    return rate !== undefined && isStoredRate(rate) ? rate : undefined
  }

  /** While this is true, `reserve` grants nothing. */
  get isStoring(): boolean {
    return this.#writing !== undefined || this.#backoff !== undefined
  }

  /** True until `load` has succeeded. Reading the group's state with this leader's epoch must wait for that. */
  get needsLoad(): boolean {
    return !this.#hasStored && this.#storedRate !== undefined
  }

  /** Takes over the stored window. Resolves to false if the coordinator is unavailable. */
  async load(): Promise<boolean> {
    await (this.#writing ?? this.#beginWrite(0))
    return !this.needsLoad
  }

  /** `running` is described in `Usage`. `listWaiting` returns the offsets that wait for a worker, in order. */
  decide(running: number, listWaiting: () => readonly OffsetRange[] = () => []): Allowance {
    const { settings } = this
    if (settings === undefined) return { count: Infinity }

    const { clock } = this.#options.cluster.world
    const times = { wallClockMs: clock.now(), monotonicMs: clock.monotonicMs(), unknownUntilMs: this.#unknownUntilMs }
    const hasMoreWaiting = (count: number) => {
      const held = this.#options.countReady(count)
      return held > count || this.#jobOffsets.mayExceed(listWaiting(), count - held)
    }
    return decideAllowance(settings, { ...times, running, starts: this.#starts, paceMs: this.#paceMs, hasMoreWaiting })
  }

  get #unknownUntilMs(): number {
    if (!this.#isInherited) return -Infinity
    return (this.#storedRate && this.#past?.unknownUntilMs) ?? this.#epochStartMs
  }

  /**
   * Returns how many jobs are stored and may start in this turn, if the allowance permits. If there are none, it begins
   * to store as many as `countDemand` returns.
   */
  reserve(countDemand: () => number): number {
    const rate = this.#storedRate
    if (rate === undefined) return Infinity

    const count = this.#countReserved()
    if (count > 0) return count

    const demand = this.isStoring ? 0 : countDemand()
    if (demand > 0) void this.#beginWrite(demand + countSpare(rate))
    return 0
  }

  /** For retries in memory. If their worker had to ask again, the reservation could end during its backoff. */
  async awaitReservation(count: number): Promise<void> {
    const { world } = this.#options.cluster
    if (this.#writing !== undefined) await endsWithin(world, this.#writing, LOCK_WAIT_MS_MAX)

    const rate = this.#storedRate
    if (rate === undefined || this.isStoring || this.#countReserved() >= count) return
    await endsWithin(world, this.#beginWrite(count + countSpare(rate)), LOCK_WAIT_MS_MAX)
  }

  #countReserved(): number {
    const { count, untilMs } = this.#reservation
    return this.#options.cluster.world.clock.monotonicMs() <= untilMs ? count : 0
  }

  onStarted(starts: Starts): void {
    const rate = this.settings?.rate
    if (rate === undefined) return

    this.#starts.add(starts.timeMs, starts.count, rate)
    this.#reservation.count -= starts.count
    const usage = { monotonicMs: starts.timeMs, starts: this.#starts, paceMs: this.#paceMs }
    this.#paceMs = advancePace(rate, usage, starts.count)
  }

  /** These jobs were counted, and have come back without a run. */
  refund(starts: Starts): void {
    this.#starts.remove(starts)
    this.#paceMs = Math.min(this.#paceMs, starts.timeMs)
    this.#isOutdated = true
    this.#correctLater()
  }

  /** A rate that `isNew` was added during this epoch, so no earlier leader has used any of it. */
  onRateChanged({ isNew }: { readonly isNew: boolean }): void {
    if (isNew) this.#isInherited = false
    this.#paceMs = -Infinity
    this.#isOutdated = true
    if (this.#storedRate !== undefined) void this.load()
  }

  #beginWrite(reserved: number): Promise<void> {
    this.#reservation.count = 0
    this.#writing = this.#write(reserved).then((isStored) => {
      this.#writing = undefined
      this.#hasStored ||= isStored
      this.#isOutdated ||= !isStored
      this.#correctLater()
      if (isStored) this.#options.wake()
      else this.#backOff()
    })
    return this.#writing
  }

  async #write(reserved: number): Promise<boolean> {
    if (this.#past === undefined) await this.#readPast()
    const rate = this.#storedRate
    if (this.#past === undefined || rate === undefined) return false

    const { clock } = this.#options.cluster.world
    const nowMs = clock.monotonicMs()
    const originMs = clock.now() - nowMs
    const reservation = { count: reserved, untilMs: nowMs + RESERVATION_MS }
    const starts = this.#starts.summarize({ nowMs, originMs }, rate)
    starts.push({ timeMs: reservation.untilMs, count: reserved })
    this.#isOutdated = false
    const isStored = await this.#store.write({
      leaderEpoch: this.leaderEpoch,
      priorEpoch: this.#past.priorEpoch,
      unknownUntilMs: originMs + this.#unknownUntilMs,
      starts: starts.map(({ timeMs, count }) => ({ timeMs: originMs + timeMs, count }))
    })
    if (isStored) this.#reservation = reservation
    return isStored
  }

  async #readPast(): Promise<void> {
    const { cluster, partition, store } = this.#options
    const key = { groupId: partition.topic, topicId: partition.topicId, partition: partition.partition }
    const [group, stored] = await Promise.all([store.readSummary(key), this.#store.read()])
    if (group.errorCode !== ErrorCode.NONE || stored === undefined) return

    const { window } = stored
    const originMs = cluster.world.clock.now() - cluster.world.clock.monotonicMs()
    const convert = (timeMs: number) => Math.min(timeMs - originMs, this.#epochStartMs)
    this.#starts.prepend(window?.starts.map(({ timeMs, count }) => ({ timeMs: convert(timeMs), count })) ?? [])

    // Every leader puts its epoch into the group's state before it hands out a job. Any other epoch there belongs to a
    // leader that has not stored its starts.
    const priorEpoch = Math.max(0, group.state?.leaderEpoch ?? 0)
    const isComplete = window !== undefined && [window.leaderEpoch, window.priorEpoch].includes(priorEpoch)
    this.#past = { priorEpoch, unknownUntilMs: isComplete ? convert(window.unknownUntilMs) : this.#epochStartMs }
  }

  #backOff(): void {
    this.#backoff ??= this.#schedule(RETRY_MS, () => {
      this.#backoff = undefined
      this.#options.wake()
    })
  }

  /** Otherwise the next leader would count jobs that have never started. */
  #correctLater(): void {
    this.#correction ??= this.#schedule(CORRECTION_MS, () => {
      this.#correction = undefined
      const rate = this.#storedRate
      if (rate === undefined || !this.#options.isCurrent() || this.#writing !== undefined) return
      if (this.#isOutdated || this.#reservation.count > countSpare(rate)) void this.#beginWrite(0)
    })
  }

  #schedule(delayMs: number, callback: () => void): TimerHandle {
    const handle = this.#options.cluster.world.timers.schedule(delayMs, callback)
    handle.unref?.()
    return handle
  }
}

function countSpare({ jobs, perMs }: QueueRate): number {
  return Math.floor((jobs * SPARE_MS) / perMs)
}
