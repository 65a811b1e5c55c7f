import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createPrng } from '@odradek/base'
import type { ValidatedRecords } from '@odradek/protocol'
import { RecordsLoan } from '../../src/index.ts'
import { append, batchOf, createLog, memoryWorld, NOW, openManager, settle, values } from '../support.ts'

/**
 * A log that bypasses the tail cache after 1 KiB without a reader. The owner of a loan overwrites its memory as soon as
 * it may.
 */
async function setUp(t: TestContext) {
  const time = { ms: 0 }
  const world = { ...memoryWorld(), clock: { now: () => NOW, monotonicMs: () => time.ms } }
  const manager = await openManager(world, { limits: { tailCacheBytes: 64 * 1024 } })
  t.after(() => manager.shutdown({ clean: false }))
  const log = await createLog(manager)
  const counts = { borrowed: 0, ended: 0 }
  const lend = (value: string): boolean => {
    const records = Buffer.from(batchOf([value]))
    const loan = new RecordsLoan(() => {
      records.fill(0)
      counts.ended++
    })
    assert.equal(log.append(records, { origin: 'client', leaderEpoch: 0, now: NOW, loan }).errorCode, 0)
    const isBorrowed = !loan.release()
    if (isBorrowed) counts.borrowed++
    return isBorrowed
  }
  return { log, time, lend, counts }
}

const large = 'x'.repeat(2000)

test('a log borrows records only after much was appended and a time has passed without a reader', async (t) => {
  const { log, time, lend } = await setUp(t)
  assert.equal(lend('a'), false)
  assert.equal(lend(large), false)
  assert.equal(lend('b'), true)
  await settle(log)
  assert.deepEqual(await values(log), ['a', large, 'b'])
  assert.equal(lend(large), false)
  assert.equal(lend('c'), false)
  time.ms += 5_000
  await log.writer.between(async () => assert.equal(lend('for a move'), false))
  assert.equal(lend('d'), true)
})

test('rewritten records without a reader bypass the cache too', async (t) => {
  const { log, lend } = await setUp(t)
  lend(large)
  const loan = new RecordsLoan(() => {})
  const rewrite = (checked: ValidatedRecords) => ({ ...checked, records: Buffer.from(checked.records) })
  log.append(batchOf([large]), { origin: 'client', leaderEpoch: 0, now: NOW, loan, rewrite })
  assert.equal(log.tail.firstOffset, Infinity)
  await settle(log)
  assert.deepEqual(await values(log), [large, large])
})

test('readers get every record, whichever were borrowed, and every loan ends once', async (t) => {
  const { log, time, lend, counts } = await setUp(t)
  const random = createPrng(3)
  const expected: string[] = []
  let loans = 0
  for (let step = 0; step < 600; step++) {
    const value = `${step}`.padEnd(random.below(900), '.')
    const kind = random.below(12)
    if (kind === 0) time.ms += 5_000
    else if (kind === 1) await settle(log)
    else if (kind === 2) {
      await settle(log)
      const from = Math.max(0, expected.length - random.below(30))
      assert.deepEqual(await values(log, { from }), expected.slice(from), `step ${step}`)
    } else {
      expected.push(value)
      if (kind === 3) append(log, batchOf([value]))
      else {
        lend(value)
        loans++
      }
    }
  }
  await settle(log)
  assert.deepEqual(await values(log), expected)
  assert.equal(counts.ended, loans)
  assert.ok(counts.borrowed > 50 && counts.borrowed < loans - 50, `${counts.borrowed} of ${loans}`)
})
