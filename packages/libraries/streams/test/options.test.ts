import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JoinWindows, Materialized, StreamsBuilder, TimeWindows } from '../src/index.ts'
import { readOptions } from '../src/runtime/options.ts'

const read = (options: object) => readOptions({ applicationId: 'app', ...options })

test('settings of clients are taken with the prefixes and the precedence of Java', () => {
  const { consumers, producer, topicConfigs, clientTags, settings, client } = read({
    'max.poll.records': '1',
    'consumer.max.poll.records': '2',
    'restore.consumer.max.poll.records': '3',
    'group.instance.id': 'one',
    'linger.ms': '7',
    'topic.min.insync.replicas': 2,
    'client.tag.zone': 'a ',
    'rack.aware.assignment.tags': 'zone\r',
    'cache.max.bytes.buffering': '0',
    producer: { 'transaction.timeout.ms': 99 }
  })
  assert.equal(consumers.main.maxPollRecords, '2')
  assert.equal(consumers.restore.maxPollRecords, '3')
  assert.equal(consumers.main.groupInstanceId, 'one')
  assert.equal(consumers.global.groupInstanceId, undefined)
  assert.deepEqual(producer, { transactionTimeoutMs: 99, lingerMs: '7' })
  assert.deepEqual(topicConfigs, { 'min.insync.replicas': '2' })
  assert.deepEqual(clientTags, { zone: 'a' })
  assert.deepEqual(client, {})
  assert.deepEqual(settings['rack.aware.assignment.tags'], ['zone'])
  assert.equal(settings['statestore.cache.max.bytes'], 0)
})

test('settings that cannot work are refused with advice', () => {
  const cases: [object, RegExp][] = [
    [{ requireCommittedOffsets: false }, /cannot be false/],
    [{ commitIntervalMs: -1 }, /at least 0/],
    [{ numStandbyReplicas: '' }, /is empty/],
    [{ numStreamThread: 2 }, /did you mean num.stream.threads/],
    [{ 'default.key.serde': 'Serde' }, /options key and value/],
    [{ 'topology.optimization': 'all' }, /give it to build/],
    [{ 'enable.transactional.statestores': true }, /no transaction buffer/],
    [{ 'statestore.uncommitted.max.bytes': 1 }, /no transaction buffer/],
    [{ 'default.interactive.query.isolation.level': 'READ_COMMITTED' }, /see uncommitted changes/],
    [{ 'topology.description.push.enabled': true }, /never sent/],
    [{ dslStoreFormat: 'header' }, /DEFAULT or HEADERS/],
    [{ applicationServer: 'host' }, /host:port/],
    [{ applicationId: '..', stateDir: 'state' }, /name of a folder/],
    [{ rackAwareAssignmentTags: ['zone'] }, /set client.tag.zone/]
  ]
  for (const [options, message] of cases) assert.throws(() => read(options), { code: 'INVALID_CONFIG', message })
})

