import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SendIds } from '../src/api/send-ids.ts'

function createIds() {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs }
  const ids = new SendIds(clock, 20_000)
  const isProduced = async (caller: string, id: number) => {
    let hasRun = false
    await ids.run({ caller, topic: 'news', id: String(id), digest: '' }, async () => {
      hasRun = true
      return [{ stored: 'yes', partition: 0, offset: 0, timestamp: 0 }]
    })
    return hasRun
  }
  return { clock, isProduced }
}

test('an id is remembered for ten minutes', async () => {
  const { clock, isProduced } = createIds()
  await isProduced('ann', 0)
  clock.nowMs = 599_999
  assert.equal(await isProduced('ann', 0), false)
  clock.nowMs++
  assert.equal(await isProduced('ann', 0), true)
})

test('a busy caller evicts only its own ids, and many callers evict the oldest', async () => {
  const { isProduced } = createIds()
  await isProduced('bob', 0)
  for (let id = 0; id < 100; id++) await isProduced('ann', id)
  assert.deepEqual(
    [await isProduced('bob', 0), await isProduced('ann', 99), await isProduced('ann', 0)],
    [false, false, true]
  )

  for (let user = 0; user < 100; user++) await isProduced(`user ${user}`, 0)
  assert.deepEqual([await isProduced('user 99', 0), await isProduced('bob', 0)], [false, true])
})
