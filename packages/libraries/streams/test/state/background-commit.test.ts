// Changes that LMDB's writer thread commits, compared with a plain map.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { createPrng } from '@odradek/base'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { keyValueStore } from '../../src/state/create-store.ts'
import { DiskStorage } from '../../src/state/disk/disk-storage.ts'
import { LmdbMap } from '../../src/state/disk/lmdb-map.ts'
import { Segments } from '../../src/state/segments.ts'
import { StoreTime } from '../../src/state/store-time.ts'

const folder = mkdtempSync(join(tmpdir(), 'odradek-batches-'))
after(() => rmSync(folder, { recursive: true, force: true }))
const world = createNodeWorld({ logLevel: 'OFF' })

test('the disk has the entries of its checkpoint, whatever happens before and during a batch', async () => {
  const open = async () => {
    const storage = await DiskStorage.open(world, join(folder, '0_0'))
    return { storage, map: storage.open(keyValueStore('s'), undefined) }
  }
  let { storage, map } = await open()
  const model = new Map<string, string>()
  let offset = 0
  const change = (count: number): void => {
    for (const end = offset + count; offset < end; offset++) {
      const number = (offset * 7919) % 1501
      const key = number === 0 ? '' : String(number).padEnd(number % 100 === 0 ? 2500 : 0, 'k')
      const value = Buffer.from(String(offset).padEnd(offset % 70, 'v'))
      if (offset % 5 === 0) map.delete(key)
      else if (!map.restore?.(Buffer.from(key), value, undefined)) map.set(key, value)
      if (offset % 5 === 0) model.delete(key)
      else model.set(key, String(value))
    }
  }
  const compare = (): void =>
    assert.deepEqual(new Map(Array.from(map.entries(), ([key, value]) => [key, String(value)])), model)
  for (const event of ['nothing', 'read before', 'read', 'change', 'close']) {
    change(1200)
    if (event === 'read before') compare()
    const written = storage.commitInBackground(new Map([['s', offset]]))
    assert.ok(storage.unwrittenBytes > 0, 'the changes are kept until they are on disk')
    if (event === 'read') compare()
    if (event === 'change') change(10)
    if (event !== 'close') await written
    if (event === 'nothing') assert.equal(storage.unwrittenBytes, 0)
    if (event === 'change') storage.commit(new Map([['s', offset]]))
    map.close()
    await Promise.all([storage.close(), written])
    ;({ storage, map } = await open())
    assert.equal(storage.storeOffset('s'), offset)
    compare()
    await storage.close()
    ;({ storage, map } = await open())
  }
  await storage.close()
})

test('a batch that the disk refuses is reported, and leaves the checkpoint before it', () => {
  const program = `
    import { createNodeWorld } from '${import.meta.resolve('@odradek/world/node')}'
    import { DiskStorage } from '${import.meta.resolve('../../src/state/disk/disk-storage.ts')}'
    const storage = await DiskStorage.open(createNodeWorld(), process.argv[1])
    const map = storage.open({ name: 's', isPersistent: true })
    for (const [position, bytes] of [[1, 10], [2, 4_000_000]]) {
      map.set('key' + position, Buffer.alloc(bytes))
      await storage.commitInBackground(new Map([['s', position]])).catch(({ code }) => console.log(code))
    }
    console.log(storage.storeOffset('s'))
    await storage.close()
    console.log('closed')`
  const command = [process.execPath, '--input-type=module', '--eval', program, join(folder, '0_1')]
  const options = { encoding: 'utf8', timeout: 120_000 } as const
  const { stdout, stderr, status } = spawnSync('sh', ['-c', 'ulimit -f 1000; exec "$@"', 'sh', ...command], options)
  assert.equal(stdout, 'STATE_STORE_FAILED\n1\nclosed\n', stderr)
  assert.equal(status, 0, stderr)
})

/** Each step ends a time slice. */
function withShortSlices(): World {
  const nextSlice = () => new Promise<void>((resolve) => world.timers.defer(resolve))
  return { ...world, turnBudget: { isSpent: () => true, isSpentSampled: () => true, nextSlice } }
}

