// The share consumer on real brokers in virtual time: one partition whose leader may lose sessions, move, send wrong
// responses or close connections.
import assert from 'node:assert/strict'
import {
  ErrorCode,
  ShareAcknowledgeRequest,
  ShareAcknowledgeResponse,
  ShareFetchRequest,
  ShareFetchResponse,
  ShareGroupHeartbeatRequest
} from '@odradek/protocol'
import type { ConsumerRecord, ShareConsumer } from '../../src/index.ts'
import { type ApplicationOptions, type Scenario, scenariosOn } from '../support/application.ts'
import { settled } from '../support/settled.ts'
import { countUnfinished, joinShareGroup, SHARE_SETTINGS, startAtEarliest } from '../support/sharing.ts'

const A0 = { topic: 'a', partition: 0 }
const TEN = { maxPollRecords: 10, shareAcquireMode: 'record_limit' } as const
const EXPLICIT = { ...TEN, shareAcknowledgementMode: 'explicit' } as const

/** The partition has 40 records. */
function scenario(name: string, run: Scenario, options?: ApplicationOptions): void {
  const prepareAndRun: Scenario = async (application) => {
    await startAtEarliest(application)
    await application.fill(A0, 40)
    await run(application)
  }
  scenariosOn({ replicas: { a: [[1]] }, settings: SHARE_SETTINGS })(name, prepareAndRun, options)
}

const take = async (consumer: ShareConsumer): Promise<ConsumerRecord[]> => (await consumer.poll(10_000)).toArray()
const fail = (): never => {
  throw new Error('a bug')
}

scenario('returned records are accepted with the next fetch, and the last ones by the close', async (application) => {
  const consumer = joinShareGroup(application, TEN)
  for (const first of [0, 10, 20]) assert.equal((await take(consumer))[0].offset, first)
  assert.equal(await countUnfinished(application), 20)
  assert.deepEqual(application.wire.sent(ShareAcknowledgeRequest), [])

  await consumer.close()
  assert.equal(await countUnfinished(application), 10)
})

for (const { fault, code } of [
  { fault: { error: 'SHARE_SESSION_NOT_FOUND' }, code: 'SHARE_SESSION_NOT_FOUND' },
  { fault: { close: 'before' }, code: 'NETWORK_EXCEPTION' }
] as const) {
  scenario(
    `acknowledgements fail with ${code} when their session is lost, and a new one begins`,
    async (application) => {
      const consumer = joinShareGroup(application, TEN)
      const results: object[] = []
      consumer.setAcknowledgementCommitCallback(({ offsets }, error) =>
        results.push({ count: offsets.length, code: error?.code })
      )
      await take(consumer)

      application.cluster.inject('ShareFetch', { ...fault, times: 1 })
      assert.equal((await take(consumer)).length, 10)
      assert.deepEqual(results, [{ count: 10, code }])
    }
  )
}

scenario(
  'a partition that moved is read from its new leader, and acknowledgements to the old one fail',
  async (application) => {
    const consumer = joinShareGroup(application, EXPLICIT)
    for (const record of await take(consumer)) record.ack()
    await application.moveLeader(A0, 2)

    assert.equal((await consumer.commitSync()).get('a-0')?.code, 'NOT_LEADER_OR_FOLLOWER')
    assert.equal((await take(consumer))[0].offset, 0)
  },
  { brokerCount: 2, replicas: { a: [[1, 2]] } }
)

scenario('an acknowledgement with a transient error is repeated until its deadline', async (application) => {
  const consumer = joinShareGroup(application, EXPLICIT)
  for (const record of await take(consumer)) record.ack()
  const partitions = [{ partitionIndex: 0, errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS }]
  application.wire.rewrite(ShareAcknowledgeResponse, ({ responses }) => ({
    responses: responses.map(({ topicId }) => ({ topicId, partitions }))
  }))

  const { code, value } = await settled(consumer.commitSync({ timeoutMs: 2000 }))
  assert.equal(code ?? value?.get('a-0')?.code, 'REQUEST_TIMED_OUT')
  assert.ok(application.wire.sent(ShareAcknowledgeRequest).length > 2)
})

scenario('a fetch is sent only while a poll waits, and has the limits of the settings', async (application) => {
  const { cluster, wire } = application
  const consumer = joinShareGroup(application, { ...TEN, fetchMaxBytes: 1000, maxPollRecords: 7 })
  assert.equal((await take(consumer)).length, 7)
  assert.equal(wire.sent(ShareFetchRequest)[0].maxBytes, 1000)

  const fetches = cluster.inject('ShareFetch', {})
  await cluster.sleep(10_000)
  assert.equal(fetches.count, 0)
})

scenario(
  'a member that is fenced, or that does not poll for max.poll.interval.ms, joins again',
  async (application) => {
    const { cluster, wire } = application
    const countMembers = async () => (await cluster.admin.describeShareGroups(['g'])).get('g')?.members.length
    const consumer = joinShareGroup(application, { ...TEN, maxPollIntervalMs: 5_000 })
    await take(consumer)

    cluster.inject('ShareGroupHeartbeat', { error: 'UNKNOWN_MEMBER_ID', times: 1 })
    await cluster.sleep(2_000)
    assert.equal(wire.sent(ShareGroupHeartbeatRequest).filter(({ memberEpoch }) => memberEpoch === 0).length, 2)
    assert.equal((await take(consumer)).length, 10)

    await cluster.sleep(6_000)
    assert.equal(await countMembers(), 0)
    assert.equal((await take(consumer)).length, 10)
  }
)

