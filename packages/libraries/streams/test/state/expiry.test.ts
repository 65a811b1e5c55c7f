// What stores keep while their expired or released entries are removed a few at a time, and after they are emptied.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { partial } from '@odradek/testkit/partial'
import { StreamRecord } from '../../src/processor/record.ts'
import { toLatin1 } from '../../src/state/bytes.ts'
import { versionedKeyValueStore, windowStore } from '../../src/state/create-store.ts'
import { DiskBytes } from '../../src/state/disk/disk-bytes.ts'
import { Segments } from '../../src/state/segments.ts'
import { MemoryBytes, type SortedBytes } from '../../src/state/sorted-bytes.ts'
import type { ChangelogRecord, StateStore } from '../../src/state/state-store.ts'
import { StoreTime } from '../../src/state/store-time.ts'
import { SuppressBuffer } from '../../src/state/suppress-buffer.ts'
import { TimeOrderedBuffer } from '../../src/state/time-ordered-buffer.ts'

const text = { key: string(), value: string() }
const VALUE = Buffer.from('v')
const RECORD = { topic: 'in', partition: 0, offset: 0, timestamp: 0, headers: [] }

function open<S extends StateStore>(store: S, map: SortedBytes = new MemoryBytes()) {
  const logged: ChangelogRecord[] = []
  store.init({
    serdes: {},
    changelogTopic: 'c',
    record: () => RECORD,
    open: () => map,
    log: (key, value, _, headers = []) => void logged.push({ key, value, headers, timestamp: 0 })
  })
  return { store, map, logged }
}

function createDisk() {
  const disk = new MemoryBytes()
  const map = new DiskBytes({
    get: (key) => disk.get(key),
    put: (key, value) => disk.set(toLatin1(key), Buffer.from(value)),
    remove: (key) => disk.delete(key),
    read: (range, limit) => Iterator.from(disk.entries(range)).take(limit).toArray(),
    count: () => disk.size,
    clear: () => disk.close()
  })
  return { disk, map }
}

const createSegments = (map: SortedBytes, options: object = {}) =>
  new Segments(map, {
    schema: { time: assert.fail, indexKey: assert.fail },
    time: new StoreTime(partial({})),
    retentionMs: 10,
    byTime: undefined,
    hidesExpired: true,
    ...options
  })
const keysOf = (segments: Segments) => Array.from(segments.entries({ fromTime: 0, toTime: 1e9 }), ([key]) => key)

test('entries with a short retention leave in the order of their arrival, and never reach the disk', () => {
  const { map, disk } = createDisk()
  const segments = createSegments(map)
  for (let time = 100; time < 700; time++) segments.put(time, String(time), VALUE)
  assert.equal(keysOf(segments)[0], '689')
  assert.equal(segments.isRemoved(688), true)
  assert.equal(segments.isRemoved(689), false)
  assert.equal(map.unwrittenBytes < 2000, true)
  map.commit()
  assert.equal(disk.size, 11)
  segments.put(695, '695', VALUE)
  segments.put(800, '800', VALUE)
  map.commit()
  assert.equal(disk.size, 1)
})

for (const [name, options] of [
  ['may read expired ones', { hidesExpired: false }],
  ['has an index', { byTime: new MemoryBytes() }]
] as const)
  test(`entries stay as long as their segment in a store that ${name}`, () => {
    const segments = createSegments(new MemoryBytes(), options)
    segments.put(0, 'first', VALUE)
    segments.put(60_009, 'a', VALUE)
    assert.deepEqual(segments.get(0, 'first'), VALUE)
    segments.put(60_010, 'b', VALUE)
    assert.equal(segments.put(59_999, 'late', VALUE), false)
    assert.deepEqual(keysOf(segments), ['a', 'b'])
  })

test('emptied segments take earlier entries again, and write none of their former ones', () => {
  const { map, disk } = createDisk()
  const segments = createSegments(map)
  for (const time of [1, 200_000, 200_100]) segments.put(time, String(time), VALUE)
  map.clear()
  segments.put(5, 'new', VALUE)
  map.commit()
  assert.deepEqual(keysOf(segments), ['new'])
  assert.deepEqual(segments.get(5, 'new'), VALUE)
  assert.equal(segments.isRemoved(5), false)
  assert.equal(disk.size, 1)
})

test('a commit removes a long run of deleted keys from the disk, except one that was set again', () => {
  const { map, disk } = createDisk()
  const keys = Array.from({ length: 4100 }, (_, at) => String(1000 + at))
  for (const key of keys) disk.set(key, VALUE)
  map.get('')
  for (const key of keys.slice(0, -1)) map.delete(key)
  map.delete('1000')
  map.set('2000', VALUE)
  assert.equal(map.size, 2)
  assert.equal(map.get('1000'), undefined)
  map.commit()
  assert.deepEqual(
    Array.from(disk.entries(), ([key]) => key),
    ['2000', '5099']
  )
  assert.equal(map.canCommitInBatch, true)
})

