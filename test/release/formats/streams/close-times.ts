// A stopped Streams application whose windows have the default grace. The metadata of its committed offsets has the
// close time. Without that entry, the next owner would close all windows that have ended.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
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

/** Sends a click for each minute, and runs the application until its output is as expected. */
async function count(node: TestNode, minutes: readonly number[], expected: readonly string[]): Promise<void> {
  const startMs = readJson<number>('start.json')
  for (const minute of minutes)
    await node.producer.send('clicks', { key: 'ann', value: 'home', timestamp: startMs + minute * MINUTE_MS })

  const builder = new StreamsBuilder()
  builder
    .stream(topic('clicks', TEXT))
    .groupByKey()
    .windowedBy(new TimeWindows(MINUTE_MS))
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
