import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { testSeeds } from '@odradek/testkit'
import { LatestRecords } from '../src/keys/latest-records.ts'

const LONG = 'x'.repeat(300)

test('paging through a small memory yields the latest value of every key, in any order of arrival', () => {
  for (const seed of testSeeds(40)) {
    const random = createPrng(seed)
    const isVersioned = seed % 2 === 0
    const log = Array.from({ length: 300 }, (_, offset) => ({
      key: `${random.below(4) === 0 ? LONG : ''}${random.below(30)}`,
      partition: random.below(2),
      offset,
      timestamp: random.below(20),
      rawValue: random.below(3) === 0 ? null : Buffer.from(`v${offset}`),
      header: () => undefined
    }))
    const model = new Map<string, (typeof log)[number]>()
    for (const one of isVersioned ? log.toSorted((a, b) => a.timestamp - b.timestamp) : log) {
      model.set(`${one.key}/${one.partition}`, one)
    }

    const listed: string[] = []
    for (let after: string | undefined = ''; after !== undefined;) {
      const latest: LatestRecords = new LatestRecords({ after, isVersioned, keysMax: 8 })
      for (const one of random.shuffle([...log])) latest.add(Buffer.from(one.key), one)
      assert.ok(latest.list().length <= 8)
      listed.push(
        ...latest
          .list()
          .map(({ rawKey, partition, rawValue, newer }) => `${rawKey}/${partition}=${rawValue} ${newer?.offset}`)
      )
      after = latest.ceiling
    }
    const expected = [...model].flatMap(([id, { key, partition, timestamp, rawValue }]) => {
      const other = model.get(`${key}/${1 - partition}`)
      const isNewer = other !== undefined && (other.timestamp - timestamp || other.partition - partition) > 0
      return rawValue === null ? [] : `${id}=${rawValue} ${isNewer ? other.offset : undefined}`
    })
    assert.deepEqual(listed.sort(), expected.sort(), `seed ${seed}`)
  }
})

test('large values are limited by their bytes', () => {
  const latest = new LatestRecords({ after: '', isVersioned: false })
  const record = { partition: 0, timestamp: 0, rawValue: Buffer.alloc(2 ** 20), header: () => undefined }
  for (let offset = 0; offset < 30; offset++) latest.add(Buffer.of(30 - offset), { ...record, offset })
  assert.ok(latest.list().length < 8)
  assert.equal(latest.list()[0].offset, 29)
})
