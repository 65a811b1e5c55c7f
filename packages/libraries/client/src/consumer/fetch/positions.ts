// Determines the fetch position of each assigned partition from its committed offset or auto.offset.reset, and
// validates it against the leader's log after a leader change (KIP-320). `update` starts the necessary requests and
// returns. Each result updates the `PartitionState`, unless there was a seek or revocation in the meantime.

import { ErrorCode, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse } from '@odradek/protocol'
import { listOffsets, type OffsetSpec } from '../../admin/offsets.ts'
import { KafkaError, toKafkaError } from '../../errors.ts'
import { positionWaiter } from '../../health/cluster-waits.ts'
import type { KeyedWaiter } from '../../health/waits.ts'
import { warnAsConsumer } from '../../logging.ts'
import type { Cluster } from '../../network/cluster.ts'
import { backoffMs, endsWithin } from '../../network/retry.ts'
import { partitionKey } from '../../types.ts'
import type { OffsetStore } from '../group/offsets.ts'
import type { TopicPartitionOffset } from '../types.ts'
import { BackoffTimers } from './backoff-timers.ts'
import type { PartitionState, ResetStrategy } from './partition-state.ts'
import type { ResetWarnings } from './reset-warnings.ts'
import type { StartOffsets } from './start-offsets.ts'

export interface PositionsOptions {
  readonly cluster: Cluster
  readonly offsets: OffsetStore | undefined
  readonly warnings: ResetWarnings | undefined
  readonly starts: StartOffsets
  /** Called with the partitions that have just got a start offset that is to be stored. */
  readonly onStarted: (states: readonly PartitionState[]) => void
  /** True if a reader without a group has set a strategy, and so wants to continue there when retention overtakes it. */
  readonly acceptsDeletions: boolean
  readonly isReadCommitted: boolean
  readonly states: () => Iterable<PartitionState>
  /** True when no partition needs a position. */
  readonly isReady: () => boolean
  readonly onReady: () => void
  readonly refresh: (topic: string) => void
  readonly onReset?: (position: TopicPartitionOffset) => unknown
  readonly onError: (error: KafkaError, isCurrent?: () => boolean) => void
}

const LATE_RESET_MS = 1000

export class Positions {
  readonly #options: PositionsOptions
  /** The partitions with a request in flight, each with its `version` at the time of the request. */
  readonly #busy = new Map<PartitionState, number>()
  readonly #resets = new Set<Promise<void>>()
  readonly #closing = new AbortController()
  readonly #callOptions = { signal: this.#closing.signal, isBackground: true }
  readonly #backoffTimers: BackoffTimers
  /** Partitions with no committed offset and no reset strategy. Each poll retries them, and reports the error again. */
  readonly #withoutOffset = new WeakSet<PartitionState>()
  /** The `version` with which a partition started at its committed offset. */
  readonly #committedVersions = new WeakMap<PartitionState, number>()
  readonly #waiter: KeyedWaiter<PartitionState>
  #isRequestingEnds = false

  constructor(options: PositionsOptions) {
    this.#options = options
    this.#waiter = positionWaiter(options.cluster.work)
    this.#backoffTimers = new BackoffTimers(options.cluster.world, () => this.update())
  }

