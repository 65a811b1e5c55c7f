import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Topics } from '../src/topics.ts'
import { createPair, failure, outcomes, topics } from './pairs.ts'

const partitions = (length: number) => ({ partitions: Array.from({ length }, () => ({ replicas: [{}] })) })
const unknown = failure('UNKNOWN_TOPIC_OR_PARTITION', true)

test("internal topics and the target's own records are not copied", () => {
  const names = [
    'orders',
    'east.orders',
    'north.east.orders',
    'north.orders',
    '__offsets',
    'mm2-offsets.a.internal',
    'secret',
    'heartbeats'
  ]
  assert.deepEqual(names.filter(createPair({ 'topics.exclude': 'secret' }).topicFilter()), [
    'orders',
    'north.orders',
    'heartbeats'
  ])
  assert.deepEqual(names.filter(createPair({ topics: 'order' }).topicFilter()), ['heartbeats'])
})

test('a topic with a temporary error keeps being copied alongside the others, and unused patterns are found', async () => {
  const responses = [outcomes({ a: partitions(1), b: partitions(2) }), outcomes({ a: partitions(3) }, { b: unknown })]
  const source = { listTopics: topics('a', 'b'), describeTopics: () => responses.shift() }
  const found = new Topics(createPair({ topics: 'a, b, c.*' }, source), () => undefined)
  await found.find()
  assert.equal(found.isIncomplete, false)
  assert.deepEqual(found.unmatched, ['c.*'])
  assert.deepEqual(Object.fromEntries(await found.find()), { a: 3, b: 2 })
  assert.equal(found.isIncomplete, true)
  found.isIncomplete = false
  responses.push(outcomes({ a: partitions(3) }, { b: failure('DENIED', false) }))
  assert.deepEqual(Object.fromEntries(await found.find()), { a: 3 })
  assert.equal(found.isIncomplete, false)
})

test('a copy gets the partitions and own settings of its topic, and waits until those are known', async () => {
  const entries = [
    { name: 'retention.ms', value: '-1', source: 'DYNAMIC_TOPIC_CONFIG' },
    { name: 'min.insync.replicas', value: '3', source: 'DYNAMIC_TOPIC_CONFIG' },
    { name: 'segment.bytes', value: '5', source: 'STATIC_BROKER_CONFIG' },
    { name: 'flush.ms', value: '5', source: 'DEFAULT_CONFIG' }
  ]
  const source = { describeConfigs: () => outcomes({ 'TOPIC:a': { name: 'a', entries } }, { 'TOPIC:late': unknown }) }
  const calls: unknown[] = []
  const errors = {
    'west.refused': failure('POLICY_VIOLATION', false),
    'west.raced': failure('TOPIC_ALREADY_EXISTS', false)
  }
  const target = {
    listTopics: topics(),
    createTopics: (wanted: unknown[]) => calls.push(wanted[0]) && outcomes({}, errors),
    describeTopics: () => outcomes({ 'west.raced': partitions(1) }),
    createPartitions: (wanted: unknown) => calls.push(wanted) && outcomes()
  }
  const wanted = new Map(Object.entries({ a: 2, late: 1, refused: 1, raced: 3 }))
  const ready = await new Topics(createPair({}, source, target), () => undefined).createRemoteTopics(wanted)
  assert.deepEqual(Object.fromEntries(ready), { a: 2, raced: 3 })
  assert.deepEqual(calls, [
    { name: 'west.a', numPartitions: 2, replicationFactor: 1, configs: { 'retention.ms': '-1' } },
    { 'west.raced': 3 }
  ])
})

test('an internal topic that another process has just created is not an error', async () => {
  const admin = (code: string) => ({
    listTopics: topics(),
    createTopics: async (_: unknown, options?: { ifNotExists?: boolean }) => {
      if (code !== 'TOPIC_ALREADY_EXISTS' || !options?.ifNotExists) throw failure(code, false)
    }
  })
  const create = (code: string) => {
    const pair = createPair({}, admin(code))
    return pair.createInternalTopic(pair.sourceKafka, 't', 'replication.factor')
  }
  await create('TOPIC_ALREADY_EXISTS')
  await assert.rejects(create('POLICY_VIOLATION'))
})

