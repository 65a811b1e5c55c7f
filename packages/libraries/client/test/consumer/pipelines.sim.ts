// The streams of both consumers as the source of pipelines, which ask for records before their sinks have written.
import assert from 'node:assert/strict'
import { Readable, Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { ReadableStream } from 'node:stream/web'
import { test } from 'node:test'
import { type ConsumerRecord, type Kafka, simulateKafka } from 'odradek'

type Source = AsyncIterable<ConsumerRecord>

const VALUES = Array.from({ length: 30 }, (_, index) => String(index))
const config = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }

const consumers = {
  consumer: (kafka: Kafka) => kafka.consumer({ groupId: 'g' }),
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
  scenario(
    `with manual acks, a ${kind} finishes no record that the sink of a pipeline has not written`,
    async (kafka, sleep) => {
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

      await using manual = create(kafka)
      await assert.rejects(pipeline(manual.stream('orders', { ack: 'manual' }), createSink(3)), /disk is full/)
      await manual.close()

      // The sink fails at the last record, while the pipeline waits for a further one.
      const stop = new AbortController()
      const sink = createSink(VALUES.length - written.size - 1).once('error', () => stop.abort())
      const source = create(kafka).stream('orders', { ack: 'manual', signal: stop.signal })
      await assert.rejects(pipeline(source, sink), /disk is full/)

      for await (const { value } of create(kafka).stream('orders')) {
        if (written.add(String(value)).size === VALUES.length) break
      }
      assert.deepEqual(written, new Set(VALUES))
    }
  )
}

for (const [kind, create] of Object.entries(consumers))
  scenario(`a pipeline refuses the stream of a ${kind} without manual acks, and reads nothing`, async (kafka) => {
    const createSink = () => new Writable({ objectMode: true, write: (_, __, done) => done(new Error('was read')) })
    const passOn = async function* (source: Source) {
      yield* source
    }
    const refusal = { code: 'INVALID_CONFIG', message: /ack: 'manual'/ }
    const stream = create(kafka).stream('orders')
    await assert.rejects(pipeline(stream, createSink()), refusal)
    await assert.rejects(pipeline(stream, passOn, createSink()), refusal)
    assert.throws(() => Readable.from(stream), refusal)
    assert.throws(() => ReadableStream.from(stream), refusal)
    assert.equal(String((await stream[Symbol.asyncIterator]().next()).value?.value), '0')
  })

scenario('a consumer without a group commits nothing, so its pipelines need no acks', async (kafka) => {
  for (const wrap of [(source: Source) => source, Readable.from]) {
    const consumer = kafka.consumer({ autoOffsetReset: 'earliest' })
    consumer.assign([{ topic: 'orders', partition: 0 }])
    const stop = new AbortController()
    const written: string[] = []
    const sink = new Writable({
      objectMode: true,
      write(record: ConsumerRecord, _, done) {
        if (written.push(String(record.value)) === VALUES.length) stop.abort()
        done()
      }
    })
    await pipeline(wrap(consumer.stream(undefined, { signal: stop.signal })), sink)
    assert.deepEqual(written, VALUES)
  }
})
