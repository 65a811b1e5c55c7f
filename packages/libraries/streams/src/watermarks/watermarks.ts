// Tasks that write to one topic advance at different speeds, so its timestamps can be out of order by any amount. This
// class gives a thread's tasks the time up to which their input is complete, and pauses those that run too far ahead.
// It sends requests only while a task has read records that its pipeline has not passed.
import type { Consumer, TopicPartition } from '@odradek/client'
import { type ClientMetric, partitionKey, type Waiter, type WorkTracker } from '@odradek/client/internal'
import type { Group } from '../assignment/topics-plan.ts'
import { hasExpiringStores, type StreamTask } from '../processor/task.ts'
import type { CommittedOffsets } from '../thread/offset-metadata.ts'
import type { TaskSlot, TasksHost, ThreadTasks } from '../thread/thread-tasks.ts'
import { CHECK_INTERVAL_MS, type TimeSlices } from '../thread/time-slices.ts'
import { AWAITED_TIME, LEAD_MAX, Lead } from './lead.ts'
import { type Bound, lowest, Marks } from './marks.ts'
import { findDelayingSubtopologies, planPipelines, readSubtopologies } from './pipelines.ts'
import { SnapshotReader } from './snapshots.ts'

interface WatermarksParts {
  readonly tasks: ThreadTasks
  readonly consumer: Consumer
  readonly slices: TimeSlices
  readonly work: WorkTracker
}

/** The intervals of snapshots: while results or tasks wait for them, normally, and while nothing changes. */
const SNAPSHOT_MS = { prompt: 50, normal: 150, quiet: 1000 }
const QUIET_AFTER_MS = 3000
/** Watermarks advance only with commits. Each commit emits the cached updates, so most pipelines keep them rare. */
const COMMIT_MS = { prompt: 100, normal: 1000 }
/** `health()` lists a watermark that has stood still for this long. */
const LISTED_AFTER_MS = 5000
const WARN_AFTER_MS = 300_000
const loggerName = 'odradek.streams'

export class Watermarks {
  readonly #host: TasksHost
  readonly #parts: WatermarksParts
  readonly #reader: SnapshotReader
  readonly #failures: Waiter
  readonly #hasPatterns: boolean
  readonly #closing = new AbortController()
  readonly #leads = new WeakMap<StreamTask, Lead>()
  /** The subtopologies without expiring stores whose processors have scheduled a stream-time punctuation. */
  readonly #punctuated = new Set<number>()
  /** The subtopologies whose records wait for the watermark. */
  readonly #sorting = new Set<number>()
  /** The subtopologies whose results wait for the watermark. */
  readonly #delaying: Set<number>
  #pipelines: readonly Marks[] = []
  /** For each pipeline that a task of this thread waits for, the timestamp that it has to pass. */
  readonly #seenTimes = new Map<Marks, number>()
  #defaultCommitMs = Number.POSITIVE_INFINITY
  /** True while a task of any instance is about to pause. */
  #isUrgent = false
  #isAwaited = false
  #held: (Bound & { readonly sinceMs: number; readonly waiter: Waiter; readonly lagMs: number }) | undefined
  #isReading = false
  #readAtMs = Number.NEGATIVE_INFINITY
  #nextListingMs = 0
  #last = { fingerprint: '', changedAtMs: 0, completedAtMs: 0 }

  constructor(host: TasksHost, parts: WatermarksParts) {
    this.#host = host
    this.#parts = parts
    this.#reader = new SnapshotReader(host, (isAdded) => this.#discoverPartitions(isAdded))
    const message = 'Windows stay open until the offsets of the application can be read'
    this.#failures = parts.work.waiter({ kind: 'watermark offsets', message, loggerName })
    this.#hasPatterns = parts.tasks.sources().some(({ pattern }) => pattern !== undefined)
    this.#delaying = findDelayingSubtopologies(host.topology)
    this.#plan([])
  }

