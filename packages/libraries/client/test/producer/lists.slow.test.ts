// The batches that `sendBatch` makes, with a broker in the same process.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, type ProducerOptions } from 'odradek'
import { useKafka } from 'odradek/node-test'

const broker = useKafka()
const records = Array.from({ length: 600 }, () => ({ partition: 0, value: Buffer.alloc(1000) }))

/** Sends two lists, checks their order, and returns the producer's metric after each. */
async function sent(name: string, metric: string, options: ProducerOptions, config = {}): Promise<number[]> {
  await broker().createTopics([{ name, partitions: 1, config }])
  await using kafka = new Kafka({ brokers: broker().bootstrapServers })
  const producer = kafka.producer(options)
  await producer.send(name, records[0])
  const figures: number[] = []
  for (const first of [1, 1 + records.length]) {
    const offsets = (await producer.sendBatch(name, records)).map(({ offset }) => offset)
    assert.deepEqual(
      offsets,
      records.map((_, at) => first + at)
    )
    figures.push(Number(producer.metrics().get(metric)))
  }
  return figures
}

test('a list exceeds the default batch.size only with idempotence, and within max.request.size', async () => {
  const limits: [ProducerOptions, number][] = [
    [{}, 262_144],
    [{ batchSize: 16_384 }, 16_384],
    [{ acks: 1 }, 16_384],
    [{ maxRequestSize: 50_000 }, 50_000]
  ]
  for (const [at, [options, limit]] of limits.entries()) {
    const [, largest] = await sent(`limit-${at}`, 'batch-size-max', options)
    assert.ok(largest <= limit && largest > limit - 2000, `${largest} bytes with ${JSON.stringify(options)}`)
  }
})

test('a topic with a small limit gets all records in order, and later lists in small batches', async () => {
  const splits = await sent('small', 'batch-split-total', { retryBackoffMs: 1 }, { 'max.message.bytes': 20_000 })
  assert.deepEqual(splits, [3, 3])
})

test('a producer without retries to spare gets all records into such a topic', async () => {
  await sent('few-retries', 'batch-split-total', { retries: 1 }, { 'max.message.bytes': 20_000 })
})
