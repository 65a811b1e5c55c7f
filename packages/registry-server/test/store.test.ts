import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { Registry } from '../src/index.ts'
import { type RegistryRecord, schemaKey, scopeKey } from '../src/records.ts'
import { Store, type StoreOptions } from '../src/store.ts'
import { ensureTransactionLog } from '../src/transaction-log.ts'
import { FakeCluster, failure } from './fake-cluster.ts'
import { call } from './support.ts'

test('a full queue refuses a write, and failed writes give their places back', async () => {
  // Each reading of this clock is past the last deadline, so a write fails when its turn comes.
  let minutes = 0
  const world = { clock: { monotonicMs: () => minutes++ * 60_000 } }
  const store = new Store({ world, kafka: { admin() {} } } as unknown as StoreOptions)
  store.catchUp = async () => {}
  const write = () => store.write(() => ({ records: [{} as RegistryRecord], response: 'written' })).catch(String)
  const outcomes = await Promise.all(Array.from({ length: 1001 }, write))
  assert.match(outcomes[999], /took too long/)
  assert.match(outcomes[1000], /Too many writes/)
  assert.match(await write(), /took too long/)
})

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

test('after a failure of any one call each write has happened once, also for a reader of aborted records', async () => {
  for (let step = 0, left = -1; left < 0; step++) {
    const cluster = new FakeCluster()
    const registry = cluster.open()
    left = step
    cluster.intercept = () => left-- === 0 && failure('REQUEST_TIMED_OUT')
    const deleteLatest = () => call(registry, 'DELETE /subjects/s/versions/latest')
    for (const write of [() => register(registry, 's'), () => register(registry, 's', 'long'), deleteLatest]) {
      const before = cluster.calls.length
      if ((await write()).error_code === undefined) continue
      assert.equal(cluster.calls.lastIndexOf('describeTopics'), before, 'only the first read is not tried again')
      await write()
    }
    const expected = [version('s', 1, 'int'), version('s', 2, 'long', { version: 2, deleted: true })]
    assert.deepEqual(cluster.uncommittedView, expected, cluster.calls[step])
    cluster.intercept = () => undefined
    assert.deepEqual(await call(registry, 'GET /subjects/s/versions'), [1])
    await registry.close()
    assert.deepEqual([cluster.clients.size, cluster.warnings], [0, []])
  }
})

test('a writer that another overtakes decides again, and writes nothing if its schema is there by then', async () => {
  for (const moment of ['createTopics', 'describeTransactions', 'init', 'init response', 'send', 'commit'])
    for (const [subject, type, id] of [
      ['t', 'long', 2],
      ['s', 'int', 1]
    ] as const) {
      const cluster = new FakeCluster()
      cluster.once(moment, () => register(cluster.open(), subject, type))
      assert.equal((await register(cluster.open(), 's')).id, id, moment)
      assert.equal(cluster.calls.filter((name) => name === 'commit response').length, id)
    }
})

test('the next write restores each key of an aborted transaction, and only the next', async () => {
  for (const [line, body] of [
    ['POST /subjects/:.new:s/versions', { schema: '"long"' }],
    ['DELETE /subjects/s'],
    ['DELETE /contexts/.old'],
    ['DELETE /config/s'],
    ['DELETE /mode/s'],
    ['PUT /config', { compatibility: 'NONE' }],
    ['PUT /mode', { mode: 'READONLY' }]
  ] as const) {
    const cluster = new FakeCluster()
    const registry = cluster.open()
    const context = { tenant: 'default', context: '.old' }
    cluster.append({ keytype: 'CONTEXT', ...context, magic: 0 }, context)
    cluster.append(scopeKey('CONFIG', 's'), { subject: 's', compatibilityLevel: 'FULL' })
    cluster.append(scopeKey('MODE', 's'), { subject: 's', mode: 'READWRITE' })
    cluster.append(schemaKey({ subject: 's', version: 1 }), version('s', 1, 'int'))
    const before = cluster.uncommittedView
    cluster.once('commit', () => failure('TRANSACTIONAL_ID_AUTHORIZATION_FAILED'))
    assert.equal((await call(registry, line, body)).error_code, 50001)
    assert.deepEqual([await call(registry, 'GET /subjects'), cluster.nowMs], [['s'], 0])
    await register(registry, 't')
    assert.deepEqual([cluster.uncommittedView, cluster.clients.size], [[...before, version('t', 1, 'int')], 3], line)
    cluster.calls.length = 0
    await register(registry, 'u')
    assert.deepEqual(
      cluster.calls.filter((name) => /^(send|init)$/.test(name)),
      ['send']
    )
  }
})

