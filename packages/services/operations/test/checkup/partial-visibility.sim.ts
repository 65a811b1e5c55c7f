// No verdict comes from a part of the cluster: rights, dead brokers and slow ones must not shorten what it rests on.
import assert from 'node:assert/strict'
import type { AclBinding } from '@odradek/client'
import { examineCluster, readCluster } from '@odradek/operations'
import {
  findStopObstacles,
  planBalancing,
  planDemotion,
  planRemoval,
  planReplicationFactor
} from '@odradek/operations/tasks'
import { findGroupGap, listAllTopics } from '@odradek/operations/whole-lists'
import { TOPIC } from '../../../../../test/cluster/sim-cluster.ts'
import { type Site, scenario } from '../support/site.ts'

const WITH_ACLS = {
  brokers: 2,
  replicationFactor: 1,
  settings: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
}
const CLUSTER = { resourceType: 'CLUSTER', resourceName: 'kafka-cluster' } as const
const PAY = { resourceType: 'TOPIC', resourceName: 'pay', patternType: 'PREFIXED' } as const
const START = { topic: TOPIC, partition: 0, offset: 0 }

/** Allows everything on the resource except this operation. */
async function deny({ clients, pass }: Site, acl: Omit<AclBinding, 'principal'>): Promise<void> {
  await clients.admin.createAcls([
    { ...acl, principal: 'User:*', operation: 'ALL' },
    { ...acl, principal: 'User:*', permission: 'DENY' }
  ])
  await pass(1000)
}

const unchecked = async ({ clients }: Site): Promise<string> =>
  (await examineCluster(clients)).unknown.map(({ part, why }) => `${part}: ${why}`).join('\n')

scenario('a hidden topic stops every verdict on the cluster, even when its broker is dead', WITH_ACLS, async (site) => {
  const { clients } = site
  await deny(site, { ...PAY, operation: 'DESCRIBE' })
  assert.deepEqual(await listAllTopics(clients.admin), [TOPIC], 'the ACL hides nothing yet')
  await clients.admin.createTopics([{ name: 'payroll', replicasAssignments: { 0: [2] } }])
  await site.pass(1000)

  const right = /needs the Describe permission on payroll/
  await assert.rejects(planRemoval(clients, { id: 2 }), right)
  await assert.rejects(findStopObstacles(clients, { id: 2 }), right)
  await assert.rejects(planDemotion(clients, 2), right)
  await assert.rejects(planBalancing(clients, { measureMs: 0 }), right)
  await assert.rejects(planReplicationFactor(clients, { factor: 2 }), right)
  assert.match(await unchecked(site), right)
  assert.match(String((await readCluster(clients, { isFresh: true })).hiddenTopics), /hidden from this user/)

  await site.run(planReplicationFactor(clients, { factor: 2, topics: [TOPIC] }))
  await site.kill(2)
  await assert.rejects(planRemoval(clients, { id: 2 }), right)
})

scenario('without the unfiltered list of topics, the ACLs decide', WITH_ACLS, async (site) => {
  const { admin } = site.clients
  await deny(site, { ...CLUSTER, operation: 'DESCRIBE_CONFIGS' })
  assert.deepEqual(await listAllTopics(admin), [TOPIC])
  assert.match(await unchecked(site), /damaged records: .*DescribeConfigs permission on the cluster/)

  await deny(site, { ...PAY, operation: 'DESCRIBE' })
  await assert.rejects(listAllTopics(admin), /Describe permission on pay\*/)

  await deny(site, { ...CLUSTER, operation: 'DESCRIBE' })
  await assert.rejects(listAllTopics(admin), /Describe permission on the cluster/)
  assert.match(String((await findGroupGap(admin))?.why), /Describe permission on the cluster/)
})

scenario('groups that are closed or have no coordinator are not called healthy', WITH_ACLS, async (site) => {
  await site.fill(10)
  const consumer = site.kafka.consumer({ groupId: 'billing' })
  consumer.subscribe([TOPIC])
  await consumer.poll({ timeoutMs: 5000 })
  await consumer.close()
  await site.clients.admin.alterConsumerGroupOffsets('billing', [START])
  assert.equal(await unchecked(site), '')

  await deny(site, { resourceType: 'GROUP', resourceName: 'billing', operation: 'DESCRIBE' })
  assert.match(await unchecked(site), /Describe permission on the group billing/)

  await site.kill(2)
  assert.match(await unchecked(site), /no coordinator.*start broker 2/)
})

for (const [isTransactional, offset, isReported] of [
  [false, 0, true],
  [true, 0, true],
  [true, 1, false]
] as const) {
  const position = `${isReported ? 'before' : 'after'} a ${isTransactional ? 'transactional' : 'plain'} record`
  scenario(`a group ${position} is checked without the Read permission`, WITH_ACLS, async (site) => {
    await using producer = site.kafka.producer(isTransactional ? { transactionalId: 'shop' } : {})
    const send = () => producer.send(TOPIC, { partition: 0, value: 'tea' })
    await (isTransactional ? producer.transaction(send) : send())
    const consumer = site.kafka.consumer({ groupId: 'billing' })
    consumer.subscribe([TOPIC])
    await consumer.poll({ timeoutMs: 5000 })
    await consumer.close()
    await site.clients.admin.alterConsumerGroupOffsets('billing', [{ ...START, offset }])
    await deny(site, { resourceType: 'TOPIC', resourceName: TOPIC, operation: 'READ' })

    const { findings, unknown } = await examineCluster(site.clients)
    assert.deepEqual(unknown, [])
    assert.equal(
      findings.some(({ check }) => check === 'groups-without-members'),
      isReported
    )
  })
}

scenario('a slow broker is not taken for Apache Kafka', { brokers: 1, isCombined: true }, async (site) => {
  // Every response of the broker takes up to three seconds.
  let isSlow = true
  const slowing = (async () => {
    while (isSlow) {
      site.cluster.sim.network.clog('broker1', 'operator', 3000)
      await site.pass(3001)
    }
  })()
  const { steps } = await planReplicationFactor(site.clients, { factor: 1 })
  isSlow = false
  await slowing

  assert.match(steps.map(({ text }) => text).join(), /Set odradek.default.replication.factor/)
})

scenario(
  'a node may not stop just after the link of another has gone down',
  {
    brokers: 3,
    topicConfigs: { 'min.insync.replicas': '2' },
    settings: { 'broker.session.timeout.ms': '120000', 'replica.lag.time.max.ms': '120000' }
  },
  async (site) => {
    const { network } = site.cluster.sim
    assert.deepEqual(await findStopObstacles(site.clients, { id: 2 }), [])

    network.isolate('broker3')
    const [obstacle] = await findStopObstacles(site.clients, { id: 2 })
    assert.match(obstacle.what, /too few replicas in sync.*wait for broker 3/)

    network.heal()
    assert.deepEqual(await findStopObstacles(site.clients, { id: 2, waitMs: 60_000 }), [])
  }
)

scenario('a plan reports how many nodes may stop', { brokers: 3 }, async (site) => {
  const note = async (factor: number, minIsr?: number) =>
    String((await planReplicationFactor(site.clients, { factor, minIsr })).note)

  assert.equal(await note(2, 2), 'No node may stop: with one down, writes with acks=all are refused.')
  assert.match(await note(3, 2), /^1 node may stop/)
  assert.match(await note(3), /^2 nodes may stop/)

  await site.configure(TOPIC, 'min.insync.replicas', 3)
  assert.match(await note(3), /^No node may stop.* to events are refused/)
})
