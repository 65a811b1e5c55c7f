// Stopped groups that started at `latest`, whose offset metadata has the topic's first partition count: as the note
// `odradek.first.partitions=N` of a consumer, and inside the metadata of a Streams application and of a built-in sink.
import assert from 'node:assert/strict'
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import { KafkaStreams, StreamsBuilder } from 'odradek/streams'
import { archived } from './archive.ts'
import { withWorker } from './connect/worker.ts'
import { startNode, type TestNode } from './test-node.ts'

const GROUPS = ['consumer', 'application', 'connect-sink']
const SINK = {
  'connector.class': 'FileStreamSink',
  topics: 'events',
  file: 'sink.txt',
  'value.converter': 'StringConverter',
  'consumer.override.auto.offset.reset': 'latest'
}

export const startNotes = archived({
  name: 'start-notes',
  title: 'groups with latest read a partition that was added while they were stopped, and no history',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['events'] })
    await node.producer.send('events', { value: 'history' })
    await readUntil(node, async () => {
      const groups = await node.admin.listConsumerGroupOffsets(GROUPS)
      const offsets = GROUPS.map((groupId) => groups.get(groupId)?.offsets.get('events-0')?.offset)
      assert.deepEqual(offsets, [1, 1, 1])
    })
    rmSync(SINK.file, { force: true })
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await node.admin.createPartitions({ events: 2 })
    await node.producer.send('events', { partition: 1, value: 'first' })
    await readUntil(node, async (read) => assert.deepEqual(read, [['first'], ['first'], ['first']]))
  }
})

/** Runs the three groups until `check` passes with the values that each has read. */
async function readUntil(node: TestNode, check: (read: string[][]) => Promise<void>): Promise<void> {
  const consumed: string[] = []
  await using consumer = node.kafka.consumer({ groupId: 'consumer', autoOffsetReset: 'latest' })
  void consumer.run('events', ({ value }) => void consumed.push(String(value)))

  const streamed: string[] = []
  const builder = new StreamsBuilder()
  builder.stream('events').foreach((_, value) => void streamed.push(String(value)))
  const brokers = node.broker.bootstrapServers
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'application',
    brokers,
    autoOffsetReset: 'latest'
  })
  await streams.start()

  const readSink = () => (existsSync(SINK.file) ? (readFileSync(SINK.file, 'utf8').match(/.+/g) ?? []) : [])
  await withWorker(node, { mode: 'standalone', connectors: { sink: SINK }, postgresPort: 0 }, () =>
    eventually(() => check([consumed, streamed, [...readSink()]]), 60_000)
  )
}
