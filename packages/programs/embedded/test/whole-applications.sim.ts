// Runs alone, because it checks the global Date.
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { string, topic } from '@odradek/client'
import { StreamsBuilder } from '@odradek/streams'
import { simulateKafka } from '../src/simulate-kafka.ts'

const config = { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 }

test('Date shows the virtual time from the first line of a scenario, and its dates are ordinary', async () => {
  const earlier = new Date(5)
  const RealDate = Date
  await simulateKafka({ brokers: 1 }, async ({ skip, now }) => {
    class Stamp extends Date {}
    const read = () => [new Date(), Date.now(), new Stamp()].map(Number)
    assert.deepEqual(read(), [now(), now(), now()])
    await skip(40 * 86_400_000)
    assert.deepEqual(read(), [now(), now(), now()])
    assert.equal(Date(), new Date(now()).toString())

    assert.ok(earlier instanceof Date && new Date() instanceof RealDate && new Stamp() instanceof Stamp)
    assert.equal(earlier.constructor, Date)
    assert.deepEqual(new Date(5), earlier)
    assert.throws(() => Math.random())
  })
})

test('Date is real again after a failure, even through a reference that the scenario has kept', async () => {
  const before = { Date, now: Date.now, startMs: Date.now() }
  let Kept = Date
  let keptNow = Date.now
  await assert.rejects(
    simulateKafka({ brokers: 1 }, async ({ skip }) => {
      Kept = Date
      keptNow = Date.now
      await skip(50 * 365 * 86_400_000)
      throw new Error('planned')
    }),
    /planned/
  )
  assert.deepEqual([Date, Date.now, new Date().constructor], [before.Date, before.now, before.Date])
  assert.ok(Math.abs(new Kept().getTime() - before.startMs) < 600_000)
  assert.ok(Math.abs(keptNow() - before.startMs) < 600_000)
})

test('without replaceDate, a library that has saved Date recognizes dates, and Date.now() is virtual', async () => {
  const before = { Date, now: Date.now }
  await simulateKafka({ brokers: 1, replaceDate: false }, async ({ skip, now }) => {
    await skip(86_400_000)
    assert.equal(new Date(5).constructor, before.Date)
    assert.equal(Date, before.Date)
    assert.equal(Date.now(), now())
  })
  assert.equal(Date.now, before.now)
  await assert.rejects(
    simulateKafka({ replaceDate: 'no' as never }, async () => {}),
    { code: 'CONFIG_INVALID' }
  )
})

test('a Date that the test has faked keeps its time', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 1234 })
  await simulateKafka({ brokers: 1 }, async ({ sleep }) => {
    await sleep(10)
    assert.deepEqual(new Date(), new Date(1234))
  })
})

test('Streams dies with its process, and its successor restores the stores without a real disk', () => {
  const words = topic('words', { key: string(), value: string() })
  const stateDir = join(tmpdir(), `simulated-state-${process.pid}`)
  const options = { applicationId: 'count', stateDir, commitIntervalMs: 100, sessionTimeoutMs: 6000 }

  return simulateKafka({ brokers: 1, topics: [words], config }, async ({ kafka, spawn, streams, sleep }) => {
    const seen: string[] = []
    const topology = (name: string) => {
      const builder = new StreamsBuilder()
      const counts = builder.stream(words).groupByKey().count()
      counts.toStream().foreach((_, count) => void seen.push(`${name} ${count}`))
      return builder.build()
    }
    const producer = kafka().producer()
    const send = async () => {
      await producer.send(words, { key: 'tea', value: '' })
      await sleep(3000)
    }

    const first = spawn()
    await first.streams(topology('first'), options).start()
    await send()
    first.kill()
    await send()
    assert.deepEqual(seen, ['first 1'])

    await streams(topology('second'), options).start()
    await sleep(3000)
    assert.deepEqual(seen, ['first 1', 'second 2'])
    assert.equal(existsSync(stateDir), false)
  })
})
