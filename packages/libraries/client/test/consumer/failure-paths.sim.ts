// What a consumer does after each error of its coordinator and leaders, and after errors of the program.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiKey, ErrorCode, FetchResponse, MetadataResponse, OffsetFetchResponse } from '@odradek/protocol'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { Consumer, ConsumerOptions } from '../../src/index.ts'
import { type Application, withApplication } from '../support/application.ts'
import { settled } from '../support/settled.ts'

const FIRST = { topic: 't', partition: 0 }
const OFFSETS = [{ ...FIRST, offset: 1 }]
const CLASSIC = { groupProtocol: 'classic', heartbeatIntervalMs: 500 } as const
const JAVA_RANGE = 'org.apache.kafka.clients.consumer.RangeAssignor'
const CLUSTER = {
  topics: { t: 1 },
  settings: {
    'auto.create.topics.enable': 'false',
    'group.consumer.min.heartbeat.interval.ms': '500',
    'group.consumer.heartbeat.interval.ms': '500'
  }
}
const fail = (): never => {
  throw new Error('a bug')
}

/** The topic has five records. */
class Scene {
  readonly application: Application
  readonly cluster: SimulatedCluster
  /** The calls of the listener and the errors of polls. */
  readonly events: string[] = []
  recordCount = 0

  constructor(application: Application) {
    this.application = application
    this.cluster = application.cluster
  }

  get warnings(): string[] {
    return this.application.machine.warnings
  }

  consumer(options: ConsumerOptions = {}): Consumer {
    const defaults = { groupId: 'g', autoOffsetReset: 'earliest', enableAutoCommit: false } as const
    return this.application.kafka.consumer({ ...defaults, ...options })
  }

  async member(options: ConsumerOptions = {}, throwing = ''): Promise<Consumer> {
    const consumer = this.consumer(options)
    const on = (event: string) => () => {
      this.events.push(event)
      if (event === throwing) fail()
    }
    consumer.subscribe('t', { onAssigned: on('assigned'), onRevoked: on('revoked'), onLost: on('lost') })
    await this.poll(consumer)
    return consumer
  }

  /** Polls for longer than the interval of heartbeats, and returns the events of that time. */
  async poll(consumer: Consumer): Promise<string> {
    this.events.length = 0
    for (const endMs = this.application.nowMs + 2000; this.application.nowMs < endMs; await this.cluster.sleep(50)) {
      const { value, code } = await settled(consumer.poll(500))
      this.recordCount += value?.count ?? 0
      if (code !== undefined) this.events.push(code)
    }
    return this.events.join(' ')
  }

  /** Refuses one request. After an error that says that the member is gone, it is gone from the group indeed. */
  refuse(...[api, { error }]: Parameters<SimulatedCluster['inject']>): void {
    this.cluster.inject(api, { error, times: 1 })
    const isGone = error === 'UNKNOWN_MEMBER_ID' || error === 'FENCED_INSTANCE_ID'
    if (isGone) void this.cluster.before(api, () => this.cluster.admin.removeMembersFromConsumerGroup('g'))
  }
}

function scenario(name: string, run: (scene: Scene) => Promise<void>): void {
  test(name, () =>
    withApplication(CLUSTER, async (application) => {
      await application.fill(FIRST, 5)
      // The first request for a group starts its coordinator.
      await application.committed(FIRST)
      await run(new Scene(application))
    })
  )
}

