// A stopped Streams application with a window store on disk. Its changelog has a tombstone for an expired
// window, its committed offsets have the cleaner's position, and the store's checkpoint has its stream time.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import { string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

const DAY_MS = 86_400_000
const WAIT_MS = 60_000
const TEXT = { key: string(), value: string() }

export const windows = archived({
  name: 'windows',
  title: 'open windows continue from the disk and from the changelog, and an expired one is deleted only once',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['clicks', 'counts'] })
    const startMs = Date.now() - 6 * DAY_MS
    writeJson('start.json', startMs)
    await send(node, startMs, 'old')
    await send(node, startMs + 2 * DAY_MS, 'open')
    await runUntil(node, { counts: ['old 1', 'open 1'], deleted: ['old'] })
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const startMs = readJson<number>('start.json')
    await send(node, startMs, 'old')
    await send(node, startMs + 2 * DAY_MS, 'open')
    await runUntil(node, { counts: ['old 1', 'open 1', 'open 2'], deleted: ['old'] })

    rmSync('state', { recursive: true })
    await send(node, startMs + 2 * DAY_MS, 'open')
    await send(node, startMs + 4 * DAY_MS, 'new')
    await runUntil(node, { counts: ['old 1', 'open 1', 'open 2', 'open 3', 'new 1'], deleted: ['old', 'open'] })
  }
})

const send = ({ producer }: TestNode, timestamp: number, key: string) =>
  producer.send('clicks', { key, value: 'click', timestamp })

/** `deleted` has the key of each tombstone in the changelog. */
async function runUntil(node: TestNode, expected: Record<'counts' | 'deleted', readonly string[]>): Promise<void> {
  const builder = new StreamsBuilder()
  builder
    .stream(topic('clicks', TEXT))
    .groupByKey()
    .windowedBy(new TimeWindows(60_000, { graceMs: 0 }))
    .count({ store: 'minutes' })
    .toStream()
    .map(({ key }, count) => [key, `${key} ${count}`])
    .to(topic('counts', TEXT))
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'site',
    brokers: node.broker.bootstrapServers,
    logger: {},
    stateDir: 'state',
    commitIntervalMs: 100,
    statestoreCacheMaxBytes: 0
  })
  await streams.start()

  await eventually(async () => {
    const counts = (await node.read('counts')).map(({ value }) => String(value))
    const tombstones = (await node.read('site-minutes-changelog')).filter(({ value }) => value === null)
    const deleted = tombstones.map(({ key }) => /^[a-z]+/.exec(String(key))?.[0])
    assert.deepEqual({ counts, deleted }, expected)
  }, WAIT_MS)
}
