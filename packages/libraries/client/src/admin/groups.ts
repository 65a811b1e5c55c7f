// Lists and deletes groups of every type, and describes classic and consumer groups.

import { OdradekError } from '@odradek/base'
import {
  ConsumerGroupDescribeRequest,
  ConsumerGroupDescribeResponse,
  DeleteGroupsRequest,
  DeleteGroupsResponse,
  DescribeGroupsRequest,
  DescribeGroupsResponse,
  decodeConsumerAssignment,
  ErrorCode,
  LeaveGroupRequest,
  LeaveGroupResponse,
  ListGroupsRequest,
  ListGroupsResponse
} from '@odradek/protocol'
import { errorForCode, KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import type { Node } from '../network/metadata.ts'
import type { CallOptions, TopicPartition } from '../types.ts'
import { coordinatorRetries, drive, sharedDeadline, toCoordinators } from './driver.ts'
import { KeyedResult } from './keyed-result.ts'
import { type AclOperationName, authorizedOperations } from './names.ts'
import { failWrite } from './writes.ts'

export interface GroupListing {
  readonly groupId: string
  /** The protocol type, such as `consumer` or `connect`. Empty for a group that only stores offsets. */
  readonly protocol: string
  /** classic, consumer, share or streams; undefined when the broker does not report it. */
  readonly type: string | undefined
  readonly groupState: string | undefined
  /** True for a group that only stores offsets, because its clients assign partitions manually. */
  readonly isSimpleConsumerGroup: boolean
}

export interface ListGroupsOptions extends CallOptions {
  readonly states?: readonly string[]
  readonly types?: readonly string[]
  readonly protocolTypes?: readonly string[]
  /** Queries only these brokers, so that the call succeeds while others are down. Default: all brokers. */
  readonly brokerIds?: readonly number[]
}

export interface MemberDescription {
  readonly consumerId: string
  readonly groupInstanceId: string | undefined
  readonly rackId: string | undefined
  readonly clientId: string
  readonly host: string
  readonly assignment: readonly TopicPartition[]
  /** KIP-848 only. */
  readonly targetAssignment: readonly TopicPartition[] | undefined
  readonly memberEpoch: number | undefined
  /** True if the member uses the consumer protocol (KIP-848). Undefined if the broker does not report it. */
  readonly isUpgraded: boolean | undefined
}

export interface ConsumerGroupDescription {
  readonly groupId: string
  readonly isSimpleConsumerGroup: boolean
  readonly type: 'classic' | 'consumer'
  readonly groupState: string
  readonly partitionAssignor: string
  readonly coordinator: Node | undefined
  readonly groupEpoch: number | undefined
  readonly targetAssignmentEpoch: number | undefined
  readonly members: readonly MemberDescription[]
  readonly authorizedOperations: readonly AclOperationName[] | undefined
}

export interface ClassicGroupDescription {
  readonly groupId: string
  readonly protocol: string
  readonly protocolData: string
  readonly groupState: string
  readonly isSimpleConsumerGroup: boolean
  readonly coordinator: Node | undefined
  readonly members: readonly MemberDescription[]
  /** Each member's raw join metadata and assignment, in the format of the group's protocol, keyed by `consumerId`. */
  readonly memberData: ReadonlyMap<string, { readonly metadata: Buffer; readonly assignment: Buffer }>
  readonly authorizedOperations: readonly AclOperationName[] | undefined
}

export interface DescribeGroupsOptions extends CallOptions {
  readonly includeAuthorizedOperations?: boolean
}

/** The groups of all brokers, sorted and without duplicates. Fails when a broker does not respond. */
export function listGroups(cluster: Cluster, options: ListGroupsOptions = {}): Promise<readonly GroupListing[]> {
  return cluster.retry('listGroups', options, async (signal) => {
    const { nodes } = await cluster.metadata([], { signal })
    const responses = await Promise.all(
      (options.brokerIds ?? [...nodes.keys()]).map((node) => listGroupsOnNode(cluster, node, options, signal))
    )
    const groups = new Map(responses.flat().map((group) => [group.groupId, group]))
    const protocols = options.protocolTypes
    return [...groups.values()]
      .filter(({ protocol }) => protocols === undefined || protocols.length === 0 || protocols.includes(protocol))
      .sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
  })
}

async function listGroupsOnNode(
  cluster: Cluster,
  node: number,
  options: ListGroupsOptions,
  signal: AbortSignal
): Promise<GroupListing[]> {
  const { states = [], types = [] } = options
  const kinds = types.map((type) => type.toLowerCase())
  // Brokers before 3.8 have only classic groups, so a type filter that includes `classic` can be omitted. Any other
  // type filter needs version 5, because older brokers would ignore it.
  const needsTypes = kinds.length > 0 && !kinds.includes('classic')
  const body = (version: number) => ({ statesFilter: states, typesFilter: version >= 5 ? types : [] })
  const minVersion = needsTypes ? 5 : states.length > 0 ? 4 : undefined
  const response = await cluster.attempt({ node }, ListGroupsRequest, ListGroupsResponse, body, { signal, minVersion })
  const error = errorForCode(response.errorCode)
  if (error !== undefined) throw error
  return response.groups.map(({ groupId, protocolType, groupState, groupType }) => ({
    groupId,
    protocol: protocolType,
    type: groupType === '' ? undefined : groupType.toLowerCase(),
    groupState: groupState === '' ? undefined : groupState,
    isSimpleConsumerGroup: protocolType === ''
  }))
}

/** Groups of consumers, of both protocols. */
export async function listConsumerGroups(
  cluster: Cluster,
  options: ListGroupsOptions = {}
): Promise<readonly GroupListing[]> {
  const groups = await listGroups(cluster, options)
  return groups.filter(({ type, protocol }) => type === 'consumer' || protocol === 'consumer' || protocol === '')
}

const forgetGroup =
  (cluster: Cluster) =>
  (key: string, error: KafkaError): void => {
    if (error.errorCode !== ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) cluster.forgetCoordinator('group', key)
  }

/** The shared `Plan` fields of calls whose items are groups. */
export function groupPlan(cluster: Cluster, what: string, groupIds: readonly string[]) {
  return {
    what,
    keys: [...new Set(groupIds)],
    route: toCoordinators(cluster, 'group'),
    retryOn: coordinatorRetries,
    onRetry: forgetGroup(cluster)
  }
}

/** The shared `Plan` fields of calls whose items all belong to one group. */
export function oneGroupPlan(cluster: Cluster, what: string, groupId: string, keys: readonly string[]) {
  return {
    what,
    keys,
    route: (pending: readonly string[]) => ({
      batches: [{ target: { coordinator: groupId, type: 'group' as const }, keys: pending }]
    }),
    retryOn: coordinatorRetries,
    onRetry: (_: string, error: KafkaError) => forgetGroup(cluster)(groupId, error)
  }
}

/** Describes consumer groups of both protocols: first as KIP-848 groups, then the remaining ones as classic groups. */
export function describeConsumerGroups(
  cluster: Cluster,
  groupIds: readonly string[],
  options: DescribeGroupsOptions = {}
): KeyedResult<ConsumerGroupDescription> {
  /**
   * The groups that are not KIP-848 groups, each with the broker's error. They are described as classic groups next.
   */
  const classic = new Map<string, KafkaError | undefined>()
  return drive<ConsumerGroupDescription>(
    cluster,
    {
      ...groupPlan(cluster, 'describeConsumerGroups', groupIds),
      async send({ target, keys }, signal) {
        const found = new Map<string, ConsumerGroupDescription | KafkaError>()
        const modern = keys.filter((key) => !classic.has(key))
        const coordinator = await findCoordinator(cluster, keys[0], signal)
        for (const [key, outcome] of await describeModern(cluster, target, modern, coordinator, options, signal)) {
          const isKnown =
            outcome !== undefined &&
            !(outcome instanceof KafkaError && outcome.errorCode === ErrorCode.GROUP_ID_NOT_FOUND)
          if (isKnown) found.set(key, outcome)
          else classic.set(key, outcome)
        }
        const rest = keys.filter((key) => classic.has(key))
        for (const [key, outcome] of await describeClassic(cluster, target, rest, coordinator, options, signal))
          found.set(key, outcome instanceof KafkaError ? notFound(outcome, classic.get(key)) : asConsumerGroup(outcome))
        return found
      }
    },
    options
  )
}

type Target = Parameters<Cluster['attempt']>[0]

export async function findCoordinator(
  cluster: Cluster,
  groupId: string,
  signal: AbortSignal
): Promise<Node | undefined> {
  const found = (await cluster.findCoordinators('group', [groupId], signal)).get(groupId)
  return found instanceof KafkaError ? undefined : found
}

/** If a group is neither a consumer nor a classic group, prefers the first error, which is more informative. */
const notFound = (error: KafkaError, first: KafkaError | undefined): KafkaError =>
  error.errorCode === ErrorCode.GROUP_ID_NOT_FOUND && first !== undefined ? first : error

/** undefined when the broker only supports the classic protocol. */
async function describeModern(
  cluster: Cluster,
  target: Target,
  keys: readonly string[],
  coordinator: Node | undefined,
  options: DescribeGroupsOptions,
  signal: AbortSignal
): Promise<Map<string, ConsumerGroupDescription | KafkaError | undefined>> {
  if (keys.length === 0) return new Map()
  const body = { groupIds: keys, includeAuthorizedOperations: options.includeAuthorizedOperations ?? false }
  let response: ConsumerGroupDescribeResponse
  try {
    response = await cluster.attempt(target, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, body, {
      signal
    })
  } catch (error) {
    if (!(error instanceof OdradekError && error.code === 'UNSUPPORTED_VERSION')) throw error
    return new Map(keys.map((key) => [key, undefined]))
  }
  return new Map(
    response.groups.map((group) => {
      if (group.errorCode === ErrorCode.UNSUPPORTED_VERSION) return [group.groupId, undefined]
      return [group.groupId, errorForCode(group.errorCode, group.errorMessage) ?? modernGroup(group, coordinator)]
    })
  )
}

function modernGroup(
  group: ConsumerGroupDescribeResponse['groups'][number],
  coordinator: Node | undefined
): ConsumerGroupDescription {
  return {
    groupId: group.groupId,
    isSimpleConsumerGroup: false,
    type: 'consumer',
    groupState: group.groupState,
    partitionAssignor: group.assignorName,
    coordinator,
    groupEpoch: group.groupEpoch,
    targetAssignmentEpoch: group.assignmentEpoch,
    members: group.members.map((member) => ({
      consumerId: member.memberId,
      groupInstanceId: member.instanceId ?? undefined,
      rackId: member.rackId ?? undefined,
      clientId: member.clientId,
      host: member.clientHost,
      assignment: assignedPartitions(member.assignment),
      targetAssignment: assignedPartitions(member.targetAssignment),
      memberEpoch: member.memberEpoch,
      isUpgraded: member.memberType < 0 ? undefined : member.memberType === 1
    })),
    authorizedOperations: authorizedOperations(group.authorizedOperations)
  }
}

export function assignedPartitions({
  topicPartitions
}: {
  topicPartitions: readonly { topicName: string; partitions: readonly number[] }[]
}): TopicPartition[] {
  return topicPartitions.flatMap(({ topicName: topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition }))
  )
}