for (const { api, error, events, hasNewId = false } of [
  { api: 'Heartbeat', error: 'ILLEGAL_GENERATION', events: 'lost assigned' },
  { api: 'Heartbeat', error: 'UNKNOWN_MEMBER_ID', events: 'lost assigned', hasNewId: true },
  { api: 'Heartbeat', error: 'REBALANCE_IN_PROGRESS', events: 'revoked assigned' },
  { api: 'Heartbeat', error: 'FENCED_INSTANCE_ID', events: 'FENCED_INSTANCE_ID lost assigned', hasNewId: true },
  { api: 'Heartbeat', error: 'GROUP_AUTHORIZATION_FAILED', events: 'GROUP_AUTHORIZATION_FAILED' },
  { api: 'Heartbeat', error: 'NOT_COORDINATOR', events: '' },
  { api: 'JoinGroup', error: 'ILLEGAL_GENERATION', events: 'revoked assigned' },
  { api: 'JoinGroup', error: 'UNKNOWN_MEMBER_ID', events: 'revoked assigned', hasNewId: true },
  { api: 'JoinGroup', error: 'REBALANCE_IN_PROGRESS', events: 'revoked assigned' },
  { api: 'JoinGroup', error: 'GROUP_MAX_SIZE_REACHED', events: 'revoked GROUP_MAX_SIZE_REACHED assigned' },
  { api: 'SyncGroup', error: 'ILLEGAL_GENERATION', events: 'revoked assigned' },
  { api: 'SyncGroup', error: 'UNKNOWN_MEMBER_ID', events: 'revoked assigned', hasNewId: true },
  { api: 'OffsetCommit', error: 'ILLEGAL_GENERATION', events: 'lost assigned' },
  { api: 'OffsetCommit', error: 'UNKNOWN_MEMBER_ID', events: 'lost assigned', hasNewId: true },
  { api: 'OffsetCommit', error: 'REBALANCE_IN_PROGRESS', events: 'revoked assigned' },
  { api: 'OffsetCommit', error: 'OFFSET_METADATA_TOO_LARGE', events: '' }
] as const) {
  scenario(`a classic member whose ${api} gets ${error}: ${events || 'nothing'}`, async (scene) => {
    const consumer = await scene.member(CLASSIC)
    const { memberId } = consumer.groupMetadata()

    scene.refuse(api, { error })
    if (api.endsWith('Group')) consumer.enforceRebalance()
    if (api === 'OffsetCommit') consumer.commitAsync(OFFSETS)

    assert.equal(await scene.poll(consumer), events)
    assert.equal(consumer.groupMetadata().memberId !== memberId, hasNewId, 'whether the member has a new id')
    assert.equal(scene.warnings.includes('Offsets were not committed'), api === 'OffsetCommit')
  })
}

for (const { error, events } of [
  { error: 'FENCED_MEMBER_EPOCH', events: 'lost assigned' },
  { error: 'UNKNOWN_MEMBER_ID', events: 'lost assigned' },
  { error: 'COORDINATOR_LOAD_IN_PROGRESS', events: '' },
  { error: 'GROUP_AUTHORIZATION_FAILED', events: 'GROUP_AUTHORIZATION_FAILED' }
] as const) {
  scenario(`a member of a consumer group whose heartbeat gets ${error}: ${events || 'nothing'}`, async (scene) => {
    const consumer = await scene.member()
    scene.cluster.inject('ConsumerGroupHeartbeat', { error, times: 1 })
    assert.equal(await scene.poll(consumer), events)
  })
}

for (const event of ['assigned', 'revoked', 'lost']) {
  scenario(
    `a listener that throws when partitions are ${event} fails one poll, and reading continues`,
    async (scene) => {
      const consumer = await scene.member(CLASSIC, event)
      scene.refuse('Heartbeat', { error: event === 'lost' ? 'UNKNOWN_MEMBER_ID' : 'REBALANCE_IN_PROGRESS' })
      assert.equal((await scene.poll(consumer)).match(/REBALANCE_LISTENER_FAILED/g)?.length, 1)
      assert.equal(scene.recordCount, 10, 'the records are read under each assignment')

      await consumer.close()
      const [{ members }] = (await scene.cluster.admin.describeClassicGroups(['g'])).values()
      assert.deepEqual(members, [])
      assert.equal(/listener threw while the consumer left/.test(scene.warnings.join()), event === 'revoked')
    }
  )
}

for (const { groupProtocol, error, times, isCommitted } of [
  { groupProtocol: 'consumer', error: 'STALE_MEMBER_EPOCH', times: 1, isCommitted: true },
  { groupProtocol: 'classic', error: 'STALE_MEMBER_EPOCH', times: 1, isCommitted: false },
  { groupProtocol: 'classic', error: 'REBALANCE_IN_PROGRESS', times: 1, isCommitted: true },
  { groupProtocol: 'classic', error: 'FENCED_INSTANCE_ID', times: 1, isCommitted: false },
  { groupProtocol: 'consumer', error: 'NOT_COORDINATOR', times: 1, isCommitted: true },
  { groupProtocol: 'consumer', error: 'UNKNOWN_TOPIC_ID', times: 1, isCommitted: true },
  { groupProtocol: 'consumer', error: 'UNKNOWN_TOPIC_ID', times: 1000, isCommitted: false }
] as const) {
  const result = isCommitted ? 'is repeated' : 'fails'
  scenario(`a ${groupProtocol} commit that gets ${error} ${times} times ${result}`, async (scene) => {
    const consumer = await scene.member({ groupProtocol })
    scene.cluster.inject('OffsetCommit', { error, times })

    assert.equal((await settled(consumer.commitSync(OFFSETS))).code, isCommitted ? undefined : error)
    assert.equal(await scene.application.committed(FIRST), isCommitted ? 1 : undefined)
  })
}

