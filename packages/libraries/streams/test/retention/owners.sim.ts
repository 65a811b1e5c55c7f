// Windowed changelogs in a cluster that someone else runs: policies, missing permissions, limits and changed settings.
import assert from 'node:assert/strict'
import { TimeWindows } from '../../src/index.ts'
import { atLeastOnce, exactlyOnce, type Program, text } from '../simulated.ts'
import { DAY, HOUR, hourly, limitsRetention, type Months, scenario } from './support.ts'

const JAVA = { 'cleanup.policy': 'compact,delete', 'retention.ms': String(DAY + HOUR) }
const GUARANTEES = Object.entries({ at_least_once: atLeastOnce, exactly_once_v2: exactlyOnce })

/** Ends the open window with a new instance, which has only the changelog. */
async function assertWindowSurvives(months: Months, options = {}): Promise<void> {
  await months.start(hourly(), options)
  await months.send('till', 'sale')
  assert.deepEqual(await months.cluster.values('out'), ['till 1'])
}

/** A window, and one a month later that expires it. */
async function expireWindow(months: Months): Promise<void> {
  for (const day of [30, 0]) await months.send('till', 'sale', months.now - day * DAY)
  await months.cluster.sleep(2000)
}

for (const age of ['new', 'existing']) {
  scenario(`under a limit on retention, a changelog is only compacted and still expires: ${age}`, async (months) => {
    if (age === 'existing') await months.createOldChangelog('hourly', HOUR)
    months.enforce(limitsRetention)
    await (await months.start(hourly())).close()
    await months.start(hourly(undefined, 3 * DAY))
    assert.equal(await months.cleanup('hourly'), 'cleanup.policy=compact retention.ms=90004321 retention.bytes=-1')
    await expireWindow(months)
    assert.equal((await months.liveKeys('hourly')).length, 1)
    assert.deepEqual(months.warnings, [])
  })

  scenario(`a policy that accepts only Java's settings causes one warning and rewrites: ${age}`, async (months) => {
    if (age === 'existing') await months.createOldChangelog('hourly', HOUR)
    months.enforce((configs) => [undefined, JAVA['retention.ms']].some((ms) => ms === configs['retention.ms']))
    const friday = await months.start(hourly())
    await months.send('till', 'sale')
    await months.pause(3 * DAY)
    await friday.close()
    await assertWindowSurvives(months)
    assert.equal(months.warnings.length, 1)
    assert.match(months.warnings[0], /app-hourly-changelog.*administrator/)
    assert.doesNotMatch(months.warnings[0], /config set/)
  })
}

const repartitioned: Program = (builder) =>
  builder
    .stream('in', text)
    .groupBy((_, value) => value, { ...text, name: 'by-value' })
    .windowedBy(new TimeWindows(HOUR, { graceMs: 0 }))
    .count({ store: 'hourly' })
    .toStream()
    .map(({ key }, count) => [key, String(count)])
    .to('out', text)

