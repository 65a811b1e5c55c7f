// The streams of both consumers as the source of pipelines, which ask for records before their sinks have written.
import assert from 'node:assert/strict'
import { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { ReadableStream } from 'node:stream/web'
import { test } from 'node:test'
import { type ConsumerRecord, type Kafka, simulateKafka } from 'odradek'

type Source = AsyncIterable<ConsumerRecord>
type Form = (source: Source, sink: Writable) => Promise<void>

const VALUES = Array.from({ length: 30 }, (_, index) => String(index))
const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }

async function* passOn(source: Source): Source {
  await Promise.resolve()
  for await (const record of source) yield record
}

const readingAhead: Record<string, Form> = {
  pipeline: (source, sink) => pipeline(source, sink),
  'Readable.from': (source, sink) => pipeline(Readable.from(source), sink),
  'a generator in a pipeline': (source, sink) => pipeline(source, passOn, sink),
  'ReadableStream.from': (source, sink) => ReadableStream.from(source).pipeTo(Writable.toWeb(sink))
}

const consumers = {
  consumer: (kafka: Kafka) => kafka.consumer({ groupId: 'g', autoOffsetReset: 'earliest' }),
  'share consumer': (kafka: Kafka) => kafka.shareConsumer({ groupId: 'shared' })
}

function scenario(name: string, body: (kafka: Kafka, sleep: (ms: number) => Promise<void>) => Promise<void>): void {
  test(name, () =>
    simulateKafka({ brokers: 1, config }, async (cluster) => {
      const kafka = cluster.kafka()
      const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
      await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
      await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'shared', ops }])
      await kafka.producer().sendBatch(
        'orders',
        VALUES.map((value) => ({ value }))
      )
      await body(kafka, cluster.sleep)
    })
  )
}

for (const [kind, create] of Object.entries(consumers)) {
  scenario(`a ${kind} finishes no record that the sink of a pipeline has not written`, async (kafka, sleep) => {
    const written = new Set<string>()
    const createSink = (room: number) =>
      new Writable({
        objectMode: true,
        write(record: ConsumerRecord, _, done) {
          void sleep(10).then(() => {
            if (room-- === 0) return done(new Error('The disk is full'))
            written.add(String(record.value))
            record.ack()
            done()
          })
        }
      })

    for (const [name, form] of Object.entries(readingAhead)) {
      await using consumer = create(kafka)
      await assert.rejects(form(consumer.stream('orders'), createSink(0)), /ack: 'manual'/, name)
    }

    await using manual = create(kafka)
    await assert.rejects(pipeline(manual.stream('orders', { ack: 'manual' }), createSink(3)), /disk is full/)
    await manual.close()

    // A function at the end of a pipeline is a loop like any other.
    await pipeline(create(kafka).stream('orders'), async (source: Source) => {
      for await (const { value } of source) {
        if (written.add(String(value)).size === VALUES.length) break
      }
    })
    assert.deepEqual(written, new Set(VALUES))
  })
}

scenario('a consumer that commits nothing can feed a pipeline', async (kafka) => {
  const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'orders', partition: 0 }])

  const records = await Readable.from(consumer.stream()).take(2).toArray()
  assert.deepEqual(
    records.map(({ offset }) => offset),
    [0, 1]
  )
})
