// The doctor's remedy for old voters that have returned beside a recovered quorum.
import assert from 'node:assert/strict'
import { examineCluster } from '@odradek/operations/checkup'
import { sweepSeeds } from '@odradek/testkit'
import { openSalvage } from '../../packages/programs/odradek/src/salvage.ts'
import { follow } from '../../packages/services/operations/test/support/follow-remedy.ts'
import { Site } from '../../packages/services/operations/test/support/site.ts'
import { SimCluster, TOPIC } from '../cluster/sim-cluster.ts'
import { DATA, Disaster } from '../quorum/disaster.ts'

const lost = [1, 2]

async function followRemedy(site: Disaster): Promise<void> {
  const { network } = site.cluster.sim
  await site.pass(2000)
  site.kill(1, 2, 3)
  await site.recover(3, { lost })
  await site.start(3)
  network.partition(['broker1', 'broker2'], ['broker3'])
  await site.startUnclean(...lost)

  await using old = site.connect(1)
  await using recovered = site.connect(3)
  await old.producer().send(TOPIC, { partition: 0, value: 'in the second cluster' })
  await site.pass(15_000)

  const { clients, pass } = new Site(site.cluster, 'laptop')
  const { findings } = await examineCluster({ ...clients, admin: old.admin() })
  assert.deepEqual(
    findings.map(({ check, examples }) => ({ check, examples: examples.toSorted() })),
    [{ check: 'second-cluster', examples: ['broker1:9092', 'broker2:9092'] }]
  )

  const patient = { pass, clients: { ...clients, admin: recovered.admin() } }
  await follow(patient, 'second-cluster', /node rejoin.*\nbroker(\d):9092\nbroker(\d):9092$/, async (...ids) => {
    site.kill(...ids.map(Number))
    network.heal()
    for (const id of ids.map(Number)) {
      await site.startInVain(id)
      await site.rejoin(id)
      await site.start(id)
    }
  })

  const { disk } = site.shell(1)
  const [stray] = (await disk.readdir(DATA)).filter((name) => name.startsWith(TOPIC) && name.endsWith('-stray'))
  const kept = await openSalvage({ disk, folder: `${DATA}/${stray}`, signal: new AbortController().signal })
  assert.deepEqual(await Array.fromAsync(kept.records(), ({ value }) => String(value)), ['in the second cluster'])
}

sweepSeeds('the remedy for a split brain', { seeds: 1, simulation: { onHalt: SimCluster.onHalt } }, async (sim) => {
  const settings = { 'controller.quorum.auto.join.enable': 'true', 'remote.log.storage.system.enable': 'false' }
  await sim.complete(followRemedy(await Disaster.start(sim, { brokers: 3, settings })), { maxVirtualMs: 600_000 })
})
