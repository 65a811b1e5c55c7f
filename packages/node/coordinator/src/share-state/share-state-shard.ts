// One partition of `__share_group_state`: the progress of share groups in their partitions. The topic is not compacted.
// Instead, a state that has not changed for a long time is written again as a snapshot, so that all records before the
// oldest snapshot can be deleted.
import { TimelineCell, TimelineMap, type Uuid } from '@odradek/base'
import type { MetadataDelta, MetadataImage } from '@odradek/metadata'
import { ErrorCode, type RateState, ShareSnapshotValue, ShareUpdateValue } from '@odradek/protocol'
import type { CoordinatorResult, CoordinatorShard, ShardEnvironment } from '../runtime/shard.ts'
import { combineBatches, type StateBatch } from './batches.ts'
import type { ShareCoordinatorConfig } from './config.ts'
import { coordinatorKey, type SharePartitionKey, type ShareStateRecord } from './records.ts'

export interface ShareState {
  readonly key: SharePartitionKey
  readonly snapshotEpoch: number
  /** The epoch of the group that set the state. */
  readonly stateEpoch: number
  /** The epoch of the share partition's leader. */
  readonly leaderEpoch: number
  /** -1 if the group has not read the partition yet. The partition leader then chooses the start offset. */
  readonly startOffset: number
  /** The number of records at or after the start offset whose delivery is complete; -1 if unknown. */
  readonly deliveryCompleteCount: number
  readonly batches: readonly StateBatch[]
  readonly createdMs: number
  readonly writtenMs: number
  readonly updatesSinceSnapshot: number
  /** The offset of the last snapshot in the log: this state needs no earlier records. */
  readonly snapshotOffset: number
}

export interface ShareStateWrite {
  readonly stateEpoch: number
  readonly leaderEpoch: number
  readonly startOffset: number
  readonly deliveryCompleteCount: number
  readonly batches: readonly StateBatch[]
}

export interface ShareStateOutcome {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export interface ShareStateRead extends ShareStateOutcome {
  readonly state: ShareState | undefined
}

export interface RateOutcome extends ShareStateOutcome {
  /** Undefined after an error. */
  readonly rate?: RateState | undefined
}

interface StoredRate {
  readonly key: SharePartitionKey
  readonly value: RateState
  readonly offset: number
}

type Result<Response> = CoordinatorResult<Response, ShareStateRecord>

const NO_RECORDS: readonly ShareStateRecord[] = []
const SUCCESS: ShareStateOutcome = { errorCode: ErrorCode.NONE, errorMessage: null }
const UNSET = -1

export class ShareStateShard implements CoordinatorShard<ShareStateRecord> {
  readonly states: TimelineMap<string, ShareState>
  /** The rate windows of queues. They outlive a reset or a deletion of the group's state. */
  readonly #rates: TimelineMap<string, StoredRate>
  /** The offset of the last tombstone, or 0. */
  readonly #lastDeletion: TimelineCell<number>
  /** The topics that may have a state here. It needs no rollback, because an extra id only causes a needless scan. */
  readonly #topicIds = new Set<Uuid>()
  /** True until a scan finds no state of a deleted topic, so that the next deletion retries a failed cleanup. */
  #needsCleanup = false
  readonly #environment: ShardEnvironment<ShareStateRecord>
  readonly #config: ShareCoordinatorConfig
  readonly #image: () => MetadataImage
  readonly #deleteBefore: (partition: number, offset: number) => void

  constructor(
    environment: ShardEnvironment<ShareStateRecord>,
    options: {
      config: ShareCoordinatorConfig
      image: () => MetadataImage
      deleteBefore: (partition: number, offset: number) => void
    }
  ) {
    this.#environment = environment
    this.states = new TimelineMap(environment.registry)
    this.#rates = new TimelineMap(environment.registry)
    this.#lastDeletion = new TimelineCell(environment.registry, 0)
    this.#config = options.config
    this.#image = options.image
    this.#deleteBefore = options.deleteBefore
  }

