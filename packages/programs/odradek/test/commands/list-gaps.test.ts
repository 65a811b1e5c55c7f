import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, startKafka } from '../../src/index.ts'
import { runCommand } from '../support/run-command.ts'

test('commands do not report hidden topics, queues and groups as absent', async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': true
  }
  await using cluster = await startKafka({ logLevel: 'OFF', config })
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers })
  const run = async (...args: string[]) => {
    const errors: string[] = []
    const result = await runCommand([...args, '-b', cluster.bootstrapServers], { onError: (text) => errors.push(text) })
    return { ...result, errors: errors.join('') }
  }
  const lists = ['topic', 'queue', 'group']
  for (const list of lists) assert.deepEqual(await run(list, 'ls'), { code: 0, text: '', errors: '' })

  const forOthers = { principal: 'User:other', operation: 'ALL' } as const
  await kafka.admin().createAcls([
    { ...forOthers, resourceType: 'TOPIC', resourceName: '*' },
    { ...forOthers, resourceType: 'CLUSTER', resourceName: 'kafka-cluster' }
  ])
  for (const list of lists) {
    const { errors, ...result } = await run(list, 'ls')
    assert.deepEqual(result, { code: 0, text: '' })
    assert.match(errors, /the Describe permission/, list)
  }

  const { errors } = await run('consume', 'orders', '--group', 'billing')
  assert.match(errors, /Describe/)
  assert.doesNotMatch(errors, /There is no topic/)
})
