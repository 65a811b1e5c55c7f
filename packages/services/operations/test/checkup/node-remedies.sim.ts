// The doctor's findings about the settings, cores and links of nodes, and their remedies.
import assert from 'node:assert/strict'
import { coreBrokerId } from '@odradek/placement'
import { SimServer } from '../../../../../test/cluster/sim-cluster.ts'
import { assertHealthy, follow } from '../support/follow-remedy.ts'
import { scenario } from '../support/site.ts'

scenario('the remedy for brokers that disagree', { brokers: 2 }, async (site) => {
  await site.restart(2, { 'log.retention.hours': '1', 'odradek.durability': 'sync' })

  const differences = /same value.*\nlog.retention.ms: 604800000 on broker 1; 3600000 on broker 2\nodradek.durability/
  await follow(site, 'settings-differ', differences, () =>
    site.restart(1, { 'log.retention.minutes': '60', 'odradek.durability': 'sync' })
  )
})

scenario('the remedy for a joined node that has missed the last run of a founder', { brokers: 2 }, async (site) => {
  const retentionMs = () => site.cluster.brokers[2].server?.replicas.get('orders', 0)?.log.config.retentionMs
  await site.join({ isVoter: false })
  await site.clients.admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [3] } }])
  await site.stop(3)
  await site.restart(1, { 'log.retention.hours': '720' })
  await site.stop(1)
  await site.start(3)

  await follow(site, 'settings-unknown', /Start the node.*\nbroker 3: .* of node (\d)/, async (id) => {
    assert.equal(retentionMs(), -1)
    await site.start(Number(id))
  })
  assert.equal(retentionMs(), 720 * 3_600_000)
})

scenario('the remedy for a node that runs without one of its cores', { brokers: 1 }, async (site) => {
  const { cluster } = site
  const id = coreBrokerId({ nodeId: 1, core: 2 })
  const core = new SimServer(cluster.sim, id, { ...cluster.brokers[0].properties, 'node.id': String(id) })
  await core.format()
  core.boot()
  await site.pass(5000)
  core.node.kill()

  await follow(site, 'brokers-away', /^Node 1 runs without .* --cores 2\.\n/, () => core.boot(core.node.restart()))
})

// The failover rules may fence such a leader, which is another finding.
const PLAIN_RULES = { brokers: 3, settings: { 'odradek.failover.rules.enable': 'false' } }

scenario('the remedy for a leader that its followers do not reach', PLAIN_RULES, async (site) => {
  const { network } = site.cluster.sim
  const { leader, replicas } = site.cluster.registration()
  const followers = replicas.filter((id) => id !== leader).map((id) => `broker${id}`)
  network.partition(`broker${leader}`, followers)
  await site.fill(10)

  await follow(
    site,
    'partitions-under-replicated',
    /^Check whether other brokers reach the leader, broker (\d)/,
    (id) => {
      assert.equal(Number(id), leader)
      network.heal()
    }
  )
  await assertHealthy(site)
})
