// Reads and writes the state of share partitions for this broker: sends requests to the local coordinator or to another
// broker, and repeats them while that coordinator moves or loads.

import type {
  RateOutcome,
  ShareCoordinator,
  SharePartitionKey,
  ShareStateOutcome,
  ShareStateRead,
  ShareStateStore,
  ShareStateWrite
} from '@odradek/coordinator'
import {
  DeleteShareGroupStateRequest,
  DeleteShareGroupStateResponse,
  ErrorCode,
  ExtensionTag,
  InitializeShareGroupStateRequest,
  InitializeShareGroupStateResponse,
  type Input,
  type MessageCodec,
  RateState,
  ReadShareGroupStateRequest,
  ReadShareGroupStateResponse,
  ReadShareGroupStateSummaryRequest,
  ReadShareGroupStateSummaryResponse,
  rateField,
  readExtension,
  WriteShareGroupStateRequest,
  WriteShareGroupStateResponse
} from '@odradek/protocol'
import { backoffMs, sleep } from '@odradek/world'
import type { Peers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { SHARE_STATE_TOPIC } from '../cluster/internal-topics.ts'
import type { TopicCreation } from '../cluster/topic-creation.ts'

interface ShareStateClientOptions {
  readonly cluster: ClusterView
  readonly topicCreation: Pick<TopicCreation, 'create'>
  readonly coordinator: ShareCoordinator
  readonly peers: Peers
}

const BACKOFF = { initialMs: 50, maxMs: 1_000 }
const ATTEMPTS_MAX = 10
const RETRIABLE: ReadonlySet<number> = new Set([
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
])

interface PartitionResult {
  readonly errorCode: number
  readonly errorMessage: string | null
}

interface StateResponse<Result extends PartitionResult> {
  readonly results: readonly { readonly partitions: readonly Result[] }[]
}

export class ShareStateClient implements ShareStateStore {
  readonly #cluster: ClusterView
  readonly #topicCreation: Pick<TopicCreation, 'create'>
  readonly #coordinator: ShareCoordinator
  readonly #peers: Peers

  constructor({ cluster, topicCreation, coordinator, peers }: ShareStateClientOptions) {
    this.#cluster = cluster
    this.#topicCreation = topicCreation
    this.#coordinator = coordinator
    this.#peers = peers
  }

  initialize(
    key: SharePartitionKey,
    start: Pick<ShareStateWrite, 'stateEpoch' | 'startOffset'>
  ): Promise<ShareStateOutcome> {
    return this.#ask<ShareStateOutcome>(
      key,
      () => this.#coordinator.initialize(key, start),
      (leader) => this.#send(leader, key, InitializeShareGroupStateRequest, InitializeShareGroupStateResponse, start)
    )
  }

  read(key: SharePartitionKey, leaderEpoch: number): Promise<ShareStateRead> {
    return this.#ask(
      key,
      () => this.#coordinator.read(key, leaderEpoch),
      async (leader) => {
        const result = await this.#send(leader, key, ReadShareGroupStateRequest, ReadShareGroupStateResponse, {
          leaderEpoch
        })
        return withState(
          key,
          result,
          'stateBatches' in result ? { ...result, leaderEpoch, batches: result.stateBatches } : undefined
        )
      }
    )
  }

  readSummary(key: SharePartitionKey): Promise<ShareStateRead> {
    return this.#ask(
      key,
      () => this.#coordinator.readSummary(key),
      async (leader) => {
        const result = await this.#send(
          leader,
          key,
          ReadShareGroupStateSummaryRequest,
          ReadShareGroupStateSummaryResponse,
          {
            leaderEpoch: -1
          }
        )
        return withState(key, result, 'startOffset' in result ? { ...result, batches: [] } : undefined)
      }
    )
  }

  write(key: SharePartitionKey, change: ShareStateWrite): Promise<ShareStateOutcome> {
    const { batches, ...fields } = change
    return this.#ask<ShareStateOutcome>(
      key,
      () => this.#coordinator.write(key, change),
      (leader) =>
        this.#send(leader, key, WriteShareGroupStateRequest, WriteShareGroupStateResponse, {
          ...fields,
          stateBatches: [...batches]
        })
    )
  }

  delete(key: SharePartitionKey): Promise<ShareStateOutcome> {
    return this.#ask<ShareStateOutcome>(
      key,
      () => this.#coordinator.delete(key),
      (leader) => this.#send(leader, key, DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, {})
    )
  }

  exchangeRate(key: SharePartitionKey, change: RateState): Promise<RateOutcome> {
    // With these fields, a coordinator that ignores the tag leaves the group's state as it is.
    const unset = { stateEpoch: -1, leaderEpoch: -1, startOffset: -1, deliveryCompleteCount: -1, stateBatches: [] }
    const fields = { ...unset, unknownTaggedFields: [rateField(change)] }
    return this.#ask<RateOutcome>(
      key,
      () => this.#coordinator.exchangeRate(key, change),
      async (leader) => {
        const result = await this.#send(leader, key, WriteShareGroupStateRequest, WriteShareGroupStateResponse, fields)
        const stored = 'partition' in result ? readExtension(result, ExtensionTag.QUEUE_RATE) : undefined
        return {
          errorCode: result.errorCode,
          errorMessage: result.errorMessage,
          rate: stored && RateState.decode(stored, 0)
        }
      }
    )
  }

  async #ask<Outcome extends ShareStateOutcome>(
    key: SharePartitionKey,
    here: () => Promise<Outcome>,
    there: (leader: number) => Promise<Outcome>
  ): Promise<Outcome> {
    const { world, nodeId } = this.#cluster
    for (let failures = 0; ; failures++) {
      if (this.#cluster.image.topic(SHARE_STATE_TOPIC) === undefined)
        await this.#topicCreation.create([SHARE_STATE_TOPIC])
      const leader = this.#cluster.image.partition(SHARE_STATE_TOPIC, this.#coordinator.partitionFor(key))?.leader ?? -1
      const outcome = await (leader === nodeId ? here() : there(leader))
      if (!RETRIABLE.has(outcome.errorCode) || failures + 1 >= ATTEMPTS_MAX) return outcome
      await sleep(world, backoffMs(BACKOFF, failures, world))
    }
  }

  /** The result for the single partition; COORDINATOR_NOT_AVAILABLE when the leader cannot be reached. */
  async #send<Q, Result extends PartitionResult>(
    leader: number,
    { groupId, topicId, partition }: SharePartitionKey,
    request: MessageCodec<Q>,
    response: MessageCodec<StateResponse<Result>>,
    fields: object
  ): Promise<Result | PartitionResult> {
    const unavailable = { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, errorMessage: null }
    const body = { groupId, topics: [{ topicId, partitions: [{ partition, ...fields }] }] } as Input<Q>
    try {
      const { results } = (await this.#peers.get(leader)?.request(request, response, body)) ?? { results: [] }
      return results.at(0)?.partitions.at(0) ?? unavailable
    } catch {
      return unavailable
    }
  }
}

type StateResult = Pick<
  NonNullable<ShareStateRead['state']>,
  'stateEpoch' | 'startOffset' | 'leaderEpoch' | 'batches'
> & {
  readonly deliveryCompleteCount?: number
}

/**
 * Builds the state from another broker's response. Fields that only the coordinator needs are not in it and get
 * placeholders.
 */
function withState(
  key: SharePartitionKey,
  { errorCode, errorMessage }: PartitionResult,
  reported: StateResult | undefined
): ShareStateRead {
  if (errorCode !== ErrorCode.NONE || reported === undefined) return { errorCode, errorMessage, state: undefined }
  const { stateEpoch, startOffset, leaderEpoch, batches, deliveryCompleteCount = -1 } = reported
  const unknown = { snapshotEpoch: 0, createdMs: 0, writtenMs: 0, updatesSinceSnapshot: 0, snapshotOffset: -1 }
  return {
    errorCode,
    errorMessage,
    state: { ...unknown, key, stateEpoch, startOffset, leaderEpoch, batches, deliveryCompleteCount }
  }
}
