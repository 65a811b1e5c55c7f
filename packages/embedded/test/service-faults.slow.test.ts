// Which injected faults reach the built-in services of an embedded broker.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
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

function recordWarnings(t: TestContext): string[] {
  const warnings: string[] = []
  t.mock.method(process, 'emitWarning', (message: string, type: string) => {
    if (type === 'OdradekWarning') warnings.push(message)
  })
  return warnings
}

test('by default, a fault reaches the registry, and warns once unless that is intended', async (t) => {
  const warnings = recordWarnings(t)
  await using broker = await startKafka({ schemaRegistry: true, logLevel: 'OFF' })
  const register = () => post(`${broker.schemaRegistryUrl}/subjects/a/versions`, { schema: '"string"' })

  for (const options of [{}, { excludeServices: false }, { clientId: 'schema-registry' }]) {
    using fault = broker.inject('Produce', { error, ...options })
    assert.deepEqual([await register(), await register()], [false, false])
    assert.ok(fault.count > 1)
    // The callback compiles only if the field has a type.
    const service = fault.unnamedService?.replace(/^./, (first) => first.toUpperCase())
    assert.equal(service, Object.keys(options).length === 0 ? 'Schema-registry' : undefined)
    assert.equal(warnings.length, 1)
  }
  assert.match(warnings[0], /Produce fault .* "schema-registry".* excludeServices: true/)
  assert.equal(await register(), true)
})

test('excludeServices spares the registry, but not your clients and records', async (t) => {
  const warnings = recordWarnings(t)
  await using broker = await startKafka({ topics: ['a'], schemaRegistry: true, http: true, logLevel: 'OFF' })
  const clientId = 'schema-registry'

  const fault = broker.inject('Produce', { error, excludeServices: true })
  assert.equal(await post(`${broker.schemaRegistryUrl}/subjects/a/versions`, { schema: '"string"' }), true)
  assert.equal(fault.count, 0)

  await using namesake = new Kafka({ brokers: broker.bootstrapServers, clientId })
  const sendBothWays = async () => {
    await assert.rejects(namesake.producer().send('a', { value: 'no' }), { code: error })
    assert.equal(await post(`${broker.httpUrl}/api/topics/a/records`, { value: 'no' }), false)
  }
  await sendBothWays()
  fault.remove()

  broker.inject('Produce', { error })
  await sendBothWays()
  assert.deepEqual(warnings, [])
})

test('excludeServices spares the console and the clients of apply', async () => {
  const listener = `127.0.0.1:${await freePort()}`
  const config = { 'odradek.console.listener': listener }
  const { kafka, started } = beginKafka({ apply: [topic('a', { value: string() })], config, logLevel: 'OFF' }, 0)
  await using broker = kafka
  const fault = broker.inject('ApiVersions', { delayMs: 1, excludeServices: true })
  await started

  const response = await fetch(`http://${listener}/api/topics`)
  assert.match(await response.text(), /"a"/)
  assert.equal(fault.count, 0)
})
