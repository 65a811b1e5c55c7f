// What the broker does for members of a share group that call themselves workers.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { CONFIG_RESOURCE_GROUP } from '@odradek/metadata'
import { encodeBatch, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse } from '@odradek/protocol'
import { eventually } from '@odradek/testkit'
import { AcknowledgeType } from '../../src/share/shared-records.ts'
import type { RawClient } from '../support/raw-client.ts'
import { joinShareGroup } from '../support/share-worker.ts'
import { batchOf, createTopic, produce, startBroker, type TestBroker } from '../support/test-broker.ts'

const { ACCEPT, REJECT, RELEASE } = AcknowledgeType
const WINDOW = 100

let broker: TestBroker
let client: RawClient
before(async () => {
  broker = await startBroker({ overrides: { 'group.share.partition.max.record.locks': String(WINDOW) } })
  client = await broker.connect()
})
after(() => broker[Symbol.asyncDispose]())

const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index))

function whenParked(groupId: string, count: number) {
  const { partitions } = broker.server.sharing
  return eventually(() =>
    assert.equal(partitions.all().find((each) => each.groupId === groupId)?.fetchWaiters.size, count)
  )
}

test('every worker gets all partitions, without waiting for an interval', async () => {
  await createTopic(client, 'join', { partitions: 4 })
  const first = await joinShareGroup(broker, { topic: 'join' })
  const second = await joinShareGroup(broker, { topic: 'join', memberId: 'second' })

  assert.equal(first.heartbeats[0].heartbeatIntervalMs, 10, 'the interval is short while the state is created')
  assert.equal(second.heartbeats.length, 1)
  assert.ok(second.heartbeats[0].heartbeatIntervalMs >= 500)
  assert.deepEqual(second.partitions, [0, 1, 2, 3])
})

test('with latest, a new group gets the records that were sent after its worker began, and no earlier ones', async () => {
  const configs = [{ name: 'share.auto.offset.reset', value: 'latest', configOperation: 0 }]
  await client.call(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, {
    resources: [{ resourceType: CONFIG_RESOURCE_GROUP, resourceName: 'start', configs }]
  })
  await createTopic(client, 'start')
  const startMs = Date.now()
  await produce(client, 'start', encodeBatch({ records: [{ value: 'before' }], timestamp: startMs - 1 }))
  await produce(client, 'start', batchOf('while joining'))

  const worker = await joinShareGroup(broker, { topic: 'start', startMs })
  assert.deepEqual((await worker.fetch(10)).values, ['while joining'])
})

test('any number of jobs pass an unfinished one, and the stored state stays small and right', async () => {
  const topicId = await createTopic(client, 'long')
  await produce(client, 'long', batchOf('long'))
  await produce(client, 'long', batchOf(...numbers(20 * WINDOW)))
  const worker = await joinShareGroup(broker, { topic: 'long' })
  await worker.fetch(1)

  const passed: string[] = []
  const alternating = numbers(20).map((_, index) => (index % 2 === 0 ? ACCEPT : REJECT))
  for (let round = 0; round < WINDOW; round++) {
    const { acquired, values } = await worker.fetch(20)
    passed.push(...values)
    await worker.acknowledge(acquired, alternating)
  }
  assert.deepEqual(passed, numbers(20 * WINDOW))

  const { state } = await broker.server.sharing.state.readSummary({ groupId: 'long', topicId, partition: 0 })
  assert.ok(state !== undefined && state.batches.length < 150, `${state?.batches.length} ranges are stored`)

  // The end of the last session drops the state from memory.
  await worker.closeSession()
  await produce(client, 'long', batchOf('next'))
  const ordinary = await joinShareGroup(broker, { topic: 'long', memberId: 'java', isWorker: false })
  assert.deepEqual((await ordinary.fetch(50)).values, ['long'], "Kafka's window applies to other members")
  assert.deepEqual((await worker.fetch(50)).values, ['next'])
})

test('the window limits the unfinished records of workers', async () => {
  await createTopic(client, 'window')
  await produce(client, 'window', batchOf(...numbers(5 * WINDOW)))
  const worker = await joinShareGroup(broker, { topic: 'window' })

  assert.deepEqual((await worker.fetch(500)).values, numbers(WINDOW))
  assert.deepEqual((await worker.fetch(500, { maxWaitMs: 0 })).values, [])
})

test('a delivery counts unless the worker reports that no handler has seen it', async () => {
  await createTopic(client, 'unseen')
  await produce(client, 'unseen', batchOf('job'))
  const worker = await joinShareGroup(broker, { topic: 'unseen' })
  await worker.acknowledge((await worker.fetch(1)).acquired, [RELEASE])

  for (let round = 0; round < 12; round++) {
    const { acquired } = await worker.fetch(1)
    assert.equal(acquired[0].deliveryCount, 2)
    if (round % 2 === 0) await worker.acknowledge(acquired, [RELEASE], { isUnseen: true })
    else await worker.closeSession({ isUnseen: true })
  }
})

