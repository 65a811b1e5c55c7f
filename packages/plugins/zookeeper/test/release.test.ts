import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { dirname } from 'node:path/posix'
import { test } from 'node:test'
import { gunzipSync } from 'node:zlib'
import { createMemoryDisk } from '@odradek/world/node'
import { describeTree, PROPERTIES } from './release-data.ts'
import { startService } from './support.ts'

test('the snapshot and the log that release 8ee7d4b wrote open whole', async (t) => {
  const { tree, files } = JSON.parse(readFileSync(`${import.meta.dirname}/fixtures/8ee7d4b.json`, 'utf8'))
  const disk = createMemoryDisk()
  for (const [path, content] of Object.entries<string>(files)) {
    await disk.mkdir(dirname(path))
    await disk.writeFileAtomic(path, gunzipSync(Buffer.from(content, 'base64')))
  }
  assert.ok(Object.keys(files).some((path) => path.endsWith('.checkpoint')))
  const { server, connect, warnings } = await startService(t, { disk, properties: PROPERTIES })
  assert.deepEqual(describeTree(server), tree)
  await (await connect()).create('/new/later', null)
  assert.deepEqual(warnings, [])
})
