import assert from 'node:assert/strict'
import { test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { createSimulation } from '@odradek/world/sim'
import { BrokerSessions } from '../src/controller/broker-sessions.ts'
import { MAX_ELECTIONS } from '../src/controller/elections.ts'
import { partitionsWhere } from '../src/controller/leadership.ts'
import { ControllerTasks } from '../src/controller-tasks.ts'
import { TestController, testConfig } from './controller/support.ts'

test('one check for imbalance elects more preferred leaders than one portion', async () => {
  const controller = new TestController({ brokers: [1, 2] })
  const partitions = Array.from({ length: MAX_ELECTIONS + 5 }, (_, partitionIndex) => ({
    partitionIndex,
    replicas: [2, 1]
  }))
  controller.createTopic('t', { assignments: partitions.map(() => [1, 2]) })
  controller.call('alterPartitionReassignments', {
    timeoutMs: 1,
    allowReplicationFactorChange: true,
    topics: [{ name: 't', partitions }]
  })
  const sim = createSimulation({ seed: 1 })
  const properties = {
    ...developmentProperties({ port: 9092, host: 'node', dataDir: '/data' }),
    'metadata.max.idle.interval.ms': '0'
  }
  const { config } = loadBrokerConfig({ properties })
  const { world } = sim.node('node')
  new ControllerTasks({
    world,
    config,
    sessions: new BrokerSessions(1),
    propose: (handle) => controller.propose(handle)
  }).start()
  await sim.advance((config.get('leader.imbalance.check.interval.seconds') + 5) * 1000)
  assert.equal([...partitionsWhere(controller.image, ({ leader }) => leader === 2)].length, partitions.length)
})

test('brokers are fenced each at its own time, in a second term too, and leaders stay without automatic balancing', async () => {
  const controller = new TestController({ brokers: [1, 2] })
  controller.createTopic('t', { assignments: [[1, 2]] })
  const sim = createSimulation({ seed: 1 })
  const { world } = sim.node('node')
  const now = () => Object.assign(controller, { now: world.clock.monotonicMs() })
  const config = testConfig({
    'metadata.max.idle.interval.ms': '0',
    'auto.leader.rebalance.enable': 'false',
    'leader.imbalance.check.interval.seconds': '1'
  })
  const tasks = new ControllerTasks({
    world,
    config,
    sessions: controller.sessions,
    propose: (handle) => now().propose(handle)
  })
  const fenced = () => [1, 2].filter((id) => controller.image.brokers.get(id)?.fenced).join()
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2, 1] }] }]
  controller.call('alterPartitionReassignments', { timeoutMs: 1, allowReplicationFactorChange: true, topics })
  controller.sessions.reset([], 0)
  tasks.start()
  for (let round = 0; round < 3; round++) {
    for (const id of [2, 1]) {
      now().beat(id)
      tasks.onCall()
      await sim.advance(2000)
    }
    if (round === 2) {
      tasks.stop()
      tasks.start()
    }
    assert.equal(controller.partition('t').leader, 1)
    for (const [ms, expected] of [
      [4900, ''],
      [200, '2'],
      [2000, '1,2']
    ] as const)
      assert.equal(await sim.advance(ms).then(fenced), expected)
  }
})
