// The topic of a registry while requests fail, and while other registries write to it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { ApiKey } from '@odradek/protocol'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { Registry } from '../src/index.ts'
import { schemaKey, scopeKey } from '../src/records.ts'
import { SchemasTopic, scenario } from './simulated.ts'
import { call } from './support.ts'

const STORE_ERROR = 50001

const register = (registry: Registry, subject: string, type = 'int') =>
  call(registry, `POST /subjects/${subject}/versions`, { schema: `"${type}"` })
const version = (subject: string, id: number, type: string, more = {}) => ({
  subject,
  version: 1,
  id,
  schema: `"${type}"`,
  deleted: false,
  ...more
})
const denyNextCommit = (cluster: SimulatedCluster) =>
  cluster.inject('EndTxn', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED', times: 1 })

async function describeTopic({ admin }: SimulatedCluster, name: string) {
  const [{ partitions }] = (await admin.describeTopics([name])).values()
  const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name }])).values()
  return { replicaCount: partitions[0].replicas.length, setting: (setting: string) => entries.get(setting)?.value }
}

scenario('a full queue refuses a write, and the others are written or time out', async (newTopic, cluster) => {
  const registry = newTopic().open()
  await register(registry, 's')

  const stall = cluster.inject('EndTxn', { delayMs: 60_000 })
  const responses = await Promise.all(Array.from({ length: 1001 }, (_, at) => register(registry, `s${at}`)))
  assert.match(responses[999].message, /took too long/)
  assert.match(responses[1000].message, /Too many writes/)

  stall.remove()
  assert.equal((await register(registry, 't')).id, 1, 'failed writes have left the queue')
})

scenario('each write happens once, whichever request of it fails', async (newTopic, cluster) => {
  for (const [api, fault] of [
    ['InitProducerId', { error: 'INVALID_REQUEST', times: 1 }],
    ['DescribeConfigs', { error: 'INVALID_REQUEST', times: 1 }],
    ['Produce', { error: 'INVALID_RECORD', times: 1 }],
    ['EndTxn', { error: 'INVALID_TXN_STATE', times: 1 }],
    // The commit happens, but its responses are lost until the client gives up.
    ['EndTxn', { close: 'after' }]
  ] as const) {
    const topic = newTopic()
    const [first, registry] = [topic.open(), topic.open()]
    for (const type of ['int', 'long']) await register(first, 's', type)

    const injected = cluster.inject(api, fault)
    void cluster.sleep(11_000).then(injected.remove)
    const deleted = await call(registry, 'DELETE /subjects/s/versions/latest')

    assert.ok(injected.count > 0, api)
    assert.equal(deleted, 2, api)
    assert.deepEqual(await topic.uncommittedView(), [
      version('s', 1, 'int'),
      version('s', 2, 'long', { version: 2, deleted: true })
    ])

    await Promise.all([first.close(), registry.close()])
    assert.equal(await topic.machine.openConnections(), 0)
  }
})

scenario('a writer that another overtakes decides again', async (newTopic, cluster) => {
  for (const api of ['CreateTopics', 'DescribeTransactions', 'InitProducerId', 'Produce', 'EndTxn'] as const) {
    const other = newTopic()
    void cluster.before(api, () => register(other.open(), 't', 'long'))
    assert.equal((await register(other.open(), 's')).id, 2, `another schema before ${api}`)

    const same = newTopic()
    void cluster.before(api, () => register(same.open(), 's'))
    assert.equal((await register(same.open(), 's')).id, 1, `the same schema before ${api}`)
    assert.deepEqual(await same.uncommittedView(), [version('s', 1, 'int')])
  }
})

