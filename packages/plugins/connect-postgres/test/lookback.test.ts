import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ConfigError } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import {
  type Checkpoint,
  type Floor,
  formatCheckpoint,
  Lookback,
  NO_SERIAL,
  parseCheckpoint,
  raiseFloor
} from '../src/polling/lookback.ts'

const at = (seconds: number, serial: number): Floor => ({ timeUs: BigInt(seconds * 1e6), serial: BigInt(serial) })

const STORED: Checkpoint = {
  next: '90',
  running: ['81', '82'],
  seen: ['83', '84'],
  seenFloor: at(800, 8),
  floor: at(700, 7),
  endUs: at(1000, 0).timeUs,
  delivered: []
}

/** Polls a table that ends at `end`, while the transactions with the given ids are open. */
async function poll(lookback: Lookback, end: Floor, openIds: string[] = [], running: string[] = []) {
  const responses = [[{ next: '100', running }], openIds.map((id) => ({ kind: 'running', id, name: id }))]
  const plan = await lookback.plan(partial({ objects: async () => responses.shift() }), end)
  return plan && { searched: plan.searched, ...lookback.advance(plan, [], undefined) }
}

test('a poll searches five minutes back, and to where a transaction began once that has ended', async () => {
  const lookback = new Lookback(at(1000, 10), undefined)
  const rows: [end: Floor, open: string[], searched: Floor, floor: Floor, seenFloor: Floor][] = [
    [at(1100, 11), [], at(1000, 10), at(1000, 11), at(1000, 11)],
    [at(2000, 20), ['a', 'b'], at(1000, 11), at(1000, 11), at(1000, 11)],
    [at(3000, 30), ['b', 'a', 'c'], at(1700, 20), at(1000, 11), at(1700, 20)],
    [at(4000, 40), ['a', 'b', 'c'], at(2700, 30), at(1000, 11), at(2700, 30)],
    [at(5000, 50), ['b', 'c'], at(1000, 11), at(1000, 11), at(1000, 11)],
    [at(6000, 60), ['c'], at(1000, 11), at(1700, 20), at(1700, 20)],
    [at(7000, 70), [], at(1700, 20), at(6700, 70), at(6700, 70)],
    [at(7000, 70), [], at(6700, 70), at(6700, 70), at(6700, 70)]
  ]
  for (const [i, [end, open, ...expected]] of rows.entries()) {
    const { searched, floor, seenFloor, endUs } = (await poll(lookback, end, open)) ?? assert.fail()
    assert.deepEqual([searched, floor, seenFloor, endUs], [...expected, end.timeUs], `poll ${i}`)
  }
})

test('each of many long transactions is searched from a floor that is not above its start', async () => {
  const lookback = new Lookback(at(700, 0), undefined)
  const ids = Array.from({ length: 102 }, (_, i) => String(i))
  for (const i of ids.keys()) await poll(lookback, at(1001 + i, i + 1), ids.slice(0, i + 1))

  const searchAfter = async (id: string) => {
    ids.splice(ids.indexOf(id), 1)
    return (await poll(lookback, at(2000, 200), ids))?.searched
  }
  assert.deepEqual(await searchAfter('98'), at(798, 98))
  // The transactions beyond the hundredth share its floor.
  for (const id of ['99', '101', '100']) assert.deepEqual(await searchAfter(id), at(799, 99), id)
})

test('a poll is postponed while its running transactions would not fit into an offset', async () => {
  const lookback = new Lookback(at(1000, 10), STORED)
  assert.equal(await poll(lookback, at(2000, 20), [], Array(10_001).fill('1')), undefined)
  assert.equal(lookback.checkpoint, STORED)
  assert.equal((await poll(lookback, at(2000, 20), [], Array(10_000).fill('1')))?.running.length, 10_000)
})

test('a restart continues its checkpoint, unless the position was moved beyond it', async () => {
  for (const [start, checkpoint, searched] of [
    [at(1000, 10), STORED, at(700, 7)],
    [at(600, 10), STORED, at(600, 7)],
    [at(1001, 10), undefined, at(1001, 10)]
  ] as const) {
    const lookback = new Lookback(start, STORED)
    assert.equal(lookback.checkpoint, checkpoint)
    assert.deepEqual((await poll(lookback, at(2000, 20)))?.searched, searched)
  }
})

test('a delivered row is remembered while its time or its serial is above the floor, even after a restart', async () => {
  const findDelivered = (lookback: Lookback) => ['a', 'b', 'c'].filter((row) => lookback.isDelivered(row))
  for (const [b, expected] of [
    [at(1700, 20), ['c']],
    [at(1701, 20), ['b', 'c']],
    [at(1700, 21), ['b', 'c']]
  ] as const) {
    const lookback = new Lookback(at(1000, 10), undefined)
    for (const [row, floor] of Object.entries({ a: at(1600, 19), b, c: at(1900, 22) })) lookback.remember(row, floor)
    const stored = parseCheckpoint(formatCheckpoint((await poll(lookback, at(2000, 20))) ?? assert.fail()))
    assert.deepEqual(findDelivered(lookback), expected)

    const restarted = new Lookback(at(2000, 22), stored)
    restarted.recall(stored, 22n)
    await poll(restarted, at(2299, 22))
    assert.deepEqual(findDelivered(restarted), expected)
    await poll(restarted, at(2300, 22))
    assert.deepEqual(findDelivered(restarted), [])
  }
})

test('a sweep raises its floor to five minutes before the position, and never lowers it', () => {
  assert.deepEqual(raiseFloor(at(700, 7), at(1001, 6)), at(701, 7))
  assert.deepEqual(raiseFloor(at(700, 7), at(999, 8)), at(700, 8))
})

test('a checkpoint survives its offset, and each missing or malformed entry is refused', () => {
  const coverage = { next: '70', running: ['61', '62'], seen: [], seenFloor: at(-5, 5) }
  const floor = { timeUs: -1n, serial: NO_SERIAL }
  const swept = { ...STORED, sweep: { ...coverage, floor, files: 'f1', relations: ['3', '4'], rewrites: ['55', '56'] } }
  for (const checkpoint of [STORED, { ...STORED, delivered: ['abcde-ghi_', '0123456789'] }, swept])
    assert.deepEqual(parseCheckpoint(formatCheckpoint(checkpoint)), checkpoint)

  const offset = formatCheckpoint(swept)
  for (const name of Object.keys(offset)) {
    for (const value of [null, 1, '1) OR (1', '1,'])
      assert.throws(() => parseCheckpoint({ ...offset, [name]: value }), ConfigError, `${name}=${value}`)
  }
})
