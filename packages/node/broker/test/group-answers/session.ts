// The requests of one group to a broker of any kind. Each response becomes a line of a transcript, without the ids,
// times and wording that each broker has of its own.

import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'
import * as kafka from '@odradek/protocol'
import { ErrorCode, type Input } from '@odradek/protocol'
import { AcknowledgeType } from '../../src/share/shared-records.ts'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, fetchOne, produce } from '../support/test-broker.ts'

/** Partitions by the short name of their topic. */
export type Owned = Record<string, number[]>
type Listed = readonly { topicId: string; partitions: readonly number[] }[]
type Tasks = readonly { subtopologyId: string; partitions: readonly number[] }[]
type Beat<Request> = Input<Request> & { topics?: string[]; owned?: Owned }
type Join = Input<kafka.JoinGroupRequest> & { topics?: string[]; owned?: Owned; protocol?: string }

const WAIT_MS_MAX = 30_000
const GROUP_RESOURCE = 32
const nameOf = (errorCode: number): string => kafka.errorByCode(errorCode).name
const sorted = (partitions: readonly number[]): string => partitions.toSorted((a, b) => a - b).join('')
const tasksText = (tasks: Tasks | null): string =>
  tasks === null
    ? '-'
    : `[${tasks.map(({ subtopologyId, partitions }) => `${subtopologyId}_${sorted(partitions)}`).sort()}]`

function streamsDetails(member: kafka.StreamsGroupDescribeResponse['groups'][number]['members'][number]): string {
  const offsets = [member.taskOffsets, member.taskEndOffsets].map((list) =>
    list.map(({ subtopologyId, partition, offset }) => `${subtopologyId}_${partition}@${offset}`)
  )
  const endpoint = member.userEndpoint === null ? '' : ` on port ${member.userEndpoint.port}`
  return `${member.instanceId === null ? '' : ` as ${member.instanceId}`}${endpoint}${offsets.flat().length === 0 ? '' : ` offsets ${offsets.join(' of ')}`}`
}

export class GroupSession {
  readonly transcript: string[] = []
  readonly groupId: string
  readonly topicIds = new Map<string, string>()
  /** The last epoch or generation that each member was told. */
  readonly epochs = new Map<string, number>()
  /** The ids that the broker gave to classic members, by their names in the script. */
  readonly memberIds = new Map<string, string>()
  /** The next epoch of each member's share session. */
  readonly shareEpochs = new Map<string, number>()
  client: RawClient

  constructor(client: RawClient, groupId: string) {
    this.client = client
    this.groupId = groupId
  }

  note(label: string, errorCode: number, ...details: unknown[]): string {
    this.transcript.push(
      this.#short(`${label}: ${errorCode === ErrorCode.NONE ? ['ok', ...details].join(' ') : nameOf(errorCode)}`)
    )
    return this.transcript.at(-1) as string
  }

