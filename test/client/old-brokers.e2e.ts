// The client and the commands with old releases of Apache Kafka. A call either works or, for a request that the release
// lacks, is refused with UNSUPPORTED_VERSION. `since` is the first release with which the call works in Java's client.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { connect } from 'node:net'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { promisify } from 'node:util'
import { type Admin, Kafka } from '@odradek/client'
import { ApiKey } from '@odradek/protocol'
import { kafka21ClassPath, kafka28ClassPath, repositoryRoot, toolchain } from '../support/toolchains.ts'
import { oldBroker, type Server, startZooKeeper } from '../support/zookeeper.ts'
import { eventually } from './eventually.ts'
import { startBehindFront } from './other-brokers/front.ts'

const first = { topic: 'orders', partition: 0 }
const orders = { type: 'TOPIC', name: 'orders' } as const
const acl = { resourceType: 'TOPIC', resourceName: 'guarded', principal: 'User:a', operation: 'READ' } as const

type Call = readonly [since: number, call: (admin: Admin) => PromiseLike<unknown>, expected?: unknown]

const calls: Record<string, Call> = {
  'createTopics with the defaults of the broker': [
    2.1,
    (admin) =>
      admin
        .createTopics(['plain'])
        .then(() => admin.describeTopics(['plain']))
        .then((found) => found.get('plain')?.partitions.length),
    2
  ],
  'createTopics with ifNotExists': [
    2.1,
    async (admin) => (await admin.createTopics(['plain'], { ifNotExists: true })).get('plain')?.isNew,
    false
  ],
  createPartitions: [2.1, (admin) => admin.createPartitions({ plain: 3 })],
  listTopics: [2.1, async (admin) => [...(await admin.listTopics()).keys()], ['copies', 'orders', 'plain']],
  deleteTopics: [2.1, (admin) => admin.deleteTopics(['plain'])],
  describeCluster: [2.1, async (admin) => (await admin.describeCluster()).controller?.id, 0],
  'describeCluster with operations': [2.3, (admin) => admin.describeCluster({ includeAuthorizedOperations: true })],
  describeApiVersions: [2.1, (admin) => admin.describeApiVersions([0])],
  describeFeatures: [2.1, (admin) => admin.describeFeatures()],
  describeConfigs: [
    2.1,
    (admin) => admin.describeConfigs([orders, { type: 'BROKER', name: '0' }], { includeSynonyms: true })
  ],
  incrementalAlterConfigs: [
    2.3,
    (admin) => admin.incrementalAlterConfigs([{ ...orders, ops: [{ name: 'retention.ms', value: -1 }] }])
  ],
  listConfigResources: [4.1, (admin) => admin.listConfigResources()],
  listOffsets: [
    2.1,
    async (admin) => (await admin.listOffsets([{ ...first, spec: 'latest' }])).get('orders-0')?.offset,
    3
  ],
  'listOffsets of the highest timestamp': [3.0, (admin) => admin.listOffsets([{ ...first, spec: 'maxTimestamp' }])],
  deleteRecords: [
    2.1,
    async (admin) => (await admin.deleteRecords([{ ...first, beforeOffset: 1 }])).get('orders-0')?.lowWatermark,
    1
  ],
  alterConsumerGroupOffsets: [2.1, (admin) => admin.alterConsumerGroupOffsets('idle', [{ ...first, offset: 2 }])],
  listConsumerGroupOffsets: [
    2.1,
    async (admin) =>
      (await admin.listConsumerGroupOffsets(['idle', 'readers'])).get('idle')?.offsets.get('orders-0')?.offset,
    2
  ],
  'listGroups of consumers': [
    2.1,
    async (admin) => (await admin.listGroups({ types: ['Classic', 'Consumer'] })).map(({ groupId }) => groupId),
    ['idle', 'readers']
  ],
  'listGroups by state': [2.6, (admin) => admin.listGroups({ states: ['Empty'] })],
  'listGroups of share groups': [4.1, (admin) => admin.listGroups({ types: ['Share'] })],
  describeConsumerGroups: [
    2.1,
    async (admin) => (await admin.describeConsumerGroups(['readers'])).get('readers')?.type,
    'classic'
  ],
  describeClassicGroups: [2.1, (admin) => admin.describeClassicGroups(['idle'])],
  deleteConsumerGroupOffsets: [
    2.4,
    (admin) =>
      admin
        .alterConsumerGroupOffsets('gone', [{ ...first, offset: 1 }])
        .then(() => admin.deleteConsumerGroupOffsets('gone', [first]))
  ],
  deleteConsumerGroups: [2.1, (admin) => admin.deleteConsumerGroups(['idle'])],
  describeShareGroups: [4.1, (admin) => admin.describeShareGroups(['a'])],
  createAcls: [2.1, (admin) => admin.createAcls([acl])],
  describeAcls: [2.1, (admin) => eventually(async () => assert.equal((await admin.describeAcls()).length, 1))],
  deleteAcls: [2.1, (admin) => admin.deleteAcls([acl])],
  alterClientQuotas: [
    2.6,
    (admin) => admin.alterClientQuotas([{ entity: { user: 'a' }, ops: { producer_byte_rate: 1000 } }])
  ],
  describeClientQuotas: [2.6, (admin) => admin.describeClientQuotas()],
  alterUserScramCredentials: [
    2.7,
    (admin) => admin.alterUserScramCredentials([{ user: 'a', mechanism: 'SCRAM-SHA-256', upsert: { password: 'b' } }])
  ],
  describeUserScramCredentials: [2.7, (admin) => admin.describeUserScramCredentials()],
  fenceProducers: [2.1, (admin) => admin.fenceProducers(['copier'])],
  describeProducers: [2.8, (admin) => admin.describeProducers([first])],
  listTransactions: [3.0, (admin) => admin.listTransactions()],
  describeLogDirs: [2.1, (admin) => admin.describeLogDirs([0])],
  describeReplicaLogDirs: [2.1, (admin) => admin.describeReplicaLogDirs([{ ...first, brokerId: 0 }])],
  alterPartitionReassignments: [2.4, (admin) => admin.alterPartitionReassignments([{ ...first, targetReplicas: [0] }])],
  listPartitionReassignments: [2.4, (admin) => admin.listPartitionReassignments()],
  electLeaders: [
    2.2,
    async (admin) => (await admin.electLeaders('PREFERRED', [first]).outcomes()).errors.get('orders-0')?.code,
    'ELECTION_NOT_NEEDED'
  ],
  updateFeatures: [
    2.7,
    async (admin) => await admin.updateFeatures({ none: { maxVersionLevel: 1 } }).catch(unlessInvalid),
    'invalid'
  ]
}

