// One record may concern a whole store. Its steps stay small, and so does the memory that waits for its commit.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { string } from '@odradek/client'
import type { KStream } from '../src/dsl/k-stream.ts'
import { StreamsBuilder } from '../src/dsl/streams-builder.ts'
import { JoinWindows } from '../src/dsl/windows.ts'
import { toLatin1 } from '../src/state/bytes.ts'
import { keyValueStore } from '../src/state/create-store.ts'
import { DiskBytes } from '../src/state/disk/disk-bytes.ts'
import { KeyTable } from '../src/state/key-table.ts'
import { MemoryBytes } from '../src/state/sorted-bytes.ts'
import type { ChangelogRecord } from '../src/state/state-store.ts'
import { SuppressBuffer } from '../src/state/suppress-buffer.ts'
import { MemoryStorage } from '../src/state/task-storage.ts'
import { TaskRun } from './task-run.ts'

const text = { key: string(), value: string() }
const windows = new JoinWindows(1000, { graceMs: 0 })
const sides = { ...text, otherValue: text.value }
const everyPiece = { monotonicMs: () => 0, isSliceOver: () => true }

function onDisk(disk: MemoryBytes): DiskBytes {
  return new DiskBytes({
    get: (key) => disk.get(key),
    put: (key, value) => disk.set(toLatin1(key), Buffer.from(value)),
    remove: (key) => disk.delete(key),
    read: (range, limit) => Iterator.from(disk.entries(range)).take(limit).toArray(),
    count: () => disk.size,
    clear: () => disk.close()
  })
}

type Join = (builder: StreamsBuilder, joiner: () => string) => KStream<string, string>
const joins: Record<string, Join> = {
  'two streams': (builder, joiner) =>
    builder.stream('many', text).join(builder.stream('one', text), joiner, windows, sides),
  'a stream with itself': (builder, joiner) => {
    const stream = builder.stream(['many', 'one'], text)
    return stream.join(stream, joiner, windows, sides)
  }
}

for (const [name, join] of Object.entries(joins))
  test(`a join of ${name} pauses between the partners of a record`, async () => {
    const builder = new StreamsBuilder()
    let count = 0
    join(builder, () => String(count++))
    const run = new TaskRun(builder.build({ topologyOptimization: 'all' }), { timeSlicer: everyPiece })
    run.task.start()
    for (let at = 0; at < 20; at++) run.add('many', 'k', 'v', at)
    await run.work()
    count = 0
    run.add('one', 'k', 'v', 20)
    run.task.process()
    assert.equal(count, 1)
    await run.work()
    assert.equal(count, name === 'two streams' ? 20 : 41)
  })

test('a join by foreign key pauses between the subscriptions of a record', async () => {
  const builder = new StreamsBuilder()
  builder.table('many', text).join(builder.table('one', text), (_, value) => value, String, text)
  const run = new TaskRun(builder.build(), { timeSlicer: everyPiece })
  const sentTo = (kind: string) => run.sent.filter(({ topic }) => topic.includes(kind) && topic.endsWith('-topic'))
  run.task.start()
  for (let at = 0; at < 20; at++) run.add('many', `k${at}`, 'foreign', at)
  await run.work()
  for (const { topic, key, value } of sentTo('REGISTRATION')) run.add(topic, key, value, 0)
  await run.work()
  run.add('one', 'foreign', 'v', 20)
  run.task.process()
  assert.equal(sentTo('RESPONSE').length, 1)
  await run.work()
  assert.equal(sentTo('RESPONSE').length, 20)
})

test('the first iteration of a store in memory does not sort all its keys', (t) => {
  const map = new MemoryStorage().open(keyValueStore('s'))
  const value = Buffer.from('v')
  for (let at = 40_000; at > 0; at--) map.set(String(100_000 + at), value)
  const { sort } = Array.prototype
  let longest = 0
  Array.prototype.sort = function (compare) {
    longest = Math.max(longest, this.length)
    return sort.call(this, compare)
  }
  t.after(() => Object.assign(Array.prototype, { sort }))
  const [first] = map.entries()
  assert.equal(first[0], '100001')
  assert.equal(longest < 20_000, true)
})