test('a copy gets all settings but the refused ones and those of schemas, and keeps its tier', async () => {
  const own = { 'local.retention.ms': '9', 'message.format.version': '3.0', 'retention.ms': '10' }
  const entries = () => [
    ...Object.entries({ ...own, 'confluent.value.schema.validation': 'true' }).map(([name, value]) => ({
      name,
      value
    })),
    { name: 'remote.storage.enable', value: 'false', source: 'DEFAULT_CONFIG' }
  ]
  const source = { listTopics: topics('a'), describeConfigs: () => outcomes({ a: { name: 'a', entries: entries() } }) }
  let stored: object = { 'remote.storage.enable': 'true' }
  const store = (configs: object, validateOnly = false) => {
    const next = { ...stored, ...configs }
    if ('message.format.version' in next || ('local.retention.ms' in next && !('retention.ms' in next)))
      return outcomes({}, { 'west.a': failure('INVALID_CONFIG', false) })
    if (!validateOnly) stored = next
    return outcomes()
  }
  const target = {
    listTopics: topics(),
    describeTopics: () => outcomes(),
    describeConfigs: () => {
      const found = Object.entries(stored).map(
        ([name, value]) => [name, { value, source: 'DYNAMIC_TOPIC_CONFIG' }] as const
      )
      return outcomes({ copy: { entries: new Map(found) } })
    },
    createTopics: ([{ configs }]: { configs: object }[], options?: { validateOnly: boolean }) =>
      store(configs, options?.validateOnly),
    incrementalAlterConfigs: ([{ ops }]: { ops: { name: string; value: string }[] }[]) =>
      store(Object.fromEntries(ops.map(({ name, value }) => [name, value])))
  }
  const warnings: string[] = []
  const copies = new Topics(createPair({}, source, target), (message) => warnings.push(message.split(' (')[0]))
  assert.equal((await copies.createRemoteTopics(new Map([['a', 1]]))).size, 1)
  const expected = { 'remote.storage.enable': 'true', 'local.retention.ms': '9', 'retention.ms': '10' }
  assert.deepEqual(stored, expected)
  own['retention.ms'] = '-1'
  await copies.syncConfigs(['a'])
  assert.deepEqual(stored, { ...expected, 'retention.ms': '-1' })
  assert.deepEqual(warnings, Array(2).fill('west.a does not get message.format.version=3.0'))
})

/** The target responds to the changes of the copy of `a` with `codes`; an empty one is a success. */
function refusing(codes: string[], described = outcomes()) {
  const entries = [{ name: 'retention.ms', value: '-1' }]
  const source = { listTopics: topics('a'), describeConfigs: () => outcomes({ a: { name: 'a', entries } }) }
  const dryRuns: boolean[] = []
  const respond = (_: unknown, { validateOnly = false } = {}) => {
    const code = codes[dryRuns.push(validateOnly) - 1]
    return outcomes({}, code ? { 'west.a': failure(code, code === 'AWAY') } : {})
  }
  const target = {
    listTopics: topics(),
    createTopics: respond,
    incrementalAlterConfigs: respond,
    describeTopics: () => described,
    describeConfigs: () => outcomes()
  }
  const warnings: string[] = []
  return { dryRuns, warnings, copies: new Topics(createPair({}, source, target), (line) => warnings.push(line)) }
}

test('settings are tried in dry runs, and a copy that another task creates meanwhile is used', async () => {
  for (const [code, count] of [
    ['TOPIC_ALREADY_EXISTS', 1],
    ['DENIED', 0]
  ] as const) {
    const { copies, dryRuns } = refusing(['INVALID_CONFIG', '', code])
    const { size } = await copies.createRemoteTopics(new Map([['a', 1]]))
    assert.deepEqual(size, count)
    assert.deepEqual(dryRuns, [false, true, false])
    assert.equal(copies.isIncomplete, false)
  }
})

test('the partitions of a copy that its broker does not know yet are checked again soon', async () => {
  const { copies } = refusing([], outcomes({}, { 'west.a': unknown }))
  assert.equal((await copies.createRemoteTopics(new Map([['a', 1]]))).size, 1)
  assert.equal(copies.isIncomplete, true)
})