scenario('a deleted topic fails a commit of the program, and not an automatic one', async (scene) => {
  const consumer = await scene.member({ enableAutoCommit: true, autoCommitIntervalMs: 100_000 })
  await scene.cluster.admin.deleteTopics(['t'])

  await consumer.unsubscribe()
  assert.deepEqual(scene.warnings, [])
  await assert.rejects(consumer.commitSync(OFFSETS), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

scenario(
  'a position in a deleted topic is not committed to a new one that the consumer has not seen',
  async (scene) => {
    const { admin } = scene.cluster
    const consumer = scene.consumer()
    consumer.assign([FIRST])
    await scene.poll(consumer)
    await admin.deleteTopics(['t'])
    await assert.rejects(consumer.commitSync(), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })

    const staleMetadata = scene.application.wire.rewrite(MetadataResponse, (response) => ({
      ...response,
      topics: [{ name: 't', errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }]
    }))
    await admin.createTopics([{ name: 't', numPartitions: 1 }])
    await assert.rejects(consumer.commitSync(), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })

    staleMetadata.remove()
    assert.equal(await scene.application.committed(FIRST), undefined)
  }
)

scenario('a response without the group is not taken for a group without offsets', async (scene) => {
  scene.application.wire.rewrite(OffsetFetchResponse, () => ({ groups: [] }))
  await assert.rejects(scene.consumer().committed([FIRST]), { code: 'PROTOCOL_VIOLATION' })
})

for (const { error, events } of [
  { error: 'UNKNOWN_SERVER_ERROR', events: '' },
  { error: 'UNKNOWN_LEADER_EPOCH', events: '' },
  { error: 'TOPIC_AUTHORIZATION_FAILED', events: 'TOPIC_AUTHORIZATION_FAILED' }
] as const) {
  scenario(`a fetch that gets ${error} is repeated`, async (scene) => {
    scene.application.wire.rewriteOnce(FetchResponse, ({ responses: [{ topicId }] }) => ({
      responses: [{ topicId, partitions: [{ partitionIndex: 0, errorCode: ErrorCode[error] }] }]
    }))
    const consumer = scene.consumer()
    consumer.assign([FIRST])

    assert.equal(await scene.poll(consumer), events)
    assert.equal(scene.recordCount, 5)
  })
}

for (const { api, events, recordCount } of [
  { api: 'FETCH', events: /^UNSUPPORTED_VERSION/, recordCount: 0 },
  { api: 'OFFSET_FOR_LEADER_EPOCH', events: /^$/, recordCount: 3 }
] as const) {
  scenario(`a broker without ${api} delivers ${recordCount} records after a seek`, async (scene) => {
    scene.application.wire.limitVersions({ [ApiKey[api]]: -1 })
    const consumer = scene.consumer()
    consumer.assign([FIRST])
    consumer.seek(FIRST, { offset: 2, leaderEpoch: api === 'FETCH' ? -1 : 0 })

    assert.match(await scene.poll(consumer), events)
    assert.equal(scene.recordCount, recordCount)
  })
}

for (const { code, thrown } of [
  { code: 'GROUP_AUTHORIZATION_FAILED', thrown: 'GROUP_AUTHORIZATION_FAILED' },
  { code: 'UNKNOWN_MEMBER_ID', thrown: undefined }
] as const)
  scenario(`a run whose last commit gets ${code} ${thrown ? 'fails' : 'warns'}`, async (scene) => {
    const stop = new AbortController()
    scene.cluster.inject('OffsetCommit', { error: code })
    const consumer = scene.consumer({ enableAutoCommit: true })
    assert.equal((await settled(consumer.run('t', () => stop.abort(), { signal: stop.signal }))).code, thrown)
    assert.equal(/came too late/.test(scene.warnings.join()), thrown === undefined)
    assert.deepEqual(consumer.assignment(), [])
  })

scenario('a run and a stream end with the error of their poll, and free the consumer', async (scene) => {
  const consumer = scene.consumer()
  const code = 'GROUP_AUTHORIZATION_FAILED'
  scene.cluster.inject('OffsetFetch', { error: code })
  await assert.rejects(consumer.stream('t').next(), { code })
  assert.deepEqual(consumer.assignment(), [])
  await assert.rejects(consumer.run('t', fail), { code })
  await consumer.run('t', fail, { signal: AbortSignal.abort() })
})

scenario('a handler that outlasts the end of its run is aborted, and its record is not committed', async (scene) => {
  const stop = new AbortController()
  const signals: AbortSignal[] = []
  const running = scene
    .consumer({ enableAutoCommit: true })
    .run('t', (_, { signal }) => new Promise(() => signals.push(signal)), { signal: stop.signal })
  await scene.cluster.sleep(1000)
  stop.abort()
  await assert.rejects(running, /handlers that still run/)
  assert.deepEqual(new Set(signals.map(({ aborted }) => aborted)), new Set([true]))
  assert.equal((await scene.application.committed(FIRST)) ?? 0, 0)
})

scenario('a member that polls too late survives a refusal to leave', async (scene) => {
  const consumer = await scene.member({ ...CLASSIC, maxPollIntervalMs: 2000 })
  scene.cluster.inject('LeaveGroup', { close: 'after' })
  await scene.cluster.sleep(10_000)
  assert.equal(await scene.poll(consumer), 'lost assigned')
})

scenario('calls and settings that do not fit the consumer are refused', async (scene) => {
  const { kafka } = scene.application
  const [alone, manual, closed, member] = [kafka.consumer(), scene.consumer(), scene.consumer(), await scene.member()]
  manual.assign([FIRST])
  await closed.close()
  const refusals: [() => unknown, RegExp][] = [
    [() => alone.poll(0), /Nothing to read/],
    [() => alone.subscribe('t'), /give a group.id/],
    [() => alone.commitSync(OFFSETS), /no group.id/],
    [() => alone.groupMetadata(), /no group.id/],
    [() => alone.enforceRebalance(), /no group.id/],
    [() => alone.seek(FIRST, 0), /not assigned/],
    [() => manual.subscribe('t'), /unsubscribe first/],
    [() => member.assign([FIRST]), /unsubscribe first/],
    [() => Promise.all([member.poll(10), member.poll(10)]), /Another poll/],
    [() => closed.committed([FIRST]), /is closed/],
    [() => kafka.consumer({ enableAutoCommit: true }), /needs a group.id/],
    [() => scene.consumer({ groupProtocol: 'consumer', sessionTimeoutMs: 9000 }), /the brokers decide/],
    [() => scene.consumer({ partitionAssignmentStrategy: ['range', JAVA_RANGE] }), /twice/],
    [() => scene.consumer({ partitionAssignmentStrategy: ['fair'] }), /is not one of/],
    [() => kafka.transaction(scene.consumer({ enableAutoCommit: true }), fail), /enable.auto.commit=false/]
  ]
  for (const [attempt, expected] of refusals) await assert.rejects(async () => attempt(), expected)
})

async function recreateTopic({ cluster, application }: Scene, recordCount: number): Promise<void> {
  await cluster.admin.deleteTopics(['t'])
  await cluster.admin.createTopics([{ name: 't', numPartitions: 1 }])
  await application.fill(FIRST, recordCount, 'new')
}

scenario('a transaction does not commit a position in a deleted topic to a new one of its name', async (scene) => {
  const consumer = scene.consumer()
  consumer.assign([FIRST])
  await scene.poll(consumer)
  const [offsets, group] = [consumer.consumedOffsets(), consumer.groupMetadata()]
  await recreateTopic(scene, 8)

  const producer = scene.application.kafka.producer({ transactionalId: 'x' })
  const transaction = producer.transaction(({ sendOffsets }) => sendOffsets(offsets, group))

  await assert.rejects(transaction, /The topic t was deleted and created again/)
  assert.equal(await scene.application.committed(FIRST), undefined)
})

scenario(
  'a transaction that fails does not go back to its offsets in a topic that was created again',
  async (scene) => {
    const consumer = scene.consumer()
    consumer.assign([FIRST])
    await scene.poll(consumer)
    await scene.application.fill(FIRST, 1)
    const failure = scene.application.kafka.transaction(consumer, async () => {
      await recreateTopic(scene, 8)
      await scene.cluster.sleep(2000)
      fail()
    })
    await assert.rejects(failure, /a bug/)

    scene.recordCount = 0
    await scene.poll(consumer)
    assert.equal(scene.recordCount, 8)
  }
)

scenario('a stream that was left does not go back to its record in a topic that was created again', async (scene) => {
  const consumer = scene.consumer()
  consumer.assign([FIRST])
  await assert.rejects(async () => {
    for await (const record of consumer.stream()) {
      if (record.offset === 3) fail()
      record.ack()
    }
  }, /a bug/)
  await recreateTopic(scene, 8)

  await scene.poll(consumer)
  assert.equal(scene.recordCount, 8)
})
