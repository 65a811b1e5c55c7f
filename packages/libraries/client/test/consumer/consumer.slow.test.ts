// The consumer on real brokers in virtual time: a log that can lose its leader, its tail and its start, and a group
// that can forget its member.
import assert from 'node:assert/strict'
import {
  ConsumerGroupHeartbeatResponse,
  ErrorCode,
  FetchRequest,
  FetchResponse,
  JoinGroupRequest,
  MetadataRequest,
  MetadataResponse,
  OffsetCommitRequest
} from '@odradek/protocol'
import type { Consumer, ConsumerOptions } from '../../src/index.ts'
import { type Application, scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ replicas: { a: [[1]] }, settings: { 'auto.create.topics.enable': 'false' } })
const A0 = { topic: 'a', partition: 0 }
const A1 = { topic: 'a', partition: 1 }
const EARLIEST = { autoOffsetReset: 'earliest' } as const
const IN_GROUP = { ...EARLIEST, groupId: 'g', enableAutoCommit: false } as const

const range = (from: number, to: number) => Array.from({ length: to - from }, (_, at) => from + at)

async function take(consumer: Consumer, count: number) {
  const taken = []
  while (taken.length < count) {
    const records = await consumer.poll(10_000)
    assert.ok(!records.isEmpty, `nothing within 10 s after ${taken.length} records`)
    taken.push(...records)
  }
  return taken
}

const takeOffsets = async (consumer: Consumer, count: number) =>
  (await take(consumer, count)).map(({ offset }) => offset)
const takeValues = async (consumer: Consumer, count: number) =>
  (await take(consumer, count)).map(({ value }) => String(value))

async function pollFor({ cluster }: Application, consumer: Consumer, durationMs: number): Promise<void> {
  for (const endMs = cluster.sim.nowMs + durationMs; cluster.sim.nowMs < endMs;) await consumer.poll(500)
}

function assigned({ kafka }: Application, options: ConsumerOptions = {}): Consumer {
  const consumer = kafka.consumer({ ...EARLIEST, ...options })
  consumer.assign([A0])
  return consumer
}

scenario(
  'the consumer finds a new leader and continues at its position',
  async (application) => {
    await application.fill(A0, 5)
    const consumer = assigned(application)
    assert.deepEqual(await takeOffsets(consumer, 5), range(0, 5))

    await application.moveLeader(A0, 2)
    await application.fill(A0, 5)
    assert.deepEqual(await takeOffsets(consumer, 5), range(5, 10))
  },
  { brokerCount: 2, replicas: { a: [[1, 2]] } }
)

const UNCLEAN = { brokerCount: 3, replicas: { a: [[2, 3]] }, settings: { 'replica.lag.time.max.ms': '1000' } }

/** Both replicas get the offsets 0 to 6, and only the leader gets 7 to 19. */
async function leaveFollowerBehind(application: Application): Promise<void> {
  await application.fill(A0, 7, 'both')
  application.cluster.sim.network.partition('broker-2', 'broker-3')
  await application.fill(A0, 13, 'lost')
}

/** The follower becomes the leader, and gets other records for the offsets 7 to 26. */
async function electUncleanly(application: Application): Promise<void> {
  await application.cluster.stopBroker(2)
  await application.cluster.admin.electLeaders('UNCLEAN', [A0])
  await application.fill(A0, 20, 'new')
}

scenario(
  'after an unclean election a consumer reads again from where the logs diverge, or fails without a reset strategy',
  async (application) => {
    await leaveFollowerBehind(application)
    const resetting = assigned(application)
    const strict = assigned(application, { autoOffsetReset: 'none' })
    const slow = assigned(application, { maxPollRecords: 5 })
    strict.seek(A0, 0)
    await take(resetting, 20)
    await take(strict, 20)
    await take(slow, 5)
    const committing = assigned(application, IN_GROUP)
    await take(committing, 20)
    await committing.commitSync()

    await electUncleanly(application)
    await application.cluster.sleep(2_000)

    assert.equal((await takeValues(resetting, 1))[0], 'new0')
    await assert.rejects(strict.poll(10_000), { code: 'LOG_TRUNCATED' })
    const afterFetched = await takeValues(slow, 4)
    assert.deepEqual(afterFetched.slice(0, 4), ['both5', 'both6', 'new0', 'new1'], 'fetched records are dropped')

    const [afterCommitted] = await takeValues(assigned(application, IN_GROUP), 1)
    assert.equal(afterCommitted, 'new0', 'a committed offset is checked against its epoch')
    const strictSuccessor = assigned(application, { ...IN_GROUP, autoOffsetReset: 'none' })
    await assert.rejects(strictSuccessor.poll(10_000), { code: 'LOG_TRUNCATED' })
  },
  UNCLEAN
)

