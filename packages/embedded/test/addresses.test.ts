// test/any-language/containers.e2e.ts connects to these addresses from another network namespace.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clusterNodeProperties } from '@odradek/config'
import { openToAll } from '../src/addresses.ts'
import { startKafka } from '../src/start-kafka.ts'

test('a wildcard host opens only the client listener, and a cluster advertises the given host', () => {
  const local = clusterNodeProperties({ brokers: 2, controllers: 1, port: 9092 }, 1, '/data')
  const listeners = 'PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9094'
  assert.deepEqual(openToAll(local), { ...local, listeners })
  assert.deepEqual(openToAll(local, 'fd99::1'), {
    ...local,
    listeners,
    'advertised.listeners': 'PLAINTEXT://[fd99::1]:9092'
  })
})

test('a broker with its own node.id reports it, and serves the registry on loopback', async () => {
  await using kafka = await startKafka({ config: { 'node.id': 0 }, schemaRegistry: true })
  assert.equal(kafka.brokers[0].id, 0)
  assert.deepEqual([kafka.host, new URL(kafka.schemaRegistryUrl).hostname], ['127.0.0.1', '127.0.0.1'])
})
