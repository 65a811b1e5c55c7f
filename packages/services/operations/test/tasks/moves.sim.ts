// Moves of replicas under their throttle: what runs at a time, and what a failure or a cancellation leaves behind.
import assert from 'node:assert/strict'
import { listReassignments } from '@odradek/operations'
import { planBalancing, planDemotion, planReplicationFactor } from '@odradek/operations/tasks'
import { type Site, scenario } from '../support/site.ts'

const TWO = { brokers: 2, replicationFactor: 1, settings: { 'replica.fetch.max.bytes': '11000' } }
const THREE = { ...TWO, brokers: 3 }
const RATE = 'leader.replication.throttled.rate'
const LIST = 'leader.replication.throttled.replicas'
const MIN_ISR = 'min.insync.replicas'
const REFUSED = { error: 'POLICY_VIOLATION' } as const
const throttle = 10_000

const double = ({ clients }: Site) => planReplicationFactor(clients, { factor: 2, topics: ['orders'] })
const balance = ({ clients }: Site, ...without: number[]) =>
  planBalancing(clients, { measureMs: 0, without: new Set(without) })
const countMoves = async ({ clients }: Site) => (await clients.admin.listPartitionReassignments()).size

/** No replica is copied from now on. */
const blockCopies = ({ cluster }: Site): void => cluster.sim.network.partition(['broker1'], ['broker2'])

scenario('twenty moves run at a time, and a cancellation ends them and their throttle', TWO, async (site) => {
  await site.create('orders', ...Array.from({ length: 21 }, () => [1]))
  blockCopies(site)

  const counted = site.pass(3000).then(() => countMoves(site))
  const stalled = site.run(double(site), {
    throttle,
    watch: ({ obstacle }, cancel) => obstacle?.includes('is not making progress') && cancel()
  })
  await assert.rejects(stalled, { name: 'AbortError' })

  assert.equal(await counted, 20)
  assert.equal(await countMoves(site), 0)
  assert.deepEqual(site.settings(/throttle/), [])
})

scenario('a move that cannot be cancelled is reported, and continues under its throttle', TWO, async (site) => {
  await site.create('orders', [1])
  await site.fill(300, 'orders')

  const cancelled = site.run(double(site), {
    throttle,
    watch({ share }, cancel) {
      if (share === undefined) return
      site.inject('AlterPartitionReassignments', REFUSED)
      cancel()
    }
  })
  await assert.rejects(cancelled, /The move of orders-0 continues/)
  assert.ok(site.settings(/throttle/).includes(`1 ${RATE}=${throttle}`))

  const [move] = await listReassignments(site.clients)
  assert.ok(move.copiedBytes !== undefined && move.copiedBytes < (move.bytes ?? 0), 'the copy is under way')
  using _silence = site.inject('DescribeLogDirs', { close: 'before' }, 2)
  assert.equal(
    (await listReassignments(site.clients))[0].copiedBytes,
    undefined,
    'a silent broker has not copied 0 bytes'
  )
})

scenario('no move begins without its throttle', TWO, async (site) => {
  await site.create('orders', [1])
  site.inject('IncrementalAlterConfigs', REFUSED)

  await assert.rejects(site.run(double(site), { throttle }), { code: 'POLICY_VIOLATION' })
  assert.deepEqual(site.replicas('orders'), [[1]])
})

scenario('a plan omits the partitions that have been moved or deleted since', THREE, async (site) => {
  const { admin } = site.clients
  for (const name of ['orders', 'deleted']) await site.create(name, [1])
  const task = await balance(site, 1)
  const [planned] = task.moves.filter(({ topic }) => topic === 'orders')
  const other = planned.to[0] === 2 ? 3 : 2

  await admin.alterPartitionReassignments([{ topic: 'orders', partition: 0, targetReplicas: [other] }])
  await admin.deleteTopics(['deleted'])
  await site.pass(2000)
  await site.run(Promise.resolve(task))
  assert.deepEqual(site.replicas('orders'), [[other]])
})

scenario(
  'a balancing without moves removes a left throttle only when it is given one',
  { brokers: 1 },
  async (site) => {
    await site.create('orders', [1])
    await site.configure('orders', LIST, '0:1')

    await site.run(balance(site))
    assert.deepEqual(site.settings(/throttle/), [`orders ${LIST}=0:1`])
    await site.run(balance(site), { throttle })
    assert.deepEqual(site.settings(/throttle/), [])
  }
)

scenario('a broker is not emptied onto a cordoned or a full one', { ...THREE, brokers: 4 }, async (site) => {
  await site.create('orders', [4], [4], [4])
  await site.fill(300, 'orders')
  await site.configure(1, 'cordoned.log.dirs', '*')
  site.storage(2).conditions.capacityBytes = site.storage(2).image.usedBytes() + 20_000

  const { moves } = await balance(site, 4)
  assert.deepEqual(
    moves.filter(({ topic }) => topic === 'orders').map(({ to }) => to),
    [[3], [3], [3]]
  )
})

scenario('a minimum ISR falls before the replicas go, and rises after they have come', TWO, async (site) => {
  await site.create('orders', [1])
  const change = async (factor: number): Promise<string> => {
    const task = await planReplicationFactor(site.clients, { factor, minIsr: factor, topics: ['orders'] })
    await site.run(Promise.resolve(task))
    return task.steps.map(({ text }) => text).join('\n')
  }

  assert.match(await change(2), /^Reassign.*\nSet min.insync.replicas of orders to 2$/)
  assert.match(await change(1), /^Set min.insync.replicas of orders to 1.*\nReassign/)
})

scenario('a factor of two reaches a late topic, and internal ones can do without a replica', TWO, async (site) => {
  await site.create('_schemas', [1])
  await site.configure('_schemas', MIN_ISR, 2)
  const task = await planReplicationFactor(site.clients, { factor: 2 })

  await site.create('late', [1])
  await site.run(Promise.resolve(task))
  assert.deepEqual(site.isrs('late'), [[1, 2]])
  assert.deepEqual(site.settings(/^_schemas/), [`_schemas ${MIN_ISR}=1`])
})

scenario('a demotion prefers only a replica that is in sync', THREE, async (site) => {
  await site.create('orders', [1, 2, 3])
  await site.kill(2)

  await site.run(planDemotion(site.clients, 1))
  assert.equal(site.replicas('orders')[0][0], 3)
  assert.equal(site.cluster.image.partition('orders', 0)?.leader, 3)
  await assert.rejects(planDemotion(site.clients, 9), { code: 'NOT_FOUND' })
})
