// Releases a queue's jobs with ids when workers ask for them (docs/internals/queue.md). A released job cannot be
// replaced or cancelled, so it is released as late as possible, and never to wait behind a backlog, a pause or a
// limit. During a backlog, the jobs with ids get a turn: a fetch waits for their release, and takes them first.

import { iterateBatches, RecordBatchBuilder, toReleasedHeaders, withJobPriority } from '@odradek/protocol'
import {
  GAPS_MAX,
  type Releases,
  TURN_WAIT_MS_MAX,
  URGENT_GAPS_MAX,
  type WorkerProgress
} from '../../share/queue-hooks.ts'
import { deliveryOptions } from './deliver-at.ts'
import { OVERTAKES_MAX } from './due-entries.ts'
import { APPEND_BYTES, APPEND_GROUPS, type HeldRecords } from './held-records.ts'
import type { JobEntry } from './job-table.ts'
import { ScheduleRunner } from './schedule-runner.ts'

export class JobReleases implements Releases {
  readonly schedules: ScheduleRunner
  readonly #held: HeldRecords
  readonly #wake: () => void
  /** The number of records that waiting fetches have room for. */
  #wanted = 0
  /** The same for the fetches that could take the backlog, but wait for the turn of the jobs with ids. */
  #wantedInTurn = 0
  /** The number of jobs with ids that are next, ahead of the backlog. Undefined until this leader's first fetch. */
  #credit: number | undefined
  /** The number of jobs that may overtake the backlog without credit, while a job with a priority is ready. */
  #urgentTurns = OVERTAKES_MAX
  /** Jobs that the next run may release without a waiting fetch. */
  #wantedLater = 0
  /** Releases that fetches cannot read yet. */
  readonly #unreadable: { readonly endOffset: number; readonly count: number; readonly atMs: number }[] = []
  /** The offsets of released jobs that no fetch has acquired yet. */
  readonly #unfetched = new Set<number>()
  /** True from the acquisition of an ordinary job until a fetch finds no records. */
  #hasBacklog = false
  /** That of the last fetch. A former view of the group is safe to use, because finished records stay finished. */
  #progress: WorkerProgress | undefined

  constructor(held: HeldRecords, wake: () => void) {
    this.schedules = new ScheduleRunner(held)
    this.#held = held
    this.#wake = wake
  }

  /** Registers a fetch that has found no records, and waits for up to `count`. Returns the function that ends the wait. */
  ask(progress: WorkerProgress, count: number): () => void {
    this.#wanted += count
    this.#endBacklog()
    this.#onDemand(progress)
    return () => {
      this.#wanted -= count
    }
  }

  /** For a fetch that has found no records, and does not wait. */
  askOnce(progress: WorkerProgress, count: number): void {
    this.#endBacklog()
    if (this.#countUnreadable() === 0) this.#wantedLater = Math.max(this.#wantedLater, count)
    this.#onDemand(progress)
  }

  /** True if a fetch that asks gets a job after one round of replication. A limit could give it to another fetch. */
  get isReleasing(): boolean {
    const hasJob = this.#countUnreadable() > 0 || this.#isDue
    return hasJob && this.#held.isServing && !this.#isLimited && !this.#isReleaseSlow
  }

  #endBacklog(): void {
    this.#hasBacklog = false
    this.#credit = 0
    this.#urgentTurns = OVERTAKES_MAX
  }

  /** The number of held jobs that are next, ahead of the backlog. */
  get #turns(): number {
    return Math.max(this.#credit ?? 0, this.#isUrgent ? this.#urgentTurns : 0)
  }

