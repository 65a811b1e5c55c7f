// The cut-over check on real clusters. Where a finding has a fix, the scenario follows it.
import assert from 'node:assert/strict'
import { CHECKPOINTS, type Flow, MIGRATION, OFFSETS, offsetKey, SHARE_GROUPS, SYNCS, scenario } from '../flow.ts'

const REVERSED = { ...MIGRATION, 'west->east.enabled': 'false', 'east->west.enabled': 'true' }
const commit = ({ west }: Flow, offset: number) =>
  west.admin.alterConsumerGroupOffsets('g', [{ topic: 'a', partition: 0, offset }])

scenario('a group on an emptied partition skips nothing that is later produced to the copy', async (flow) => {
  await flow.createTopic('a', 'abc')
  await commit(flow, 3)
  await flow.west.admin.deleteRecords([{ topic: 'a', partition: 0, beforeOffset: 3 }])
  await flow.start(MIGRATION)
  await flow.expectFindings([])

  await flow.east.kafka.producer().send('a', { value: 'new' })
  await flow.east.sleep(2500)
  const [{ offsets }] = (await flow.east.admin.listConsumerGroupOffsets(['g'])).values()
  assert.equal(offsets.get('a-0')?.offset, 0)
})

scenario('copied aborted records block the cut-over until the flow starts over with read_committed', async (flow) => {
  const uncommitted = { ...MIGRATION, 'west.consumer.isolation.level': 'read_uncommitted' }
  await flow.createTopic('a')
  const producer = flow.west.kafka.producer({ transactionalId: 't' })
  await producer.transaction((transaction) => transaction.send('a', { value: 'a' }))
  await commit(flow, 2)
  const maker = await flow.start(uncommitted)
  await flow.expectFindings([], uncommitted)
  assert.equal((await flow.status(uncommitted)).topics[0].lag, 0)

  producer.beginTransaction()
  await producer.send('a', { value: 'x' })
  await flow.expectFindings(['TRANSACTION_OPEN', 'GROUP_REPLAYS'], uncommitted)
  await producer.abortTransaction()
  await flow.expectFindings(['ABORTED_RECORDS', 'GROUP_REPLAYS'], uncommitted)

  await maker.stop()
  await flow.east.admin.deleteTopics(['a', OFFSETS, CHECKPOINTS])
  await flow.west.admin.deleteTopics([SYNCS])
  await flow.start(MIGRATION)
  await flow.expectFindings([])
  assert.deepEqual(await flow.east.values('a'), ['a'])
})

scenario('a failed read is never a yes, and cannot be accepted', async (flow) => {
  await flow.createTopic('a', 'ab')
  await commit(flow, 2)
  const maker = await flow.start(MIGRATION)
  await flow.expectFindings([])
  await maker.stop()

  for (const cluster of [flow.west, flow.east]) {
    for (const api of ['Fetch', 'ListOffsets', 'OffsetFetch', 'ListGroups', 'DescribeConfigs'] as const) {
      using _ = cluster.inject(api, { error: 'TOPIC_AUTHORIZATION_FAILED' })
      const { isReady, findings } = await flow.check()
      assert.deepEqual([isReady, findings[0]?.code], [false, 'EVIDENCE_UNREADABLE'], api)
    }
  }
  await assert.rejects(flow.check(MIGRATION, { accepted: ['EVIDENCE_UNREADABLE'] }), { name: 'ConfigException' })

  void flow.east.before('OffsetFetch', () => flow.send('a', 'c'))
  assert.equal((await flow.check()).findings[0].code, 'RECORDS_PENDING', 'a write during the check')
  assert.equal(await flow.machine.openConnections(), 0)
})

scenario('a copy that was truncated or replaced is incomplete', async (flow) => {
  await flow.createTopic('a', 'abc')
  await flow.west.admin.createTopics([{ name: 'table', configs: { 'cleanup.policy': 'compact' } }])
  const put = (key: string) => flow.west.kafka.producer().send('table', { key, value: 'v' })
  await put('old')
  await flow.start({ ...MIGRATION, 'refresh.topics.interval.seconds': '1' })
  await flow.expectFindings([])

  await flow.east.admin.deleteRecords([{ topic: 'a', partition: 0, beforeOffset: 1 }])
  await flow.east.admin.deleteTopics(['table'])
  await put('new')
  await flow.expectFindings(['COPY_INCOMPLETE', 'COPY_INCOMPLETE'])
})

scenario(
  'a reversed flow is refused until the originals are deleted, unless it copies only new records',
  async (flow) => {
    await flow.createTopic('a', 'ab')
    const forward = await flow.start(MIGRATION)
    await flow.expectFindings([])
    await forward.stop()
    await flow.east.kafka.producer().send('a', { value: 'c' })

    await flow.expectFindings(['FLOW_REVERSED', 'RECORDS_PENDING'], REVERSED)
    await assert.rejects(flow.start(REVERSED), { name: 'ConfigException' })
    await (await flow.start({ ...REVERSED, 'east.consumer.auto.offset.reset': 'latest' })).stop()
    // Java's MirrorMaker stores no topic id.
    await flow.storeOffset(offsetKey('a'), { offset: 1 })
    await assert.rejects(flow.start(REVERSED), { name: 'ConfigException' })

    await flow.west.admin.deleteTopics(['a'])
    await flow.start(REVERSED)
    await flow.expectFindings([], REVERSED)
    assert.deepEqual(await flow.west.values('a'), ['a', 'b', 'c'])
  }
)

