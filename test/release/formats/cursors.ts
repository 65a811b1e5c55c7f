// The cursors of filtered HTTP readers of a compacted topic, from before and after partitions were added.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { KafkaHttp, type ReadOptions } from 'odradek/http'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { readToEnd } from './http.ts'
import { startNode, type TestNode } from './test-node.ts'

interface Reader {
  readonly options: ReadOptions
  readonly cursor: string
  readonly unread: readonly string[]
}

const SELECTIONS: readonly ReadOptions[] = [
  { key: 'ann' },
  { keyPrefix: 'an' },
  { key: 'ann', partitions: 'key', maxReplay: 10_000 }
]
const CONFIG = { 'cleanup.policy': 'compact', 'min.compaction.lag.ms': 3_600_000 }

export const cursors = archived({
  name: 'cursors',
  title: "a filtered reader gets the rest of its key's records in order, and without a gap",

  async record() {
    const topics = [{ name: 'news', partitions: 2, config: CONFIG }]
    await using node = await startNode({ dataDir: 'data', topics, http: true })
    const client = new KafkaHttp({ url: node.broker.httpUrl })
    const readers: Reader[] = []
    const addReader = async (options: ReadOptions, start: ReadOptions, unread: string[]) =>
      readers.push({ options, unread, cursor: (await client.read('news', { ...options, ...start })).cursor })

    const before = await send(node, ['1', '2', '3'])
    for (const options of SELECTIONS) await addReader(options, { from: 'earliest', limit: 1 }, ['2', '3', '4'])

    await node.admin.createPartitions({ news: { totalCount: 5 } })
    assert.notEqual(await send(node, ['4']), before, 'the key must move to another partition')
    await eventually(async () => assert.ok((await readToEnd(client, readers[0].cursor)).includes('4')), 60_000)
    // These readers stop while they merge the key's two partitions.
    for (const { options, cursor } of [...readers]) await addReader(options, { cursor, limit: 1 }, ['3', '4'])
    for (const options of SELECTIONS) await addReader(options, { from: 'latest' }, [])
    writeJson('readers.json', readers)
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data', http: true })
    const client = new KafkaHttp({ url: node.broker.httpUrl })
    await send(node, ['new'])
    for (const { options, cursor, unread } of readJson<Reader[]>('readers.json'))
      assert.deepEqual(
        { options, read: await readToEnd(client, cursor, options) },
        { options, read: [...unread, 'new'] }
      )
  }
})

/** Uses a new producer, which knows the current partition count. Returns the partition of the readers' key. */
async function send({ kafka }: TestNode, values: readonly string[]): Promise<number> {
  await using producer = kafka.producer()
  const records = [...values.map((value) => ({ key: 'ann', value })), { key: 'bob', value: 'private' }]
  const [{ partition }] = await producer.sendBatch('news', records)
  return partition
}