test('writes of one instance take turns, and a refusal in the queue keeps the producer', async () => {
  const cluster = new FakeCluster()
  const registry = cluster.open()
  await call(registry, 'POST /subjects/s', { schema: '"int"' })
  const responses = await Promise.all(['int', 'string', 'long', 'int'].map((type) => register(registry, 's', type)))
  assert.deepEqual([responses.map(({ id, error_code }) => id ?? error_code), cluster.nowMs], [[1, 40901, 2, 1], 0])
  cluster.calls.length = 0
  await register(cluster.open(), 's')
  assert.ok(!cluster.calls.includes('init'), 'a known schema fences nobody')
})

test('a write is tried again after growing waits, until its deadline or the end of the registry', async () => {
  const cluster = new FakeCluster()
  const registry = cluster.open()
  const timesMs: number[] = []
  cluster.intercept = (name) => name === 'init' && timesMs.push(cluster.nowMs) && failure('NOT_COORDINATOR')
  assert.match((await register(registry, 's')).message, /NOT_COORDINATOR/)
  assert.deepEqual([timesMs.slice(0, 8), timesMs.at(-1)], [[0, 25, 75, 175, 375, 775, 1275, 1775], 29_775])
  cluster.once('init', () => registry.close().then(() => failure('CLOSED')))
  assert.deepEqual([(await register(registry, 's')).error_code, cluster.clients.size, cluster.log], [50001, 0, []])
})

test('a slow read goes on while it makes progress, and a writer outlasts the open transaction of a dead one', async () => {
  const cluster = new FakeCluster()
  const registry = cluster.open()
  for (const subject of 'abc') cluster.append(scopeKey('MODE', subject), { mode: 'READONLY' })
  cluster.append({ keytype: 'OTHER', magic: 0 }, {})
  cluster.intercept = (name) => {
    if (name === 'poll') cluster.nowMs += 9000
  }
  await registry.load()
  assert.equal(cluster.warnings.length, 1)
  cluster.intercept = () => undefined
  await register(registry, 's')
  cluster.once('commit', () => failure('SASL_AUTHENTICATION_FAILED'))
  await register(cluster.open(), 'dead', 'long')
  assert.deepEqual(
    [(await register(registry, 't', 'string')).id, await call(registry, 'GET /subjects')],
    [2, ['s', 't']]
  )
})

test('readers that wait share a read, but none joins a read that began before it', async () => {
  const cluster = new FakeCluster()
  const [writer, reader] = [cluster.open(), cluster.open()]
  await register(writer, 's')
  let later: Promise<unknown>[] = []
  cluster.once('listOffsets response', async () => {
    await register(writer, 't')
    cluster.calls.length = 0
    later = [1, 2].map(() => call(reader, 'GET /subjects'))
    await setImmediate()
    assert.deepEqual(cluster.calls, [])
  })
  await reader.load()
  assert.deepEqual(await Promise.all(later), [
    ['s', 't'],
    ['s', 't']
  ])
  assert.equal(cluster.calls.filter((name) => name === 'listOffsets').length, 1)
})

