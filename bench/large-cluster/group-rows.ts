// A large group under each protocol. Every member names every topic, so the requests that join grow a hundredfold.
import { setTimeout } from 'node:timers/promises'
import { atMost } from '@odradek/base'
import { ErrorCode, encodeConsumerAssignment, encodeConsumerSubscription } from '@odradek/protocol'
import { type Cluster, PARTITIONS_PER_TOPIC, retry } from './cluster.ts'
import { Connection, chunks, type Request, range } from './connection.ts'
import type { Row } from './row.ts'
import { randomUuid } from './stand-in.ts'

const TOPICS_PER_SUBTOPOLOGY = 10
const CONCURRENT_HEARTBEATS = 10
const HOUR_MS = 3_600_000
const SHORT_SESSION_MS = 5000

interface Member {
  readonly connection: Connection
  memberId: string
  epoch: number
  /** The number of partitions or tasks that it has. */
  count: number
  /** The fields with which its next heartbeat acknowledges an assignment. */
  acknowledgement?: object
}

type Beat = (member: Member) => Promise<void>

interface Group {
  readonly members: Member[]
  readonly beat: Beat
}

const subscribed = ({ topics, size }: Cluster): string[] => topics.slice(0, size.subscribedTopics)
const countPartitions = (topics: readonly { partitions: readonly number[] }[]): number =>
  topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
const sender = (groupId: string, { memberId, epoch }: Member) => ({ groupId, memberId, memberEpoch: epoch })

function consumerBeat(groupId: string, subscription: Request<'ConsumerGroupHeartbeat'>): Beat {
  const joining = { rebalanceTimeoutMs: HOUR_MS, topicPartitions: [], ...subscription }
  return async (member) => {
    const request = { ...sender(groupId, member), ...(member.epoch === 0 ? joining : member.acknowledgement) }
    const { memberEpoch, assignment } = await member.connection.call('ConsumerGroupHeartbeat', 1, request)
    member.epoch = memberEpoch
    member.acknowledgement = assignment ?? undefined
    if (assignment !== null) member.count = countPartitions(assignment.topicPartitions)
  }
}

function shareBeat(groupId: string, subscribedTopicNames: string[]): Beat {
  return async (member) => {
    const request = { ...sender(groupId, member), ...(member.epoch === 0 && { subscribedTopicNames }) }
    const { memberEpoch, assignment } = await member.connection.call('ShareGroupHeartbeat', 1, request)
    member.epoch = memberEpoch
    if (assignment !== null) member.count = countPartitions(assignment.topicPartitions)
  }
}

function streamsBeat(groupId: string, topics: string[]): Beat {
  const subtopologies = chunks(topics, TOPICS_PER_SUBTOPOLOGY).map((sourceTopics, index) => ({
    subtopologyId: String(index),
    sourceTopics
  }))
  const noTasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
  const joining = { ...noTasks, rebalanceTimeoutMs: HOUR_MS, topology: { subtopologies } }
  return async (member) => {
    const fields = member.epoch === 0 ? { ...joining, processId: member.memberId } : member.acknowledgement
    const request = { ...sender(groupId, member), ...fields }
    const { memberEpoch, activeTasks } = await member.connection.call('StreamsGroupHeartbeat', 0, request)
    member.epoch = memberEpoch
    member.acknowledgement = activeTasks === null ? undefined : { ...noTasks, activeTasks }
    if (activeTasks !== null) member.count = countPartitions(activeTasks)
  }
}

async function connectMembers({ ports, resources }: Cluster, count: number): Promise<Member[]> {
  const members: Member[] = []
  while (members.length < count) {
    members.push({
      connection: resources.use(await Connection.open(ports.broker)),
      memberId: randomUuid(),
      epoch: 0,
      count: 0
    })
  }
  return members
}

const beatAll = ({ members, beat }: Group) => atMost(CONCURRENT_HEARTBEATS, members, beat)

/** Sends heartbeats until each member has its share of `total` partitions or tasks. */
async function settle(group: Group, total: number): Promise<void> {
  const share = Math.floor(total / group.members.length)
  for (let round = 0; group.members.some(({ count, acknowledgement }) => count < share || acknowledgement); round++) {
    if (round === 120) throw new Error('the group does not settle')
    await beatAll(group)
    await setTimeout(500)
  }
}

