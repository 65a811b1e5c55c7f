// What the clients of the HTTP service keep: a cursor, a token and its signing keys. The keys protect nothing else.
import assert from 'node:assert/strict'
import { generateTokenKeys, KafkaHttp, type Page, type ReadOptions, signToken } from 'odradek/http'
import { archived } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode } from './test-node.ts'

type ClientState = Record<'publicKey' | 'privateKey' | 'token' | 'cursor', string>

const TOKEN = {
  subject: 'ann',
  allow: [{ topic: 'news', verbs: ['read', 'send'], keyPrefix: 'ann/' }],
  expiresInMs: 3_000_000
} as const

const startService = (publicKey: string) =>
  startNode({
    dataDir: 'data',
    topics: [{ name: 'news', partitions: 2 }, 'payroll'],
    http: { 'token.key.app': publicKey }
  })

export const http = archived({
  name: 'http',
  title: 'a cursor resumes without a gap, and a token grants what it did',

  async record() {
    const keys = await generateTokenKeys()
    const token = await signToken(keys.privateKey, TOKEN)
    await using node = await startService(keys.publicKey)
    // The offset in partition 1 needs two bytes in the cursor.
    const records = Array.from({ length: 200 }, (_, index) => ({
      partition: index < 3 ? 0 : 1,
      key: 'ann/1',
      value: 'read'
    }))
    await node.producer.sendBatch('news', records)

    const { cursor } = await new KafkaHttp({ url: node.broker.httpUrl, token }).read('news')
    await node.producer.sendBatch('news', [
      { partition: 0, key: 'ann/1', value: 'unread-0' },
      { partition: 1, key: 'ann/2', value: 'unread-1' },
      { partition: 1, key: 'bob/1', value: 'private' }
    ])
    writeJson('client.json', { ...keys, token, cursor } satisfies ClientState)
  },

  async verify() {
    const { publicKey, privateKey, token, cursor } = readJson<ClientState>('client.json')
    await using node = await startService(publicKey)
    const url = node.broker.httpUrl
    await new KafkaHttp({ url, token }).send('news', { key: 'ann/3', value: 'new' })

    for (const oldOrNew of [token, await signToken(privateKey, TOKEN)]) {
      const client = new KafkaHttp({ url, token: oldOrNew })
      assert.deepEqual((await readToEnd(client, cursor)).sort(), ['new', 'unread-0', 'unread-1'])
      await assert.rejects(client.send('news', { key: 'bob/1', value: 'forged' }), { status: 403 })
      await assert.rejects(client.read('payroll'), { status: 403 })
    }
  }
})

export async function readToEnd(client: KafkaHttp, cursor: string, options: ReadOptions = {}): Promise<unknown[]> {
  const signal = AbortSignal.timeout(60_000)
  const values: unknown[] = []
  let page: Page = { cursor, events: [], isAtEnd: false }
  while (!page.isAtEnd) {
    page = await client.read('news', { ...options, cursor: page.cursor, signal })
    values.push(...page.events.map((event) => (event.type === 'record' ? event.value : event)))
  }
  return values
}
