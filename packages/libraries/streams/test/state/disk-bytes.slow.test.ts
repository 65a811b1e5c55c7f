// Compares the map on disk with the one in memory, before and after commits.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { string } from '@odradek/client'
import { createNodeWorld } from '@odradek/world/node'
import { keyValueStore, timestampedKeyValueStore, windowStore } from '../../src/state/create-store.ts'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import { MemoryBytes } from '../../src/state/sorted-bytes.ts'
import type { StateStore, StoreBuilder, StoreContext } from '../../src/state/state-store.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-stores-'))
after(() => rmSync(folder, { recursive: true, force: true }))
const world = createNodeWorld({ logger: { isEnabled: () => false, log() {} }, onHalt: () => {} })

function opened<S extends StateStore>(builder: StoreBuilder<S>, open: StoreContext['open']): S {
  const store = builder.build()
  const record = () => ({ topic: 'in', partition: 0, offset: 0, timestamp: 0, headers: [] })
  store.init({ serdes: {}, changelogTopic: 'c', record, open, log() {} })
  return store
}

test('a store on disk behaves like one in memory, and is there after a restart', async () => {
  const builder = keyValueStore('kept')
  let storage = await DiskStorage.open(world, join(folder, '0_0'))
  let disk = storage.open(builder, undefined)
  const memory = new MemoryBytes()
  let seed = 7
  const next = (below: number): number => {
    seed = (seed * 48271) % 2147483647
    return seed % below
  }
  const range = () => {
    const [from, to] = [next(300), next(300)].sort((a, b) => a - b).map((key) => String(key).padStart(3, '0'))
    return { from, to, reverse: next(2) === 1 }
  }
  for (let step = 0; step < 3000; step++) {
    const key = String(next(300)).padStart(3, '0')
    if (next(3) === 0) for (const map of [disk, memory]) map.delete(key)
    else for (const map of [disk, memory]) map.set(key, Buffer.from(String(step)))
    if (step % 500 === 499) storage.commit(new Map([['kept', step]]))
    if (step % 50 === 0) {
      const asked = range()
      assert.deepEqual([...disk.entries(asked)], [...memory.entries(asked)], JSON.stringify(asked))
      assert.deepEqual(disk.get(key), memory.get(key))
    }
  }
  await storage.close()
  storage = await DiskStorage.open(world, join(folder, '0_0'))
  disk = storage.open(builder, undefined)
  assert.equal(storage.storeOffset('kept'), 2999)
  assert.deepEqual([...disk.entries()], [...memory.entries()])
  assert.equal(disk.size, memory.size)
  disk.set('not committed', Buffer.from('x'))
  await storage.close()
  storage = await DiskStorage.open(world, join(folder, '0_0'))
  assert.equal(storage.open(builder, undefined).get('not committed'), undefined)
  await storage.close()
})

test('windows on disk are the same from the copy in memory, after a restart, and when they were emptied', async () => {
  const path = join(folder, '0_1')
  const builder = windowStore<string, string>('w', { sizeMs: 10, retentionMs: 200_000, key: string(), value: string() })
  const start = async () => {
    const storage = await DiskStorage.open(world, path)
    const store = opened(builder, (part) => storage.open(builder, part))
    return { storage, store }
  }
  const first = await start()
  for (let time = 0; time < 400_000; time += 20_000) first.store.put(`k${time % 3}`, String(time), time)
  first.store.put('k0', null, 300_000)
  const expected = [...first.store.all()].map(([{ key, window }, value]) => [key, window.start, value])
  assert.ok(expected.length > 5)
  first.storage.commit(new Map([['w', 1]]))
  await first.storage.close()
  const second = await start()
  const found = [...second.store.fetchAll(Math.min(...expected.map(([, start]) => start as number)), 400_000)].map(
    ([{ key, window }, value]) => [key, window.start, value]
  )
  assert.deepEqual(found, expected)
  assert.deepEqual([...second.store.fetchAll(0, 99_999)], [], 'the expired segment is gone from the disk')
  second.store.put('new', 'v', 900_000)
  assert.equal(second.store.fetch('new', 900_000), 'v')
  second.storage.clear('w')
  assert.deepEqual([...second.store.all()], [])
  await second.storage.close()
})

