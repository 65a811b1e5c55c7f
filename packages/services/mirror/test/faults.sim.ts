// MirrorMaker while records are refused, topics are denied or deleted, requests fail, and clusters have just started.
import assert from 'node:assert/strict'
import { CHECKPOINTS, EXACTLY_ONCE, type Flow, OFFSETS, OFTEN, offsetKey, scenario } from './flow.ts'

const WITH_ACLS = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true'
}
const AHEAD = 'message.timestamp.after.max.ms'
const allowFuture = (topic: string) => [
  { type: 'TOPIC' as const, name: topic, ops: [{ name: AHEAD, value: '86400000' }] }
]

/** The second of three records in the topic `a` is too far ahead for east. */
async function sendFutureRecord(flow: Flow): Promise<void> {
  await flow.createTopic('a')
  await flow.west.admin.incrementalAlterConfigs(allowFuture('a'))
  const timestamp = flow.machine.world.clock.now() + 10_800_000
  await flow.west.kafka.producer().sendBatch('a', [{ value: 'a' }, { value: 'b', timestamp }, { value: 'c' }])
}

for (const [mode, more] of Object.entries({ 'at least once': {}, 'exactly once': EXACTLY_ONCE })) {
  scenario(`other topics are copied while a record is refused, and that record later, ${mode}`, async (flow) => {
    const settings = { ...more, 'config.properties.exclude': AHEAD }
    await sendFutureRecord(flow)
    await flow.createTopic('other', '1')
    const first = await flow.start(settings)
    await flow.west.until(async () => /^a-0 waits at offset 1, .*timestamp/i.test(await flow.problems()))

    await flow.send('a', 'd')
    await flow.send('other', '2')
    await flow.expectCopy('other', '12')
    await flow.expectCopy('a', 'a')
    await first.stop()

    flow.machine.warnings.length = 0
    await flow.start(settings)
    await flow.west.until(() => flow.warnings(/a-0 waits at offset 1/).length > 0)
    await flow.east.admin.incrementalAlterConfigs(allowFuture('west.a'))
    await flow.expectCopy('a', 'abcd')
    await flow.expectCopy('other', '12')
    await flow.west.until(async () => (await flow.problems()) === '')
  })
}

scenario('a topic with a refused record is copied from its start when it is replaced', async (flow) => {
  await sendFutureRecord(flow)
  await flow.createTopic('other')
  await flow.start({ 'config.properties.exclude': AHEAD })
  await flow.expectCopy('a', 'a')

  await flow.createTopic('a', 'vwxyz')
  await flow.expectCopy('a', 'avwxyz')
  assert.equal(await flow.problems(), '')
})

scenario(
  'the other topics are copied while one is denied or deleted, and it catches up',
  async (flow) => {
    await flow.createTopic('a', 'a')
    await flow.createTopic('other', '1')
    await flow.start({ 'sync.topic.acls.enabled': 'false' })
    await flow.expectCopy('a', 'a')

    const allowed = { resourceType: 'TOPIC', resourceName: 'a', principal: 'User:ANONYMOUS', operation: 'ALL' } as const
    const denial = { ...allowed, permission: 'DENY', operation: 'READ' } as const
    await flow.west.admin.createAcls([allowed, denial])
    await flow.west.until(() => flow.warnings(/a-0: .*authoriz/i).length > 0)
    await flow.send('a', 'b')
    await flow.send('other', '2')
    await flow.expectCopy('other', '12')
    assert.equal(flow.warnings(/authoriz/i).length, 1)

    await flow.west.admin.deleteAcls([denial])
    await flow.expectCopy('a', 'ab')
    await flow.west.admin.deleteTopics(['a'])
    await flow.send('other', '3')
    await flow.expectCopy('other', '123')
  },
  WITH_ACLS
)

for (const creates of ['true', 'false']) {
  scenario(
    `a deleted copy is created again long before the next search (auto.create.topics.enable=${creates})`,
    async (flow) => {
      await flow.createTopic('a', 'a', 2)
      await flow.createTopic('other', '1')
      await flow.start()
      await flow.expectCopy('a', 'a')

      // The worker stops asking for records while so many wait.
      const letters = 'x'.repeat(18_000)
      await flow.east.admin.deleteTopics(['west.a'])
      await flow.send('a', letters, 1)
      await flow.send('other', '2')
      await flow.expectCopy('other', '12')
      await flow.expectCopy('a', letters)
    },
    { 'auto.create.topics.enable': creates }
  )
}