  #short(line: string): string {
    return [...this.memberIds]
      .reduce((text, [name, id]) => text.replaceAll(id, name), line)
      .replaceAll(`${this.groupId}-`, '')
  }

  /** Repeats a step until its line matches. The transcript keeps none of these lines. */
  async until(wanted: RegExp, step: () => Promise<string>): Promise<void> {
    const { length } = this.transcript
    const end = performance.now() + WAIT_MS_MAX
    let line = await step()
    for (; !wanted.test(line) && performance.now() < end; line = await step()) await delay(20)
    this.transcript.length = length
    assert.match(line, wanted, `${this.groupId} waited for ${wanted}, and got ${line}`)
  }

  /** Waits for the coordinator of the group. */
  async open(): Promise<void> {
    await this.until(/ok|GROUP_ID_NOT_FOUND/, async () => {
      await this.client.call(kafka.FindCoordinatorRequest, kafka.FindCoordinatorResponse, 4, {
        coordinatorKeys: [this.groupId]
      })
      return this.describeClassic()
    })
  }

  topicName = (name: string): string => `${this.groupId}-${name}`

  async topic(name: string, partitions: number): Promise<void> {
    this.topicIds.set(name, await createTopic(this.client, this.topicName(name), { partitions }))
    // Apache Kafka shows a change of settings only after its coordinator has seen the earlier metadata.
    await this.configure({ 'share.partition.max.record.locks': 1_000 + this.topicIds.size })
    this.transcript.pop()
  }

  async configure(settings: Record<string, string | number>): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({
      name,
      value: String(value),
      configOperation: 0
    }))
    const { responses } = await this.client.call(
      kafka.IncrementalAlterConfigsRequest,
      kafka.IncrementalAlterConfigsResponse,
      1,
      {
        resources: [{ resourceType: GROUP_RESOURCE, resourceName: this.groupId, configs }]
      }
    )
    const [{ errorCode, errorMessage }] = responses
    // The recorded messages are those of Kafka 4.3, which omit the values of the limits.
    const message = errorMessage?.replace(/ \((minimum|maximum) \d.*\)$/, '')
    this.note(`set ${configs.map(({ name, value }) => `${name}=${value}`)}${message ? ` (${message})` : ''}`, errorCode)
    const [{ name, value }] = configs
    if (errorCode === ErrorCode.NONE)
      await this.until(new RegExp(`=${value.trim()} from 8`, 'i'), () => this.settings(name))
  }

  async settings(...configurationKeys: string[]): Promise<string> {
    const { results } = await this.client.call(kafka.DescribeConfigsRequest, kafka.DescribeConfigsResponse, 4, {
      resources: [{ resourceType: GROUP_RESOURCE, resourceName: this.groupId, configurationKeys }]
    })
    const lines = results[0].configs.map(({ name, value, configSource }) => `${name}=${value} from ${configSource}`)
    return this.note('settings', results[0].errorCode, lines.sort())
  }

  #text(topics: Listed | undefined): string {
    const nameOfTopic = (topicId: string) => [...this.topicIds].find(([, id]) => id === topicId)?.[0]
    return topics === undefined
      ? '-'
      : `[${topics.map(({ topicId, partitions }) => `${nameOfTopic(topicId)}${sorted(partitions)}`).sort()}]`
  }

  #identity(name: string, memberEpoch = this.epochs.get(name) ?? 0) {
    return { groupId: this.groupId, memberId: this.memberIds.get(name) ?? name, memberEpoch }
  }

  #beaten(
    label: string,
    name: string,
    response: kafka.ShareGroupHeartbeatResponse | kafka.StreamsGroupHeartbeatResponse,
    rest: string
  ) {
    if (response.errorCode === ErrorCode.NONE) this.epochs.set(name, Math.max(response.memberEpoch, 0))
    return this.note(
      `${label} ${name}`,
      response.errorCode,
      `epoch ${response.memberEpoch} every ${response.heartbeatIntervalMs}`,
      rest
    )
  }

  /** A member that joins subscribes to the topic `a` unless the script names others. */
  async consumer(
    name: string,
    { topics, owned, ...fields }: Beat<kafka.ConsumerGroupHeartbeatRequest> = {}
  ): Promise<string> {
    const identity = this.#identity(name, fields.memberEpoch)
    const first = {
      rebalanceTimeoutMs: 300_000,
      topicPartitions: [],
      serverAssignor: 'range',
      subscribedTopicNames: [this.topicName('a')]
    }
    const response = await this.client.call(
      kafka.ConsumerGroupHeartbeatRequest,
      kafka.ConsumerGroupHeartbeatResponse,
      1,
      {
        ...identity,
        ...(identity.memberEpoch === 0 && first),
        ...(topics && { subscribedTopicNames: topics.map(this.topicName) }),
        ...(owned && {
          topicPartitions: Object.entries(owned).map(([of, partitions]) => ({
            topicId: this.topicIds.get(of),
            partitions
          }))
        }),
        ...fields
      }
    )
    return this.#beaten('consumer', name, response, this.#text(response.assignment?.topicPartitions))
  }

  async share(name: string, { topics, ...fields }: Beat<kafka.ShareGroupHeartbeatRequest> = {}): Promise<string> {
    const identity = this.#identity(name, fields.memberEpoch)
    const subscribedTopicNames = (topics ?? (identity.memberEpoch === 0 ? ['a'] : null))?.map(this.topicName) ?? null
    const body = { ...identity, subscribedTopicNames, ...fields }
    const response = await this.client.call(
      kafka.ShareGroupHeartbeatRequest,
      kafka.ShareGroupHeartbeatResponse,
      1,
      body
    )
    return this.#beaten('share', name, response, this.#text(response.assignment?.topicPartitions))
  }

  /** Writes one batch to the topic `b`. */
  async produce(count: number): Promise<void> {
    const batch = batchOf(...Array.from({ length: count }, () => 'value'))
    await this.until(/ok/, async () =>
      this.note('produce', (await produce(this.client, this.topicName('b'), batch)).errorCode)
    )
  }

  /**
   * Commits a record of the topic `b` and an offset of `a` in one transaction, to which the broker has to add the
   * partitions.
   */
  async transact(): Promise<void> {
    const { client, groupId } = this
    const producer = { transactionalId: groupId, producerId: -1, producerEpoch: -1 }
    await this.until(/ok/, async () => {
      await client.call(kafka.FindCoordinatorRequest, kafka.FindCoordinatorResponse, 4, {
        keyType: 1,
        coordinatorKeys: [groupId]
      })
      const body = { transactionalId: groupId, transactionTimeoutMs: 300_000 }
      const { errorCode, producerId, producerEpoch } = await client.call(
        kafka.InitProducerIdRequest,
        kafka.InitProducerIdResponse,
        5,
        body
      )
      Object.assign(producer, { producerId, producerEpoch })
      return this.note('begin', errorCode)
    })
    const batch = kafka.encodeBatch({
      ...producer,
      baseSequence: 0,
      isTransactional: true,
      records: [{ value: 'v' }],
      timestamp: Date.now()
    })
    await this.until(/ok/, async () =>
      this.note('produce', (await produce(client, this.topicName('b'), batch, producer)).errorCode)
    )
    const topics = [{ name: this.topicName('a'), partitions: [{ partitionIndex: 0, committedOffset: 7 }] }]
    await client.call(kafka.TxnOffsetCommitRequest, kafka.TxnOffsetCommitResponse, 5, { ...producer, groupId, topics })
    this.note(
      'end',
      (await client.call(kafka.EndTxnRequest, kafka.EndTxnResponse, 5, { ...producer, committed: true })).errorCode
    )
  }

  async stableOffset(): Promise<string> {
    const { errorCode, lastStableOffset } = await fetchOne(this.client, this.topicName('b'), 0)
    return this.note('stable offset', errorCode, lastStableOffset)
  }

  #shareRequest(
    memberId: string,
    acknowledgementBatches: { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[]
  ) {
    const shareSessionEpoch = this.shareEpochs.get(memberId) ?? 0
    this.shareEpochs.set(memberId, shareSessionEpoch + 1)
    const topics = [{ topicId: this.topicIds.get('b'), partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
    return { groupId: this.groupId, memberId, shareSessionEpoch, topics }
  }

  /** Acquires records of the topic `b`. Adjacent ranges are joined, because Apache Kafka cuts them elsewhere. */
  async acquire(name: string, fields: Input<kafka.ShareFetchRequest> = {}): Promise<string> {
    const body = {
      ...this.#shareRequest(name, []),
      maxWaitMs: WAIT_MS_MAX,
      minBytes: 1,
      maxRecords: 500,
      batchSize: 500,
      ...fields
    }
    const response = await this.client.call(kafka.ShareFetchRequest, kafka.ShareFetchResponse, 2, body)
    const { errorCode = response.errorCode, acquiredRecords = [] } = response.responses.at(0)?.partitions.at(0) ?? {}
    const ranges: typeof acquiredRecords = []
    for (const range of acquiredRecords) {
      const last = ranges.at(-1)
      if (last?.deliveryCount === range.deliveryCount && last.lastOffset + 1 === range.firstOffset)
        last.lastOffset = range.lastOffset
      else ranges.push(range)
    }
    const lines = ranges.map(
      ({ firstOffset, lastOffset, deliveryCount }) => `${firstOffset}-${lastOffset} #${deliveryCount}`
    )
    return this.note(`acquire ${name}`, errorCode, `[${lines}] for ${response.acquisitionLockTimeoutMs}`)
  }

  async acknowledge(
    name: string,
    type: keyof typeof AcknowledgeType,
    [firstOffset, lastOffset]: [number, number]
  ): Promise<string> {
    const body = {
      ...this.#shareRequest(name, [{ firstOffset, lastOffset, acknowledgeTypes: [AcknowledgeType[type]] }]),
      isRenewAck: type === 'RENEW'
    }
    const response = await this.client.call(kafka.ShareAcknowledgeRequest, kafka.ShareAcknowledgeResponse, 2, body)
    return this.note(
      `${type} ${name} ${firstOffset}-${lastOffset}`,
      response.errorCode || response.responses[0].partitions[0].errorCode
    )
  }

  /** Ends the share session of a member, which then leaves the group. */
  async endSharing(name: string): Promise<void> {
    const body = { groupId: this.groupId, memberId: name, shareSessionEpoch: -1 }
    this.note(
      `close ${name}`,
      (await this.client.call(kafka.ShareAcknowledgeRequest, kafka.ShareAcknowledgeResponse, 2, body)).errorCode
    )
    this.shareEpochs.delete(name)
    await this.share(name, { memberEpoch: -1 })
    this.transcript.pop()
  }

  async resetShare(startOffset: number, topic = 'b', partitionIndex = 0): Promise<string> {
    const body = {
      groupId: this.groupId,
      topics: [{ topicName: this.topicName(topic), partitions: [{ partitionIndex, startOffset }] }]
    }
    const response = await this.client.call(
      kafka.AlterShareGroupOffsetsRequest,
      kafka.AlterShareGroupOffsetsResponse,
      0,
      body
    )
    return this.note(`reset to ${startOffset}`, response.errorCode || response.responses[0].partitions[0].errorCode)
  }

  async deleteShareOffsets(): Promise<string> {
    const body = { groupId: this.groupId, topics: [{ topicName: this.topicName('b') }] }
    const response = await this.client.call(
      kafka.DeleteShareGroupOffsetsRequest,
      kafka.DeleteShareGroupOffsetsResponse,
      0,
      body
    )
    return this.note('delete share offsets', response.errorCode || response.responses[0].errorCode)
  }

  async shareOffsets(topic = 'b', partition = 0): Promise<string> {
    const body = {
      groups: [{ groupId: this.groupId, topics: [{ topicName: this.topicName(topic), partitions: [partition] }] }]
    }
    const response = await this.client.call(
      kafka.DescribeShareGroupOffsetsRequest,
      kafka.DescribeShareGroupOffsetsResponse,
      1,
      body
    )
    const [{ errorCode, startOffset, lag }] = response.groups[0].topics[0].partitions
    return this.note('share offsets', errorCode, `start ${startOffset} lag ${lag}`)
  }

  /** Joins a share group that reads the topic `b` from its start. */
  async beginSharing(settings: Record<string, string | number> = {}): Promise<void> {
    await this.configure({ 'share.auto.offset.reset': 'earliest', ...settings })
    await this.until(/b0/, () => this.share('m1', { topics: ['b'] }))
  }

  /** The topology reads the topic `a`; `owned` has the kinds of tasks in place of topics. */
  async streams(name: string, { owned, ...fields }: Beat<kafka.StreamsGroupHeartbeatRequest> = {}): Promise<string> {
    const identity = this.#identity(name, fields.memberEpoch)
    const stateChangelogTopics = this.topicIds.has('changelog') ? [{ name: this.topicName('changelog') }] : []
    const topology = {
      subtopologies: [{ subtopologyId: '0', sourceTopics: [this.topicName('a')], stateChangelogTopics }]
    }
    const tasks = (partitions: number[] = []) => (partitions.length === 0 ? [] : [{ subtopologyId: '0', partitions }])
    const isJoining = identity.memberEpoch === 0
    const response = await this.client.call(
      kafka.StreamsGroupHeartbeatRequest,
      kafka.StreamsGroupHeartbeatResponse,
      0,
      {
        ...identity,
        ...(isJoining && { rebalanceTimeoutMs: 300_000, processId: name, topology }),
        ...((owned || isJoining) && {
          activeTasks: tasks(owned?.active),
          standbyTasks: tasks(owned?.standby),
          warmupTasks: []
        }),
        ...fields
      }
    )
    const status = response.status?.map(({ statusCode }) => statusCode).sort()
    return this.#beaten(
      'streams',
      name,
      response,
      `${tasksText(response.activeTasks)} ${tasksText(response.standbyTasks)} status [${status}]`
    )
  }

  #named(owned: Owned) {
    return Object.entries(owned).map(([topic, partitions]) => ({ topic: this.topicName(topic), partitions }))
  }

  /** The response must not depend on another member, because the session has one connection. */
  async join(name: string, { topics = ['a'], owned = {}, protocol = 'range', ...fields }: Join = {}): Promise<string> {
    const metadata = kafka.encodeConsumerSubscription(
      { topics: topics.map(this.topicName), ownedPartitions: this.#named(owned) },
      3
    )
    const ask = (memberId: string) =>
      this.client.call(kafka.JoinGroupRequest, kafka.JoinGroupResponse, 9, {
        groupId: this.groupId,
        memberId,
        sessionTimeoutMs: 300_000,
        rebalanceTimeoutMs: 300_000,
        protocolType: 'consumer',
        protocols: [{ name: protocol, metadata }],
        ...fields
      })
    let response = await ask(this.memberIds.get(name) ?? '')
    if (response.errorCode === ErrorCode.MEMBER_ID_REQUIRED) response = await ask(response.memberId)
    if (response.errorCode === ErrorCode.NONE) {
      this.memberIds.set(name, response.memberId)
      this.epochs.set(name, response.generationId)
    }
    return this.note(
      `join ${name}`,
      response.errorCode,
      `generation ${response.generationId}`,
      response.protocolName,
      `leader ${response.leader}`
    )
  }

  /** A leader assigns `owned` to itself. */
  async sync(name: string, owned?: Owned, userData: Buffer | null = null): Promise<string> {
    const { groupId, memberId, memberEpoch: generationId } = this.#identity(name)
    const assignment = kafka.encodeConsumerAssignment({ assignedPartitions: this.#named(owned ?? {}), userData }, 3)
    const body = { groupId, memberId, generationId, assignments: owned ? [{ memberId, assignment }] : [] }
    const response = await this.client.call(kafka.SyncGroupRequest, kafka.SyncGroupResponse, 4, body)
    const assigned =
      response.assignment.length === 0
        ? []
        : kafka.decodeConsumerAssignment(response.assignment).value.assignedPartitions
    return this.note(
      `sync ${name}`,
      response.errorCode,
      `[${assigned.map(({ topic, partitions }) => topic + sorted(partitions)).sort()}]`
    )
  }

  async heartbeat(name: string): Promise<string> {
    const { memberEpoch: generationId, ...identity } = this.#identity(name)
    const response = await this.client.call(kafka.HeartbeatRequest, kafka.HeartbeatResponse, 4, {
      ...identity,
      generationId
    })
    return this.note(`heartbeat ${name}`, response.errorCode)
  }

  async leave(name: string, groupInstanceId: string | null = null): Promise<string> {
    const { groupId, memberId } = this.#identity(name)
    const body = { groupId, members: [{ memberId, groupInstanceId }] }
    const { errorCode, members } = await this.client.call(kafka.LeaveGroupRequest, kafka.LeaveGroupResponse, 5, body)
    return this.note(`leave ${name}`, errorCode, ...members.map((member) => nameOf(member.errorCode)))
  }

  async commit(
    name: string,
    owned: Owned,
    options: { epoch?: number; version?: number; metadata?: string } = {}
  ): Promise<string> {
    const { memberEpoch, ...identity } = this.#identity(name, options.epoch)
    const topics = this.#named(owned).map(({ topic, partitions }) => ({
      name: topic,
      partitions: partitions.map((partitionIndex) => ({
        partitionIndex,
        committedOffset: 7,
        committedMetadata: options.metadata ?? ''
      }))
    }))
    const body = { ...identity, generationIdOrMemberEpoch: memberEpoch, topics }
    const response = await this.client.call(
      kafka.OffsetCommitRequest,
      kafka.OffsetCommitResponse,
      options.version ?? 9,
      body
    )
    const codes = response.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => nameOf(errorCode)))
    return this.note(`commit ${name} at ${memberEpoch}`, ErrorCode.NONE, codes)
  }

  async offsets(name: string | null = null, memberEpoch = -1): Promise<string> {
    const memberId = name === null ? null : this.#identity(name).memberId
    const body = { groups: [{ groupId: this.groupId, memberId, memberEpoch, topics: null }] }
    const [{ errorCode, topics }] = (
      await this.client.call(kafka.OffsetFetchRequest, kafka.OffsetFetchResponse, 9, body)
    ).groups
    const lines = topics.map(
      (topic) => topic.name + sorted(topic.partitions.map(({ partitionIndex }) => partitionIndex))
    )
    return this.note(`offsets ${name} at ${memberEpoch}`, errorCode, `[${lines.sort()}]`)
  }

  async deleteOffset(topic: string): Promise<string> {
    const body = {
      groupId: this.groupId,
      topics: [{ name: this.topicName(topic), partitions: [{ partitionIndex: 0 }] }]
    }
    const { errorCode, topics } = await this.client.call(kafka.OffsetDeleteRequest, kafka.OffsetDeleteResponse, 0, body)
    return this.note(
      `delete offset ${topic}`,
      errorCode,
      ...topics.map(({ partitions }) => nameOf(partitions[0].errorCode))
    )
  }

  async delete(): Promise<string> {
    const { results } = await this.client.call(kafka.DeleteGroupsRequest, kafka.DeleteGroupsResponse, 2, {
      groupsNames: [this.groupId]
    })
    return this.note('delete', results[0].errorCode)
  }

  async list(): Promise<string> {
    // JoinGroup responds before a new group is committed, and only committed groups are listed. This request waits for
    // earlier writes.
    const stable = { groups: [{ groupId: this.groupId, topics: [] }], requireStable: true }
    await this.client.call(kafka.OffsetFetchRequest, kafka.OffsetFetchResponse, 9, stable)
    const { errorCode, groups } = await this.client.call(kafka.ListGroupsRequest, kafka.ListGroupsResponse, 5, {})
    const group = groups.find(({ groupId }) => groupId === this.groupId)
    return this.note(
      'list',
      errorCode,
      group === undefined ? 'absent' : `${group.groupType} ${group.groupState} ${group.protocolType}`
    )
  }

  async describeClassic(): Promise<string> {
    const { groups } = await this.client.call(kafka.DescribeGroupsRequest, kafka.DescribeGroupsResponse, 6, {
      groups: [this.groupId]
    })
    return this.note('classic group', groups[0].errorCode, groups[0].groupState, groups[0].members.length)
  }

  #described(
    kind: string,
    group: { errorCode: number; groupState: string; groupEpoch: number; assignmentEpoch: number },
    members: string[]
  ) {
    const epochs = `${group.groupEpoch}/${group.assignmentEpoch}`
    return this.note(
      `${kind} group`,
      group.errorCode,
      group.groupState,
      epochs,
      members
        .map((line) => this.#short(line))
        .sort()
        .join('; ')
    )
  }

  async describeConsumers(): Promise<string> {
    const body = { groupIds: [this.groupId] }
    const [group] = (
      await this.client.call(kafka.ConsumerGroupDescribeRequest, kafka.ConsumerGroupDescribeResponse, 1, body)
    ).groups
    const members = group.members.map(
      ({ memberId, memberEpoch, assignment, targetAssignment }) =>
        `${memberId} at ${memberEpoch} ${this.#text(assignment.topicPartitions)} to ${this.#text(targetAssignment.topicPartitions)}`
    )
    return this.#described('consumer', group, members)
  }

  async describeShare(): Promise<string> {
    const body = { groupIds: [this.groupId] }
    const [group] = (await this.client.call(kafka.ShareGroupDescribeRequest, kafka.ShareGroupDescribeResponse, 1, body))
      .groups
    const members = group.members.map(
      (each) => `${each.memberId} at ${each.memberEpoch} ${this.#text(each.assignment.topicPartitions)}`
    )
    return this.#described('share', group, members)
  }

  async describeStreams(): Promise<string> {
    const body = { groupIds: [this.groupId] }
    const [group] = (
      await this.client.call(kafka.StreamsGroupDescribeRequest, kafka.StreamsGroupDescribeResponse, 0, body)
    ).groups
    const members = group.members.map(
      (each) =>
        `${each.memberId} at ${each.memberEpoch} ${tasksText(each.assignment.activeTasks)}${streamsDetails(each)}`
    )
    return this.#described('streams', group, members)
  }
}
