// Cases in which a Java consumer throws, restarts or is interrupted, on a real broker in virtual time.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OffsetCommitRequest } from '@odradek/protocol'
import type { Consumer, ConsumerOptions } from '../../src/index.ts'
import { type Application, scenariosOn, withApplication } from '../support/application.ts'
import { settled } from '../support/settled.ts'

const CLUSTER = { topics: { a: 1 }, settings: { 'auto.create.topics.enable': 'false' } }
const scenario = scenariosOn(CLUSTER)
const A0 = { topic: 'a', partition: 0 }
const NOWHERE = { topic: 'b', partition: 0 }

function createConsumer({ kafka }: Application, options: ConsumerOptions = {}): Consumer {
  const defaults = { groupId: 'g', groupProtocol: 'classic', autoOffsetReset: 'earliest' } as const
  return kafka.consumer({ ...defaults, enableAutoCommit: false, ...options })
}

scenario('invalid offsets, times, partitions, topics and settings are refused in the call', async (application) => {
  const consumer = createConsumer(application)
  const refuses = (call: () => unknown) => assert.rejects(async () => call(), { code: 'INVALID_CONFIG' }, String(call))
  consumer.assign([A0])

  for (const offset of [-1, 1.5, Number.NaN]) {
    await refuses(() => consumer.commitSync([{ ...A0, offset }]))
    await refuses(() => consumer.commitAsync([{ ...A0, offset }]))
    await refuses(() => consumer.seek(A0, offset))
  }
  // -1 on the wire is the end of a log, -2 its beginning.
  await refuses(() => consumer.offsetsForTimes([{ ...A0, timestamp: -1 }]))
  await refuses(() => consumer.assign([{ topic: '', partition: 0 }]))
  await refuses(() => consumer.assign([{ topic: 'a', partition: -1 }]))
  for (const topics of [[], [''], [null], null, { patern: 'a' }]) {
    // @ts-expect-error A program in JavaScript can pass these.
    await refuses(() => createConsumer(application).subscribe(topics))
  }
  await refuses(() => createConsumer(application, { heartbeatIntervalMs: 3000, sessionTimeoutMs: 3000 }))
  await refuses(() => createConsumer(application, { groupRemoteAssignor: 'range' }))

  assert.deepEqual(consumer.assignment(), [A0])
  assert.equal(await application.committed(A0), undefined)
})

scenario('a consumer with manually assigned partitions commits, whatever its protocol', async (application) => {
  for (const [offset, groupProtocol] of (['classic', 'consumer'] as const).entries()) {
    const consumer = createConsumer(application, { groupProtocol })
    consumer.assign([A0])
    await consumer.commitSync([{ ...A0, offset }])
    assert.equal(await application.committed(A0), offset, groupProtocol)
  }
})

scenario(
  'a repeated commit is not overtaken by a later one, which keeps its epoch and metadata',
  async (application) => {
    const { cluster } = application
    const consumer = createConsumer(application)
    consumer.assign([A0])
    cluster.inject('OffsetCommit', { error: 'COORDINATOR_LOAD_IN_PROGRESS', times: 2 })

    const last = { offset: 2, leaderEpoch: 0, metadata: 'note' }
    await Promise.all([consumer.commitSync([{ ...A0, offset: 1 }]), consumer.commitSync([{ ...A0, ...last }])])
    assert.partialDeepStrictEqual((await consumer.committed([A0])).get('a-0'), last)
  }
)

scenario('a commit fails when the membership is lost, and is not sent without a member id', async (application) => {
  await application.fill(A0, 10)
  const consumer = createConsumer(application, { maxPollIntervalMs: 5000, sessionTimeoutMs: 4000 })
  consumer.subscribe('a')
  assert.equal((await consumer.poll(5000)).count, 10)
  await application.cluster.sleep(10_000)

  const reported = settled(new Promise((_, reject) => consumer.commitAsync(reject)))
  // The poll reports the lost partitions before the commit is sent.
  await consumer.poll(1000)
  assert.equal((await reported).code, 'UNKNOWN_MEMBER_ID')
  assert.deepEqual(application.wire.sent(OffsetCommitRequest), [])

  await consumer.commitSync()
  assert.equal(await application.committed(A0), 10)
})

test('the callback of a commit is called once, even when it throws', async () => {
  let callCount = 0
  const running = withApplication(CLUSTER, async (application) => {
    const consumer = createConsumer(application)
    consumer.assign([A0])
    consumer.commitAsync([{ ...A0, offset: 1 }], () => {
      callCount++
      throw new Error('in the callback')
    })
    await application.cluster.sleep(5000)
  })

  // The error is an unhandled rejection, which fails a simulation.
  await assert.rejects(running, /in the callback/)
  assert.equal(callCount, 1)
})

