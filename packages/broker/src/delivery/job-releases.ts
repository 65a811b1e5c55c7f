// Releases a queue's jobs with ids when workers ask for them, and adds the jobs of due schedules
// (docs/internals/job-ids.md). A released job cannot be replaced or cancelled, so it is released as late as possible.
import {
  decodeRecords,
  encodeBatch,
  iterateBatches,
  type KafkaRecord,
  RecordBatchBuilder,
  toOccurrenceHeaders,
  toReleasedHeaders
} from '@odradek/protocol'
import { decompressedBytesMax } from '@odradek/storage'
import { deliveryOptions } from './deliver-at.ts'
import type { GroupToHold } from './delivery-records.ts'
import { APPEND_BYTES, APPEND_GROUPS, type HeldRecords } from './held-records.ts'
import type { JobEntry } from './job-table.ts'
import { findNextRun } from './schedule-times.ts'

/** The progress of the queue's share group in the partition. */
export interface WorkerProgress {
  /** No record from this offset on has been delivered. */
  readonly deliveredEnd: number
  /** True once the record's acknowledgement is stored, so that no later leader delivers it again. */
  isFinished(offset: number): boolean
  /** True if the record waits for a worker. */
  isAvailable(offset: number): boolean
}

/** Each cron expression takes about a millisecond, during which the broker serves nobody. */
const SCHEDULES_AT_ONCE = 32

export class JobReleases {
  readonly #held: HeldRecords
  readonly #wake: () => void
  /** The number of records that waiting fetches have room for. */
  #wanted = 0
  /** Jobs that the next run may release without a waiting fetch. */
  #credit = 0
  /** Releases that fetches cannot read yet. */
  readonly #unreadable: { readonly endOffset: number; readonly count: number }[] = []
  /** The offsets of released jobs that no fetch has acquired yet. */
  readonly #unfetched = new Set<number>()
  /** True from the acquisition of an ordinary job until a fetch finds no records. */
  #hasBacklog = false
  /** That of the last fetch. A former view of the group is safe to use, because finished records stay finished. */
  #progress: WorkerProgress | undefined

  constructor(held: HeldRecords, wake: () => void) {
    this.#held = held
    this.#wake = wake
  }

  /** Registers a fetch that has found no records, and waits for up to `count`. Returns the function that ends the wait. */
  ask(progress: WorkerProgress, count: number): () => void {
    this.#wanted += count
    this.#hasBacklog = false
    this.#onDemand(progress)
    return () => {
      this.#wanted -= count
    }
  }

