// What a checkup does not report, and what it does not conclude from a missing response. The scenarios of the remedies
// cause each of its findings.
import assert from 'node:assert/strict'
import { describeGroup, examineCluster, findObstacles, groupPartitions, readCluster } from '@odradek/operations'
import { giveUpRecords, scrubCluster } from '@odradek/operations/checkup'
import { TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { type Site, scenario } from '../support/site.ts'
import { hideProgress } from '../support/without-progress.ts'

const ONE = { brokers: 1, isCombined: true }
const EVENTS = { topic: TOPIC, partition: 0 }
const REFUSED = { error: 'POLICY_VIOLATION' } as const
const HOUR_MS = 3_600_000

/** The names of the findings, and of the parts that were not checked. */
async function examine({ clients }: Site): Promise<string[]> {
  const { findings, unknown } = await examineCluster(clients)
  return [...findings.map(({ check }) => check), ...unknown.map(({ part }) => `unchecked: ${part}`)]
}

const oldRecord = ({ clients }: Site) => ({ value: 'old', timestamp: Math.floor(clients.world.clock.now()) - HOUR_MS })

/** A member of the group that has committed the end of the topic. */
async function joinAtEnd({ kafka }: Site, groupId: string) {
  const consumer = kafka.consumer({ groupId, enableAutoCommit: false, isolationLevel: 'read_committed' })
  consumer.subscribe([TOPIC])
  while (consumer.assignment().length === 0) await consumer.poll(100)
  await consumer.commitSync([{ ...EVENTS, offset: await consumer.position(EVENTS) }])
  return consumer
}

async function beginTransaction(site: Site, transactionalId: string) {
  const producer = site.kafka.producer({ transactionalId })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send(TOPIC, { value: transactionalId })
  return producer
}

scenario('a group without members is reported only while a committed record waits for it', ONE, async (site) => {
  const { admin, producer } = site.clients
  for (const groupId of ['billing', 'console-consumer-1']) await (await joinAtEnd(site, groupId)).close()

  await (await beginTransaction(site, 'aborted')).abortTransaction()
  assert.deepEqual(await examine(site), [], 'only an aborted record and its marker are unread')

  await producer.send(TOPIC, oldRecord(site))
  const [finding] = (await examineCluster(site.clients)).findings
  assert.equal(finding.check, 'groups-without-members')
  assert.match(finding.examples.join(), /^billing [^,]*$/, 'a console consumer leaves its group behind')

  await admin.deleteRecords([{ ...EVENTS, beforeOffset: -1 }])
  assert.deepEqual(await examine(site), [], 'the record is deleted')
})

scenario('the lag of a group counts if its records cannot be fetched', ONE, async (site) => {
  await (await joinAtEnd(site, 'billing')).close()
  for (const _ of [0, 1]) await site.clients.producer.send(TOPIC, oldRecord(site))
  hideProgress(site.clients)
  site.inject('Fetch', { error: 'KAFKA_STORAGE_ERROR' })
  assert.deepEqual(await examine(site), ['groups-without-members'])
})

scenario('a stopped group with unread records is reported before its offsets expire', ONE, async (site) => {
  const { admin, producer } = site.clients
  await (await joinAtEnd(site, 'billing')).close()
  await admin.alterConsumerGroupOffsets('assigned', [{ ...EVENTS, offset: 0 }])
  await producer.send(TOPIC, { value: 'unread' })
  await (await joinAtEnd(site, 'finished')).close()
  const passDays = async (days: number) => {
    site.cluster.sim.jumpWallClocks(days * 24 * HOUR_MS)
    const { findings } = await examineCluster(site.clients)
    return findings.find(({ check }) => check === 'groups-offsets-expiring')?.examples
  }

  assert.equal(await passDays(6), undefined)
  assert.deepEqual(await passDays(6), ['billing (1 record), in 49 h', 'assigned (1 record), in 49 h'])
})

scenario(
  'a member is stuck only if records have waited and its offset has not changed for minutes',
  ONE,
  async (site) => {
    const { producer } = site.clients
    const member = await joinAtEnd(site, 'billing')
    await site.letRecordsWait()
    await producer.sendBatch(TOPIC, [oldRecord(site), oldRecord(site), { value: 'young' }])
    assert.deepEqual(await examine(site), [], 'the records have just arrived')

    await site.letRecordsWait()
    assert.deepEqual(await examine(site), ['groups-stuck'])
    assert.deepEqual((await site.clients.lags.read(site.clients))[0].stuck, [`${TOPIC}-0`])
    for (const _ of [1, 2]) await member.commitSync([{ ...EVENTS, offset: 0 }])
    assert.deepEqual(await examine(site), ['groups-stuck'], 'it has committed the same offset')

    await member.commitSync([{ ...EVENTS, offset: 1 }])
    assert.deepEqual(await examine(site), [], 'it has advanced')
  }
)

scenario('the time for which a group was stopped does not count, but that of a crash loop does', ONE, async (site) => {
  const start = async () => {
    const consumer = site.kafka.consumer({ groupId: 'billing', enableAutoCommit: false })
    consumer.subscribe([TOPIC])
    while (consumer.assignment().length === 0) await consumer.poll(100)
    return consumer
  }
  await (await joinAtEnd(site, 'billing')).close()
  await site.clients.producer.send(TOPIC, { value: 'poison' })
  await site.letRecordsWait()

  const first = await start()
  assert.deepEqual(await examine(site), [])
  await first.close()
  await site.letRecordsWait()
  await start()
  assert.deepEqual(await examine(site), ['groups-stuck'])
})

scenario('without reports of progress, a finding says only that an offset did not change', ONE, async (site) => {
  hideProgress(site.clients)
  const member = await joinAtEnd(site, 'billing')
  await site.clients.producer.sendBatch(TOPIC, [oldRecord(site), oldRecord(site), { value: 'young' }])
  const [{ check, what }] = (await examineCluster(site.clients)).findings
  assert.equal(check, 'groups-stuck')
  assert.match(what, /did not change in 35 s/)

  const committed = site.pass(4000).then(() => member.commitSync([{ ...EVENTS, offset: 1 }]))
  assert.deepEqual(await examine(site), [], 'it has committed')
  await committed

  await member.commitSync([{ ...EVENTS, offset: 2 }])
  assert.deepEqual(await examine(site), [], 'only the young record waits')
})

scenario('an old transaction marker before a young record does not make a member stuck', ONE, async (site) => {
  const member = await joinAtEnd(site, 'billing')
  await (await beginTransaction(site, 'writer')).commitTransaction()
  await member.commitSync([{ ...EVENTS, offset: 1 }])
  await site.pass(61_000)

  for (const node of site.cluster.sim.nodes()) node.clockOffsetMs += HOUR_MS
  await site.clients.producer.send(TOPIC, { value: 'young' })
  assert.deepEqual(await examine(site), [])
  hideProgress(site.clients)
  assert.deepEqual(await examine(site), [])
})

scenario(
  'a young transaction is not a finding, but is reported as blocking a group that has reached it',
  ONE,
  async (site) => {
    const { clients } = site
    await joinAtEnd(site, 'billing')
    const findObstacle = async () => {
      const partitions = await groupPartitions(clients.admin, await describeGroup(clients.admin, 'billing'))
      return (await findObstacles(clients, partitions, new AbortController().signal)).at(0)
    }

    const older = await beginTransaction(site, 'older')
    await site.pass(1000)
    const younger = await beginTransaction(site, 'younger')
    assert.deepEqual(await examine(site), [])
    assert.equal((await findObstacle())?.transaction?.transactionalId, 'older')

    const refusal = site.inject('ListTransactions', REFUSED)
    assert.equal((await findObstacle())?.isBlocked, true, 'the obstacle shows without the name of its transaction')
    refusal.remove()

    await older.abortTransaction()
    await younger.commitTransaction()
    await site.pass(500)
    assert.equal((await findObstacle())?.record?.offset, 1, 'the aborted record is passed over')
  }
)

scenario('a refused list is reported as unchecked, and the overview works without it', ONE, async (site) => {
  await beginTransaction(site, 'open')
  site.inject('ListGroups', REFUSED)
  site.inject('ListTransactions', REFUSED)
  assert.deepEqual(await examine(site), ['unchecked: transactions', 'unchecked: groups'])

  site.inject('DescribeQuorum', REFUSED)
  site.inject('DescribeConfigs', REFUSED)
  assert.ok((await readCluster(site.clients, { isFresh: true })).partitions > 0)
})

scenario(
  'a dead voter is an error when the quorum cannot lose another',
  { brokers: 3, isCombined: true },
  async (site) => {
    const severity = async () =>
      (await examineCluster(site.clients)).findings.find(({ check }) => check === 'voters-lost')?.severity
    await site.makeDynamic()
    for (const _ of [4, 5]) await site.join({ isVoter: true })

    await site.kill(5)
    assert.equal(await severity(), undefined, 'it may be restarting')
    await site.pass(30_000)
    assert.equal(await severity(), 'warning')
    await site.kill(4)
    await site.pass(30_000)
    assert.equal(await severity(), 'error')
  }
)

scenario(
  'intact records are not given up, and a scrub reports the broker that it could not ask',
  { brokers: 2 },
  async (site) => {
    const { admin } = site.clients
    const pause = () => site.pass(500)
    await site.fill(20)
    await assert.rejects(giveUpRecords(admin, [`${TOPIC}-0:0-1`], pause), { code: 'USAGE' })
    assert.deepEqual(site.settings(/lost/), [])

    site.inject('DescribeConfigs', REFUSED, 2)
    const { unchecked } = await scrubCluster(admin, 'request', pause)
    assert.match(JSON.stringify(unchecked), /broker 2/)
    assert.doesNotMatch(JSON.stringify(unchecked), /broker 1/)
  }
)