function asConsumerGroup(group: ClassicGroupDescription): ConsumerGroupDescription | KafkaError {
  if (group.protocol !== 'consumer' && group.protocol !== '') {
    const message = `Group ${group.groupId} is not a consumer group: its protocol is ${group.protocol}`
    return new KafkaError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, { message })
  }
  const { protocol: _, memberData: __, protocolData, ...rest } = group
  return {
    ...rest,
    type: 'classic',
    partitionAssignor: protocolData,
    groupEpoch: undefined,
    targetAssignmentEpoch: undefined
  }
}

export function describeClassicGroups(
  cluster: Cluster,
  groupIds: readonly string[],
  options: DescribeGroupsOptions = {}
): KeyedResult<ClassicGroupDescription> {
  return drive<ClassicGroupDescription>(
    cluster,
    {
      ...groupPlan(cluster, 'describeClassicGroups', groupIds),
      async send({ target, keys }, signal) {
        return describeClassic(cluster, target, keys, await findCoordinator(cluster, keys[0], signal), options, signal)
      }
    },
    options
  )
}

async function describeClassic(
  cluster: Cluster,
  target: Target,
  keys: readonly string[],
  coordinator: Node | undefined,
  options: DescribeGroupsOptions,
  signal: AbortSignal
): Promise<Map<string, ClassicGroupDescription | KafkaError>> {
  if (keys.length === 0) return new Map()
  const body = { groups: keys, includeAuthorizedOperations: options.includeAuthorizedOperations ?? false }
  const response = await cluster.attempt(target, DescribeGroupsRequest, DescribeGroupsResponse, body, { signal })
  return new Map(
    response.groups.map((group) => {
      // Before version 6 a missing group is returned as dead, without an error.
      const isUnknown = group.groupState === 'Dead' && group.errorCode === ErrorCode.NONE
      const errorCode = isUnknown ? ErrorCode.GROUP_ID_NOT_FOUND : group.errorCode
      return [group.groupId, errorForCode(errorCode, group.errorMessage) ?? classicGroup(group, coordinator)]
    })
  )
}

