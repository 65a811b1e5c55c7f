// States of a shop that tests begin with. A setup that several tests name lets them share their shop.
import assert from 'node:assert/strict'
import type { AclBinding } from '@odradek/client'
import type { ApiName } from '@odradek/embedded/request-faults'
import {
  type ErrorName,
  encodeBatch,
  ProduceRequest,
  ProduceResponse,
  StreamsGroupHeartbeatRequest,
  StreamsGroupHeartbeatResponse
} from '@odradek/protocol'
import { SimClient } from '@odradek/testkit/client'
import { createRecords, HOUR_MS, parsePartition, type Setup, type Shop, START_MS } from './shop.ts'

export const READ_ACL = 'ALLOW User:ann * READ TOPIC LITERAL orders'
export const WRITE_ACL = 'ALLOW User:bob * WRITE TOPIC LITERAL orders'

export function parseAcl(text: string) {
  const [permission, principal, host, operation, resourceType, patternType, resourceName] = text.split(' ')
  return { permission, principal, host, operation, resourceType, patternType, resourceName } as Required<AclBinding>
}

export const withAcls =
  (...texts: string[]): Setup =>
  ({ admin }) =>
    admin.createAcls(texts.map(parseAcl))

/** The operator may do all else with that resource. A right on the cluster would allow the deletion of any topic. */
export const denying = (operation: string, type: 'TOPIC' | 'GROUP', name: string): Setup =>
  withAcls(
    `ALLOW User:ANONYMOUS * ALL ${type} LITERAL ${name}`,
    `DENY User:ANONYMOUS * ${operation} ${type} LITERAL ${name}`,
    'ALLOW User:ANONYMOUS * ALL CLUSTER LITERAL kafka-cluster',
    'DENY User:ANONYMOUS * DELETE CLUSTER LITERAL kafka-cluster'
  )

/** Ann may read `orders`, and has passwords and a quota. Bob may write it. */
export const USERS: Setup = async (shop) => {
  await withAcls(READ_ACL, WRITE_ACL, 'ALLOW User:ANONYMOUS * ALL TOPIC PREFIXED orders')(shop)
  await shop.admin.alterClientQuotas([{ entity: { user: 'ann' }, ops: { producer_byte_rate: 5 } }])
  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const) {
    await shop.admin.alterUserScramCredentials([{ user: 'ann', mechanism, upsert: { password: 'old' } }])
  }
}

export const refusing =
  (api: ApiName, error: ErrorName = 'POLICY_VIOLATION'): Setup =>
  ({ cluster }) =>
    cluster.inject(api, { error })

/** The brokers take fetches, and never respond. */
export const SILENT_FETCHES: Setup = ({ cluster }) => cluster.inject('Fetch', { delayMs: HOUR_MS })

export const withTopics =
  (...names: string[]): Setup =>
  ({ admin }) =>
    admin.createTopics(names.map((name) => ({ name, replicasAssignments: { 0: [1] } })))

export const withOffsets =
  (groupId: string, offsets: Readonly<Record<string, number>>): Setup =>
  (shop) =>
    shop.commit(groupId, offsets)

/** `orders-1` is on the brokers 1 and 2, and has the offsets 0 to 2. The group `billing` stands at 1. */
export const SECOND_PARTITION: Setup = async (shop) => {
  await shop.admin.createPartitions({ orders: { totalCount: 2, assignments: [[1, 2]] } })
  await shop.cluster.sleep(50)
  await shop.send('orders', createRecords(3, { partition: 1 }))
  await shop.commit('billing', { 'orders-1': 1 })
}

export const BROKER_3_STOPPED: Setup = ({ cluster }) => cluster.stopBroker(3)

/** The only replica of the partition is on broker 3, which has stopped. */
export const withoutLeader =
  (key: string): Setup =>
  async (shop) => {
    await shop.move(key, [3])
    await shop.cluster.stopBroker(3)
  }

export const OFFLINE = withoutLeader('orders-0')

/** A move to broker 3 that does not end, because 3 cannot reach broker 2. That must lead the partition. */
export const moving =
  (key: string, targetReplicas: number[]): Setup =>
  ({ cluster, admin }) => {
    cluster.sim.network.partition('broker-2', 'broker-3')
    return admin.alterPartitionReassignments([{ ...parsePartition(key), targetReplicas }])
  }

export const BILLING_MEMBER: Setup = async ({ cluster }) => {
  const consumer = cluster.kafka.consumer({ groupId: 'billing', enableAutoCommit: false, maxPollIntervalMs: HOUR_MS })
  consumer.subscribe('orders')
  await cluster.until(async () => !(await consumer.poll(100)).isEmpty)
}

/** The share group `jobs` stands at offset 4 of `orders`. */
export const JOBS: Setup = ({ admin }) =>
  admin.alterShareGroupOffsets('jobs', [{ topic: 'orders', partition: 0, offset: 4 }])