scenario('waiting records get a new copy although their topic is gone too', async (flow) => {
  await flow.createTopic('a', 'a')
  await flow.start()
  await flow.expectCopy('a', 'a')

  const denied = flow.east.inject('CreateTopics', { error: 'POLICY_VIOLATION' })
  await flow.east.admin.deleteTopics(['west.a'])
  await flow.send('a', 'b')
  await flow.west.sleep(1000)
  await flow.west.admin.deleteTopics(['a'])
  await flow.west.until(() => denied.count > 0)
  denied.remove()
  await flow.expectCopy('a', 'b')

  await flow.west.sleep(6000)
  flow.machine.warnings.length = 0
  await flow.west.sleep(6000)
  assert.deepEqual(flow.machine.warnings, [], 'the deleted topic is left alone then')
})

for (const [side, api] of [
  ['west', 'CreateTopics'],
  ['west', 'DescribeTopicPartitions'],
  ['west', 'DescribeConfigs'],
  ['east', 'CreateTopics']
] as const) {
  scenario(`a topic is copied with its settings soon after an outage of ${api} in ${side}`, async (flow) => {
    await flow.createTopic('a', 'abc')
    const first = await flow.start({ topics: 'none', 'emit.offset-syncs.enabled': 'false' })
    await first.stop()

    const outage = flow[side].inject(api, { close: 'before' })
    const maker = await flow.start({ 'admin.timeout.ms': '1000' })
    await flow.west.sleep(3000)
    outage.remove()

    await flow.expectCopy('a', 'abc')
    const [{ entries }] = (await flow.east.admin.describeConfigs([{ type: 'TOPIC', name: 'west.a' }])).values()
    assert.ok(outage.count > 0)
    assert.equal(entries.get('retention.ms')?.value, '-1')
    assert.equal(maker.status()[0].state, 'RUNNING')
  })
}

scenario(
  'denied ACLs are reported once and wait for their interval, and a missing authorizer is tolerated',
  async (flow) => {
    await flow.createTopic('a', 'a')
    const first = await flow.start()
    await flow.expectCopy('a', 'a')
    await first.stop()
    assert.deepEqual(flow.machine.warnings, [])

    const denied = flow.west.inject('DescribeAcls', { error: 'CLUSTER_AUTHORIZATION_FAILED' })
    await flow.start({ 'sync.topic.acls.enabled': 'true' })
    await flow.west.sleep(8000)
    assert.equal(denied.count, 1)
    assert.equal(flow.machine.warnings.length, 1)
  }
)

scenario('a pattern without a topic or a group is reported once', async (flow) => {
  await flow.start({
    topics: 'unused',
    groups: 'unused',
    'emit.checkpoints.enabled': 'true',
    'refresh.topics.interval.seconds': '1',
    'refresh.groups.interval.seconds': '1',
    'emit.checkpoints.interval.seconds': '1'
  })
  await flow.west.sleep(4000)
  assert.equal(flow.warnings(/unused matches no topic/).length, 1)
  assert.equal(flow.warnings(/unused matches no group/).length, 1)
})

scenario('three processes start together on clusters whose metadata lags, and copy each record once', async (flow) => {
  await flow.createTopic('a', '', 3)
  for (const [partition, letter] of [...'abc'].entries()) await flow.send('a', letter, partition)
  await flow.west.admin.alterConsumerGroupOffsets('billing', [{ topic: 'a', partition: 0, offset: 1 }])
  for (const cluster of [flow.west, flow.east]) cluster.metadataDelayMs = 1000

  const settings = {
    ...EXACTLY_ONCE,
    'tasks.max': '3',
    'emit.heartbeats.enabled': 'true',
    'emit.checkpoints.enabled': 'true',
    'emit.checkpoints.interval.seconds': '1'
  }
  await Promise.all([1, 2, 3].map(() => flow.start(settings)))
  for (const topic of ['heartbeats', CHECKPOINTS]) {
    await flow.east.until(async () => (await flow.east.read(topic)).length > 0)
  }
  await flow.expectCopy('a', 'abc')
})

