// The share coordinator of a node: the progress of share groups in their partitions, stored in `__share_group_state`.
// Partition leaders read and write this state, and the group coordinator creates and deletes it.
import { coordinatorPartition, SHARE_STATE_TOPIC } from '@odradek/base'
import type { MetadataDelta, MetadataImage } from '@odradek/metadata'
import { ErrorCode, type RateState } from '@odradek/protocol'
import { clientError } from '../group/result.ts'
import type { LoadError } from '../runtime/loader.ts'
import type { CoordinatorLog } from '../runtime/log.ts'
import type { RuntimeMetrics } from '../runtime/metrics.ts'
import { CoordinatorRuntime } from '../runtime/runtime.ts'
import type { CoordinatorResult, CoordinatorWorld } from '../runtime/shard.ts'
import type { ShareCoordinatorConfig } from './config.ts'
import { coordinatorKey, type SharePartitionKey, type ShareStateRecord, shareStateSerde } from './records.ts'
import {
  type RateOutcome,
  type ShareState,
  type ShareStateOutcome,
  type ShareStateRead,
  ShareStateShard,
  type ShareStateWrite
} from './share-state-shard.ts'

/** The state of share partitions, on this or another coordinator. */
export interface ShareStateStore {
  initialize(
    key: SharePartitionKey,
    start: Pick<ShareStateWrite, 'stateEpoch' | 'startOffset'>
  ): Promise<ShareStateOutcome>
  read(key: SharePartitionKey, leaderEpoch: number): Promise<ShareStateRead>
  readSummary(key: SharePartitionKey): Promise<ShareStateRead>
  write(key: SharePartitionKey, change: ShareStateWrite): Promise<ShareStateOutcome>
  delete(key: SharePartitionKey): Promise<ShareStateOutcome>
  /** Reads or writes the rate window of the queue whose group has this key. */
  exchangeRate(key: SharePartitionKey, change: RateState): Promise<RateOutcome>
}

/** Used when no share coordinator is available. */
export const NO_SHARE_STATE: ShareStateStore = {
  initialize: async () => failed(ErrorCode.COORDINATOR_NOT_AVAILABLE),
  read: async () => unread(ErrorCode.COORDINATOR_NOT_AVAILABLE),
  readSummary: async () => unread(ErrorCode.COORDINATOR_NOT_AVAILABLE),
  write: async () => failed(ErrorCode.COORDINATOR_NOT_AVAILABLE),
  delete: async () => failed(ErrorCode.COORDINATOR_NOT_AVAILABLE),
  exchangeRate: async () => failed(ErrorCode.COORDINATOR_NOT_AVAILABLE)
}

export interface ShareCoordinatorOptions {
  readonly world: CoordinatorWorld
  readonly config: ShareCoordinatorConfig
  readonly log: CoordinatorLog
  /**
   * The number of partitions of `__share_group_state`, or share.coordinator.state.topic.num.partitions before the topic
   * exists.
   */
  readonly partitions: () => number
  readonly image: () => MetadataImage
  /** Deletes the records of the partition before `offset`. */
  readonly deleteBefore: (partition: number, offset: number) => void
}

export class ShareCoordinator implements ShareStateStore {
  /** The number of writes that partition leaders have sent. */
  writeCount = 0
  readonly #partitions: () => number
  readonly #runtime: CoordinatorRuntime<ShareStateShard, ShareStateRecord>

  constructor(options: ShareCoordinatorOptions) {
    const { world, config, log } = options
    this.#partitions = options.partitions
    this.#runtime = new CoordinatorRuntime<ShareStateShard, ShareStateRecord>({
      world,
      topic: SHARE_STATE_TOPIC,
      log,
      serde: shareStateSerde,
      config: config.runtime,
      createShard: (environment) => new ShareStateShard(environment, options)
    })
  }

  get runtimeMetrics(): Readonly<RuntimeMetrics> {
    return this.#runtime.metrics
  }

  /** The partition of `__share_group_state` whose leader stores the state. */
  partitionFor(key: SharePartitionKey | string): number {
    return coordinatorPartition(typeof key === 'string' ? key : coordinatorKey(key), this.#partitions())
  }

  /** All states that this node stores; undefined while a partition is loading, or if there are more than `countMax`. */
  states(countMax: number): readonly ShareState[] | undefined {
    const found: ShareState[] = []
    const collect = ({ states }: ShareStateShard): boolean => {
      if (found.length + states.size > countMax) return false
      for (const state of states.values()) found.push(state)
      return true
    }
    return this.#runtime.partitions().every((partition) => this.#runtime.read(partition, collect, () => false))
      ? found
      : undefined
  }

  onElection(partition: number, leaderEpoch: number, onLoaded?: (error?: LoadError) => void): void {
    this.#runtime.load(partition, leaderEpoch, onLoaded)
  }

  /** This node no longer leads the partition, as of `leaderEpoch`; without an epoch the partition was deleted. */
  onResignation(partition: number, leaderEpoch?: number): void {
    this.#runtime.unload(partition, leaderEpoch)
  }

  onMetadata(delta: MetadataDelta, image: MetadataImage): void {
    this.#runtime.onMetadata(delta, image)
  }

  close(): void {
    this.#runtime.close()
  }

  initialize(
    key: SharePartitionKey,
    start: Pick<ShareStateWrite, 'stateEpoch' | 'startOffset'>
  ): Promise<ShareStateOutcome> {
    return this.#write('InitializeShareGroupState', key, (shard) => shard.initialize(key, start), failed)
  }

  read(key: SharePartitionKey, leaderEpoch: number): Promise<ShareStateRead> {
    return this.#write('ReadShareGroupState', key, (shard) => shard.read(key, leaderEpoch), unread)
  }

  readSummary(key: SharePartitionKey): Promise<ShareStateRead> {
    return this.#write(
      'ReadShareGroupStateSummary',
      key,
      (shard) => ({ records: [], response: shard.readSummary(key) }),
      unread
    )
  }

  write(key: SharePartitionKey, change: ShareStateWrite): Promise<ShareStateOutcome> {
    this.writeCount++
    return this.#write('WriteShareGroupState', key, (shard) => shard.write(key, change), failed)
  }

  delete(key: SharePartitionKey): Promise<ShareStateOutcome> {
    return this.#write('DeleteShareGroupState', key, (shard) => shard.delete(key), failed)
  }

  exchangeRate(key: SharePartitionKey, change: RateState): Promise<RateOutcome> {
    this.writeCount++
    return this.#write<RateOutcome>('WriteShareGroupState', key, (shard) => shard.exchangeRate(key, change), failed)
  }

  async #write<Response>(
    name: string,
    key: SharePartitionKey,
    operation: (shard: ShareStateShard) => CoordinatorResult<Response, ShareStateRecord>,
    fail: (errorCode: number) => Response
  ): Promise<Response> {
    return this.#runtime.write(name, this.partitionFor(key), operation, (errorCode) => fail(clientError(errorCode)))
  }
}

function failed(errorCode: number): ShareStateOutcome {
  return { errorCode, errorMessage: null }
}

function unread(errorCode: number): ShareStateRead {
  return { errorCode, errorMessage: null, state: undefined }
}
