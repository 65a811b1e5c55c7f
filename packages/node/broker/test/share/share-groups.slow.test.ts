// Share groups at the leader of a partition: the progress that it keeps, the records that it reads, and its dead
// letters.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import * as kafka from '@odradek/protocol'
import { formatFamilies } from '../../src/instruments/prometheus-text.ts'
import { shareFamilies } from '../../src/metrics/share-metrics.ts'
import { AcknowledgeType } from '../../src/share/shared-records.ts'
import { openGroup } from '../group-answers/play.ts'
import { overrides } from '../group-answers/scripts.ts'
import type { GroupSession } from '../group-answers/session.ts'
import { batchOf, createTopic, fetchOne, produce, startBroker, type TestBroker } from '../support/test-broker.ts'

const NO_WAIT = { maxWaitMs: 20 }
const DEAD_LETTERS = { 'errors.deadletterqueue.group.enable': 'true' }

let broker: TestBroker
const groups: GroupSession[] = []
before(async () => {
  const access = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true'
  }
  broker = await startBroker({
    overrides: { ...overrides, ...access, 'share.coordinator.state.topic.num.partitions': '1' }
  })
})
after(async () => {
  for (const { client } of groups) client.close()
  await broker[Symbol.asyncDispose]()
})

async function open(): Promise<GroupSession> {
  groups.push(await openGroup(broker.port, `g${groups.length}`))
  return groups[groups.length - 1]
}

const join = (group: GroupSession) => group.until(/b0/, () => group.share('m1', { topics: ['b'] }))

function logOf(topic: string) {
  return broker.server.replicas.get(topic, 0) ?? assert.fail(`${topic} has no partition here`)
}