  replay(offset: number, _producerId: number, _producerEpoch: number, { kind, key, value }: ShareStateRecord): void {
    const id = coordinatorKey(key)
    if (value === null) {
      const entries = kind === 'rate' ? this.#rates : this.states
      entries.delete(id)
      this.#lastDeletion.set(offset)
    } else if (kind === 'rate') {
      // The window is copied, because it is a part of the buffer of a whole read.
      this.#rates.set(id, { key, value: { ...value, window: value.window && Buffer.from(value.window) }, offset })
      this.#topicIds.add(key.topicId)
    } else if (kind === 'snapshot') {
      this.states.set(id, toShareState(key, value, offset))
      this.#topicIds.add(key.topicId)
    } else {
      const before = this.states.get(id)
      // An update without a snapshot belongs to a deleted partition and is ignored.
      if (before !== undefined) this.states.set(id, updated(before, value))
    }
  }

  /** Records of this topic never belong to a transaction. */
  replayEndTransactionMarker(): void {}

  onLoaded(): void {
    this.#every('snapshot', this.#config.coldSnapshotIntervalMs, () => this.#snapshotCold())
    this.#every('prune', this.#config.pruneIntervalMs, () => this.#prune())
    this.#forgetDeletedTopics()
  }

  onMetadata({ deletedTopics }: MetadataDelta): void {
    for (const topicId of deletedTopics.keys()) {
      if (this.#topicIds.delete(topicId)) this.#needsCleanup = true
    }
    if (deletedTopics.size > 0 && this.#needsCleanup) this.#forgetDeletedTopics()
  }

  onUnloaded(): void {}

  /** Creates the state of a partition, or resets it to `startOffset`. */
  initialize(key: SharePartitionKey, { stateEpoch, startOffset }: Pick<ShareStateWrite, 'stateEpoch' | 'startOffset'>) {
    const before = this.states.get(coordinatorKey(key))
    const problem =
      this.#negativeEpoch('state', stateEpoch) ?? this.#topicProblem(key) ?? stateEpochProblem(before, stateEpoch)
    if (problem !== undefined) return unchanged(problem)
    // A former group coordinator can repeat its creation of the state after members have begun to consume.
    const isRepeated = before?.stateEpoch === stateEpoch
    // A group coordinator of Kafka 4.3 also resets offsets without a new epoch.
    if (isRepeated && (startOffset === UNSET || this.#image().hasKafka44Rules)) return unchanged(SUCCESS)

    const now = this.#environment.now()
    const value = ShareSnapshotValue.create({
      snapshotEpoch: before === undefined ? 0 : before.snapshotEpoch + 1,
      stateEpoch,
      leaderEpoch: before?.leaderEpoch ?? 0,
      startOffset,
      deliveryCompleteCount: startOffset === UNSET ? UNSET : 0,
      createTimestamp: now,
      writeTimestamp: now
    })
    return { records: [{ kind: 'snapshot', key, value }], response: SUCCESS } satisfies Result<ShareStateOutcome>
  }

  /** Stores the epoch of a new leader, so that the previous leader can no longer write. */
  read(key: SharePartitionKey, leaderEpoch: number): Result<ShareStateRead> {
    const state = this.states.get(coordinatorKey(key))
    const problem =
      this.#negativeEpoch('leader', leaderEpoch) ??
      unreadProblem(state) ??
      leaderEpochProblem(state, leaderEpoch) ??
      this.#topicProblem(key)
    if (problem !== undefined || state === undefined) return unchanged({ ...(problem ?? SUCCESS), state: undefined })
    const response = { ...SUCCESS, state }
    if (leaderEpoch === UNSET || leaderEpoch === state.leaderEpoch) return unchanged(response)
    const { stateEpoch, startOffset, deliveryCompleteCount } = state
    return {
      records: [this.#change(state, { stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, batches: [] })],
      response
    }
  }

  readSummary(key: SharePartitionKey): ShareStateRead {
    const problem = this.#topicProblem(key)
    return problem === undefined
      ? { ...SUCCESS, state: this.states.get(coordinatorKey(key)) }
      : { ...problem, state: undefined }
  }

  write(key: SharePartitionKey, change: ShareStateWrite): Result<ShareStateOutcome> {
    const state = this.states.get(coordinatorKey(key))
    const problem =
      this.#negativeEpoch('leader', change.leaderEpoch) ??
      this.#negativeEpoch('state', change.stateEpoch) ??
      unreadProblem(state) ??
      leaderEpochProblem(state, change.leaderEpoch) ??
      stateEpochProblem(state, change.stateEpoch) ??
      this.#topicProblem(key)
    if (problem !== undefined || state === undefined) return unchanged(problem ?? SUCCESS)
    return { records: [this.#change(state, change)], response: SUCCESS }
  }

  delete(key: SharePartitionKey): Result<ShareStateOutcome> {
    const problem = this.#topicProblem(key)
    if (problem !== undefined || !this.states.has(coordinatorKey(key))) return unchanged(problem ?? SUCCESS)
    return { records: [{ kind: 'snapshot', key, value: null }], response: SUCCESS }
  }

  /** Fences earlier leaders, stores the window of `change` if it has one, and returns the stored state. */
  exchangeRate(key: SharePartitionKey, change: RateState): Result<RateOutcome> {
    const stored = this.#rates.get(coordinatorKey(key))?.value
    const problem = leaderEpochProblem(stored, change.leaderEpoch) ?? this.#topicProblem(key)
    if (problem !== undefined) return unchanged(problem)

    const isNewer = stored === undefined || change.leaderEpoch > stored.leaderEpoch || change.revision > stored.revision
    if (!isNewer) return unchanged({ ...SUCCESS, rate: stored })

    const value = { ...change, window: change.window ?? stored?.window ?? null }
    return { records: [{ kind: 'rate', key, value }], response: { ...SUCCESS, rate: value } }
  }

  #change(state: ShareState, change: ShareStateWrite): ShareStateRecord {
    const { key, snapshotEpoch } = state
    const leaderEpoch = change.leaderEpoch === UNSET ? state.leaderEpoch : change.leaderEpoch
    // Writes can arrive out of order, and the batches before the newer start offset have already been dropped.
    const startOffset = Math.max(state.startOffset, change.startOffset)
    const current = [state, change].filter((each) => each.startOffset === startOffset)
    const deliveryCompleteCount = Math.max(...current.map((each) => each.deliveryCompleteCount))
    if (state.updatesSinceSnapshot < this.#config.updatesPerSnapshot) {
      const stateBatches = [...combineBatches([], change.batches, startOffset)]
      const value = ShareUpdateValue.create({
        snapshotEpoch,
        leaderEpoch,
        startOffset,
        deliveryCompleteCount,
        stateBatches
      })
      return { kind: 'update', key, value }
    }
    const batches = combineBatches(state.batches, change.batches, startOffset)
    return this.#snapshot({ ...state, leaderEpoch, deliveryCompleteCount, startOffset, batches })
  }

  #snapshot(state: ShareState, createdMs = this.#environment.now()): ShareStateRecord {
    const { key, stateEpoch, leaderEpoch, startOffset, deliveryCompleteCount, batches } = state
    const value = ShareSnapshotValue.create({
      snapshotEpoch: state.snapshotEpoch + 1,
      stateEpoch,
      leaderEpoch,
      startOffset,
      deliveryCompleteCount,
      createTimestamp: createdMs,
      writeTimestamp: this.#environment.now(),
      stateBatches: [...batches]
    })
    return { kind: 'snapshot', key, value }
  }

  /** Rejects negative epochs, as Kafka 4.4 does. In Kafka 4.3 the epoch -1 bypasses fencing. */
  #negativeEpoch(kind: 'leader' | 'state', epoch: number): ShareStateOutcome | undefined {
    if (epoch >= 0 || !this.#image().hasKafka44Rules) return undefined
    return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: `The ${kind} epoch ${epoch} is negative.` }
  }

  #topicProblem({ topicId, partition }: SharePartitionKey): ShareStateOutcome | undefined {
    if (partition < 0)
      return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'The partition id cannot be a negative number.' }
    if (this.#image().topicById(topicId)?.partitions.get(partition) !== undefined) return undefined
    return {
      errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      errorMessage: 'This server does not host this topic-partition.'
    }
  }

  #forgetDeletedTopics(): void {
    this.#environment.timers.schedule('deleted topics', 0, () => {
      const image = this.#image()
      const records: ShareStateRecord[] = []
      for (const { key } of this.states.values()) {
        if (image.topicById(key.topicId) === undefined) records.push({ kind: 'snapshot', key, value: null })
      }
      for (const { key } of this.#rates.values()) {
        if (image.topicById(key.topicId) === undefined) records.push({ kind: 'rate', key, value: null })
      }
      this.#needsCleanup = records.length > 0
      return { records, response: undefined, isSplittable: true }
    })
  }