test('a copy that keeps its settings is reported, and tried again soon after an outage', async () => {
  for (const codes of [
    ['DENIED'],
    ['AWAY'],
    ['INVALID_CONFIG', 'AWAY'],
    ['INVALID_REQUEST', 'AWAY'],
    ['POLICY_VIOLATION', 'AWAY']
  ]) {
    const { copies, warnings } = refusing(codes)
    await copies.syncConfigs(['a'])
    assert.equal(warnings.length, 1)
    assert.equal(copies.isIncomplete, codes.includes('AWAY'))
  }
})

test('each copy has its own settings and errors, while one of them refuses a setting', async () => {
  const names = ['denied', 'a', 'b']
  const entries = (name: string) => ['own', 'refused'].map((setting) => ({ name: setting, value: name }))
  const source = {
    listTopics: topics(...names),
    describeConfigs: () => outcomes(Object.fromEntries(names.map((name) => [name, { name, entries: entries(name) }])))
  }
  const stored = new Set<string>()
  const respond = (all: { name: string; configs: Record<string, string> }[]) => {
    const refused = all.filter(({ configs }) => 'refused' in configs)
    if (refused.length === 0) stored.add(`${all[0].name}=${all[0].configs.own}`)
    return outcomes(
      {},
      Object.fromEntries(
        refused.map(({ name }) => [name, failure(name === 'west.denied' ? 'DENIED' : 'INVALID_CONFIG', false)])
      )
    )
  }
  const target = {
    listTopics: topics(),
    describeConfigs: () => outcomes(),
    describeTopics: () => outcomes({ 'west.a': partitions(1), 'west.b': partitions(1) }),
    createPartitions: () => outcomes({}, { 'west.a': failure('DENIED', false) }),
    createTopics: respond,
    incrementalAlterConfigs: (all: { name: string; ops: { name: string; value: string }[] }[]) =>
      respond(all.map(({ name, ops }) => ({ name, configs: Object.fromEntries(ops.map((op) => [op.name, op.value])) })))
  }
  const copies = new Topics(createPair({}, source, target), () => undefined)
  const ready = await copies.createRemoteTopics(new Map(names.map((name) => [name, 2])))
  await copies.syncConfigs(names)
  assert.deepEqual(Object.fromEntries(ready), { a: 1, b: 2 })
  assert.deepEqual([...stored], ['west.a=a', 'west.b=b'])
  assert.equal(copies.isIncomplete, false)
})

test("a name that has the source's alias twice is skipped with one warning, unless the setting decides", async () => {
  const plain = ['orders', 'west.orders', 'north.orders', 'north.west']
  const cyclic = ['north.west.orders', 'north.west.heartbeats']
  const twice = ['north.west.north.west.orders']
  for (const [settings, copied, warned] of [
    [{}, [...plain, ...cyclic], twice],
    [{ 'odradek.cycles.skip': 'true' }, plain, []],
    [{ 'odradek.cycles.skip': 'false' }, [...plain, ...cyclic, ...twice], []],
    [{ 'replication.policy.class': 'IdentityReplicationPolicy' }, [...plain, ...cyclic, ...twice], []]
  ] as const) {
    const source = {
      listTopics: topics(...plain, ...cyclic, ...twice),
      describeTopics: (names: string[]) => outcomes(Object.fromEntries(names.map((name) => [name, partitions(1)])))
    }
    const warnings: string[] = []
    const found = new Topics(createPair(settings, source), (message) => warnings.push(message.split(' ')[0]))
    await found.find()
    assert.deepEqual([...(await found.find()).keys()], copied)
    assert.deepEqual(warnings, warned)
  }
})

test('a copied limit on the age of records is lifted only for a record that is older', async () => {
  const name = 'message.timestamp.before.max.ms'
  const entries = new Map([[name, { name, value: '1000', source: 'DYNAMIC_TOPIC_CONFIG' }]])
  const describeConfigs = () => outcomes({ a: { name: 'a', entries } })
  const target = { describeConfigs, incrementalAlterConfigs: () => outcomes() }
  const copies = new Topics(createPair({}, { describeConfigs }, target), () => undefined)
  assert.deepEqual([await copies.liftAgeLimit('a', 1000), await copies.liftAgeLimit('a', 1001)], [false, true])
})
