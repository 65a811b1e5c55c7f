// Each kind of store, when it is restored from its changelog, also without the tombstones that compaction removes,
// after it was emptied.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { string } from '@odradek/client'
import { Windowed } from '../../src/dsl/windows.ts'
import { StreamRecord } from '../../src/processor/record.ts'
import { keyValueStore } from '../../src/state/create-store.ts'
import { CustomStorage } from '../../src/state/custom-storage.ts'
import { KeyValueStore } from '../../src/state/key-value-store.ts'
import { OuterJoinStore } from '../../src/state/outer-join-store.ts'
import { SessionStore } from '../../src/state/session-store.ts'
import type { ChangelogRecord, StateStore } from '../../src/state/state-store.ts'
import { SuppressBuffer } from '../../src/state/suppress-buffer.ts'
import { MemoryStorage } from '../../src/state/task-storage.ts'
import { TimeOrderedBuffer } from '../../src/state/time-ordered-buffer.ts'
import { VersionedKeyValueStore } from '../../src/state/versioned-store.ts'
import { WindowStore } from '../../src/state/window-store.ts'
import { MapStore } from '../map-store.ts'

const text = { key: string(), value: string() }
const RECORD = { topic: 'in', partition: 0, offset: 0, timestamp: 0, headers: [] }
const WINDOWS = { sizeMs: 1, retentionMs: 100 }
const LATER = 1_000_000

function open<S extends StateStore>(store: S, { isInMemory = false, inputTime = Infinity } = {}) {
  const changelog: ChangelogRecord[] = []
  const bytes = new MapStore()
  const storage = new CustomStorage('0_0', new MemoryStorage())
  const builder = keyValueStore('s', { storeSupplier: isInMemory ? undefined : () => bytes })
  store.init({
    serdes: text,
    changelogTopic: 'changelog',
    cache: undefined,
    record: () => RECORD,
    inputTime: () => inputTime,
    open: (part) => storage.open(builder, part, true),
    log: (key, value, timestamp, headers = []) =>
      void changelog.push({ key, value, timestamp: timestamp ?? 0, headers })
  })
  const countStored = (): number => {
    storage.commit(new Map())
    return bytes.entries.size
  }
  return { store, changelog, storage, countStored }
}

interface Kind<S> {
  create(): S
  /** A null value removes entries. */
  write(store: S, change: { key: string; value: string | null; time: number }): unknown
  read(store: S): Iterable<unknown>
  /** Its entries expire by their time. */
  readonly expires?: boolean
}

function testKind<S extends StateStore>(name: string, { create, write, read, expires }: Kind<S>): void {
  for (const isInMemory of [false, true])
    test(`${name} ${isInMemory ? 'in memory' : 'on disk'} is restored from any form of its changelog, after it had later entries`, () => {
      const random = createPrng(2)
      const original = open(create(), { isInMemory })
      for (let step = 0; step < 40; step++) {
        write(original.store, {
          key: 'abcd'[random.below(4)],
          value: step % 3 === 1 ? null : `v${step}`,
          time: (step >> 3) + random.below(2)
        })
        if (step % 10 === 0) original.countStored()
      }
      const expected = { changelog: [...original.changelog], entries: [...read(original.store)] }
      const compacted = expected.changelog.filter(
        ({ key, value }, at, all) => value !== null || !all.slice(at + 1).some((later) => later.key.equals(key))
      )
      assert.ok(expected.entries.length > 0)
      for (const changelog of name.includes('versioned') ? [expected.changelog] : [expected.changelog, compacted]) {
        const { store, storage, countStored } = open(create(), { isInMemory })
        for (const time of [1, LATER, LATER + 500]) write(store, { key: `old${time}`, value: 'old', time })
        countStored()
        storage.clear('s')
        store.onCleared?.()
        for (const record of changelog) store.restore(record)
        assert.deepEqual([...read(store)], expected.entries)
      }
    })

  if (expires)
    test(`${name} keeps the entries that uncommitted records have expired, until those come again`, () => {
      const original = open(create())
      for (const time of [LATER, 1]) write(original.store, { key: 'a', value: 'v', time })
      const { store } = open(create(), { inputTime: 1 })
      store.restore(original.changelog[0])
      write(store, { key: 'b', value: 'v', time: 1 })
      assert.equal([...read(original.store)].length, 1)
      assert.equal([...read(store)].length, 2)
    })
}