scenario(
  'a truncation moves the position only when the delivered records are finished',
  async (application) => {
    await leaveFollowerBehind(application)
    const consumer = assigned(application)
    const stream = consumer.stream(undefined, { ack: 'manual' })
    const delivered = []
    while (delivered.length < 20) delivered.push((await stream.next()).value)

    await electUncleanly(application)
    const next = stream.next()
    assert.equal(await Promise.race([next, application.cluster.sleep(5_000)]), undefined, 'the stream waits')

    for (const record of delivered) record?.ack()
    assert.equal(String((await next).value?.value), 'new0')
    await stream.return()
  },
  UNCLEAN
)

scenario('a deleted offset is reset by auto.offset.reset, or is an error that names it', async (application) => {
  await application.fill(A0, 50)
  await application.cluster.admin.deleteRecords([{ ...A0, beforeOffset: 40 }])
  const [resetting, strict] = [assigned(application), assigned(application, { autoOffsetReset: 'none' })]
  for (const consumer of [resetting, strict]) consumer.seek(A0, 3)

  assert.deepEqual(await takeOffsets(resetting, 10), range(40, 50))
  await assert.rejects(strict.poll(10_000), { code: 'OFFSET_OUT_OF_RANGE', message: /a-0 has no offset 3/ })
})

/** Appends the offsets 10 to 104 and deletes all before 100, while the consumer cannot fetch. */
async function overtakeConsumer(application: Application): Promise<void> {
  using _ = application.cluster.inject('Fetch', { close: 'before' })
  application.cluster.sim.network.resetConnections('application', 'broker-1')
  await application.fill(A0, 95)
  await application.cluster.admin.deleteRecords([{ ...A0, beforeOffset: 100 }])
}

scenario('a lost position is reset only after the handlers of earlier records have finished', async (application) => {
  await application.fill(A0, 10)
  const handled: number[] = []
  const stop = new AbortController()
  const handle = async ({ offset }: { offset: number }): Promise<void> => {
    if (offset === 0) await overtakeConsumer(application)
    await application.cluster.sleep(300)
    handled.push(offset)
    if (offset === 104) stop.abort()
  }

  await assigned(application).run(undefined, handle, { signal: stop.signal })
  assert.deepEqual(handled, [...range(0, 10), ...range(100, 105)])
})

scenario('a reader without acknowledgements delays the reset of a lost position by a minute', async (application) => {
  await application.fill(A0, 10)
  const stream = assigned(application).stream(undefined, { ack: 'manual' })
  for (const offset of range(0, 10)) assert.equal((await stream.next()).value?.offset, offset)

  await overtakeConsumer(application)
  const next = stream.next()
  const waitedMs = await application.measureMs(next)
  assert.equal((await next).value?.offset, 100)
  assert.ok(waitedMs > 50_000 && waitedMs < 70_000, `${waitedMs} ms`)
  await stream.return()
})

scenario(
  'a partition starts at its committed offset, also at 0, and otherwise by its strategy',
  async (application) => {
    const { cluster } = application
    await application.fill(A0, 90)
    const producer = cluster.kafka.producer({ transactionalId: 'open' })
    await producer.initTransactions()
    producer.beginTransaction()
    await producer.send('a', { value: 'undecided' })
    await cluster.admin.deleteRecords([{ ...A0, beforeOffset: 10 }])
    await cluster.sleep(5_000)

    const cases = [
      { autoOffsetReset: 'latest', committed: 0, position: 0 },
      { autoOffsetReset: 'earliest', committed: 42, position: 42 },
      { autoOffsetReset: 'earliest', position: 10 },
      { autoOffsetReset: 'latest', position: 90 },
      { autoOffsetReset: 'by_duration:PT1S', position: 90 }
    ] as const
    for (const [at, row] of cases.entries()) {
      const groupId = `g${at}`
      if ('committed' in row) await cluster.admin.alterConsumerGroupOffsets(groupId, [{ ...A0, offset: row.committed }])
      const { autoOffsetReset } = row
      const consumer = assigned(application, { groupId, autoOffsetReset, isolationLevel: 'read_committed' })
      assert.equal(await consumer.position(A0), row.position, JSON.stringify(row))
      await consumer.close()
    }
  }
)