test('a queue on disk that one record empties keeps few of its deleted keys in memory', (t) => {
  const disk = new MemoryBytes()
  const queue = onDisk(disk)
  const key = (at: number): string => String(10_000 + at)
  for (let at = 0; at < 5000; at++) queue.set(key(at), Buffer.from('old'))
  queue.commit()
  const { mock } = t.mock.method(KeyTable.prototype, 'set')
  for (const [each] of queue.entries({ to: key(4998) })) queue.delete(each)
  const tables = new Set(mock.calls.map((call) => call.this as KeyTable<unknown>))
  mock.restore()
  assert.ok(tables.size > 0 && [...tables].every(({ size }) => size < 1000))
  queue.set(key(7), Buffer.from('new'))
  const left = [`${key(7)} new`, `${key(4998)} old`, `${key(4999)} old`]
  for (const map of [queue, disk]) {
    const listed = (reverse: boolean) => [...map.entries({ reverse })].map((entry) => entry.join(' '))
    assert.deepEqual(listed(false), left)
    assert.deepEqual(listed(true), left.toReversed())
    assert.equal(map.size, 3)
    assert.equal(map.get(key(8)), undefined)
    queue.commit()
  }
})

test('the buffer of suppress is on disk when stores are, and has a changelog', () => {
  const isPersistent = (logging: boolean, isInMemory: boolean): boolean => {
    const builder = new StreamsBuilder()
    builder.table('in', text).suppress({ untilTimeLimitMs: 1, name: 'held', logging })
    const store = builder.build().builder.stores.get('held-store')
    const built = store?.under({ hasHeaders: false, isInMemory, storeSupplier: () => assert.fail() })
    return built?.isPersistent === true && built.storeSupplier === undefined
  }
  assert.deepEqual(
    [isPersistent(true, false), isPersistent(false, false), isPersistent(true, true)],
    [true, false, false]
  )
})

/** A buffer on disk beside a plain list of its changes. */
class Buffers {
  readonly model = new Map<string, { time: number; value: string }>()
  readonly changelog = new Map<string, ChangelogRecord>()
  readonly disk = new MemoryBytes()
  readonly map = onDisk(this.disk)
  buffer = this.open(this.map)

  open(map: DiskBytes | MemoryBytes): SuppressBuffer<string, string> {
    const buffer = new SuppressBuffer<string, string>('s', text)
    buffer.init({
      serdes: {},
      changelogTopic: 'c',
      record: () => assert.fail(),
      open: () => map,
      log: (key, value, _, headers = []) => {
        if (value === null) this.changelog.delete(String(key))
        else this.changelog.set(String(key), { key, value, headers, timestamp: 0 })
      }
    })
    return buffer
  }

  put(time: number, key: string, value: string): void {
    const context = { topic: 'in', partition: 0, offset: 0, timestamp: time, headers: [] }
    this.buffer.put(time, key, { newValue: value, oldValue: null, isLatest: true }, context)
    this.model.set(key, { time: this.model.get(key)?.time ?? time, value })
  }

  release(upTo: number): void {
    const due = [...this.model].filter(([, { time }]) => time <= upTo)
    due.sort(([a, first], [b, second]) => first.time - second.time || (a < b ? -1 : 1))
    for (const [key] of due) this.model.delete(key)
    const taken: string[] = []
    Array.from(
      this.buffer.takeWhile(
        (time) => time <= upTo,
        (key, { newValue }) => taken.push(`${key}=${newValue}`)
      )
    )
    assert.deepEqual(
      taken,
      due.map(([key, { value }]) => `${key}=${value}`)
    )
    assert.equal(this.buffer.size, this.model.size)
  }