function classicGroup(
  group: DescribeGroupsResponse['groups'][number],
  coordinator: Node | undefined
): ClassicGroupDescription {
  const isConsumers = group.protocolType === 'consumer'
  return {
    groupId: group.groupId,
    protocol: group.protocolType,
    protocolData: group.protocolData,
    groupState: group.groupState,
    isSimpleConsumerGroup: group.protocolType === '',
    coordinator,
    members: group.members.map((member) => ({
      consumerId: member.memberId,
      groupInstanceId: member.groupInstanceId ?? undefined,
      rackId: undefined,
      clientId: member.clientId,
      host: member.clientHost,
      assignment: isConsumers ? classicAssignment(member.memberAssignment) : [],
      targetAssignment: undefined,
      memberEpoch: undefined,
      isUpgraded: undefined
    })),
    memberData: new Map(
      group.members.map((each) => [each.memberId, { metadata: each.memberMetadata, assignment: each.memberAssignment }])
    ),
    authorizedOperations: authorizedOperations(group.authorizedOperations)
  }
}

/** Decodes an assignment that the group's leader wrote. Invalid data counts as no partitions. */
function classicAssignment(bytes: Buffer): TopicPartition[] {
  if (bytes.length === 0) return []
  try {
    const { assignedPartitions: topics } = decodeConsumerAssignment(bytes).value
    return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
  } catch (error) {
    if (error instanceof OdradekError) return []
    throw error
  }
}