export const JOBS_MEMBER: Setup = async ({ cluster }) => {
  const consumer = cluster.kafka.shareConsumer({ groupId: 'jobs', shareAcknowledgementMode: 'explicit' })
  consumer.subscribe(['orders'])
  await cluster.until(async () => !(await consumer.poll(100)).isEmpty)
}

interface Application {
  readonly hasMember?: boolean
  /** Topics that the application reads, and uses as changelogs. */
  readonly sourceChangelogs?: string[]
  readonly otherChangelogs?: string[]
}

/** A streams group that stands at offset 4 of `orders`, and has the topics `ID-repartition` and `ID-changelog`. */
export const withApplication =
  (groupId: string, { hasMember = false, sourceChangelogs = [], otherChangelogs = [] }: Application = {}): Setup =>
  async (shop) => {
    const repartition = `${groupId}-repartition`
    const changelogs = [`${groupId}-changelog`, ...sourceChangelogs, ...otherChangelogs]
    await withTopics(repartition, ...changelogs)(shop)

    const subtopologies = [
      { subtopologyId: '0', sourceTopics: ['orders'], repartitionSinkTopics: [repartition] },
      {
        subtopologyId: '1',
        sourceTopics: sourceChangelogs,
        repartitionSourceTopics: [{ name: repartition, partitions: 1 }],
        stateChangelogTopics: changelogs.map((name) => ({ name }))
      }
    ]
    const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
    const joining = {
      memberEpoch: 0,
      rebalanceTimeoutMs: HOUR_MS,
      processId: 'p',
      topology: { subtopologies },
      ...tasks
    }
    const client = await connectPlainly(shop, 1)
    const heartbeat = async (fields: object) => {
      const body = { groupId, memberId: 'member', ...fields }
      const response = await client.request(StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, 0, body)
      assert.equal(response.errorCode, 0, String(response.errorMessage))
    }

    await heartbeat(joining)
    await heartbeat({ memberEpoch: -1 })
    await shop.commit(groupId, { 'orders-0': 4, [`${repartition}-0`]: 0 })
    if (hasMember) await heartbeat(joining)
  }

/** The names of the other topics only resemble those of the application's own. */
const LOOK_ALIKES = withTopics('app-output', 'apple-changelog')
export const APP: Setup = (shop) => Promise.all([withApplication('app')(shop), LOOK_ALIKES(shop)])
export const RUNNING_APP = withApplication('app', { hasMember: true })

/** The producer `till` has had a transaction open for two hours, at the end of `orders-0`. */
export const TILL: Setup = async ({ cluster }) => {
  const producer = cluster.kafka.producer({ transactionalId: 'till', transactionTimeoutMs: 900_000 })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('orders', { partition: 0, value: 'open', timestamp: START_MS - 2 * HOUR_MS })
}

/** Producer 8000 has a transaction open at the end of a partition of `orders`, of which no coordinator knows. */
export const withHangingTransaction =
  (partition: number, timestamp = START_MS - 2 * HOUR_MS): Setup =>
  async (shop) => {
    const producer = { producerId: 8000, producerEpoch: 1, baseSequence: 0, isTransactional: true }
    const records = encodeBatch({ ...producer, baseOffset: 0, records: [{ value: 'hanging', timestamp }] })
    const client = await connectPlainly(shop, partition === 0 ? 2 : 1)
    const { responses } = await client.request(ProduceRequest, ProduceResponse, 11, {
      transactionalId: 'forgotten',
      acks: -1,
      timeoutMs: 4000,
      topicData: [{ name: 'orders', partitionData: [{ index: partition, records }] }]
    })
    assert.equal(responses[0].partitionResponses[0].errorCode, 0)
  }

export const HANGING = withHangingTransaction(0)

function connectPlainly({ cluster }: Shop, brokerId: number): Promise<SimClient> {
  return SimClient.connect(cluster.sim.node('client').world, `broker-${brokerId}`, 9092)
}

/** Failed jobs of the queue `mail`, whose ids are `0-OFFSET-0` from this offset on. */
export const failingJobs =
  (firstOffset: number, messages: readonly string[]): Setup =>
  (shop) =>
    shop.send(
      'mail.jobs.failed',
      messages.map((message, at) => ({
        value: '{}',
        headers: {
          'dlq.original.topic': 'mail.jobs',
          'dlq.original.partition': '0',
          'dlq.original.offset': String(firstOffset + at),
          'dlq.original.timestamp': '0',
          'dlq.error.message': message
        }
      }))
    )

export const FAILED_JOBS: Setup = async (shop) => {
  await shop.cluster.kafka.queue('mail', { partitions: 1 }).setUp()
  await failingJobs(0, ['<b>"Bounced" by mx1', '<b>"Bounced" by mx2', 'Timeout'])(shop)
}
