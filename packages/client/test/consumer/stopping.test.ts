// Consumers close cleanly within their timeout, and immediately without a broker. The tests run in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ClientConnection } from '@odradek/transport'
import type { ConsumerRecord } from '../../src/consumer/record.ts'
import type { RunOptions } from '../../src/consumer/run/run-options.ts'
import { settled } from '../support/fake-cluster.ts'
import { answerGroup, reading } from '../support/reading.ts'

type Reading = Awaited<ReturnType<typeof reading>>

/** A group member that reads five records; `took` measures the duration of a call. */
async function member(): Promise<Reading & { took(ending: Promise<unknown>): Promise<number> }> {
  const read = await reading(5)
  const { sim } = read.fake
  await sim.complete(read.consumer.unsubscribe())
  answerGroup(read.fake, {})
  const took = async (ending: Promise<unknown>): Promise<number> => {
    const beforeMs = sim.nowMs
    await sim.complete(ending)
    return sim.nowMs - beforeMs
  }
  return { ...read, took }
}

/** From now on the only broker refuses connections (gone) or does not answer (hung). */
function lose({ fake }: Reading, how: 'gone' | 'hung'): void {
  if (how === 'gone') fake.broker(1).node.kill()
  else fake.lie = () => 'silence'
}

const work = ({ client }: Reading['fake'], ms: number): Promise<void> =>
  new Promise((resolve) => client.world.timers.schedule(ms, resolve))

test('close during a run or a loop lets the current record finish, commits it, and ends the run or loop without an error', async () => {
  for (const kind of ['run', 'loop'] as const) {
    const { fake, consumer, committed, took } = await member()
    const { sim } = fake
    const handled: number[] = []
    const handle = async ({ offset }: ConsumerRecord): Promise<void> => {
      if (offset === 2) await work(fake, 500)
      handled.push(offset)
    }
    const loop = async (): Promise<void> => {
      for await (const record of consumer.stream('a')) await handle(record)
    }
    const ended = settled(kind === 'run' ? consumer.run('a', handle) : loop())
    while (handled.length < 2) await sim.advance(10)
    assert.ok((await took(consumer.close())) < 1_000)
    assert.deepEqual(await sim.complete(ended), { value: undefined })
    assert.deepEqual([handled, committed.at(-1)], [[0, 1, 2], 3], kind)
  }
})

test('a handler or a loop that closes its own consumer does not wait for itself', async () => {
  for (const kind of ['run', 'loop'] as const) {
    const { consumer, took } = await member()
    const loop = async (): Promise<void> => {
      for await (const _ of consumer.stream('a')) await consumer.close()
    }
    assert.ok((await took(kind === 'run' ? consumer.run('a', () => consumer.close()) : loop())) < 2_000, kind)
  }
})

test('close, unsubscribe and a run after its signal keep their timeout when the broker hangs, and end after a second when it is gone', async () => {
  const ends: Record<string, (each: Reading, timeoutMs?: number) => Promise<unknown>> = {
    close: ({ consumer }, timeoutMs) => consumer.close({ timeoutMs }),
    unsubscribe: ({ consumer }, timeoutMs) => consumer.unsubscribe({ timeoutMs })
  }
  for (const [name, end] of Object.entries(ends))
    for (const [how, timeoutMs, leastMs, mostMs] of [
      ['hung', 2_000, 1_900, 2_100],
      ['hung', undefined, 0, 9_100],
      ['gone', undefined, 0, 1_500]
    ] as const) {
      const each = await member()
      each.consumer.subscribe('a')
      while ((await each.fake.sim.complete(each.consumer.poll())).isEmpty);
      lose(each, how)
      const ms = await each.took(end(each, timeoutMs))
      assert.ok(ms >= leastMs && ms <= mostMs, `${name}, ${how}: ${ms} ms`)
    }
  for (const [how, endTimeoutMs, leastMs, mostMs] of [
    ['hung', 2_000, 1_900, 2_100],
    ['gone', undefined, 0, 1_500]
  ] as const) {
    const each = await member()
    const stop = new AbortController()
    let last = -1
    const run = settled(
      each.consumer.run(
        'a',
        ({ offset }) => {
          last = offset
        },
        { signal: stop.signal, endTimeoutMs }
      )
    )
    while (last < 4) await each.fake.sim.advance(10)
    lose(each, how)
    stop.abort()
    const ms = await each.took(run)
    assert.ok(ms >= leastMs && ms <= mostMs, `run, ${how}: ${ms} ms`)
    assert.deepEqual(await run, { value: undefined })
  }
})

test('a commit in a listener has the timeout of the close that calls it', async () => {
  const each = await member()
  const { consumer, fake, took } = each
  const commits: Promise<{ code?: string }>[] = []
  consumer.subscribe('a', {
    onRevoked: async () => {
      commits.push(settled(consumer.commitSync()))
      await commits[0]
    }
  })
  while ((await fake.sim.complete(consumer.poll())).isEmpty);
  lose(each, 'gone')
  assert.ok((await took(consumer.close())) < 1_500)
  assert.equal((await commits[0]).code, 'BROKER_NOT_AVAILABLE')
})

test('with concurrency by key, records before finished ones are finished too when the run ends, since they would come again otherwise', async () => {
  const { fake, consumer, committed } = await reading(4, {}, (offset) =>
    Buffer.from(offset % 2 === 0 ? 'slow' : 'quick')
  )
  const stop = new AbortController()
  const handled: number[] = []
  // Offset 0 takes its time and 2 waits for it, while 1 and 3 are done.
  const options: RunOptions = { signal: stop.signal, concurrency: { by: 'key', max: 2 } }
  const run = consumer.run(
    undefined,
    async ({ offset }) => {
      if (offset === 0) await work(fake, 300)
      handled.push(offset)
      if (offset === 3) stop.abort()
    },
    options
  )
  await fake.sim.complete(run)
  assert.deepEqual([handled, committed.at(-1)], [[1, 3, 0, 2], 4])
})

test('a close that its caller aborts logs one line, without a stack trace', async () => {
  const each = await member()
  const { fake, consumer } = each
  consumer.subscribe(['a'])
  while ((await fake.sim.complete(consumer.poll({ timeoutMs: 100 }))).isEmpty);
  lose(each, 'hung')
  const logged: [string, unknown][] = []
  fake.client.world.logger.log = (level, _, message, error) => void (level === 'WARN' && logged.push([message, error]))
  await each.took(consumer.close({ signal: AbortSignal.abort() }))
  await fake.sim.advance(10_000)
  assert.deepEqual(
    logged.map(([message, error]) => [message.split(',')[0], error]),
    [['The coordinator could not be notified that this member left', undefined]]
  )
})

test('a close that has timed out does not wait for a hung broker to end its connections', async (t) => {
  const read = await member()
  const { sim } = read.fake
  read.consumer.subscribe(['a'])
  while ((await sim.complete(read.consumer.poll())).isEmpty);
  lose(read, 'hung')
  const destroy = t.mock.method(ClientConnection.prototype, 'destroy')
  await read.took(read.consumer.close({ timeoutMs: 2000 }))
  assert.ok(destroy.mock.callCount() > 0)
})
