// Migrations that do not run straight through: busy groups, purged topics, crashes, and second attempts.
import assert from 'node:assert/strict'
import { type Flow, MIGRATION, OFTEN, SHARE_GROUPS, SYNCS, scenario } from '../flow.ts'

const REVERSED = { ...MIGRATION, 'west->east.enabled': 'false', 'east->west.enabled': 'true' }
const commit = ({ west }: Flow, offset: number, topic = 'a') =>
  west.admin.alterConsumerGroupOffsets('g', [{ topic, partition: 0, offset }])

async function migrate(flow: Flow, settings = MIGRATION): Promise<void> {
  const maker = await flow.start(settings)
  await flow.expectFindings([], settings)
  await maker.stop()
}

scenario('a group that commits and is synced during the check is not ahead', async (flow) => {
  await flow.createTopic('a', 'abc')
  await commit(flow, 1)
  await migrate(flow)

  void flow.east.before('OffsetFetch', async () => {
    await commit(flow, 3)
    await flow.east.admin.alterConsumerGroupOffsets('g', [{ topic: 'a', partition: 0, offset: 3 }])
  })
  assert.deepEqual((await flow.check()).findings, [])
})

scenario('an input that the flow excludes is a warning, and a blocker for a Streams application', async (flow) => {
  for (const topic of ['a', 'b']) {
    await flow.createTopic(topic, 'x')
    await commit(flow, 1, topic)
  }
  const settings = { ...MIGRATION, ...OFTEN, 'topics.exclude': 'b' }
  await flow.start(settings)
  assert.equal((await flow.expectFindings(['INPUT_NOT_COPIED'], settings)).isReady, true)
  await flow.createTopic('g-counts-changelog')
  assert.equal((await flow.expectFindings(['INPUT_NOT_COPIED'], settings)).isReady, false)
})

scenario('records that were purged after every group had processed them are not lost', async (flow) => {
  await flow.createTopic('a', 'ab')
  await migrate(flow)
  await flow.send('a', 'cd')
  await flow.west.admin.deleteRecords([{ topic: 'a', partition: 0, beforeOffset: 4 }])
  await flow.start(MIGRATION)
  await flow.expectFindings(['RECORDS_LOST'])
  await commit(flow, 3)
  await flow.expectFindings(['RECORDS_LOST'])
  await commit(flow, 4)
  await flow.expectFindings([])
  const ops = [{ name: 'retention.ms', value: '60000' }]
  await flow.west.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'a', ops }])
  await flow.expectFindings(['RECORDS_LOST'])
})

scenario('a drained group whose offset pairs were lost gets a command that resolves the finding', async (flow) => {
  await flow.createTopic('a', 'abc')
  await migrate(flow)
  await flow.west.admin.deleteTopics([SYNCS])
  await flow.start(MIGRATION)
  await commit(flow, 2)
  assert.doesNotMatch((await flow.expectFindings(['GROUP_NOT_SYNCED'])).findings[0].fix, /reset/)

  await commit(flow, 3)
  const { findings } = await flow.expectFindings(['GROUP_NOT_SYNCED'])
  assert.match(findings[0].fix, /odradek group reset g -t a:0 --to end -b east-1:9092$/)
  await flow.east.admin.alterConsumerGroupOffsets('g', [{ topic: 'a', partition: 0, offset: 3 }])
  await flow.expectFindings([])
})

scenario('a second migration after a rollback is refused until the first copies are deleted', async (flow) => {
  await flow.createTopic('a', 'ab')
  await migrate(flow)
  await flow.west.admin.deleteTopics(['a'])
  await migrate(flow, REVERSED)

  await assert.rejects(flow.start(MIGRATION), { name: 'ConfigException' })
  await flow.east.admin.deleteTopics(['a'])
  await migrate(flow)
  assert.deepEqual(await flow.east.values('a'), ['a', 'b'])
})

scenario('a reversed flow starts if the original records have expired', async (flow) => {
  await flow.createTopic('a', 'ab')
  await migrate(flow)
  await flow.west.admin.deleteRecords([{ topic: 'a', partition: 0, beforeOffset: 1 }])
  await assert.rejects(flow.start(REVERSED), { name: 'ConfigException' })
  await flow.west.admin.deleteRecords([{ topic: 'a', partition: 0, beforeOffset: 2 }])
  await migrate(flow, REVERSED)
  assert.deepEqual(await flow.west.values('a'), ['a', 'b'])
})

