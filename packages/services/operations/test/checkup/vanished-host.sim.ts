// How long a checkup with new clients takes, as `odradek doctor` runs it.
import assert from 'node:assert/strict'
import { examineCluster } from '@odradek/operations/checkup'
import { Site, scenario } from '../support/site.ts'

const ADDRESSES = [1, 2, 3].map((id) => `broker${id}:9092`)
const settings = { 'broker.session.timeout.ms': '9000', 'broker.heartbeat.interval.ms': '2000' }
const CLUSTER = { brokers: 3, partitions: 3, isCombined: true, settings }

for (const role of ['active controller', 'follower']) {
  scenario(`a checkup is quick at any time after the host of the ${role} has vanished`, CLUSTER, async (site) => {
    const { cluster } = site
    await site.pass(5000)
    const { leaderId } = await site.clients.admin.describeMetadataQuorum()
    const id = role === 'follower' ? (leaderId % 3) + 1 : leaderId
    cluster.brokers[id - 1].node.losePower()

    const examineAfter = async (delayMs: number, index: number): Promise<number> => {
      await site.pass(delayMs)
      const startMs = cluster.sim.nowMs
      const { findings } = await examineCluster(new Site(cluster, `doctor${index}`).clients, ADDRESSES)
      const down = findings.filter(({ check }) => check.startsWith('brokers-')).flatMap(({ examples }) => examples)
      assert.deepEqual(down, [String(id)])
      return Math.round(cluster.sim.nowMs - startMs)
    }
    // Each client orders the bootstrap addresses at random.
    const delaysMs = [0, 1500, 8000, 35_000].flatMap((delayMs) => Array.from({ length: 5 }, () => delayMs))
    const durationsMs = await Promise.all(delaysMs.map(examineAfter))
    assert.ok(Math.max(...durationsMs) < 4000, `${durationsMs} ms`)
  })
}

scenario('a distant cluster with one slower broker is healthy', CLUSTER, async (site) => {
  const { network } = site.cluster.sim
  network.conditions.delayMs = [100, 150]
  await site.clients.admin.describeCluster()
  network.clog('operator', 'broker2', 3500)
  assert.deepEqual(await examineCluster(site.clients, ADDRESSES), { findings: [], unknown: [] })
})
