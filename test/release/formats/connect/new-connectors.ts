// The worker's record that a connector is new, and the S3 sink's note that its folder was empty. Without them, these
// sinks would look like those of 0.11 after an upgrade, because they have offsets and files. Their committed offsets
// repeat both facts.
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { eventually } from '@odradek/testkit'
import type { HttpRequest } from '@odradek/world'
import { archived } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { MOCK_URL, MODES, type Mode, withWorker } from './worker.ts'

const S3 = {
  'connector.class': 'S3Sink',
  topics: 'prices',
  's3.bucket.name': 'lake',
  'store.url': MOCK_URL,
  'aws.access.key.id': 'own',
  'aws.secret.access.key': 'secret',
  'format.class': 'JsonFormat',
  'flush.size': '1'
}
const CONNECTORS = {
  webhook: { 'connector.class': 'HttpSink', topics: 'prices', 'http.url': `${MOCK_URL}/webhook` },
  empty: { ...S3, 'topics.dir': 'empty' },
  used: { ...S3, 'topics.dir': 'used' }
}
const SCHEMA = { type: 'bytes', name: 'org.apache.kafka.connect.data.Decimal', parameters: { scale: '2' } }

const SETUPS: readonly { name: string; mode: Mode; losesOffsetFile?: boolean }[] = [
  ...MODES.map((mode) => ({ name: `${mode}-new-connectors`, mode })),
  { name: 'committed-formats', mode: 'standalone', losesOffsetFile: true }
]

export const newConnectors = SETUPS.map(({ name, mode, losesOffsetFile }) =>
  archived({
    name,
    title: 'a connector that was new keeps its formats, although it now has offsets and files',

    async record() {
      await using node = await startNode({ dataDir: 'data', topics: ['prices'] })
      await assertFormats(node, mode, ['used'])
      if (losesOffsetFile) rmSync('offsets')
    },

    async verify() {
      await using node = await startNode({ dataDir: 'data' })
      await assertFormats(node, mode, ['used', 'empty'])
    }
  })
)

async function assertFormats(node: TestNode, mode: Mode, usedFolders: readonly string[]): Promise<void> {
  const written: Record<string, string> = {}
  const mock = ({ method, url, body }: HttpRequest) => {
    const [name] = /webhook|empty|used/.exec(url) ?? assert.fail(url)
    if (method === 'PUT' || method === 'POST') written[name] = String(body).trim()
    const listing = `<ListBucketResult>${usedFolders.includes(name) ? '<Key>file</Key>' : ''}</ListBucketResult>`
    return { status: method === 'HEAD' ? 404 : 200, body: Buffer.from(method === 'GET' ? listing : '') }
  }

  await withWorker(node, { mode, connectors: CONNECTORS, postgresPort: 0, mock }, async () => {
    await node.producer.send('prices', { value: JSON.stringify({ schema: SCHEMA, payload: 'A94=' }) })
    await eventually(() => assert.deepEqual(written, { webhook: '9.90', empty: '9.90', used: '"A94="' }), 30_000)
  })
}
