// Nodes leave and join: the order of a removal's steps, what stops it, and what a new node is told.
import assert from 'node:assert/strict'
import { planBalancing, planJoin, planRemoval } from '@odradek/operations/tasks'
import { assertFields } from '@odradek/testkit/assert-fields'
import { type Site, scenario } from '../support/site.ts'

const VOTERS = { brokers: 3, replicationFactor: 2, isCombined: true }
const BROKERS = { brokers: 3, replicationFactor: 2 }

/** The first word of each step of the removal of node 3. */
async function listSteps({ clients }: Site): Promise<string[]> {
  return (await planRemoval(clients, { id: 3 })).steps.map(({ text }) => text.split(' ')[0])
}

scenario('a running voter loses its vote after its replicas, and a dead one before them', VOTERS, async (site) => {
  await site.makeDynamic()
  await site.create('orders', [1, 3])
  assert.deepEqual(await listSteps(site), ['Reassign', 'Remove', 'Wait', 'Unregister'])

  await site.restart(3, { 'controller.quorum.auto.join.enable': 'true' })
  assert.deepEqual(await listSteps(site), ['Reassign', 'Wait', 'Remove', 'Unregister'], 'it would take its vote back')

  await site.kill(3)
  assert.deepEqual(await listSteps(site), ['Remove', 'Reassign', 'Unregister'])
})

scenario('the removal of a node without a vote warns of a quorum of two', VOTERS, async (site) => {
  await site.makeDynamic()
  const { voters } = await site.clients.admin.describeMetadataQuorum()
  await site.kill(3)
  await site.clients.admin.removeRaftVoter(3, voters[2].replicaDirectoryId)

  assert.match((await planRemoval(site.clients, { id: 3 })).warnings.join(), /With 2 voters left/)
})

scenario('a removal keeps the vote when another voter has died since its plan', VOTERS, async (site) => {
  await site.makeDynamic()
  await site.run(planBalancing(site.clients, { measureMs: 0, without: new Set([3]) }))
  const task = await planRemoval(site.clients, { id: 3 })

  await site.kill(2)
  await assert.rejects(site.run(Promise.resolve(task)), /no majority/)
  assert.equal(await site.nodes(), '1* 2* 3*')
})

scenario(
  'a broker that is cordoned or does not describe its disks takes no replica of a removal',
  BROKERS,
  async (site) => {
    await site.create('orders', [1, 3])

    const refusal = site.inject('DescribeLogDirs', { error: 'POLICY_VIOLATION' }, 2)
    await assert.rejects(planRemoval(site.clients, { id: 3 }), /No other broker can take/)
    refusal.remove()

    await site.configure(2, 'cordoned.log.dirs', '*')
    await assert.rejects(planRemoval(site.clients, { id: 3 }), /No other broker can take/)
  }
)

scenario('a broker that was unregistered too early keeps its id, and can still be removed', BROKERS, async (site) => {
  const { clients } = site
  await site.create('orders', [1, 3])
  await site.kill(3)
  await clients.admin.unregisterBroker(3)
  await site.pass(500)

  await assert.rejects(planJoin(clients, { id: 3, isVoter: false }), /The cluster has a node/)
  assert.notDeepEqual((await planBalancing(clients, { measureMs: 0, without: new Set([3]) })).moves, [])
  await site.run(planRemoval(clients, { id: 3 }))
  assert.deepEqual(site.isrs('orders'), [[1, 2]])
})

scenario('a successor gets the replicas that it does not have yet', BROKERS, async (site) => {
  await site.create('shared', [2, 3])
  await site.create('alone', [3])

  const { moves } = await planRemoval(site.clients, { id: 3, successor: 2 })
  assertFields(Object.fromEntries(moves.map(({ topic, to }) => [topic, to])), { shared: [2, 1], alone: [2] })
})

scenario(
  'a refused cordon stops a removal, and a cancelled one gives the node its own cordon back',
  BROKERS,
  async (site) => {
    await site.configureCluster('odradek.balance.enable', 'true')
    await site.configure(3, 'cordoned.log.dirs', '/data')
    const remove = () =>
      site.run(planRemoval(site.clients, { id: 3 }), { watch: ({ obstacle }, cancel) => obstacle && cancel() })

    site.inject('IncrementalAlterConfigs', { error: 'POLICY_VIOLATION', times: 1 })
    await assert.rejects(remove(), { code: 'POLICY_VIOLATION' })

    await assert.rejects(remove(), { name: 'AbortError' })
    await site.pass(500)
    assert.deepEqual(site.settings(/cordoned/), ['3 cordoned.log.dirs=/data'])
  }
)

const KEEPING = { 'log.retention.ms': '123456789', 'min.insync.replicas': '2', 'offsets.retention.minutes': '99' }

scenario(
  'a new node learns the fixed voters and the settings that keep records',
  { ...VOTERS, settings: KEEPING },
  async (site) => {
    await site.configure(1, 'log.retention.bytes', 1000)

    const { id, properties, inheritance } = await planJoin(site.clients, { isVoter: false })
    assert.equal(id, 4)
    assert.equal(properties['controller.quorum.voters'], '1@broker1:9093,2@broker2:9093,3@broker3:9093')
    assertFields(inheritance.settings, KEEPING)
    for (const own of ['log.retention.bytes', 'log.dirs']) assert.ok(!(own in inheritance.settings), own)

    await site.kill(3)
    const replacement = await planJoin(site.clients, { id: 3, isReplacing: true, isVoter: false })
    assert.ok(replacement.isVoter, 'a fixed voter is replaced by a voter')
  }
)