test('stale metadata is taken neither for an empty topic nor for a deleted one', async () => {
  const cluster = new FakeCluster()
  const first = cluster.open()
  await register(first, 's')
  cluster.intercept = (name) =>
    name === 'describeTopics' && cluster.nowMs === 0 && failure('UNKNOWN_TOPIC_OR_PARTITION')
  assert.deepEqual(await call(first, 'GET /subjects'), ['s'])
  assert.deepEqual([(await register(cluster.open(), 't', 'long')).id, cluster.warnings], [2, []])
  cluster.topicId = undefined
  cluster.once('createTopics', () => failure('NOT_CONTROLLER'))
  assert.match((await register(cluster.open(), 'u')).message, /was deleted/)
  assert.match((await call(first, 'GET /subjects')).message, /was deleted/)
  assert.equal(cluster.created.length, 1)
})

test('a new topic has the wanted replicas if there are brokers for them, also on brokers that describe no transactions', async () => {
  for (const [brokers, wanted, replicationFactor] of [
    [4, undefined, 3],
    [4, 2, 2],
    [1, 2, 1]
  ] as const) {
    const cluster = Object.assign(new FakeCluster(), { brokers })
    cluster.intercept = (name) => name === 'describeTransactions' && failure('UNSUPPORTED_VERSION')
    await register(cluster.open({ replicationFactor: wanted }), 's')
    assertFields(cluster.created, [{ replicationFactor, configs: { 'cleanup.policy': 'compact' } }])
    assert.deepEqual(
      cluster.calls.slice(0, 2),
      ['describeTopics', 'describeCluster'],
      'the log of transactions comes first'
    )
  }
})

test('a known id is served while Kafka is away, unless another context may be meant or the topic is another', async () => {
  const cluster = new FakeCluster()
  const registry = cluster.open()
  const served = (...paths: string[]) =>
    Array.fromAsync(paths, async (path) => (await call(registry, `GET /schemas/ids/${path}`)).error_code ?? 200)
  await register(registry, 's')
  cluster.intercept = () => failure('NETWORK_EXCEPTION')
  cluster.calls.length = 0
  cluster.nowMs += 1001
  assert.deepEqual([await served('1', '1?subject=s'), cluster.calls], [[200, 200], ['describeTopics']])
  assert.deepEqual(await served('1?subject=t', '2', '1?fetchMaxId=true', '1/subjects'), [200, 50001, 50001, 50001])
  const { topicId } = cluster
  Object.assign(cluster, { topicId: 'other', intercept() {} })
  assert.deepEqual(await served('1?subject=t', '1'), [50001, 50001])
  cluster.topicId = topicId
  await register(registry, ':.x:t', 'long')
  cluster.intercept = () => failure('NETWORK_EXCEPTION')
  assert.deepEqual(await served('1', '1?subject=t'), [200, 50001])
})

test('the log of transactions is created only where the brokers cannot, and nobody has chosen its replicas', async () => {
  const ensure = async ({
    brokers = 1,
    code = 'UNKNOWN_TOPIC_OR_PARTITION',
    factor = 3,
    source = 'DEFAULT_CONFIG',
    offsets = 1,
    refusal = ''
  }) => {
    const get = (name: string) => ({
      source,
      value: name.startsWith('offsets') ? offsets : name.endsWith('factor') ? factor : 2
    })
    const created: object[] = []
    const admin = {
      describeCluster: () => ({ nodes: Array(brokers).fill({ id: 1 }) }),
      describeTopics: () => ({ outcomes: () => ({ errors: { get: () => ({ code }) } }) }),
      describeConfigs: () => ({ outcomes: () => ({ values: source === 'denied' ? [] : [{ entries: { get } }] }) }),
      createTopics: async ([topic]: object[], { ifNotExists = false }) =>
        assert.ok(!refusal && ifNotExists && created.push(topic), refusal)
    }
    await ensureTransactionLog(admin as never, { timeoutMs: 0 })
    return created
  }
  assertFields(await ensure({}), [{ replicationFactor: 1, configs: { 'min.insync.replicas': '1' } }])
  for (const cluster of [{ brokers: 0 }, { brokers: 3, factor: 5 }, { code: '' }, { factor: 1 }, { source: 'denied' }])
    assert.deepEqual(await ensure(cluster), [])
  await assert.rejects(ensure({ offsets: 2 }), /offsets.topic.replication.factor=2 needs more brokers/)
  await assert.rejects(ensure({ source: 'STATIC_BROKER_CONFIG' }), /state.log.replication.factor=3 needs more/)
  await assert.rejects(ensure({ refusal: 'denied' }), /denied/)
})

