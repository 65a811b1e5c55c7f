// The protocol of streams groups (KIP-1071): the coordinator assigns tasks, and the consumer reads their partitions.
// Heartbeats run in the background; tasks change only inside poll.

import {
  ErrorCode,
  type Input,
  reconnectTimeoutFields,
  StreamsGroupHeartbeatRequest,
  StreamsGroupHeartbeatResponse
} from '@odradek/protocol'
import { KafkaError } from '../../errors.ts'
import type { BackgroundHeartbeat } from '../../group/background-heartbeat.ts'
import type { Waiter } from '../../health/waits.ts'
import type { CallOptions, TopicPartition } from '../../types.ts'
import { AssignedMembership, type AssignedMembershipOptions, type ResolvedTarget } from './assigned-membership.ts'

import type { StreamsApplication, StreamsTaskIds, StreamsTasks } from './streams-group.ts'
import { StreamsMember } from './streams-member.ts'

export interface StreamsMembershipOptions extends AssignedMembershipOptions {
  readonly application: StreamsApplication
}

const LEAVE_EPOCH = -1
/**
 * The heartbeat interval while the group cannot assign tasks yet: its topics are being created, or more members are
 * expected.
 */
const WAITING_INTERVAL_MS = 300
/** The number of heartbeats that fit into a reconnect timeout. */
const RECONNECT_HEARTBEATS = 5
const METADATA_PAUSE_MS = 100
/** The status of a heartbeat response. */
const MISSING_INTERNAL_TOPICS = 3

export class StreamsMembership extends AssignedMembership<StreamsTasks, StreamsGroupHeartbeatResponse> {
  protected readonly member = new StreamsMember()
  protected readonly groupsName = 'streams groups (Kafka 4.2, streams.version=1)'
  readonly #options: StreamsMembershipOptions
  readonly #internalTopicsWaiter: Waiter
  #endpointEpoch = -1

