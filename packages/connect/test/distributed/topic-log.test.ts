import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Kafka } from '@odradek/client'
import { assertFields } from '@odradek/testkit/assert-fields'
import { FakeCalls } from '@odradek/testkit/fake-calls'
import { TopicLog } from '../../src/distributed/topic-log.ts'
import { sleep } from '../../src/worker/waiting.ts'
import { FakeHost } from '../worker/fakes.ts'

/** The topic has one record, which arrives a second after the broker has learned of the topic. */
function logKnownAt(knownMs: number) {
  const fake = new FakeHost()
  const keys: string[] = []
  const consumer = {
    partitionsFor: async () => (fake.nowMs < knownMs ? [] : [{ partition: 0 }]),
    assign: () => undefined,
    seekToBeginning: () => undefined,
    position: async () => keys.length,
    poll: async () => {
      await sleep(fake.world, 100)
      const isDue = fake.nowMs >= knownMs + 1000 && keys.length === 0
      return isDue ? [{ rawKey: Buffer.from('k'), rawValue: null, partition: 0, offset: 0 }] : []
    }
  }
  const listOffsets = async (partitions: object[]) => partitions.map((partition) => ({ ...partition, offset: 1 }))
  const kafka = { consumer: () => consumer, admin: () => ({ listOffsets }) } as unknown as Kafka
  const onRecord = ({ key }: { key: string }): void => void keys.push(key)
  const log = new TopicLog({
    world: fake.world,
    kafka,
    topic: 'configs',
    clientId: 'c',
    isReadCommitted: false,
    onRecord
  })
  return { started: fake.outcome(log.start()), keys }
}

test('the start waits until the broker knows the topic, and until its records are read', async () => {
  const { started, keys } = logKnownAt(5000)
  await started
  assert.deepEqual(keys, ['k'])
})

test('a topic that never appears stops the start', async () => {
  await assert.rejects(logKnownAt(Infinity).started, /do not know the topic configs/)
})

test('the start waits for the end of each partition, which may be a marker', async () => {
  const fake = new FakeHost()
  const ends = [
    { partition: 0, offset: 9 },
    { partition: 1, offset: 2 }
  ]
  const polls = [
    [0, 8],
    [1, 0]
  ].map(([partition, offset]) => [{ rawKey: null, partition, offset }])
  const consumer = {
    partitionsFor: async () => ends,
    assign() {},
    seekToBeginning() {},
    position: async ({ partition }: { partition: number }) => (partition === 0 ? 9 : fake.nowMs < 3000 ? 1 : 2),
    poll: () => sleep(fake.world, 100).then(() => polls.shift() ?? [])
  }
  const kafka = { consumer: () => consumer, admin: () => ({ listOffsets: async () => ends }) } as never
  await fake.outcome(
    new TopicLog({ world: fake.world, kafka, topic: 't', clientId: 'c', isReadCommitted: true, onRecord() {} }).start()
  )
  assert.equal(fake.nowMs, 3000)
})

function emptyLog(partitions = [{ partition: 0 }]) {
  const calls = new FakeCalls()
  const poll = ({ timeoutMs, signal }: { timeoutMs: number; signal: AbortSignal }) =>
    sleep(calls.world, timeoutMs, signal).then(() => [])
  const kafka = {
    consumer: () => ({
      ...calls.client('consumer', { poll, partitionsFor: () => partitions, close() {} }),
      assign() {},
      seekToBeginning() {}
    }),
    admin: () => calls.client('admin', { listOffsets: () => [], close() {} })
  } as never
  return {
    calls,
    log: new TopicLog({ world: calls.world, kafka, topic: 't', clientId: 'c', isReadCommitted: false, onRecord() {} })
  }
}

test('a poll that fails is reported and repeated after a second, and a stop waits for the last one', async () => {
  const { calls, log } = emptyLog()
  calls.fail('consumer.poll', undefined, 2)
  await calls.complete(log.start())
  assert.deepEqual([calls.world.errors.length, Math.floor(calls.nowMs / 1000)], [2, 2])
  assertFields(calls.args('admin.listOffsets', 1), [{ isolationLevel: 'read_uncommitted' }])
  calls.slow('consumer.poll', 5000)
  await calls.pass(1500)
  await calls.complete(log.stop())
  assert.equal(calls.trace(/consumer/).at(-1), 'consumer.close')
})

test('a wait for the end offsets ends with its signal, and a wait for the topic with the worker', async () => {
  const { calls, log } = emptyLog([])
  calls.hold('admin.listOffsets')
  await assert.rejects(calls.complete(log.readToEnd(AbortSignal.abort(new Error('late')))), /late/)
  calls.world.timers.schedule(250, () => void log.stop())
  await assert.rejects(calls.complete(log.start()), /the worker stops/)
})