test('aborted records that cannot be read are repaired by the next attempt', async () => {
  for (let step = 0, left = -1; left < 0; step++) {
    const cluster = new FakeCluster()
    const registry = cluster.open()
    cluster.once('commit', () => failure('SASL_AUTHENTICATION_FAILED'))
    await register(registry, 'aborted', 'long')
    left = step
    cluster.intercept = (name) => name === 'poll' && left-- === 0 && failure('NETWORK_EXCEPTION')
    await register(registry, 's')
    assert.deepEqual([cluster.uncommittedView, cluster.clients.size], [[version('s', 1, 'int')], 3])
  }
})

test('a reader goes on when a broker reports an earlier end of the log, but a writer does not', async () => {
  const cluster = new FakeCluster()
  const registry = cluster.open()
  await register(registry, 's')
  cluster.log.length = 0
  assert.deepEqual(await call(registry, 'GET /subjects'), ['s'])
  assert.match((await register(registry, 't')).message, /has lost records/)
})

test('a decision that must wait for a check in its turn leaves the queue, and keeps the producer', async () => {
  const cluster = new FakeCluster()
  const registry = cluster.open({ runElsewhere: async () => ({ failure: 'checked elsewhere' }) })
  const large = version('s', 1, 'long', { schema: '"long"'.padEnd(40_000) })
  cluster.once('init', () => cluster.append(schemaKey(large), large))
  assert.match((await register(registry, 's')).message, /checked elsewhere/)
  assert.deepEqual([cluster.nowMs, cluster.clients.size], [0, 3])
})

test('a write is confirmed without a second attempt when its replay is slow, and not begun without a log of transactions', async () => {
  const cluster = new FakeCluster()
  const registry = cluster.open()
  cluster.once('describeCluster', () => failure('CLUSTER_AUTHORIZATION_FAILED'))
  assert.deepEqual([(await register(registry, 's')).error_code, cluster.created], [50001, []])
  cluster.intercept = (name) => name === 'poll' && setImmediate()
  assert.deepEqual([(await register(registry, 's')).id, cluster.nowMs], [1, 0])
})

test('nothing is written to a topic that also deletes by retention, until its policy is corrected', async () => {
  const cluster = Object.assign(new FakeCluster(), { cleanupPolicy: 'compact,delete' })
  const registry = cluster.open()
  for (const _ of [1, 2]) assert.match((await register(registry, 's')).message, /loses schemas/)
  cluster.cleanupPolicy = 'compact'
  assert.equal((await register(registry, 't', 'long')).id, 1)
})

test('a deletion has a tombstone for each spelling of its key, and for no other key', async () => {
  const cluster = new FakeCluster()
  for (const [seq, subject] of [...'sst'].entries())
    cluster.append({ ...scopeKey('CONFIG', subject), seq }, { subject, compatibilityLevel: 'FULL' })
  cluster.append({ ...scopeKey('MODE', 's'), seq: 3 }, { mode: 'READWRITE' })
  for (const kind of ['config', 'mode']) await call(cluster.open(), `DELETE /${kind}/s`)
  assert.deepEqual(cluster.uncommittedView, [{ subject: 't', compatibilityLevel: 'FULL' }])
})