/** Deletes groups of any type, for deleteConsumerGroups, deleteShareGroups and deleteStreamsGroups. */
export function deleteGroups(
  cluster: Cluster,
  groupIds: readonly string[],
  options: CallOptions = {}
): KeyedResult<void> {
  return drive<void>(
    cluster,
    {
      ...groupPlan(cluster, 'deleteGroups', groupIds),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const response = await write(
          target,
          DeleteGroupsRequest,
          DeleteGroupsResponse,
          { groupsNames: keys },
          { signal }
        )
        return response.results.map(({ groupId, errorCode, errorMessage }) => [
          groupId,
          errorForCode(errorCode, errorMessage)
        ])
      }
    },
    options
  )
}

export interface RemoveMembersOptions extends CallOptions {
  /** The static members to remove, by `group.instance.id`. Default: all members. */
  readonly members?: readonly { readonly groupInstanceId: string }[]
  readonly reason?: string
}

/** Keys are group.instance.ids, or member ids for members without one. */
export function removeMembersFromConsumerGroup(
  cluster: Cluster,
  groupId: string,
  options: RemoveMembersOptions = {}
): KeyedResult<void> {
  const named = options.members?.map(({ groupInstanceId }): [string, Member] => [
    groupInstanceId,
    { memberId: '', groupInstanceId }
  ])
  const members = named === undefined ? describeMembers(cluster, groupId, options) : Promise.resolve(new Map(named))
  const rest = sharedDeadline(cluster, options)
  return new KeyedResult(
    members.then(
      (found) => removeMembers(cluster, groupId, found, { ...options, ...rest() }).outcomes(),
      (error) => failWrite(error, false, options.signal)
    )
  )
}

interface Member {
  readonly memberId: string
  readonly groupInstanceId: string | null
}

async function describeMembers(cluster: Cluster, groupId: string, options: CallOptions): Promise<Map<string, Member>> {
  const groups = await describeConsumerGroups(cluster, [groupId], options)
  const members = groups.get(groupId)?.members ?? []
  return new Map(
    members.map(({ consumerId: memberId, groupInstanceId }) => [
      groupInstanceId ?? memberId,
      { memberId, groupInstanceId: groupInstanceId ?? null }
    ])
  )
}

function removeMembers(
  cluster: Cluster,
  groupId: string,
  members: ReadonlyMap<string, Member>,
  options: RemoveMembersOptions
): KeyedResult<void> {
  const reason = `member was removed by an admin${options.reason === undefined ? '' : `: ${options.reason}`}`
  return drive<void>(
    cluster,
    {
      ...oneGroupPlan(cluster, 'removeMembersFromConsumerGroup', groupId, [...members.keys()]),
      isWrite: true,
      async send({ target, keys }, signal, write) {
        const body = { groupId, members: keys.map((key) => ({ ...(members.get(key) as Member), reason })) }
        const response = await write(target, LeaveGroupRequest, LeaveGroupResponse, body, {
          signal,
          minVersion: 3
        })
        const error = errorForCode(response.errorCode)
        if (error !== undefined) return keys.map((key) => [key, error])
        return response.members.map(({ memberId, groupInstanceId, errorCode }) => [
          groupInstanceId ?? memberId,
          errorForCode(errorCode)
        ])
      }
    },
    options
  )
}
