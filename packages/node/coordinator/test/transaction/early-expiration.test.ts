import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { chooseEarlyExpirations, type IdleId } from '../../src/transaction/early-expiration.ts'
import { TransactionBench } from '../support/transaction-bench.ts'

function idle(transactionalId: string, updatedMs: number, producerEpoch = 1): IdleId {
  return { transactionalId, updatedMs, producerEpoch, state: 'CompleteCommit' }
}

async function commit(bench: TransactionBench, transactionalId: string) {
  const producer = await bench.expect(bench.init(transactionalId))
  await bench.expect(bench.add(producer, [0], { transactionalId }))
  await bench.expect(bench.end(producer, true, { transactionalId }))
  await bench.world.advance(30_000)
  return producer
}

test('a stopped job can repeat its last commit, whatever ids the other applications create', async () => {
  const floods = [
    { name: (index: number) => `running-${index % 2}-${index}`, commits: 1 },
    { name: (index: number) => `function${index}`, commits: 1 },
    { name: (index: number) => `function${index}`, commits: 2 }
  ]
  for (const { name, commits } of floods) {
    const bench = await TransactionBench.start({ stateBytesMax: () => 60_000 })
    for (let checkpoint = 1; checkpoint < 7; checkpoint++) await commit(bench, `stopped-0-${checkpoint}`)
    const producer = await commit(bench, 'stopped-0-7')
    for (let checkpoint = 8; checkpoint < 12; checkpoint++) await bench.expect(bench.init(`stopped-0-${checkpoint}`))

    for (let index = 0; index < 60 * commits; index++) await commit(bench, name(Math.floor(index / commits)))
    assert.equal(bench.state('stopped-0-1')?.errorCode, ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
    await bench.expect(bench.end(producer, true, { transactionalId: 'stopped-0-7' }))
  }
})

test('a series keeps its last three commits, because a checkpoint can include unconfirmed ones', () => {
  const series = [1, 2, 3, 4].map((checkpoint) => idle(`stopped-0-${checkpoint}`, checkpoint))
  const newer = Array.from({ length: 60 }, (_, index) => idle(`function${index}`, 10 + index))
  assert.deepEqual(chooseEarlyExpirations([...series, ...newer]), [series[0], newer[0]])
})

test('many series give up their earlier commits first, and do not displace a reused id', () => {
  const ids = [idle('nightly', 0, 9), idle('stopped-0-1', 1), idle('job-0-1', 2), idle('job-0-2', 3)]
  assert.deepEqual(chooseEarlyExpirations(ids), [ids[2]])
})

test('many series expire a full share at once, and do not displace a producer that has just become idle', () => {
  // Before transaction version 2, a producer keeps epoch 0 for all its transactions.
  const live = idle('billing', 1_000_000, 0)
  const threeEach = Array.from({ length: 960 }, (_, index) => idle(`job-${index % 320}-${index}`, index))
  const oneEach = Array.from({ length: 960 }, (_, index) => idle(`function-${index}-${index}`, index))

  for (const ids of [threeEach, oneEach]) {
    assert.deepEqual(chooseEarlyExpirations([live, ...ids]), ids.slice(0, 31))
  }
})

test('one-off ids that look like a series expire before reused ids that look like one', () => {
  const oneOffs = Array.from({ length: 340 }, (_, index) => idle(`job-${index}-${1_700_000_000 + index}`, 100 + index))
  for (const name of [(index: number) => `billing-1-${index}`, (index: number) => `billing-${index}-7`]) {
    const reused = Array.from({ length: 12 }, (_, index) => idle(name(index), index, 9))
    assert.deepEqual(chooseEarlyExpirations([...reused, ...oneOffs]), oneOffs.slice(0, 11))
  }
})

test('many series of reused ids do not displace a producer that has just become idle', () => {
  const ids = Array.from({ length: 960 }, (_, index) => idle(`job-${index % 320}-${index}`, index, 3))
  assert.deepEqual(chooseEarlyExpirations([idle('billing', 1_000_000, 0), ...ids]), ids.slice(0, 31))
})

test('a broker warns once an hour, however many of its partitions expire ids', async (t) => {
  const bench = new TransactionBench({ stateBytesMax: () => 60_000 }, 1, { partitions: 3 })
  await bench.elect()
  const log = t.mock.method(bench.world.logger, 'log')
  const warnings = () => log.mock.calls.filter((call) => call.arguments[2].includes('idle minutes')).length

  for (let index = 0; index < 190; index++) {
    await bench.answer(bench.init(`job-0-${index}`))
    await bench.world.advance(30_000)
    if (index === 110) assert.equal(warnings(), 1)
  }
  assert.equal(warnings(), 2)
})