  /** The longest time until the next commit. An explicit interval is shortened only to keep a task from pausing. */
  get commitWithinMs(): number {
    if (this.#isUrgent) return COMMIT_MS.prompt
    return this.#host.options.hasCommitInterval ? Number.POSITIVE_INFINITY : this.#defaultCommitMs
  }

  /** How long the thread may wait for records before the next `step`. */
  get waitMs(): number {
    if (this.#seenTimes.size === 0) return Number.POSITIVE_INFINITY
    const sinceMs = this.#now() - this.#readAtMs
    return this.#isReading ? Math.max(CHECK_INTERVAL_MS, sinceMs / 4) : this.#intervalMs - sinceMs
  }

  /** Call it between polls, when the tasks have all records that the consumer has returned. */
  step({ isPaused }: { readonly isPaused: boolean }): void {
    const running = this.#parts.tasks.running()
    for (const { task } of running) {
      // The previous owner may have held records, although this task sorts none.
      if (!task.hasWatermark && task.queues.isHolding) task.advanceWatermark(-1)
      if (task.queues.isSorting) this.#sorting.add(subtopologyId(task))
      if (!task.hasWatermark || this.#pipelineOf(task) !== undefined) continue
      this.#punctuated.add(subtopologyId(task))
      this.#plan([])
    }
    if (this.#pipelines.length === 0) return

    this.#seenTimes.clear()
    this.#defaultCommitMs = Number.POSITIVE_INFINITY
    this.#isUrgent = false
    const holds: (Bound & { lagMs: number })[] = []
    for (const slot of running) {
      const marks = this.#pipelineOf(slot.task)
      if (marks === undefined) continue
      const commitMs = this.#delaysResults(marks) ? COMMIT_MS.prompt : COMMIT_MS.normal
      this.#defaultCommitMs = Math.min(this.#defaultCommitMs, commitMs)
      if (isPaused || slot.task.isCancelled || slot.task.isFilling) continue
      holds.push(...this.#limitLead(slot, marks), ...this.#advance(slot, marks))
    }
    this.#report(holds.sort((a, b) => b.lagMs - a.lagMs).find(({ holder }) => holder !== undefined))

    if (this.#seenTimes.size === 0) this.#failures.end()
    else {
      const holdsRecords = ({ pipeline }: Marks): boolean => pipeline.groups.some(({ id }) => this.#sorting.has(id))
      this.#isUrgent ||= this.#isAwaited || this.#seenTimes.keys().some(holdsRecords)
      if (!this.#isReading && this.waitMs <= 0) void this.#refresh()
    }
  }

  *metrics(thread: string): IterableIterator<ClientMetric> {
    if (this.#held?.holder === undefined) return
    const { holder, lagMs } = this.#held
    const tags = { 'thread-id': thread, topic: holder.topic, partition: String(holder.partition) }
    yield { group: 'stream-thread-metrics', tags, name: 'watermark-lag-ms', value: lagMs, isCounter: false }
  }

  close(): void {
    this.#closing.abort()
    this.#failures.end()
    this.#report(undefined)
  }

  get #intervalMs(): number {
    if (this.#now() - this.#last.changedAtMs > QUIET_AFTER_MS) return SNAPSHOT_MS.quiet
    const isPrompt = this.#isUrgent || this.#defaultCommitMs === COMMIT_MS.prompt
    return isPrompt ? SNAPSHOT_MS.prompt : SNAPSHOT_MS.normal
  }

  #delaysResults({ pipeline }: Marks): boolean {
    return pipeline.groups.some(({ id }) => this.#delaying.has(id) || this.#punctuated.has(id))
  }

  #now(): number {
    return this.#host.world.clock.monotonicMs()
  }

  #pipelineOf(task: StreamTask): Marks | undefined {
    const id = subtopologyId(task)
    return this.#pipelines.find(({ pipeline }) => pipeline.groups.some((group) => group.id === id))
  }

  /** A pipeline keeps its marks while it has the same links. */
  #plan(existing: string[]): void {
    const { topology, options } = this.#host
    const groups = readSubtopologies(topology, options.settings['application.id'], existing)
    const needsTime = ({ id, stores }: Group): boolean => hasExpiringStores(stores) || this.#punctuated.has(id)
    this.#pipelines = planPipelines(groups, needsTime).map((pipeline) => {
      const links = new Set(pipeline.links)
      const known = this.#pipelines.find((marks) => links.symmetricDifference(new Set(marks.pipeline.links)).size === 0)
      return Object.assign(known ?? new Marks(pipeline), { pipeline })
    })
  }

  #await(marks: Marks, time: number): void {
    this.#seenTimes.set(marks, Math.max(time, this.#seenTimes.get(marks) ?? -1))
  }

  /** Pauses or resumes the task's external input. Returns what the task waits for. */
  #limitLead(slot: TaskSlot, marks: Marks): (Bound & { lagMs: number })[] {
    const { task } = slot
    const lead = this.#leads.get(task) ?? new Lead()
    this.#leads.set(task, lead)
    const count = lead.measure(task.externalInput, (time) => marks.hasPassed(time))
    const { time } = task.externalInput
    slot.isAhead = count > LEAD_MAX

    if (count > LEAD_MAX / 2) {
      task.metadata.set(AWAITED_TIME, time)
      this.#isUrgent = true
      this.#await(marks, time)
    } else task.metadata.delete(AWAITED_TIME)

    // Only a snapshot tells this thread that a task elsewhere awaits its commit.
    if (!marks.hasPassed(task.lastTime)) this.#await(marks, task.lastTime)
    return slot.isAhead ? [{ ...marks.passed, lagMs: time - marks.passed.time }] : []
  }

  /** Advances the task's watermark. Returns what the task still waits for. */
  #advance({ task, partitions }: TaskSlot, marks: Marks): (Bound & { lagMs: number })[] {
    const { readTime, isSorting, isHolding } = task.queues
    if (!task.hasWatermark || (task.watermark >= readTime && !isHolding)) return []
    const consumed = this.#parts.consumer.consumedOffsets()
    const boundIn = ({ topic, partition }: TopicPartition): Bound => {
      const { offset: queued, time } = task.queues.front({ topic, partition })
      const offset =
        queued ?? consumed.find((each) => each.partition === partition && each.topic === topic)?.offset ?? 0
      if (marks.pipeline.links.includes(topic)) return marks.inLink({ topic, partition }, offset)
      return marks.inExternal({ topic, partition }, { offset, time })
    }
    // A task that sorts its links merges them with its other input by timestamp.
    const inputs = partitions.filter(({ topic }) => !isSorting || marks.pipeline.links.includes(topic))
    const { time, holder } = lowest(inputs.map(boundIn))
    this.#parts.slices.measure(() => task.advanceWatermark(time))
    if (time >= readTime) return []

    this.#await(marks, readTime)
    const watermark = Math.max(time, task.watermark)
    return [{ time: watermark, holder, lagMs: readTime - watermark }]
  }

  #report(hold: (Bound & { lagMs: number }) | undefined): void {
    const before = this.#held
    if (hold === undefined || hold.time !== before?.time || hold.holder?.topic !== before.holder?.topic) {
      before?.waiter.end()
      this.#held = undefined
    }
    if (hold?.holder === undefined) return

    const { topic, partition } = hold.holder
    const message = `Windows stay open until the application has processed and committed more of ${partitionKey(topic, partition)}`
    const options = { kind: 'watermark', topic, message, loggerName, warnAfterMs: WARN_AFTER_MS }
    const { sinceMs, waiter } = this.#held ?? {
      sinceMs: this.#now(),
      waiter: this.#parts.work.waiter({ ...options, cause: 'dependency' })
    }
    this.#held = { ...hold, sinceMs, waiter }
    const ageMs = this.#now() - sinceMs
    if (ageMs >= LISTED_AFTER_MS) waiter.report(undefined, message, ageMs)
  }

  /** A partition that no task reads would hold time back until the consumers' metadata expires. */
  #discoverPartitions(isAdded: boolean): void {
    const { consumer } = this.#parts
    const rebalance = (): void => {
      if (isAdded) consumer.enforceRebalance('an input has new partitions')
    }
    // After a failure, the periodic refresh finds the partitions.
    consumer
      .listTopics({ signal: this.#closing.signal })
      .then(rebalance)
      .catch(() => {})
  }

  async #refresh(): Promise<void> {
    this.#isReading = true
    this.#readAtMs = this.#now()
    try {
      await this.#takeSnapshot(new Map(this.#seenTimes))
      this.#failures.end()
    } catch (error) {
      if (!this.#closing.signal.aborted) this.#failures.report(error)
    } finally {
      this.#isReading = false
    }
  }

  async #takeSnapshot(seenTimes: ReadonlyMap<Marks, number>): Promise<void> {
    const { admin } = this.#host
    const options = { signal: this.#closing.signal }
    const committed = await this.#reader.committed(options)

    const beginMs = this.#now()
    const fingerprint = `${describeCommits(committed)} ${[...seenTimes.values()]}`
    const isSame = fingerprint === this.#last.fingerprint
    if (isSame && beginMs - this.#last.completedAtMs < SNAPSHOT_MS.quiet) return

    if (this.#hasPatterns) {
      if (beginMs < this.#nextListingMs) return
      this.#plan([...(await admin.listTopics(options)).keys()])
      // A large cluster takes long to list its topics.
      this.#nextListingMs = this.#now() + Math.min(SNAPSHOT_MS.quiet, 4 * (this.#now() - beginMs))
    }

    const pipelines = this.#pipelines
    const topics = pipelines.flatMap(({ pipeline }) => pipeline.groups.flatMap(({ sources }) => [...sources]))
    const snapshot = await this.#reader.complete(committed, topics, options)
    for (const marks of pipelines) marks.update(snapshot, seenTimes.get(marks) ?? -1)
    this.#isAwaited = pipelines.some((marks) => seenTimes.has(marks) && marks.isAwaited)
    this.#last = { fingerprint, completedAtMs: beginMs, changedAtMs: isSame ? this.#last.changedAtMs : beginMs }
  }
}

function subtopologyId({ id }: StreamTask): number {
  return Number.parseInt(id, 10)
}

/** The offset stands still while a task holds its record, and only the metadata shows the progress. */
function describeCommits(committed: CommittedOffsets): string {
  return Array.from(committed.values(), (each) => `${each?.offset} ${each?.metadata}`).join()
}