for (const [change, act, expected] of [
  ['are reset', (group) => group.resetShare(2), /\[2-4 #1\]/],
  ['are deleted', (group) => group.deleteShareOffsets(), /\[0-4 #1\]/],
  ['are deleted with the group', (group) => group.delete(), /\[0-4 #1\]/]
] satisfies [string, (group: GroupSession) => Promise<string>, RegExp][]) {
  test(`finished records are delivered again when the offsets ${change}`, async () => {
    const group = await open()
    await group.produce(5)
    await group.beginSharing()
    await group.acquire('m1')
    await group.acknowledge('m1', 'ACCEPT', [0, 4])
    await group.endSharing('m1')
    assert.match(await act(group), /: ok$/)
    await join(group)
    assert.match(await group.acquire('m1', { maxWaitMs: 5_000 }), expected)
  })
}

test('a group keeps its start at the end of a partition, also before its first acknowledgement', async () => {
  const group = await open()
  await group.produce(2)
  await join(group)
  await group.acquire('m1', NO_WAIT)
  await group.until(/start 2 lag 0/, () => group.shareOffsets())
  await group.endSharing('m1')
  await group.produce(2)
  await join(group)
  assert.match(await group.acquire('m1'), /\[2-3 #1\]/)
})

test('deliveries of a replaced session still count after the last member has left', async () => {
  const group = await open()
  await group.produce(1)
  await group.beginSharing()
  await group.acquire('m1')
  group.shareEpochs.clear()
  await group.acquire('m1', { ...NO_WAIT, topics: [] })
  await group.endSharing('m1')
  assert.match(await group.acquire('m2', { maxWaitMs: 5_000 }), /\[0-0 #2\]/)
})

test('a partition without a state of the group has the error of Apache Kafka', async () => {
  const group = await open()
  await group.beginSharing()
  group.topicIds.set('b', group.topicIds.get('a') ?? '')
  await group.until(/UNKNOWN_SERVER_ERROR/, () => group.acquire('m1', NO_WAIT))
})

test('a session with thousands of missing partitions is not kept', async () => {
  const group = await open()
  const partitions = Array.from({ length: 2_000 }, (_, index) => ({ partitionIndex: index + 1 }))
  assert.match(
    await group.acquire('m1', { topics: [{ topicId: group.topicIds.get('b'), partitions }] }),
    /UNKNOWN_TOPIC_OR_PARTITION/
  )
  assert.match(await group.acquire('m1', NO_WAIT), /SHARE_SESSION_NOT_FOUND/)
})

test('a fetch acknowledges no records of a topic that its client may no longer read', async () => {
  const group = await open()
  await group.produce(1)
  await group.beginSharing()
  await group.acquire('m1')
  const denial = {
    resourceType: 2,
    resourcePatternType: 3,
    principal: 'User:*',
    host: '*',
    operation: 3,
    permissionType: 2
  }
  await group.client.call(kafka.CreateAclsRequest, kafka.CreateAclsResponse, 3, {
    creations: [{ ...denial, resourceName: group.topicName('b') }]
  })
  await group.until(/TOPIC_AUTHORIZATION_FAILED/, () => group.acquire('m1', NO_WAIT))
  const acknowledgementBatches = [{ firstOffset: 0, lastOffset: 0, acknowledgeTypes: [AcknowledgeType.ACCEPT] }]
  const topics = [{ topicId: group.topicIds.get('b'), partitions: [{ partitionIndex: 0, acknowledgementBatches }] }]
  const body = { groupId: group.groupId, memberId: 'm1', shareSessionEpoch: group.shareEpochs.get('m1'), topics }
  const { responses } = await group.client.call(kafka.ShareFetchRequest, kafka.ShareFetchResponse, 2, body)
  assert.equal(responses[0].partitions[0].acknowledgeErrorCode, kafka.ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})

test('a fetch reads little more of a backlog than it delivers', async (t) => {
  const group = await open()
  const batch = batchOf(...Array.from({ length: 100 }, () => 'v'.repeat(1_000)))
  for (let count = 0; count < 80; count++) await produce(group.client, group.topicName('b'), batch)
  await group.beginSharing()
  assert.match(await group.acquire('m1'), /\[0-499 #1\]/)
  const { mock } = t.mock.method(logOf(group.topicName('b')).log, 'read')
  assert.match(await group.acquire('m1'), /\[500-999 #1\]/)
  let bytes = 0
  for (const { result } of mock.calls) bytes += (await result)?.sizeInBytes ?? 0
  assert.ok(bytes < 1_200_000, `${bytes} bytes were read`)
})

async function beginWithDeadLetters(group: GroupSession, configs: Record<string, string> = {}): Promise<string> {
  const name = `dlq.${group.groupId}`
  await createTopic(group.client, name, { configs: { ...DEAD_LETTERS, ...configs } })
  await group.beginSharing({
    'errors.deadletterqueue.topic.name': name,
    'errors.deadletterqueue.copy.record.enable': 'true'
  })
  await group.acquire('m1')
  return name
}

async function letterSizes({ client }: GroupSession, topic: string): Promise<(number | undefined)[]> {
  const { records } = await fetchOne(client, topic, 0)
  return kafka
    .iterateBatches(records ?? Buffer.alloc(0))
    .flatMap((batch) => kafka.decodeRecords(batch).map(({ value }) => value?.length))
}

test('dead letters keep to the size limit of their topic, and one that is too large has only its headers', async () => {
  const group = await open()
  await produce(
    group.client,
    group.topicName('b'),
    batchOf(...[3_000, 3_000, 9_000, 3_000].map((size) => 'v'.repeat(size)))
  )
  const topic = await beginWithDeadLetters(group, { 'max.message.bytes': '5000' })
  await group.acknowledge('m1', 'REJECT', [0, 3])
  assert.deepEqual(await letterSizes(group, topic), [3_000, 3_000, undefined, 3_000])
})

test('a dead letter waits for a topic that has no leader for a moment', async (t) => {
  const group = await open()
  await group.produce(1)
  const topic = await beginWithDeadLetters(group)
  t.mock.method(logOf(topic), 'checkLeader', () => kafka.ErrorCode.NOT_LEADER_OR_FOLLOWER, { times: 2 })
  assert.match(await group.acknowledge('m1', 'REJECT', [0, 0]), /ok$/)
  assert.deepEqual(await letterSizes(group, topic), [5])
  const { totalproducerequests, ...others } = deadLetterMetrics(group)
  assert.deepEqual(others, { recordcount_count: 1, failedproducerequests: 0 })
  assert.ok(totalproducerequests > 1, 'the retry is counted')
})

test('a dead letter that cannot be written is counted as a failure', async () => {
  const group = await open()
  await group.produce(1)
  await beginWithDeadLetters(group, { 'errors.deadletterqueue.group.enable': 'false' })
  await group.acknowledge('m1', 'REJECT', [0, 0])
  assert.deepEqual(deadLetterMetrics(group), {
    recordcount_count: 0,
    totalproducerequests: 0,
    failedproducerequests: 1
  })
})

function deadLetterMetrics({ groupId }: GroupSession): Record<string, number> {
  const text = [...formatFamilies(shareFamilies(broker.server.sharing))].join('')
  const lines = text.matchAll(new RegExp(`_deadletterqueue(\\w+)_total\\{group="${groupId}"\\} (\\d+)`, 'g'))
  return Object.fromEntries(lines.map(([, name, value]) => [name, Number(value)]))
}

test('a ShareFetch without room for its session is not kept for as long as its client asks', async (t) => {
  const group = await open()
  const delays: number[] = []
  t.mock.method(broker.server.sharing.partitions.sessions, 'create', () => {
    // The handler's delay is the next timer, and ends at once.
    const schedule = t.mock.method(broker.world.timers, 'schedule', (ms: number, callback: () => void) => {
      delays.push(ms)
      schedule.mock.restore()
      return broker.world.timers.schedule(0, callback)
    })
    return kafka.ErrorCode.SHARE_SESSION_LIMIT_REACHED
  })
  const body = { groupId: 'g', memberId: 'm', shareSessionEpoch: 0, maxWaitMs: 2 ** 31 - 1 }
  const { errorCode } = await group.client.call(kafka.ShareFetchRequest, kafka.ShareFetchResponse, 1, body)
  assert.deepEqual([errorCode, delays], [kafka.ErrorCode.SHARE_SESSION_LIMIT_REACHED, [2_000]])
})

test('the offsets of thousands of groups are described in their order', async () => {
  const { client } = await open()
  const ids = Array.from({ length: 2_150 }, (_, index) => `many${index}`)
  const body = { groups: ids.map((groupId) => ({ groupId, topics: [] })) }
  const response = await client.call(
    kafka.DescribeShareGroupOffsetsRequest,
    kafka.DescribeShareGroupOffsetsResponse,
    0,
    body
  )
  assert.deepEqual(
    response.groups.map(({ groupId }) => groupId),
    ids
  )
})

test('a group that reads committed records gets none of an aborted transaction, even after its member has left', async () => {
  const group = await open()
  const name = group.topicName('b')
  await group.produce(1)
  for (const [baseSequence, transactionResult] of [false, true].entries()) {
    const producer = { producerId: 7, producerEpoch: 0 }
    const batch = kafka.encodeBatch({
      ...producer,
      baseSequence,
      isTransactional: true,
      records: [{ value: 'v' }],
      timestamp: Date.now()
    })
    assert.equal(logOf(name).append(batch, { origin: 'client', now: Date.now() }).errorCode, 0)
    const markers = [{ ...producer, transactionResult, topics: [{ name, partitionIndexes: [0] }] }]
    await group.client.call(kafka.WriteTxnMarkersRequest, kafka.WriteTxnMarkersResponse, 1, { markers })
  }
  await group.beginSharing({ 'share.isolation.level': 'read_committed' })
  assert.match(await group.acquire('m1'), /\[0-0 #1,2-4 #1\]/)
  assert.match(await group.acknowledge('m1', 'RELEASE', [1, 1]), /INVALID_RECORD_STATE/)
  await group.endSharing('m1')
  assert.match(await group.acquire('m2'), /\[0-0 #2,2-4 #2\]/)
})

test('a member that leaves releases its own records and no others, and cannot acknowledge those', async () => {
  const group = await open()
  await group.beginSharing()
  for (const member of ['m1', 'm2']) {
    await group.produce(1)
    await group.acquire(member)
  }
  assert.match(await group.acknowledge('m1', 'ACCEPT', [1, 1]), /INVALID_RECORD_STATE/)
  await group.endSharing('m1')
  assert.match(await group.acquire('m2'), /\[0-0 #2\]/)
  assert.match(await group.acknowledge('m2', 'ACCEPT', [0, 1]), /: ok$/)
})

test('a group continues after released records that were deleted, and learns that its log has failed', async () => {
  const group = await open()
  await group.produce(2)
  await group.produce(2)
  await group.beginSharing()
  await group.acquire('m1')
  await group.acknowledge('m1', 'RELEASE', [0, 3])
  const partition = logOf(group.topicName('b'))
  partition.log.advanceLogStartOffset(2)
  assert.match(await group.acquire('m1'), /\[2-3 #2\]/)
  partition.fail(kafka.ErrorCode.KAFKA_STORAGE_ERROR)
  assert.match(await group.acknowledge('m1', 'ACCEPT', [2, 3]), /KAFKA_STORAGE_ERROR/)
  assert.ok(broker.server.sharing.partitions.all().every(({ groupId }) => groupId !== group.groupId))
})
