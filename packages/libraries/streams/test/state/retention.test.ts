// Stores forget what their retention says, and no single step reads or removes a whole store.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { string } from '@odradek/client'
import { StreamsBuilder } from '../../src/dsl/streams-builder.ts'
import { JoinWindows, TimeWindows, Windowed } from '../../src/dsl/windows.ts'
import { toLatin1 } from '../../src/state/bytes.ts'
import { sessionStore, versionedKeyValueStore, windowStore } from '../../src/state/create-store.ts'
import { DiskBytes } from '../../src/state/disk/disk-bytes.ts'
import { type Entry, MemoryBytes, type Range } from '../../src/state/sorted-bytes.ts'
import type { StateStore, StoreBuilder } from '../../src/state/state-store.ts'
import { MemoryStorage } from '../../src/state/task-storage.ts'
import { TaskRun } from '../task-run.ts'

const text = { key: string(), value: string() }

/** Counts the entries that are read in ranges or deleted. */
class CountedBytes extends MemoryBytes {
  work = 0

  override *entries(range?: Range): IterableIterator<Entry> {
    for (const entry of super.entries(range)) {
      this.work++
      yield entry
    }
  }

  override delete(key: string): void {
    this.work++
    super.delete(key)
  }
}

function opened<S extends StateStore>(builder: StoreBuilder<S>): { store: S; maps: CountedBytes[] } {
  const store = builder.build()
  const maps: CountedBytes[] = []
  const record = () => ({ topic: 'in', partition: 0, offset: 0, timestamp: 0, headers: [] })
  store.init({ serdes: {}, changelogTopic: 'c', record, open: () => maps[maps.push(new CountedBytes()) - 1], log() {} })
  return { store, maps }
}

function forgets<S extends StateStore>(
  name: string,
  builder: StoreBuilder<S>,
  put: (store: S, key: string, time: number) => void
) {
  test(`${name} removes its expired entries in small steps`, () => {
    const { store, maps } = opened(builder)
    const total = (count: (map: CountedBytes) => number) => maps.reduce((sum, map) => sum + count(map), 0)
    const step = (action: () => unknown): unknown => {
      const before = total(({ work }) => work)
      const result = action()
      assert.ok(total(({ work }) => work) - before < 400)
      return result
    }
    for (let at = 0; at < 2000; at++) step(() => put(store, `k${at}`, 1000 + (at % 10)))
    assert.ok(total(({ size }) => size) >= 2000)
    step(() => put(store, 'last', 10_000_000))
    while (step(() => store.removeExpired?.())) {}
    assert.ok(total(({ size }) => size) <= 2)
  })
}

for (const retentionMs of [1000, 100_000])
  forgets(
    `a window store of ${retentionMs} ms`,
    windowStore('s', { ...text, sizeMs: 10, retentionMs }),
    (store, key, time) => store.put(key, 'v', time)
  )
forgets('a session store', sessionStore('s', { ...text, retentionMs: 1000, isByTime: true }), (store, key, time) =>
  store.put(new Windowed(key, { start: time, end: time }), 'v')
)
forgets('a versioned store', versionedKeyValueStore('s', { ...text, historyMs: 1000 }), (store, key, time) => {
  store.put(key, 'v', time)
  store.put(key, null, time + 1)
})

