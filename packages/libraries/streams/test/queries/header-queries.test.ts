// The queries that return records with their headers (KIP-1356), on every kind of store.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  MockProcessorContext,
  type ReadOnlyRecord,
  Serdes,
  type StoreQuery,
  Stores,
  TimestampedKeyWithHeadersQuery,
  TimestampedRangeWithHeadersQuery,
  TimestampedWindowKeyWithHeadersQuery,
  TimestampedWindowRangeWithHeadersQuery,
  Windowed
} from '../../src/index.ts'
import { NO_RESULT } from '../../src/queries/queries.ts'

const serdes = [Serdes.String(), Serdes.String()] as const

const headersFor = (value: string) => [
  { key: 'trace', value: Buffer.from(value) },
  { key: 'trace', value: null }
]
const stored = (value: string, timestamp: number) => ({ value, timestamp, headers: headersFor(value) })
const windowed = (key: string, start: number, end: number) => new Windowed(key, { start, end })

function createStores() {
  const context = new MockProcessorContext()
  const ofValues = (name: string) => Stores.inMemoryKeyValueStore(name)
  const ofWindows = (name: string) => Stores.inMemoryWindowStore(name, 1000, 10, false)
  const ofSessions = (name: string) => Stores.inMemorySessionStore(name, 1000)
  const stores = {
    values: context.addStateStore(Stores.timestampedKeyValueStoreWithHeadersBuilder(ofValues('a'), ...serdes)),
    windows: context.addStateStore(Stores.timestampedWindowStoreWithHeadersBuilder(ofWindows('b'), ...serdes)),
    sessions: context.addStateStore(Stores.sessionStoreWithHeadersBuilder(ofSessions('c'), ...serdes)),
    plainValues: context.addStateStore(Stores.timestampedKeyValueStoreBuilder(ofValues('d'), ...serdes)),
    plainWindows: context.addStateStore(Stores.timestampedWindowStoreBuilder(ofWindows('e'), ...serdes)),
    plainSessions: context.addStateStore(Stores.sessionStoreBuilder(ofSessions('f'), ...serdes))
  }

  for (const [index, key] of ['a', 'b', 'c'].entries()) {
    stores.values.put(key, stored(key.toUpperCase(), index + 1))
    for (const start of [0, 10, 20, 30]) {
      const value = `${key}${start}`
      stores.windows.put(key, stored(value, start + 3), start)
      stores.sessions.put(windowed(key, start, start + 4), { aggregation: value, headers: headersFor(value) })
    }
  }
  return stores
}

const stores = createStores()
const [a, b, c] = ['a', 'b', 'c'].map((key, index) => ({ key, ...stored(key.toUpperCase(), index + 1) }))
const ofWindow = (key: string, start: number) => ({
  key: windowed(key, start, start + 10),
  ...stored(`${key}${start}`, start + 3)
})
const ofSession = (start: number) => ({ key: windowed('b', start, start + 4), ...stored(`b${start}`, start + 4) })

const [KeyQuery, RangeQuery] = [TimestampedKeyWithHeadersQuery, TimestampedRangeWithHeadersQuery]
const descending = RangeQuery.withNoBounds().withDescendingKeys()

type Expected = ReadOnlyRecord<unknown, string> | ReadOnlyRecord<unknown, string>[] | undefined
const CASES: Record<string, [StoreQuery<unknown>, keyof typeof stores, Expected]> = {
  'a key': [KeyQuery.withKey('b'), 'values', b],
  'a key without the cache': [KeyQuery.withKey('b').skipCache(), 'values', b],
  'a missing key': [KeyQuery.withKey('d'), 'values', undefined],
  'a range': [RangeQuery.withRange('b', 'b'), 'values', [b]],
  'a lower bound': [RangeQuery.withLowerBound('b'), 'values', [b, c]],
  'an upper bound': [RangeQuery.withUpperBound('b'), 'values', [a, b]],
  'descending keys': [descending, 'values', [c, b, a]],
  'ascending keys': [descending.withAscendingKeys(), 'values', [a, b, c]],
  'the windows of a key': [
    TimestampedWindowKeyWithHeadersQuery.withKeyAndWindowStartRange('b', 10, 20),
    'windows',
    [ofWindow('b', 10), ofWindow('b', 20)]
  ],
  'the windows of all keys': [
    TimestampedWindowRangeWithHeadersQuery.withWindowStartRange(1, 10),
    'windows',
    ['a', 'b', 'c'].map((key) => ofWindow(key, 10))
  ],
  'the sessions of a key': [
    TimestampedWindowRangeWithHeadersQuery.withKey('b'),
    'sessions',
    [0, 10, 20, 30].map(ofSession)
  ]
}

for (const [title, [query, supported, expected]] of Object.entries(CASES)) {
  test(`a query for ${title} returns records with headers, and only its kind of store supports it`, () => {
    const result = query.run(stores[supported])
    assert.deepEqual(Array.isArray(expected) ? [...(result as Iterable<unknown>)] : result, expected)

    const supporting = Object.entries(stores).filter(([, store]) => query.run(store) !== NO_RESULT)
    assert.deepEqual(
      supporting.map(([name]) => name),
      [supported]
    )
  })
}