for (const isByTime of [false, true]) {
  testKind(`a window store by ${isByTime ? 'time' : 'key'}`, {
    create: () => new WindowStore<string, string>('s', text, { ...WINDOWS, isByTime }),
    write: (store, { key, value, time }) => store.put(key, value, time),
    read: (store) => store.all(),
    expires: true
  })
  testKind(`a session store by ${isByTime ? 'time' : 'key'}`, {
    create: () => new SessionStore<string, string>('s', text, { ...WINDOWS, isByTime }),
    write: (store, { key, value, time }) => store.put(new Windowed(key, { start: 0, end: time }), value),
    read: (store) => (isByTime ? store.endingWithin(0, 2 * LATER) : store.all()),
    expires: true
  })
}

testKind('a versioned store', {
  create: () => new VersionedKeyValueStore<string, string>('s', text, 100),
  write: (store, { key, value, time }) => store.put(key, value, time),
  read: (store) => store.all(),
  expires: true
})

testKind('a store of unmatched records', {
  create: () => new OuterJoinStore<string, string, string>('s', { key: text.key, left: text.value, right: text.value }),
  write: (store, { key, value, time }) =>
    value === null ? store.delete(key, time, 'left') : store.add({ key, timestamp: time, side: 'left', value }),
  read: (store) => store.all()
})

testKind('the buffer of a join', {
  create: () => new TimeOrderedBuffer<string, string>('s', text),
  write: (store, { key, value, time }) =>
    value === null
      ? [...store.takeUntil(time - 2, () => {})]
      : store.put(time, new StreamRecord(key, value, time), RECORD),
  read: (store) => store.takeUntil(Infinity, (...taken) => taken)
})

testKind('the buffer of suppress', {
  create: () => new SuppressBuffer<string, string>('s', text),
  write(store, { key, value, time }) {
    if (value === null)
      Array.from(
        store.takeWhile(
          (due) => due < time,
          () => {}
        )
      )
    else store.put(time, key, { newValue: value, oldValue: null, isLatest: true }, RECORD)
    return [...store.logChanges()]
  },
  read: (store) => [
    store.size,
    ...store.takeWhile(
      () => true,
      (key, { newValue }) => `${key}=${newValue}`
    )
  ]
})

test('a store with a limit evicts the key that was used first, also among restored ones', () => {
  const { store, changelog, countStored } = open(new KeyValueStore<string, string>('s', { entriesMax: 2 }))
  store.put('first', 'v')
  countStored()
  changelog.length = 0
  for (const key of 'abc') store.restore({ ...RECORD, key: Buffer.from(key), value: Buffer.from('v') })
  for (const key of 'bx') store.get(key)
  store.put('d', 'v')
  assert.equal([...store.all()].join(), 'b,v,d,v')
  assert.deepEqual(
    changelog.map(({ key, value }) => `${key}=${value}`),
    ['c=null', 'd=v']
  )
})

test('deleted, expired and released entries leave the storage without a read', () => {
  const windows = open(new WindowStore<string, string>('s', text, { ...WINDOWS, isByTime: true }))
  const sessions = open(new SessionStore<string, string>('s', text, { ...WINDOWS, isByTime: true }))
  const buffer = open(new SuppressBuffer<string, string>('s', text))
  for (const [time, value] of [
    [1, 'v'],
    [LATER, 'v'],
    [LATER, null]
  ] as const) {
    windows.store.put('k', value, time)
    sessions.store.put(new Windowed('k', { start: 0, end: time }), value)
    Array.from(
      buffer.store.takeWhile(
        () => true,
        () => {}
      )
    )
    buffer.store.put(time, `${time}${value}`, { newValue: value, oldValue: null, isLatest: true }, RECORD)
    for (const each of [windows, sessions, buffer]) each.countStored()
  }
  // The buffer has its totals, and one change with its index.
  assert.deepEqual(
    [windows, sessions, buffer].map(({ countStored }) => countStored()),
    [0, 0, 3]
  )
})

test('changelogs in other formats are refused', () => {
  const record = { ...RECORD, key: Buffer.alloc(10), value: Buffer.alloc(5) }
  assert.throws(() => open(new SuppressBuffer('s', text)).store.restore(record), /old format 0/)
  const { store } = open(new OuterJoinStore('s', { key: text.key, left: text.value, right: text.value }))
  store.restore(record)
  assert.throws(() => [...store.all()], /begins with 0/)
})
