import assert from 'node:assert/strict'
import { scenario } from './machines.ts'

const HOUR_MS = 3_600_000
const SHORT = { 'log.retention.ms': String(HOUR_MS) }
const LONG = { 'log.retention.hours': '720' }
const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': 'true'
}

scenario('a machine that does not fit is refused, and like a dry run changes nothing', async ({ machines, admin }) => {
  const [first, second] = machines
  const settings = { ...AUTHORIZER, 'remote.log.storage.system.enable': 'true' }
  await first.start({ settings })
  const joining = { join: first, settings }

  await assert.rejects(second.start({ join: first }), /has an authorizer and tiered storage/)
  await assert.rejects(second.start({ ...joining, host: 'kafka-1' }), /does not resolve to this machine/)
  await assert.rejects(second.start({ join: first, settings: { 'node.id': '1' } }), /add --replace 1/)
  await assert.rejects(second.start({ join: machines[4] }), { code: 'JOIN_REFUSED' })
  const file = {
    'log.dirs': '/data',
    listeners: 'INNER://kafka-2:9092',
    'inter.broker.listener.name': 'INNER',
    'controller.listener.names': 'QUORUM',
    'listener.security.protocol.map': 'INNER:PLAINTEXT,QUORUM:PLAINTEXT'
  }
  await assert.rejects(second.start({ ...joining, file }), /PLAINTEXT between brokers and the listener CONTROLLER/)

  await second.start({ ...joining, isVoter: true, isDryRun: true })
  assert.match(second.printed.join(), /would join cluster \S+ as node 2, as a voter/)
  assert.equal(await second.node.world.disk.exists('/data'), false)
  assert.equal((await admin.listTopics({ listInternal: true })).size, 0)
})

scenario(
  'a machine that cannot connect to its own name joins with a warning',
  async ({ machines: [first, second] }, sim) => {
    await first.start()
    sim.network.refuseConnections('kafka-2')
    await second.start({ join: first })

    assert.equal(second.config.nodeId, 2)
    assert.match(second.printed.join(), /WARNING: This machine cannot reach itself at kafka-2:9092/)
  }
)

scenario('foreign folders and a controller out of reach are refused', async ({ machines: [first, second, third] }) => {
  await first.start({ settings: { 'advertised.listeners': 'PLAINTEXT://kafka-1:9092,CONTROLLER://kafka-1:1' } })
  await second.start({ clusterId: `${'C'.repeat(21)}A` })

  await assert.rejects(second.restart({ join: first }), /holds another cluster/)
  await assert.rejects(second.start({ join: first, settings: { 'metadata.log.dir': '/new' } }), /mount that disk/)
  await assert.rejects(third.start({ join: first }), /controller at kafka-1:1 cannot be reached/)
})

scenario("a file's id counts, its sample quorum does not, and a static quorum gives no vote", async ({ machines }) => {
  const [first, second, third] = machines
  await first.start({ settings: { 'controller.quorum.voters': '1@kafka-1:9093' } })

  const own = { 'node.id': '8', 'log.dirs': '/logs', listeners: 'PLAINTEXT://kafka-2:9092' }
  await second.start({ join: first, file: { ...own, 'controller.quorum.voters': '8@localhost:9093' } })
  assert.equal(second.config.nodeId, 8)

  await third.start({ join: first })
  await assert.rejects(third.restart({ join: first, isVoter: true }), /controller.quorum.voters/)
  await third.start({ join: first })
  assert.equal(third.config.isController, false)
})

scenario('a removed voter gets no vote by its old command, but by a new wish', async (operator) => {
  const [first, second] = operator.machines
  await first.start()
  await second.start({ join: first, isVoter: true })
  await second.restart({ join: first })
  assert.deepEqual(await operator.voters(), [1, 2])

  await operator.remove(second)
  await second.start({ join: first, isVoter: true })
  await second.restart({ join: first, isVoter: true })
  assert.deepEqual(await operator.voters(), [1])
  assert.match(second.printed.join(), /was removed from the voters.*once without --voter/)

  await second.restart({ join: first })
  await second.restart({ join: first, isVoter: true })
  assert.deepEqual(await operator.voters(), [1, 2])
})

