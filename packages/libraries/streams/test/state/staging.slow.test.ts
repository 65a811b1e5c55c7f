// Bulk loads of real LMDB files, compared with stores that are restored in memory.
import assert from 'node:assert/strict'
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { string } from '@odradek/client'
import { createNodeWorld } from '@odradek/world/node'
import { fromLatin1, intText, longText } from '../../src/state/bytes.ts'
import { keyValueStore, sessionStore, versionedKeyValueStore, windowStore } from '../../src/state/create-store.ts'
import { CustomStorage } from '../../src/state/custom-storage.ts'
import { DiskBytes } from '../../src/state/disk/disk-bytes.ts'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import type { SortedBytes } from '../../src/state/sorted-bytes.ts'
import type { StateStore, StoreBuilder } from '../../src/state/state-store.ts'
import { MemoryStorage, type TaskStorage } from '../../src/state/task-storage.ts'

const root = mkdtempSync(join(tmpdir(), 'odradek-staging-'))
after(() => rmSync(root, { recursive: true, force: true }))
const world = createNodeWorld({ logLevel: 'OFF' })
const BULK = new Set(['s'])
const STAGING = 'stores.mdb-staging'
const at = (offset: number) => new Map([['s', offset]])
const text = { key: string(), value: string() }
const timed = { ...text, retentionMs: 200_000, isByTime: true }

type Builder = StoreBuilder<StateStore & { all(): Iterable<unknown> }>

function openStore(builder: Builder, storage: TaskStorage) {
  const store = builder.build()
  store.init({
    serdes: {},
    changelogTopic: 'c',
    record: assert.fail,
    log() {},
    open: (part) => storage.open(builder, part, true)
  })
  return store
}

const kinds: [Builder, suffix: (time: number) => string][] = [
  [keyValueStore('s', text), () => ''],
  [versionedKeyValueStore('s', { ...text, historyMs: 100_000 }), () => ''],
  [windowStore('s', { ...timed, sizeMs: 1 }), (time) => longText(time) + intText(0)],
  [sessionStore('s', timed), (time) => longText(time) + longText(time)]
]
for (const [builder, suffix] of kinds) {
  test(`a bulk-loaded ${builder.format} store equals one in memory, through queries, expiry and revocations`, async () => {
    const random = createPrng(7)
    const changelog = Array.from({ length: 3000 }, (_, offset) => {
      const timestamp = 50_000 * (Math.floor(offset / 200) + random.below(3))
      const value = random.below(4) === 0 ? null : Buffer.from(`${offset}`)
      return { key: fromLatin1(`${100 + random.below(80)}${suffix(timestamp)}`), value, timestamp, headers: [] }
    })
    const model = openStore(builder, new MemoryStorage())
    const folder = mkdtempSync(join(root, 'task'))

    for (const end of [400, 700, 1000, 1500, 3000]) {
      const storage = await DiskStorage.open(world, folder)
      const store = openStore(builder, storage)
      const start = storage.storeOffset('s')
      for (let offset = start; offset < end; offset++) {
        store.restore(changelog[offset])
        if (random.below(200) === 0) Array.from(store.all())
        if (offset % 90 === 0) await storage.commitInBackground(at(offset + 1), BULK)
      }
      assert.ok(storage.isStaged('s'))

      const isRevoked = end === 700
      if (isRevoked) storage.commit(at(end))
      else {
        await storage.commitInBackground(at(end))
        for (const record of changelog.slice(start, end)) model.restore(record)
        assert.deepEqual([...store.all()], [...model.all()])
        assert.deepEqual(readdirSync(join(folder, STAGING)), [])
      }
      assert.equal(storage.storeOffset('s'), isRevoked ? start : end)
      await storage.close()
    }
  })
}

async function openMap(folder = mkdtempSync(join(root, 'task'))) {
  const storage = new CustomStorage('0_0', await DiskStorage.open(world, folder))
  return { folder, storage, map: storage.open(keyValueStore('s'), undefined, true) }
}

/** Writes 100 keys in descending order. */
function scatter(map: SortedBytes, valueBytes = 1): void {
  for (let key = 200; key > 100; key--) map.set(`${key}`, Buffer.alloc(valueBytes))
}

test('ascending keys are written directly, unless they are spread over the existing ones', async () => {
  const { storage, map } = await openMap()
  const staged = []
  for (const [first, step] of [
    [1000, 1],
    [1100, 1],
    [1000, 1],
    [1200, 1],
    [1000, 9]
  ]) {
    for (let index = 0; index < 100; index++) map.set(`${first + index * step}`, Buffer.alloc(1))
    assert.ok(map.get(`${first}`), 'a query does not change the decision')
    await storage.commitInBackground(at(staged.length + 1), BULK)
    staged.push(storage.isStaged('s'))
  }
  await storage.close()
  assert.deepEqual(staged, [false, false, false, false, true])
})

for (const checkpoint of [0, 1]) {
  test(`a crash or a close during a merge leaves ${checkpoint ? 'the previous checkpoint' : 'a new store empty'}`, async (t) => {
    const { folder, storage, map } = await openMap()
    storage.commit(at(checkpoint))
    scatter(map, 80_000)
    await storage.commitInBackground(at(101), BULK)

    let closing: Promise<void> | undefined
    assert.ok(map instanceof DiskBytes)
    const interrupt = (): void => {
      cpSync(folder, `${folder}-crashed`, { recursive: true, filter: (path) => !path.includes('lock') })
      closing = storage.close()
    }
    t.mock.method(map, 'writeMerged').mock.mockImplementationOnce(interrupt, 1)
    await assert.rejects(storage.commitInBackground(at(101)), { code: 'STATE_STORE_FAILED' })
    await closing

    for (const path of [folder, `${folder}-crashed`]) {
      const again = await openMap(path)
      const found = [again.storage.storeOffset('s'), again.map.size > 0, existsSync(join(path, STAGING))]
      await again.storage.close()
      assert.deepEqual(found, [checkpoint, checkpoint > 0, false])
    }
  })
}

test('runs are merged early when space is short, and a full disk fails without moving the checkpoint', async (t) => {
  const { folder, storage, map } = await openMap()
  t.mock.method(world.disk, 'space', async () => ({ freeBytes: 1000, totalBytes: 1e9 }))
  scatter(map)
  await storage.commitInBackground(at(100), BULK)
  assert.deepEqual([storage.isStaged('s'), map.size], [false, 100])

  t.mock.method(world.disk, 'open', () => Promise.reject(new Error('ENOSPC')), { times: 1 })
  scatter(map)
  for (const bulk of [BULK, undefined])
    await assert.rejects(storage.commitInBackground(at(200), bulk), { code: 'STATE_STORE_FAILED' })
  assert.equal(storage.storeOffset('s'), 100)
  await storage.close()
  assert.equal(existsSync(join(folder, STAGING)), false)
})

test('a store that is cleared loses its staged changes too', async () => {
  const { storage, map } = await openMap()
  scatter(map)
  await storage.commitInBackground(at(100), BULK)
  storage.clear('s')
  await storage.commitInBackground(at(1))
  assert.equal(map.size, 0)
  await storage.close()
})