test('unread changes keep their order, up to a commit or a read', async (t) => {
  const storage = await DiskStorage.open(world, join(folder, 'unread'))
  t.after(() => storage.close())
  const map = storage.open(keyValueStore('s'), undefined)
  for (const isCommitted of [true, false]) {
    const value = Buffer.alloc(20_000, String(isCommitted))
    for (const key of ['', 'gone', 'x'.repeat(3000), '\xff']) map.set(key, Buffer.from('old'))
    map.delete('gone')
    map.delete('')
    for (const key of ['', 'x'.repeat(3000)]) map.set(key, value)
    map.set('\xff', Buffer.alloc(0))
    if (isCommitted) storage.commit(new Map())
    assert.deepEqual(
      [...map.entries()],
      [
        ['', value],
        ['x'.repeat(3000), value],
        ['\xff', Buffer.alloc(0)]
      ]
    )
    storage.commit(new Map())
  }
})

test('empty and long keys are stored in their order', async (t) => {
  const storage = await DiskStorage.open(world, join(folder, 'long'))
  t.after(() => storage.close())
  const [disk, memory] = [storage.open(keyValueStore('s'), undefined), new MemoryBytes()]
  const keys = [
    '',
    ...[0, 1945, 1946, 1976, 1977, 5000].flatMap((length) => [...'amz'].map((end) => 'k'.repeat(length) + end))
  ]
  for (const map of [disk, memory]) for (const [at, key] of keys.entries()) map.set(key, Buffer.from([at]))
  storage.commit(new Map())
  for (const key of keys) {
    assert.deepEqual(disk.get(key), memory.get(key))
    for (const reverse of [false, true])
      for (const range of [
        { from: key, reverse },
        { to: key, reverse }
      ])
        assert.deepEqual([...disk.entries(range)], [...memory.entries(range)])
  }
  for (const key of keys) disk.delete(key)
  storage.commit(new Map())
  assert.equal(disk.size, 0)
})

test('iterations continue after commits, and may be left unfinished', async (t) => {
  const storage = await DiskStorage.open(world, join(folder, 'cursors'))
  t.after(() => storage.close())
  const disk = storage.open(keyValueStore('s'), undefined)
  for (let at = 0; at < 20; at++) disk.set(`a${at}`, Buffer.from('v'))
  const begun = disk.entries()
  begun.next()
  storage.commit(new Map())
  assert.equal([...begun].length, 19)
  // LMDB has room for 126 readers.
  for (let at = 1; at < 140; at++) {
    assert.equal(disk.entries().next().value?.[0], 'a0')
    storage.commit(new Map([['s', at]]))
  }
})

test('records of a join with the same key and time are all kept over a restart', async () => {
  const builder = windowStore<string, string>('w', { sizeMs: 10, retentionMs: 10, keepsDuplicates: true })
  let found: string[] = []
  for (const value of ['before', 'after']) {
    const storage = await DiskStorage.open(world, join(folder, 'duplicates'))
    const store = opened(builder, (part) => storage.open(builder, part))
    store.put('k', value, 5)
    found = [...store.fetch('k', 5, 5)].map(([, each]) => each)
    storage.commit(new Map())
    await storage.close()
  }
  assert.deepEqual(found, ['before', 'after'])
})

for (const retentionMs of [500, 150_000])
  test(`windows that are kept for ${retentionMs} ms are the same on disk as in a plain list, over commits and restarts`, async () => {
    const builder = windowStore<string, string>('w', { sizeMs: 10, retentionMs, key: string(), value: string() })
    const start = async () => {
      const storage = await DiskStorage.open(world, join(folder, `list-${retentionMs}`))
      const store = opened(builder, (part) => storage.open(builder, part))
      return { storage, store }
    }
    let { storage, store } = await start()
    const list = new Map<string, { time: number; value: string }>()
    let seed = 11
    const next = (below: number): number => {
      seed = (seed * 48271) % 2147483647
      return seed % below
    }
    const stepMs = retentionMs / 10
    for (let step = 0; step < 3000; step++) {
      const now = (20 + Math.floor(step / 20)) * stepMs
      // The first window of each start tells the store the time.
      const [key, time] = [`k${next(4)}`, step % 20 === 0 ? now : now - next(9) * stepMs]
      const value = next(4) === 0 ? null : String(step)
      store.put(key, value, time)
      if (value === null) list.delete(`${key}@${time}`)
      else list.set(`${key}@${time}`, { time, value })
      if (next(40) === 0 || step % 500 === 499) storage.commit(new Map())
      if (step % 500 === 499) {
        await storage.close()
        ;({ storage, store } = await start())
      } else if (step % 10 === 0) {
        const kept = [...list]
          .filter(([, each]) => each.time > now - retentionMs)
          .map(([name, each]) => `${name}=${each.value}`)
        assert.deepEqual(
          [...store.all()].map(([at, each]) => `${at.key}@${at.window.start}=${each}`).sort(),
          kept.sort()
        )
        const times = [...list].filter(
          ([name, each]) => name.startsWith(key) && each.time > now - retentionMs && each.time <= time
        )
        const ofKey = times.map(([, each]) => [each.time, each.value]).sort(([a], [b]) => Number(a) - Number(b))
        assert.deepEqual(
          [[...store.fetch(key, 0, time)], [...store.backwardFetch(key, 0, time)].reverse()],
          [ofKey, ofKey]
        )
      }
    }
    await storage.close()
  })