  constructor(options: StreamsMembershipOptions) {
    super(options, null, StreamsGroupHeartbeatResponse)
    this.#options = options
    this.#internalTopicsWaiter = options.cluster.work.waiter({
      kind: 'internal topics',
      message: `The group ${options.groupId} waits for the brokers to create its internal topics`,
      isOver: () => !this.beats.isActive
    })
  }

  subscribe(): void {
    // The topology determines the topics.
  }

  /**
   * A task has one partition of each topic of its subtopology that has enough partitions. Undefined while the metadata
   * lacks a topic, or all partitions of a task.
   */
  protected async resolvePartitions({ active: tasks }: StreamsTasks): Promise<ResolvedTarget | undefined> {
    const { cluster, application, host } = this.#options
    const sources = new Map(
      application.topology.subtopologies.map(({ subtopologyId, sourceTopics, repartitionSourceTopics }) => [
        subtopologyId,
        [...sourceTopics, ...repartitionSourceTopics.map(({ name }) => name)]
      ])
    )
    const unknown = tasks.find(({ subtopologyId, partitions }) => partitions.length > 0 && !sources.has(subtopologyId))
    if (unknown !== undefined) {
      const message = `The group has assigned a task of subtopology ${unknown.subtopologyId}, which this application does not have. Check the group's assignor, and that all instances run the same topology`
      this.fail(
        new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { code: 'PROTOCOL_VIOLATION', message, retriable: false })
      )
      return undefined
    }

    const read = tasks.map(({ subtopologyId, partitions }) => ({
      topics: sources.get(subtopologyId) ?? [],
      partitions
    }))
    const names = [...new Set(read.flatMap(({ topics }) => topics))]
    const partitionCount = (topic: string): number => cluster.current.topics.get(topic)?.partitions.length ?? 0
    const lacks = (partitions: readonly number[]) => (topic: string) =>
      partitions.some((each) => each >= partitionCount(topic))

    // The cached metadata may be from before a topic grew.
    if (read.some(({ topics, partitions }) => topics.some(lacks(partitions)))) {
      const bounds = { signal: this.beats.signal, timeoutMs: cluster.requestTimeoutMs, refresh: true }
      await cluster.metadata(names, bounds).catch(() => {})
      const hasEmptyTask = read.some(({ topics, partitions }) => topics.length > 0 && topics.every(lacks(partitions)))
      if (hasEmptyTask || names.some((name) => partitionCount(name) === 0)) {
        cluster.world.timers.schedule(METADATA_PAUSE_MS, () => host.wake())
        return undefined
      }
    }
    const resolved = read.flatMap(({ topics, partitions }) =>
      topics.flatMap((topic) =>
        partitions.filter((each) => each < partitionCount(topic)).map((partition) => ({ topic, partition }))
      )
    )
    return { partitions: resolved, isComplete: true }
  }

  protected override onAssigning(target: StreamsTasks): void {
    this.#options.application.onTasks(target)
  }

  protected own(target: StreamsTasks): void {
    this.member.own(target)
  }

  protected override explain(error: KafkaError): KafkaError {
    return this.#options.application.explain(error)
  }

  protected override afterResponse(response: StreamsGroupHeartbeatResponse, intervalMs: number): number {
    const problem = this.#options.application.onStatus(response.status ?? [], intervalMs)
    if (problem !== undefined) this.fail(problem)
    this.#readServed(response)

    const missing = response.status?.find(({ statusCode }) => statusCode === MISSING_INTERNAL_TOPICS)
    if (missing === undefined) this.#internalTopicsWaiter.end()
    else
      this.#internalTopicsWaiter.report(
        new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, { message: missing.statusDetail })
      )
    return this.member.isReady ? this.#limit(intervalMs) : Math.min(WAITING_INTERVAL_MS, intervalMs)
  }

  #limit(intervalMs: number): number {
    const { reconnectTimeoutMs = Number.POSITIVE_INFINITY } = this.#options.application
    return Math.min(intervalMs, reconnectTimeoutMs / RECONNECT_HEARTBEATS)
  }

  #readServed({ endpointInformationEpoch, partitionsByUserEndpoint }: StreamsGroupHeartbeatResponse): void {
    this.#endpointEpoch = endpointInformationEpoch
    if (partitionsByUserEndpoint === null) return
    const listed = (
      topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
    ): TopicPartition[] =>
      topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
    this.#options.application.onServed(
      partitionsByUserEndpoint.map(({ userEndpoint: { host, port }, activePartitions, standbyPartitions }) => ({
        endpoint: { host, port },
        active: listed(activePartitions),
        standby: listed(standbyPartitions)
      }))
    )
  }

  protected send(signal: AbortSignal, onSend: () => void): Promise<StreamsGroupHeartbeatResponse> {
    const { cluster, groupId, rackId, maxPollIntervalMs, application } = this.#options
    const { memberEpoch, isJoining, owned } = this.member.next()
    const { processId, topology, endpoint, clientTags, wantsShutdown } = application
    const introduction: Input<StreamsGroupHeartbeatRequest> = {
      topology,
      processId,
      rebalanceTimeoutMs: maxPollIntervalMs,
      rackId: rackId === '' ? null : rackId,
      userEndpoint: endpoint ?? null,
      clientTags: Object.entries(clientTags).map(([key, value]) => ({ key, value }))
    }
    const body: Input<StreamsGroupHeartbeatRequest> = {
      groupId,
      memberId: this.memberId,
      memberEpoch,
      endpointInformationEpoch: this.#endpointEpoch,
      ...(isJoining ? introduction : {}),
      ...(owned === null ? {} : namedTasks(owned)),
      shutdownApplication: wantsShutdown,
      unknownTaggedFields: reconnectTimeoutFields(application.reconnectTimeoutMs)
    }
    const takeBody = () => {
      onSend()
      return body
    }
    return cluster.attempt(this.coordinator, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, takeBody, {
      signal
    })
  }

  protected updateBackgroundHeartbeat(
    backgroundHeartbeat: BackgroundHeartbeat<StreamsGroupHeartbeatResponse>,
    intervalMs: number
  ): void {
    const body = {
      groupId: this.#options.groupId,
      memberId: this.memberId,
      memberEpoch: this.member.memberEpoch,
      endpointInformationEpoch: this.#endpointEpoch,
      ...namedTasks(this.member.owned),
      unknownTaggedFields: reconnectTimeoutFields(this.#options.application.reconnectTimeoutMs)
    }
    backgroundHeartbeat.update(StreamsGroupHeartbeatRequest, body, this.#limit(intervalMs))
  }

  protected async sendLeave(options: CallOptions): Promise<void> {
    const { cluster, groupId, application } = this.#options
    const body = {
      groupId,
      memberId: this.memberId,
      memberEpoch: LEAVE_EPOCH,
      shutdownApplication: application.wantsShutdown
    }
    await cluster.call(this.coordinator, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, body, options)
  }
}

function namedTasks({ active, standby, warmup }: StreamsTasks): Input<StreamsGroupHeartbeatRequest> {
  const copied = (tasks: StreamsTaskIds) =>
    tasks.map(({ subtopologyId, partitions }) => ({ subtopologyId, partitions: [...partitions] }))
  return { activeTasks: copied(active), standbyTasks: copied(standby), warmupTasks: copied(warmup) }
}