function unlessInvalid(error: unknown): string {
  if ((error as { code?: string }).code !== 'INVALID_REQUEST') throw error
  return 'invalid'
}

const commands: readonly (readonly [line: string, output: RegExp])[] = [
  ['kafka-topics --create --topic made', /Created topic made/],
  ['kafka-topics --describe --topic orders', /Partition: 0\s+Leader: 0/],
  ['kafka-configs --describe --entity-type topics --entity-name orders --all', /cleanup.policy=delete/],
  ['kafka-consumer-groups --list', /readers/],
  ['kafka-consumer-groups --describe --all-groups', /readers\s+orders\s+0\s+3/],
  [
    'kafka-consumer-groups --reset-offsets --group readers --topic orders --to-earliest --execute',
    /readers\s+orders\s+0\s+1/
  ],
  ['kafka-groups --list', /readers/],
  ['kafka-get-offsets --topic orders', /orders:0:3/],
  ['kafka-console-consumer --topic orders --from-beginning --max-messages 2', /^b\nc\n/],
  ['kafka-acls --list', /^/],
  ['kafka-log-dirs --describe', /orders-0/],
  ['kafka-cluster cluster-id', /Cluster ID: \S+/]
]

const isListening = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => resolve(true)).on('error', () => resolve(false))
    socket.on('connect', () => socket.destroy())
  })

