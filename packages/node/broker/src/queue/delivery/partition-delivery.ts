// Delivers a partition's delayed records when they are due, while this broker is the leader
// (docs/internals/delivery-at-a-time.md). All state is in the log, where a new leader finds the pending records.
//
// One loop does all work that reads the log, so deliveries, releases of jobs with ids and moves never overlap. Only
// clients' appends and DeleteRecords can change the pending records while the loop waits for a read.

import {
  ErrorCode,
  findQueueCandidate,
  iterateBatches,
  JOB_ID_PARTITION,
  openRecords,
  RecordBatch,
  RecordBatchBuilder,
  recordPart
} from '@odradek/protocol'
import { type AppendOptions, type AppendResult, decompressedBytesMax, localRetention } from '@odradek/storage'
import { sleep, type TimerHandle, type World } from '@odradek/world'
import type { Partition } from '../../replica/partition.ts'
import { CommandEffects } from './command-effects.ts'
import { deliveryOptions } from './deliver-at.ts'
import type { HeldGroup } from './held-group.ts'
import { APPEND_BYTES, APPEND_GROUPS, HeldRecords, type HeldView } from './held-records.ts'
import { type Held, holdEarly } from './hold-early.ts'
import { HELD_GROUPS_MAX } from './job-capacity.ts'
import { JobReleases } from './job-releases.ts'
import type { JobTable } from './job-table.ts'
import { RetentionMoves } from './retention-moves.ts'

const LOGGER = 'kafka.server.DeliveryAtTime'
/** The longest time between two checks, because the clock may change and retention continues. */
const REVIEW_MS = 60_000
const RETRY_MS = 1_000
/** How often DeleteRecords checks whether the waiting records have moved. */
const VACATE_POLL_MS = 20
const NO_OFFSETS: readonly number[] = []

export class PartitionDelivery {
  /** Defined for the partition that can have a queue's ids. The queue's share group has the name of the topic. */
  readonly releases: JobReleases | undefined
  /** The latest view of the queue's share group. A former one is safe to use, because finished records stay finished. */
  workers: { readonly isLoaded: boolean; isFinished(offset: number): boolean } | undefined
  readonly effects = new CommandEffects()
  readonly #world: World
  readonly #partition: Partition
  readonly #groupsMax: number
  readonly #held: HeldRecords
  readonly #moves: RetentionMoves
  readonly #ignoreProgress: () => void
  /** A loop that is woken while it runs starts again at once. */
  #loop: 'idle' | 'running' | 'woken' = 'idle'
  /** True if the next groups are due but not yet committed. The loop wakes when the high watermark advances. */
  #waitsForProgress = false
  #timer: TimerHandle | undefined
  #timerAtMs = Number.POSITIVE_INFINITY

  constructor(world: World, partition: Partition, { groupsMax = HELD_GROUPS_MAX } = {}) {
    const { topic } = partition
    this.#world = world
    this.#groupsMax = groupsMax
    this.#partition = partition
    this.#held = new HeldRecords(world, partition)
    this.#moves = new RetentionMoves(this.#held)
    const mayHaveIds = partition.partition === JOB_ID_PARTITION && findQueueCandidate(topic)?.topic === topic
    this.releases = mayHaveIds ? new JobReleases(this.#held, () => this.#wakeIn(this.#nextDelay())) : undefined

    this.#ignoreProgress = partition.listen({
      onHighWatermark: () => {
        if (this.#waitsForProgress || this.#held.jobs.undecided.size > 0) this.#wakeIn(0)
      },
      onLost: () => this.#reset()
    })
    partition.log.retainedFrom = () => this.#moves.retainedFrom
    this.#wakeIn(0)
  }

  close(): void {
    this.#held.state = 'closed'
    this.#ignoreProgress()
    this.#partition.log.retainedFrom = undefined
    this.#timer?.cancel()
  }

  /** Appends a client's batch, without its early records and its commands. */
  append(records: Buffer, options: Omit<AppendOptions, 'leaderEpoch'>): AppendResult {
    const held = this.#held
    const { leaderEpoch, log } = this.#partition
    if (log.config.finishesDeliveries) return this.#partition.append(records, options)

    let outcome: Held | undefined
    /** Set if the batch has to be appended again, after a list of ids. */
    let validated: AppendOptions['validated']
    const result = this.#partition.append(records, {
      ...options,
      rewrite: (checked) => {
        // The log responds to a repeated batch with its first result, whatever its commands would do now.
        if (!held.jobs.isEmpty && this.#isRepeated(records)) return checked

        outcome = holdEarly(checked, {
          now: options.now,
          leaderEpoch,
          decompressedBytesMax: decompressedBytesMax(log.config),
          groupsMax: this.#groupsMax - this.#countOpen(),
          capacity: this.#groupsMax,
          findJobs: this.releases && (() => (held.state === 'loaded' ? held : undefined)),
          isFinished: (offset) => (this.workers?.isLoaded ? this.workers.isFinished(offset) : undefined)
        })
        if (outcome.discarded === undefined || !held.needsIdList) return outcome.records

        validated = checked
        return { ...checked, errorCode: ErrorCode.KAFKA_STORAGE_ERROR }
      }
    })
    // If the log refuses the list, the producer retries its batch.
    if (validated !== undefined)
      return hasSucceeded(() => held.listIds()) ? this.append(records, { ...options, validated }) : result
    if (outcome === undefined || result.errorCode !== ErrorCode.NONE || result.duplicate) return result