scenario('a replacement has the rack and the cores of the dead node', async ({ machines, admin }) => {
  const [first, second, third] = machines
  await first.start()
  await second.start({ join: first, settings: { 'broker.rack': 'b', 'odradek.cores': '2' } })
  second.crash()

  const replacing = { join: first, replaced: 2 }
  await assert.rejects(third.start({ ...replacing, settings: { 'odradek.cores': '1' } }), /start with --cores 2/)
  await third.start(replacing)
  await third.restart(replacing)

  const { nodes } = await admin.describeCluster()
  const inRack = nodes.filter(({ host, rack }) => host === 'kafka-3' && rack === 'b')
  assert.deepEqual(new Set(inRack.map(({ id }) => id)), new Set([2, 1002002]))
})

scenario('a node finds voters that have all changed while it was down', async (operator) => {
  const [first, second, third] = operator.machines
  await first.start({ settings: SHORT })
  await second.start({ join: first })
  await second.stop()

  await first.restart({ settings: LONG })
  await third.start({ join: first, isVoter: true })
  await operator.remove(first)
  await second.start({ join: third, settings: { 'odradek.cores': '2' } })

  assert.equal(second.brokers[1].config.get('log.retention.ms'), 720 * HOUR_MS)
})

scenario('a replacement reports the partitions that only the dead node had', async (operator) => {
  const [first, second, third] = operator.machines
  await first.start()
  await second.start({ join: first })
  await operator.write('lonely', { brokerId: 2, ageMs: 0 })
  await operator.admin.createTopics([{ name: 'copied', replicasAssignments: { 0: [2, 1] } }])
  second.crash()

  await third.start({ join: first, replaced: 2, isDryRun: true })
  assert.match(third.printed.join(), /Only node 2 had 1 partition, which will have no leader: lonely-0\. /)
})

scenario('nodes need only ClusterAction to follow the settings', async (operator) => {
  const [first, second] = operator.machines
  await first.start({ settings: AUTHORIZER })
  await second.start({ join: first, settings: AUTHORIZER })
  await operator.admin.createAcls([
    { resourceType: 'CLUSTER', resourceName: 'kafka-cluster', principal: 'User:*', operation: 'CLUSTER_ACTION' }
  ])

  await first.restart({ settings: { ...AUTHORIZER, 'odradek.durability': 'sync' } })
  await operator.pass(3000)

  assert.equal(second.config.get('odradek.durability'), 'sync')
  await assert.rejects(
    async () => await operator.admin.describeConfigs([{ type: 'BROKER', name: '1' }]),
    /AUTHORIZATION/
  )
})

scenario('a join that fails to format is repeated, and a refused vote is requested again', async (operator, sim) => {
  const [first, second] = operator.machines
  await first.start()
  second.node.storage.conditions.capacityBytes = 0
  await assert.rejects(second.start({ join: first, isVoter: true }))
  second.node.storage.conditions.capacityBytes = Number.POSITIVE_INFINITY

  // The leader gives no vote to a controller that it cannot reach.
  second.printed.length = 0
  const starting = second.start({ join: first, isVoter: true })
  while (second.printed.length === 0) await operator.pass(1)
  sim.network.refuseConnections('kafka-2')
  while (!second.printed.join().includes('not a voter yet')) await operator.pass(500)
  sim.network.refuseConnections('kafka-2', false)

  await starting
  assert.deepEqual(await operator.voters(), [1, second.config.nodeId])
})

