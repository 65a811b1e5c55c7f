import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import { ConsumerMetrics } from '../../src/consumer/consumer-metrics.ts'
import { ClientMetrics } from '../../src/metrics/client-metrics.ts'
import { NetworkMetrics } from '../../src/metrics/network-metrics.ts'
import { Sensor } from '../../src/metrics/sensor.ts'
import { encodeMetrics, telemetryName } from '../../src/telemetry/otlp.ts'

const near = (actual: number, expected: number) =>
  assert.ok(Math.abs(actual - expected) < 1e-9, `${actual} is not ${expected}`)

describe('a sensor', () => {
  test('has rates, averages and maxima over its window, and totals over its lifetime', () => {
    let now = 0
    const sensor = new Sensor({ samples: 2, windowMs: 30_000 }, () => now)
    assert.equal(sensor.rateOfSum(), 0)
    assert.deepEqual(sensor.average(), Number.NaN)
    assert.deepEqual(sensor.maximum(), Number.NaN)
    assert.equal(sensor.sum, 0)
    sensor.record(10)
    sensor.record(20)
    near(sensor.rateOfSum(), 1) // one window at least: 30 in 30 s
    near(sensor.rateOfCount(), 2 / 30)
    now = 40_000
    sensor.record(60)
    near(sensor.rateOfSum(), 90 / 40)
    assert.equal(sensor.average(), 30)
    assert.equal(sensor.maximum(), 60)
    now = 70_000
    assert.equal(sensor.average(), 60)
    assert.equal(sensor.maximum(), 60)
    now = 200_000
    assert.equal(sensor.rateOfSum(), 0)
    assert.deepEqual(sensor.average(), Number.NaN)
    assert.deepEqual(sensor.maximum(), Number.NaN)
    assert.equal(sensor.sum, 90)
    assert.equal(sensor.count, 3)
  })
})

describe('the metrics of a client', () => {
  const created = () => new ClientMetrics({ kind: 'producer', clientId: 'c', now: () => 0 })

  test('are found by name and tags, and carry the id of the client', () => {
    const metrics = created()
    for (const topic of ['a', 'b'])
      metrics.counter('producer-topic-metrics', 'byte-total', () => topic.charCodeAt(0), { topic })
    const snapshot = metrics.snapshot()
    assert.equal(snapshot.get('byte-total', { topic: 'b' }), 98)
    assert.equal(snapshot.get('byte-total', { topic: 'c' }), undefined)
    assert.deepEqual([...snapshot][0], {
      group: 'producer-topic-metrics',
      name: 'byte-total',
      tags: { 'client-id': 'c', topic: 'a' },
      isCounter: true,
      value: 97
    })
  })

  test('are limited in number for topics and nodes', () => {
    const metrics = created()
    for (let made = 0; made < 1_000; made++)
      assert.equal(
        metrics.keyed(String(made), () => made),
        made
      )
    assert.equal(
      metrics.keyed('one more', () => 1),
      undefined
    )
    assert.equal(
      metrics.keyed('7', () => -1),
      7
    )
  })

  test('include those of the application, which are pushed but not listed until they are removed', () => {
    const metrics = created()
    const queue = { name: 'queue-length', group: 'app-metrics', tags: { queue: 'a' }, read: () => 3 }
    metrics.register(queue)
    assert.equal(metrics.snapshot().get('queue-length'), undefined)
    assert.deepEqual(metrics.telemetry().map(telemetryName), ['org.apache.kafka.app.queue.length'])
    metrics.unregister({ name: queue.name, group: queue.group, tags: { queue: 'a' } })
    assert.deepEqual(metrics.telemetry(), [])
  })

  test('are written in the format of OpenTelemetry', () => {
    const tags = { 'client-id': 'c', 'node-id': 'n' }
    const gauge = { group: 'producer-node-metrics', name: 'latency', tags, value: 1.5, isCounter: false }
    const nothing = { ...gauge, value: Number.NaN }
    const bytes = encodeMetrics([gauge, nothing], { resource: {}, startMs: 0, nowMs: 1 })
    const expected = [
      '0a54', // resource_metrics
      '0a00', // resource
      '1250', // scope_metrics
      '124e', // metrics
      '0a26' + Buffer.from('org.apache.kafka.producer.node.latency').toString('hex'),
      '2a24', // gauge
      '0a22', // data_points
      '1940420f0000000000', // time_unix_nano
      '21000000000000f83f', // as_double
      '3a0e' + '0a07' + Buffer.from('node_id').toString('hex') + '1203' + '0a01' + Buffer.from('n').toString('hex')
    ]
    assert.equal(bytes.toString('hex'), expected.join(''))
  })
})

test("a consumer's records-lag-max is the largest known lag of its partitions", () => {
  const metrics = new ClientMetrics({ kind: 'consumer', clientId: 'c', now: () => 0 })
  const consumer = new ConsumerMetrics(metrics, new NetworkMetrics(partial({}), metrics))
  let lags = [3, 70, undefined, 0]
  consumer.watch(() => lags.map((lag, partition) => ({ topic: 't', partition, lag })))
  assert.equal(metrics.snapshot().get('records-lag-max'), 70)

  lags = [undefined]
  assert.equal(metrics.snapshot().get('records-lag-max'), Number.NaN)
})

test('rebalance-rate-per-hour counts the rebalances of the last hour', () => {
  let minutes = 1
  const metrics = new ClientMetrics({ kind: 'consumer', clientId: 'c', now: () => minutes * 60_000 })
  const consumer = new ConsumerMetrics(metrics, new NetworkMetrics(partial({}), metrics))
  consumer.assigned()
  minutes = 59
  consumer.assigned()
  near(metrics.snapshot().get('rebalance-rate-per-hour') ?? 0, 2)
  minutes = 180
  assert.equal(metrics.snapshot().get('rebalance-rate-per-hour'), 0)
})
