// Distributed workers after long pauses, and with a wall clock that is corrected.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { ALL_RUNNING, EXACTLY_ONCE, scenario, Workers } from './workers.ts'

const DAY_MS = 86_400_000
const settings = {
  'log.retention.check.interval.ms': '500',
  'log.initial.task.delay.ms': '0',
  'transaction.remove.expired.transaction.cleanup.interval.ms': '500'
}

function moveClocks({ sim }: SimulatedCluster, days: number): void {
  sim.jumpWallClocks(days * DAY_MS)
}

async function letIdExpire(cluster: SimulatedCluster, boundary: string) {
  await cluster.admin.createTopics([{ name: 'out', configs: { 'retention.ms': '-1' } }])
  const workers = new Workers(cluster)
  const worker = await workers.start('w', EXACTLY_ONCE)
  await worker.put({ 'transaction.boundary': boundary })
  await workers.feed('c-0', { value: 'before' })
  moveClocks(cluster, 40)
  await cluster.until(
    async () => !(await cluster.admin.listTransactions()).some((each) => each.transactionalId === 'g-c-0')
  )
  workers.takeEvents()
  return { workers, worker }
}

for (const boundary of ['poll', 'interval']) {
  test(`an exactly-once source continues after its transactional id has expired (${boundary})`, () =>
    withCluster({ settings }, async (cluster) => {
      const { workers, worker } = await letIdExpire(cluster, boundary)

      // A real source reads the uncommitted record again when it restarts.
      const record = { value: 'after', offset: { at: 2 } }
      await workers.feed('c-0', record)
      await workers.settle()
      assert.deepEqual(workers.takeEvents(), ['c-0 stops', 'c-0 starts'])
      await workers.feed('c-0', record)
      assert.deepEqual(await cluster.values('out'), ['before', 'after'])
      assert.equal(worker.states(), ALL_RUNNING)
      await worker.herder.stop()
      assert.equal(workers.tasks.size, 0)
    }))
}

test('a task whose id has expired does not fence a successor', () =>
  withCluster({ settings }, async (cluster) => {
    const { workers, worker } = await letIdExpire(cluster, 'poll')
    await using successor = cluster.kafka.producer({ transactionalId: 'g-c-0' })
    await successor.initTransactions()

    await workers.feed('c-0', { value: 'stale' })
    await workers.settle()
    assert.equal(worker.states(), 'RUNNING FAILED RUNNING')
    await successor.transaction((transaction) => transaction.send('out', { value: 'successor' }))
    assert.deepEqual(await cluster.values('out'), ['before', 'successor'])
  }))

test('connectors and their offsets outlast a stop of 40 days', () =>
  withCluster({ settings }, async (cluster) => {
    const workers = new Workers(cluster)
    const first = await workers.start('first')
    await first.put()
    await workers.feed('c-0', {})
    await first.herder.stop()
    await cluster.stopBroker(1)
    moveClocks(cluster, 40)
    await cluster.restartBroker(1)
    await cluster.until(async () => (await cluster.values('out')).length === 0)

    const second = await workers.start('second')
    await workers.settle()
    assert.equal(second.states(), ALL_RUNNING)
    assert.deepEqual(await cluster.values('offsets'), ['{"at":1}'])
  }))

scenario('the wait for a missing worker ends on time although the clock is set back', async (workers, cluster) => {
  const delay = { 'scheduled.rebalance.max.delay.ms': '5000' }
  const leader = await workers.start('leader', delay)
  const follower = await workers.start('follower', delay)
  await leader.put()
  await cluster.until(() => workers.tasks.size === 2)
  await follower.herder.stop()
  await cluster.sleep(2000)
  assert.equal(workers.tasks.size, 1)

  cluster.sim.node('leader').clockOffsetMs -= 40 * DAY_MS
  await cluster.sleep(5000)
  assert.equal(workers.tasks.size, 2)
})
