// Balancing by command, and throttles. The numbers are those of public reports about Cruise Control and Strimzi.
import assert from 'node:assert/strict'
import { planBalancing, planRemoval, planReplicationFactor } from '@odradek/operations/tasks'
import { TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { Site, scenario } from '../support/site.ts'

const SLOW = { brokers: 2, replicationFactor: 1, settings: { 'replica.fetch.max.bytes': '11000' } }
const RATE = 'leader.replication.throttled.rate'
const throttle = 10_000
const balance = ({ clients }: Site, ...without: number[]) =>
  planBalancing(clients, { measureMs: 0, without: new Set(without) })
const double = ({ clients }: Site, topic = TOPIC) => planReplicationFactor(clients, { factor: 2, topics: [topic] })

async function create(site: Site, kilobytes: number, ...names: string[]): Promise<void> {
  await site.clients.admin.createTopics(names.map((name) => ({ name, replicasAssignments: { 0: [1] } })))
  for (const name of names) await site.fill(kilobytes, name)
}

async function killDuringMove(site: Site): Promise<void> {
  const other = new Site(site.cluster, 'killed')
  void other.run(double(other), { throttle })
  await site.pass(3000)
  site.cluster.sim.node('killed').kill()
}

scenario('the throttle of a killed command lasts as long as its move', SLOW, async (site) => {
  await site.fill(900)
  await site.configure(1, RATE, 777_777)
  await killDuringMove(site)
  await site.pass(70_000)
  assert.equal(site.isrs()[0].length, 1)
  await site.pass(90_000)
  assert.deepEqual([site.isrs(), site.settings(/throttle/)], [[[1, 2]], [`1 ${RATE}=777777`]])
})

scenario(
  'a broker that has died and is still listed can be emptied',
  { brokers: 3, replicationFactor: 2 },
  async (site) => {
    site.cluster.brokers[2].node.kill()
    await site.run(balance(site, 3))
    assert.ok(!site.isrs().flat().includes(3))
  }
)

scenario('a second run changes the throttle of running moves (Cruise Control 929)', SLOW, async (site) => {
  await site.fill(900)
  await killDuringMove(site)
  const startMs = site.cluster.sim.nowMs
  await site.run(balance(site), { throttle: 10 * throttle })
  const tookMs = site.cluster.sim.nowMs - startMs
  assert.ok(tookMs > 5000 && tookMs < 20_000, `${tookMs} ms`)
  assert.deepEqual([site.isrs(), site.settings(/throttle/)], [[[1, 2]], []])
})

scenario("an operator's own throttles outlast a task (Cruise Control 748, 2339)", SLOW, async (site) => {
  await site.fill(50)
  await site.configure(1, RATE, 777_777)
  await site.clients.admin.incrementalAlterConfigs([
    { type: 'BROKER', name: '', ops: [{ name: RATE, value: 888_888 }] }
  ])
  await site.configure(TOPIC, 'leader.replication.throttled.replicas', '*')
  const before = site.settings(/throttle/)
  await site.run(double(site), { throttle })
  assert.deepEqual(site.settings(/throttle/), before)
})

scenario('a task that ends leaves the throttle of another (Cruise Control 1511)', SLOW, async (site) => {
  await create(site, 400, 'large')
  await site.fill(30)
  const long = site.run(double(site, 'large'), { throttle })
  await site.run(double(site), { throttle })
  await site.pass(10_000)
  assert.deepEqual(site.isrs('large'), [[1]])
  await long
  assert.deepEqual(site.settings(/throttle/), [])
})

scenario('a broker is emptied while topics come and go, and its heir restarts (Strimzi 6626)', SLOW, async (site) => {
  await create(site, 200, 'kept', 'deleted')
  const emptying = site.run(balance(site, 1), { throttle })
  await site.pass(3000)
  await site.clients.admin.deleteTopics(['deleted'])
  await create(site, 10, 'late')
  await site.restart(2)
  await emptying
  assert.deepEqual([site.isrs('kept'), site.isrs('late'), site.settings(/throttle/)], [[[2]], [[2]], []])
})

scenario(
  'the disks of a broker are balanced through a cancel and a crash (Strimzi 9015)',
  { brokers: 1 },
  async (site) => {
    const { admin } = site.clients
    await create(site, 1500, 'a', 'b', 'c', 'd')
    await site.stop(1)
    site.cluster.brokers[0].properties['log.dirs'] = '/data,/more'
    await site.start(1, { formats: true })
    await site.configure(1, 'replica.alter.log.dirs.io.max.bytes.per.second', 100_000)
    const megabytes = async () =>
      (await admin.describeLogDirs([1]))
        .get('1')
        ?.map(({ replicas }) => Math.round(replicas.values().reduce((sum, { size }) => sum + size, 0) / 1e6))
    await assert.rejects(
      site.run(balance(site), { watch: ({ share = 0 }, cancel) => share > 0.01 && cancel() }),
      /aborted/
    )
    await site.pass(20_000)
    assert.deepEqual(await megabytes(), [6, 0])
    const balancing = site.run(balance(site))
    await site.pass(3000)
    await site.kill(1)
    await site.start(1)
    await balancing
    assert.deepEqual([await megabytes(), (await balance(site)).steps], [[3, 3], []])
  }
)

const CONTINUOUS = { brokers: 3, partitions: 6, replicationFactor: 2, settings: { 'odradek.balance.enable': 'true' } }

scenario('continuous balancing gives nothing to a node that is being removed', CONTINUOUS, async (site) => {
  const isUsed = () => site.isrs().flat().includes(3)
  const remove = (watch: (cancel: () => void) => void) =>
    site.run(planRemoval(site.clients, { id: 3 }), {
      watch: ({ obstacle }, cancel) => obstacle?.includes('stop it now') && watch(cancel)
    })
  await site.fill(100)
  await assert.rejects(
    remove((cancel) => cancel()),
    /aborted/
  )
  assert.deepEqual(site.settings(/cordoned/), [])
  const emptied = Promise.withResolvers<void>()
  const removed = remove(() => emptied.resolve())
  await emptied.promise
  const before = site.cluster.image.topic(TOPIC)
  await site.pass(60_000)
  assert.ok(!isUsed())
  assert.ok(site.cluster.image.topic(TOPIC) === before, 'nothing moves')
  await site.stop(3)
  await removed
  await site.join({ id: 3, isVoter: false })
  await site.pass(50_000)
  assert.ok(isUsed(), 'a later node with its id is filled')
})

scenario(
  'a node that stops before it is empty is still removed (Strimzi 10631)',
  { ...SLOW, brokers: 3, replicationFactor: 2 },
  async (site) => {
    await site.fill(200)
    const { leader: id } = site.cluster.registration()
    const removed = site.run(planRemoval(site.clients, { id }), { throttle })
    await site.pass(3000)
    await site.kill(id)
    await removed
    await site.pass(61_000)
    assert.deepEqual([site.isrs(), site.settings(/throttle/)], [[[1, 2, 3].filter((one) => one !== id)], []])
  }
)

scenario('a broker is emptied although the metadata shows the end of its moves late', SLOW, async (site) => {
  await site.fill(100)
  const { admin } = site.clients
  const describe = admin.describeTopics.bind(admin)
  const readings = [describe([TOPIC])]
  admin.describeTopics = () => readings.at(-20) ?? readings[0]
  let isRunning = true
  const emptying = site.run(balance(site, site.isrs()[0][0]), { throttle }).finally(() => (isRunning = false))
  while (isRunning) {
    readings.push(describe([TOPIC]))
    await Promise.race([emptying, site.pass(100)])
  }
  await emptying
  assert.equal(new Set(site.isrs().flat()).size, 1)
})

scenario('a move that ends while a plan is made does not count as a further replica', SLOW, async (site) => {
  await create(site, 100, 'moving')
  await site.configure(1, RATE, throttle)
  await site.configure('moving', 'leader.replication.throttled.replicas', '*')
  const { admin } = site.clients
  await admin.alterPartitionReassignments([{ topic: 'moving', partition: 0, targetReplicas: [2] }])
  await site.pass(500)
  const list = admin.listPartitionReassignments.bind(admin)
  assert.equal((await list()).size, 1)
  admin.listPartitionReassignments = () => site.pass(30_000).then(() => list())
  assert.ok((await balance(site, 1)).moves.every(({ topic }) => topic !== 'moving'))
})
