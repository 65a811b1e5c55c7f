// The tasks of an operator. The cluster's oracle checks after every event that no committed record is lost.
import assert from 'node:assert/strict'
import {
  claimNodeId,
  findStopObstacles,
  planDemotion,
  planJoin,
  planRemoval,
  planReplicationFactor
} from '@odradek/operations/tasks'
import { TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { type Site, scenario } from '../support/site.ts'

const SINGLE = { brokers: 3, partitions: 3, replicationFactor: 1 }
const SLOW = { ...SINGLE, settings: { 'replica.fetch.max.bytes': '11000' } }
const FOUR = { brokers: 4, partitions: 4, replicationFactor: 3, isCombined: true }
const sizes = (site: Site, topic?: string): number[] => [...new Set(site.isrs(topic).map(({ length }) => length))]
const throttles = (site: Site): string[] => site.settings(/throttle/)

async function minIsr({ clients }: Site, name: string): Promise<number> {
  const [{ entries }] = (await clients.admin.describeConfigs([{ type: 'TOPIC', name }])).values()
  return Number(entries.get('min.insync.replicas')?.value)
}

scenario('all topics get three replicas, also internal and later ones, and one again', SINGLE, async (site) => {
  const { clients } = site
  await site.fill(100)
  await clients.admin.createTopics([{ name: 'wide', numPartitions: 25 }])
  await clients.admin.alterConsumerGroupOffsets('billing', [{ topic: TOPIC, partition: 0, offset: 1 }])
  await assert.rejects(planReplicationFactor(clients, { factor: 4 }), /the cluster has 3/)
  await assert.rejects(planReplicationFactor(clients, { factor: 2, topics: ['typo'] }), /no topic typo/)
  await site.run(planReplicationFactor(clients, { factor: 3 }))
  await clients.admin.createTopics([{ name: 'later' }])
  await site.kafka.producer({ transactionalId: 'first' }).initTransactions()
  const topics = [TOPIC, 'wide', 'later', '__consumer_offsets', '__transaction_state']
  const state = () => Promise.all(topics.map(async (name) => `${await minIsr(site, name)}/${sizes(site, name)}`))
  assert.deepEqual(await state(), ['1/3', '1/3', '1/3', '2/3', '2/3'])
  assert.deepEqual((await planReplicationFactor(clients, { factor: 3 })).steps, [])
  await site.run(planReplicationFactor(clients, { factor: 3, minIsr: 2 }))
  await assert.rejects(planReplicationFactor(clients, { factor: 1 }), /min.insync.replicas=2/)
  await site.run(planReplicationFactor(clients, { factor: 2, topics: ['wide'] }))
  assert.deepEqual(await state(), ['2/3', '2/2', '2/3', '2/3', '2/3'])
  await site.run(planReplicationFactor(clients, { factor: 1, minIsr: 1 }))
  assert.deepEqual(new Set(await state()), new Set(['1/1']))
})

scenario(
  'a throttled task is cancelled without a trace, and predicts its end when it runs again',
  SLOW,
  async (site) => {
    const { clients, cluster } = site
    await site.fill(1500)
    const plan = () => planReplicationFactor(clients, { factor: 3, topics: [TOPIC] })
    const throttle = 20_000
    await assert.rejects(
      site.run(plan(), { throttle, watch: ({ share = 0 }, cancel) => share > 0.1 && cancel() }),
      /aborted/
    )
    await site.pass(15_000)
    assert.deepEqual(
      [(await clients.admin.listPartitionReassignments()).size, sizes(site), throttles(site)],
      [0, [1], []]
    )
    const startMs = cluster.sim.nowMs
    let predictedMs = 0
    await site.run(plan(), {
      throttle,
      watch({ share = 0, leftMs = 0 }) {
        if (share > 0.6) predictedMs ||= cluster.sim.nowMs + leftMs - startMs
      }
    })
    const tookMs = cluster.sim.nowMs - startMs
    assert.ok(
      tookMs > 30_000 && predictedMs > tookMs / 2 && predictedMs < tookMs * 2,
      `${predictedMs} for ${tookMs} ms`
    )
    assert.deepEqual([sizes(site), throttles(site)], [[3], []])
  }
)

scenario('a dead destination is reported, and the next plan excludes it', { ...SLOW, partitions: 1 }, async (site) => {
  await site.fill(600)
  const plan = () => planReplicationFactor(site.clients, { factor: 2, topics: [TOPIC] })
  const [, target] = (await plan()).moves[0].to
  const { node } = site.cluster.brokers[target - 1]
  const first = site.run(plan(), {
    throttle: 10_000,
    watch({ share = 0, obstacle }, cancel) {
      if (share > 0 && node.isAlive) node.kill()
      if (obstacle?.startsWith(`Broker ${target} is down`)) cancel()
    }
  })
  await assert.rejects(first, /aborted/)
  await site.pass(500)
  await site.run(plan())
  assert.deepEqual(sizes(site), [2])
})

scenario('a move that somebody else cancels is not a success', { ...SLOW, partitions: 1 }, async (site) => {
  await site.fill(600)
  const running = site.run(planReplicationFactor(site.clients, { factor: 2 }), { throttle: 10_000 })
  await site.pass(3000)
  await site.clients.admin.alterPartitionReassignments([{ topic: TOPIC, partition: 0, targetReplicas: null }])
  await assert.rejects(running, /cancelled the move of events-0/)
})

scenario('the active controller is removed while it runs, with a topic that it gets meanwhile', FOUR, async (site) => {
  const { clients } = site
  await site.fill(100)
  const { leaderId: id } = await clients.admin.describeMetadataQuorum()
  await assert.rejects(planRemoval(clients, { id }), /kraft.version=1/)
  await assert.rejects(planJoin(clients, { isVoter: true }), /kraft.version=1/)
  await site.makeDynamic()
  const emptied = Promise.withResolvers<void>()
  const removed = site.run(planRemoval(clients, { id }), {
    watch: ({ obstacle }) => obstacle?.includes('stop it now') && emptied.resolve()
  })
  await Promise.race([emptied.promise, removed])
  await clients.admin.createTopics([{ name: 'late', replicasAssignments: { 0: [id] } }])
  await site.pass(8000)
  await site.kill(id)
  await removed
  assert.equal(await site.nodes(), '1* 2* 3* 4'.replace(`${id}* `, ''))
  assert.deepEqual([sizes(site), sizes(site, 'late')], [[3], [1]])
})

scenario('a dead voter is replaced with one that has joined', FOUR, async (site) => {
  const { clients } = site
  await site.fill(100)
  await site.makeDynamic()
  const expected = site.isrs().map((isr) => isr.map((id) => (id === 2 ? 5 : id)).sort())
  await site.kill(2)
  await assert.rejects(planRemoval(clients, { id: 1 }), /no majority/)
  await site.join({ isVoter: true })
  await site.run(planRemoval(clients, { id: 2, successor: 5 }))
  assert.deepEqual([await site.nodes(), site.isrs()], ['1* 3* 4 5*', expected])
})

scenario('a removal that would lose records or replicas is refused', { brokers: 3 }, async (site) => {
  const { clients } = site
  await assert.rejects(planRemoval(clients, { id: 7 }), /no node 7, only 1, 2, 3, 100/)
  await assert.rejects(planRemoval(clients, { id: 3 }), /No other broker can take the replicas of events-0/)
  await clients.admin.createTopics([{ name: 'alone', replicasAssignments: { 0: [3] } }])
  await site.kill(3)
  await assert.rejects(planRemoval(clients, { id: 3 }), /alone-0 .* the only copy/)
})

scenario('no two machines get one id', { brokers: 2, isCombined: true }, async ({ clients }) => {
  assert.deepEqual((await Promise.all([3, 3, 2].map((id) => claimNodeId(clients, id)))).sort(), [3, 4, 5])
  await assert.rejects(planJoin(clients, { id: 2, isVoter: false }), /has a node 2/)
  await assert.rejects(planJoin(clients, { id: 2, isVoter: false, isReplacing: true }), /is still running/)
})

const STRICT = {
  ...FOUR,
  topicConfigs: { 'min.insync.replicas': '2' },
  settings: { 'leader.imbalance.check.interval.seconds': '2' }
}

scenario('a node may stop only while the others are in sync, and its leaders stay away', STRICT, async (site) => {
  const { clients, cluster } = site
  const ask = async (waitMs = 0) => (await findStopObstacles(clients, { id: 1, waitMs })).map(({ what }) => what).join()
  assert.equal(await ask(), '')
  await site.kill(2)
  assert.match(await ask(), /only 1 of 3 voters.*events-\d.*wait for the other replicas/)
  assert.equal((await Promise.all([ask(60_000), site.start(2)]))[0], '')
  await site.run(planDemotion(clients, 1))
  await site.pass(6000)
  assert.ok([0, 1, 2, 3].every((partition) => cluster.registration(partition).leader > 1))
  await clients.admin.createTopics([{ name: 'alone', replicasAssignments: { 0: [1] } }])
  assert.match(await ask(Number.POSITIVE_INFINITY), /^alone-0 .* add replicas/)
  assert.match((await planDemotion(clients, 1)).warnings.join(), /alone-0/)
})

scenario('half of the voters are too few to let a node stop', { brokers: 3, isCombined: true }, async (site) => {
  const { clients } = site
  await site.makeDynamic()
  await site.join({ isVoter: true })
  await site.kill(4)

  assert.deepEqual(await findStopObstacles(clients, { id: 1 }), [
    { what: 'The metadata quorum would have only 2 of 4 voters.', isPassing: true }
  ])
})
