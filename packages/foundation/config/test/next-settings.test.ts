import assert from 'node:assert/strict'
import { test } from 'node:test'
import { checkStaticAllowed } from '../src/allow-list.ts'
import {
  describeTopicConfig,
  developmentProperties,
  loadBrokerConfig,
  resolveTopicConfig,
  validateDynamicBrokerConfigs,
  validateGroupConfigs,
  validateTopicConfig,
  validateTopicConfigs
} from '../src/index.ts'

type Texts = Record<string, string>
const map = (texts: Texts) => new Map(Object.entries(texts))
const node = (changes: Texts = {}) =>
  loadBrokerConfig({ properties: { ...developmentProperties({ port: 9092, dataDir: '/d' }), ...changes } }).config

test('a setting of Kafka 4.4 is accepted, unless its value needs behaviour that is not built', () => {
  assert.equal(validateTopicConfig('remote.copy.lag.ms', '5'), undefined)
  assert.equal(validateTopicConfig('max.decompressed.message.bytes', '1000'), undefined)
  checkStaticAllowed('errors.deadletterqueue.auto.create.topics.enable', 'TRUE')
  for (const [name, text] of [
    ['group.streams.assignors', 'a.Assignor'],
    ['group.streams.topology.description.plugin.class', 'a.Plugin']
  ])
    assert.throws(() => checkStaticAllowed(name, text), { code: 'CONFIG_INVALID' })
})

test('a streams group can select only the built-in assignor', () => {
  const select = (name: string) => validateGroupConfigs(node(), map({ 'streams.assignor.name': name }))?.error
  assert.deepEqual(['sticky', 'range', ''].map(select), [undefined, 'INVALID_CONFIG', 'INVALID_CONFIG'])
})

test("a topic inherits the broker's copy lag, which may not exceed the local retention", () => {
  const broker = node({ 'remote.log.storage.system.enable': 'true', 'log.remote.copy.lag.ms': '500' })
  assert.equal(resolveTopicConfig(broker, map({})).get('remote.copy.lag.ms'), 500)
  const tiered = { 'remote.storage.enable': 'true' }
  const problem = (texts: Texts) => validateTopicConfigs(broker, map({ ...tiered, ...texts }), map(tiered))
  assert.equal(problem({ 'local.retention.ms': '500', 'remote.copy.lag.bytes': '9' }), undefined)
  assert.match(problem({ 'retention.ms': '499' }) ?? '', /not exceed local.retention.ms \(effective value: 499\)/)
  assert.match(problem({ 'local.retention.bytes': '8', 'remote.copy.lag.bytes': '9' }) ?? '', /local.retention.bytes/)
  const refusal = validateDynamicBrokerConfigs(broker, map({ 'log.local.retention.ms': '499' }), 'cluster')
  assert.match(refusal?.message ?? '', /not exceed log.local.retention.ms/)
})

test('a setting of Kafka 4.4 is described from its metadata.version on, or when it is set or asked for', () => {
  const name = 'remote.copy.lag.ms'
  const described = (...args: Parameters<typeof describeTopicConfig>) =>
    describeTopicConfig(...args).find((entry) => entry.name === name)?.value
  const broker = node()
  assert.equal(described(broker, map({}), null, 30), undefined)
  assert.equal(described(broker, map({}), null, 31), '0')
  assert.equal(described(broker, map({}), new Set([name]), 30), '0')
  assert.equal(described(broker, map({ [name]: '7' }), null, 30), '7')
  assert.equal(described(node({ 'log.remote.copy.lag.ms': '8' }), map({}), null, 30), '8')
})

test('internal topics take no dead letters, and the defaults of streams groups lie within their bounds', () => {
  const refusal = validateGroupConfigs(node(), map({ 'errors.deadletterqueue.topic.name': '__consumer_offsets' }))
  assert.equal(refusal?.error, 'INVALID_CONFIG')
  assert.throws(() => node({ 'group.streams.num.warmup.replicas': '21' }), /max.warmup.replicas/)
  assert.throws(() => node({ 'group.streams.task.offset.interval.ms': '1' }), /min.task.offset.interval.ms/)
})

test('rack-aware tags of a broker or a group are neither empty nor repeated', () => {
  const name = 'streams.rack.aware.assignment.tags'
  const broker = node({ [`group.${name}`]: 'zone, hall' })
  for (const text of ['', 'zone']) assert.equal(validateGroupConfigs(broker, map({ [name]: text })), undefined)
  for (const [text, problem] of [
    ['zone, zone', /must not contain duplicate tag keys/],
    ['zone,', /values must not be empty/]
  ] as const) {
    assert.match(validateGroupConfigs(broker, map({ [name]: text }))?.message ?? '', problem)
    assert.throws(() => node({ [`group.${name}`]: text }), problem)
  }
})
