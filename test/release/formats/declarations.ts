// The declarations that `odradek apply --last-applied` records for the chart, in a cluster with later manual changes.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { allowing, topic, user } from '../../apply/resources.ts'
import { archived } from './archive.ts'
import { startNode, type TestNode } from './test-node.ts'

const NODE = {
  dataDir: 'data',
  config: {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS'
  }
}
const ORDERS = { type: 'TOPIC', name: 'orders' } as const

export const declarations = archived({
  name: 'declarations',
  title: 'the next run applies what the files changed, and keeps a manually changed setting and password',

  async record() {
    await using node = await startNode(NODE)
    await apply(node, { flushMs: 1000, rule: 'Read topic orders' })
    await node.admin.incrementalAlterConfigs([{ ...ORDERS, ops: [{ name: 'segment.jitter.ms', value: '2' }] }])
    await node.admin.alterUserScramCredentials([
      { user: 'ann', mechanism: 'SCRAM-SHA-512', upsert: { password: 'replaced' } }
    ])
  },

  async verify() {
    await using node = await startNode(NODE)
    const output = await apply(node, { flushMs: 2000, rule: 'Write topic orders' })
    assert.doesNotMatch(output, /password/)

    const [{ entries }] = (await node.admin.describeConfigs([ORDERS])).values()
    assert.deepEqual([entries.get('flush.ms')?.value, entries.get('segment.jitter.ms')?.value], ['2000', '2'])
    const operations = (await node.admin.describeAcls()).map(({ operation }) => operation)
    assert.deepEqual(operations, ['WRITE'])
  }
})

async function apply(node: TestNode, { flushMs, rule }: { flushMs: number; rule: string }): Promise<string> {
  const secret = { apiVersion: 'v1', kind: 'Secret', metadata: { name: 'users' }, stringData: { ann: 'declared' } }
  const password = { valueFrom: { secretKeyRef: { name: 'users', key: 'ann' } } }
  const documents = [
    JSON.stringify(secret),
    topic('orders', { config: { 'flush.ms': flushMs, 'segment.jitter.ms': 1 } }),
    user('ann', { authentication: { type: 'scram-sha-512', password }, ...allowing(rule) })
  ]
  writeFileSync('resources.yaml', documents.join('\n'))
  return await node.odradek('apply resources.yaml --last-applied chart')
}