for (const groupProtocol of ['classic', 'streams'] as const) {
  scenario(`topics that an administrator has created need no permission: ${groupProtocol}`, async (months) => {
    await months.cluster.createTopics({ 'app-by-value-repartition': 1, 'app-odradek-topology': 1 })
    await months.createOldChangelog('hourly', HOUR, { 'retention.ms': '-1' })
    months.denyConfigs()
    months.cluster.inject('CreateTopics', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    await months.start(repartitioned, { groupProtocol })
    await expireWindow(months)
    assert.deepEqual(await months.cluster.values('out'), ['1', '1'])
    assert.equal((await months.liveKeys('hourly')).length, 2)
    assert.deepEqual(months.warnings, [])
  })
}

scenario('an internal topic that cannot be created is reported with its remedy', async (months) => {
  months.enforce(limitsRetention)
  const message = /app-by-value-repartition could not be created.*topicConfigs/
  await assert.rejects(months.start(repartitioned), { code: 'POLICY_VIOLATION', message })
  months.warnings.length = 0
  await months.start(repartitioned, { topicConfigs: { 'retention.ms': String(7 * DAY) } })
  assert.deepEqual(months.warnings, [])
})

scenario('a retention that was restored stays, and rewrites protect the open windows', async (months) => {
  const friday = await months.start(hourly())
  await months.send('till', 'sale')
  // The first pass of tombstones reads the settings too.
  await months.cluster.sleep(3000)
  await months.configure('hourly', JAVA)
  await months.pause(3 * DAY)
  await friday.close()
  await assertWindowSurvives(months)
  assert.deepEqual(months.warnings, [])
})

scenario('offsets that were deleted after a rewrite are not reported as a loss', async (months) => {
  const friday = await months.start(hourly())
  await months.send('till', 'sale')
  await months.configure('hourly', JAVA)
  await months.pause(3 * DAY)
  await months.configure('hourly', { 'retention.ms': '-1' })
  await friday.close()
  await months.pause(3 * DAY)
  await assertWindowSurvives(months)
  assert.deepEqual(months.warnings, [])
})

scenario('a rewrite outlasts the expiry of its transactional id', async (months) => {
  const idle = await months.start(hourly(), exactlyOnce)
  await months.send('till', 'sale')
  await months.pause(8 * DAY)
  await months.configure('hourly', JAVA)
  await months.cluster.sleep(3000)
  await months.pause(HOUR)
  await idle.close()
  await assertWindowSurvives(months, exactlyOnce)
  assert.deepEqual(months.warnings, [])
})

scenario('a restart does not replace a retention that was restored', async (months) => {
  await months.createOldChangelog('hourly', HOUR)
  for (const _ of [1, 2, 3]) {
    await months.configure('hourly', { ...JAVA, 'retention.bytes': null })
    await (await months.start(hourly())).close()
  }
  assert.match(await months.cleanup('hourly'), new RegExp(`retention.ms=${DAY + HOUR} `))
  assert.deepEqual(months.warnings, [])
})

for (const [name, value] of Object.entries({ 'cleanup.policy': 'compact', 'retention.ms': '-1' })) {
  scenario(`a running application keeps its windows as soon as the topic has ${name}=${value}`, async (months) => {
    await months.start(hourly())
    await months.cluster.sleep(1000)
    await months.configure('hourly', { [name]: value })
    await expireWindow(months)
    assert.equal(await months.tombstoneCount(), 0)
  })
}

scenario('a size limit in topicConfigs leaves the protection from long stops on', async (months) => {
  const options = { topicConfigs: { 'retention.bytes': '1000000' } }
  const friday = await months.start(hourly(), options)
  await months.send('till', 'sale')
  await friday.close()
  await months.pause(3 * DAY)
  await assertWindowSurvives(months, options)
  assert.match(await months.cleanup('hourly'), /retention.bytes=1000000$/)
})

for (const [guarantee, options] of GUARANTEES) {
  scenario(`windows and their timestamps survive a limit on timestamps: ${guarantee}`, async (months) => {
    await months.createOldChangelog('hourly', HOUR, { 'message.timestamp.before.max.ms': String(2 * DAY) })
    months.denyConfigs()
    const friday = await months.start(hourly(), options)
    const time = months.now
    await months.send('till', 'sale', time)
    for (const _ of [1, 2]) await months.pause(3 * DAY)
    assert.equal(friday.state, 'RUNNING')
    await friday.close()
    await assertWindowSurvives(months, options)
    assert.equal((await months.cluster.read('out'))[0].timestamp, time)
    assert.equal(months.warnings.length, 1)
  })

  scenario(
    `an entry that has become too large is reported, and the others are rewritten: ${guarantee}`,
    async (months) => {
      const friday = await months.start(hourly(), options)
      for (const key of ['a'.repeat(3000), 'till']) await months.send(key, 'sale')
      await months.configure('hourly', { ...JAVA, 'max.message.bytes': '2000' })
      await months.pause(13 * HOUR)
      assert.equal((await months.liveKeys('hourly')).length, 2)
      assert.match(months.warnings.join(), /^Open windows can be lost .* app-hourly-changelog/)
      await months.pause(3 * DAY)
      await friday.close()
      await assertWindowSurvives(months, options)
      assert.equal(months.warnings.length, 1)
    }
  )

  scenario(
    `rejected tombstones and rewrites affect no other record, and are repeated: ${guarantee}`,
    async (months) => {
      const streams = await months.start(hourly(), options)
      await months.configure('hourly', { 'retention.ms': '-1' })
      await expireWindow(months)
      const denial = months.cluster.inject('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED' })
      await months.configure('hourly', JAVA)
      await months.pause(13 * HOUR)
      denial[Symbol.dispose]()
      await months.pause(2 * HOUR)
      assert.equal((await months.liveKeys('hourly')).length, 1)
      await months.send('till', 'sale')
      assert.equal(streams.state, 'RUNNING')
      assert.deepEqual(await months.cluster.values('out'), ['till 1', 'till 1'])
      assert.match(months.warnings[0], /^Open windows can be lost /)
      assert.deepEqual(
        months.warnings.filter((warning) => !warning.includes('app-hourly-changelog')),
        []
      )
    }
  )
}