/** The groups that have joined, by their ids. */
const settled = new WeakMap<Cluster, Map<string, Group>>()

interface Protocol {
  readonly groupId: string
  join(cluster: Cluster, members: Member[]): Promise<Beat>
  describe(cluster: Cluster): Promise<unknown>
}

async function join(cluster: Cluster, protocol: Protocol, members: Member[]): Promise<Group> {
  const group = { members, beat: await protocol.join(cluster, members) }
  settled.set(cluster, (settled.get(cluster) ?? new Map<string, Group>()).set(protocol.groupId, group))
  return group
}

const joined = async (cluster: Cluster, protocol: Protocol): Promise<Group> =>
  settled.get(cluster)?.get(protocol.groupId) ??
  join(cluster, protocol, await connectMembers(cluster, cluster.size.members))

function byHeartbeats(createBeat: (topics: string[]) => Beat, topicsPerTask = 1): Protocol['join'] {
  return async (cluster, members) => {
    const beat = createBeat(subscribed(cluster))
    await settle({ members, beat }, (cluster.size.subscribedTopics * PARTITIONS_PER_TOPIC) / topicsPerTask)
    return beat
  }
}

async function joinClassic(cluster: Cluster, members: Member[]): Promise<Beat> {
  const topics = subscribed(cluster)
  const group = { groupId: 'classic', protocolType: 'consumer' }
  const protocols = [{ name: 'range', metadata: encodeConsumerSubscription({ topics }, 0) }]
  const request = { ...group, protocols, sessionTimeoutMs: HOUR_MS, rebalanceTimeoutMs: HOUR_MS }
  for (const member of members) {
    member.memberId = (await member.connection.call('JoinGroup', 9, request, [ErrorCode.MEMBER_ID_REQUIRED])).memberId
  }
  const joining = []
  for (const { connection, memberId } of members) {
    joining.push(connection.call('JoinGroup', 9, { ...request, memberId }))
    await setTimeout(2)
  }
  const [{ generationId, leader }] = await Promise.all(joining)

  const assignments = chunks(topics, topics.length / members.length).map((own, index) => {
    const assignedPartitions = own.map((topic) => ({ topic, partitions: range(PARTITIONS_PER_TOPIC) }))
    return { memberId: members[index].memberId, assignment: encodeConsumerAssignment({ assignedPartitions }, 0) }
  })
  const sync = { ...group, generationId, protocolName: 'range' }
  await Promise.all(
    members.map(({ connection, memberId }) =>
      connection.call('SyncGroup', 5, { ...sync, memberId, assignments: memberId === leader ? assignments : [] })
    )
  )
  return async ({ connection, memberId, epoch }) => {
    if (epoch === -1) await connection.call('LeaveGroup', 5, { groupId: 'classic', members: [{ memberId }] })
    else await connection.call('Heartbeat', 4, { groupId: 'classic', generationId, memberId })
  }
}

const consumerProtocol = (
  groupId: string,
  subscribe: (topics: string[]) => Request<'ConsumerGroupHeartbeat'>
): Protocol => ({
  groupId,
  join: byHeartbeats((topics) => consumerBeat(groupId, subscribe(topics))),
  describe: ({ broker }) => broker.call('ConsumerGroupDescribe', 0, { groupIds: [groupId] })
})

const byPattern = (groupId: string) => consumerProtocol(groupId, () => ({ subscribedTopicRegex: 'events\\..*' }))

const PROTOCOLS: readonly Protocol[] = [
  {
    groupId: 'classic',
    join: joinClassic,
    describe: ({ broker }) => broker.call('DescribeGroups', 5, { groups: ['classic'] })
  },
  consumerProtocol('consumer', (subscribedTopicNames) => ({ subscribedTopicNames })),
  byPattern('regex'),
  {
    groupId: 'share',
    join: byHeartbeats((topics) => shareBeat('share', topics)),
    describe: ({ broker }) => broker.call('ShareGroupDescribe', 1, { groupIds: ['share'] })
  },
  {
    groupId: 'streams',
    join: byHeartbeats((topics) => streamsBeat('streams', topics), TOPICS_PER_SUBTOPOLOGY),
    describe: ({ broker }) => broker.call('StreamsGroupDescribe', 0, { groupIds: ['streams'] })
  }
]