for (const [release, classPath] of [
  ['2.1', kafka21ClassPath],
  ['2.8', kafka28ClassPath]
] as const) {
  let skip: string | undefined
  toolchain(
    {
      skip: (reason) => {
        skip = reason
      }
    },
    'Java with Maven',
    classPath
  )

  describe(`Apache Kafka ${release}`, { skip, timeout: 300_000 }, () => {
    let zooKeeper: Server
    let broker: Server
    let kafka: Kafka

    before(async () => {
      zooKeeper = await startZooKeeper('odradek')
      broker = await oldBroker(release, `127.0.0.1:${zooKeeper.port}`, {
        'num.partitions': '2',
        'transaction.state.log.num.partitions': '1',
        'zookeeper.connection.timeout.ms': '60000',
        'authorizer.class.name': 'kafka.security.auth.SimpleAclAuthorizer',
        'super.users': 'User:ANONYMOUS'
      })
      await broker.start(() => isListening(broker.port))
      kafka = new Kafka({ brokers: `127.0.0.1:${broker.port}` })
      await kafka
        .admin()
        .createTopics(['orders', 'copies'].map((name) => ({ name, numPartitions: 1, replicationFactor: 1 })))
    })

    after(async () => {
      await kafka?.close()
      await broker?.[Symbol.asyncDispose]()
      await zooKeeper?.[Symbol.asyncDispose]()
    })

    test('records are sent, and copied exactly once in a group', async () => {
      await kafka.producer({ compressionType: 'zstd' }).sendBatch(
        'orders',
        ['a', 'b', 'c'].map((value) => ({ value }))
      )
      await using consumer = kafka.consumer({
        groupId: 'readers',
        autoOffsetReset: 'earliest',
        enableAutoCommit: false,
        clientRack: 'a'
      })
      consumer.subscribe('orders')
      for (let copied = 0; copied < 3;)
        copied += await kafka.transaction(consumer, ({ records, sendBatch }) =>
          sendBatch(
            'copies',
            records.toArray().map(({ value }) => ({ value }))
          )
        )
      await eventually(async () => assert.equal((await consumer.committed([first])).get('orders-0')?.offset, 3))
      consumer.seek(first, { offset: 1, leaderEpoch: 0 })
      assert.equal((await consumer.poll(30_000)).toArray()[0].offset, 1)
    })

    test('a transactional producer continues after a record was refused', async () => {
      const producer = kafka.producer({ transactionalId: 'copier', maxRequestSize: 1000 })
      const write = (...values: string[]) =>
        producer.transaction(({ sendBatch }) =>
          sendBatch(
            'copies',
            values.map((value) => ({ value }))
          )
        )
      await write('a')
      await assert.rejects(write('b', 'x'.repeat(2000)), { code: 'MESSAGE_TOO_LARGE' })
      await write('c')
    })

    for (const [name, [since, call, expected]] of Object.entries(calls))
      test(name, async () => {
        await using admin = kafka.admin()
        if (Number(release) < since)
          return await assert.rejects(async () => call(admin), { code: 'UNSUPPORTED_VERSION' })
        const result = await call(admin)
        if (expected !== undefined) assert.deepEqual(result, expected)
      })

    for (const [line, output] of commands)
      test(line, async () => {
        const [command, ...args] = line.split(' ')
        const program = join(repositoryRoot, `packages/programs/cli/bin/${command}.mjs`)
        const { stdout } = await promisify(execFile)(process.execPath, [
          program,
          ...args,
          '--bootstrap-server',
          `127.0.0.1:${broker.port}`
        ])
        assert.match(stdout, output)
      })
  })
}

test('groups are listed and read from brokers with the versions of Kafka 3.7', async () => {
  const versionsMax = {
    [ApiKey.LIST_GROUPS]: 4,
    [ApiKey.DESCRIBE_GROUPS]: 5,
    [ApiKey.CONSUMER_GROUP_HEARTBEAT]: -1,
    [ApiKey.CONSUMER_GROUP_DESCRIBE]: -1,
    [ApiKey.DESCRIBE_TOPIC_PARTITIONS]: -1,
    [ApiKey.OFFSET_COMMIT]: 9,
    [ApiKey.OFFSET_FETCH]: 9,
    [ApiKey.PRODUCE]: 10,
    [ApiKey.FETCH]: 16
  }
  await using front = await startBehindFront({ versionsMax })
  await using kafka = new Kafka({ brokers: front.address })
  const admin = kafka.admin()
  await admin.createTopics(['orders'])
  await kafka.producer().send('orders', { value: 'a' })
  const consumer = kafka.consumer({ groupId: 'readers', autoOffsetReset: 'earliest' })
  consumer.subscribe('orders')
  assert.equal((await consumer.poll(30_000)).count, 1)
  const [group] = await admin.listGroups({ types: ['Classic', 'Consumer'], states: ['Stable'] })
  assert.equal(group.groupId, 'readers')
  assert.deepEqual((await admin.describeConsumerGroups(['readers'])).get('readers')?.members[0].assignment, [first])
})
