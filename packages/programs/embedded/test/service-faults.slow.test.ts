// Which injected faults reach the built-in services of an embedded broker.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, string, topic } from '@odradek/client'
import { freePort } from '@odradek/testkit/ports'
import { beginKafka, startKafka } from '../src/start-kafka.ts'

const error = 'TOPIC_AUTHORIZATION_FAILED'

async function post(url: string, body: object): Promise<boolean> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) })
  await response.text()
  return response.ok
}

test('a fault reaches the registry if the test asks for that', async () => {
  await using broker = await startKafka({ schemaRegistry: true, logLevel: 'OFF' })
  const register = () => post(`${broker.schemaRegistryUrl}/subjects/a/versions`, { schema: '"string"' })

  for (const options of [{ excludeServices: false }, { clientId: 'schema-registry' }]) {
    using fault = broker.inject('Produce', { error, ...options })
    assert.deepEqual([await register(), await register()], [false, false])
    assert.ok(fault.count > 1)
  }
  assert.equal(await register(), true)
})

test('a fault spares the registry, but not your clients and records', async () => {
  await using broker = await startKafka({ topics: ['a'], schemaRegistry: true, http: true, logLevel: 'OFF' })
  const clientId = 'schema-registry'

  const fault = broker.inject('Produce', { error })
  assert.equal(await post(`${broker.schemaRegistryUrl}/subjects/a/versions`, { schema: '"string"' }), true)
  assert.equal(fault.count, 0)

  await using namesake = new Kafka({ brokers: broker.bootstrapServers, clientId })
  await assert.rejects(namesake.producer().send('a', { value: 'no' }), { code: error })
  assert.equal(await post(`${broker.httpUrl}/api/topics/a/records`, { value: 'no' }), false)
})

test('a fault spares the console and the clients of apply', async () => {
  const listener = `127.0.0.1:${await freePort()}`
  const config = { 'odradek.console.listener': listener }
  const { kafka, started } = beginKafka({ apply: [topic('a', { value: string() })], config, logLevel: 'OFF' }, 0)
  await using broker = kafka
  const fault = broker.inject('ApiVersions', { delayMs: 1 })
  await started

  const response = await fetch(`http://${listener}/api/topics`)
  assert.match(await response.text(), /"a"/)
  assert.equal(fault.count, 0)
})