  /**
   * Waits briefly for pending offset resets while other partitions already have a position. Returns undefined if there
   * are none. A commit that omits those partitions would let the next consumer start at their end.
   */
  awaitPendingResets(timeoutMs = Infinity): Promise<unknown> | undefined {
    const { states, cluster } = this.#options
    const isLate = [...states()].some(({ hasPosition }) => hasPosition) && this.#resets.size > 0
    return isLate
      ? endsWithin(cluster.world, Promise.allSettled(this.#resets), Math.min(LATE_RESET_MS, timeoutMs / 4))
      : undefined
  }

  /**
   * Starts the lookups for missing positions. `isPoll` means that the application has had a chance to seek, so a
   * partition without a starting position is now an error.
   */
  update(isPoll = false): void {
    this.#waiter.endIf((state) => !this.#isWaiting(state))
    if (this.#closing.signal.aborted || this.#options.isReady()) return

    const now = this.#options.cluster.world.clock.monotonicMs()
    const due: Record<'initializing' | 'resetting' | 'validating', PartitionState[]> = {
      initializing: [],
      resetting: [],
      validating: []
    }
    for (const state of this.#options.states()) {
      if (state.phase === 'fetching') continue
      if (this.#busy.get(state) === state.version) continue
      if (state.retryAtMs > now && !(isPoll && this.#withoutOffset.delete(state))) continue
      due[state.phase].push(state)
    }

    const { offsets, starts } = this.#options
    const canStart =
      isPoll || offsets !== undefined || due.initializing.every(({ topic }) => starts.strategyFor(topic) !== undefined)
    if (due.initializing.length > 0 && canStart) this.#initialize(due.initializing)
    this.#resetAll(due.resetting)
    if (due.validating.length > 0) this.#validateAll(due.validating)
  }

  /** No fetch reports the end of a partition that was paused from the start, so it is requested for a later call. */
  lag(state: PartitionState): number | undefined {
    const lag = state.lag(this.#isolation)
    if (lag === undefined && state.isPaused && state.hasPosition && !this.#isRequestingEnds) {
      this.#isRequestingEnds = true
      // After a failure the lag stays unknown, and the next call repeats the request.
      this.#requestEnds()
        .catch(() => {})
        .finally(() => {
          this.#isRequestingEnds = false
        })
    }
    return lag
  }

  get #isolation(): 'read_committed' | 'read_uncommitted' {
    return this.#options.isReadCommitted ? 'read_committed' : 'read_uncommitted'
  }

  async #requestEnds(): Promise<void> {
    const { cluster, states, isReadCommitted } = this.#options
    const end = isReadCommitted ? 'lastStableOffset' : 'highWatermark'
    const paused = [...states()].filter((state) => state.isPaused && state[end] < 0)
    const queries = paused.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const }))
    const options = { ...this.#callOptions, isolationLevel: this.#isolation }
    const { values } = await listOffsets(cluster, queries, options).outcomes()
    for (const state of paused) {
      if (state[end] < 0) state[end] = values.get(state.key)?.offset ?? -1
    }
  }

  /** Handles new metadata, in which leaders may have changed and topics may have been recreated. */
  onMetadata(): void {
    const { cluster } = this.#options
    for (const state of this.#options.states()) {
      this.#resetRecreatedTopic(state)
      if (state.phase !== 'fetching' && state.phase !== 'validating') continue
      const leader = cluster.findLeader(state.topic, state.partition)
      if (leader === undefined || leader.leaderEpoch <= state.validatedEpoch) continue
      if (state.position.epoch >= 0 && state.position.epoch < leader.leaderEpoch) state.phase = 'validating'
      else state.validatedEpoch = leader.leaderEpoch
    }
  }

  /**
   * Resets the position if the topic was recreated, because the old offset would skip the new topic's first records.
   */
  #resetRecreatedTopic(state: PartitionState): void {
    const { cluster, starts } = this.#options
    const topicId = cluster.topicId(state.topic)
    if (state.topicId === undefined || topicId === undefined || topicId === state.topicId) return
    const message = `${state.topic} was deleted and recreated: the earlier records of ${state.key} are gone`
    warnAsConsumer(cluster, message)
    const offset = Math.max(state.position.offset, state.deletedPosition?.offset ?? 0)
    const from = Math.min(state.settledOffset, state.position.offset, state.deletedPosition?.from ?? offset)
    state.deletedPosition = { topicId: state.topicId, from, offset, listed: new Set() }
    state.validatedEpoch = -1
    if (starts.strategyFor(state.topic) === undefined) state.forgetPosition()
    else state.requestReset({ kind: 'earliest', isStart: true })
  }

  /** Handles a position that is outside the range of the log. */
  outOfRange(state: PartitionState): void {
    const { starts, onError } = this.#options
    const strategy = starts.strategyFor(state.topic)
    if (strategy !== undefined) {
      const { topic, partition, key, fetchOffset: offset } = state
      const message = `${key} has no offset ${offset}, so its position is reset (auto.offset.reset is ${strategy.kind})`
      this.#logInfo(message)
      this.#resetInvalid(state, strategy, this.#notifyReset({ topic, partition, offset }))
      // Limits repeated requests to a broker that finds every position out of range.
      this.#retryLater([state])
      return
    }

    onError(
      new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, {
        message: `${state.key} has no offset ${state.fetchOffset} (auto.offset.reset is none: seek to continue)`
      })
    )
  }

  /** Returns true if the application reports deleted records itself. */
  #notifyReset(position: TopicPartitionOffset): boolean {
    const { cluster, onReset } = this.#options
    const warn = (error: unknown): void => warnAsConsumer(cluster, 'onOffsetReset threw', error)
    try {
      const result = onReset?.(position)
      Promise.resolve(result).catch(warn)
      return onReset !== undefined && result !== false
    } catch (error) {
      warn(error)
      return false
    }
  }

