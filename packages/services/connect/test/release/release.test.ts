// The offset file and the three topics as the workers of a release wrote them.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { createMemoryDisk } from '@odradek/world/node'
import { ConfigState } from '../../src/distributed/config-state.ts'
import { StatusState } from '../../src/distributed/status-state.ts'
import { FileBacking } from '../../src/offsets/file-backing.ts'
import { type OffsetEntry, OffsetStore, offsetRecords } from '../../src/offsets/offset-store.ts'

type Topic = [key: string, value: string | null][]

const written: { file: string; config: Topic; offset: Topic; status: Topic } = JSON.parse(
  readFileSync(new URL('8ee7d4b.json', import.meta.url), 'utf8')
)
const bytes = (text: string | null): Buffer | null => (text === null ? null : Buffer.from(text))

const entries: OffsetEntry[] = [
  { partition: { filename: '/data/in.txt' }, offset: { position: 4096 } },
  // Aa and BB have the same hash.
  {
    partition: { BB: 2, shard: 2.5, table: 'orders', Aa: 1, server: 'db', 7: 'é😀' },
    offset: { lsn: 2n ** 62n + 1n, at: 0.25, snapshot: true, note: null }
  },
  { partition: {}, offset: { nanos: 1_700_000_000_000_000_000n } }
]

test('the offsets of release 8ee7d4b are found, and new ones replace them under the same keys', async () => {
  const disk = createMemoryDisk()
  const file = await disk.open('/offsets', 'create')
  await file.write(0, [Buffer.from(written.file, 'base64')])
  await file.close()
  const topic = new Map(written.offset.map(([key, value]) => [key, Buffer.from(value ?? '')]))
  for (const backing of [
    new FileBacking(disk, '/offsets'),
    { load: async () => topic, write: async () => undefined }
  ]) {
    const store = new OffsetStore(backing)
    await store.start()
    for (const { partition, offset } of entries) assert.deepEqual(store.get('source', partition), offset)
    assert.deepEqual(new Set(store.offsetEntries('source')), new Set(entries))
  }
  assert.deepEqual(offsetRecords('source', entries), topic)
})

test('the connectors, tasks and states of release 8ee7d4b open whole', () => {
  const configs = new ConfigState()
  for (const [offset, [key, value]] of written.config.entries()) configs.apply(key, bytes(value), offset)
  const { view } = configs
  assert.deepEqual(
    [...view.connectors].map(([name, settings]) => [
      name,
      settings['connector.class'],
      view.targetState(name),
      view.taskConfigs(name).length
    ]),
    [
      ['source', 'fixed', 'PAUSED', 1],
      ['stopped', 'fixed', 'STOPPED', 0]
    ]
  )
  assert.equal(configs.sessionKey?.key.length, 32)
  const statuses = new StatusState()
  for (const [key, value] of written.status) statuses.apply(key, bytes(value))
  assert.equal(statuses.get({ connector: 'source', task: 0 })?.state, 'PAUSED')
  assert.deepEqual(statuses.activeTopics('source'), ['out'])
})