  /** For a fetch that has found no records, and does not wait. */
  askOnce(progress: WorkerProgress, count: number): void {
    this.#hasBacklog = false
    if (this.#countUnreadable() === 0) this.#credit = Math.max(this.#credit, count)
    this.#onDemand(progress)
  }

  /**
   * Reports that a fetch has acquired `count` records of the queue. Each ordinary one releases one job with an id,
   * because no fetch waits while there is a backlog.
   */
  onAcquired(progress: WorkerProgress, count: number): void {
    let ordinary = count
    for (const offset of this.#unfetched) {
      if (progress.isAvailable(offset)) break
      this.#unfetched.delete(offset)
      ordinary--
    }
    this.#hasBacklog ||= ordinary > 0
    if (this.#held.jobs.isEmpty) return

    this.#credit += Math.max(0, ordinary)
    this.#onDemand(progress)
  }

  /** The released jobs that the next fetch takes ahead of a backlog of ordinary jobs. */
  findPreferred(progress: WorkerProgress): { firstOffset: number; lastOffset: number } | undefined {
    if (!this.#hasBacklog || this.#unfetched.size === 0) return undefined

    const firstOffset = this.#unfetched.values().find((offset) => progress.isAvailable(offset))
    if (firstOffset === undefined || firstOffset >= this.#held.partition.log.lastStableOffset) return undefined

    let lastOffset = firstOffset
    while (this.#unfetched.has(lastOffset + 1)) lastOffset++
    return { firstOffset, lastOffset }
  }

  #onDemand(progress: WorkerProgress): void {
    const { jobs, world } = this.#held
    this.#progress = progress
    this.#finishJobs()
    if (jobs.nextJobMs > world.clock.now()) this.#credit = 0
    if (!jobs.isEmpty) this.#wake()
  }

  #finishJobs(): void {
    const progress = this.#progress
    if (progress !== undefined) this.#held.jobs.finish(progress.deliveredEnd, (offset) => progress.isFinished(offset))
  }

  /** When `run` has work next, or Infinity. */
  get nextMs(): number {
    const { jobs } = this.#held
    return Math.min(jobs.nextScheduleMs, this.#quota() > 0 ? jobs.nextJobMs : Infinity)
  }

  #quota(): number {
    return Math.min(APPEND_GROUPS, Math.max(this.#credit, this.#wanted - this.#countUnreadable()))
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

  /** Makes at most one append for schedules and one for jobs. `nextMs` indicates whether more is due. */
  async run(): Promise<void> {
    const held = this.#held
    const { clock } = held.world
    // A fetch may have begun to wait before the ids were loaded.
    this.#finishJobs()

    const schedules = held.jobs.listDueSchedules(clock.now(), SCHEDULES_AT_ONCE)
    if (schedules.length > 0) this.#addOccurrences(schedules, await this.#read(schedules))

    const ready = held.jobs.listReady(clock.now(), this.#quota())
    this.#credit = 0
    if (ready.length > 0) this.#release(ready, await this.#read(ready))
  }

  /** An entry need not be committed, because the append that follows from it commits later. */
  async #read(entries: readonly JobEntry[]): Promise<Map<number, Buffer>> {
    const { log } = this.#held.partition
    await log.writer.whenWritten(log.logEndOffset)
    return this.#held.read(entries)
  }

  #release(ready: readonly JobEntry[], read: ReadonlyMap<number, Buffer>): void {
    const held = this.#held
    const groups: JobEntry[] = []
    const ids: string[] = []
    let builder: RecordBatchBuilder | undefined
    for (const { group, records } of held.select(ready, read)) {
      // Compressed jobs grow in the builder.
      if (builder !== undefined && builder.sizeInBytes + (records?.length ?? 0) > APPEND_BYTES) break
      groups.push(group)
      if (records === undefined) continue

      const [{ compression }] = iterateBatches(records)
      const { key, value, headers } = this.#decode(records)
      builder ??= new RecordBatchBuilder(
        deliveryOptions(held.partition.log.config, compression, held.world.clock.now())
      )
      builder.append(group.dueMs, key, value, toReleasedHeaders(headers))
      ids.push(group.id)
    }
    if (groups.length === 0) return

    const firstOffset = held.deliver(groups, builder?.close(), ids)
    ids.forEach((id, index) => {
      held.jobs.start(id, firstOffset + index)
      this.#unfetched.add(firstOffset + index)
    })
    this.#unreadable.push({ endOffset: firstOffset + ids.length, count: ids.length })
  }

  /** Moves each schedule to its next time, and adds its job in the same append, unless the id has a pending job. */
  #addOccurrences(schedules: readonly JobEntry[], read: ReadonlyMap<number, Buffer>): void {
    const held = this.#held
    const selected = held.select(schedules, read)
    const toHold: GroupToHold[] = []
    const nowMs = held.world.clock.now()

    for (const { group, records } of selected) {
      if (records === undefined) continue

      const { id, rule = '', dueMs, offset } = group
      const next = findNextRun(rule, { lastMs: dueMs, nowMs })
      if ('ms' in next) toHold.push({ id, rule, dueMs: next.ms, producerId: -1, records })
      else this.#logEnd(id, next.problem)
      if (held.jobs.find(id).job !== undefined) continue

      const { key, value, headers } = this.#decode(records)
      const [{ compression }] = iterateBatches(records)
      const job = { key, value, headers: toOccurrenceHeaders(headers, `s${offset}-${dueMs}`, dueMs), timestamp: dueMs }
      toHold.push({ id, dueMs, producerId: -1, records: encodeBatch({ records: [job], compression }) })
    }

    const fired = selected.map(({ group }) => group)
    if (fired.length > 0) held.replace(fired, toHold)
  }

  #logEnd(id: string, problem: string): void {
    const { world, partition } = this.#held
    const message = `The schedule ${JSON.stringify(id)} of ${partition.topic} has ended. ${problem}`
    world.logger.log('INFO', 'kafka.server.DeliveryAtTime', message)
  }

  #decode(records: Buffer): KafkaRecord {
    const outputBytesMax = decompressedBytesMax(this.#held.partition.log.config)
    return decodeRecords(iterateBatches(records)[0], { outputBytesMax })[0]
  }
}