scenario(
  'delayed jobs are a warning of the status, and are logged once',
  async (flow) => {
    const queue = flow.west.kafka.queue('mail')
    await queue.add('now')
    await flow.start(OFTEN)
    await flow.west.sleep(2500)
    assert.equal((await flow.status()).warnings, undefined)

    for (const job of ['first', 'second']) {
      await queue.add(job, { delayMs: 3_600_000 })
      await flow.west.sleep(2500)
    }
    const { problems, warnings } = await flow.status()
    assert.deepEqual(problems, [])
    assert.match(String(warnings), /^mail\.jobs has delayed .*\(2\)/)
    assert.equal(flow.warnings(/mail\.jobs has delayed/).length, 1)

    using _ = flow.west.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    assert.equal(await flow.problems(), '')
  },
  SHARE_GROUPS
)

scenario(
  'jobs that a worker has finished do not run again in the target',
  async (flow) => {
    const queue = flow.west.kafka.queue('mail')
    await queue.addMany([1, 2, 3, 4, 5].map((value) => ({ value })))
    await migrate(flow)
    const stop = new AbortController()
    const allHandled = Promise.withResolvers<void>()
    const working = queue.work(async ({ value }) => (value === 5 ? allHandled.resolve() : undefined), {
      signal: stop.signal
    })
    await allHandled.promise
    await flow.west.sleep(500)
    stop.abort()
    await working

    await migrate(flow)
    const { waiting } = await flow.east.admin.describeBacklog('mail.jobs', { groupId: 'mail.jobs', isQueue: true })
    assert.equal(waiting, 0)
  },
  SHARE_GROUPS
)

scenario('what the defaults leave behind is a warning, until the file selects or excludes it', async (flow) => {
  for (const topic of ['a', 'g-counts-changelog', 'rates', 'other']) await flow.createTopic(topic, 'x')
  const ops = [{ name: 'message.timestamp.type', value: 'LogAppendTime' }]
  await flow.west.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'a', ops }])
  const inputs = { g: 'a', 'connect-a': 'a', 'connect-other': 'other', 'console-consumer-1': 'a' }
  for (const [group, topic] of Object.entries(inputs))
    await flow.west.admin.alterConsumerGroupOffsets(group, [{ topic, partition: 0, offset: 1 }])

  const settings = { ...MIGRATION, topics: 'a,g-.*' }
  const maker = await flow.start(settings)
  const report = await flow.expectFindings(
    ['GROUP_EXCLUDED', 'TIMESTAMP_TYPE_DIFFERS', 'TOPICS_NOT_SELECTED'],
    settings
  )
  assert.equal(report.isReady, true)
  assert.deepEqual(
    report.findings.map(({ fields }) => fields),
    [{ group: 'connect-a' }, { topic: 'a', copy: 'a' }, { applications: ['g'], topics: ['other', 'rates'] }]
  )
  await maker.stop()

  const advised = {
    ...MIGRATION,
    topics: 'a,g-.*,rates',
    'topics.exclude': 'other',
    'groups.exclude': 'console-consumer-.*,__.*'
  }
  await flow.start(advised)
  await flow.expectFindings(['TIMESTAMP_TYPE_DIFFERS'], advised)
})

scenario('the check does not warn about the prefixed copies of an active-active pair', async (flow) => {
  for (const topic of ['a', 'g-counts-changelog', 'east.a', 'rates']) await flow.createTopic(topic, 'x')
  const ops = [{ name: 'message.timestamp.type', value: 'LogAppendTime' }]
  await flow.west.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'a', ops }])
  await flow.west.admin.alterConsumerGroupOffsets('g', [{ topic: 'a', partition: 0, offset: 1 }])
  const settings = { ...MIGRATION, 'replication.policy.class': 'DefaultReplicationPolicy', topics: 'a,g-.*' }
  await flow.start(settings)
  await flow.expectCopy('a', 'x')

  const { findings } = await flow.check(settings)
  const omissions = findings.filter(({ code }) => ['TIMESTAMP_TYPE_DIFFERS', 'TOPICS_NOT_SELECTED'].includes(code))
  assert.deepEqual(
    omissions.map(({ fields }) => fields),
    [{ applications: ['g'], topics: ['rates'] }]
  )
})