test('a short window leaves neither memory nor disk to its expired entries', async (t) => {
  const storage = await DiskStorage.open(world, join(folder, 'short'))
  t.after(() => storage.close())
  const builder = windowStore<string, string>('w', { sizeMs: 10, retentionMs: 10, keepsDuplicates: true })
  for (const map of [storage.open(builder, undefined), new MemoryBytes()]) {
    const store = opened(builder, () => map)
    for (let time = 0; time < 2000; time++) {
      store.put('k', 'v', time)
      if (time % 700 === 0) storage.commit(new Map())
    }
    storage.commit(new Map())
    assert.equal(map.size, 11)
  }
})

test('a window store that outgrows its copy in memory loses no change', async (t) => {
  const storage = await DiskStorage.open(world, join(folder, 'outgrown'))
  t.after(() => storage.close())
  const builder = windowStore<string, string>('w', { sizeMs: 10, retentionMs: 100_000, key: string(), value: string() })
  const store = opened(builder, () => storage.open(builder, undefined))
  for (const key of ['gone', 'changed']) store.put(key, 'old', 0)
  storage.commit(new Map())
  store.put('gone', null, 0)
  store.put('changed', 'new', 0)
  for (let at = 0; at < 17; at++) store.put('large', 'x'.repeat(1_000_000), at)
  assert.deepEqual(
    [store.fetch('gone', 0), store.fetch('changed', 0), [...store.fetch('large', 0, 20)].length],
    [undefined, 'new', 17]
  )
})

for (const create of [keyValueStore, timestampedKeyValueStore])
  test(`a restored ${create.name} on disk equals one in memory, for keys and values of any length`, async () => {
    const builder: StoreBuilder = create('restored')
    const storage = await DiskStorage.open(world, join(folder, create.name))
    const maps = [storage.open(builder, undefined), new MemoryBytes()]
    const stores = maps.map((map) => opened(builder, () => map))
    const lengths = [0, 1, 16, 17, 40, 41, 48, 49, 2000, 70_000]
    const bytes = (length: number, first: number): Buffer => Buffer.from(Array.from({ length }, (_, at) => first + at))
    for (let round = 0; round < 4; round++) {
      for (const [at, length] of lengths.entries()) {
        const value = at % 4 === round ? null : bytes(lengths[(at + round) % lengths.length], round)
        const record = { key: bytes(Math.min(length, 2500), 250), value, timestamp: 2 ** 40 + round, headers: [] }
        for (const store of stores) store.restore(record)
      }
      // Round 1 is read before its commit, and round 2 is restored after that read.
      if (round !== 1) storage.commit(new Map([['restored', round + 1]]))
      assert.deepEqual([...maps[0].entries()], [...maps[1].entries()])
      if (round !== 1) storage.commit(new Map([['restored', round + 10]]))
    }
    await storage.close()
  })

test('a value that grows counts with its last size among the unwritten bytes', async () => {
  const storage = await DiskStorage.open(world, join(folder, 'growing'))
  const map = storage.open(keyValueStore('s'), undefined)
  map.get('k')
  const sizes = [1, 100_001, 11].map((length) => {
    map.set('k', Buffer.alloc(length))
    return storage.unwrittenBytes
  })
  await storage.close()
  assert.deepEqual([sizes[1] - sizes[0], sizes[2] - sizes[0]], [100_000, 10])
})
