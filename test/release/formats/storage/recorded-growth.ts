// Topics of one node that grow with the cluster, and one whose factor an operator has chosen since. A backup has them too.

import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { GROWTH_ONLY, readGrowth } from '@odradek/client/internal'
import { growthProperties } from '@odradek/config'
import { topic } from 'odradek'
import { topic as topicResource } from '../../../apply/resources.ts'
import { archived } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'

const NODE = { dataDir: 'data', config: growthProperties(new Map()) }
const QUEUES = `import { Kafka } from '${import.meta.resolve('odradek')}'
export const sms = new Kafka({ brokers: 'localhost:1' }).queue('sms', { replicationFactor: 2 })`

export const recordedGrowth = archived({
  name: 'recorded-growth',
  title: 'topics and their backups keep the number of replicas to which they grow',

  async record() {
    writeFileSync('topics.yaml', topicResource('file', { replicas: 5 }))
    writeFileSync('queues.mjs', QUEUES)
    await using node = await startNode({ ...NODE, apply: ['topics.yaml', 'queues.mjs'] })
    await node.admin.createTopics(['plain', 'chosen', topic('declared', { config: { replicationFactor: 4 } })])
    await node.odradek('topic replicas chosen 1')
    await node.odradek('backup backups')
    // It has the path of the checkout.
    rmSync('queues.mjs')
  },

  async verify() {
    await using node = await startNode(NODE)
    await verifyGoals(node)
    await using restored = await startNode({ config: NODE.config })
    await restored.odradek('restore backups')
    await verifyGoals(restored)
  }
})

async function verifyGoals(node: TestNode): Promise<void> {
  const resources = ['plain', 'chosen', 'declared', 'file', 'sms.jobs'].map((name) => ({
    type: 'TOPIC' as const,
    name
  }))
  const described = await node.admin.describeConfigs(resources, GROWTH_ONLY)
  const goals = Object.fromEntries(described.values().map((config) => [config.name, readGrowth(config)?.replicas]))
  assert.deepEqual(goals, { plain: 3, chosen: undefined, declared: 4, file: 5, 'sms.jobs': 2 })

  const [plain, declared] = ['plain', 'declared'].map((name) => readGrowth(described.get(`TOPIC:${name}`)))
  assert.deepEqual([plain?.minIsr, declared?.isDeclared], ['low', true])
}