test('a job that a worker loses in its last delivery comes again, but not for ever', async () => {
  await createTopic(client, 'lost')
  await produce(client, 'lost', batchOf('job'))
  await produce(client, 'lost', batchOf('next'))
  const worker = await joinShareGroup(broker, { topic: 'lost' })

  for (let deliveryCount = 1; deliveryCount <= 25; deliveryCount++) {
    assert.deepEqual((await worker.fetch(1)).acquired, [{ firstOffset: 0, lastOffset: 0, deliveryCount }])
    await worker.closeSession()
  }
  assert.deepEqual((await worker.fetch(1)).values, ['next'])
})

test('the next request of a session ends its waiting fetch', { timeout: 60_000 }, async () => {
  await createTopic(client, 'parked')
  await produce(client, 'parked', batchOf('job'))
  const worker = await joinShareGroup(broker, { topic: 'parked' })
  const { acquired } = await worker.fetch(1)

  for (const send of [() => worker.acknowledge(acquired, [ACCEPT]), () => worker.closeSession()]) {
    const waiting = worker.fetch(1, { maxWaitMs: 600_000 })
    await whenParked('parked', 1)
    await send()
    assert.deepEqual((await waiting).values, [])
  }
})

test('waiting workers get equal parts of a backlog', async () => {
  await createTopic(client, 'fair')
  const workers = await Promise.all(numbers(4).map((memberId) => joinShareGroup(broker, { topic: 'fair', memberId })))
  const fetches = workers.map((worker) => worker.fetch(50))
  await whenParked('fair', 4)
  await produce(client, 'fair', batchOf(...numbers(40)))

  for (const { acquired } of await Promise.all(fetches)) {
    assert.equal(acquired[0].lastOffset - acquired[0].firstOffset + 1, 10)
  }
})

test('delayed records take no room in a fetch', async () => {
  await createTopic(client, 'delayed', { configs: { 'odradek.deliver.at.enable': 'true' } })
  const records = [{ value: 'tomorrow', headers: [{ key: 'deliverAt', value: String(Date.now() + 86_400_000) }] }]
  for (const value of ['a', 'b']) {
    for (let count = 0; count < WINDOW; count++)
      await produce(client, 'delayed', encodeBatch({ records, timestamp: Date.now() }))
    await produce(client, 'delayed', batchOf(value))
  }

  const worker = await joinShareGroup(broker, { topic: 'delayed' })
  assert.deepEqual((await worker.fetch(1)).values, ['a'])
  assert.deepEqual((await worker.fetch(1)).values, ['b'])
})

test('other members acquire no offset of a delayed record either', async () => {
  await createTopic(client, 'gaps', { configs: { 'odradek.deliver.at.enable': 'true' } })
  const member = await joinShareGroup(broker, { topic: 'gaps', isWorker: false })
  await eventually(async () => {
    await member.fetch(1, { maxWaitMs: 0 })
    assert.equal(broker.server.sharing.partitions.all().find(({ groupId }) => groupId === 'gaps')?.nextOffset, 0)
  })

  const later = { value: 'tomorrow', headers: [{ key: 'deliverAt', value: String(Date.now() + 86_400_000) }] }
  const records = [later, { value: 'a' }, { value: 'b' }, later, { value: 'c' }, later]
  const { baseOffset } = await produce(client, 'gaps', encodeBatch({ records, timestamp: Date.now() }))

  for (const offset of [baseOffset + 1, baseOffset + 2, baseOffset + 4]) {
    assert.deepEqual((await member.fetch(1)).acquired, [{ firstOffset: offset, lastOffset: offset, deliveryCount: 1 }])
  }
  assert.deepEqual((await member.fetch(1, { maxWaitMs: 0 })).acquired, [])
})

test('records taken out of a compressed batch keep their offset, time, key and headers', async () => {
  await createTopic(client, 'large')
  const sent = numbers(1000).map((text, offset) => ({
    offset,
    timestamp: Date.now() + offset,
    key: Buffer.from(text),
    value: Buffer.from(`job ${text}`),
    headers: [{ key: 'number', value: Buffer.from(text) }]
  }))
  await produce(client, 'large', encodeBatch({ records: sent, compression: 'gzip' }))
  const worker = await joinShareGroup(broker, { topic: 'large' })

  assert.deepEqual((await worker.fetch(3)).records, sent.slice(0, 3))
  await worker.acknowledge([{ firstOffset: 1, lastOffset: 1 }], [RELEASE])
  assert.deepEqual((await worker.fetch(3)).records, [sent[1], sent[3], sent[4]])
})

test('a fetch of at least 0 bytes waits for no record, and lists a partition when it is new to the session', {
  timeout: 60_000
}, async () => {
  await createTopic(client, 'idle', { partitions: 5 })
  const member = await joinShareGroup(broker, { topic: 'idle', isWorker: false })
  const fetch = () => member.fetch(1, { minBytes: 0, maxWaitMs: 600_000 })

  assert.deepEqual(member.partitions, [0, 1, 2, 3, 4])
  assert.deepEqual([(await fetch()).isListed, (await fetch()).isListed], [true, false])
  await produce(client, 'idle', batchOf('after the start'))
  assert.deepEqual((await fetch()).values, ['after the start'])
})