scenario(
  "a queue's start offset is synced, and its delayed and parked jobs are reported",
  async (flow) => {
    const queue = flow.west.kafka.queue('mail')
    await queue.add('done')
    const { partitions } = await flow.west.admin.describeBacklog('mail.jobs', { groupId: 'mail.jobs', isQueue: true })
    const { partition } = partitions.find(({ waiting }) => waiting > 0)!
    await flow.west.admin.alterShareGroupOffsets('mail.jobs', [{ topic: 'mail.jobs', partition, offset: 1 }])
    await queue.add('later', { delayMs: 3_600_000 })
    await flow.createTopic('mail.jobs.set-aside')
    await flow.west.kafka.producer().sendBatch('mail.jobs.set-aside', [
      { key: '1', value: 'job' },
      { key: '2', value: 'job' },
      { key: '1', value: null }
    ])

    await flow.start({ ...MIGRATION, 'emit.checkpoints.interval.seconds': '1' })
    const { findings } = await flow.expectFindings(['DELAYED_RECORDS', 'PARKED_JOBS'])
    for (const { fields } of findings) assert.deepEqual(fields, { topic: 'mail.jobs', count: 1 })
    const [offsets] = (await flow.east.admin.listShareGroupOffsets(['mail.jobs'])).values()
    assert.equal(offsets.get(`mail.jobs-${partition}`)?.startOffset, 1)
    assert.deepEqual(await flow.east.values(CHECKPOINTS), [])
  },
  SHARE_GROUPS
)

scenario(
  'schedules and due jobs with ids are reported, because they are not copied',
  async (flow) => {
    const queue = flow.west.kafka.queue('mail', { partitions: 1 })
    await queue.add('due', { id: 'a' })
    await queue.schedule('digest', 'daily', { everyMs: 86_400_000 })

    await flow.start(MIGRATION)
    const { findings } = await flow.expectFindings(['DELAYED_RECORDS', 'QUEUE_SCHEDULES'])
    for (const { fields } of findings) assert.deepEqual(fields, { topic: 'mail.jobs', count: 1 })
    assert.deepEqual(await flow.east.values('mail.jobs'), [])
  },
  SHARE_GROUPS
)

scenario('a schema id that both registries have assigned is a conflict, even under the same subject', async (flow) => {
  const register = (side: 'west' | 'east', subject: string, id: number) =>
    flow[side].kafka.producer().send('_schemas', {
      key: JSON.stringify({ keytype: 'SCHEMA', subject, version: 1, magic: 1 }),
      value: JSON.stringify({ subject, version: 1, id, schema: side === 'west' ? '"int"' : '"string"' })
    })
  await flow.createTopic('_schemas')
  await register('west', 'a-value', 1)
  await flow.start(MIGRATION)
  await flow.expectFindings([])

  await register('east', 'local-value', 2)
  await register('east', 'c-value', 3)
  await register('west', 'b-value', 2)
  await register('west', 'c-value', 3)
  const { findings } = await flow.expectFindings(['SCHEMA_CONFLICT', 'SCHEMA_CONFLICT'])
  assert.deepEqual(findings[0].fields.target, { subject: 'local-value', version: 1, id: 2 })
})

scenario('a group that was reset in the source is ahead in the target until it is deleted there', async (flow) => {
  await flow.createTopic('a', 'abc')
  await commit(flow, 3)
  await flow.start(MIGRATION)
  await flow.expectFindings([])

  await commit(flow, 1)
  await flow.expectFindings(['GROUP_AHEAD'])
  await flow.east.admin.deleteConsumerGroups(['g'])
  await flow.expectFindings([])
})

scenario(
  'a queue with waiting jobs does not replay unless it has finished a later job',
  async (flow) => {
    const { kafka, admin } = flow.west
    await kafka.queue('mail', { partitions: 1 }).addMany([{ value: 'first' }, { value: 'second' }])
    await admin.alterShareGroupOffsets('mail.jobs', [{ topic: 'mail.jobs', partition: 0, offset: 0 }])
    await flow.start({ ...MIGRATION, 'emit.checkpoints.interval.seconds': '1' })
    await flow.expectFindings([])

    const consumer = kafka.shareConsumer({ groupId: 'mail.jobs', shareAcknowledgementMode: 'explicit' })
    consumer.subscribe(['mail.jobs'])
    let records = await consumer.poll()
    while (records.isEmpty) records = await consumer.poll()
    for (const record of records) consumer.acknowledge(record, record.offset === 0 ? 'release' : 'accept')
    await consumer.close()
    await flow.expectFindings(['GROUP_REPLAYS'])
  },
  SHARE_GROUPS
)

scenario(
  'the finished retry of a job with an id is not pending in the copy',
  async (flow) => {
    const queue = flow.west.kafka.queue('mail', { partitions: 1 })
    await queue.add('twice', { id: 'a' })
    await flow.start(MIGRATION)

    const stop = new AbortController()
    let attempts = 0
    await queue.work(() => (++attempts === 1 ? assert.fail() : stop.abort()), { signal: stop.signal })
    await flow.expectFindings([])
    assert.deepEqual(await flow.east.kafka.queue('mail').get('a'), { isRunning: false })
  },
  SHARE_GROUPS
)

scenario('the check warns if the copy of a changelog has state from before a reset', async (flow) => {
  const settings = { ...MIGRATION, 'refresh.topics.interval.seconds': '1' }
  for (const topic of ['app-sums-changelog', 'orders']) await flow.createTopic(topic, 'ab')
  await flow.start(settings)
  await flow.expectFindings([])

  for (const topic of ['app-sums-changelog', 'orders']) await flow.createTopic(topic, 'c')
  const { isReady, findings } = await flow.expectFindings(['STATE_WAS_RESET'])
  assert.deepEqual([isReady, findings[0].fields.topic, await flow.problems(settings)], [true, 'app-sums-changelog', ''])
})
