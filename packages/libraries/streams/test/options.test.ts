import assert from 'node:assert/strict'
import { test } from 'node:test'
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