  commit(): void {
    Array.from(this.buffer.logChanges())
    this.map.commit()
    assert.deepEqual([...this.changelog.keys()].sort(), [...this.model.keys()].sort())
    const restored = this.open(new MemoryBytes())
    for (const record of this.changelog.values()) restored.restore(record)
    assert.equal(restored.bytes, this.buffer.bytes)
  }
}

test('the buffer of suppress releases what a plain list does, through late changes, commits and restarts', () => {
  const random = createPrng(1)
  const buffers = new Buffers()
  for (let now = 100; now < 2000; now++) {
    const key = `k${random.below(80)}`
    buffers.put(now - random.below(100), key, `v${now}`)
    if (random.below(40) === 0) buffers.release(now - random.pick([0, 30, 90]))
    assert.equal(buffers.buffer.prior(key) !== undefined, buffers.model.has(key))
    if (random.below(30) > 0) continue
    buffers.commit()
    if (random.below(2) === 0) buffers.buffer = buffers.open(buffers.map)
  }
})

test('one record releases a large buffer without a change for each entry, and its tombstones wait for the commit', () => {
  const buffers = new Buffers()
  for (let at = 0; at < 4300; at++) buffers.put(at, `k${at}`, 'v')
  buffers.commit()
  buffers.release(4290)
  assert.ok(buffers.map.unwrittenBytes < 1000)
  while (buffers.buffer.removeExpired()) {}
  buffers.put(5000, 'k4200', 'again')
  assert.equal(buffers.changelog.size, 4300)
  buffers.commit()
  while (buffers.buffer.removeExpired()) {}
  buffers.commit()
  assert.equal(buffers.disk.size, 2 * buffers.model.size + 1)
  buffers.release(5000)
})

test('an emptied buffer of suppress also removes the older changes that it releases later', () => {
  const buffers = new Buffers()
  for (const time of [900, 100]) {
    buffers.put(time, `k${time}`, 'v')
    buffers.release(time)
    buffers.commit()
    while (buffers.buffer.removeExpired()) {}
    buffers.commit()
    assert.equal(buffers.disk.size, 1)
  }
})

for (const kind of ['join', 'leftJoin'] as const)
  test(`a ${kind} by foreign key has the right rows and comes to rest when a value has other bytes each time`, async () => {
    let nonce = 0
    const value = {
      serialize: (plain: string) => Buffer.from(`${nonce++} ${plain}`),
      deserialize: (bytes: Buffer) => String(bytes).split(' ')[1]
    }
    const builder = new StreamsBuilder()
    let row: string | null = null
    builder
      .table('many', { ...text, value })
      [kind as 'join'](
        builder.table('one', text),
        (_, plain) => (plain === '-' ? null : plain),
        (a: string, b: string | null) => `${a}+${b}`,
        text
      )
      .toStream()
      .foreach((_, joined) => {
        row = joined
      })
    const run = new TaskRun(builder.build(), { timeSlicer: everyPiece })
    run.task.start()
    const rowAfter = async (topic: string, key: string, ...values: (string | null)[]) => {
      for (const each of values) run.add(topic, key, each, 0)
      await run.work()
      // The loop also visits the records that it causes.
      for (const sent of run.sent) {
        assert.ok(run.sent.length < 50)
        if (sent.topic.endsWith('-topic')) run.add(sent.topic, sent.key, sent.value, 0)
        await run.work()
      }
      run.sent.length = 0
      return row
    }
    const alone = (plain: string) => (kind === 'join' ? null : `${plain}+null`)
    assert.equal(await rowAfter('many', 'k', '0 a', '0 b'), alone('b'))
    assert.equal(await rowAfter('one', 'b', 'B'), 'b+B')
    assert.equal(await rowAfter('one', 'a', 'A'), 'b+B')
    assert.equal(await rowAfter('many', 'k', '0 a'), 'a+A')
    assert.equal(await rowAfter('many', 'k', '0 b', '0 -'), alone('-'))
    assert.equal(await rowAfter('many', 'k', '0 b'), 'b+B')
    assert.equal(await rowAfter('many', 'k', null), null)
  })
