import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Delivery } from '../../../src/share/worker/delivery.ts'
import type { WorkerRules } from '../../../src/share/worker/group-rules.ts'
import type { IsolationTurns } from '../../../src/share/worker/isolation-turns.ts'
import { Scheduler } from '../../../src/share/worker/scheduler.ts'

const CONCURRENCY = 10
const JOBS = 500

/** Each job blocks the event loop for 1 ms, and the worker yields after `jobsPerTurn` jobs. */
function measurePrefetch(jobsPerTurn: number): number {
  const scheduler: Scheduler = new Scheduler({
    concurrency: CONCURRENCY,
    prefetchMax: JOBS,
    turns: { mustWait: () => false } as unknown as IsolationTurns,
    rules: () => ({ crashesToIsolate: 2, lastRun: 5 }) as WorkerRules,
    isExchanging: () => false,
    isFull: () => false,
    mustYield: () => scheduler.busyHandlers >= jobsPerTurn,
    evict: () => assert.fail()
  })
  for (let count = 0; count < JOBS; count++) scheduler.add({ job: { state: 'ready', crashes: 0 } } as Delivery)

  const take = () => scheduler.take(0, () => true)
  for (let count = 0; count < JOBS; count += jobsPerTurn) {
    const started: Delivery[] = []
    for (let next = take(); next !== undefined; next = take()) started.push(next)
    for (const [index, delivery] of started.entries()) {
      scheduler.onEnd({ ...delivery, job: { state: 'gone' } } as Delivery, started.length - index)
    }
  }
  return scheduler.room(0) - CONCURRENCY
}

test('a worker with blocking handlers prefetches about 20 ms of work, however often it yields', () => {
  assert.deepEqual([1, 2, 5].map(measurePrefetch), [20, 20, 20])
})
