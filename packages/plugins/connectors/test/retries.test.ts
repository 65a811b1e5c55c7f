import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RetriableError } from '@odradek/connect'
import { Retries } from '../src/retries.ts'

test('after a success, the next outage gets all retries, the whole timeout and the shortest wait', async () => {
  let nowMs = 0
  const settings = { 'max.retries': '2', 'retry.backoff.ms': '100', 'errors.retry.timeout': '1000' }
  const retries = new Retries({ monotonicMs: () => nowMs }, settings)
  const fail = () => retries.attempt(() => Promise.reject(new RetriableError('away')))
  for (let outage = 0; outage < 2; outage++) {
    await retries.attempt(async () => {})
    nowMs += 5000
    await assert.rejects(fail(), { retryAfterMs: 100 })
    await assert.rejects(fail(), { retryAfterMs: 200 })
  }
  await assert.rejects(fail(), /max\.retries ends the retries after 2/)
})

test('a wait is at most a minute, unless the setting or the server asks for more, and other errors are not retried', async () => {
  const waits = (backoffMs: number, askedMs?: number) => {
    const retries = new Retries({ monotonicMs: () => 0 }, { 'retry.backoff.ms': String(backoffMs) })
    const error = new RetriableError('away', { retryAfterMs: askedMs })
    return [1, 2].map(() => (retries.afterFailure(error) as RetriableError).retryAfterMs)
  }
  assert.deepEqual(
    [waits(0), waits(40_000), waits(90_000, 1), waits(1, 1e9)].flat(),
    [1, 2, 40_000, 60_000, 90_000, 90_000, 3_600_000, 3_600_000]
  )
  const final = new Error('final')
  await assert.rejects(
    new Retries({ monotonicMs: () => 0 }, {}).attempt(() => Promise.reject(final)),
    final
  )
})
