// The checkup names the states of disks, leaderless partitions and the quorum, each with its own next step.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { PartitionInfo, QuorumInfo } from '@odradek/client'
import type { Clients } from '@odradek/operations'
import { brokerFindings, parseAcl, partitionFindings, replicaFindings, voterFindings } from '@odradek/operations'
import { clientsOf } from '@odradek/server/console'
import { eventually } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { Kafka, startKafka } from 'odradek'

test('a full disk is an error, and a grown internal topic a warning', async () => {
  await using kafka = await startKafka({
    topics: ['orders'],
    logLevel: 'OFF',
    config: { 'odradek.internal.topics.unsafe.enable': true, 'offsets.topic.num.partitions': 2 }
  })
  await using client = new Kafka({ brokers: kafka.bootstrapServers })
  const clients = clientsOf(client, {})
  const { admin, metadata } = clients
  const checks = async () => {
    const partitions = [...(await metadata.listTopics()).values()].flat()
    const found = [
      ...(await brokerFindings(clients, (await admin.describeCluster()).nodes, [])),
      ...(await partitionFindings(clients, partitions))
    ]
    return found.map(({ check, severity }) => `${severity} ${check}`)
  }
  await admin.alterConsumerGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
  assert.deepEqual(await checks(), [])
  await admin.createPartitions({ __consumer_offsets: { totalCount: 3 } })
  await eventually(async () => assert.deepEqual(await checks(), ['warning internal-topics-grown']))
  kafka.isDiskFull = true
  await kafka.clock.advance(30_000)
  await eventually(async () => assert.deepEqual(await checks(), ['error disks-full', 'warning internal-topics-grown']))
})

test('a directory that hangs is distinguished from one that has failed', async () => {
  const directories = ['REQUEST_TIMED_OUT', 'KAFKA_STORAGE_ERROR'].map((code, index) => ({
    path: `/${index}`,
    error: { code }
  }))
  const admin = {
    describeLogDirs: () => ({ outcomes: async () => ({ values: new Map([['1', directories]]), errors: new Map() }) })
  }
  const found = await brokerFindings(partial<Clients>({ admin }), [], [])
  assert.deepEqual(
    found.map(({ check, examples }) => `${check} ${examples}`),
    ['log-directories-offline broker 1: /1', 'log-directories-hanging broker 1: /0']
  )
})

test('the advice for a partition without a leader depends on whether its brokers run and have its log', () => {
  const advice = (host: string, offlineReplicas: object[]) =>
    replicaFindings([
      partial<PartitionInfo>({
        topic: 't',
        partition: 0,
        replicas: [
          { id: 1, host: 'up' },
          { id: 2, host }
        ],
        inSyncReplicas: [],
        offlineReplicas
      })
    ])[0].advice
  assert.match(
    advice('', [{ id: 2 }]),
    /^Start a broker that has the replicas: broker 2\. If its data is permanently lost/
  )
  assert.match(advice('up', [{ id: 2 }]), /broker 2 cannot use its logs/)
  assert.match(advice('up', []), /waits until it knows the most complete log/)
})

test('a controller that has returned with a new disk is reported', () => {
  const seen = (replicaId: number, at: number) => ({ replicaId, lastFetchTimestamp: at, lastCaughtUpTimestamp: at })
  const quorum = {
    leaderId: 1,
    voters: [seen(1, 100_000), seen(2, 100_000), seen(3, 0)],
    observers: [seen(3, 100_000)]
  }
  assert.deepEqual(
    voterFindings(partial<QuorumInfo>(quorum)).map(({ check }) => check),
    ['voters-lost', 'voters-replaced']
  )
})

test('an ACL has every field of its form', () => {
  const acl = {
    principal: 'User:a',
    host: '10.0.0.1',
    resourceType: 'GROUP',
    resourceName: 'g',
    patternType: 'PREFIXED',
    operation: 'WRITE',
    permission: 'DENY'
  }
  assert.deepEqual(
    parseAcl((name) => acl[name as keyof typeof acl]),
    acl
  )
})

test('the partitions of an internal topic do not hide those of applications', () => {
  const offline = (topic: string, partition: number) =>
    partial<PartitionInfo>({ topic, partition, replicas: [], inSyncReplicas: [], offlineReplicas: [] })
  const internal = Array.from({ length: 50 }, (_, index) => offline('__consumer_offsets', index))
  const [{ what, examples }] = replicaFindings([...internal, offline('orders', 0), offline('orders', 1)])
  assert.match(what, /^52 partitions/)
  assert.deepEqual(examples.slice(3), ['orders-0', 'orders-1'])
})