scenario('an entry that the store can still read gets no tombstone', async (months) => {
  // The topic asks for tombstones after an hour, and the store keeps its windows for ten days.
  await months.createOldChangelog('hourly', HOUR, { 'retention.ms': '31536000000001' })
  await months.start(hourly({ 'retention.ms': String(HOUR) }, 10 * DAY))
  await months.configure('hourly', { 'retention.ms': '31536000000001', 'segment.ms': String(365 * DAY) })
  for (const day of [30, 5, 0]) await months.send('till', 'sale', months.now - day * DAY)
  await months.cluster.sleep(2000)
  assert.equal((await months.liveKeys('hourly')).length, 2)
})

scenario('an idle changelog keeps no value of a window that idle time has expired', async (months) => {
  await months.start(hourly(), { streamTimeIdleAdvanceMs: 1000 })
  await months.send('till', 'sale')
  for (const _ of [1, 2, 3]) await months.pause(2 * DAY)
  const records = await months.cluster.read('app-hourly-changelog')
  assert.deepEqual(await months.cluster.values('out'), ['till 1'])
  assert.equal(records.filter(({ rawValue }) => rawValue !== null).length, 0)
  assert.deepEqual(months.warnings, [])
})

/** Leaves the note with which release 0.9 remembers that it has printed the command for the sentinel. */
async function warnAsRelease09(months: Months): Promise<void> {
  await (await months.start(hourly())).close()
  const topic = 'app-odradek-topology'
  const [{ rawKey, rawValue }] = await months.cluster.read(topic)
  const description = { ...JSON.parse(String(rawValue)), changelogNotes: { 'hourly-changelog': 'warned' } }
  await using producer = months.cluster.kafka.producer()
  await producer.send(topic, { key: rawKey, value: JSON.stringify(description) })
}

scenario('without DescribeConfigs, a changelog that 0.9 has expired does not start to grow', async (months) => {
  await warnAsRelease09(months)
  months.denyConfigs()
  await (await months.start(hourly())).close()
  await months.start(hourly())
  await expireWindow(months)
  assert.equal((await months.liveKeys('hourly')).length, 1)
  assert.equal(months.warnings.length, 1)
  assert.match(months.warnings[0], /deletes expired windows from app-hourly-changelog/)
})

for (const remedy of ['logging', 'DescribeConfigs']) {
  scenario(`a changelog that 0.9 has expired keeps its windows after the remedy: ${remedy}`, async (months) => {
    await warnAsRelease09(months)
    const unlimited = { 'retention.ms': '-1' }
    await months.configure('hourly', unlimited)
    {
      using _denial = months.cluster.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
      await (await months.start(hourly())).close()
    }
    if (remedy === 'DescribeConfigs') await (await months.start(hourly())).close()

    months.denyConfigs()
    await months.start(hourly(remedy === 'logging' ? unlimited : undefined))
    await expireWindow(months)
    assert.equal((await months.liveKeys('hourly')).length, 2)
  })
}
