import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { readTopicFacts } from '../src/topic-facts.ts'
import { Flow, MIGRATION } from './flow.ts'

const WEST = { 'log.retention.ms': '-1', 'message.max.bytes': '3000000' }
const EAST = { 'log.retention.bytes': '9000000', 'default.replication.factor': '3' }

test('new copies keep what their sources inherit through every config sync, and a copy in use is only reported', () =>
  withCluster({ name: 'west', settings: WEST, topics: { created: 1, empty: 1, used: 1 } }, async (west) => {
    const east = await SimulatedCluster.create(west.sim, {
      name: 'east',
      brokerCount: 3,
      settings: EAST,
      topics: { empty: 1, used: 1 }
    })
    const flow = new Flow(west, east)
    await east.kafka.producer().send('used', { value: 'x' })
    await west.kafka.producer({ maxRequestSize: 3_000_000 }).send('created', { value: 'x'.repeat(2_000_000) })

    await flow.start({ ...MIGRATION, 'sync.topic.configs.interval.seconds': '1' })
    await west.sleep(3000)
    const { findings } = await flow.expectFindings(Array(3).fill('SETTING_LESS_SAFE'))
    assert.deepEqual(new Set(findings.map(({ fields }) => fields.topic)), new Set(['used']))
    assert.equal((await east.values('created'))[0].length, 2_000_000)

    const { values } = await readTopicFacts(east.admin, ['created', 'empty'])
    for (const topic of ['created', 'empty']) {
      const { configs, overrides, replicationFactor } = values.get(topic)!
      const pinned = Object.fromEntries([...overrides].map((name) => [name, configs[name]]))
      assert.deepEqual(pinned, { 'retention.ms': '-1', 'retention.bytes': '-1', 'max.message.bytes': '3000000' })
      assert.equal(replicationFactor, 3)
    }

    const ops = findings.map(({ fields }) => ({ name: String(fields.setting), value: String(fields.required) }))
    await east.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'used', ops }])
    await flow.expectFindings([])
    assert.deepEqual(flow.machine.warnings, [])
  }))
