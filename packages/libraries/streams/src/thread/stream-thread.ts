// One processing loop of an application: it polls, passes records to the tasks, processes them and commits. The
// assignment changes only inside poll, so no record is processed during a change. A routine commit leaves out the tasks
// that wait for async calls. Other commits wait for them, and keep polling as long as they make progress.

import type { Uuid } from '@odradek/base'
import { type CallOptions, type Consumer, KafkaError, type TopicPartition } from '@odradek/client'
import {
  findReadTopicIds,
  INSPECT,
  MEMBERSHIP,
  partitionKey,
  RenewalTimer,
  START_OFFSETS,
  type WorkTracker,
  workTracker
} from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { untilAborted } from '@odradek/world'
import { formatTransactionalId } from '../assignment/departed-instances.ts'
import type { MemberHost } from '../assignment/group-member.ts'
import { type AssignmentDetails, type GroupMember, groupMember } from '../assignment/group-member.ts'
import { needsGuard } from '../assignment/older-members.ts'
import { ThreadMetrics } from '../metrics/thread-metrics.ts'
import type { RawRecord } from '../processor/record.ts'
import { type StreamTask, sourceFor } from '../processor/task.ts'
import type { TaskId } from '../processor/task-id.ts'
import { MissedTombstones } from '../repair/missed-tombstones.ts'
import { listDeclaredOutputs } from '../runtime/output-topics.ts'
import { RECENT_MS } from '../upgrade/missing-offsets.ts'
import { Watermarks } from '../watermarks/watermarks.ts'
import { CommitSchedule, measureStallMs, mustWriteStores } from './commit-schedule.ts'
import { DeletedTopicsWatch } from './deleted-topics.ts'
import { decodeCommit, decodeOffsetMetadata, encodeOffsetMetadata } from './offset-metadata.ts'
import {
  type CommittedOffset,
  isRecoverable,
  memberLost,
  type OffsetToCommit,
  RecordCollector
} from './record-collector.ts'
import { RepartitionLosses } from './repartition-losses.ts'
import { isClusterOutage, RetryTimeout } from './retry-timeout.ts'
import { SinkPartitions } from './sink-partitions.ts'
import { maySkipRecords, seekToStart } from './start-offsets.ts'
import { TaskExecutor } from './task-executor.ts'
import { ThreadCalls } from './thread-calls.ts'
import { canCommit, isEnding, nextState, type ThreadEvent, type ThreadState } from './thread-state.ts'
import { type TaskSlot, type TasksEvents, ThreadTasks } from './thread-tasks.ts'
import { CHECK_INTERVAL_MS, TimeSlices } from './time-slices.ts'
import { UpstreamWatch } from './upstream-watch.ts'

export interface ThreadHost extends MemberHost {
  readonly clientId: string
  /** The longest time for which any thread of the instance has blocked the shared event loop. */
  longestBlockMs(): number
  /** True while any thread of the instance is committing a transaction. */
  isInTransaction(): boolean
  /** Called when tasks were assigned, revoked or restored. */
  onChange(): void
  onCommitted(offsets: readonly CommittedOffset[]): void
  /** Called when the loop has exited with an error. */
  onFailure(thread: StreamThread, error: unknown): void
}

interface Commit {
  /** The tasks that take part unless they wait for async calls. Default: all. */
  readonly offered?: ReadonlySet<TaskSlot>
  /** True for the tasks whose calls the commit waits for. Default: all. */
  readonly isAwaited?: (slot: TaskSlot) => boolean
  readonly isRoutine?: boolean
  /** False inside a poll. */
  readonly canPoll?: boolean
}

/** A commit that waits for its records polls this often. */
const COMMIT_POLL_MS = 1000
/** The commit before tasks close waits this long for the end offsets of their changelogs. */
const LAST_RENEWAL_MS = 1000
const RETRY_MS = 100
/** An application that never runs for an hour must renew its offsets too. */
const FIRST_RENEWAL_MS = 60_000
/** The default of max.poll.interval.ms. */
const POLL_INTERVAL_MS = 300_000
/** The default of fetch.max.wait.ms. */
const FETCH_WAIT_MS = 500
/** The time that two fetches may spend in the network. */
const FETCH_DELAY_MS = 1500
/**
 * The ratio of the session timeout to the longest blocking call. A heartbeat needs several event loop iterations, and a
 * slow call may run in each of them.
 */
const SESSION_TO_BLOCK_RATIO = 5
/** The number of event loop iterations that a transaction needs, with a safety margin. */
const TRANSACTION_ITERATIONS = 50

