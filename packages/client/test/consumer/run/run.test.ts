// The behaviour of `run` with handlers that fail, in virtual time.
import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { test } from 'node:test'
import { backoff } from '../../../src/consumer/run/run.ts'
import type { RunOptions } from '../../../src/consumer/run/run-options.ts'
import { settled } from '../../support/fake-cluster.ts'
import { reading } from '../../support/reading.ts'

test('no record of a partition or key is handled after one that has failed permanently', async () => {
  const ways: RunOptions['concurrency'][] = [undefined, { by: 'partition', max: 4 }, { by: 'key', max: 4 }]
  for (const concurrency of ways) {
    const { fake, consumer, committed } = await reading(5)
    const logged: string[] = []
    fake.client.world.logger.log = (_, __, message) => void logged.push(message)
    const handled: number[] = []
    const run = consumer.run(
      undefined,
      ({ offset }) => {
        handled.push(offset)
        if (offset === 2) throw new Error('not now')
      },
      { concurrency }
    )
    assert.equal((await fake.sim.complete(settled(run))).message, 'not now')
    assert.deepEqual(handled, [0, 1, 2])
    assert.match(logged.join(), /The handler failed for a-0 at offset 2 \(try 1\): the run ends/)
    await fake.sim.complete(consumer.close())
    assert.equal(committed.at(-1), 2)
  }
})

test('each failure that does not end the run is logged and passed to onFailure, with the fate of the record', async () => {
  const { fake, consumer } = await reading(2)
  const { sim, client } = fake
  const logged: string[] = []
  client.world.logger.log = (_, __, message) => void logged.push(message)
  const told: unknown[] = []
  const stop = new AbortController()
  const run = settled(
    consumer.run(
      undefined,
      ({ offset }, { attempt }) => {
        if (offset === 1) stop.abort()
        else if (attempt < 3) throw new Error('not now')
      },
      {
        signal: stop.signal,
        retry: backoff(2),
        onFailure: (error, { offset }, failure) => told.push([(error as Error).message, offset, failure])
      }
    )
  )
  assert.equal((await sim.complete(run)).error, undefined)
  assert.deepEqual(
    told,
    [1, 2].map((attempt) => ['not now', 0, { attempt, next: 'retry' }])
  )
  assert.match(logged[0], /^The handler failed for a-0 at offset 0 \(try 1\): it is retried/)
  await sim.complete(consumer.close())
})

test('quick handlers get their records from few polls', async (t) => {
  let pollCount = 0
  const onRecords = (): void => void pollCount++
  subscribe('odradek:consumer:records', onRecords)
  t.after(() => unsubscribe('odradek:consumer:records', onRecords))
  const { fake, consumer, committed } = await reading(1000, { maxPollRecords: 100 })
  const stop = new AbortController()
  await fake.sim.complete(
    consumer.run(undefined, ({ offset }) => offset === 999 && stop.abort(), { signal: stop.signal })
  )
  await fake.sim.complete(consumer.close())
  assert.equal(committed.at(-1), 1000)
  assert.ok(pollCount >= 10 && pollCount <= 20, `${pollCount} polls`)
})

test('each try reports its own error, and the last one ends the run', async () => {
  const { fake, consumer } = await reading(1)
  const told: string[] = []
  const run = consumer.run(undefined, (_, { attempt }) => Promise.reject(new Error(`try ${attempt}`)), {
    retry: backoff(2),
    onFailure: (error) => told.push((error as Error).message)
  })
  assert.equal((await fake.sim.complete(settled(run))).message, 'try 3')
  assert.deepEqual(told, ['try 1', 'try 2'])
  await fake.sim.complete(consumer.close())
})
