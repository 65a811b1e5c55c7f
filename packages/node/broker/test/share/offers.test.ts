import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ActiveWorkers, extendOffer } from '../../src/share/offers.ts'

for (const [title, renewedAtMs, nowMs, isWithheld] of [
  ['waits for a worker that renews its locks', 599_000, 600_000, true],
  ['does not wait for a worker that has gone silent', 60_000, 90_000, false],
  ['does not wait indefinitely for a handler that hangs', 899_000, 900_000, false]
] as const) {
  test(`a last attempt ${title}`, () => {
    const workers = new ActiveWorkers()
    workers.onFetch('busy', 0)
    workers.onLockRequest('busy', renewedAtMs)

    const offer = extendOffer(undefined, { memberId: 'broken', attempts: 4, isLastAttempt: true }, 0)
    assert.equal(workers.isWithheld(offer, 'broken', nowMs), isWithheld)
  })
}
