import assert from 'node:assert/strict'
import { test } from 'node:test'
import { toHeaders } from '../../src/producer/prepared-record.ts'
import { withReader } from '../support/one-partition.ts'

const PAIRS: [string, string][] = [
  ['a', '1'],
  ['b', '2']
]

test('every iterable of pairs is stored as headers, also an iterator that several records share', () =>
  withReader({ count: 0 }, async ({ kafka, consumer }) => {
    const once = PAIRS.values()
    const forms = [new Map(PAIRS), new Headers(PAIRS), new URLSearchParams(PAIRS), new Set(PAIRS), PAIRS, once, once]
    await kafka.producer().sendBatch(
      'a',
      forms.map((headers) => ({ value: 'v', headers }))
    )

    const stored = (await consumer.poll(10_000)).toArray()
    assert.deepEqual(
      stored.map(({ headers }) => headers.map(({ key, value }) => [key, String(value)])),
      forms.map(() => PAIRS)
    )
  }))

test('an iterable keeps repeated names, and is refused if its items are not headers', () => {
  assert.equal(toHeaders(new URLSearchParams('a=1&a=2'))?.length, 2)
  assert.throws(() => toHeaders(new Set(['ab']) as never), { code: 'INVALID_CONFIG' })
})

test('settings in a Map are not ignored', () =>
  withReader({}, async ({ cluster, kafka }) => {
    assert.throws(() => kafka.producer(new Map([['acks', 'some']]) as never), { code: 'INVALID_CONFIG' })
    await cluster.admin.createPartitions(new Map([['a', 2]]) as never)
    assert.equal((await kafka.consumer().partitionsFor('a')).length, 2)
  }))

test('a list of values repeats its header', () => {
  const values = { a: ['1', '2'], none: [], b: '3' }
  for (const headers of [values, Object.entries(values)]) {
    assert.deepEqual(
      toHeaders(headers as never)?.map(({ key, value }) => `${key}=${value}`),
      ['a=1', 'a=2', 'b=3']
    )
  }
})
