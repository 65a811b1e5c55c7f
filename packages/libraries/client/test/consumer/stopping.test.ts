// Consumers close cleanly within their timeout, and immediately without a broker. The tests run in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConsumerRecord } from '../../src/index.ts'
import { pollRecords, type Reader, withReader } from '../support/one-partition.ts'
import { settled } from '../support/settled.ts'

const MEMBER = { isAssigned: false }

/** From now on the only broker refuses connections (gone) or does not respond (hung). */
function loseBroker({ cluster }: Reader, how: 'gone' | 'hung'): void {
  const node = cluster.sim.node('broker-1')
  if (how === 'gone') node.kill()
  else node.suspend()
}

type Handler = (record: ConsumerRecord) => Promise<void>

const WAYS_TO_READ = {
  run: ({ consumer }: Reader, handle: Handler) => consumer.run('a', handle),
  async loop({ consumer }: Reader, handle: Handler) {
    for await (const record of consumer.stream('a')) {
      await handle(record)
      record.ack()
    }
  }
}

for (const [kind, read] of Object.entries(WAYS_TO_READ)) {
  test(`close during a ${kind} lets the current record finish, commits it, and ends the ${kind} without an error`, () =>
    withReader(MEMBER, async (reader) => {
      const { cluster, consumer, committed, measureMs } = reader
      const handled: number[] = []
      const reading = read(reader, async ({ offset }) => {
        if (offset === 2) await cluster.sleep(500)
        handled.push(offset)
      })
      await cluster.until(() => handled.length === 2)

      assert.ok((await measureMs(consumer.close())) < 1_500)
      await reading
      assert.deepEqual(handled, [0, 1, 2])
      assert.equal(await committed(), 3)
    }))

  test(`a ${kind} that closes its own consumer does not wait for itself`, () =>
    withReader(MEMBER, async (reader) => {
      let closeMs = Number.NaN
      await read(reader, async () => {
        closeMs = await reader.measureMs(reader.consumer.close())
      })
      await reader.cluster.until(() => !Number.isNaN(closeMs))
      assert.ok(closeMs < 2_000, `${closeMs} ms`)
    }))
}

for (const [how, timeoutMs, leastMs, mostMs] of [
  ['hung', 2_000, 1_900, 2_100],
  ['hung', undefined, 0, 9_100],
  ['gone', undefined, 0, 1_500]
] as const) {
  for (const method of ['close', 'unsubscribe'] as const) {
    test(`${method} with the timeout ${timeoutMs} ends within ${mostMs} ms when the broker is ${how}`, () =>
      withReader(MEMBER, async (reader) => {
        reader.consumer.subscribe('a')
        await pollRecords(reader.consumer)
        loseBroker(reader, how)

        const ms = await reader.measureMs(reader.consumer[method]({ timeoutMs }))
        assert.ok(ms >= leastMs && ms <= mostMs, `${ms} ms`)
      }))
  }
}

for (const [how, endTimeoutMs, leastMs, mostMs] of [
  ['hung', 2_000, 1_900, 2_100],
  ['gone', undefined, 0, 1_500]
] as const) {
  test(`a run ends within ${mostMs} ms of its signal when the broker is ${how}`, () =>
    withReader(MEMBER, async (reader) => {
      const stop = new AbortController()
      const handled: number[] = []
      const run = reader.consumer.run('a', ({ offset }) => handled.push(offset), { signal: stop.signal, endTimeoutMs })
      await reader.cluster.until(() => handled.length === 5)
      loseBroker(reader, how)
      stop.abort()

      const ms = await reader.measureMs(run)
      assert.ok(ms >= leastMs && ms <= mostMs, `${ms} ms`)
    }))
}

test('a commit in a listener has the timeout of the close that calls it', () =>
  withReader(MEMBER, async (reader) => {
    const { consumer, measureMs } = reader
    let commit: { code?: string } = {}
    consumer.subscribe('a', {
      onRevoked: async () => {
        commit = await settled(consumer.commitSync())
      }
    })
    await pollRecords(consumer)
    loseBroker(reader, 'gone')

    assert.ok((await measureMs(consumer.close())) < 1_500)
    assert.equal(commit.code, 'BROKER_NOT_AVAILABLE')
  }))

test('with concurrency by key, records before finished ones are finished too when the run ends, since they would come again otherwise', () =>
  withReader({ count: 4, keys: ['slow', 'quick', 'slow', 'quick'] }, async ({ cluster, consumer, committed }) => {
    const stop = new AbortController()
    const handled: number[] = []
    // Offset 0 takes its time and 2 waits for it, while 1 and 3 are done.
    const handle: Handler = async ({ offset }) => {
      if (offset === 0) await cluster.sleep(300)
      handled.push(offset)
      if (offset === 3) stop.abort()
    }

    await consumer.run(undefined, handle, { signal: stop.signal, concurrency: { by: 'key', max: 2 } })
    assert.deepEqual(handled, [1, 3, 0, 2])
    assert.equal(await committed(), 4)
  }))

test('a close that its caller aborts logs one line', () =>
  withReader(MEMBER, async (reader) => {
    const { cluster, consumer, machine } = reader
    consumer.subscribe('a')
    await pollRecords(consumer)
    loseBroker(reader, 'hung')

    await consumer.close({ signal: AbortSignal.abort() })
    await cluster.sleep(10_000)
    assert.equal(machine.warnings.length, 1, machine.warnings.join('\n'))
    assert.match(machine.warnings[0], /^The coordinator could not be notified that this member left/)
  }))

test('a close that has timed out does not wait for a hung broker to end its connections', () =>
  withReader(MEMBER, async (reader) => {
    reader.consumer.subscribe('a')
    await pollRecords(reader.consumer)
    loseBroker(reader, 'hung')

    await reader.consumer.close({ timeoutMs: 2000 })
    assert.equal(reader.cluster.sim.node('reader').host.sockets.size, 0)
  }))
