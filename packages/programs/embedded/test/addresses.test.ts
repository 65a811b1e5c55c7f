// test/package/any-language/containers.e2e.ts connects to these addresses from another network namespace.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { clusterNodeProperties } from '@odradek/config'
import { openToAll, urlForClients } from '../src/addresses.ts'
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

test('an HTTPS URL keeps the host that its certificate names', () => {
  assert.equal(urlForClients('http://[::1]:8081', '10.0.0.1'), 'http://10.0.0.1:8081')
  assert.equal(urlForClients('https://127.0.0.1:8081', '10.0.0.1'), 'https://127.0.0.1:8081')
})

const onLoopback = { listeners: 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0' }

test("listeners in the settings do not get the machine's address", async () => {
  await using kafka = await startKafka({ host: '0.0.0.0', config: onLoopback })
  assert.equal(kafka.bootstrapServers, `0.0.0.0:${kafka.port}`)
})

test('a wildcard host does not open the HTTP service without allow.anonymous', async () => {
  const start = async () => (await startKafka({ host: '0.0.0.0', http: true, config: onLoopback })).close()
  await assert.rejects(start, /could read and write without a login/)
})