export class StreamThread {
  readonly name: string
  readonly metrics: ThreadMetrics
  readonly watermarks: Watermarks
  readonly #host: ThreadHost
  readonly #tasks: ThreadTasks
  readonly #member: GroupMember
  readonly #consumer: Consumer
  /**
   * Reads committed offsets without joining the group, because a fenced member would retry its request instead of
   * rejoining.
   */
  readonly #offsets: Consumer
  readonly #collector: RecordCollector
  readonly #sinks: SinkPartitions
  readonly #losses: RepartitionLosses
  readonly #tombstones: MissedTombstones
  readonly #upstream: UpstreamWatch
  readonly #slices: TimeSlices
  readonly #executor: TaskExecutor
  readonly #calls: ThreadCalls
  readonly #work: WorkTracker
  readonly #isExactlyOnce: boolean
  /**
   * The first offset that was read from each partition, and then the last one that this thread committed. After an
   * aborted transaction, tasks restart there if the coordinator reports no offset.
   */
  readonly #restartOffsets = new Map<string, { offset: number; inTopicId: string | undefined }>()
  readonly #committed = new Map<string, number>()
  /** Undefined for a classic group, whose retention counts from its last member. */
  readonly #renewal: RenewalTimer | undefined
  readonly #maySkipRecords: boolean
  readonly #commitsPositions: boolean
  /** The partitions without a committed offset, whose start a restart would look up again. */
  readonly #starting = new Map<string, TopicPartition>()
  #assignment: AssignmentDetails = { standbys: new Set(), isReady: false, nextRebalanceMs: Number.POSITIVE_INFINITY }
  /**
   * Assigned tasks whose folder another thread still holds. That thread may need a rebalance to release it, so this
   * thread keeps polling.
   */
  #lockedTasks: readonly TaskId[] = []
  #hasUnusablePartitions = false
  readonly #abandoning = new AbortController()
  #committing: DeletedTopicsWatch | undefined
  readonly #schedule: CommitSchedule
  #state: ThreadState = 'JOINING'
  /** True when all instances of the application have to stop with this thread. */
  requestsShutdown = false
  /**
   * True if the heartbeat thread failed to keep a session alive, or does not exist. The session timeout then grows with
   * the longest call.
   */
  #hasLostSession = false
  /** Runs from the first loss of uncommitted work since the last successful commit. */
  readonly #retryTimeout: RetryTimeout
  #loop: Promise<void> | undefined

  constructor(index: number, host: ThreadHost) {
    const { kafka, options, processId, world } = host
    const { settings } = options
    const applicationId = settings['application.id']
    this.name = `${host.clientId}-StreamThread-${index}`
    this.metrics = new ThreadMetrics(this.name, world.clock, settings)
    this.#host = host
    this.#isExactlyOnce = settings['processing.guarantee'] === 'exactly_once_v2'

    this.#collector = new RecordCollector(
      {
        kafka,
        world,
        options,
        outputs: listDeclaredOutputs(host.topology, options),
        cachedBytes: () => this.#tasks.cachedBytes
      },
      this.#isExactlyOnce ? formatTransactionalId(applicationId, processId, index) : undefined
    )
    this.#sinks = new SinkPartitions(host)
    this.#slices = new TimeSlices(world)
    this.#retryTimeout = new RetryTimeout(host.world, host.options.settings['task.timeout.ms'])

    const events: TasksEvents = {
      slices: this.#slices,
      abandoning: this.#abandoning.signal,
      waitFor: (kind, call) => this.#waitFor(kind, call),
      committed: (partitions, signal) => this.#offsets.committed(partitions, { signal }),
      send: (record, task) => this.#collector.send(this.#sinks.withPartition(record), task),
      onRestored: () => host.onChange(),
      onClosed: (task) => this.#collector.forget(task),
      onFailure: (error: unknown) => this.#fail(error)
    }
    this.#tasks = new ThreadTasks(host, events, this.metrics)
    this.#upstream = new UpstreamWatch(host)

