// Tasks whose requests are refused: they say so, claim no success, and finish when they run again.
import assert from 'node:assert/strict'
import type { Admin } from '@odradek/client'
import type { ApiName } from '@odradek/embedded/request-faults'
import { compileFilter, examineCluster, growTopic, parseAcl, setPassword } from '@odradek/operations'
import {
  claimNodeId,
  planBalancing,
  planDemotion,
  planRemoval,
  planReplicationFactor,
  type Task
} from '@odradek/operations/tasks'
import type { ErrorName } from '@odradek/protocol'
import { listPartitions, parseCursor } from '../../packages/services/operations/src/records/read.ts'
import { moveSteps } from '../../packages/services/operations/src/tasks/move-step.ts'
import { type Site, scenario } from '../../packages/services/operations/test/support/site.ts'
import { TOPIC } from '../cluster/sim-cluster.ts'
import { refuseEach } from './refusals.ts'

const SINGLE = { brokers: 2, partitions: 1, replicationFactor: 1 }
const DOUBLE = { brokers: 2, partitions: 2, replicationFactor: 2 }
const through = ({ clients }: Site, admin: Admin) => ({ ...clients, admin })
const REFUSED = { error: 'POLICY_VIOLATION' } as const

scenario(
  'a throttled move reports each refusal, and leaves no throttle when it has run again',
  SINGLE,
  async (site) => {
    const { admin } = site.clients
    const change = (admin: Admin, factor: number) =>
      site.run(planReplicationFactor(through(site, admin), { factor, topics: [TOPIC] }), { throttle: 1e6 })
    const tolerated = await refuseEach(
      (watch) => change(watch(admin), 2),
      async (hasFailed) => {
        if (hasFailed) await site.pass(200).then(() => change(admin, 2))
        assert.deepEqual(site.isrs(), [[1, 2]])
        await change(admin, 1)
        assert.deepEqual(site.settings(/throttle/), [])
      }
    )
    // The progress of a copy is optional.
    assert.deepEqual(tolerated, ['describeLogDirs in cluster/reassignments.ts'])
  }
)

scenario('a refused election fails a demotion', DOUBLE, async (site) => {
  site.inject('ElectLeaders', REFUSED)
  await assert.rejects(site.run(planDemotion(site.clients, 1)), { code: 'POLICY_VIOLATION' })
})

scenario('plans that cannot work are refused', { ...DOUBLE, brokers: 3 }, async (site) => {
  const { clients } = site
  await clients.admin.createTopics([{ name: 'alone', replicasAssignments: { 0: [3] } }])
  await site.kill(3)
  const outdated = [{ topic: 'alone', partition: 0, from: [1], to: [2], bytes: 0 }]
  const endless = { steps: moveSteps(clients, outdated, async () => outdated), moves: [], warnings: [], result: '' }
  const refusals: [() => unknown, RegExp][] = [
    [() => planReplicationFactor(clients, { factor: 0 }), /positive integer/],
    [() => planReplicationFactor(clients, { factor: 2, minIsr: 3 }), /minimum ISR must be/],
    [() => planReplicationFactor(clients, { factor: 2, minIsr: 0 }), /minimum ISR must be/],
    [() => planReplicationFactor(clients, { factor: 2 }), /no leader for alone-0/],
    [() => planBalancing(clients, { measureMs: 0 }), /Broker 3 is down and has replicas/],
    [() => planRemoval(clients, { id: 1, successor: 1 }), /another running node/],
    [() => planRemoval(clients, { id: 1, successor: 3 }), /another running node/],
    [() => site.run(Promise.resolve(endless)), /keeps changing alone-0/],
    [() => setPassword(clients, '', 'secret'), /no name/],
    [() => parseAcl(() => 'User:'), /written alice or User:alice/],
    [() => growTopic(clients, TOPIC, ''), /new number of partitions/],
    [() => listPartitions(clients.openConsumer({}), { topic: TOPIC, partition: 2 }), /partition 2/],
    [() => parseCursor('0:1,x'), /not the id/],
    [() => compileFilter('x'.repeat(4097)), /at most 4096/]
  ]
  for (const [attempt, expected] of refusals) await assert.rejects(async () => attempt(), expected)
  assert.deepEqual((await planReplicationFactor(clients, { factor: 1, topics: ['alone'] })).moves, [])
})

scenario('a refused claim is not taken for the claim of another node', { brokers: 1 }, async (site) => {
  site.inject('CreateTopics', { ...REFUSED, times: 1 })
  await assert.rejects(claimNodeId(site.clients, 5), { code: 'POLICY_VIOLATION' })

  site.inject('CreateTopics', { error: 'TOPIC_ALREADY_EXISTS' })
  await assert.rejects(claimNodeId(site.clients, 5), /No free node id/)
})

scenario('a node is removed only when it is unregistered', { ...SINGLE, brokers: 3 }, async (site) => {
  const id = site.isrs()[0][0] === 3 ? 2 : 3
  await site.kill(id)
  const remove = () => site.run(planRemoval(site.clients, { id }))

  site.inject('UnregisterBroker', { ...REFUSED, times: 1 })
  await assert.rejects(remove(), { code: 'POLICY_VIOLATION' })

  // The second attempt finds the broker gone.
  site.inject('UnregisterBroker', { close: 'after', times: 1 })
  await remove()
  assert.equal(await site.nodes(), `1 ${5 - id} 100*`)
})

scenario('a move between disks that a broker refuses or gives up is not a success', { brokers: 1 }, async (site) => {
  await site.clients.admin.createTopics(['a'])
  for (const topic of [TOPIC, 'a']) await site.fill(1500, topic)
  await site.stop(1)
  site.cluster.brokers[0].properties['log.dirs'] = '/data,/more'
  await site.start(1, { formats: true })
  const balance = () => site.run(planBalancing(site.clients, { measureMs: 0 }))

  site.inject('AlterReplicaLogDirs', { ...REFUSED, times: 1 })
  await assert.rejects(balance(), { code: 'POLICY_VIOLATION' })
  site.inject('AlterReplicaLogDirs', { error: 'REPLICA_NOT_AVAILABLE' })
  await assert.rejects(balance(), /has given up moving/)
})

scenario('the console shows why its task has failed, after the clean-up', { brokers: 1 }, async ({ clients, pass }) => {
  let cleanUps = 0
  const steps = [{ text: 'Fail', run: () => Promise.reject(new Error('no room')) }]
  const task: Task = { moves: [], steps, warnings: [], result: '', cleanUp: async () => void cleanUps++ }
  clients.task.start('A task', task, { nowMs: 0 })
  await pass(1)
  assert.deepEqual([clients.task.state?.outcome, cleanUps], [{ isDone: false, text: 'no room' }, 1])
})

scenario(
  'a checkup reports what it may not examine, and not what an older cluster lacks',
  { brokers: 1 },
  async (site) => {
    const unchecked = async (api: ApiName, error: ErrorName) => {
      using _refusal = site.inject(api, { error })
      return (await examineCluster(site.clients)).unknown.map(({ part }) => part)
    }

    assert.deepEqual(await unchecked('DescribeQuorum', 'UNSUPPORTED_VERSION'), [])
    assert.deepEqual(await unchecked('DescribeQuorum', 'POLICY_VIOLATION'), ['the metadata quorum'])
    assert.deepEqual(await unchecked('DescribeLogDirs', 'CLUSTER_AUTHORIZATION_FAILED'), ['brokers'])
  }
)
