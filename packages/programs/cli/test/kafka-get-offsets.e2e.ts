import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { startNode } from './support/node.ts'
import { runCommand } from './support/transcripts.ts'

test("kafka-get-offsets prints partitions in the order of Kafka's tool", async (t) => {
  const node = await startNode(t)
  await using kafka = new Kafka({ brokers: node.bootstrap })
  await kafka.admin().createTopics([{ name: 'wide', numPartitions: 12 }])
  const args = ['--bootstrap-server', node.bootstrap, '--topic', 'wide']
  const { stdout } = await runCommand({ tool: 'kafka-get-offsets', args }, { ...node, cwd: '.' })
  assert.equal(stdout, [0, 1, 10, 11, 2, 3, 4, 5, 6, 7, 8, 9].map((partition) => `wide:${partition}:0\n`).join(''))
})
