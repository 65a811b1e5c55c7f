// Features around the reading of a consumer: interceptors, pipelines, handlers that hang, signals; in virtual time.
import assert from 'node:assert/strict'
import { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { test } from 'node:test'
import { createSimulation } from '@odradek/world/sim'
import type { ConsumerInterceptor } from '../../src/consumer/interceptors.ts'
import { PollWait } from '../../src/consumer/poll-wait.ts'
import type { ConsumerRecord } from '../../src/consumer/record.ts'
import { pollRecords, topicPartition, withReader } from '../support/one-partition.ts'
import { settled } from '../support/settled.ts'

const MEMBER = { isAssigned: false }

test('interceptors see returned and committed records, and may drop records', () => {
  const seen: string[] = []
  const interceptorClasses: ConsumerInterceptor[] = [
    {
      onConsume(records) {
        seen.push(`consume ${records.length}`)
        return records.filter(({ offset }) => offset % 2 === 0)
      },
      onCommit: (offsets) => void seen.push(`commit ${offsets[0].offset}`),
      close: () => void seen.push('close')
    },
    {
      onCommit() {
        throw new Error('this changes nothing')
      }
    }
  ]

  return withReader(
    { count: 10, consumer: { interceptorClasses, enableAutoCommit: false } },
    async ({ kafka, consumer }) => {
      const records = await consumer.poll()
      assert.deepEqual(
        records.records(topicPartition).map(({ offset }) => offset),
        [0, 2, 4, 6, 8]
      )
      await consumer.commitSync()
      await consumer.close()
      assert.deepEqual(seen, ['consume 10', 'commit 10', 'close'])

      assert.throws(() => kafka.consumer({ interceptorClasses: [Object({})] }), { code: 'INVALID_CONFIG' })
    }
  )
})

test('an interceptor that returns other records is refused, and nothing is committed for it', () => {
  const copying: ConsumerInterceptor = { onConsume: (records) => records.map((record) => Object.create(record)) }

  return withReader({ consumer: { interceptorClasses: [copying] } }, async ({ consumer }) => {
    await assert.rejects(consumer.poll(), /onConsume has to return some of the records/)
    assert.equal(await consumer.position(topicPartition), 0)
    assert.throws(() => consumer.stream(Object({ ack: 'manual' })), /stream\(undefined, options\)/)
  })
})

test('an onConsume that throws or returns a promise fails the poll, and the next poll has the same records', () => {
  const cause = new Error('the policy service is down')
  const behaviours = [
    () => {
      throw cause
    },
    async () => [],
    (records: unknown[]) => records.values()
  ]
  const interceptor = Object({ onConsume: (records: unknown[]) => behaviours.shift()?.(records) })

  return withReader({ consumer: { interceptorClasses: [interceptor] } }, async ({ consumer }) => {
    await assert.rejects(consumer.poll(), { code: 'INTERCEPTOR_FAILED', cause })
    await assert.rejects(consumer.poll(), { code: 'INVALID_CONFIG' })
    assert.equal(await consumer.position(topicPartition), 0)
    assert.equal((await consumer.poll()).count, 5)
  })
})

test('a run stops when onConsume throws, without calling its handler or committing', () => {
  const interceptor = { onConsume: () => assert.fail('broken') }

  return withReader({ consumer: { interceptorClasses: [interceptor] } }, async ({ consumer, committed }) => {
    const handled: unknown[] = []
    await assert.rejects(
      consumer.run(undefined, (record) => handled.push(record)),
      { code: 'INTERCEPTOR_FAILED' }
    )
    await consumer.close()
    assert.deepEqual([handled, (await committed()) ?? 0], [[], 0])
  })
})

for (const kind of ['Node', 'web'] as const) {
  test(`a stream is a source for ${kind} pipelines, which finish records with ack`, () =>
    withReader({ count: 10 }, async ({ consumer, committed }) => {
      assert.throws(() => consumer.stream().toReadable(), { code: 'INVALID_CONFIG' })
      const stop = new AbortController()
      const stream = consumer.stream(undefined, { ack: 'manual', signal: stop.signal })
      const values: string[] = []
      const finish = (record: ConsumerRecord): void => {
        values.push(String(record.value))
        if (values.length > 7) return
        record.ack()
        if (values.length === 7) stop.abort()
      }
      const sink = new Writable({
        objectMode: true,
        write(record, _, done) {
          finish(record)
          done()
        }
      })

      if (kind === 'Node') await pipeline(stream.toReadable(), sink)
      else await stream.toReadableStream().pipeTo(new WritableStream({ write: finish }))
      assert.deepEqual(values.slice(0, 7), ['0', '1', '2', '3', '4', '5', '6'])

      await consumer.close()
      assert.equal(await committed(), 7)
    }))
}

test('a handler that hangs delays the end of a run and close only for a limited time, and its record stays uncommitted', () =>
  withReader({}, async ({ consumer, committed }) => {
    const stop = new AbortController()
    const handle = ({ offset }: ConsumerRecord) => (offset === 2 ? new Promise(() => stop.abort()) : undefined)

    const run = consumer.run(undefined, handle, { signal: stop.signal, endTimeoutMs: 1000 })
    await assert.rejects(run, { code: 'REQUEST_TIMED_OUT' })
    await consumer.close()
    assert.equal(await committed(), 2)
  }))

test('close waits for the handlers of a group only for its timeout, and the run ends without an error', () =>
  withReader(MEMBER, async ({ cluster, consumer, committed, measureMs }) => {
    let hasHung = false
    const run = consumer.run('a', ({ offset }) => {
      hasHung ||= offset === 3
      return offset === 3 ? new Promise(() => {}) : undefined
    })
    await cluster.until(() => hasHung)

    assert.ok((await measureMs(consumer.close({ timeoutMs: 1000 }))) < 1500)
    await run
    assert.equal(await committed(), 3)
  }))

for (const method of ['unsubscribe', 'close'] as const) {
  test(`a signal ends ${method} while the group does not respond`, () =>
    withReader(MEMBER, async ({ cluster, consumer, measureMs }) => {
      consumer.subscribe('a')
      await pollRecords(consumer)
      for (const api of ['ConsumerGroupHeartbeat', 'LeaveGroup'] as const) cluster.inject(api, { delayMs: 60_000 })
      const stop = new AbortController()
      cluster.sim.at(100, 'abort', () => stop.abort(new Error('enough')))

      const ended = settled(consumer[method]({ signal: stop.signal }))
      assert.ok((await measureMs(ended)) < 5000)
      assert.equal((await ended).message, method === 'close' ? undefined : 'enough')
      assert.deepEqual(consumer.subscription(), method === 'close' ? ['a'] : [])
    }))
}

test('a loop over a stream has ended when it throws: the consumer has left its group and may subscribe again', () =>
  withReader({ ...MEMBER, count: 3 }, async ({ cluster, consumer }) => {
    const loop = async (): Promise<void> => {
      for await (const record of consumer.stream('a')) {
        if (record.offset === 1) consumer.wakeup()
        record.ack()
      }
    }
    await assert.rejects(loop, { code: 'WAKEUP' })
    assert.deepEqual(consumer.subscription(), [])
    assert.deepEqual(consumer.assignment(), [])

    await cluster.kafka.producer().send('a', { value: 'later' })
    for await (const record of consumer.stream('a')) {
      if (String(record.value) === 'later') break
      record.ack()
    }
  }))

test('close ends within its timeout although a listener hangs', () =>
  withReader(MEMBER, async ({ consumer, machine, measureMs }) => {
    consumer.subscribe('a', { onRevoked: () => new Promise<void>(() => {}) })
    await pollRecords(consumer)

    const ms = await measureMs(consumer.close({ timeoutMs: 2_000 }))
    assert.ok(ms < 6_000, `${ms} ms`)
    assert.equal(await machine.openConnections(), 0)
  }))

test('a waiting poll is woken although position() was called meanwhile', async () => {
  const wait = new PollWait(createSimulation({ seed: 1 }).node('client').world)
  const woken: string[] = []
  const both = [
    wait.changed(60_000).then(() => woken.push('poll')),
    wait.changed(60_000).then(() => woken.push('position'))
  ]
  wait.wake()
  await Promise.all(both)
  assert.deepEqual(woken, ['poll', 'position'])
})

test('the transactions of a consumer share a producer, which is closed with the consumer', () =>
  withReader({ ...MEMBER, consumer: { enableAutoCommit: false, maxPollRecords: 1 } }, async (reader) => {
    const { cluster, kafka, consumer, committed, machine } = reader
    consumer.subscribe('a')

    for (let handled = 0; handled < 2;) handled += await kafka.transaction(consumer, async () => {})
    assert.equal((await cluster.admin.listTransactions()).length, 1)

    await consumer.close()
    assert.equal(await committed(), 2)
    assert.equal(await machine.openConnections(), 0)
  }))
