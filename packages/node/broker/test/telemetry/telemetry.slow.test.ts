import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DecodeError, ZERO_UUID } from '@odradek/base'
import { Kafka } from '@odradek/client'
import {
  ErrorCode,
  GetTelemetrySubscriptionsRequest,
  GetTelemetrySubscriptionsResponse,
  PushTelemetryRequest,
  PushTelemetryResponse
} from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { ClientTelemetry } from '../../src/telemetry/client-telemetry.ts'
import { readMetrics } from '../../src/telemetry/otlp.ts'
import { startBroker } from '../support/test-broker.ts'

test('a client is asked for no metrics, and pushed metrics are checked and dropped', async () => {
  await using broker = await startBroker({ overrides: { 'telemetry.max.bytes': '1000' } })
  const client = await broker.connect()
  const ask = (clientInstanceId: string) =>
    client.call(GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse, 0, { clientInstanceId })
  const { clientInstanceId, ...asked } = await ask(ZERO_UUID)
  assert.notEqual(clientInstanceId, ZERO_UUID)
  assert.equal((await ask(clientInstanceId)).clientInstanceId, clientInstanceId)
  assert.equal(asked.errorCode, ErrorCode.NONE)
  assert.deepEqual(asked.requestedMetrics, [])
  assert.equal(asked.telemetryMaxBytes, 1000)
  const push = async (fields: object) => {
    const body = { clientInstanceId, subscriptionId: asked.subscriptionId, metrics: Buffer.alloc(1000), ...fields }
    return (await client.call(PushTelemetryRequest, PushTelemetryResponse, 0, body)).errorCode
  }
  assert.equal(await push({}), ErrorCode.NONE)
  assert.equal(await push({ metrics: Buffer.alloc(1001) }), ErrorCode.TELEMETRY_TOO_LARGE)
  assert.equal(await push({ subscriptionId: 5 }), ErrorCode.UNKNOWN_SUBSCRIPTION_ID)
  assert.equal(await push({ compressionType: 77 }), ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
  assert.equal(await push({ clientInstanceId: ZERO_UUID }), ErrorCode.INVALID_REQUEST)
})

test('subscribed metrics of clients are in /metrics', async (t) => {
  await using broker = await startBroker({ overrides: { 'odradek.metrics.listener': '127.0.0.1:0' } })
  // A client's sums are dropped after three intervals without a push, which a busy machine would cause here.
  const telemetry = broker.server.telemetry ?? assert.fail()
  const take = telemetry.take.bind(telemetry)
  t.mock.method(telemetry, 'take', (...[subscription, request, client]: Parameters<typeof take>) =>
    take({ ...subscription, intervalMs: 600_000 }, request, client)
  )

  await using kafka = new Kafka({ brokers: `127.0.0.1:${broker.server.listeners[0].port}`, clientId: 'shop' })
  const ops = [
    { name: 'interval.ms', value: '100' },
    { name: 'metrics', value: 'org.apache.kafka.producer.' },
    {
      name: 'match',
      value: 'client_id=shop.*,client_software_name=odradek,client_software_version=0\\..*,client_source_port=[1-9].*'
    }
  ]
  await kafka.admin().incrementalAlterConfigs([{ type: 'CLIENT_METRICS', name: 'producers', ops }])
  await kafka.admin().createTopics(['measured'], { ifNotExists: true })
  const producer = kafka.producer({ clientId: 'shop-1' })
  const other = kafka.producer({ clientId: 'other' })
  const value = async () => {
    const text = await (await fetch(`http://127.0.0.1:${broker.server.metricsPort}/metrics`)).text()
    assert.ok(!text.includes('client_id="other"'))
    return Number(
      /^org_apache_kafka_producer_record_send_total\{[^}]*client_id="shop-1"[^}]*\} (\d+)$/m.exec(text)?.[1] ?? 0
    )
  }
  // Clients push deltas, and the broker shows their sum.
  for (let sent = 1; sent <= 3; sent++) {
    await Promise.all([producer.send('measured', { value: 'x' }), other.send('measured', { value: 'x' })])
    await eventually(async () => assert.equal(await value(), sent))
  }
  assert.equal(broker.server.telemetry?.clientCount, 1)
})

/** OTLP with one sum, whose label is topic="a". */
function sumOfThree(name: string): Buffer {
  const text = (number: number, content: Buffer | string) =>
    Buffer.concat([Buffer.from([number * 8 + 2, content.length]), Buffer.from(content)])
  const number = Buffer.from([(6 << 3) | 1, 3, 0, 0, 0, 0, 0, 0, 0])
  const label = text(7, Buffer.concat([text(1, 'topic'), text(2, text(1, 'a'))]))
  const metric = Buffer.concat([
    text(1, name),
    text(7, Buffer.concat([text(1, Buffer.concat([number, label])), Buffer.from([16, 2])]))
  ])
  return text(1, text(2, text(2, metric)))
}

test('a client cannot add lines to a metric of the broker', async () => {
  await using broker = await startBroker({ overrides: { 'odradek.metrics.listener': '127.0.0.1:0' } })
  const namesIn = async () => {
    const text = await (await fetch(`http://127.0.0.1:${broker.server.metricsPort}/metrics`)).text()
    return Array.from(text.matchAll(/^# TYPE (\S+)/gm), ([, name]) => name)
  }
  const own = await namesIn()
  const telemetry = new ClientTelemetry({ now: () => 0, monotonicMs: () => 0 }, () => 1000)
  // The shortest name of each prefix fits the one-byte lengths of `sumOfThree`.
  const byPrefix = Map.groupBy(
    own.toSorted((a, b) => a.length - b.length),
    (name) => name.split('_')[0]
  )
  const pushed = Array.from(byPrefix.values(), ([name]) => name)
  for (const name of pushed) {
    const request = PushTelemetryRequest.create({ metrics: sumOfThree(name.replaceAll('_', '.')) })
    assert.equal(
      telemetry.take({ id: 1, intervalMs: 60_000, metrics: ['*'] }, request, { clientId: 'shop', owner: 'User:shop' }),
      ErrorCode.NONE
    )
  }
  assert.ok(pushed.length > 0)
  assert.deepEqual(
    Array.from(telemetry.families(), ({ name }) => name),
    pushed.map((name) => `client_${name}`)
  )
})

test('truncated or damaged metrics are refused', () => {
  const point = { name: 'records', value: 3, isSum: true, isDelta: false, labels: { topic: 'a' } }
  const data = sumOfThree('records')
  assert.deepEqual([...readMetrics(data)], [point])
  for (let length = 1; length < data.length; length++)
    assert.throws(() => [...readMetrics(data.subarray(0, length))], { name: 'DecodeError' })
  for (let at = 0; at < data.length; at++) {
    const changed = Buffer.from(data)
    changed[at] ^= 0xff
    try {
      for (const _ of readMetrics(changed));
    } catch (error) {
      assert.ok(error instanceof DecodeError, String(error))
    }
  }
})