scenario('the offset of an open transaction is awaited, and is not taken for a missing one', async (application) => {
  await application.fill(A0, 50)
  const producer = application.cluster.kafka.producer({ transactionalId: 'open' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.sendOffsetsToTransaction([{ ...A0, offset: 42 }], 'g')

  const position = assigned(application, IN_GROUP).position(A0)
  await application.cluster.sleep(1_000)
  await producer.commitTransaction()
  assert.equal(await position, 42)
})

scenario('a recreated topic is read from its beginning, and gets no offset of the deleted one', async (application) => {
  const { cluster } = application
  await application.fill(A0, 10, 'old')
  const consumer = assigned(application, { ...IN_GROUP, autoOffsetReset: 'latest' })
  consumer.seek(A0, 0)
  await take(consumer, 10)

  await cluster.admin.deleteTopics(['a'])
  await cluster.createTopics({ a: 1 })
  await application.fill(A0, 20, 'new')
  await consumer.commitSync().catch(() => {})
  assert.notEqual(await application.committed(A0), 10)
  assert.equal((await takeValues(consumer, 1))[0], 'new0')
})

scenario(
  'a partition without a leader does not delay the first position of another',
  async (application) => {
    await application.fill(A0, 10)
    await application.cluster.stopBroker(2)
    const consumer = application.kafka.consumer(EARLIEST)
    consumer.assign([A0, A1])
    assert.equal((await consumer.poll(3_000)).count, 10)
  },
  { brokerCount: 2, replicas: { a: [[1], [2]] } }
)

scenario(
  'the consumer reads from the replica in its rack, and asks the leader when that one lacks its offset',
  async (application) => {
    const { wire } = application
    await application.fill(A0, 10)
    const errorCode = ErrorCode.OFFSET_OUT_OF_RANGE
    let isFollowerBehind = false
    wire.rewrite(FetchResponse, (response, request) => {
      const [asked] = request.read(FetchRequest).topics
      const respond = (partition: object) => ({ responses: [{ topicId: asked?.topicId, partitions: [partition] }] })
      if (request.host === 'broker-1' && !isFollowerBehind) return respond({ preferredReadReplica: 2 })
      if (request.host === 'broker-2' && isFollowerBehind) return respond({ errorCode })
      return { ...response, sessionId: 0 }
    })
    const consumer = assigned(application, { clientRack: 'near' })
    assert.deepEqual(await takeOffsets(consumer, 10), range(0, 10))
    assert.equal(wire.sent(FetchRequest, 'broker-1')[0].rackId, 'near')

    isFollowerBehind = true
    await application.fill(A0, 10)
    assert.deepEqual(await takeOffsets(consumer, 10), range(10, 20), 'the position is not reset')
  },
  { brokerCount: 2, replicas: { a: [[1, 2]] } }
)

scenario(
  'a coordinator without KIP-848 gets the classic protocol, unless group.protocol is set',
  async (application) => {
    const { kafka, cluster } = application
    await application.fill(A0, 10)
    const refusals = cluster.inject('ConsumerGroupHeartbeat', { error: 'UNSUPPORTED_VERSION' })

    const consumer = kafka.consumer(IN_GROUP)
    consumer.subscribe('a')
    assert.deepEqual(await takeOffsets(consumer, 10), range(0, 10))
    assert.equal(refusals.count, 1)

    const strict = kafka.consumer({ groupId: 'strict', groupProtocol: 'consumer' })
    strict.subscribe('a')
    await assert.rejects(strict.poll(5_000), { code: 'UNSUPPORTED_VERSION', message: /set group\.protocol=classic$/ })
  }
)

scenario('a leader assigns again when a topic of another member grows, and only then', async (application) => {
  const { cluster, wire } = application
  await cluster.createTopics({ other: 1 })
  const classic = { ...IN_GROUP, groupProtocol: 'classic', heartbeatIntervalMs: 500 } as const
  const leader = application.kafka.consumer({ ...classic, metadataMaxAgeMs: 3_000 })
  leader.subscribe('a')
  await pollFor(application, leader, 1_000)
  const member = cluster.kafka.consumer(classic)
  member.subscribe('other')
  const pollBoth = (ms: number) => Promise.all([leader, member].map((each) => pollFor(application, each, ms)))

  await pollBoth(3_000)
  const joinCount = wire.sent(JoinGroupRequest).length
  await pollBoth(10_000)
  assert.equal(wire.sent(JoinGroupRequest).length, joinCount, 'the leader does not forget the topic')

  await cluster.admin.createPartitions({ other: 2 })
  await pollBoth(5_000)
  assert.equal(member.assignment().length, 2)
})

/** A member of a classic group that notes the calls of its listener. */
function classicMember({ kafka }: Application, options: ConsumerOptions) {
  const events: string[] = []
  const consumer = kafka.consumer({
    ...EARLIEST,
    groupId: 'g',
    groupProtocol: 'classic',
    partitionAssignmentStrategy: 'range',
    heartbeatIntervalMs: 100,
    autoCommitIntervalMs: 60_000,
    ...options
  })
  consumer.subscribe('a', {
    onAssigned: () => void events.push('assigned'),
    onRevoked: () => void events.push('revoked'),
    onLost: () => void events.push('lost')
  })
  return { consumer, events }
}

/** Removes the member from its group just before its next join arrives. */
function forgetAtJoin({ cluster }: Application): void {
  void cluster.before('JoinGroup', () => cluster.admin.removeMembersFromConsumerGroup('g'))
}

scenario('a member that the group forgot while it gave up partitions commits its next ones', async (application) => {
  await application.fill(A0, 10)
  const { consumer, events } = classicMember(application, {})
  await take(consumer, 10)

  forgetAtJoin(application)
  consumer.enforceRebalance()
  await application.fill(A0, 10)
  await pollFor(application, consumer, 2_000)
  consumer.enforceRebalance()
  await pollFor(application, consumer, 2_000)

  assert.deepEqual(events, ['assigned', 'revoked', 'assigned', 'revoked', 'assigned'])
  assert.equal(await application.committed(A0), 20)
})

scenario(
  'a cooperative member that the group forgot loses its partitions before it gets new ones',
  async (application) => {
    await application.fill(A0, 10)
    const { consumer, events } = classicMember(application, { partitionAssignmentStrategy: 'cooperative-sticky' })
    await take(consumer, 10)

    forgetAtJoin(application)
    consumer.enforceRebalance()
    await pollFor(application, consumer, 2_000)
    assert.deepEqual(events, ['assigned', 'lost', 'assigned'])
  }
)

scenario('a member does not get partitions that it gained and lost again before it polled', async (application) => {
  const { cluster } = application
  await application.fill(A0, 10)
  const { consumer, events } = classicMember(application, { maxPollIntervalMs: 2_000 })
  const leaves = cluster.inject('LeaveGroup', {})
  cluster.inject('JoinGroup', { delayMs: 200 })
  await application.committed(A0)

  await consumer.poll(100)
  await cluster.sleep(5_000)
  assert.equal(leaves.count, 1)
  assert.deepEqual(await takeOffsets(consumer, 10), range(0, 10))
  assert.deepEqual(events, ['assigned'])
})

scenario('offsets are committed again for a while after a lost commit, which may arrive late', async (application) => {
  const { cluster, wire } = application
  await application.fill(A0, 5)
  const { consumer } = classicMember(application, { autoCommitIntervalMs: 500 })
  // The client gives this commit up after its request timeout, and the broker gets it after later ones.
  const offsets: (number | undefined)[] = []
  cluster.inject('OffsetCommit', { delayMs: 4_000, times: 1 })
  await take(consumer, 5)
  await pollFor(application, consumer, 1_000)
  await application.fill(A0, 5)
  for (let step = 0; step < 20; step++) {
    await pollFor(application, consumer, 500)
    offsets.push(await application.committed(A0))
  }
  assert.equal(offsets.at(-1), 10, `committed offsets: ${offsets}`)

  const commitCount = wire.sent(OffsetCommitRequest).length
  await pollFor(application, consumer, 2_000)
  assert.equal(wire.sent(OffsetCommitRequest).length, commitCount, 'confirmed offsets are not committed again')
})

scenario('a position is found although the epoch of the member is stale, or it is fenced', async (application) => {
  const { cluster, kafka, wire } = application
  await application.fill(A0, 10)
  cluster.inject('OffsetFetch', { error: 'STALE_MEMBER_EPOCH', times: 1 })
  const unknown = cluster.inject('OffsetFetch', { error: 'UNKNOWN_MEMBER_ID', times: 1 })
  wire.rewriteOnce(ConsumerGroupHeartbeatResponse, () =>
    unknown.count > 0 ? { errorCode: ErrorCode.FENCED_MEMBER_EPOCH } : undefined
  )

  const consumer = kafka.consumer({ ...IN_GROUP, groupProtocol: 'consumer' })
  consumer.subscribe('a')
  assert.deepEqual(await takeOffsets(consumer, 10), range(0, 10))
  assert.equal(unknown.count, 1)
})

scenario(
  'a member of KIP-848 keeps its assignment while the names of its topics are unavailable',
  async (application) => {
    const { kafka, wire } = application
    await application.fill(A0, 10)
    const outage = wire.rewrite(MetadataResponse, (_, request) =>
      request.read(MetadataRequest).topics?.length === 1 ? 'hang up' : undefined
    )
    const consumer = kafka.consumer({ ...IN_GROUP, groupProtocol: 'consumer' })
    consumer.subscribe({ regex: 'a' })
    await pollFor(application, consumer, 12_000)

    outage.remove()
    assert.deepEqual(await takeOffsets(consumer, 10), range(0, 10))
  }
)
