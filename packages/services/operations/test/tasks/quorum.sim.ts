// The quorum with the settings of the chart and of the compose file.
import assert from 'node:assert/strict'
import { planRemoval, readMembership } from '@odradek/operations/tasks'
import { assertHealthy } from '../support/follow-remedy.ts'
import { type Site, scenario } from '../support/site.ts'

const DYNAMIC = { 'odradek.quorum.dynamic.enable': 'true' }
const SHIPPED = { ...DYNAMIC, 'controller.quorum.auto.join.enable': 'true' }
const THREE = { brokers: 3, isCombined: true }

async function isStatic({ clients, pass }: Site): Promise<boolean> {
  await pass(10_000)
  return (await readMembership(clients)).isStatic
}

async function wipeFirstNode(site: Site): Promise<void> {
  const { sim, brokers } = site.cluster
  await site.kill(1)
  site.storage(1).image.removeTree('/data')
  sim.network.isolate('broker1')
  const starting = site.start(1, { formats: true })
  await site.pass(15_000)
  assert.ok(!brokers[0].isUp, 'alone it founds no cluster')
  sim.network.heal()
  await starting
  await site.pass(10_000)
  await assertHealthy(site)
}

scenario(
  'a new cluster gets a dynamic quorum, in which a wiped node votes again',
  { ...THREE, settings: SHIPPED },
  async (site) => {
    await site.fill(50)
    assert.equal(await isStatic(site), false)
    await wipeFirstNode(site)
    await site.kill(2)
    await site.join({ isVoter: true })
    await site.run(planRemoval(site.clients, { id: 2 }))
    // Its settings still name the first voters.
    await wipeFirstNode(site)
    await site.kill(3)
    assert.equal(await site.nodes(), '1* 3* 4*')
    await site.clients.admin.createTopics([{ name: 'after', replicationFactor: 2 }])
  }
)

scenario('an existing cluster keeps its static quorum with these settings', THREE, async (site) => {
  for (const id of [3, 2, 1]) await site.restart(id, SHIPPED)
  await wipeFirstNode(site)
  await site.restart(2)
  assert.equal(await isStatic(site), true)
})

scenario(
  'a single node gets a dynamic quorum too',
  { brokers: 1, isCombined: true, settings: DYNAMIC },
  async (site) => {
    assert.equal(await isStatic(site), false)
    await site.restart(1)
    await assertHealthy(site)
  }
)
