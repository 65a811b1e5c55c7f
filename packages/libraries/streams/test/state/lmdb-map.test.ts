import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { open } from 'lmdb'
import { LmdbMap, MAP_ENCODING } from '../../src/state/disk/lmdb-map.ts'

/** `binary` reads the map's database as every release has stored it. */
function openMap(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-scan-'))
  const root = open({ path: join(folder, 'stores.mdb'), noSubdir: true, maxDbs: 4 })
  t.after(async () => {
    await root.close()
    rmSync(folder, { recursive: true, force: true })
  })
  const [binary, emptyKeys] = ['s', 'empty'].map((name) =>
    root.openDB<Uint8Array, Buffer>({ name, encoding: 'binary', keyEncoding: 'binary' })
  )
  const db: unknown = root.openDB({ name: 's', ...MAP_ENCODING })
  return { root, binary, map: new LmdbMap('s', { db, emptyKeys } as ConstructorParameters<typeof LmdbMap>[1]) }
}

test('values of any size stay intact after later reads, and are stored as plain bytes', (t) => {
  const { root, binary, map } = openMap(t)
  const sizes = [0, 1, 500, 4096, 70_000, 3_000_000, 20]
  const entries = sizes.map((size, at) => [`${at}\0\xff`, Buffer.alloc(size, `value ${at}`)] as const)
  const asBytes = entries.map(([key, value]) => ({ key: Buffer.from(key, 'latin1'), value }))
  root.transactionSync(() => {
    for (const { key, value } of asBytes) map.put(key, value)
  })

  const found = entries.map(([key]) => [key, map.get(key)])
  const scanned = map.read({}, 100)
  assert.deepEqual(found, entries)
  assert.deepEqual(scanned, entries)
  assert.deepEqual([...binary.getRange({ start: undefined })], asBytes)
})

test('a scan returns the lowest and the highest keys, in both directions and with any bounds', (t) => {
  const { root, map } = openMap(t)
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
})
