// A stopped Streams application. Its checkpoint has a leader epoch, its topology description notes that the changelog's
// owner has replaced the sentinel, and the changelog has a rewritten entry whose timestamp is in a header.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { createNodeWorld } from '@odradek/world/node'
import { string, topic } from 'odradek'
import { KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
import { withTimestamp } from '../../../packages/libraries/streams/src/retention/maintenance-records.ts'
import { DiskStorage } from '../../../packages/libraries/streams/src/state/disk/disk-storage.ts'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

const MINUTE_MS = 60_000
const JAVA_RETENTION_MS = String(86_400_000 + MINUTE_MS)
const TEXT = { key: string(), value: string() }
const CHANGELOG = { type: 'TOPIC', name: 'site-minutes-changelog' } as const

interface Expected {
  readonly timestamp: number
  readonly position: number
  readonly leaderEpochs: readonly number[]
}

export const changelogs = archived({
  name: 'changelogs',
  title: "a checkpoint keeps its leader epoch, a rewritten entry its timestamp, and a changelog its owner's retention",

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: ['clicks', 'counts'] })
    const timestamp = Math.floor(Date.now() / MINUTE_MS) * MINUTE_MS - 1
    await click(node, { timestamp, count: 1 })
    const ops = [
      { name: 'retention.ms', value: JAVA_RETENTION_MS },
      { name: 'retention.bytes', value: null }
    ]
    await node.admin.incrementalAlterConfigs([{ ...CHANGELOG, ops }])
    await click(node, { timestamp, count: 2 })
    assert.match(String((await node.read('site-odradek-topology')).at(-1)?.value), /"changed"/)

    // The application rewrites an entry only after hours, so this calls its encoder.
    const { key, value, offset } =
      (await node.read(CHANGELOG.name)).findLast((each) => each.value !== null) ?? assert.fail()
    const entry = { topic: CHANGELOG.name, partition: 0, key, value, timestamp, headers: [] }
    await node.producer.send(CHANGELOG.name, { key, value, headers: withTimestamp(entry, Date.now()).headers })

    const position = offset + 1
    const leaderEpochs = await readLeaderEpochs(position)
    assert.ok(leaderEpochs[0] >= 0)
    writeJson('expected.json', { timestamp, position, leaderEpochs })
  },

  async verify() {
    const { timestamp, position, leaderEpochs } = readJson<Expected>('expected.json')
    assert.deepEqual(await readLeaderEpochs(position), leaderEpochs)

    // A count has the latest timestamp of its window, which here is that of the restored entry.
    await using node = await startNode({ dataDir: 'data' })
    assert.equal(await click(node, { timestamp: timestamp - 1, count: 3 }), 1, 'only the rewrite is restored')
    assert.equal((await node.read('counts')).at(-1)?.timestamp, timestamp)

    const [{ entries }] = (await node.admin.describeConfigs([CHANGELOG])).values()
    assert.equal(entries.get('retention.ms')?.value, JAVA_RETENTION_MS)
  }
})

async function readLeaderEpochs(position: number): Promise<readonly number[]> {
  const storage = await DiskStorage.open(createNodeWorld(), 'state/site/0_0')
  try {
    return storage.details('minutes', String(position)).leaderEpochs
  } finally {
    await storage.close()
  }
}

/** Runs the application until it has counted one more click. Returns the number of records that it has restored. */
async function click(node: TestNode, { timestamp, count }: Record<'timestamp' | 'count', number>): Promise<number> {
  const builder = new StreamsBuilder()
  builder
    .stream(topic('clicks', TEXT))
    .groupByKey()
    .windowedBy(new TimeWindows(MINUTE_MS, { graceMs: 0 }))
    .count({ store: 'minutes' })
    .toStream()
    .map(({ key }, clicks) => [key, String(clicks)])
    .to(topic('counts', TEXT))
  let restoredCount = 0
  await using streams = new KafkaStreams(builder.build(), {
    applicationId: 'site',
    brokers: node.broker.bootstrapServers,
    logger: {},
    stateDir: 'state',
    commitIntervalMs: 100,
    stateRestoreListener: {
      onRestoreEnd(_partition, _store, totalRecords) {
        restoredCount += totalRecords
      }
    }
  })
  await node.producer.send('clicks', { key: 'ann', value: 'click', timestamp })
  await streams.start()

  await eventually(async () => assert.equal(String((await node.read('counts')).at(-1)?.value), `${count}`), MINUTE_MS)
  return restoredCount
}
