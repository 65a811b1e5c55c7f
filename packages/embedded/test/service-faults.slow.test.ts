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

test('a fault reaches the registry only by name, but always your clients and records', async () => {
  await using broker = await startKafka({ topics: ['a'], schemaRegistry: true, http: true, logLevel: 'OFF' })
  const clientId = 'schema-registry'
  const register = (name: string) =>
    post(`${broker.schemaRegistryUrl}/subjects/${name}/versions`, { schema: '"string"' })

  const unnamed = broker.inject('Produce', { error })
  assert.equal(await register('first'), true)
  assert.equal(unnamed.count, 0)

  await using namesake = new Kafka({ brokers: broker.bootstrapServers, clientId })
  await assert.rejects(namesake.producer().send('a', { value: 'no' }), { code: error })
  assert.equal(await post(`${broker.httpUrl}/api/topics/a/records`, { value: 'no' }), false)
  unnamed.remove()

  using named = broker.inject('Produce', { error, clientId })
  assert.equal(await register('second'), false)
  assert.ok(named.count > 0)
})

test('a fault reaches neither the console nor the clients of apply', async () => {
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
