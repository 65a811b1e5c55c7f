// The requests for share groups in a node's group coordinator. Requests that change the offsets of a group write a
// record before and after the request to the share coordinator, so that the request is repeated if the node fails in
// between.

import type { Uuid } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import {
  type AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
  type DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
  DescribeShareGroupOffsetsResponse,
  ErrorCode,
  type Input,
  type messages,
  type ShareGroupHeartbeatRequest,
  type ShareGroupHeartbeatResponse
} from '@odradek/protocol'
import type { Scheduler } from '@odradek/world'
import type { Partitions } from '../consumer/member.ts'
import type { GroupRequestContext } from '../group/context.ts'
import type { GroupShard } from '../group/group-shard.ts'
import type { GroupRecord } from '../group/records.ts'
import { clientError, type GroupResult } from '../group/result.ts'
import type { CoordinatorRuntime } from '../runtime/runtime.ts'
import type { SharePartitionKey } from '../share-state/records.ts'
import type { ShareStateStore } from '../share-state/share-coordinator.ts'
import type { ShareStateRead } from '../share-state/share-state-shard.ts'
import { type DescribedShareGroup, describeShareGroup, shareGroupError } from './describe.ts'
import { refusedShare, shareGroupHeartbeat } from './heartbeat.ts'
import { forEachPartition, recordInitialized, SLICE_PARTITIONS } from './initialize.ts'
import { type CountLag, decideLag } from './lag.ts'
import { beginAlter, beginDeletion, beginGroupDeletion, deletionRefused, recordDeleted } from './offsets.ts'

type OffsetsRequest = messages.DescribeShareGroupOffsetsRequestGroup
type AskedTopic = { readonly topicName: string; readonly partitions: readonly number[] }
type DescribedOffsets = messages.DescribeShareGroupOffsetsResponseGroup
type DescribedPartition = Input<messages.DescribeShareGroupOffsetsResponsePartition>

/** Returns the end offset of the readable records of a partition, which another node may lead. */
export type EndOffset = (
  topic: string,
  partition: number
) => Promise<{ readonly errorCode: number; readonly offset: number }>

interface ShareGroupsOptions {
  readonly runtime: CoordinatorRuntime<GroupShard, GroupRecord>
  readonly scheduler: Scheduler
  readonly partitionFor: (groupId: string) => number
  readonly image: () => MetadataImage
  readonly store: ShareStateStore
  readonly endOffset: EndOffset
  readonly countLag?: CountLag | undefined
}

const UNKNOWN_OFFSET = -1

export class ShareGroups {
  readonly #options: ShareGroupsOptions

  constructor(options: ShareGroupsOptions) {
    this.#options = options
  }