test('a write in slices stores exactly the state at its start, whatever is read, changed or expired meanwhile', async () => {
  const random = createPrng(1)
  const path = join(folder, '0_2')
  const open = async () => {
    const storage = await DiskStorage.open(withShortSlices(), path)
    const map = storage.open(keyValueStore('s'), undefined)
    const options = { time: new StoreTime(partial({ inputTime: undefined })), retentionMs: 120_000, byTime: undefined }
    const schema = { time: (key: string) => Number(key.split(' ')[1]), minLength: 0 }
    return { storage, map, segments: new Segments(map, partial({ ...options, schema })) }
  }
  let { storage, map, segments } = await open()
  const model = new Map<string, string>()
  let [minute, version] = [0, 0]
  const read = (): Map<string, string> =>
    new Map(Array.from(segments.entries({ fromTime: 0, toTime: 1e9 }), ([key, value]) => [key, String(value)]))
  const change = (count: number): void => {
    for (let left = count; left > 0; left--) {
      const time = Math.max(0, minute - random.below(2)) * 60_000
      const key = `${random.below(300)} ${time}`
      if (random.below(4) === 0) {
        segments.delete(time, key)
        model.delete(key)
      } else {
        segments.put(time, key, Buffer.from(`${++version}`))
        model.set(key, `${version}`)
      }
    }
  }
  const advance = (): void => {
    minute++
    segments.asState(() => {}).advanceTime(minute * 60_000)
    for (const key of model.keys()) {
      if (Number(key.split(' ')[1]) < (minute - 2) * 60_000) model.delete(key)
    }
  }

  for (let position = 1; position <= 40; position++) {
    advance()
    change(500)
    if (random.below(4) > 0) assert.deepEqual(read(), model)
    while (segments.removeExpired()) {}
    const [committed, committedMinute] = [new Map(model), minute]
    const size = random.below(2) === 0 ? map.size : undefined

    let turns = 0
    const written = storage.commitInBackground(new Map([['s', position]]))
    const hasEnded = written.then(() => true)
    const event = ['none', 'put', 'delete', 'expiry', 'close'][position % 5]
    if (size !== undefined) assert.equal(map.size, size)
    const victim = [...model.keys()].sort().findLast((key) => key.endsWith(` ${minute * 60_000}`)) as string
    if (event === 'put') change(50)
    if (event === 'delete' && model.delete(victim)) segments.delete(minute * 60_000, victim)
    if (event === 'expiry') for (const _ of [1, 2, 3]) advance()
    if (event === 'close') map.close()
    while (!(await Promise.race([hasEnded, new Promise((resolve) => setImmediate(resolve, false))]))) {
      if (event !== 'close' && turns++ < 12) assert.deepEqual(read(), model, `during write ${position}`)
    }
    if (event === 'none') assert.ok(turns > 3, 'the changes are copied in several turns')
    if (event !== 'close') assert.deepEqual(read(), model, `after write ${position}`)
    if (event !== 'close' && position % 2 === 0) continue

    // The changes since the start of the write are lost, as in a crash.
    await storage.close()
    ;({ storage, map, segments } = await open())
    assert.equal(storage.storeOffset('s'), position)
    assert.deepEqual(read(), committed, `checkpoint ${position}`)
    model.clear()
    for (const [key, value] of committed) model.set(key, value)
    minute = committedMinute
  }
  await storage.close()
})

test('a storage counts the changes that its next write passes to LMDB', async (t) => {
  const storage = await DiskStorage.open(world, join(folder, '0_5'))
  const [map, windows] = ['s', 'w'].map((name) => storage.open(keyValueStore(name), undefined))
  const time = new StoreTime(partial({ inputTime: undefined }))
  const segments = new Segments(windows, partial({ time, retentionMs: 120_000, schema: {} }))
  const keys = Array.from({ length: 4200 }, (_, at) => `${1000 + at}`)
  const [few, value] = [keys.slice(0, 10), Buffer.from('v')]
  const cases: [title: string, keys: string[], change: (key: string) => unknown, count: number][] = [
    ['puts', keys, (key) => map.set(key, value), 4200],
    ['restored entries', few, (key) => map.restore?.(Buffer.from(key), value, undefined), 10],
    ['repeated puts without a read', few, () => map.set(keys[0], value), 10],
    ['repeated puts and a read', few, () => [map.set(keys[0], value), map.get(keys[0])], 1],
    ['deletes, most of them at the front', keys, (key) => [map.get(key), map.delete(key)], 4200],
    ['puts into a segment in memory', few, (key) => segments.put(0, key, value), 10]
  ]
  const mocks = [t.mock.method(LmdbMap.prototype, 'put'), t.mock.method(LmdbMap.prototype, 'remove')]
  for (const [title, changed, change, count] of cases) {
    for (const key of changed) change(key)
    assert.equal(storage.unwrittenCount, count, title)
    for (const { mock } of mocks) mock.resetCalls()
    await storage.commitInBackground(new Map())
    assert.deepEqual([mocks[0].mock.callCount() + mocks[1].mock.callCount(), storage.unwrittenCount], [count, 0], title)
  }
  await storage.close()
})

test('a write finishes under fake timers', async (t) => {
  const storage = await DiskStorage.open(world, join(folder, '0_3'))
  const map = storage.open(keyValueStore('s'), undefined)
  t.mock.timers.enable()
  for (const [position, count] of [0, 1, 999, 1000, 1001, 3000].entries()) {
    for (let key = 0; key < count; key++) map.set(`${key}`, Buffer.from('v'))
    await storage.commitInBackground(new Map([['s', position]]))
    assert.deepEqual([storage.storeOffset('s'), map.size], [position, count])
  }
  await storage.close()
})

test('a write drops the oldest in-memory segments that exceed their limit, and keeps their entries', async (t) => {
  const storage = await DiskStorage.open(world, join(folder, '0_4'))
  const map = storage.open(keyValueStore('s'), undefined)
  const time = new StoreTime(partial({ inputTime: undefined }))
  const segments = new Segments(map, partial({ time, retentionMs: 120_000, schema: {} }))
  for (const at of [0, 60_000]) segments.put(at, 'large', Buffer.alloc(9_000_000))
  const written = storage.commitInBackground(new Map([['s', 1]]))
  segments.put(0, 'late', Buffer.from('v'))
  await written

  const { mock } = t.mock.method(LmdbMap.prototype, 'get')
  assert.equal(String(segments.get(0, 'late')), 'v')
  assert.deepEqual([segments.get(60_000, 'large')?.length, mock.callCount()], [9_000_000, 0])
  assert.deepEqual([segments.get(0, 'large')?.length, mock.callCount()], [9_000_000, 1])
  await storage.close()
})
