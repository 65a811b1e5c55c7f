// A stopped Streams application with windows behind a repartition. One input partition is still behind, so the metadata
// of the committed offsets has a watermark, and a later time that the window operator has already seen.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { type Producer, string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
import { decodeOffsetMetadata } from '../../../../packages/libraries/streams/src/thread/offset-metadata.ts'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startNode, type TestNode } from '../test-node.ts'

const MINUTE_MS = 60_000
const TEXT = { key: string(), value: string() }

export const watermarks = archived({
  name: 'watermarks',
  title: 'a window that a watermark has kept open counts the rest of its input, and a closed one stays closed',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['counts'] })
    await node.admin.createTopics([{ name: 'clicks', numPartitions: 2 }])
    writeJson('start.json', Math.floor(Date.now() / MINUTE_MS - 20) * MINUTE_MS)
    await send(node.producer, 0, [0, 2, 9])
    await send(node.producer, 1, [0, 2.5])

    // The open transaction keeps the second partition behind until the application has stopped.
    const late = node.kafka.producer({ transactionalId: 'late' })
    await late.initTransactions()
    late.beginTransaction()
    await send(late, 1, [2.75])
    await runUntil(node, async () => {
      assert.deepEqual(await readCounts(node), ['minute 0: 2'])
      const times = await readCommittedTimes(node)
      assert.ok(times.some(([name, time]) => name === '#watermark' && time === toTimestamp(2.5) - 1))
      assert.ok(times.some(([name, time]) => name.startsWith('#?#') && time === toTimestamp(9)))
    })
    await late.commitTransaction()
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await send(node.producer, 1, [0.5])
    await runUntil(node, async () => assert.deepEqual(await readCounts(node), ['minute 0: 2', 'minute 2: 3']))
  }
})

const toTimestamp = (minute: number): number => readJson<number>('start.json') + minute * MINUTE_MS
const readCounts = async (node: TestNode) => (await node.read('counts')).map(({ value }) => String(value))

async function send(producer: Producer, partition: number, minutes: readonly number[]): Promise<void> {
  for (const minute of minutes)
    await producer.send('clicks', { key: 'ann', value: 'home', partition, timestamp: toTimestamp(minute) })
}

async function readCommittedTimes({ admin }: TestNode): Promise<[name: string, time: number][]> {
  const [{ offsets }] = (await admin.listConsumerGroupOffsets(['site'])).values()
  return [...offsets.values()].flatMap((offset) => [...decodeOffsetMetadata(offset?.metadata).processors])
}

async function runUntil(node: TestNode, check: () => Promise<void>): Promise<void> {
  const builder = new StreamsBuilder()
  builder
    .stream(topic('clicks', TEXT))
    .groupBy((_, page) => page, { name: 'pages', ...TEXT })
    .windowedBy(new TimeWindows(MINUTE_MS, { graceMs: 0 }))
    .count({ store: 'minutes' })
    .suppress({ untilWindowCloses: true, name: 'final' })
    .toStream()
    .map(({ key, window }, count) => [key, `minute ${(window.start - toTimestamp(0)) / MINUTE_MS}: ${count}`])
    .to(topic('counts', TEXT))
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'site',
    brokers: node.broker.bootstrapServers,
    logger: {},
    stateDir: 'state',
    commitIntervalMs: 100
  })
  await streams.start()
  await eventually(check, MINUTE_MS)
}