  heartbeat(
    context: GroupRequestContext,
    request: ShareGroupHeartbeatRequest
  ): ShareGroupHeartbeatResponse | Promise<ShareGroupHeartbeatResponse> {
    return this.#write(
      'ShareGroupHeartbeat',
      request.groupId,
      (shard) => shareGroupHeartbeat(shard.state.actingFor(context), context, request),
      (errorCode) => refusedShare({ errorCode, errorMessage: null })
    )
  }

  describe(groupIds: readonly string[]): DescribedShareGroup[] {
    const { runtime, partitionFor } = this.#options
    return groupIds.map((groupId) =>
      runtime.read(
        partitionFor(groupId),
        ({ state }, committedOffset) => describeShareGroup(state, groupId, committedOffset),
        (errorCode) => shareGroupError(groupId, clientError(errorCode), null)
      )
    )
  }

  /** Null topics means all topics for which the group has a state. */
  async describeOffsets({ groupId, topics }: OffsetsRequest): Promise<DescribedOffsets> {
    const { runtime, partitionFor } = this.#options
    const image = this.#options.image()
    let asked: readonly AskedTopic[] | null = topics
    if (asked === null) {
      const initialized = runtime.read<Partitions | number>(
        partitionFor(groupId),
        ({ state }, committedOffset) => {
          const group = state.groups.get(groupId, committedOffset)
          return group?.type === 'share' ? group.sharedAt(committedOffset).initialized : new Map()
        },
        clientError
      )
      if (typeof initialized === 'number') return described({ groupId, errorCode: initialized })
      asked = Array.from(initialized, ([id, partitions]) => ({
        topicName: image.topicById(id)?.name ?? '',
        partitions: [...partitions]
      })).filter(({ topicName }) => topicName !== '')
    }

    // Each turn of the event loop starts a limited number of reads. They overlap, so that the retries for an unavailable
    // coordinator do not add up.
    let [count, turn] = [0, Promise.resolve()]
    const responses = asked.map((topic) => {
      if (count >= SLICE_PARTITIONS) [count, turn] = [0, turn.then(this.#nextTurn)]
      count += topic.partitions.length
      return turn.then(() => this.#describeTopic(groupId, image, topic))
    })
    return { ...described({ groupId }), topics: await Promise.all(responses) }
  }

  async #describeTopic(groupId: string, image: MetadataImage, { topicName, partitions }: AskedTopic) {
    const complete = (topic: Input<DescribedOffsets['topics'][number]>) => described({ topics: [topic] }).topics[0]
    const topic = image.topic(topicName)
    const unknown = (partitionIndex: number): DescribedPartition => ({ partitionIndex, startOffset: UNKNOWN_OFFSET })
    if (topic === undefined) return complete({ topicName, partitions: partitions.map(unknown) })

    const describe = async (key: SharePartitionKey): Promise<DescribedPartition> => {
      const read = await this.#options.store.readSummary(key)
      return this.#describePartition({ groupId, topic: topicName, partition: key.partition }, read)
    }
    const wanted = new Map([[topic.id, new Set(partitions)]])
    const results = await forEachPartition(groupId, wanted, describe, this.#nextTurn)
    return complete({ topicName, topicId: topic.id, partitions: results.map(({ outcome }) => outcome) })
  }

  readonly #nextTurn = (): Promise<void> => this.#options.scheduler.turn('share group offsets')

  async #describePartition(key: Parameters<CountLag>[0], read: ShareStateRead): Promise<DescribedPartition> {
    const { topic, partition: partitionIndex } = key
    const { state } = read
    if (read.errorCode !== ErrorCode.NONE && read.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      return { partitionIndex, startOffset: UNKNOWN_OFFSET, errorCode: read.errorCode, errorMessage: read.errorMessage }
    if (state === undefined) return { partitionIndex, startOffset: UNKNOWN_OFFSET }
    const { startOffset, leaderEpoch, deliveryCompleteCount } = state
    const counted = (await this.#options.countLag?.(key)) ?? 'uncounted'
    const needsEnd = typeof counted !== 'number' && startOffset !== UNKNOWN_OFFSET && deliveryCompleteCount >= 0
    const end = needsEnd ? await this.#options.endOffset(topic, partitionIndex) : undefined
    if (end !== undefined && end.errorCode !== ErrorCode.NONE) return { partitionIndex, errorCode: end.errorCode }

    const lag = decideLag({ counted, startOffset, deliveryCompleteCount, endOffset: end?.offset ?? UNKNOWN_OFFSET })
    return { partitionIndex, startOffset, leaderEpoch, lag }
  }

  async alterOffsets(
    request: AlterShareGroupOffsetsRequest,
    context: Pick<GroupRequestContext, 'owner'> = {}
  ): Promise<AlterShareGroupOffsetsResponse> {
    const { groupId } = request
    if (groupId === '') return AlterShareGroupOffsetsResponse.create({ errorCode: ErrorCode.INVALID_GROUP_ID })
    const begun = await this.#write(
      'AlterShareGroupOffsets',
      groupId,
      (shard) => beginAlter(shard.state.actingFor(context), request),
      (errorCode) => ({
        response: AlterShareGroupOffsetsResponse.create({ errorCode }),
        stateEpoch: 0,
        offsets: new Map()
      })
    )
    const { response, stateEpoch, offsets } = begun
    if (offsets.size === 0) return response
    const partitions = new Map(Array.from(offsets, ([id, of]): [Uuid, Set<number>] => [id, new Set(of.keys())]))
    const results = await forEachPartition(groupId, partitions, (key) =>
      this.#options.store.initialize(key, {
        stateEpoch,
        startOffset: offsets.get(key.topicId)?.get(key.partition) ?? UNKNOWN_OFFSET
      })
    )
    const done = results.filter(({ outcome }) => outcome.errorCode === ErrorCode.NONE).map(({ key }) => key)
    const errorCode = await this.#write<number>(
      'AlterShareGroupOffsets',
      groupId,
      ({ state }) => ({ ...recordInitialized(state, groupId, done), response: ErrorCode.NONE }),
      (code) => code
    )
    // Without this record the next member would create the state again, and the offsets would be lost.
    if (errorCode !== ErrorCode.NONE) return AlterShareGroupOffsetsResponse.create({ errorCode })
    const failed = results.filter(({ outcome }) => outcome.errorCode !== ErrorCode.NONE)
    const failures = new Map(failed.map(({ key, outcome }) => [`${key.topicId}${key.partition}`, outcome]))
    for (const { topicId, partitions } of failures.size === 0 ? [] : response.responses) {
      for (const partition of partitions)
        Object.assign(partition, failures.get(`${topicId}${partition.partitionIndex}`))
    }
    return response
  }

  async deleteOffsets(request: DeleteShareGroupOffsetsRequest): Promise<DeleteShareGroupOffsetsResponse> {
    const { groupId } = request
    if (groupId === '') return deletionRefused({ errorCode: ErrorCode.INVALID_GROUP_ID, errorMessage: null })
    const begun = await this.#write(
      'DeleteShareGroupOffsets',
      groupId,
      (shard) => beginDeletion(shard.state, request),
      (errorCode) => ({ refusal: { errorCode, errorMessage: '' }, responses: [], partitions: new Map() })
    )
    if (begun.refusal !== undefined) return deletionRefused(begun.refusal)
    const failed = await this.#deleteStates(groupId, begun.partitions)
    const deleted = new Set([...begun.partitions.keys()].filter((id) => !failed.has(id)))
    await this.#write('DeleteShareGroupOffsets', groupId, ({ state }) => recordDeleted(state, groupId, deleted), ignore)
    const responses = [...begun.responses]
    for (const topicId of begun.partitions.keys()) {
      const topicName = this.#options.image().topicById(topicId)?.name ?? ''
      responses.push({ topicId, topicName, errorCode: failed.get(topicId) ?? ErrorCode.NONE })
    }
    return DeleteShareGroupOffsetsResponse.create({ responses })
  }

  /** Deletes the share state of a group that is being deleted. Resolves to 0 or an error code. */
  async deleteProgress(groupId: string): Promise<number> {
    const partitions = await this.#write<Partitions | number>(
      'DeleteGroups',
      groupId,
      ({ state }) => beginGroupDeletion(state, groupId),
      (errorCode) => errorCode
    )
    if (typeof partitions === 'number') return partitions
    const [errorCode] = (await this.#deleteStates(groupId, partitions)).values()
    return errorCode ?? ErrorCode.NONE
  }

  /** Deletes the share state of the partitions, and returns the error codes by topic. */
  async #deleteStates(groupId: string, partitions: Partitions): Promise<ReadonlyMap<Uuid, number>> {
    const results = await forEachPartition(
      groupId,
      partitions,
      (key) => this.#options.store.delete(key),
      this.#nextTurn
    )
    const failed = results.filter(({ outcome }) => outcome.errorCode !== ErrorCode.NONE)
    return new Map(failed.map(({ key, outcome }) => [key.topicId, outcome.errorCode]))
  }

  #write<Response>(
    name: string,
    groupId: string,
    operation: (shard: GroupShard) => GroupResult<Response>,
    fail: (errorCode: number) => Response
  ): Response | Promise<Response> {
    const { runtime, partitionFor } = this.#options
    return runtime.write(name, partitionFor(groupId), operation, (errorCode) => fail(clientError(errorCode)))
  }
}

/** Ignores a failed write, because the next request detects and repeats a step that was not stored. */
const ignore = (): void => undefined

function described(group: Input<DescribedOffsets>): DescribedOffsets {
  return DescribeShareGroupOffsetsResponse.create({ groups: [group] }).groups[0]
}
