// A scenario of ecosystem.e2e.ts. Arguments: the kafka-go reader, and a Python with kafka-python 2.0.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Kafka } from '@odradek/client'
import { startKafka } from '@odradek/embedded/start-kafka'
import { eventually } from '@odradek/testkit'
import { HostProcess } from '@odradek/testkit/hosts'

const TOPIC = 'reminders'
const [go, python] = process.argv.slice(2)
const delayed = (value: string, ms = 86_400_000) => ({ value, headers: { deliverAt: String(Date.now() + ms) } })

await using broker = await startKafka()
const brokers = broker.bootstrapServers
await using kafka = new Kafka({ brokers })
await kafka.admin().createTopics([{ name: TOPIC, numPartitions: 1, configs: { 'odradek.deliver.at.enable': 'true' } }])
const producer = kafka.producer({ compressionType: 'none' })

// The log begins with more delayed records than one fetch searches.
for (let round = 0; round < 8; round++) await producer.send(TOPIC, delayed('x'.repeat(500_000)))
await kafka.producer({ compressionType: 'gzip' }).sendBatch(TOPIC, [{ value: 'first' }, delayed('tomorrow')])
await kafka.producer({ transactionalId: 'markers' }).transaction((each) => each.send(TOPIC, { value: 'second' }))
await producer.send(TOPIC, delayed('tomorrow'))

const script = join(import.meta.dirname, '../../support/python/read_until_last.py')
const readers = [[go], [python, script]].flatMap((program) =>
  ['1', '1000000'].map((maxBytes) => new HostProcess([...program, brokers, TOPIC, maxBytes]))
)
const havePrinted = (output: string) =>
  eventually(() => {
    for (const reader of readers) assert.equal(reader.output, output)
  }, 60_000)
await havePrinted('first\nsecond\n')

using fetches = broker.inject('Fetch', { delayMs: 0 })
const startMs = performance.now()
await producer.send(TOPIC, delayed('soon', 5_000))
await havePrinted('first\nsecond\nsoon\n')
const perSecond = (1000 * fetches.count) / (performance.now() - startMs)
assert.ok(perSecond < 5 * readers.length, `the idle readers sent ${perSecond} fetches per second`)

await producer.sendBatch(TOPIC, [{ value: 'last' }, delayed('tomorrow')])
for (const reader of readers) assert.equal(await reader.ended, 0, reader.output)
await havePrinted('first\nsecond\nsoon\nlast\n')
console.log(`${readers.length} idle readers sent ${perSecond.toFixed(1)} fetches per second`)