scenario(
  'the status skips foreign records, and reports a position beyond the end and a cluster that is away',
  async (flow) => {
    await flow.createTopic('a', 'abcdefg', 2)
    await flow.storeOffset(offsetKey('a'), { offset: 4 })
    await flow.storeOffset(offsetKey('a', 1), { offset: 9 })
    const foreign = [offsetKey('a').replace('west', 'north'), offsetKey('a').replace('Source', 'Checkpoint')]
    for (const key of [...foreign, '{', 'null', '{}', '[]', '["MirrorSourceConnector",null]']) {
      await flow.storeOffset(key, { offset: 0 })
    }
    await flow.east.kafka.producer().send(OFFSETS, { key: offsetKey('a', 5), value: '{' })

    const { topics, problems } = await flow.status()
    assert.match(problems.join('\n'), /^no process.*\nwest.a does not exist yet\na-1 ends before.*$/)
    assert.deepEqual(topics, [{ topic: 'a', copy: 'west.a', lag: 2 }])

    await flow.west.admin.deleteRecords([{ topic: 'a', partition: 0, beforeOffset: 6 }])
    assert.equal((await flow.status()).topics[0].lag, 1, 'deleted records are no lag')

    flow.east.inject('ListGroups', { close: 'before' })
    assert.match(await flow.problems({ 'admin.timeout.ms': '1000' }), /ListGroups|listGroups/)
    assert.equal(await flow.machine.openConnections(), 0)
  }
)

const AGE = 'message.timestamp.before.max.ms'
const readAgeLimit = async (flow: Flow, name: string) =>
  (await flow.east.admin.describeConfigs([{ type: 'TOPIC', name }])).get(`TOPIC:${name}`)?.entries.get(AGE)?.value

/** The records of `a` have outlived the limit of their topic, and those of `young` have not. */
async function sendAgedRecords(flow: Flow): Promise<void> {
  await flow.west.admin.createTopics([
    { name: 'a', configs: { [AGE]: '5000' } },
    { name: 'young', configs: { [AGE]: '600000' } }
  ])
  await using producer = flow.west.kafka.producer()
  for (const topic of ['a', 'young']) await producer.sendBatch(topic, [{ value: 'a' }, { value: 'b' }, { value: 'c' }])
  await flow.west.sleep(6000)
}

for (const [mode, more] of Object.entries({ 'at least once': {}, 'exactly once': EXACTLY_ONCE })) {
  scenario(`a copied limit on the age of records is lifted only while it blocks the copy, ${mode}`, async (flow) => {
    await sendAgedRecords(flow)
    await flow.start({ ...more, 'sync.topic.configs.interval.seconds': '60' })
    await flow.expectCopy('a', 'abc')
    await flow.expectCopy('young', 'abc')
    assert.equal(await readAgeLimit(flow, 'west.young'), '600000')

    await flow.west.sleep(61_000)
    assert.equal(await readAgeLimit(flow, 'west.a'), '5000')
  })
}

scenario('a flow with one partition lifts a copied limit on the age of records instead of failing', async (flow) => {
  await sendAgedRecords(flow)
  await flow.start({ topics: 'a' })
  await flow.expectCopy('a', 'abc')
})

scenario("a limit on the age of records that the target's administrator has set is not lifted", async (flow) => {
  await sendAgedRecords(flow)
  await flow.east.admin.createTopics([{ name: 'west.a', configs: { [AGE]: '4000' } }])
  await flow.start({ 'sync.topic.configs.enabled': 'false' })
  await flow.west.until(() => flow.warnings(/a-0 waits at offset 0/).length > 0)
  await flow.west.sleep(5000)
  assert.equal(await readAgeLimit(flow, 'west.a'), '4000')
})

const QUICK_COMPACTION = {
  'log.cleaner.backoff.ms': '200',
  'log.cleaner.min.cleanable.ratio': '0',
  'log.initial.task.delay.ms': '0',
  'log.roll.ms': '500',
  'log.cleaner.delete.retention.ms': '2000'
}

scenario(
  'a worker that missed the tombstone of an offset does not resume from that offset',
  async (flow) => {
    const key = offsetKey('a')
    const hasKey = async () => (await flow.east.read(OFFSETS)).some(({ rawKey }) => String(rawKey) === key)
    await flow.storeOffset(key, { offset: 1 })
    await flow.createTopic('other', '1')
    await flow.start(OFTEN)
    await flow.expectCopy('other', '1')

    {
      using _cut = flow.east.cutOff('mirror')
      await flow.east.sleep(8000)
      await flow.east.kafka.producer().send(OFFSETS, { key, value: null })
      for (let round = 0; await hasKey(); round++) {
        assert.ok(round < 30, 'the tombstone is removed')
        await flow.east.sleep(1000)
        await flow.storeOffset(offsetKey('unused'), { offset: round })
      }
    }

    await flow.createTopic('a', 'abc')
    await flow.expectCopy('a', 'abc')
  },
  QUICK_COMPACTION
)
