// A segment that has outgrown its copy in memory, compared with a plain map.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { partial } from '@odradek/testkit/partial'
import { createNodeWorld } from '@odradek/world/node'
import { keyValueStore } from '../../src/state/create-store.ts'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import { LmdbMap } from '../../src/state/disk/lmdb-map.ts'
import { type SegmentRange, Segments } from '../../src/state/segments.ts'
import { StoreTime } from '../../src/state/store-time.ts'

const ALL = { fromTime: 0, toTime: 0 }
const VALUE = Buffer.from('v')

/** A key is a record key, a space and a digit. */
function groupRange(prefix: string): SegmentRange {
  return { ...ALL, from: `${prefix} `, to: `${prefix}!`, group: { prefix, suffixLength: 2 } }
}

async function openOutgrown(t: TestContext) {
  const folder = mkdtempSync(join(tmpdir(), 'odradek-segments-'))
  const storage = await DiskStorage.open(createNodeWorld({ logLevel: 'OFF' }), folder)
  t.after(async () => {
    await storage.close()
    rmSync(folder, { recursive: true, force: true })
  })
  const map = storage.open(keyValueStore('s'), undefined)
  const time = new StoreTime(partial({ inputTime: undefined }))
  const segments = new Segments(map, partial({ time, retentionMs: 120_000, schema: {}, suffixLength: 2 }))
  segments.put(0, 'large 0', Buffer.alloc(17_000_000))
  storage.commit(new Map())
  segments.delete(0, 'large 0')
  storage.commit(new Map())
  return { storage, map, segments }
}

test('an outgrown segment has the entries of a plain map before, during and after commits', async (t) => {
  const { storage, map, segments } = await openOutgrown(t)
  const random = createPrng(1)
  const model = new Map<string, string>()
  let [round, version] = [0, 0]
  const anyPrefix = (): string => `${round + random.below(8)}`
  const change = (key = `${anyPrefix()} ${random.below(4)}`): void => {
    if (random.below(3) === 0) {
      segments.delete(0, key)
      model.delete(key)
    } else {
      segments.put(0, key, Buffer.from(`${++version}`))
      model.set(key, `${version}`)
    }
  }
  const check = (range: SegmentRange): void => {
    const keys = [...model.keys()].filter((key) => key.startsWith(range.from ?? '')).sort()
    const expected = (range.reverse ? keys.reverse() : keys).map((key) => `${key}=${model.get(key)}`)
    assert.deepEqual(
      Array.from(segments.entries(range), ([key, value]) => `${key}=${value}`),
      expected
    )
  }
  const changeDuringIteration = (): void => {
    const unseen = new Set(model.keys())
    for (const [key, value] of segments.entries(ALL)) {
      assert.equal(String(value), model.get(key))
      unseen.delete(key)
      const other = `${anyPrefix()} ${random.below(4)}`
      unseen.delete(other)
      if (random.below(8) === 0) change(other)
    }
    assert.deepEqual([...unseen], [])
  }
  const act = (): void => {
    for (let left = random.below(40); left > 0; left--) {
      const [action, reverse, key] = [random.below(20), random.below(2) === 0, `${anyPrefix()} ${random.below(4)}`]
      if (action < 10) change()
      else if (action < 14) check({ ...groupRange(anyPrefix()), reverse })
      else if (action < 18) assert.equal(segments.get(0, key)?.toString(), model.get(key))
      else if (action < 19) check({ ...ALL, reverse })
      else changeDuringIteration()
    }
  }

  for (; round < 60; round++) {
    act()
    if (random.below(2) === 0) {
      const written = storage.commitInBackground(new Map())
      act()
      await written
      continue
    }
    storage.commit(new Map())
    const onDisk = Array.from(map.entries(), ([key, value]) => [key.slice(8), String(value)] as const)
    assert.deepEqual(new Map(onDisk), model)
  }
})

test('an outgrown segment finds every record key on disk, and rarely reads the disk for another one', async (t) => {
  const { storage, segments } = await openOutgrown(t)
  const count = 5000
  for (let key = 0; key < count; key++) segments.put(0, `old${key} 0`, VALUE)
  storage.commit(new Map())
  for (let key = 0; key < count; key++) assert.deepEqual(segments.get(0, `old${key} 0`), VALUE)

  const { mock } = t.mock.method(LmdbMap.prototype, 'read')
  for (let key = 0; key < count; key++) {
    assert.deepEqual([...segments.entries(groupRange(`new${key}`))], [])
    segments.put(0, `new${key} 0`, VALUE)
    assert.deepEqual([...segments.entries(groupRange(`new${key}`))], [[`new${key} 0`, VALUE]])
  }
  assert.ok(mock.callCount() < count / 10, `${mock.callCount()} reads`)
})

for (const [name, range] of Object.entries({ 'a record key': groupRange('a'), 'all keys': ALL })) {
  test(`the first iteration over ${name} after a commit sees a change of a later entry`, async (t) => {
    const { storage, segments } = await openOutgrown(t)
    for (const key of ['a 0', 'a 1']) segments.put(0, key, VALUE)
    storage.commit(new Map())

    const entries = segments.entries(range)
    entries.next()
    assert.equal([...segments.entries(groupRange('a'))].length, 2)
    segments.put(0, 'a 1', Buffer.from('changed'))
    assert.deepEqual([...entries], [['a 1', Buffer.from('changed')]])
  })
}