function settledRow(
  protocol: Protocol,
  name: string,
  growth: Row['growth'],
  work: (group: Group, cluster: Cluster) => Promise<unknown>
): Row {
  return {
    name: `${protocol.groupId} group: ${name}`,
    growth,
    async prepare(cluster) {
      const group = await joined(cluster, protocol)
      return () => work(group, cluster)
    }
  }
}

/** These groups stay in the cluster for the later rows. */
export const JOIN_ROWS: readonly Row[] = PROTOCOLS.flatMap((protocol): Row[] => [
  {
    name: `${protocol.groupId} group: all join`,
    growth: 100,
    async prepare(cluster) {
      const members = await connectMembers(cluster, cluster.size.members)
      return () => join(cluster, protocol, members)
    }
  },
  settledRow(protocol, '500 heartbeats', 1, async ({ members, beat }) => {
    for (const index of range(500)) await beat(members[index % members.length])
  }),
  settledRow(protocol, 'heartbeats of all after a new topic', 10, async (group, { broker }) => {
    const topics = [{ name: `after-${protocol.groupId}`, numPartitions: 1, replicationFactor: 1 }]
    await broker.call('CreateTopics', 7, { topics, timeoutMs: 60_000 })
    await beatAll(group)
  }),
  settledRow(protocol, 'describe', 100, (_, cluster) => protocol.describe(cluster))
])

export const LEAVE_ROWS: readonly Row[] = [
  {
    name: 'share group: describe, alter and delete its offsets',
    growth: 10,
    async prepare(cluster) {
      const [{ broker }, groupId, names] = [cluster, 'stopped-share', subscribed(cluster)]
      const partitions = range(PARTITIONS_PER_TOPIC).map((partitionIndex) => ({ partitionIndex, startOffset: 0 }))
      return async () => {
        await broker.call('AlterShareGroupOffsets', 0, {
          groupId,
          topics: names.map((topicName) => ({ topicName, partitions }))
        })
        await broker.callUnread('DescribeShareGroupOffsets', 0, { groups: [{ groupId, topics: null }] })
        await broker.call('DeleteShareGroupOffsets', 0, { groupId, topics: names.map((topicName) => ({ topicName })) })
      }
    }
  },
  ...PROTOCOLS.map((protocol) =>
    settledRow(protocol, 'a fifth leaves', 10, ({ members, beat }) => {
      const leaving = members
        .splice(0, members.length / 5)
        .map((member) => ({ ...member, epoch: -1, acknowledgement: undefined }))
      return beatAll({ members: leaving, beat })
    })
  ),
  {
    name: 'regex group: all sessions end together',
    growth: 10,
    isCompared: true,
    async prepare(cluster) {
      const groupId = 'vanishing'
      const group = await joined(cluster, byPattern(groupId))
      const resource = { resourceType: 32, resourceName: groupId }
      await cluster.configure(resource, 'consumer.session.timeout.ms', String(SHORT_SESSION_MS))
      await cluster.configure(resource, 'consumer.heartbeat.interval.ms', '2000')
      // A session gets its new timeout with the first heartbeat after the setting has reached the coordinator. A response
      // with the interval that was set last proves that it has.
      const [first] = group.members
      await retry(async () => {
        const response = await first.connection.call('ConsumerGroupHeartbeat', 1, sender(groupId, first))
        if (response.heartbeatIntervalMs !== 2000) throw new Error('the settings do not reach the coordinator')
      })
      await Promise.all(group.members.map(group.beat))
      return async () => {
        await setTimeout(SHORT_SESSION_MS)
        // The check for expired offsets may already have deleted the empty group.
        const withMembers = { statesFilter: ['Assigning', 'Reconciling', 'Stable'], typesFilter: ['consumer'] }
        await retry(async () => {
          const { groups } = await cluster.broker.call('ListGroups', 5, withMembers)
          if (groups.some((each) => each.groupId === groupId)) throw new Error('the group still has members')
        })
      }
    }
  }
]

/** One consumer subscribes to half of the topics by a pattern, and commits an offset for each partition. */
export async function startArchiver(cluster: Cluster): Promise<void> {
  const names = cluster.topics.slice(0, cluster.size.topics / 2)
  const members = await connectMembers(cluster, 1)
  const beat = consumerBeat('archive', { subscribedTopicRegex: '(events|audit)\\..*' })
  await settle({ members, beat }, names.length * PARTITIONS_PER_TOPIC)
  await cluster.commit('archive', names, members[0])
}
