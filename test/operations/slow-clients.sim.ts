// Slow clients are not stuck, and measuring them does not overload a broker.
import assert from 'node:assert/strict'
import { mock } from 'node:test'
import { examineCluster } from '@odradek/operations'
import { UnreadRecords } from '../../packages/node/broker/src/queue/backlog/unread-records.ts'
import { type Site, scenario } from '../../packages/services/operations/test/support/site.ts'
import { hideProgress } from '../../packages/services/operations/test/support/without-progress.ts'
import { TOPIC } from '../cluster/sim-cluster.ts'

const settings = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1'
}
const ONE = { brokers: 1, isCombined: true, settings }
const EVENTS = { topic: TOPIC, partition: 0 }

const examine = async ({ clients }: Site) => (await examineCluster(clients)).findings.map(({ check }) => check)

async function join({ kafka }: Site) {
  const consumer = kafka.consumer({ groupId: 'billing', enableAutoCommit: false })
  consumer.subscribe([TOPIC])
  while (consumer.assignment().length === 0) await consumer.poll(100)
  return (offset: number) => consumer.commitSync([{ ...EVENTS, offset }])
}

scenario('a queue whose workers only renew their locks is stuck after an hour', ONE, async (site) => {
  const queue = site.kafka.queue('videos')
  await queue.setUp()
  await queue.addMany([1, 2, 3, 4, 5].map((value) => ({ value })))
  let started = 0
  void queue.work(() => site.pass(started++ * 86_400_000), { concurrency: 1 })
  await site.letRecordsWait()
  await site.pass(30_000)
  assert.deepEqual(await examine(site), [])

  site.cluster.sim.jumpWallClocks(3_600_000)
  await site.pass(30_000)
  assert.deepEqual(await examine(site), ['groups-stuck'])
})

scenario('without reports of progress, a consumer that commits every 30 s is not stuck', ONE, async (site) => {
  const { clients } = site
  hideProgress(clients)
  const commit = await join(site)
  await clients.producer.sendBatch(
    TOPIC,
    Array.from({ length: 9 }, () => ({ value: 'old', timestamp: Math.floor(clients.world.clock.now()) - 3_600_000 }))
  )
  const readStuck = async () => (await clients.lags.read(clients)).flatMap(({ stuck }) => stuck)
  await commit(1)
  const checkup = examine(site)
  for (const _ of [1, 2, 3]) {
    assert.deepEqual(await readStuck(), [])
    await site.pass(10_000)
  }
  await commit(2)
  assert.deepEqual([await checkup, await readStuck()], [[], []])

  assert.deepEqual(await examine(site), ['groups-stuck'])
  assert.deepEqual(await readStuck(), [`${TOPIC}-0`])
})

scenario('a consumer that commits rarely gets twice its interval, but at most an hour', ONE, async (site) => {
  const commit = await join(site)
  const passMinutes = (minutes: number) => site.cluster.sim.jumpWallClocks(minutes * 60_000)
  await site.fill(50)
  await commit(1)
  await site.letRecordsWait()
  await commit(2)
  passMinutes(11)
  assert.deepEqual(await examine(site), [])

  passMinutes(120)
  await commit(3)
  passMinutes(61)
  assert.deepEqual(await examine(site), ['groups-stuck'])
})

scenario('the history counts the lag of a delayed topic in a few partitions at a time', ONE, async (site) => {
  const { admin, producer } = site.clients
  const partitions = Array.from({ length: 24 }, (_, partition) => ({ topic: 'later', partition, offset: 0 }))
  await admin.createTopics([{ name: 'later', numPartitions: 24, configs: { 'odradek.deliver.at.enable': 'true' } }])
  await Promise.all(partitions.map(({ partition }) => producer.send('later', { partition, value: 'due' })))
  await admin.alterConsumerGroupOffsets('mailer', partitions)

  const { count } = UnreadRecords.prototype
  let [running, most, counted] = [0, 0, 0]
  const spy = mock.method(
    UnreadRecords.prototype,
    'count',
    async function (this: UnreadRecords, ...args: Parameters<typeof count>) {
      most = Math.max(most, ++running)
      const lag = await count.apply(this, args)
      running--
      counted += lag ?? 0
      return lag
    }
  )
  await site.pass(61_000)
  spy.mock.restore()
  assert.ok(counted >= 24 && most <= 8, `${counted} counted, ${most} at a time`)
})
