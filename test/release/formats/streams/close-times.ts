// A stopped Streams application whose windows have the default grace. The metadata of its committed offsets has the
// close time. Without that entry, the next owner would close all windows that have ended.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
import {
  decodeOffsetMetadata,
  encodeOffsetMetadata
} from '../../../../packages/libraries/streams/src/thread/offset-metadata.ts'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startNode, type TestNode } from '../test-node.ts'

const MINUTE_MS = 60_000
const TEXT = { key: string(), value: string() }

export const closeTimes = archived({
  name: 'close-times',
  title: 'a window within the default grace stays open, and an earlier one stays closed',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['clicks', 'counts'] })
    writeJson('start.json', Math.floor(Date.now() / MINUTE_MS - 20) * MINUTE_MS)
    await count(node, [0, 3, 5], ['0: 1', '3: 1', '5: 1'])
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await count(node, [0, 3], ['0: 1', '3: 1', '5: 1', '3: 2'])
  }
})

/** The last owner stored no close time, so only the topology description shows that its grace was shorter. */
export const formerRetentions = archived({
  name: 'former-retentions',
  title: 'a window that closed before the grace was raised stays closed',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['clicks', 'counts'] })
    writeJson('start.json', Math.floor(Date.now() / MINUTE_MS - 20) * MINUTE_MS)
    await count(node, [3, 5], ['3: 1', '5: 1'], 0)
    await removeCloseTime(node)
    await count(node, [], ['3: 1', '5: 1'], 10 * MINUTE_MS)
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    await count(node, [3, 5], ['3: 1', '5: 1', '5: 2'], 10 * MINUTE_MS)
  }
})

/** Leaves the offset metadata as an owner of release 0.12 does. */
async function removeCloseTime({ admin }: TestNode): Promise<void> {
  const [{ offsets }] = (await admin.listConsumerGroupOffsets(['site'])).values()
  const committed = offsets.get('clicks-0') ?? assert.fail('the application has committed')
  const stored = decodeOffsetMetadata(committed.metadata)
  const processors = new Map([...stored.processors].filter(([name]) => !/^#\?[ac][0-9a-f]+$/.test(name)))
  assert.equal(processors.size, stored.processors.size - 2)
  const metadata = encodeOffsetMetadata({ ...stored, processors })
  await admin.alterConsumerGroupOffsets('site', [{ topic: 'clicks', partition: 0, offset: committed.offset, metadata }])
}

/** Sends a click for each minute, and runs the application until its output is as expected. */
async function count(
  node: TestNode,
  minutes: readonly number[],
  expected: readonly string[],
  graceMs?: number
): Promise<void> {
  const startMs = readJson<number>('start.json')
  for (const minute of minutes)
    await node.producer.send('clicks', { key: 'ann', value: 'home', timestamp: startMs + minute * MINUTE_MS })

  const builder = new StreamsBuilder()
  builder
    .stream(topic('clicks', TEXT))
    .groupByKey()
    .windowedBy(new TimeWindows(MINUTE_MS, { graceMs }))
    .count({ store: 'counts', caching: false })
    .toStream()
    .map(({ key, window }, clicks) => [key, `${(window.start - startMs) / MINUTE_MS}: ${clicks}`])
    .to(topic('counts', TEXT))
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'site',
    brokers: node.broker.bootstrapServers,
    logger: {}
  })
  await streams.start()
  const read = async () => (await node.read('counts')).map(({ value }) => String(value))
  await eventually(async () => assert.deepEqual(await read(), expected))
}
