// Counts the work of a Produce request up to its wait for the disk. That part is synchronous, so nothing else is counted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { promiseHooks } from 'node:v8'
import { ApiKey } from '@odradek/protocol'
import { Dispatcher } from '../../src/node/dispatcher.ts'
import { batchOf, createTopic, produce, startBroker } from '../support/test-broker.ts'

test('a request with one batch costs two promises, two clock reads, one deferred step and no timer', async (t) => {
  await using broker = await startBroker()
  const client = await broker.connect()
  await createTopic(client, 'orders')

  const { clock, timers } = broker.server.world
  const calls = {
    promises: t.mock.fn(),
    clockReads: t.mock.method(clock, 'monotonicMs'),
    deferred: t.mock.method(timers, 'defer'),
    timers: t.mock.method(timers, 'schedule')
  }
  const costs: Record<string, number>[] = []
  const { onFrame } = Dispatcher.prototype
  t.mock.method(Dispatcher.prototype, 'onFrame', function (this: unknown, ...given: Parameters<typeof onFrame>) {
    for (const { mock } of Object.values(calls)) mock.resetCalls()
    const stopCounting = promiseHooks.onInit(() => calls.promises())
    const result = onFrame.apply(this, given)
    stopCounting()
    const counts = Object.entries(calls).map(([name, { mock }]) => [name, mock.callCount()])
    if (given[0].readInt16BE(0) === ApiKey.PRODUCE) costs.push(Object.fromEntries(counts))
    return result
  })

  // Some requests also start the timer that all deadlines share.
  for (let count = 0; count < 5; count++) await produce(client, 'orders', batchOf('a'))
  const usual = costs.findLast((cost) => cost.timers === 0)
  assert.deepEqual(usual, { promises: 2, clockReads: 2, deferred: 1, timers: 0 })
})
