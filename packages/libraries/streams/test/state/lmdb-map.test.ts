import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { open } from 'lmdb'
import { LmdbMap } from '../../src/state/disk/lmdb-map.ts'

test('a scan returns the lowest and the highest keys, in both directions and with any bounds', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-scan-'))
  t.after(() => rmSync(folder, { recursive: true, force: true }))
  const root = open({ path: join(folder, 'stores.mdb'), noSubdir: true, maxDbs: 4 })
  const [db, emptyKeys] = ['s', 'empty'].map((name) =>
    root.openDB<Uint8Array, Buffer>({ name, encoding: 'binary', keyEncoding: 'binary' })
  )
  const map = new LmdbMap('s', { db, emptyKeys } as ConstructorParameters<typeof LmdbMap>[1])
  const keys = ['', '\0', '\0\0\0\0', '\0\0\0\x01', '\x01', '\x04', '\x05', 'a', '\xff', '\xff\xff\xff\xff']
  root.transactionSync(() => {
    for (const key of keys) map.put(Buffer.from(key, 'latin1'), Buffer.of(1))
  })

  for (const from of keys) {
    for (const to of [...keys, undefined]) {
      const expected = keys.filter((key) => key >= from && (to === undefined || key < to))
      const scan = (reverse: boolean) => map.read({ from, to, reverse }, 100).map(([key]) => key)
      assert.deepEqual([scan(false), scan(true)], [expected, expected.toReversed()], JSON.stringify({ from, to }))
    }
  }
  await root.close()
})
