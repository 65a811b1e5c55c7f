// The doctor and the tasks on a cluster with racks and cores.
import assert from 'node:assert/strict'
import { planBalancing, planRemoval } from '@odradek/operations/tasks'
import { coreBrokerId } from '@odradek/placement'
import { SimServer } from '../../../../../test/cluster/sim-cluster.ts'
import { assertHealthy, follow } from '../support/follow-remedy.ts'
import { type Site, scenario } from '../support/site.ts'

const ONE_RACK = { brokers: 3, replicationFactor: 2, settings: { 'broker.rack': 'a' } }
const HEALING = { ...ONE_RACK, settings: { ...ONE_RACK.settings, 'odradek.heal.after.ms': '900000' } }

const balance = ({ clients }: Site, ...without: number[]) =>
  planBalancing(clients, { measureMs: 0, without: new Set(without) })
const createOrders = ({ clients }: Site, replicas: number[]) =>
  clients.admin.createTopics([{ name: 'orders', replicasAssignments: { 0: replicas } }])
const holdsOrders = (site: Site, id: number) => site.isrs('orders')[0].includes(id)

scenario('the remedies for a broker without a rack, and for replicas in one rack', ONE_RACK, async (site) => {
  await createOrders(site, [1, 2])
  delete site.cluster.brokers[2].properties['broker.rack']
  await site.restart(3)

  await follow(site, 'brokers-without-rack', /^Set (\S+) .*\n(\d)/, (name, id) =>
    site.restart(Number(id), { [name]: 'b' })
  )
  await follow(site, 'replicas-share-rack', /^Run odradek cluster balance/, () => site.run(balance(site)))
  assert.ok(holdsOrders(site, 3))
  await assertHealthy(site)
})

scenario('the last broker of a rack stays empty until its cordon is lifted', HEALING, async (site) => {
  await site.restart(3, { 'broker.rack': 'b' })
  await createOrders(site, [1, 3])
  await site.pass(40_000)

  const emptying = balance(site, 3)
  assert.match((await emptying).warnings.join('\n'), /orders-0.* will share a rack.*\nBroker 3 gets no replicas until/)
  await site.run(emptying)
  await site.pass(10_000)
  assert.ok(!holdsOrders(site, 3), 'healing has not filled it again')
  assert.match((await balance(site)).result, /^Some replicas share a rack/)

  const ops = [{ name: 'cordoned.log.dirs', op: 'DELETE' as const }]
  await site.clients.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '3', ops }])
  await site.pass(10_000)
  assert.ok(holdsOrders(site, 3))
})

scenario('tasks take the cores of a node for one machine', ONE_RACK, async (site) => {
  const { cluster, clients } = site
  const id = coreBrokerId({ nodeId: 2, core: 2 })
  const core = new SimServer(cluster.sim, id, { ...cluster.brokers[1].properties, 'node.id': String(id) })
  // The oracle does not know that broker.
  cluster.oracles.length = 0
  await core.format()
  core.boot()
  await site.pass(5000)

  await createOrders(site, [1, id])
  await site.run(balance(site, 2))
  assert.deepEqual(site.isrs('orders'), [[1, 3]])

  await clients.admin.createTopics([{ name: 'payments', replicationFactor: 3 }])
  await site.configure('payments', 'min.insync.replicas', 2)
  const { warnings, note } = await planRemoval(clients, { id: 3 })
  assert.match(note ?? '', /^After the removal: No node may stop/)
  assert.ok(warnings.includes('Replicas of payments-0 will share a machine, and fail together.'), warnings.join())
})

const NO_CORDONS = { ...HEALING, releaseVersion: '4.1' }

scenario(
  'without cordons, the last broker of a rack is emptied only while healing is off',
  NO_CORDONS,
  async (site) => {
    await site.restart(3, { 'broker.rack': 'b' })
    await createOrders(site, [1, 3])

    await assert.rejects(balance(site, 3), /odradek.heal.after.ms=-1/)
    await assert.rejects(planRemoval(site.clients, { id: 3 }), /odradek.heal.after.ms=-1/)

    const ops = [{ name: 'odradek.heal.after.ms', value: -1 }]
    await site.clients.admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops }])
    await site.pass(1000)
    await site.run(balance(site, 3))
    await site.pass(40_000)
    assert.ok(!holdsOrders(site, 3))
  }
)

scenario('a broker that was emptied while it was down stays empty', HEALING, async (site) => {
  await site.restart(3, { 'broker.rack': 'b' })
  await createOrders(site, [1, 3])
  await site.stop(3)
  await site.run(balance(site, 3))

  await site.start(3)
  await site.pass(45_000)
  assert.ok(!holdsOrders(site, 3))
})