    this.#member = groupMember(host, {
      taskOffsetSums: () => this.#tasks.offsetSums(),
      wantedSessionMs: () => (this.#hasLostSession ? SESSION_TO_BLOCK_RATIO * host.longestBlockMs() : 0),
      onAssignmentDetails: (assignment) => {
        this.#assignment = assignment
      }
    })

    const { main } = options.consumers
    this.#renewal = settings['group.protocol'] === 'streams' ? new RenewalTimer(world, FIRST_RENEWAL_MS) : undefined
    // A partition is committed before its first record if a restart could skip records, or if the idle time of
    // downstream subtopologies waits for its commits.
    this.#maySkipRecords = maySkipRecords(this.#tasks.sources(), main.autoOffsetReset)
    this.#commitsPositions = this.#maySkipRecords || settings['stream.time.idle.advance.ms'] >= 0
    this.#offsets = kafka.consumer({ ...options.consumers.restore, groupId: applicationId })
    this.#losses = new RepartitionLosses(host, this.#offsets, (topic) =>
      host.topology.internalTopics.keys().some((name) => this.#tasks.qualifiedName(name) === topic)
    )
    this.#consumer = kafka.consumer({
      ...main,
      groupId: applicationId,
      // Threads with the same id would fence each other.
      groupInstanceId: main.groupInstanceId ? `${main.groupInstanceId}-${index}` : undefined,
      onOffsetReset: (position) => {
        const isChecked = this.#losses.onOutOfRange(position)
        return main.onOffsetReset ? main.onOffsetReset(position) : isChecked
      },
      ...this.#member.options
    })

    // The main consumer would not do, because it closes before the last tasks.
    this.#work = workTracker(this.#offsets)
    this.#work.warnAfterMs = Number(main.maxPollIntervalMs ?? POLL_INTERVAL_MS)
    this.#calls = new ThreadCalls(this.#tasks)
    this.#work.watch(() => this.#calls.list())
    const parts = { tasks: this.#tasks, consumer: this.#consumer, slices: this.#slices, work: this.#work }
    this.watermarks = new Watermarks(host, parts)
    this.#tombstones = new MissedTombstones({ ...parts, host })

    this.#schedule = this.#createSchedule()

    const fetchWaitMs = Number(main.fetchMaxWaitMs ?? FETCH_WAIT_MS)
    this.#executor = new TaskExecutor({
      settings,
      tasks: this.#tasks,
      consumer: this.#consumer,
      collector: this.#collector,
      upstream: this.#upstream,
      global: host.global,
      slices: this.#slices,
      metrics: this.metrics,
      // Both the last fetch and the current fetch may wait for records for `fetchWaitMs`.
      freshMs: () => 2 * fetchWaitMs + FETCH_DELAY_MS + SESSION_TO_BLOCK_RATIO * host.longestBlockMs()
    })
  }

  /** A paused thread does not start processing new records. */
  setPaused(isPaused: boolean): void {
    this.#executor.isPaused = isPaused
  }

  get longestBlockMs(): number {
    return this.#slices.longestBlockMs
  }

  get oldestWorkAgeMs(): number {
    return this.#work.unfinished().at(0)?.ageMs ?? 0
  }

  get isInTransaction(): boolean {
    return this.#isExactlyOnce && this.#committing !== undefined
  }

  /** True when the group has assigned the tasks and all of them are running. */
  get isSettled(): boolean {
    return this.#state === 'RUNNING' && !this.#tasks.isRestoring && this.#lockedTasks.length === 0
  }

  /** True while tasks may be assigned to this thread that it has not opened. */
  get awaitsTasks(): boolean {
    if (this.#state === 'JOINING') return true
    return this.#consumer.assignment().some(({ topic, partition }) => !this.#tasks.at(topic, partition))
  }

  /** The slots of all tasks, including standbys and tasks that are being restored. */
  slots(): TaskSlot[] {
    return [...this.#tasks]
  }

  async clientInstanceIds(options: CallOptions): Promise<{ name: string; consumer: Uuid; producer: Uuid }> {
    const [consumer, producer] = await Promise.all([
      this.#consumer.clientInstanceId(options),
      this.#collector.producerInstanceId(options)
    ])
    return { name: this.name, consumer, producer }
  }

  start(): void {
    this.#loop = this.#run()
  }

  /** Commits and leaves the group. */
  async stop({ leaveGroup = true }: { readonly leaveGroup?: boolean } = {}): Promise<void> {
    this.#transition('stop')
    await this.#loop
    this.#upstream.close()
    this.watermarks.close()
    if (this.requestsShutdown) await this.#member.shutDownApplication(this.#consumer).catch(() => {})
    await this.#tasks.closeStandbysExcept(new Set())
    await this.#consumer.close({ leaveGroup, signal: this.#abandoning.signal })
    await this.#tasks.end()
    await this.#offsets.close()
    await this.#collector.close()
  }

  /** Aborts everything that `stop` is waiting for. Nothing is committed afterwards. Returns a list of unfinished calls. */
  abandon(): string | undefined {
    const unfinished = this.#work.takeAbandoned(`Closing ${this.name}`)
    this.#transition('fail')
    this.#abandoning.abort()
    this.#committing?.abort()
    this.#collector.abandon()
    return unfinished
  }

  async #waitFor(kind: string, call: Promise<unknown> | undefined): Promise<void> {
    if (call !== undefined) await this.#work.track({ kind }, () => untilAborted(call, this.#abandoning.signal))
  }

  #now(): number {
    return this.metrics.tick()
  }

  #fail(error: unknown): void {
    if (this.#state === 'DEAD') return
    this.#transition('fail', error)
    this.#host.onFailure(this, error)
  }

  /** Applies a state transition. If uncommitted work is lost, the tasks' async calls are aborted immediately. */
  #transition(event: ThreadEvent, reason?: unknown): void {
    this.#state = nextState(this.#state, event)
    if (canCommit(this.#state)) return
    for (const { task, state } of this.#tasks) {
      if (state !== 'standby') task.cancel(reason)
    }
    if (event === 'workLost') this.#host.onChange()
  }

  // ---- the loop

  async #run(): Promise<void> {
    try {
      await this.#collector.start()
      this.#consumer[START_OFFSETS].framework = { parseCount: (text) => decodeOffsetMetadata(text).firstPartitions }
      this.#consumer.subscribe(this.#tasks.subscription(), {
        onAssigned: (partitions) => this.#assigned(partitions),
        onRevoked: (partitions) => this.#revoked(partitions),
        onLost: (partitions) => this.#lost(partitions)
      })
      this.#schedule.start()
      while (!isEnding(this.#state)) {
        try {
          await (this.#state === 'RESTARTING' ? this.#restartTasks() : this.#runOnce())
        } catch (error) {
          this.#recover(error)
        }
      }
      // With `leaveGroup: false` the consumer does not revoke its partitions when it closes, so the last commit is done
      // here.
      await this.#commit()
      await untilAborted(this.#calls.settled, this.#abandoning.signal)
    } catch (error) {
      this.#fail(error)
    }
    this.#retryTimeout.reset()
  }

  async #runOnce(): Promise<void> {
    const { world, options, folder } = this.#host

    await this.#poll(
      this.#executor.hasWork || this.#tasks.maintenance.hasWork ? 0 : this.#waitMs(options.settings['poll.ms'])
    )
    if (canCommit(this.#state) && this.#lockedTasks.some((id) => !folder.isInUse(id))) await this.#open()
    if (this.#sinks.isStale) await this.#sinks.refresh(this.#abandoning.signal)
    if (canCommit(this.#state) && this.#takeStarted()) await this.#commit({ isRoutine: true, canPoll: true })
    if (!canCommit(this.#state)) return

    if (this.#mustLetOthersCommit()) await this.#letOthersCommit()
    const hasProgress = await this.#executor.process({ takesRecords: true })
    this.watermarks.step({ isPaused: this.#executor.isPaused || this.#host.global.isRebuilding })
    this.#schedule.commitWithin(this.watermarks.commitWithinMs)
    await this.#executor.punctuate()
    this.#executor.removeExpired()
    await this.#tasks.maintenance.step()
    await this.#collector.drain()
    this.#resume()
    await this.#commitIfDue()

    if (world.clock.now() >= this.#assignment.nextRebalanceMs) {
      this.#assignment = { ...this.#assignment, nextRebalanceMs: Number.POSITIVE_INFINITY }
      this.#consumer.enforceRebalance('a rebalance was scheduled')
    }
    // A thread with a backlog continues, and its next poll yields once the budget is spent.
    if (!hasProgress) await this.#slices.yield()
  }

  /** Returns true once for partitions whose start offsets have become known, so that a commit stores them at once. */
  #takeStarted(): boolean {
    const count = this.#starting.size
    for (const [key, topicPartition] of this.#starting) {
      const isRunning = this.#tasks.at(topicPartition.topic, topicPartition.partition)?.state === 'running'
      if (isRunning && this.#consumer.currentLag(topicPartition) !== undefined) this.#starting.delete(key)
    }
    return this.#starting.size < count
  }

  /**
   * Threads share the event loop. If this thread made a slow call in each iteration, another thread's transaction would
   * time out.
   */
  #mustLetOthersCommit(): boolean {
    const host = this.#host
    const timeoutMs = Number(host.options.producer.transactionTimeoutMs)
    return (
      canCommit(this.#state) && host.isInTransaction() && host.longestBlockMs() * TRANSACTION_ITERATIONS > timeoutMs
    )
  }

  async #letOthersCommit(): Promise<void> {
    const endMs = this.#now() + Number(this.#host.options.producer.transactionTimeoutMs)
    while (this.#mustLetOthersCommit() && this.#now() < endMs) await this.#slices.sleep(CHECK_INTERVAL_MS)
  }

  #waitMs(pollMs: number): number {
    if (this.#executor.isPaused || this.#host.global.isRebuilding) return pollMs
    // The punctuations of a draining task wait for its commit.
    const punctuating = this.#tasks.running().filter(({ drainingSinceMs }) => drainingSinceMs === undefined)
    const next = Math.min(...punctuating.map(({ task }) => task.nextWallClockMs))
    const waitMs = Math.min(pollMs, Math.ceil(this.watermarks.waitMs))
    return Math.max(0, Math.min(waitMs, next - this.#host.world.clock.now(), this.#schedule.waitMs))
  }

  async #poll(timeoutMs: number): Promise<void> {
    const begin = this.#now()
    const records = await this.#consumer.poll({ timeoutMs })
    const taken = records.partitions.map((topicPartition) => [topicPartition, records.records(topicPartition)] as const)

    for (const [{ topic, partition }, own] of taken) {
      const key = partitionKey(topic, partition)
      const [{ offset, topicId }] = own
      if (!this.#restartOffsets.has(key)) this.#restartOffsets.set(key, { offset, inTopicId: topicId })
    }
    // After a failed commit, the policy would find a later start in a partition that has had no record yet.
    for (const { topic, partition, offset } of this.#starting.size > 0 ? this.#consumer.consumedOffsets() : []) {
      const key = partitionKey(topic, partition)
      const inTopicId = this.#consumer[INSPECT].cluster.topicId(topic)
      if (this.#starting.has(key)) this.#restartOffsets.getOrInsert(key, { offset, inTopicId })
    }
    this.#tombstones.check()
    const accepted = taken.filter(([topicPartition]) => !this.#tombstones.isHeld(topicPartition))
    await this.#losses.check()
    await this.#chooseOrder()
    for (const [topicPartition, own] of accepted) await this.#take(topicPartition, own)

    this.metrics.pollRecords.record(records.count)
    this.metrics.poll.record(this.#now() - begin)
  }

  /** Returns true if tasks that would sort their records take them in offset order, and none writes sort times. */
  async #chooseOrder({ isFresh = false } = {}): Promise<boolean> {
    const sorting = this.#tasks.running().filter(({ task }) => task.queues.isSorting || task.sortTimes.isUsed)
    if (sorting.length === 0) return false
    const hasOlderMember = await this.#member.hasOlderMember({ isFresh, signal: this.#abandoning.signal })
    for (const { task } of sorting) task.queues.setOffsetOrder(hasOlderMember)
    return hasOlderMember
  }

  async #take({ topic, partition }: TopicPartition, records: readonly RawRecord[]): Promise<void> {
    const task = this.#tasks.at(topic, partition)?.task
    if (task === undefined || task.isCancelled) return
    await this.#waitFor(`load() of a serde for ${topic}`, task.load(topic, records))
    for (const record of records) task.queues.add(record)
    if (!this.#isExactlyOnce) await this.#commitBackfillStart(task, { topic, partition })
    if (task.queues.queueSize(topic, partition) > this.#host.options.settings['buffered.records.per.partition'])
      this.#consumer.pause([{ topic, partition }])
  }

  /** Without an offset, the old timestamps that a backfill writes to changelogs would look like state whose offsets expired. */
  async #commitBackfillStart(task: StreamTask, topicPartition: TopicPartition): Promise<void> {
    const { topology, world } = this.#host
    const key = partitionKey(topicPartition.topic, topicPartition.partition)
    if (this.#committed.has(key) || topology.stores.size === 0) return
    const offset = this.#restartOffsets.get(key)?.offset
    if (offset === undefined || task.queues.front(topicPartition).time > world.clock.now() - RECENT_MS / 2) return
    try {
      await this.#consumer.commitSync([{ ...topicPartition, offset }], { signal: this.#abandoning.signal })
      this.#committed.set(key, offset)
    } catch {
      // The regular commit handles the cause. Throwing here would lose the other records of the poll.
    }
  }

  #resume(): void {
    const most = this.#host.options.settings['buffered.records.per.partition']
    const partitions = this.#consumer.paused().filter(({ topic, partition }) => {
      const slot = this.#tasks.at(topic, partition)
      if (slot?.state !== 'running' || this.#tombstones.isHeld({ topic, partition })) return false
      return slot.task.queues.queueSize(topic, partition) <= most
    })
    if (partitions.length > 0) this.#consumer.resume(partitions)
  }

  // ---- commits

  #createSchedule(): CommitSchedule {
    return new CommitSchedule({
      options: this.#host.options,
      now: () => this.#slices.monotonicMs(),
      holdsOutput: ({ task }) => this.#collector.holdsOutput(task.id),
      lag: (partition) => this.#consumer.currentLag(partition)
    })
  }

  async #commitIfDue(): Promise<void> {
    const running = this.#tasks.running()
    // Leaving the group lets another instance try a call that never settles.
    const isHung = running.some((slot) => measureStallMs(slot, this.#slices.monotonicMs()) > this.#work.warnAfterMs)
    if (isHung) this.#consumer[MEMBERSHIP]?.onPollTimeout()

    const isFull = mustWriteStores(running)
    if (isHung || isFull || this.#collector.wantsCommit || this.#tasks.maintenance.wantsCommit)
      return this.#commit({ isRoutine: !isFull, canPoll: true })

    const offered = this.#schedule.select(running)
    if (offered !== undefined) await this.#commit({ offered, isAwaited: () => false, isRoutine: true, canPoll: true })
  }

  async #commit(commit: Commit = {}): Promise<void> {
    const { isRoutine = false, canPoll = false } = commit
    const begin = this.#now()
    const beginMs = this.#slices.monotonicMs()
    if (!canPoll) await this.#tasks.renewCheckpoints(LAST_RENEWAL_MS)
    const running = await this.#finishRecords(commit)
    for (const { task } of running) this.#collector.include(task.id)
    if (canPoll && canCommit(this.#state))
      await this.#tasks.maintenance.write(this.#collector, new Set(running.map(({ task }) => task)))
    if (!canCommit(this.#state)) return

    const offsets = await this.#offsetsToCommit(running, (slot) => !canPoll && (commit.isAwaited?.(slot) ?? true))
    await this.#losses.check()
    if (!canCommit(this.#state)) return

    const group = this.#consumer.groupMetadata()
    const identified = offsets.map((each) => ({ ...each, topicId: findReadTopicIds(group, [each]).at(0)?.[1] }))
    const isCommitted = await this.#commitOffsets(offsets)
    if (isCommitted)
      await this.#tasks.committed(running, { collector: this.#collector, consumer: this.#consumer, isRoutine })

    this.#schedule.onFinished(running, { beginMs, isAccepted: isCommitted, isComplete: commit.offered === undefined })
    if (!isCommitted) return

    for (const { topic, partition, offset } of offsets) {
      const key = partitionKey(topic, partition)
      this.#committed.set(key, offset)
      const restart = this.#restartOffsets.get(key)
      const slot = this.#tasks.at(topic, partition)
      if (slot !== undefined && offset > (restart?.offset ?? offset)) slot.hasCommittedProgress = true
      if (restart !== undefined) restart.offset = offset
    }
    this.#host.onCommitted(identified)

    // Progress resets the `task.timeout.ms` timer. A commit without offsets counts as progress only if no work is
    // waiting. The progress of other tasks must not hide a task whose calls are repeated after every restart.
    const isIdle = !this.#tasks.isRestoring && this.#consumer.lag().every(({ lag }) => lag === 0)
    const isStuck = this.#tasks.running().some((slot) => slot.task.isBusy && !slot.hasCommittedProgress)
    if (!isStuck && (offsets.length > 0 || isIdle)) {
      this.#retryTimeout.reset()
      this.#calls.onProgress()
    }
    if (offsets.length === 0) return
    this.metrics.commit.record(this.#now() - begin)
  }

  /**
   * Flushes the tasks of a commit, and returns them once none is busy. If an awaited call never settles, the thread stops
   * polling, so that the group reassigns the task after `max.poll.interval.ms`.
   */
  async #finishRecords({ offered, isAwaited = () => true, canPoll }: Commit): Promise<TaskSlot[]> {
    const flushed = new Set<StreamTask>()
    let isEvicted = false
    for (let pollMs = this.#now() + COMMIT_POLL_MS; canCommit(this.#state);) {
      const running = this.#tasks.running()
      const takesPart = (slot: TaskSlot): boolean =>
        this.#collector.hasStartedEarly ||
        isAwaited(slot) ||
        (offered?.has(slot) !== false && !slot.task.agenda.hasCalls)
      for (const { task } of running.filter(takesPart)) {
        if (flushed.has(task) || (flushed.size > 0 && this.#slices.isSliceOver())) continue
        flushed.add(task)
        this.#slices.measure(() => task.flush())
      }
      const slots = running.filter(takesPart)
      if (slots.every(({ task }) => flushed.has(task) && !task.isBusy)) return slots

      await this.#slices.yield()
      if (this.#mustLetOthersCommit()) await this.#letOthersCommit()
      const hasProgress = await this.#executor.process({ takesRecords: false })

      if (!isEvicted && this.#hasLostTasks(running) && this.#calls.isWaiting) {
        isEvicted = true
        this.#onEvicted()
      }
      if (!canCommit(this.#state) || !canPoll || !hasProgress || this.#now() < pollMs) continue
      pollMs = this.#now() + COMMIT_POLL_MS
      await this.#poll(0)
    }
    return []
  }

  /** The consumer also gives up partitions when their revocation has taken `max.poll.interval.ms`. */
  #hasLostTasks(running: readonly TaskSlot[]): boolean {
    const partitionCount = running.reduce((count, { partitions }) => count + partitions.length, 0)
    return this.#consumer[MEMBERSHIP]?.hasLostPartitions || this.#consumer.assignment().length < partitionCount
  }

  /** The consumer would only report the lost tasks in the next poll, which waits for their calls. */
  #onEvicted(): void {
    const lossCount = this.#calls.onMembershipLost()
    // Only a call that runs to its end shows whether it was waiting for an outage or is always too slow. Repetitions are
    // therefore not aborted, and `task.timeout.ms` counts from the end of the first one.
    if (lossCount <= 2) this.#retryTimeout.reset()
    if (lossCount > 1) {
      this.#transition('unassigned')
      this.#host.onChange()
      return
    }
    const error = memberLost('The thread lost its tasks while it was waiting for async calls')
    this.#log('Unfinished calls are aborted, and uncommitted records are processed again', error)
    this.#transition('workLost', error)
  }

  async #offsetsToCommit(
    running: readonly TaskSlot[],
    isClosing: (slot: TaskSlot) => boolean
  ): Promise<OffsetToCommit[]> {
    const { hasRecords } = this.#collector
    // The coordinator checks the member's generation only if the transaction contains offsets.
    const needsFence = hasRecords && this.#isExactlyOnce
    if (this.#renewal?.isDue && this.#committed.size > 0) {
      this.#renewal.restart()
      for (const key of this.#committed.keys()) this.#committed.set(key, -1)
    }

    const consumed = new Map(
      this.#consumer.consumedOffsets().map((each) => [partitionKey(each.topic, each.partition), each.offset])
    )
    const offsets: OffsetToCommit[] = []
    for (const slot of running) {
      const { task, partitions, isLinked } = slot
      // Transaction markers follow the last record, and would otherwise count as consumer lag. A partition with only
      // aborted records would hold back the watermarks.
      const hasMoved = (each: TopicPartition): boolean =>
        (consumed.get(partitionKey(each.topic, each.partition)) ?? 0) > 0
      const read = [...task.progress(), ...(isLinked ? partitions.filter(hasMoved) : [])]
      for (const topicPartition of needsFence || this.#commitsPositions ? partitions : read) {
        const skipsMarkers = needsFence || this.#consumer.currentLag(topicPartition) !== undefined
        if (skipsMarkers) task.queues.followPosition(topicPartition, await this.#consumer.position(topicPartition))
      }

      task.fills.updateMarkers()
      const isGuarded = this.#isExactlyOnce && isClosing(slot) && needsGuard(task)
      // The metadata can change while the offset does not, when idle time has closed windows.
      for (const { partitionTime, held, ...position } of task.progress()) {
        const isCommitted = this.#committed.get(partitionKey(position.topic, position.partition)) === position.offset
        if (isCommitted && held === undefined && !isGuarded && !hasRecords && !task.fills.hasUncommittedWork) continue
        const firstPartitions = this.#maySkipRecords
          ? this.#consumer[START_OFFSETS].firstCount(position.topic)
          : undefined
        const metadata = { partitionTime, processors: task.metadata, firstPartitions, held, isGuarded }
        offsets.push({ ...position, metadata: encodeOffsetMetadata(metadata) })
      }
    }
    return offsets
  }

  /** A deleted topic may return, so a commit only gives up its offsets. The next assignment decides if it is missing. */
  async #commitOffsets(offsets: readonly OffsetToCommit[]): Promise<boolean> {
    const watch = new DeletedTopicsWatch(this.#host, offsets)
    this.#committing = watch
    try {
      return await this.#collector.commit(offsets, this.#consumer, watch.signal)
    } catch (error) {
      if (watch.deleted.length === 0 || this.#state === 'DEAD') throw error
    } finally {
      watch.close()
      this.#committing = undefined
    }
    const { deleted } = watch
    // A transaction whose offsets were not accepted can only be aborted.
    if (this.#isExactlyOnce)
      throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, {
        message: `The topic ${deleted[0]} was deleted`,
        retriable: true
      })
    return this.#commitOffsets(offsets.filter(({ topic }) => !deleted.includes(topic)))
  }

  /** After a recoverable error, the uncommitted work is repeated. Other errors fail the thread. */
  #recover(error: unknown): void {
    const timeoutMs = this.#host.options.settings['task.timeout.ms']
    if (isClusterOutage(error)) this.#retryTimeout.reset()
    const failure = this.#retryTimeout.onFailure(this.#host.longestBlockMs())
    // The consumer's last callbacks come after the loop has ended.
    if (isEnding(this.#state)) this.#retryTimeout.reset()
    if (!isRecoverable(error)) this.#fail(error)
    else if (failure === 'expired') {
      const cause = error as KafkaError
      const hint = /PRODUCER_(FENCED|EPOCH)/.test(cause.code)
        ? ' A transaction may have outlasted producer.transaction.timeout.ms'
        : ''
      const message = `Nothing could be committed within task.timeout.ms (${timeoutMs}): ${cause.message}${hint}`
      this.#fail(new KafkaError(cause.errorCode, { message, cause, retriable: false }))
    } else {
      const blockMs = Math.round(this.longestBlockMs)
      const hint = blockMs < 1000 ? '' : `. Synchronous calls have blocked the event loop for up to ${blockMs} ms`
      this.#log(`Uncommitted records are processed again${hint}`, error)
      if (this.#calls.isWaiting) this.#calls.interrupt()
      this.#transition('workLost', error)
    }
  }

  /** Restarts all tasks from their committed offsets, with restored stores. */
  async #restartTasks(): Promise<void> {
    // A call that ignores its signal must not overlap its own repetition.
    await untilAborted(this.#calls.settled, this.#abandoning.signal)
    if (isEnding(this.#state)) return

    for (const { task, state } of this.slots()) {
      if (state !== 'standby') await this.#tasks.close(task.id)
    }
    this.#host.onChange()
    await this.#collector.reset()
    // The group may have reassigned the tasks, which only a poll reveals.
    this.#consumer.pause(this.#consumer.assignment())
    await this.#consumer.poll({ timeoutMs: RETRY_MS })
    this.#transition('restarted')
    if (canCommit(this.#state)) await this.#open()
  }

  // ---- assignment and revocation

  async #assigned(partitions: readonly TopicPartition[]): Promise<void> {
    // The transaction has to be aborted before stores are restored.
    if (!canCommit(this.#state)) this.#consumer.pause(partitions)
    else await this.#open().catch((error) => this.#recover(error))
  }

  /** Opens the assigned tasks and standbys that are missing. */
  async #open(): Promise<void> {
    const usable = await this.#suspendIncompleteTasks()
    const partitions = usable.filter(({ topic, partition }) => !this.#tasks.at(topic, partition))
    const byTask = Map.groupBy(partitions, (topicPartition) => this.#tasks.taskForPartition(topicPartition))
    await this.#tasks.closeStandbysExcept(new Set([...this.#assignment.standbys, ...byTask.keys()]))

    const committed =
      partitions.length === 0
        ? new Map()
        : await this.#offsets.committed(partitions, { signal: this.#abandoning.signal })

    const awaited: TaskId[] = []
    for (const [id, own] of byTask) {
      const slot = await this.#tasks.open(id)
      if (slot === undefined) {
        awaited.push(id)
        this.#consumer.pause(own)
        continue
      }

      // A task gets further partitions when a new topic matches its pattern.
      const isNew = slot.partitions.length === 0
      for (const topicPartition of own) {
        const found = committed.get(partitionKey(topicPartition.topic, topicPartition.partition))
        const { partitionTime, processors, held, isGuarded } = decodeCommit(found)
        this.#tasks.add(slot, topicPartition, partitionTime, held)
        const { metadata } = slot.task
        for (const [name, value] of processors) metadata.set(name, Math.max(value, metadata.get(name) ?? value))
        await this.#seek(slot, topicPartition, found?.offset)
        // The next commit removes the guard, even if the offset has not moved.
        if (isGuarded) this.#committed.set(partitionKey(topicPartition.topic, topicPartition.partition), -1)
      }

      if (isNew) this.#tasks.restore(slot, committed, this.#restartOffsets)
      if (slot.state === 'restoring') this.#consumer.pause(own)
    }

    this.#lockedTasks = [...awaited, ...(await this.#tasks.follow(this.#assignment.standbys))]
    this.#sinks.invalidate()
    this.#executor.onRebalanced()
    this.#transition(this.#assignment.isReady ? 'joined' : 'unassigned')
    this.#host.onChange()
  }

  /**
   * Pauses the partitions that a leader with another topology has assigned without the rest of their task, and returns
   * the others. The thread still counts as running, because a rolling deployment must proceed to replace that leader.
   */
  async #suspendIncompleteTasks(): Promise<readonly TopicPartition[]> {
    const { sources, world, options } = this.#host
    const assigned = this.#consumer.assignment()
    const unusable = sources.findUnusable(assigned, this.#host.plannedTasks())
    const isRepeated = this.#hasUnusablePartitions
    this.#hasUnusablePartitions = unusable.length > 0
    if (unusable.length === 0) return assigned

    this.#consumer.pause(unusable)
    for (const topicPartition of unusable) await this.#tasks.remove(topicPartition)

    // A restarted static member gets the assignment of its previous version, which one rebalance corrects.
    const rebalanceMs = world.clock.now() + (isRepeated ? options.settings['probing.rebalance.interval.ms'] : 0)
    this.#assignment = { ...this.#assignment, nextRebalanceMs: Math.min(this.#assignment.nextRebalanceMs, rebalanceMs) }
    if (isRepeated) {
      const names = unusable.map(({ topic, partition }) => partitionKey(topic, partition)).join(', ')
      this.#log(
        `The group leader runs another topology. Processing of ${names} resumes when all instances run the same version`,
        undefined
      )
    }
    return assigned.filter((topicPartition) => !unusable.includes(topicPartition))
  }

  /** A source may have its own reset policy, and repartition topics are read from the beginning. */
  async #seek({ task }: TaskSlot, topicPartition: TopicPartition, committed: number | undefined): Promise<void> {
    const { topology, world, options } = this.#host
    const key = partitionKey(topicPartition.topic, topicPartition.partition)
    if (committed !== undefined) {
      this.#committed.set(key, committed)
      task.queues.skipTo(topicPartition, committed)
    } else if (this.#maySkipRecords) this.#starting.set(key, topicPartition)
    const restart = this.#restartOffsets.get(key)
    if (restart !== undefined) return this.#consumer.seek(topicPartition, committed ?? restart)
    const source = sourceFor(this.#tasks.sources(), topicPartition.topic, (name) => this.#tasks.qualifiedName(name))
    const policy = source?.topics.some((name) => topology.internalTopics.has(name)) ? 'earliest' : source?.offsetReset
    const onDeleted = (offset: number) => this.#losses.onOutOfRange({ ...topicPartition, offset })
    if (policy !== undefined)
      return seekToStart(this.#consumer, topicPartition, { policy, committed, nowMs: world.clock.now(), onDeleted })

    // Nothing is restored into this table. The consumer's own lookup could still find an offset, and skip its rows.
    const isEmptyTable =
      committed === undefined && [...topology.sourceChangelogs.values()].includes(topicPartition.topic)
    if (isEmptyTable && options.consumers.main.autoOffsetReset === 'earliest')
      this.#consumer.seekToBeginning([topicPartition])
  }

  async #revoked(partitions: readonly TopicPartition[]): Promise<void> {
    const revoked = new Set(partitions.map(({ topic, partition }) => this.#tasks.at(topic, partition)))
    try {
      await this.#finishHeldRecords(this.#tasks.running().filter((slot) => revoked.has(slot)))
      if (partitions.length > 0) await this.#commit({ isAwaited: (slot) => revoked.has(slot) })
    } catch (error) {
      this.#recover(error)
    }
    await this.#drop(partitions)
  }

  /** The tasks may move to an older member that has just joined, and that cannot resume from a held range. */
  async #finishHeldRecords(slots: readonly TaskSlot[]): Promise<void> {
    const isHolding = (): boolean => canCommit(this.#state) && slots.some(({ task }) => task.queues.isHolding)
    if (isEnding(this.#state) || !isHolding() || !(await this.#chooseOrder({ isFresh: true }))) return
    for (const slot of slots) slot.drainingSinceMs = undefined
    while (isHolding() && !this.#hasLostTasks(this.#tasks.running())) {
      const hasProgress = await this.#executor.process({ takesRecords: true })
      if (!hasProgress && !slots.some(({ task }) => task.isBusy)) return
    }
  }

  async #lost(partitions: readonly TopicPartition[]): Promise<void> {
    this.#hasLostSession = true
    // Records of lost tasks must not be committed with those of the tasks that remain.
    if (partitions.length > 0) this.#recover(memberLost('The group has assigned the tasks to other members'))
    await this.#drop(partitions)
  }

  async #drop(partitions: readonly TopicPartition[]): Promise<void> {
    for (const topicPartition of partitions) {
      await this.#tasks.remove(topicPartition)
      this.#restartOffsets.delete(partitionKey(topicPartition.topic, topicPartition.partition))
      this.#committed.delete(partitionKey(topicPartition.topic, topicPartition.partition))
      this.#starting.delete(partitionKey(topicPartition.topic, topicPartition.partition))
    }
    this.#host.onChange()
  }

  #log(message: string, error: unknown): void {
    this.#host.world.logger.log('WARN', 'odradek.streams', `${this.name}: ${message}`, error)
  }
}