for (const isRead of [false, true])
  test(`a change during a batch is kept for the next commit, ${isRead ? 'after' : 'without'} a read`, () => {
    const { map, disk } = createDisk()
    map.set('k', VALUE)
    map.beginBatch()
    const complete = map.commitInBatch()
    if (isRead) map.get('k')
    map.set('k', Buffer.from('w'))
    complete()
    map.commit()
    assert.equal(String(disk.get('k')), 'w')
  })

test('records of a join keep their headers in the changelog, and their order over a restoration', () => {
  const create = () => open(windowStore('s', { ...text, sizeMs: 10, retentionMs: 100, keepsDuplicates: true }).build())
  const [first, second] = [create(), create()]
  const headers = [{ key: 'h', value: null }]
  for (const key of ['other', 'k']) first.store.put(key, 'a', 5, headers)
  for (const record of first.logged) second.store.restore(record)
  second.store.put('k', 'b', 5)
  assert.equal([...second.store.fetch('k', 0, 9)].join(' '), '5,a 5,b')
  assert.deepEqual(first.logged[1].headers, headers)
})

test('a versioned store that is emptied during a pass keeps the earlier versions that it gets then', () => {
  const { store, map, logged } = open(versionedKeyValueStore('s', { ...text, historyMs: 100 }).build())
  for (let at = 100; at < 300; at++) store.put(String(at), 'v', 1)
  for (const time of [1, 2]) store.put('z', 'v', time)
  store.put('last', 'v', 5000)
  assert.equal(store.get('z', 1), undefined)
  assert.equal(store.get('z', 2)?.value, 'v')
  assert.equal(store.put('z', 'v', 4899), 'expired')
  assert.equal(logged.length, 203)
  for (const [key] of [...map.entries()]) if (key < 'z') map.delete(key)
  store.onCleared()
  store.put('z', 'v', 3)
  assert.deepEqual(store.get('z', 1), { value: 'v', timestamp: 1, validTo: 2 })
})

function openBuffer(given?: SortedBytes) {
  const { store, map, logged } = open(new SuppressBuffer<string, string>('s', text), given)
  return {
    store,
    map,
    put: (key: string, time: number) => store.put(time, key, { newValue: 'v', oldValue: null, isLatest: true }, RECORD),
    take(upTo: number): string[] {
      const keys: string[] = []
      Array.from(
        store.takeWhile(
          (time) => time <= upTo,
          (key) => keys.push(key)
        )
      )
      return keys
    },
    commit(): ChangelogRecord[] {
      Array.from(store.logChanges())
      while (store.removeExpired()) {}
      return logged.splice(0)
    }
  }
}

test('a key that waits again outlasts the removal of its released change, and a late change is released once', () => {
  const { store, map, put, take, commit } = openBuffer()
  for (let at = 0; at < 40; at++) put(`k${at}`, 10 + at)
  take(50)
  put('k39', 60)
  put('late', 1)
  commit()
  put('k39', 70)
  put('earlier', 0)
  assert.deepEqual([take(55), take(55), store.size], [['earlier', 'late'], [], 1])
  const restarted = openBuffer(map)
  assert.deepEqual(restarted.take(60), ['k39'])
  assert.equal(restarted.store.bytes, 0)
})

test('every key of a large release gets one tombstone, also a late one, and leaves the storage after that', () => {
  const { store, map, put, take, commit } = openBuffer()
  for (let at = 0; at < 4100; at++) put(String(at), 10)
  commit()
  take(10)
  while (store.removeExpired()) {}
  put('late', 1)
  assert.deepEqual(take(10), ['late'])
  const tombstones = commit().filter(({ value }) => value === null)
  assert.equal(tombstones.length, 4101)
  assert.equal(store.hasUnloggedChanges, false)
  assert.equal(map.size, 1)
})

test('records with one key and time wait side by side for their table, over restarts with the buffer on disk', () => {
  const map = new MemoryBytes()
  const restart = () => open(new TimeOrderedBuffer<string, string>('s', text), map).store
  for (const value of 'abc') restart().put(5, new StreamRecord('k', value, 5), RECORD)
  const taken: string[] = []
  Array.from(restart().takeUntil(5, (_, value) => taken.push(value)))
  assert.deepEqual(taken, [...'abc'])
  assert.equal(map.size, 0)
})