  // ---- snapshots and deletion of old records

  #every(name: string, intervalMs: number, step: () => Result<void>): void {
    this.#environment.timers.schedule(name, intervalMs, () => {
      this.#every(name, intervalMs, step)
      return step()
    })
  }

  #snapshotCold(): Result<void> {
    const before = this.#environment.now() - this.#config.coldSnapshotIntervalMs
    const states = [...this.states.values()]
    // No state has changed since it was rewritten, so new snapshots could not free any earlier records.
    if (states.every((state) => state.createdMs !== state.writtenMs && state.updatesSinceSnapshot === 0)) return DONE
    const records = states
      .filter(({ writtenMs }) => writtenMs <= before)
      .map((state) => this.#snapshot(state, state.createdMs))
    return { records, response: undefined, isSplittable: true }
  }

  #prune(): Result<void> {
    let oldest = this.states.size === 0 ? this.#lastDeletion.get() : Number.POSITIVE_INFINITY
    for (const { snapshotOffset } of this.states.values()) oldest = Math.min(oldest, snapshotOffset)
    if (oldest <= 0) return DONE

    // The newest snapshots could be lost until they are committed, so old records are deleted only after that.
    const onAppended = (errorCode: number): void => {
      if (errorCode === ErrorCode.NONE) this.#deleteBefore(this.#environment.partition, oldest)
    }
    const records = [...this.#rates.values()]
      .filter(({ offset }) => offset < oldest)
      .map(({ key, value }): ShareStateRecord => ({ kind: 'rate', key, value }))
    return { records, response: undefined, isSplittable: true, onAppended }
  }
}

