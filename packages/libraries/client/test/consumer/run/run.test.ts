// The behaviour of `run` with handlers that fail, in virtual time.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { getEventListeners } from 'node:events'
import { test } from 'node:test'
import { RetryLater } from '../../../src/failures/retry-later.ts'
import { backoff, type ConsumerRecord } from '../../../src/index.ts'
import { withReader } from '../../support/one-partition.ts'

for (const concurrency of [undefined, { by: 'partition', max: 4 }, { by: 'key', max: 4 }] as const) {
  test(`no record is handled after one that has failed permanently, with concurrency by ${concurrency?.by}`, () =>
    withReader({}, async ({ consumer, committed, machine }) => {
      const handled: number[] = []
      const handle = ({ offset }: ConsumerRecord) => {
        handled.push(offset)
        if (offset === 2) throw new Error('not now')
      }

      await assert.rejects(consumer.run(undefined, handle, { concurrency }), { message: 'not now' })
      assert.deepEqual(handled, [0, 1, 2])
      assert.match(
        [...machine.warnings, ...machine.errors].join(),
        /The handler failed for a-0 at offset 2 \(try 1\): the run ends/
      )

      await consumer.close()
      assert.equal(await committed(), 2)
    }))
}

test('each failure that does not end the run is logged and passed to onFailure, with the fate of the record', () =>
  withReader({ count: 2 }, async ({ consumer, machine }) => {
    const failures: object[] = []
    const stop = new AbortController()

    await consumer.run(
      undefined,
      ({ offset }, { attempt }) => {
        if (offset === 1) stop.abort()
        else if (attempt < 3) throw new Error('not now')
      },
      {
        signal: stop.signal,
        retry: backoff(2),
        onFailure: (error, { offset }, failure) => failures.push({ error: String(error), offset, ...failure })
      }
    )
    assert.deepEqual(
      failures,
      [1, 2].map((attempt) => ({ error: 'Error: not now', offset: 0, attempt, next: 'retry' }))
    )
    assert.match(machine.warnings[0], /^The handler failed for a-0 at offset 0 \(try 1\): it is retried/)
  }))

test('quick handlers get their records from few polls', (t) =>
  withReader({ count: 1000, consumer: { maxPollRecords: 100 } }, async ({ consumer, committed }) => {
    let pollCount = 0
    const onRecords = (): void => void pollCount++
    subscribe('odradek:consumer:records', onRecords)
    t.after(() => unsubscribe('odradek:consumer:records', onRecords))
    const stop = new AbortController()

    await consumer.run(undefined, ({ offset }) => offset === 999 && stop.abort(), { signal: stop.signal })
    await consumer.close()
    assert.equal(await committed(), 1000)
    assert.ok(pollCount >= 10 && pollCount <= 20, `${pollCount} polls`)
  }))

test('each try reports its own error, and the last one ends the run', () =>
  withReader({ count: 1 }, async ({ consumer }) => {
    const reported: string[] = []
    const run = consumer.run(undefined, (_, { attempt }) => Promise.reject(new Error(`try ${attempt}`)), {
      retry: backoff(2),
      onFailure: (error) => reported.push(String(error))
    })

    await assert.rejects(run, { message: 'try 3' })
    assert.deepEqual(reported, ['Error: try 1', 'Error: try 2'])
  }))

for (const leavesListeners of [true, false]) {
  test(`handlers that ${leavesListeners ? 'leave listeners get new signals' : 'add no listener share a signal'}, and each signal aborts when the run stops`, () =>
    withReader({ count: 2000 }, async ({ consumer }) => {
      const stop = new AbortController()
      const signals = new Set<AbortSignal>()
      let listenersMax = 0
      let abortCount = 0

      await consumer.run(
        undefined,
        ({ offset }, { signal }) => {
          signals.add(signal)
          if (leavesListeners) signal.addEventListener('abort', () => abortCount++, { once: true })
          listenersMax = Math.max(listenersMax, getEventListeners(signal, 'abort').length)
          if (offset === 1999) stop.abort('planned')
        },
        { signal: stop.signal }
      )
      assert.ok(listenersMax <= 512, `${listenersMax} listeners`)
      assert.equal(abortCount, leavesListeners ? 2000 : 0)
      assert.equal(signals.size > 1, leavesListeners)
      assert.ok(signals.values().every(({ reason }) => reason === 'planned'))
    }))
}

test('backoff() refuses a bare duration and a negative delay, and accepts 0', () => {
  for (const options of [500, Temporal.Duration.from('PT1S'), { initialMs: -1 }, { maxMs: -1 }])
    assert.throws(() => backoff(1, options as never), { code: 'INVALID_CONFIG' })
  assert.equal(backoff(1, { initialMs: 0, maxMs: 0 }).delayMs(2), 0)
})

test('RetryLater takes a Temporal.Duration, and only a boolean as pauseGroup', () => {
  const { afterMs, pauseQueue, pauseGroup } = new RetryLater({
    afterMs: Temporal.Duration.from('PT2S'),
    pauseGroup: true
  })
  assert.deepEqual([afterMs, pauseQueue, pauseGroup], [2000, false, true])
  assert.throws(() => new RetryLater({ afterMs: 1, pauseGroup: 'false' as never }), { code: 'INVALID_CONFIG' })
})