scenario('a node gives up a vote that stays refused, and a stop ends the wait at once', async (operator, sim) => {
  const [first, second] = operator.machines
  await first.start()
  await second.start({ join: first })
  sim.network.refuseConnections('kafka-2')

  const stopping = new AbortController()
  const starting = second.restart({ join: first, isVoter: true, signal: stopping.signal })
  while (!second.printed.join().includes('not a voter yet')) await operator.pass(500)
  const stoppedAtMs = operator.world.clock.monotonicMs()
  stopping.abort()
  await starting
  assert.ok(operator.world.clock.monotonicMs() - stoppedAtMs < 1000)
  assert.doesNotMatch(second.printed.join(), /WARNING/)

  await second.restart({ join: first, isVoter: true })
  assert.match(second.printed.join(), /WARNING: This node is running, but is not a voter/)
})

scenario(
  'a node keeps a longer retention that it once had, even if the broker in --join has left',
  async (operator) => {
    const [first, second, third] = operator.machines
    const usual = { join: first, isVoter: true }
    await first.start({ settings: SHORT })
    await second.start(usual)
    await third.start({ join: first })
    await operator.remove(first)
    await operator.pass(5000)

    await second.restart({ ...usual, settings: LONG })
    await operator.pass(5000)
    await operator.write('orders', { brokerId: second.config.nodeId, ageMs: 2 * HOUR_MS })
    await second.restart(usual)
    await operator.pass(5000)

    assert.equal(third.config.get('log.retention.ms'), 720 * HOUR_MS)
    assert.ok(await operator.hasFirstRecord('orders'), 'the node keeps records as long as the others')
  }
)

const AUDIT_LOG = 'odradek.audit.log'
const READ_ONLY = 'odradek.console.read.only'

scenario('a joined node inherits the audit log and the read-only console', async ({ machines }) => {
  const [first, second, third] = machines
  const protections = ({ config }: typeof first) => [config.get(AUDIT_LOG), config.get(READ_ONLY)]
  await first.start()
  await second.start({ join: first })
  assert.deepEqual(protections(second), [null, false])

  await first.restart({ settings: { [AUDIT_LOG]: '/audit.log', [READ_ONLY]: 'true' } })
  await second.restart({ join: first })
  await third.node.world.disk.writeFileAtomic('/audit.log', Buffer.from('of another node'))
  await third.start({ join: first })
  assert.deepEqual(protections(second), ['/audit.log', true])
  assert.deepEqual(protections(third), ['/audit.log-node-3', true])

  await second.restart({ join: first })
  assert.deepEqual(protections(second), ['/audit.log', true])
  await second.restart({ join: first, settings: { [AUDIT_LOG]: '/own.log', [READ_ONLY]: 'false' } })
  assert.deepEqual(protections(second), ['/own.log', false])

  await first.restart()
  await third.restart({ join: first })
  assert.deepEqual(protections(third), [null, false])
})

scenario("a node that cannot write the cluster's audit log does not join, but restarts", async ({ machines }) => {
  const [first, second, third, fourth] = machines
  await first.start()
  await second.start({ join: first })
  await first.node.world.disk.mkdir('/audit')
  await first.node.world.disk.syncDir('/')
  await first.restart({ settings: { [AUDIT_LOG]: '/audit/log' } })

  await second.restart({ join: first })
  assert.match(String(second.config.get(AUDIT_LOG)), /audit\.log-node-2$/)

  for (const machine of [third, fourth]) {
    await assert.rejects(machine.start({ join: first }), { code: 'AUDIT_LOG_UNWRITABLE' })
    assert.equal(await machine.node.world.disk.exists('/data/meta.properties'), false)
  }
  await third.node.world.disk.mkdir('/audit')
  await third.start({ join: first })
  await fourth.start({ join: first, settings: { [AUDIT_LOG]: '/own.log' } })
  assert.deepEqual([third.config.get(AUDIT_LOG), fourth.config.get(AUDIT_LOG)], ['/audit/log', '/own.log'])
  assert.deepEqual([third.config.nodeId, fourth.config.nodeId], [3, 4])
})
