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
