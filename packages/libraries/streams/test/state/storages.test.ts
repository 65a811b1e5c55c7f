// What the storages of a task hold after commits that fail, and after a store is emptied.
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { createNodeWorld } from '@odradek/world/node'
import { keyValueStore, timestampedKeyValueStore } from '../../src/state/create-store.ts'
import { CustomStorage } from '../../src/state/custom-storage.ts'
import { DiskStorage, tryLock } from '../../src/state/disk/disk-storage.ts'
import { LmdbMap } from '../../src/state/disk/lmdb-map.ts'
import { BY_TIME } from '../../src/state/segments.ts'
import type { SortedBytes } from '../../src/state/sorted-bytes.ts'
import { MemoryStorage } from '../../src/state/task-storage.ts'
import { MapStore } from '../map-store.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-storages-'))
after(() => rmSync(root, { recursive: true, force: true }))
const world = createNodeWorld({ logLevel: 'OFF' })
const VALUE = Buffer.from('v')
const at = (offset: number) =>
  new Map([
    ['s', offset],
    ['t', offset]
  ])
const keys = (map: SortedBytes) => Array.from(map.entries(), ([key]) => key)

test('a file gets no checkpoint after a failed commit, and is free when it is closed', async (t) => {
  const folder = mkdtempSync(join(root, 'task'))
  const storage = new CustomStorage('0_0', await DiskStorage.open(world, folder))
  const [first, second] = ['s', 't'].map((name) => storage.open(keyValueStore(name), undefined, true))
  first.set('kept', VALUE)
  await storage.commitInBackground(at(1))
  assert.equal(storage.storeOffset('s'), 1)
  assert.equal(storage.unwrittenBytes, 0)
  first.set('unlogged', VALUE)
  keys(first)
  await storage.commitInBackground(at(1))
  first.set('lost', VALUE)
  second.delete('a')
  t.mock.method(LmdbMap.prototype, 'remove', () => assert.fail('full'), { times: 1 })
  for (const _ of [1, 2]) assert.throws(() => storage.commit(at(2)), { code: 'STATE_STORE_FAILED' })
  await storage.close()
  const again = await DiskStorage.open(world, folder, { held: (await tryLock(world, folder)) ?? assert.fail() })
  t.after(() => again.close())
  assert.deepEqual(keys(again.open(keyValueStore('s'), undefined)), ['kept', 'unlogged'])
  assert.equal(again.storeOffset('s'), 1)
  assert.equal(again.offsetSum, 2)
})

test('a store of another type is emptied with its position, and one without a changelog is never emptied unasked', async (t) => {
  const disk = await DiskStorage.open(world, mkdtempSync(join(root, 'task')))
  const storage = new CustomStorage('0_0', disk)
  t.after(() => storage.close())
  const maps = [keyValueStore('s'), keyValueStore('t'), keyValueStore('m', { storeType: 'memory' })].map((store) =>
    disk.open(store, undefined)
  )
  for (const map of maps) for (const key of ['', 'a']) map.set(key, VALUE)
  storage.commit(
    new Map([
      ['s', '1'],
      ['t', 'torn']
    ])
  )
  assert.throws(() => disk.open(timestampedKeyValueStore('t'), undefined, false), /no changelog to be restored from/)
  disk.open(keyValueStore('t'), undefined, false)
  disk.open(timestampedKeyValueStore('s'), undefined)
  assert.deepEqual(keys(maps[2]), ['', 'a'])
  storage.clear('m')
  maps[2].set('b', VALUE)
  assert.deepEqual(maps.map(keys), [[], ['', 'a'], ['b']])
  assert.equal(storage.storeOffset('s'), 0)
})

test('a store of the user and its index equal plain maps through reads, commits and clears', async () => {
  const random = createPrng(1)
  const store = new MapStore()
  const storage = new CustomStorage('0_0', Object.assign(new MemoryStorage(), { commitInBackground: async () => {} }))
  const maps = [BY_TIME, undefined].map((part) =>
    storage.open(keyValueStore('s', { storeSupplier: () => store }), part, true)
  )
  const models = maps.map(() => new Set<string>())
  for (let step = 0; step < 1500; step++) {
    const [part, action, key] = [random.below(2), random.below(100), 'abcdefgh'[random.below(8)]]
    const [map, model] = [maps[part], models[part]]
    if (action < 35) map.set(key, VALUE)
    else if (action < 65) map.delete(key)
    if (action < 65) model[action < 35 ? 'add' : 'delete'](key)
    else if (action < 92) {
      const backward = Array.from(map.entries({ reverse: true }), ([found]) => found)
      assert.deepEqual([keys(map), backward.reverse()], Array(2).fill([...model].sort()), `step ${step}`)
    } else if (action < 99) {
      await storage.commitInBackground(at(step))
      assert.deepEqual(
        [store.entries.size, store.checkpoint(), storage.unwrittenBytes],
        [models[0].size + models[1].size, String(step), 0]
      )
    } else {
      storage.clear('s')
      for (const each of models) each.clear()
    }
  }
})

test('the folder of a task is released after the stores of the user, even when one of them fails', async () => {
  const calls = new FakeCalls()
  const storage = new CustomStorage('0_0', Object.assign(new MemoryStorage(), { close: calls.method('folder') }))
  for (const name of ['quick', 'slow'])
    storage.open(
      keyValueStore(name, { storeSupplier: () => Object.assign(new MapStore(), { close: calls.method(name) }) }),
      undefined,
      true
    )
  calls.fail('quick')
  calls.slow('slow', 50)
  await assert.rejects(calls.complete(storage.close()), /quick fails/)
  assert.deepEqual(calls.trace(), ['quick', '&slow', 'folder', 'done'])
})

test('a close waits for its batch, and then for the release of its lock', async () => {
  const folder = mkdtempSync(join(root, 'task'))
  const held = { release: async () => assert.fail(`released with ${storage.unwrittenBytes} bytes`) }
  const storage: DiskStorage = await DiskStorage.open(world, folder, { held: held })
  storage.open(keyValueStore('s'), undefined).set('k', VALUE)
  const written = storage.commitInBackground(at(1))
  await assert.rejects(storage.close(), /released with 0 bytes/)
  await written
})