test('an option that the application would override is refused, in every spelling', () => {
  const exactlyOnce = { processingGuarantee: 'exactly_once_v2' }
  const inConsumers = (name: string, dotted: string, value: unknown): object[] => [
    { [name]: value },
    { [dotted]: value },
    { consumer: { [name]: value } },
    { consumer: { [dotted]: value } },
    ...['', 'main.', 'restore.', 'global.'].map((kind) => ({ [`${kind}consumer.${dotted}`]: value }))
  ]
  const inStreamsGroup = (options: object): object[] => [{ groupProtocol: 'streams', ...options }]
  const refused: Record<string, object[]> = {
    isolationLevel: inConsumers('isolationLevel', 'isolation.level', 'read_uncommitted'),
    enableAutoCommit: inConsumers('enableAutoCommit', 'enable.auto.commit', 'true'),
    groupId: inConsumers('groupId', 'group.id', 'other'),
    partitionAssignmentStrategy: inConsumers('partitionAssignmentStrategy', 'partition.assignment.strategy', ['range']),
    groupProtocol: [{ consumer: { groupProtocol: 'consumer' } }],
    groupInstanceId: [{ 'restore.consumer.group.instance.id': 'one' }],
    autoOffsetReset: [{ 'global.consumer.auto.offset.reset': 'latest' }],
    transactionalId: [{ transactionalId: 'id' }, { producer: { 'transactional.id': 'id' } }],
    taskAssignor: inStreamsGroup({ taskAssignor: () => new Map() }),
    'num.standby.replicas': inStreamsGroup({ numStandbyReplicas: 1 }),
    'max.warmup.replicas': inStreamsGroup({ maxWarmupReplicas: 5 }),
    'rack.aware.assignment.strategy': inStreamsGroup({ rackAwareAssignmentStrategy: 'min_traffic' })
  }
  for (const [name, forms] of Object.entries(refused)) {
    const message = new RegExp(`^${name} cannot apply`)
    for (const form of forms)
      assert.throws(() => read({ ...exactlyOnce, ...form }), { code: 'INVALID_CONFIG', message })
  }

  const uncommitted = { processingGuarantee: 'at_least_once', consumer: { isolationLevel: 'read_uncommitted' } }
  assert.equal(read(uncommitted).consumers.main.isolationLevel, 'read_uncommitted')
  const agreeing = { 'isolation.level': 'READ_COMMITTED ', 'enable.auto.commit': false, groupId: 'app' }
  assert.equal(read({ ...exactlyOnce, ...agreeing }).consumers.main.isolationLevel, 'read_committed')
})

test('an option that cannot apply to its kind of join or table is refused', () => {
  const builder = new StreamsBuilder()
  const [stream, table, global] = [builder.stream('s'), builder.table('t'), builder.globalTable('g')]
  const grouped = stream.groupByKey()
  const windowed = grouped.windowedBy(new TimeWindows(10, { graceMs: 0 }))
  const calls: [names: string[], call: (options: never) => unknown][] = [
    [['graceMs', 'caching'], (options) => stream.join(stream, String, new JoinWindows(1), options)],
    [['store', 'logging', 'thisStore'], (options) => stream.leftJoin(table, String, options)],
    [['graceMs', 'store'], (options) => stream.join(global, (key) => key, String, options)],
    [['partitioner', 'otherPartitioner', 'retentionMs'], (options) => table.join(table, String, options)],
    [['retentionMs'], (options) => builder.table('other', options)],
    [['retentionMs'], () => grouped.count(Materialized.as<never, number>('counts').withRetention(1))],
    [['historyMs', 'entriesMax'], (options) => windowed.count(options)],
    [['untilTimeLimitMs'], () => windowed.count().suppress({ untilWindowCloses: true, untilTimeLimitMs: 1 })]
  ]
  for (const [names, call] of calls) {
    for (const name of names) {
      const message = new RegExp(`^${name} cannot apply`)
      assert.throws(() => call({ [name]: 1 } as never), { code: 'TOPOLOGY_INVALID', message })
    }
  }
  assert.throws(() => windowed.emitStrategy('onClose' as never), { code: 'TOPOLOGY_INVALID' })
})

test('a topology with a store is exactly-once by default, and explicit values keep their meaning', () => {
  const rows: [hasStores: boolean, options: object, expected: string][] = [
    [false, {}, 'at_least_once 30000'],
    [true, {}, 'exactly_once_v2 1000'],
    [true, { commitIntervalMs: 60_000 }, 'exactly_once_v2 60000'],
    [true, { 'processing.guarantee': 'at_least_once' }, 'at_least_once 30000'],
    [true, { processingGuarantee: 'exactly_once_v2' }, 'exactly_once_v2 100']
  ]
  for (const [hasStores, options, expected] of rows) {
    const { settings } = readOptions({ applicationId: 'app', ...options }, { hasStores })
    assert.equal(`${settings['processing.guarantee']} ${settings['commit.interval.ms']}`, expected)
  }
})

test('a slow transaction gets more time only if the timeout is not set', () => {
  assert.equal(read({}).slowTransactionTimeoutMs, 60_000)
  assert.equal(read({ 'producer.transaction.timeout.ms': '10000' }).slowTransactionTimeoutMs, 10_000)
})