type Partition = ShareFetchResponse['responses'][number]['partitions'][number]

const lies: { what: string; whole?: object; partition?: Partial<Partition>; code?: RegExp }[] = [
  { what: 'an unknown error code', whole: { errorCode: 9999 }, code: /UNKNOWN_SERVER_ERROR/ },
  { what: 'a partition that was not requested', partition: { partitionIndex: 7 } },
  {
    what: 'records that are no batches',
    partition: { records: Buffer.alloc(200, 7) },
    code: /CORRUPT_MESSAGE|INVALID_RECORD|UNSUPPORTED/
  },
  {
    what: 'acquired records without bytes',
    partition: {
      records: Buffer.alloc(0),
      acquiredRecords: [{ firstOffset: 0, lastOffset: Number.MAX_SAFE_INTEGER - 1, deliveryCount: 1 }]
    }
  }
]
for (const { what, whole, partition, code } of lies) {
  scenario(`a response with ${what} is ${code ? 'a typed error' : 'ignored'}`, async (application) => {
    application.wire.rewriteOnce(ShareFetchResponse, (response) => {
      const honest = response.responses.at(0)?.partitions.at(0)
      if (!honest?.acquiredRecords.length) return undefined
      Object.assign(honest, partition)
      return { ...response, ...whole }
    })
    const outcome = await settled(take(joinShareGroup(application, TEN)))

    if (code === undefined) assert.equal(outcome.value?.length, 10)
    else assert.match(String(outcome.code), code)
  })
}

for (const api of ['FindCoordinator', 'ShareGroupHeartbeat', 'ShareFetch'] as const) {
  scenario(`a run ends with a final error of ${api}`, async (application) => {
    application.cluster.inject(api, { error: 'GROUP_AUTHORIZATION_FAILED' })
    await assert.rejects(joinShareGroup(application).run(undefined, fail), { code: 'GROUP_AUTHORIZATION_FAILED' })
  })
}

for (const { what, handler, onError, comesAgain } of [
  { what: 'throws', handler: fail, comesAgain: true },
  { what: 'throws, and that onError rejects,', handler: fail, onError: () => 'reject' as const, comesAgain: false },
  { what: 'releases it', handler: () => 'release' as const, comesAgain: true },
  { what: 'rejects it', handler: () => 'reject' as const, comesAgain: false }
]) {
  scenario(`a record whose handler ${what} is ${comesAgain ? '' : 'not '}delivered again`, async (application) => {
    const stop = new AbortController()
    const handle = () => {
      stop.abort()
      return handler()
    }
    await joinShareGroup(application).run(undefined, handle, { onError, concurrency: 1, signal: stop.signal })

    const [next] = await take(joinShareGroup(application, TEN))
    assert.equal(next.offset, comesAgain ? 0 : 1)
  })
}

scenario('the callback learns of a refusal at the close, and its own error fails a poll', async (application) => {
  const consumer = joinShareGroup(application, EXPLICIT)
  consumer.setAcknowledgementCommitCallback(fail)
  for (const record of await take(consumer)) consumer.acknowledge(record)
  await consumer.commitSync()
  await assert.rejects(consumer.poll(0), /a bug/)

  const codes: unknown[] = []
  consumer.setAcknowledgementCommitCallback((_, error) => void codes.push(error?.code))
  for (const record of await take(consumer)) consumer.acknowledge(record)
  application.cluster.inject('ShareAcknowledge', { error: 'TOPIC_AUTHORIZATION_FAILED' })
  await consumer.close()
  assert.deepEqual(codes, ['TOPIC_AUTHORIZATION_FAILED'])
  await assert.rejects(consumer.poll(0), { code: 'CLIENT_CLOSED' })
})

scenario('calls that would acknowledge the wrong records are refused', async (application) => {
  const [implicit, explicit, running] = [TEN, EXPLICIT, TEN].map((options) => joinShareGroup(application, options))
  const [record] = await take(implicit)
  await take(explicit)
  const run = running.run(undefined, () => application.cluster.sleep(1_000))
  await application.cluster.sleep(500)

  const refusals: [() => unknown, RegExp][] = [
    [() => implicit.acknowledge(record), /is implicit here/],
    [() => explicit.acknowledge(record), /not held/],
    [() => explicit.poll(0), /10 records of a-0 are not acknowledged/],
    [() => running.poll(0), /is running/],
    [() => running.run('other', fail), /Another stream or run/],
    [() => Promise.all([implicit.poll(0), implicit.poll(0)]), /Another poll/],
    [() => explicit.run(undefined, fail, { concurrency: 0 }), /concurrency is 0/]
  ]
  for (const [attempt, expected] of refusals) await assert.rejects(async () => attempt(), expected)
  assert.deepEqual(running.subscription(), implicit.subscription())
  await Promise.all([running.close(), run])
})