scenario('a listener commits while the consumer closes, and nobody afterwards', async (application) => {
  await application.fill(A0, 10)
  const consumer = createConsumer(application)
  consumer.subscribe('a', { onRevoked: () => consumer.commitSync([{ ...A0, offset: 4 }]) })
  await consumer.poll(5000)
  await consumer.close()

  await assert.rejects(consumer.commitSync(), { code: 'CLIENT_CLOSED' })
  assert.throws(() => consumer.commitAsync(), { code: 'CLIENT_CLOSED' })
  assert.equal(await application.committed(A0), 4)
})

scenario('wakeup ends the call that waits for brokers, or the next one, and nothing else', async (application) => {
  const consumer = createConsumer(application)
  consumer.assign([A0, NOWHERE])
  void application.cluster.sleep(1000).then(() => consumer.wakeup())
  await assert.rejects(consumer.position(NOWHERE, { timeoutMs: 60_000 }), { code: 'WAKEUP' })
  assert.equal(await consumer.position(A0), 0)

  consumer.wakeup()
  await assert.rejects(consumer.commitSync([{ ...A0, offset: 1 }]), { code: 'WAKEUP' })
  await consumer.commitSync([{ ...A0, offset: 1 }])
})

scenario('wakeup, a signal and close end a waiting poll', async (application) => {
  const consumer = createConsumer(application)
  consumer.assign([A0])
  const soon = (action: () => unknown) => void application.cluster.sleep(1000).then(action)

  soon(() => consumer.wakeup())
  await assert.rejects(consumer.poll(60_000), { code: 'WAKEUP' })

  const stop = new AbortController()
  soon(() => stop.abort(new Error('enough')))
  await assert.rejects(consumer.poll({ timeoutMs: 60_000, signal: stop.signal }), { message: 'enough' })

  soon(() => consumer.close())
  assert.ok((await application.measureMs(consumer.poll(60_000))) < 2000)
  await assert.rejects(consumer.poll(), { code: 'CLIENT_CLOSED' })
})

scenario('a wakeup during a poll ends that poll only: its listeners still commit', async (application) => {
  const consumer = createConsumer(application)
  consumer.subscribe('a', {
    onAssigned: async () => {
      consumer.wakeup()
      await consumer.commitSync([{ ...A0, offset: 2 }])
    }
  })
  await assert.rejects(consumer.poll(5000), { code: 'WAKEUP' })
  assert.equal(await application.committed(A0), 2)
})

scenario('without a committed offset and auto.offset.reset each poll fails at once', async (application) => {
  const { cluster } = application
  await application.committed(A0)
  const consumer = createConsumer(application, { autoOffsetReset: 'none' })
  consumer.assign([A0])
  for (let times = 0; times < 3; times++) {
    const tookMs = await application.measureMs(assert.rejects(consumer.poll(1000), { code: 'NO_OFFSET_FOR_PARTITION' }))
    assert.ok(tookMs < 50, `${tookMs} ms`)
  }

  const fetches = cluster.inject('OffsetFetch', {})
  await cluster.sleep(10_000)
  assert.equal(fetches.count, 0, 'no request is sent between polls')
})

scenario('a member whose group.instance.id is taken logs it once, and joins when it is free', async (application) => {
  await application.fill(A0, 10)
  const options = { groupProtocol: 'consumer', groupInstanceId: 'i' } as const
  const [first, second] = [createConsumer(application, options), createConsumer(application, options)]
  first.subscribe('a')
  assert.equal((await first.poll(10_000)).count, 10)

  second.subscribe('a')
  assert.equal((await second.poll(10_000)).count, 0)
  await first.close()
  assert.equal((await second.poll(10_000)).count, 10)

  const warnings = application.machine.warnings.filter((line) => line.includes('until its group.instance.id is free'))
  assert.equal(warnings.length, 1)
})

scenario('a subscription during an unsubscribe is an error, and one after it works', async (application) => {
  await application.fill(A0, 10)
  const consumer = createConsumer(application)
  let revocationCount = 0
  consumer.subscribe('a', { onRevoked: () => void revocationCount++ })
  assert.equal((await consumer.poll(5000)).count, 10)

  const leaving = consumer.unsubscribe()
  assert.throws(() => consumer.subscribe('a'), { code: 'ILLEGAL_STATE', message: /await it/ })
  await leaving
  assert.equal(revocationCount, 1)

  consumer.subscribe('a')
  assert.equal((await consumer.poll(5000)).count, 10)
})
