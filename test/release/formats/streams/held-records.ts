// A stopped Streams application with a punctuator behind a repartition. It has processed a record that follows a held
// one in the topic, and has read one from the future, so the metadata of its committed offsets has both kinds of keys,
// and the guard against older members. The records in the repartition topic have sort times.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { type Producer, string, topic } from 'odradek'
import { KafkaStreams, type ProcessorContext, StreamRecord, StreamsBuilder } from 'odradek/streams'
import { decodeOffsetMetadata } from '../../../../packages/libraries/streams/src/thread/offset-metadata.ts'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startNode, type TestNode } from '../test-node.ts'

const MINUTE_MS = 60_000
const TEXT = { key: string(), value: string() }

export const heldRecords = archived({
  name: 'held-records',
  title: 'the records that a task has held are merged by their sort times, and the others are not repeated',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['seen'] })
    await node.admin.createTopics([{ name: 'clicks', numPartitions: 2 }])
    writeJson('start.json', Date.now() - 20 * MINUTE_MS)
    await send(node.producer, 0, [1, 9, 8])
    await send(node.producer, 1, [2, 70, 3])

    // The open transaction keeps the second partition behind until the application has stopped.
    const late = node.kafka.producer({ transactionalId: 'late' })
    await late.initTransactions()
    late.beginTransaction()
    await send(late, 1, [4])
    await runUntil(node, async () => {
      assert.deepEqual(await readSeen(node), ['1', '2', '70'])
      const found = await readMetadata(node)
      assert.ok(found.some(({ held, processors }) => held !== undefined && processors.has('#?future-6')))
    })
    await late.commitTransaction()

    await eventually(async () => assert.ok((await readMetadata(node)).some(({ isGuarded }) => isGuarded)))
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await runUntil(node, async () => assert.deepEqual(await readSeen(node), ['1', '2', '70', '3', '4', '9', '8']))
  }
})

const readSeen = async (node: TestNode) => (await node.read('seen')).map(({ value }) => String(value))

async function readMetadata(node: TestNode) {
  const [{ offsets }] = (await node.admin.listConsumerGroupOffsets(['site'])).values()
  return [...offsets.values()].map((offset) => decodeOffsetMetadata(offset?.metadata))
}

async function send(producer: Producer, partition: number, minutes: readonly number[]): Promise<void> {
  for (const minute of minutes) {
    const timestamp = readJson<number>('start.json') + minute * MINUTE_MS
    await producer.send('clicks', { key: 'ann', value: String(minute), partition, timestamp })
  }
}

function createProcessor() {
  let context: ProcessorContext<string, string>
  return {
    init(given: ProcessorContext<string, string>) {
      context = given
      context.schedule(MINUTE_MS, 'STREAM_TIME', () => {})
    },
    process: ({ key, value }: StreamRecord<string, string>) =>
      context.forward(new StreamRecord(key, value, context.currentSystemTimeMs()))
  }
}

async function runUntil(node: TestNode, check: () => Promise<void>): Promise<void> {
  const builder = new StreamsBuilder()
  builder
    .stream(topic('clicks', TEXT))
    .repartition({ name: 'all', partitions: 1, ...TEXT })
    .process(createProcessor)
    .to(topic('seen', TEXT))
  const options = { applicationId: 'site', brokers: node.broker.bootstrapServers, logger: {}, stateDir: 'state' }
  await using streams = new KafkaStreams(builder.build(), { ...options, processingGuarantee: 'exactly_once_v2' })
  await streams.start()
  await eventually(check, MINUTE_MS)
}