const DONE: Result<void> = { records: NO_RECORDS, response: undefined }

function unchanged<Response>(response: Response): Result<Response> {
  return { records: NO_RECORDS, response }
}

function toShareState(key: SharePartitionKey, value: ShareSnapshotValue, offset: number): ShareState {
  return {
    key,
    snapshotEpoch: value.snapshotEpoch,
    stateEpoch: value.stateEpoch,
    leaderEpoch: value.leaderEpoch,
    startOffset: value.startOffset,
    deliveryCompleteCount: value.deliveryCompleteCount,
    batches: value.stateBatches,
    createdMs: value.createTimestamp,
    writtenMs: value.writeTimestamp,
    updatesSinceSnapshot: 0,
    snapshotOffset: offset
  }
}

function updated(state: ShareState, value: ShareUpdateValue): ShareState {
  const startOffset = value.startOffset === UNSET ? state.startOffset : value.startOffset
  return {
    ...state,
    startOffset,
    leaderEpoch: value.leaderEpoch === UNSET ? state.leaderEpoch : value.leaderEpoch,
    deliveryCompleteCount: value.deliveryCompleteCount,
    batches: combineBatches(state.batches, value.stateBatches, startOffset),
    updatesSinceSnapshot: state.updatesSinceSnapshot + 1
  }
}

function unreadProblem(state: ShareState | undefined): ShareStateOutcome | undefined {
  if (state !== undefined) return undefined
  return { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: 'The group has not initialized the share partition.' }
}

function leaderEpochProblem(
  state: { readonly leaderEpoch: number } | undefined,
  leaderEpoch: number
): ShareStateOutcome | undefined {
  if (state === undefined || leaderEpoch === UNSET || leaderEpoch >= state.leaderEpoch) return undefined
  const errorMessage = `The leader epoch ${leaderEpoch} is older than ${state.leaderEpoch}.`
  return { errorCode: ErrorCode.FENCED_LEADER_EPOCH, errorMessage }
}

function stateEpochProblem(state: ShareState | undefined, stateEpoch: number): ShareStateOutcome | undefined {
  if (state === undefined || stateEpoch === UNSET || stateEpoch >= state.stateEpoch) return undefined
  const errorMessage = `The state epoch ${stateEpoch} is older than ${state.stateEpoch}.`
  return { errorCode: ErrorCode.FENCED_STATE_EPOCH, errorMessage }
}
