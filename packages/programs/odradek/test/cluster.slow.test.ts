import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Kafka, string, topic } from '@odradek/client'
import type { Logger } from '@odradek/world'
import { startKafka } from '../src/index.ts'

const orders = topic('orders', { value: string() })

describe('startKafka with several brokers', () => {
  test('returns one cluster, which keeps working while a broker is stopped', async () => {
    await using kafka = await startKafka({ brokers: 3, topics: [{ name: 'orders', partitions: 3 }] })
    assert.deepEqual(
      kafka.brokers.map(({ id, port }) => `127.0.0.1:${port}/${id}`),
      kafka.bootstrapServers.split(',').map((address, index) => `${address}/${index + 1}`)
    )
    await using client = new Kafka({ brokers: kafka.bootstrapServers })
    await using admin = client.admin()
    const brokersOf = async () => (await admin.describeCluster()).nodes.map(({ id }) => id).sort()
    assert.deepEqual(await brokersOf(), [1, 2, 3])
    const described = (await admin.describeTopics(['orders'])).get('orders')
    assert.deepEqual(new Set(described?.partitions.map(({ leader }) => leader?.id)), new Set([1, 2, 3]))
    await using producer = client.producer()
    for (const partition of [0, 1, 2]) await producer.send(orders, { value: 'before', partition })
    await kafka.brokers[1].stop()
    while ((await brokersOf()).length === 3) await setTimeout(10)
    assert.deepEqual(await brokersOf(), [1, 3])
    for (const partition of [0, 1, 2]) await producer.send(orders, { value: 'meanwhile', partition })
    await kafka.brokers[1].start()
    assert.deepEqual(await brokersOf(), [1, 2, 3])
    for (const partition of [0, 1, 2]) await producer.send(orders, { value: 'after', partition })
  })

  test('advances the time of all brokers together, and none considers another dead', async () => {
    const told: string[] = []
    const logger: Logger = {
      isEnabled: () => true,
      log: (level, _name, message) => void (level === 'WARN' && told.push(message))
    }
    await using kafka = await startKafka({ brokers: 3, logger })
    const before = kafka.clock.now()
    await kafka.clock.advance(60_000)
    assert.ok(kafka.clock.now() >= before + 60_000)
    assert.deepEqual(told, [])
  })
})
