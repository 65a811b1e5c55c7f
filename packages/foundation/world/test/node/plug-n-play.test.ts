import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { nodeDisk } from '../../src/node/index.ts'

test("a file and its folder are synced under Yarn's Plug'n'Play, whose FileHandle cannot sync", async (t) => {
  const folder = fs.mkdtempSync(join(tmpdir(), 'odradek-pnp-'))
  t.after(() => fs.rmSync(folder, { recursive: true }))
  const handle = await fs.promises.open(import.meta.filename)
  await handle.close()
  t.mock.method(Object.getPrototypeOf(handle), 'sync', () => assert.fail('Method not implemented.'))
  const fsync = t.mock.method(fs, 'fsync')
  syncBuiltinESMExports()
  await nodeDisk.writeFileAtomic(join(folder, 'meta.properties'), Buffer.from('version=1'))
  assert.equal(fs.readFileSync(join(folder, 'meta.properties'), 'utf8'), 'version=1')
  assert.equal(fsync.mock.callCount(), 2)
})
