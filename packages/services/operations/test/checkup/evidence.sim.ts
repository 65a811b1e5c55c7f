// The facts that brokers report for findings. A transaction is aborted only with evidence that cannot be a race.
import assert from 'node:assert/strict'
import { abortHanging, examineCluster } from '@odradek/operations'
import { encodeBatch } from '@odradek/protocol'
import { TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { inspectTransactions } from '../../src/cluster/transactions.ts'
import { type Site, scenario } from '../support/site.ts'
import { hideProgress } from '../support/without-progress.ts'

const ONE = { brokers: 1, isCombined: true, settings: { 'odradek.metrics.listener': '0.0.0.0:9404' } }
const SHARED = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}
const EVENTS = { topic: TOPIC, partition: 0 }
const FIRST = { ...EVENTS, offset: 0 }
const HOUR_MS = 3_600_000

async function beginBackfill({ kafka, clients }: Site) {
  const producer = kafka.producer({ transactionalId: 'job' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send(TOPIC, { value: 'old', timestamp: Math.floor(clients.world.clock.now()) - HOUR_MS })
  return producer
}

const examine = async ({ clients }: Site) => (await examineCluster(clients)).findings.map(({ check }) => check)

scenario('a transaction that ends while the coordinators are asked does not hang', ONE, async (site) => {
  const { admin } = site.clients
  const writer = await beginBackfill(site)
  const [[producer]] = (await admin.describeProducers([EVENTS])).values()
  await writer.commitTransaction()
  await site.pass(500)

  const [{ verdict }] = await inspectTransactions(admin, [{ ...EVENTS, producer }])
  assert.equal(verdict, 'ended')
})

scenario('a live transaction is not aborted, even if ACLs hide it or its coordinator moves', ONE, async (site) => {
  const { clients } = site
  const { admin } = clients
  await beginBackfill(site)
  await assert.rejects(abortHanging(clients, FIRST), { code: 'CONFLICT' })

  Object.assign(admin, { listTransactions: async () => [] })
  const denial = site.inject('DescribeTransactions', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' })
  await assert.rejects(abortHanging(clients, FIRST), { code: 'CONFLICT', message: /Try again .* or when/ })
  assert.deepEqual(await examine(site), [])
  denial.remove()

  Object.assign(admin, { listTransactions: () => site.restart(1).then(() => []) })
  await assert.rejects(abortHanging(clients, FIRST), { code: 'CONFLICT' })

  hideProgress(clients)
  await assert.rejects(abortHanging(clients, FIRST), { code: 'CONFLICT', message: /without --if-hanging/ })
})

scenario(
  'with incomplete lists, a transaction hangs once its leader has seen it outlast every timeout',
  ONE,
  async (site) => {
    const { clients, cluster } = site
    await (await beginBackfill(site)).commitTransaction()
    await site.pass(500)
    const now = clients.world.clock.now()
    const producer = { producerId: 77, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    const batch = encodeBatch({ records: [{ value: 'hangs' }], timestamp: Math.floor(now) + HOUR_MS / 2, ...producer })
    assert.equal(cluster.replica(1)?.append(batch, { origin: 'client', now }).errorCode, 0)
    await site.pass(500)
    assert.deepEqual(await examine(site), ['transactions-hanging'])

    site.inject('DescribeTransactions', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' })
    assert.deepEqual(await examine(site), [])
    cluster.sim.jumpWallClocks(21 * 60_000)
    assert.deepEqual(await examine(site), ['transactions-hanging'])
    assert.match(await site.scrape(1), /partitionswithlatetransactionscount 1$/m)
    await abortHanging(clients, { ...EVENTS, offset: 2 })
    assert.deepEqual(await examine(site), [])
  }
)

scenario('a transaction is not overdue by the clock of the doctor', ONE, async (site) => {
  await beginBackfill(site)
  site.cluster.sim.node('operator').clockOffsetMs += HOUR_MS
  assert.deepEqual(await examine(site), ['clock-skew'])
})

scenario(
  'the coordinator gets the lag of a delayed topic from its leader',
  { ...ONE, isCombined: false, brokers: 2 },
  async (site) => {
    const { admin, producer, world } = site.clients
    const configs = { 'odradek.deliver.at.enable': 'true' }
    await admin.createTopics([{ name: 'later', replicasAssignments: { 0: [1], 1: [2] }, configs }])
    const headers = { deliverAt: String(Math.floor(world.clock.now()) + HOUR_MS) }
    for (const partition of [0, 1]) {
      await producer.send('later', { partition, value: 'delayed', headers })
      await producer.send('later', { partition, value: 'due' })
      await admin.alterConsumerGroupOffsets('mailer', [{ topic: 'later', partition, offset: 0 }])
    }
    assert.match((await site.scrape(1)) + (await site.scrape(2)), /^kafka_consumergroup_lag_sum\{.*\} 2$/m)
  }
)

scenario(
  'a share group is stuck only while it leaves available records alone',
  { ...ONE, settings: SHARED },
  async (site) => {
    const { admin, producer } = site.clients
    await admin.alterShareGroupOffsets('workers', [FIRST])
    await producer.sendBatch(TOPIC, [{ value: 'a' }, { value: 'b' }])
    await site.letRecordsWait()
    for (let n = 0; n < 9; n++) await producer.send(TOPIC, { value: 'more' })

    const consumer = site.kafka.shareConsumer({ groupId: 'workers', maxPollRecords: 1 })
    consumer.subscribe([TOPIC])
    while ((await consumer.poll(100)).isEmpty);
    assert.deepEqual(await examine(site), [], 'it has just taken a record')

    await site.pass(61_000)
    await site.letRecordsWait()
    assert.deepEqual(await examine(site), ['groups-stuck'])
  }
)

scenario(
  'with incomplete lists, only the oldest transaction is late, and only after a grace period',
  ONE,
  async (site) => {
    const { clients, cluster } = site
    await (await beginBackfill(site)).commitTransaction()
    await site.pass(500)
    const begin = (producerId: number) => {
      const now = clients.world.clock.now()
      const producer = { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true }
      const batch = encodeBatch({ records: [{ value: 'open' }], timestamp: Math.floor(now), ...producer })
      assert.equal(cluster.replica(1)?.append(batch, { origin: 'client', now }).errorCode, 0)
      return site.pass(500)
    }
    const abort = (offset: number) => abortHanging(clients, { ...EVENTS, offset })
    site.inject('DescribeTransactions', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' })
    await begin(77)
    await assert.rejects(abort(2), { code: 'CONFLICT' })
    cluster.sim.jumpWallClocks(19 * 60_000)
    await assert.rejects(abort(2), { code: 'CONFLICT' })

    cluster.sim.jumpWallClocks(2 * 60_000)
    await begin(78)
    await assert.rejects(abort(3), { code: 'CONFLICT' })
    await abort(2)
  }
)

/** A transaction hangs from offset 2, on brokers that report no ages, and the user may not see every transactional id. */
async function hangForRestrictedUser(site: Site, { isVisible }: { readonly isVisible: boolean }): Promise<void> {
  const { clients, cluster } = site
  hideProgress(clients)
  site.inject('DescribeAcls', { error: 'CLUSTER_AUTHORIZATION_FAILED' })
  const writer = await beginBackfill(site)
  await assert.rejects(abortHanging(clients, FIRST), { code: 'CONFLICT' })
  await writer.commitTransaction()
  await site.pass(500)

  const [[own]] = (await clients.admin.describeProducers([EVENTS])).values()
  const { producerId, producerEpoch } = isVisible ? own : { producerId: 77, producerEpoch: 0 }
  const producer = { producerId, producerEpoch, baseSequence: 0, isTransactional: true }
  const now = clients.world.clock.now()
  const batch = encodeBatch({ records: [{ value: 'hangs' }], timestamp: Math.floor(now) - HOUR_MS, ...producer })
  assert.equal(cluster.replica(1)?.append(batch, { origin: 'client', now }).errorCode, 0)
  await site.pass(500)
}

scenario('a restricted user aborts a hanging transaction of an id that it may see, as on 0.9', ONE, async (site) => {
  await hangForRestrictedUser(site, { isVisible: true })
  await abortHanging(site.clients, { ...EVENTS, offset: 2 })
  assert.deepEqual(await examine(site), [])
})

scenario('an old transaction whose id may be hidden is reported as on 0.9, but is not aborted', ONE, async (site) => {
  await hangForRestrictedUser(site, { isVisible: false })
  assert.deepEqual(await examine(site), ['transactions-hanging'])
  await assert.rejects(abortHanging(site.clients, { ...EVENTS, offset: 2 }), { code: 'CONFLICT' })
})