scenario('the next write restores each key of an aborted transaction, and only the next', async (newTopic, cluster) => {
  for (const [line, body] of [
    ['POST /subjects/:.new:s/versions', { schema: '"long"' }],
    ['DELETE /subjects/s'],
    ['DELETE /contexts/.old'],
    ['DELETE /config/s'],
    ['DELETE /mode/s'],
    ['PUT /config', { compatibility: 'NONE' }],
    ['PUT /mode', { mode: 'READONLY' }]
  ] as const) {
    const topic = newTopic()
    const registry = topic.open()
    const context = { tenant: 'default', context: '.old' }
    const stored = [
      { key: { keytype: 'CONTEXT', ...context, magic: 0 }, value: context },
      { key: scopeKey('CONFIG', 's'), value: { subject: 's', compatibilityLevel: 'FULL' } },
      { key: scopeKey('MODE', 's'), value: { subject: 's', mode: 'READWRITE' } },
      { key: schemaKey({ subject: 's', version: 1 }), value: version('s', 1, 'int') }
    ]
    await topic.append(...stored)

    denyNextCommit(cluster)
    assert.equal((await call(registry, line, body)).error_code, STORE_ERROR)
    assert.deepEqual(await call(registry, 'GET /subjects'), ['s'])

    await register(registry, 't')
    assert.deepEqual(await topic.uncommittedView(), [...stored.map(({ value }) => value), version('t', 1, 'int')], line)

    const count = await topic.recordCount()
    await register(registry, 'u')
    assert.equal(await topic.recordCount(), count + 1)
    await registry.close()
  }
})

scenario('aborted records that cannot be read are restored by the next attempt', async (newTopic, cluster) => {
  const topic = newTopic()
  const registry = topic.open()
  denyNextCommit(cluster)
  await register(registry, 'aborted', 'long')

  void cluster.before('InitProducerId', async () => {
    const outage = cluster.inject('Fetch', { close: 'before' })
    void cluster.sleep(12_000).then(outage.remove)
  })
  assert.equal((await register(registry, 's')).id, 1)
  assert.deepEqual(await topic.uncommittedView(), [version('s', 1, 'int')])
})

scenario('writes of one instance take turns, and a known schema fences no other writer', async (newTopic, cluster) => {
  const topic = newTopic()
  const registry = topic.open()
  await call(registry, 'POST /subjects/s', { schema: '"int"' })

  const responses = await Promise.all(['int', 'string', 'long', 'int'].map((type) => register(registry, 's', type)))
  assert.deepEqual(
    responses.map(({ id, error_code }) => id ?? error_code),
    [1, 40901, 2, 1]
  )

  const fencings = cluster.inject('InitProducerId', {})
  await register(topic.open(), 's')
  await register(registry, 't')
  assert.equal(fencings.count, 0)
})

scenario('a write is tried until its deadline, or until the registry closes', async (newTopic, cluster) => {
  const topic = newTopic()
  const registry = topic.open()
  const failures = cluster.inject('InitProducerId', { error: 'INVALID_REQUEST' })

  assert.equal((await register(registry, 's')).error_code, STORE_ERROR)
  assert.ok(cluster.sim.nowMs > 30_000)
  assert.ok(failures.count > 10 && failures.count < 100, `${failures.count} attempts, with waits between them`)

  failures.remove()
  void cluster.before('InitProducerId', () => registry.close())
  assert.equal((await register(registry, 's')).error_code, STORE_ERROR)
  assert.equal(await topic.recordCount(), 0)
})

scenario('a slow read continues while it makes progress', async (newTopic, cluster) => {
  const topic = newTopic()
  // A fetch has room for one of these records.
  for (const subject of 'abc') {
    const value = version(subject, 1, 'int', { schema: '"int"'.padEnd(600_000) })
    await topic.append({ key: schemaKey(value), value })
  }

  cluster.inject('Fetch', { delayMs: 6000 })
  assert.deepEqual(await call(topic.open(), 'GET /subjects'), ['a', 'b', 'c'])
})

scenario('a writer outlasts the open transaction of a dead one', async (newTopic, cluster) => {
  const topic = newTopic()
  const registry = topic.open()
  await register(registry, 's')
  denyNextCommit(cluster)
  await register(topic.open(), 'dead', 'long')

  assert.equal((await register(registry, 't', 'string')).id, 2)
  assert.deepEqual(await call(registry, 'GET /subjects'), ['s', 't'])
})

scenario('a reader does not join a read that began before a write that it must see', async (newTopic, cluster) => {
  const topic = newTopic()
  const writer = topic.open()
  const reader = topic.open({ kafka: cluster.connect(topic.machine.world, { clientId: 'reader' }) })
  await register(writer, 's')

  // The first record is on its way to the reader while the second write happens.
  const isFetched = Promise.withResolvers<void>()
  const isWritten = Promise.withResolvers<void>()
  cluster.intercept = (request, handle) => {
    if (request.clientId !== 'reader' || request.apiKey !== ApiKey.FETCH) return handle()
    return Promise.resolve(handle()).then(async (response) => {
      isFetched.resolve()
      await isWritten.promise
      return response
    })
  }
  const first = reader.load()
  await isFetched.promise
  await register(writer, 't')
  const later = call(reader, 'GET /subjects')
  isWritten.resolve()

  await first
  assert.deepEqual(await later, ['s', 't'])
})