  get #isUrgent(): boolean {
    return this.#held.jobs.hasUrgentJob(this.#held.world.clock.now())
  }

  get #isDue(): boolean {
    const nowMs = this.#held.world.clock.now()
    return this.#held.jobs.findNextJobMs(nowMs) <= nowMs
  }

  /**
   * For a fetch that is about to take up to `count` records. If it must wait for jobs with ids instead, this registers
   * it, and returns the function that ends the wait. Only a worker can take a job ahead of the backlog.
   */
  askInTurn(
    progress: WorkerProgress,
    { count, isWorker, hasWaited }: { readonly count: number; readonly isWorker: boolean; readonly hasWaited: boolean }
  ): (() => void) | undefined {
    const { jobs, world, partition, isServing } = this.#held
    if (jobs.isEmpty || !isServing) return undefined

    this.#progress = progress
    jobs.settings = progress.queueSettings
    const isDue = this.#isDue
    // With a daily rate, a leader may hand out only one job. A fixed choice would then starve one kind.
    this.#credit ??= isDue && this.#isLimited && partition.leaderEpoch > 0 ? world.random.below(2) : 0
    const hasTurn = isDue && this.#turns > 0 && this.#canOvertake
    // In a limited queue, any fetch could take the place that a job was released for.
    const awaitsRelease = (hasWaited || this.#isLimited) && this.#countUnreadable() > 0
    if (!hasTurn && !awaitsRelease) return undefined

    if (!isWorker || this.#isReleaseSlow) {
      if (!hasTurn || (isWorker && this.#isLimited)) return undefined
      this.#wantedLater = Math.max(this.#wantedLater, this.#credit, Math.min(count, this.#turns))
      this.#wake()
      return undefined
    }
    // An urgent job also overtakes a backlog of which no job has been acquired yet.
    this.#hasBacklog ||= this.#isUrgent
    if (this.findPreferred((offset) => progress.isAvailable(offset)) !== undefined) return undefined

    this.#wantedInTurn += count
    this.#wake()
    return () => {
      this.#wantedInTurn -= count
    }
  }

  /** Like `askInTurn`, while the acknowledgements of a worker's fetch are being stored, so that the two writes overlap. */
  askEarly(count: number): (() => void) | undefined {
    if (this.#progress === undefined || this.#held.jobs.isEmpty || this.#turns === 0 || this.#isLimited)
      return undefined
    return this.askInTurn(this.#progress, { count, isWorker: true, hasWaited: false })
  }

  get #allowance(): number {
    return this.#progress?.allowance ?? Infinity
  }

  get #isLimited(): boolean {
    return this.#allowance < Infinity
  }

  /** A release is readable only after the transactions before it. Only a limited queue waits for those to end. */
  get #isReleaseSlow(): boolean {
    const { partition, world } = this.#held
    if (!this.#isLimited && partition.log.lastStableOffset < partition.log.highWatermark) return true
    return this.#countUnreadable() > 0 && world.clock.monotonicMs() - this.#unreadable[0].atMs >= TURN_WAIT_MS_MAX
  }

  /**
   * Reports that a fetch has acquired `count` records of the queue. Each ordinary one gives a turn to one job with an
   * id, because no fetch asks while there is a backlog.
   */
  onAcquired(progress: WorkerProgress, count: number): void {
    let ordinary = count
    for (const offset of this.#unfetched) {
      if (progress.isAvailable(offset)) break
      this.#unfetched.delete(offset)
      ordinary--
    }
    this.#hasBacklog ||= ordinary > 0
    if (ordinary > 0) this.#urgentTurns = OVERTAKES_MAX * ordinary
    if (this.#held.jobs.isEmpty) return

    this.#credit = Math.min(APPEND_GROUPS, (this.#credit ?? 0) + Math.max(0, ordinary))
    this.#onDemand(progress)
  }

  /** The released jobs that the next fetch takes ahead of a backlog, including those that another worker has lost. */
  findPreferred(isAvailable: (offset: number) => boolean): { firstOffset: number; lastOffset: number } | undefined {
    if (!this.#hasBacklog && !(this.#unfetched.size > 0 && this.#isLimited)) return undefined

    const firstOffset = this.#held.jobs.running.values().find(isAvailable)
    if (firstOffset === undefined || firstOffset >= this.#held.partition.log.lastStableOffset) return undefined

    let lastOffset = firstOffset
    while (this.#unfetched.has(lastOffset + 1)) lastOffset++
    return { firstOffset, lastOffset }
  }

  #onDemand(progress: WorkerProgress): void {
    const { jobs } = this.#held
    this.#progress = progress
    this.#finishJobs()
    if (!this.#isDue) {
      this.#credit = 0
      this.#wantedLater = 0
    }
    if (!jobs.isEmpty) this.#wake()
  }

  #finishJobs(): void {
    const progress = this.#progress
    if (progress === undefined) return

    const { jobs } = this.#held
    jobs.settings = progress.queueSettings
    jobs.finish(progress.deliveredEnd, (offset) => progress.isFinished(offset))
  }

  /** When `run` has work next, or Infinity. */
  get nextMs(): number {
    const { jobs, world } = this.#held
    return Math.min(this.schedules.nextMs, this.#quota() > 0 ? jobs.findNextJobMs(world.clock.now()) : Infinity)
  }

  #quota(): number {
    const unreadable = this.#countUnreadable()
    const inTurn = Math.min(this.#turns, this.#wantedInTurn - unreadable)
    const overtaking = this.#canOvertake ? Math.max(this.#wantedLater, inTurn) : 0
    return Math.min(APPEND_GROUPS, this.#countPlaces(), Math.max(overtaking, this.#wanted - unreadable))
  }

  /** The part of the allowance for which no job is being released. */
  #countPlaces(): number {
    return Math.max(0, this.#allowance - this.#countUnreadable())
  }

  /** While this is false, due jobs stay pending, and their credit accumulates. */
  get #canOvertake(): boolean {
    const gapCount = this.#progress?.gapCount ?? 0
    return gapCount < GAPS_MAX || (gapCount < URGENT_GAPS_MAX && this.#isUrgent)
  }

  #countUnreadable(): number {
    const { lastStableOffset } = this.#held.partition.log
    while (this.#unreadable[0]?.endOffset <= lastStableOffset) this.#unreadable.shift()
    return this.#unreadable.reduce((sum, { count }) => sum + count, 0)
  }

  /** Call it after the log has lost records. */
  reset(): void {
    this.#unreadable.length = 0
    this.#unfetched.clear()
  }

  /** Makes at most two appends for schedules and one for jobs. `nextMs` indicates whether more is due. */
  async run(): Promise<void> {
    const held = this.#held
    const { clock } = held.world
    // A fetch may have begun to wait before the ids were loaded.
    this.#finishJobs()

    await this.schedules.run()

    const due = held.jobs.listReady(clock.now(), this.#quota())
    if (this.#canOvertake) this.#wantedLater = 0
    const ready = due.length === 0 ? due : await this.schedules.prepareRelease(due)
    if (ready.length === 0) return

    const read = await held.readUncommitted(ready)
    // During the read, a group may have been paused, or a batch may have got another job.
    held.jobs.settings = this.#progress?.queueSettings
    this.#release(
      ready.filter((entry) => held.jobs.isStillReady(entry)),
      read
    )
  }

  #release(ready: readonly JobEntry[], read: ReadonlyMap<number, Buffer>): void {
    const held = this.#held
    const groups: JobEntry[] = []
    const ids: string[] = []
    let builder: RecordBatchBuilder | undefined
    // The queue may have been paused during the read.
    for (const { group, records } of held.select(ready, read).slice(0, this.#countPlaces())) {
      // Compressed jobs grow in the builder.
      if (builder !== undefined && builder.sizeInBytes + (records?.length ?? 0) > APPEND_BYTES) break
      groups.push(group)
      if (records === undefined) continue

      const [{ compression }] = iterateBatches(records)
      const { key, value, headers } = held.decodeJob(records)
      builder ??= new RecordBatchBuilder(
        deliveryOptions(held.partition.log.config, compression, held.world.clock.now())
      )
      builder.append(group.dueMs, key, value, toReleasedHeaders(withJobPriority(headers, group.priority)))
      ids.push(group.id)
    }
    if (groups.length === 0) return

    const firstOffset = held.deliver(groups, builder?.close(), ids)
    for (const group of groups) held.jobs.onReleased(group)
    ids.forEach((id, index) => {
      held.jobs.start(id, firstOffset + index)
      this.#unfetched.add(firstOffset + index)
    })
    const atMs = held.world.clock.monotonicMs()
    this.#unreadable.push({ endOffset: firstOffset + ids.length, count: ids.length, atMs })
    this.#credit = Math.max(0, (this.#credit ?? 0) - ids.length)
    this.#urgentTurns = Math.max(0, this.#urgentTurns - ids.length)
  }
}