  /**
   * Resets a position that the log does not have. One below the log continues at the oldest record, so that a deleted
   * record costs no retained one. A seek beyond the end is a way to skip records on purpose.
   */
  #resetInvalid(state: PartitionState, strategy: ResetStrategy, isReported = false): void {
    const previous = state.position.offset
    const isCommitted = this.#committedVersions.get(state) === state.version
    const reportSkipped = this.#options.warnings?.watch(state, strategy.kind, previous)
    const triesLogStart = strategy.kind !== 'earliest' && !this.#options.acceptsDeletions
    state.requestReset(triesLogStart ? { kind: 'earliest', onlyAbove: previous } : strategy, (offset) => {
      if (state.reset?.kind === 'earliest') {
        if (!isReported) this.#reportDeleted(state, { from: previous, to: offset })
      } else if (isCommitted || offset > previous) reportSkipped?.(offset)
    })
  }

  #reportDeleted({ key }: PartitionState, { from, to }: { from: number; to: number }): void {
    const { cluster, acceptsDeletions } = this.#options
    if (to <= from || acceptsDeletions) return
    warnAsConsumer(
      cluster,
      `Offsets ${from} to ${to - 1} of ${key} were deleted before this consumer read them. It continues at offset ${to}. If they held records that it needs, raise the retention of the topic`
    )
  }

  #logInfo(message: string): void {
    this.#options.cluster.world.logger.log('INFO', 'odradek.client.Consumer', message)
  }

  close(): void {
    this.#closing.abort()
    this.#backoffTimers.cancel()
  }

  #run(states: readonly PartitionState[], work: () => Promise<void>): void {
    const { onReady, onError } = this.#options
    for (const state of states) this.#busy.set(state, state.version)
    const versions = states.map(({ version }) => version)

    work()
      .catch((error) => {
        if (this.#closing.signal.aborted) return
        const failure = toKafkaError(error)
        if (failure.fatal) onError(failure)
        else for (const state of states.filter((each) => this.#isWaiting(each))) this.#waiter.report(state, failure)
        this.#retryLater(states)
      })
      .finally(() => {
        states.forEach((state, at) => {
          if (this.#busy.get(state) === versions[at]) this.#busy.delete(state)
        })
        if (this.#closing.signal.aborted) return
        this.update()
        onReady()
      })
  }

  /** The subscriber reports a missing topic. */
  #isWaiting({ isGone, phase, topic }: PartitionState): boolean {
    const isMissing =
      this.#options.cluster.current.topics.get(topic)?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return !isGone && phase !== 'fetching' && !isMissing
  }

  #retryLater(states: readonly PartitionState[]): void {
    const { world, backoff } = this.#options.cluster
    const waitMs = backoffMs(backoff, 0, world)
    const atMs = this.#backoffTimers.after(waitMs)
    for (const state of states) state.retryAtMs = atMs
  }

  #initialize(states: readonly PartitionState[]): void {
    const { offsets, starts } = this.#options
    if (offsets === undefined) {
      for (const state of states) this.#start(state, undefined)
      this.update()
      return
    }
    this.#run(states, async () => {
      const versions = new Map(states.map((state) => [state, state.version]))
      const committed = await offsets.fetch(states, this.#callOptions)
      for (const { topic, key } of states) starts.readNote(topic, committed.get(key)?.metadata)
      const skipping = states.filter(({ topic, key }) => committed.get(key) === undefined && starts.maySkip(topic))
      if (skipping.length > 0) await starts.fetchNotes(skipping, this.#callOptions)

      for (const state of states) {
        if (state.isGone || state.phase !== 'initializing' || state.version !== versions.get(state)) continue
        const found = committed.get(state.key)
        this.#start(state, found === undefined ? undefined : { offset: found.offset, epoch: found.leaderEpoch ?? -1 })
      }
    })
  }

  #start(state: PartitionState, committed: { offset: number; epoch: number } | undefined): void {
    const { starts, onError, cluster, offsets } = this.#options
    const strategy = starts.strategyFor(state.topic)
    if (committed !== undefined) {
      state.seek(committed.offset, committed.epoch, committed.epoch >= 0 ? 'validating' : 'fetching')
      if (offsets?.fetchesByTopicId) state.topicId = cluster.topicId(state.topic)
      this.#committedVersions.set(state, state.version)
    } else if (strategy !== undefined) {
      const reportSkipped = this.#options.warnings?.watch(state, strategy.kind)
      state.requestReset({ ...strategy, isStart: true }, (offset) => {
        if (offsets !== undefined)
          this.#logInfo(`The group has no committed offset for ${state.key}, and starts at offset ${offset}`)
        if (!starts.hasAppeared(state)) reportSkipped?.(offset)
      })
    } else {
      state.retryAtMs = cluster.world.clock.monotonicMs() + cluster.backoff.initialMs
      this.#withoutOffset.add(state)
      // The error asks for a commit, which is meant for the current topic.
      state.deletedPosition = undefined
      const message = `${state.key} has no committed offset and auto.offset.reset is none: commit or seek to one`
      onError(
        new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'NO_OFFSET_FOR_PARTITION', message, retriable: false }),
        () => !state.isGone
      )
    }
  }

  /**
   * Groups requests by leader, so that one slow leader does not delay the others. A partition without a leader waits
   * for metadata.
   */
  #resetAll(states: readonly PartitionState[]): void {
    const { cluster, refresh } = this.#options
    const byLeader = new Map<number, PartitionState[]>()
    for (const state of states) {
      const known = cluster.findPartition(state.topic, state.partition)
      if (cluster.current.topics.get(state.topic) === undefined || (known?.leaderId ?? 0) < 0) {
        refresh(state.topic)
        continue
      }
      const leaderId = known?.leaderId ?? -1
      byLeader.getOrInsert(leaderId, []).push(state)
    }

    for (const group of byLeader.values()) {
      this.#run(group, () => {
        const reset = this.#reset(group).finally(() => this.#resets.delete(reset))
        this.#resets.add(reset)
        return reset
      })
    }
  }

  async #reset(states: readonly PartitionState[]): Promise<void> {
    const { cluster, starts, onStarted } = this.#options
    const { topics } = cluster.current
    const now = cluster.world.clock.now()
    const resetOffsetSpec = (strategy: ResetStrategy | undefined): OffsetSpec =>
      strategy?.kind === 'by_duration'
        ? { timestamp: Math.max(0, now - strategy.durationMs) }
        : (strategy?.kind ?? 'latest')

    const versions = new Map(states.map((state) => [state, state.version]))
    const queries = states.map(({ topic, partition, reset }) => ({ topic, partition, spec: resetOffsetSpec(reset) }))
    const isolationLevel = this.#isolation
    const { values, errors } = await listOffsets(cluster, queries, { ...this.#callOptions, isolationLevel }).outcomes()
    const failure = errors.values().find(({ fatal }) => fatal) ?? [...errors.values()][0]

    const started: PartitionState[] = []
    for (const state of states) {
      const found = values.get(state.key)
      const isOutdated = state.isGone || state.phase !== 'resetting' || state.version !== versions.get(state)
      if (found === undefined || isOutdated) continue

      const isLatest = state.reset?.kind === 'latest'
      const isSeekToEnd = isLatest && state.onReset === undefined
      const isStart = state.reset?.isStart

      // This is decided after the lookup, which may have waited for the partition to appear.
      if (isStart && state.reset?.kind !== 'earliest' && starts.hasAppeared(state)) {
        state.requestReset({ kind: 'earliest', isStart }, state.onReset)
      } else if (state.reset?.kind === 'earliest' && found.offset <= (state.reset.onlyAbove ?? -Infinity)) {
        state.requestReset(starts.strategyFor(state.topic) ?? { kind: 'latest' }, state.onReset)
      } else if (found.offset < 0) {
        // There is no record at or after that timestamp, so reading starts at the end of the log.
        state.requestReset({ kind: 'latest', isStart }, state.onReset)
        if (isLatest) this.#retryLater([state])
      } else {
        state.onReset?.(found.offset)
        state.seek(found.offset, found.leaderEpoch ?? -1)
        // The topic may be recreated before the first fetch. A stale id also resets the position to the start of the
        // new topic, which would be wrong after a seek to the end.
        if (!isSeekToEnd) state.topicId = topics.get(state.topic)?.topicId
        if (isStart && starts.isStored(state.topic)) started.push(state)
      }
    }

    if (started.length > 0) onStarted(started)
    if (failure !== undefined) throw failure
  }

  #validateAll(states: readonly PartitionState[]): void {
    const { cluster } = this.#options
    const byNode = new Map<number, PartitionState[]>()
    let hasReady = false
    for (const state of states) {
      const leader = cluster.findLeader(state.topic, state.partition)
      if (leader === undefined) {
        this.#options.refresh(state.topic)
        continue
      }

      if (leader.leaderEpoch < 0 || state.position.epoch < 0) {
        state.phase = 'fetching'
        state.validatedEpoch = leader.leaderEpoch
        hasReady = true
        continue
      }
      byNode.getOrInsert(leader.nodeId, []).push(state)
    }

    for (const [nodeId, group] of byNode) this.#run(group, () => this.#validate(nodeId, group))
    if (hasReady) this.#options.onReady()
  }

  async #validate(nodeId: number, states: readonly PartitionState[]): Promise<void> {
    const { cluster } = this.#options
    const versions = new Map(states.map((state) => [state, state.version]))
    const epochs = new Map(
      states.map((state) => [state, cluster.findLeader(state.topic, state.partition)?.leaderEpoch ?? -1])
    )
    const topics = [...Map.groupBy(states, ({ topic }) => topic)].map(([topic, group]) => ({
      topic,
      partitions: group.map((state) => ({
        partition: state.partition,
        currentLeaderEpoch: epochs.get(state) ?? -1,
        leaderEpoch: state.position.epoch
      }))
    }))

    const { signal } = this.#closing
    let response: OffsetForLeaderEpochResponse
    try {
      const leader = { node: nodeId }
      const body = { replicaId: -1, topics }
      const bounds = { signal, minVersion: 3 }
      response = await cluster.attempt(leader, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, body, bounds)
    } catch (error) {
      if (toKafkaError(error).errorCode === ErrorCode.UNSUPPORTED_VERSION) {
        // Brokers before 2.3 report the end of an epoch only to other brokers, so the positions stay unchecked, as in
        // Java's client.
        for (const state of states) {
          if (state.phase !== 'validating' || state.version !== versions.get(state)) continue
          state.phase = 'fetching'
          state.validatedEpoch = epochs.get(state) ?? -1
        }
        return
      }
      for (const { topic } of states) this.#options.refresh(topic)
      throw error
    }

    const responses = new Map(
      response.topics.flatMap(({ topic, partitions }) =>
        partitions.map((each) => [partitionKey(topic, each.partition), each] as const)
      )
    )
    let failure: KafkaError | undefined
    for (const state of states) {
      const reply = responses.get(state.key)
      if (state.isGone || state.phase !== 'validating' || state.version !== versions.get(state)) continue

      if (reply === undefined) {
        failure ??= new KafkaError(ErrorCode.UNKNOWN_LEADER_EPOCH, {
          message: `${state.key}: the leader returned no result`
        })
      } else if (reply.errorCode === ErrorCode.NONE) {
        this.#validated(state, reply, epochs.get(state) ?? -1)
      } else {
        this.#options.refresh(state.topic)
        failure ??= new KafkaError(reply.errorCode, {
          message: `${state.key}: ${new KafkaError(reply.errorCode).message}`
        })
      }
    }
    if (failure !== undefined) throw failure
  }

  #validated(state: PartitionState, response: { endOffset: number; leaderEpoch: number }, leaderEpoch: number): void {
    const { cluster, starts, onError } = this.#options
    // A leader that was elected during the request may have a shorter log, so validate against that leader next.
    if ((cluster.findLeader(state.topic, state.partition)?.leaderEpoch ?? -1) > leaderEpoch) return

    const strategy = starts.strategyFor(state.topic)
    const isKnown = response.endOffset >= 0 && response.leaderEpoch >= 0
    if (isKnown && response.endOffset >= state.position.offset) {
      state.phase = 'fetching'
      state.validatedEpoch = leaderEpoch
      if (response.leaderEpoch < state.position.epoch) state.absentEpoch = state.position.epoch
      // Records fetched beyond the point where the logs diverge may only exist on the old leader.
      if (response.endOffset < state.fetchOffset) state.dropFetched()
      return
    }

    if (state.waitsForWork(cluster.world.clock.monotonicMs())) {
      this.#retryLater([state])
      return
    }

    // The log was truncated below the position, so these offsets may now belong to different records.
    if (strategy === undefined) {
      const where = isKnown
        ? `the logs diverge at offset ${response.endOffset}`
        : 'the offset where the logs diverge is unknown'
      state.phase = 'fetching'
      state.validatedEpoch = leaderEpoch
      const error = new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
        code: 'LOG_TRUNCATED',
        retriable: false,
        message: `${state.key} lost records that were read before offset ${state.position.offset} in epoch ${state.position.epoch}: ${where} (seek to continue)`
      })
      onError(Object.assign(error, { divergentOffset: isKnown ? response.endOffset : undefined }))
    } else if (isKnown) {
      state.seek(response.endOffset, response.leaderEpoch)
      state.validatedEpoch = leaderEpoch
    } else this.#resetInvalid(state, strategy)
  }
}