scenario('stale metadata is taken neither for an empty topic nor for a deleted one', async (newTopic, cluster) => {
  const topic = newTopic()
  const first = topic.open()
  await register(first, 's')

  const stale = cluster.inject('DescribeTopicPartitions', { error: 'UNKNOWN_TOPIC_OR_PARTITION', times: 3 })
  assert.deepEqual(await call(first, 'GET /subjects'), ['s'])
  assert.equal((await register(topic.open(), 't', 'long')).id, 2)
  assert.equal(stale.count, 3)
})

scenario('a deleted topic is reported, and not created again', async (newTopic, cluster) => {
  const topic = newTopic()
  await topic.create()
  const first = topic.open()
  await register(first, 's')
  await cluster.admin.deleteTopics([topic.name])

  assert.match((await register(topic.open(), 'u')).message, /was deleted/)
  assert.match((await call(first, 'GET /subjects')).message, /was deleted/)
  assert.ok(!(await cluster.admin.listTopics()).has(topic.name))
})

scenario(
  'a new topic has the wanted replicas if there are brokers for them, even on brokers that describe no transactions',
  async (newTopic, cluster) => {
    cluster.inject('DescribeTransactions', { error: 'UNSUPPORTED_VERSION' })
    for (const { wanted, expected } of [
      { wanted: undefined, expected: 3 },
      { wanted: 2, expected: 2 },
      { wanted: 5, expected: 4 }
    ]) {
      const topic = newTopic()
      assert.equal((await register(topic.open({ replicationFactor: wanted }), 's')).id, 1)

      const { replicaCount, setting } = await describeTopic(cluster, topic.name)
      assert.equal(replicaCount, expected)
      assert.equal(setting('cleanup.policy'), 'compact')
    }
  },
  { brokerCount: 4 }
)

scenario(
  'a known id is served while Kafka is away, unless another context may be meant or the topic is another',
  async (newTopic, cluster) => {
    const topic = newTopic()
    await topic.create()
    const registry = topic.open()
    const status = async (path: string) => (await call(registry, `GET /schemas/ids/${path}`)).error_code ?? 200
    await register(registry, 's')
    {
      using _ = cluster.cutOff('registry')
      for (const path of ['1', '1?subject=s', '1?subject=t']) assert.equal(await status(path), 200, path)
      for (const path of ['2', '1?fetchMaxId=true', '1/subjects']) assert.equal(await status(path), STORE_ERROR, path)
    }

    await cluster.until(async () => (await register(registry, ':.x:t', 'long')).id)
    {
      using _ = cluster.cutOff('registry')
      assert.equal(await status('1'), 200)
      assert.equal(await status('1?subject=t'), STORE_ERROR)
    }

    await cluster.admin.deleteTopics([topic.name])
    await topic.create()
    await cluster.until(async () => /created again/.test((await call(registry, 'GET /subjects')).message))
    assert.equal(await status('1'), STORE_ERROR)
  }
)

test('the log of transactions is created only where the brokers cannot, and nobody has chosen its replicas', async () => {
  const FACTOR = 'transaction.state.log.replication.factor'
  const defaults = { [FACTOR]: undefined, 'transaction.state.log.min.isr': undefined }

  await withCluster({ settings: defaults }, async (cluster) => {
    assert.equal((await register(new SchemasTopic(cluster, 'schemas').open(), 's')).id, 1)
    const { replicaCount, setting } = await describeTopic(cluster, TRANSACTION_STATE_TOPIC)
    assert.equal(replicaCount, 1)
    assert.equal(setting('min.insync.replicas'), '1')
  })

  for (const [name, value] of Object.entries({ 'offsets.topic.replication.factor': '2', [FACTOR]: '3' })) {
    await withCluster({ settings: { ...defaults, [name]: value } }, async (cluster) => {
      const { message } = await register(new SchemasTopic(cluster, 'schemas').open(), 's')
      assert.match(message, new RegExp(`${name}=${value} needs more brokers`))
      assert.equal((await cluster.admin.listTopics()).size, 0, 'nothing is created')
    })
  }
})