test('a versioned store has the versions of a list that forgets nothing', () => {
  const random = createPrng(1)
  const { store, maps } = opened(versionedKeyValueStore('s', { ...text, historyMs: 50 }))
  // The versions of the keys with zeros lie between those of the shorter keys.
  const keys = Array.from({ length: 60 }, (_, at) => `k${at % 30}${at < 30 ? '' : '\0\0\0\0\0\0\x03'}`)
  const model = new Map(keys.map((key) => [key, new Map<number, string | null>()]))
  for (let now = 100; now < 2000; now++) {
    const [key, time] = [random.pick(keys), now - random.below(50)]
    const value = random.below(3) === 0 ? null : `v${now}`
    store.put(key, value, time)
    model.get(key)?.set(time, value)
    const [asked, asOf] = [random.pick(keys), now - random.below(50)]
    const versions = model.get(asked) ?? new Map()
    const valid = versions.get(Math.max(...[...versions.keys()].filter((each) => each <= asOf)))
    assert.equal(store.get(asked, asOf)?.value, valid ?? undefined, `${asked} as of ${asOf}`)
  }
  assert.ok(maps[0].size < 200, `${maps[0].size} versions are kept`)
  const alive = keys.filter((key) => store.get(key) !== undefined)
  assert.deepEqual([...store.all()].map(([key]) => key).sort(), alive.sort())
})

for (const reverse of [false, true])
  test(`a queue on disk does not read its deleted entries again, from its ${reverse ? 'end' : 'front'}`, () => {
    const disk = new CountedBytes()
    const queue = new DiskBytes({
      get: (key) => disk.get(key),
      put: (key, value) => disk.set(toLatin1(key), Buffer.from(value)),
      remove: (key) => disk.delete(key),
      read: (range, limit) => Iterator.from(disk.entries(range)).take(limit).toArray(),
      count: () => disk.size,
      clear: () => disk.close()
    })
    const keys = Array.from({ length: 1000 }, (_, at) => String(1000 + at))
    for (const key of keys) queue.set(key, Buffer.from(key))
    queue.commit()
    const next = () => queue.entries({ reverse }).next().value?.[0]
    for (const key of reverse ? keys.toReversed() : keys) {
      assert.equal(next(), key)
      queue.delete(key)
    }
    assert.ok(disk.work < 20 * keys.length, `${disk.work} entries were read`)
    queue.set('1500', Buffer.from('again'))
    assert.equal(next(), '1500')
    queue.commit()
    for (const key of ['1000', '1700', '1999']) queue.set(key, Buffer.from(key))
    queue.commit()
    queue.delete(reverse ? '1999' : '1000')
    assert.equal(next(), reverse ? '1700' : '1500')
  })

test('a left join does not read all its unmatched records to find none that is due', async () => {
  const builder = new StreamsBuilder()
  builder
    .stream('left', text)
    .leftJoin(builder.stream('right', text), String, new JoinWindows(5000, { graceMs: 0 }))
    .to('out')
  const maps: CountedBytes[] = []
  const storage = Object.assign(new MemoryStorage(), { open: () => maps[maps.push(new CountedBytes()) - 1] })
  const run = new TaskRun(builder.build(), {}, storage)
  run.task.start()
  for (let at = 0; at < 2000; at++) run.add('left', `k${at}`, 'v', at)
  await run.work()
  for (const map of maps) map.work = 0
  run.add('left', 'later', 'v', 5001)
  await run.work()
  assert.equal(run.sent.filter(({ topic }) => topic === 'out').length, 1)
  assert.ok(maps.every(({ work }) => work < 200))
})

test('the results of closed windows wait in their store while earlier ones are pending', () => {
  const builder = new StreamsBuilder()
  let forwarded = 0
  const count = (bytes: Buffer): string => {
    forwarded++
    return String(bytes)
  }
  builder
    .stream('in', text)
    .groupByKey()
    .windowedBy(new TimeWindows(10, { graceMs: 0 }))
    .emitStrategy('onWindowClose')
    .reduce((a) => a, { value: { ...text.value, deserialize: count } })
    .toStream()
    .foreach(() => new Promise(() => {}))
  const run = new TaskRun(builder.build(), { callsMax: 5 })
  run.task.start()
  for (let at = 0; at < 500; at++) run.add('in', `k${at}`, 'v', 1)
  while (run.task.process()) {}

  forwarded = 0
  run.add('in', 'later', 'v', 100)
  while (run.task.process()) {}
  assert.ok(forwarded >= 5 && forwarded <= 10, `${forwarded} results were read`)
})
