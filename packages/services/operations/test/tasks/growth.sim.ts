// Tasks in a cluster whose topics follow the number of machines.

import assert from 'node:assert/strict'
import { GROUP_METADATA_TOPIC } from '@odradek/base'
import { growthProperties } from '@odradek/config'
import { examineCluster } from '@odradek/operations'
import { planBalancing, planRemoval, planReplicationFactor } from '@odradek/operations/tasks'
import { TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { type Site, scenario } from '../support/site.ts'

const GROWING = { brokers: 3, settings: growthProperties(new Map()) }
const OFFSETS = { topics: [GROUP_METADATA_TOPIC] }

const commit = ({ clients }: Site, offset: number) =>
  clients.admin.alterConsumerGroupOffsets('billing', [{ topic: TOPIC, partition: 0, offset }])

function shape(site: Site): string {
  const counts = new Set(site.replicas(GROUP_METADATA_TOPIC).map(({ length }) => length))
  return `${[...counts]}/${site.settings(/__consumer_offsets min.insync/)[0]?.at(-1)}`
}

async function grow(site: Site): Promise<void> {
  await site.run(planReplicationFactor(site.clients, { factor: 1, minIsr: 1, topics: [TOPIC] }))
  await commit(site, 1)
  await site.pass(25_000)
  assert.equal(shape(site), '3/2')
}

scenario('internal topics shrink when a running or a dead node is removed', GROWING, async (site) => {
  await grow(site)
  const emptied = Promise.withResolvers<void>()
  const removed = site.run(planRemoval(site.clients, { id: 3 }), {
    watch: ({ obstacle }) => obstacle?.includes('stop it now') && emptied.resolve()
  })
  await Promise.race([emptied.promise, removed])
  await site.pass(2000)
  for (let count = 0; count < 40; count++) {
    await site.pass(250)
    assert.equal(shape(site), '2/1')
  }
  await site.stop(3)
  await removed

  await site.run(planReplicationFactor(site.clients, { factor: 2, topics: [TOPIC] }))
  await site.kill(2)
  await assert.rejects(planRemoval(site.clients, { id: 2 }), /No other broker can take the replicas of events-0/)
  await site.run(planReplicationFactor(site.clients, { factor: 1, topics: [TOPIC] }))
  await site.run(planRemoval(site.clients, { id: 2 }))
  assert.equal(shape(site), '1/1')
  await commit(site, 2)
})

scenario('the advice of a refused removal changes only the topic with a chosen factor', GROWING, async (site) => {
  await site.clients.admin.createTopics(['following'])
  await site.pass(2000)
  await assert.rejects(planRemoval(site.clients, { id: 3 }), /odradek topic replicas events 2$/)
  await site.run(planReplicationFactor(site.clients, { factor: 2, topics: [TOPIC] }))
  const { moves } = await planRemoval(site.clients, { id: 3 })
  assert.deepEqual(moves.find(({ topic }) => topic === 'following')?.to.toSorted(), [1, 2])
})

scenario('internal topics keep their replicas while another node is down', GROWING, async (site) => {
  await grow(site)
  await site.kill(2)
  await assert.rejects(planRemoval(site.clients, { id: 3 }), /No other broker can take the replicas of __consumer/)
})

scenario('a factor that an operator has chosen stays', GROWING, async (site) => {
  await grow(site)
  await site.run(planReplicationFactor(site.clients, { factor: 2, ...OFFSETS }))
  await site.pass(25_000)
  assert.equal(shape(site), '2/1')
})

const THROTTLED = { 'odradek.move.bytes.per.second': '20000', 'replica.fetch.max.bytes': '11000' }
const ONE_NODE = { brokers: 1, replicationFactor: -1, settings: { ...GROWING.settings, ...THROTTLED } }

scenario('growth is throttled, and the doctor reports it until it is complete', ONE_NODE, async (site) => {
  const check = async () => (await examineCluster(site.clients)).findings.map(({ check }) => check)
  await site.fill(1000)
  assert.deepEqual(await check(), [])

  await site.join({ isVoter: false })
  await site.pass(20_000)
  assert.deepEqual([site.replicas(), site.isrs()], [[[1, 2]], [[1]]])
  assert.deepEqual(await check(), ['topics-growing'])
  await site.pass(50_000)
  assert.deepEqual(await check(), [])
})

scenario('the current factor can be chosen without a move', ONE_NODE, async (site) => {
  await site.run(planReplicationFactor(site.clients, { factor: 1, topics: [TOPIC] }))
  await site.join({ isVoter: false })
  await site.pass(20_000)
  const [{ check, advice }] = (await examineCluster(site.clients)).findings
  assert.deepEqual([check, advice.split(': ')[1]], ['topics-alone', 'odradek topic replicas events 2'])
})

for (const [name, plan] of [
  ['cluster balance', ({ clients }: Site) => planBalancing(clients, { measureMs: 0 })],
  ['cluster replicas', ({ clients }: Site) => planReplicationFactor(clients, { factor: 3, minIsr: 2 })]
] as const) {
  scenario(`${name} works while a topic grows`, ONE_NODE, async (site) => {
    await site.fill(600)
    for (const _ of [2, 3]) await site.join({ isVoter: false })
    await site.pass(10_000)
    assert.deepEqual(site.isrs(), [[1]])
    await site.run(plan(site))
    await site.pass(50_000)
    assert.deepEqual(site.isrs(), [[1, 2, 3]])
  })
}