scenario('a write fails at once when it is denied, or another kind of registry runs', async (newTopic, cluster) => {
  for (const api of ['DescribeTopicPartitions', 'DescribeTransactions'] as const) {
    using denied = cluster.inject(api, { error: 'TOPIC_AUTHORIZATION_FAILED' })
    assert.equal((await register(newTopic().open(), 's')).error_code, STORE_ERROR)
    assert.ok(denied.count <= 2, `${api} is not repeated`)
  }

  await cluster.createTopics({ other: 1 })
  await using member = cluster.kafka.consumer({ groupId: 'schema-registry', groupProtocol: 'classic' })
  member.subscribe(['other'])
  await member.poll(1000)
  assert.match((await register(newTopic().open(), 's')).message, /Another registry/)
})

scenario('a reader continues when the broker has lost records, but a writer does not', async (newTopic, cluster) => {
  const topic = newTopic()
  const registry = topic.open()
  for (const subject of 'stu') await register(registry, subject)
  await cluster.losePower()
  assert.ok((await topic.recordCount()) < 3, 'the power loss has cost a record')

  assert.deepEqual(await call(registry, 'GET /subjects'), ['s', 't', 'u'])
  assert.match((await register(registry, 'v')).message, /has lost records/)
})

scenario(
  'a registry forgets the records that an unclean election has lost, once its topic has grown again',
  async (newTopic, cluster) => {
    const topic = newTopic()
    const { name } = topic
    await cluster.admin.createTopics([
      { name, replicasAssignments: { 0: [2, 3] }, configs: { 'cleanup.policy': 'compact' } }
    ])
    const append = (subject: string) => {
      const value = version(subject, 1, 'int')
      return topic.append({ key: schemaKey(value), value })
    }
    await append('kept')
    await cluster.stopBroker(3)
    await append('lost')
    const registry = topic.open()
    assert.deepEqual(await call(registry, 'GET /subjects'), ['kept', 'lost'])

    await cluster.stopBroker(2)
    await cluster.restartBroker(3)
    await cluster.admin.electLeaders('UNCLEAN', [{ topic: name, partition: 0 }])
    for (const subject of ['new', 'newer']) await append(subject)
    await cluster.until(async () => (await call(registry, 'GET /subjects')).includes('newer'))
    assert.deepEqual(await call(registry, 'GET /subjects'), ['kept', 'new', 'newer'])
  },
  { brokerCount: 3 }
)

scenario('a decision that must wait for a check in its turn leaves the queue', async (newTopic, cluster) => {
  const topic = newTopic()
  const registry = topic.open({ runElsewhere: async () => ({ failure: 'checked elsewhere' }) })
  const large = version('s', 1, 'long', { schema: '"long"'.padEnd(40_000) })

  void cluster.before('InitProducerId', () => topic.append({ key: schemaKey(large), value: large }))
  assert.match((await register(registry, 's')).message, /checked elsewhere/)
})

scenario(
  'nothing is written to a topic that also deletes by retention, until its policy is corrected',
  async (newTopic, cluster) => {
    const topic = newTopic()
    await topic.create('compact,delete')
    const registry = topic.open()
    for (const _ of [1, 2]) assert.match((await register(registry, 's')).message, /loses schemas/)

    await cluster.admin.incrementalAlterConfigs([
      { type: 'TOPIC', name: topic.name, ops: [{ name: 'cleanup.policy', value: 'compact' }] }
    ])
    assert.equal((await register(registry, 't', 'long')).id, 1)
  }
)

scenario('a deletion has a tombstone for each spelling of its key, and for no other key', async (newTopic) => {
  const topic = newTopic()
  await topic.append(
    ...[...'sst'].map((subject, seq) => ({
      key: { ...scopeKey('CONFIG', subject), seq },
      value: { subject, compatibilityLevel: 'FULL' }
    })),
    { key: { ...scopeKey('MODE', 's'), seq: 3 }, value: { mode: 'READWRITE' } }
  )

  for (const kind of ['config', 'mode']) await call(topic.open(), `DELETE /${kind}/s`)
  assert.deepEqual(await topic.uncommittedView(), [{ subject: 't', compatibilityLevel: 'FULL' }])
})