    const { groups, discarded = [], raised = [] } = outcome
    for (const [offset, effect] of outcome.effects ?? []) this.effects.add(offset, effect)
    for (const each of outcome.cancelled ?? []) held.jobs.cancellations.add(each, log.logEndOffset - 1)
    for (const [callId, name] of outcome.calls ?? []) held.jobs.cancellations.onAdded(callId, name)
    held.discard(discarded)
    for (const [entry, priority] of raised) held.raise(entry, priority)
    for (const group of groups) held.add(group)
    if (held.state === 'discarding') this.#wakeIn(0)
    if (groups.length > 0 && held.state === 'loaded') {
      // The first group is the earliest one without an id, and may be due before the one that waits for a commit.
      const firstMs = groups[0].id === undefined ? groups[0].dueMs : Infinity
      this.#wakeIn(Math.min(this.#nextDelay(), firstMs - this.#world.clock.now()))
    }
    return result
  }

  #isRepeated(records: Buffer): boolean {
    return this.#partition.log.state.producers.findDuplicate(new RecordBatch(records, 0)) !== undefined
  }

  #countOpen(): number {
    this.#forgetDeletedJobs()
    return this.#held.open.size
  }

  #forgetDeletedJobs(): void {
    if (this.#loadedJobs?.isEmpty === false) this.#held.forgetDeleted()
  }

  get #loadedJobs(): JobTable | undefined {
    return this.#held.state === 'loaded' ? this.#held.jobs : undefined
  }

  /** Undefined while the state is being loaded. */
  get jobs():
    | Pick<JobTable, 'find' | 'running' | 'isEmpty' | 'findNextJobMs' | 'countReady' | 'isHeldByGroup'>
    | undefined {
    this.#forgetDeletedJobs()
    return this.#loadedJobs
  }

  /** The offsets of the released jobs whose cancellation is committed. */
  listCancelled(): readonly number[] {
    const { running } = this.#held.jobs.cancellations
    const { highWatermark } = this.#partition.log
    return running.size === 0 ? NO_OFFSETS : [...running].flatMap(([offset, at]) => (at < highWatermark ? offset : []))
  }

  /** True if the control record at this offset has records that are still pending. */
  isHeld(offset: number): boolean {
    return this.#held.open.has(offset) && offset >= this.#partition.log.logStartOffset
  }

  /** Undefined while the state is being loaded. */
  get held(): HeldView | undefined {
    const held = this.#held
    if (held.state !== 'loaded') return undefined

    held.forgetDeleted()
    return { open: held.open, index: held.index, jobs: held.jobs }
  }

  /**
   * Moves the waiting records before `offset` to the end of the log. Resolves to NONE when their copies are committed
   * and on the disk, so that the log may start at `offset`. Records behind an open transaction move after its end.
   */
  async vacate(offset: number, { timeoutMs }: { readonly timeoutMs: number }): Promise<number> {
    const held = this.#held
    const { clock } = this.#world
    const deadlineMs = clock.monotonicMs() + timeoutMs

    for (;;) {
      if (!hasSucceeded(() => held.prepareDeletion(offset))) return ErrorCode.KAFKA_STORAGE_ERROR
      if (this.#moves.retainedFrom >= offset) break
      if (held.state === 'closed') return ErrorCode.NOT_LEADER_OR_FOLLOWER
      this.#moves.request(offset)
      this.#wakeIn(VACATE_POLL_MS / 2)

      if (clock.monotonicMs() >= deadlineMs) return ErrorCode.REQUEST_TIMED_OUT
      await sleep(this.#world, VACATE_POLL_MS)
    }

    // Syncs recent deliveries too: after a power loss they could not be repeated without their originals.
    const isSynced = await this.#partition.log.flush().then(
      () => true,
      () => false
    )
    if (held.state !== 'loaded') return ErrorCode.NOT_LEADER_OR_FOLLOWER
    return isSynced ? ErrorCode.NONE : ErrorCode.KAFKA_STORAGE_ERROR
  }

  /** Discards the state after the log has lost records, and schedules a reload. */
  #reset(): void {
    if (this.#held.state === 'closed') return
    this.#held.reset()
    this.releases?.reset()
    this.#wakeIn(RETRY_MS)
  }

  // ---- the loop

  #wakeIn(delayMs: number): void {
    const { clock, timers } = this.#world
    const delay = Math.min(Math.max(0, delayMs), REVIEW_MS)
    const atMs = clock.monotonicMs() + delay
    if (this.#held.state === 'closed' || atMs >= this.#timerAtMs) return
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    this.#timer = timers.schedule(delay, () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY
      void this.#run()
    })
  }

  async #run(): Promise<void> {
    const held = this.#held
    this.#loop = this.#loop === 'idle' ? 'running' : 'woken'
    if (this.#isWoken) return
    let nextMs = REVIEW_MS
    try {
      if (held.state === 'discarding') await held.finishDiscarding()
      if (held.state === 'loading') await held.load()
      if (held.isServing) {
        await held.listInNewSegment()
        await this.#deliverDue()
        if (!held.jobs.isEmpty) await this.#serveJobs()
        await this.#moves.run(this.#reviewMs())
      }
      nextMs = this.#nextDelay()
    } catch (error) {
      nextMs = RETRY_MS
      const { name } = this.#partition.log
      if (held.state !== 'closed')
        this.#world.logger.log(
          'WARN',
          LOGGER,
          `Records of ${name} that are due could not be delivered; trying again`,
          error
        )
    } finally {
      if (this.#isWoken) nextMs = 0
      this.#loop = 'idle'
    }
    this.#wakeIn(nextMs)
  }

  get #isWoken(): boolean {
    return this.#loop === 'woken'
  }

  #nextDelay(): number {
    if (!this.#held.isServing) return RETRY_MS
    this.releases?.schedules.watchClock()
    const groupMs = this.#waitsForProgress ? undefined : this.#held.queue.first?.dueMs
    const nextMs = Math.min(groupMs ?? Infinity, this.releases?.nextMs ?? Infinity)
    return Math.min(this.#reviewMs(), nextMs - this.#world.clock.now())
  }

  /** The retention may be short: records are checked several times before it deletes them. */
  #reviewMs(): number {
    const retentionMs = localRetention(this.#partition.log.config).ms
    const isUnlimited = retentionMs < 0 || this.#held.open.size === 0
    return isUnlimited ? REVIEW_MS : Math.max(100, Math.min(REVIEW_MS, retentionMs / 8))
  }

  /** A job of a transaction is moved once that has ended, which either drops it or makes it an ordinary pending job. */
  async #serveJobs(): Promise<void> {
    const held = this.#held
    const isStable = ({ originOffset }: HeldGroup) => originOffset < this.#partition.log.lastStableOffset
    held.forgetDeleted()
    while (held.isServing) {
      const decided = held.jobs.undecided.values().filter(isStable).take(APPEND_GROUPS).toArray()
      if (decided.length === 0) break
      await this.#moves.move(decided)
    }
    if (held.isServing) await this.releases?.run()
  }

  // ---- delivery

  async #deliverDue(): Promise<void> {
    const held = this.#held
    this.#waitsForProgress = false
    while (held.isServing) {
      const due = this.#takeDue()
      if (due.length === 0) return
      try {
        await this.#deliver(due)
      } finally {
        // Groups that did not fit, or whose delivery failed, are scheduled again.
        for (const group of due) {
          if (held.isOpen(group)) held.queue.add(group)
        }
      }
    }
  }

  /** Groups of a transaction wait until it is decided, and all groups until their producer's batch is committed. */
  #takeDue(): HeldGroup[] {
    const { queue } = this.#held
    const now = this.#world.clock.now()
    const { lastStableOffset } = this.#partition.log
    const due: HeldGroup[] = []
    const unstable: HeldGroup[] = []
    for (
      let next = queue.first;
      next !== undefined && next.dueMs <= now && due.length < APPEND_GROUPS;
      next = queue.first
    ) {
      queue.take()
      if (!this.#held.isOpen(next)) continue
      if (next.originOffset < lastStableOffset) due.push(next)
      else unstable.push(next)
    }
    for (const group of unstable) queue.add(group)
    this.#waitsForProgress = due.length === 0 && unstable.length > 0
    return due
  }

  async #deliver(due: readonly HeldGroup[]): Promise<void> {
    const held = this.#held
    const selected = held.select(due, await held.read(due))
    if (selected.length === 0) return

    const { config } = this.#partition.log
    const delivered: HeldGroup[] = []
    let builder: RecordBatchBuilder | undefined
    for (const { group, records } of selected) {
      // Compressed groups grow in the builder.
      if (builder !== undefined && builder.sizeInBytes + (records?.length ?? 0) > APPEND_BYTES) break
      delivered.push(group)
      if (records === undefined) continue
      const [batch] = iterateBatches(records)
      builder ??= new RecordBatchBuilder(deliveryOptions(config, batch.compression, this.#world.clock.now()))
      const reader = openRecords(batch, decompressedBytesMax(config))
      for (let i = 0; i < batch.count; i++) {
        reader.next()
        const { tailStart, tailEnd } = recordPart(batch, reader)
        builder.appendTail(group.dueMs, builder.count, reader.buffer, tailStart, tailEnd)
      }
    }
    held.deliver(delivered, builder?.close())
  }
}

/** False if the log has refused the append, for example because its disk is full. */
function hasSucceeded(append: () => void): boolean {
  try {
    append()
    return true
  } catch {
    return false
  }
}
