import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  DELIVER_AT_HEADER,
  ErrorCode,
  encodeBatch,
  JOB_ID_HEADER,
  type ProduceResponse,
  toCommandHeaders
} from '@odradek/protocol'
import { type LogConfig, parseProducerSnapshot } from '@odradek/storage'
import { produceHandler } from '../../src/handlers/00-produce.ts'
import { PartitionDelivery } from '../../src/queue/delivery/partition-delivery.ts'
import { callHandler, contextFor } from '../support/virtual-handlers.ts'
import { TOPIC_ID, VirtualNode } from '../support/virtual-node.ts'

const { NONE, OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, REQUEST_TIMED_OUT } = ErrorCode
const SEQUENCES = 2 ** 31

async function openLeader(replicas: number[], settings: Record<string, string> = {}) {
  const node = await VirtualNode.open(settings)
  const partition = await node.addReplica({ records: 0, replicas })
  const broker = Object.assign(node, { metadata: { isIsolated: false }, ownEndpoint: () => undefined })

  const startMs = node.world.clock.now()

  /** Returns the error code and the base offset. */
  async function produce(sequence: number, { producerId = 7, producerEpoch = 0, count = 2, acks = -1 } = {}) {
    const producer = { producerId, producerEpoch, baseSequence: sequence % SEQUENCES }
    const values = Array.from({ length: count }, () => ({ value: 'v'.repeat(10_000) }))
    const records = encodeBatch({ ...producer, timestamp: startMs, records: values })
    return send(records, acks)
  }

  async function send(records: Buffer, acks = -1) {
    const topicData = [{ topicId: TOPIC_ID, partitionData: [{ index: 0, records }] }]
    const response = callHandler<ProduceResponse>(
      produceHandler,
      broker,
      {
        acks,
        transactionalId: null,
        timeoutMs: 1000,
        topicData
      },
      contextFor(produceHandler.api.key, produceHandler.maxVersion, { now: node.world.clock.now() })
    )
    await node.world.advance(1000)
    const { errorCode, baseOffset } = (await response).responses[0].partitionResponses[0]
    return [errorCode, baseOffset]
  }
  return { broker, partition, log: partition.log, produce, send, startMs }
}

for (const first of [0, 40, SEQUENCES - 7]) {
  test(`after a snapshot is loaded, exactly the stored batches from sequence ${first} on are acknowledged`, async () => {
    const { log, produce } = await openLeader([1])
    for (let index = 0; index < 20; index++) {
      await produce(first + 2 * index)
      await produce(first + 2 * index, { producerId: 8 })
    }
    const { producers } = log.state
    producers.load(parseProducerSnapshot(producers.snapshot()) ?? assert.fail(), 80)

    for (let index = 0; index < 20; index++) assert.deepEqual(await produce(first + 2 * index), [NONE, 4 * index])
    const refused = [OUT_OF_ORDER_SEQUENCE_NUMBER, -1]
    assert.deepEqual(await produce(first + SEQUENCES - 2), refused, 'before the first batch')
    assert.deepEqual(await produce(first + 42), refused, 'after a gap')
    assert.deepEqual(await produce(first, { count: 3 }), refused, 'another length')
    assert.equal(log.logEndOffset, 80)

    await produce(0, { producerEpoch: 1, count: 50 })
    await produce(50, { producerEpoch: 1 })
    producers.load(parseProducerSnapshot(producers.snapshot()) ?? assert.fail(), 132)
    assert.deepEqual(await produce(first, { producerEpoch: 1 }), refused, 'stored in an earlier epoch')
    assert.deepEqual(await produce(first), [INVALID_PRODUCER_EPOCH, -1])
  })
}

/** The ways in which a broker changes a batch before it stores it. */
const REWRITES: Record<string, { config?: Partial<LogConfig>; delaysMs?: number[] }> = {
  'stores them unchanged': {},
  'sets the log append time': { config: { messageTimestampType: 'LogAppendTime' } },
  'compresses them': { config: { compressionType: 'gzip' } },
  'compresses them and sets the time': { config: { compressionType: 'zstd', messageTimestampType: 'LogAppendTime' } },
  'holds one record back': { delaysMs: [0, 1e7] },
  'holds all records back': { delaysMs: [2e7, 1e7] },
  'holds a record back and sets the time': { delaysMs: [1e7, 0], config: { messageTimestampType: 'LogAppendTime' } }
}

for (const [rewrite, { config, delaysMs = [0, 0] }] of Object.entries(REWRITES)) {
  for (const hasNewLeader of [false, true]) {
    test(`other records with old sequence numbers are refused if the broker ${rewrite} (new leader: ${hasNewLeader})`, async () => {
      const { broker, partition, log, send, startMs } = await openLeader([1])
      log.updateConfig({ ...log.config, ...config })
      const delivery = new PartitionDelivery(broker.world, partition)
      partition.clientLog = delivery
      const batch = (index: number, { last = 'b', key = 'k', timestamp = startMs } = {}) => {
        const records = ['a', last].map((value, at) => {
          const headers = delaysMs[at] ? [{ key: DELIVER_AT_HEADER, value: String(startMs + delaysMs[at]) }] : []
          return { key, value, headers }
        })
        return encodeBatch({ producerId: 7, producerEpoch: 0, baseSequence: 2 * index, timestamp, records })
      }

      const results = []
      for (let index = 0; index < 10; index++) {
        if (index === 4 && hasNewLeader) {
          const { leaderId: leader, leaderEpoch, partitionEpoch, isr, replicas } = partition
          partition.setState({
            leader,
            isr,
            replicas,
            leaderEpoch: leaderEpoch + 1,
            partitionEpoch: partitionEpoch + 1
          })
        }
        results.push(await send(batch(index)))
      }

      const refused = [OUT_OF_ORDER_SEQUENCE_NUMBER, -1]
      for (let index = 0; index < 4; index++) {
        assert.deepEqual(await send(batch(index, { last: 'c' })), refused, 'another value')
        assert.deepEqual(await send(batch(index, { key: 'l' })), refused, 'another key')
        if (!config?.messageTimestampType || !delaysMs[0])
          assert.deepEqual(
            await send(batch(index, { timestamp: startMs + 1 })),
            refused,
            'the same content, sent later'
          )
        assert.deepEqual(await send(batch(index)), [NONE, results[index][1]], 'a true retry')
      }
      delivery.close()
    })
  }
}

test('a late retry is acknowledged only when it is committed', async () => {
  const { partition, produce } = await openLeader([1, 2])
  for (let index = 0; index < 8; index++) await produce(2 * index)
  assert.deepEqual(await produce(2), [REQUEST_TIMED_OUT, -1])

  partition.onFollowerFetch({ replicaId: 2, brokerEpoch: 200, fetchOffset: 16, logStartOffset: 0 })
  assert.deepEqual(await produce(2), [NONE, 2])
})

test('a leader without a quorum redirects a gap in the sequence, but refuses a restarted sequence', async () => {
  const { broker, partition, produce } = await openLeader([1, 2])
  for (let index = 0; index < 8; index++) await produce(2 * index)
  partition.onFollowerFetch({ replicaId: 2, brokerEpoch: 200, fetchOffset: 16, logStartOffset: 0 })
  broker.metadata.isIsolated = true
  assert.deepEqual(await produce(18), [ErrorCode.NOT_LEADER_OR_FOLLOWER, -1])
  for (const sequence of [0, 14])
    assert.deepEqual(await produce(sequence, { count: 1 }), [OUT_OF_ORDER_SEQUENCE_NUMBER, -1])
})

test('under the plain rules, a late retry gets a sequence error, as in Apache Kafka', async () => {
  const { produce } = await openLeader([1], { 'odradek.failover.rules.enable': 'false' })
  for (let index = 0; index < 8; index++) await produce(2 * index)
  assert.deepEqual(await produce(2), [OUT_OF_ORDER_SEQUENCE_NUMBER, -1])
  assert.deepEqual(await produce(6), [NONE, 6])
})

test('without a quorum and followers, acks=1 succeeds only with odradek.acks.one.without.quorum.enable', async () => {
  for (const isEnabled of [false, true]) {
    const { broker, produce } = await openLeader(
      [1, 2],
      isEnabled ? { 'odradek.acks.one.without.quorum.enable': 'true' } : {}
    )
    broker.metadata.isIsolated = true
    assert.deepEqual(await produce(0, { acks: 1 }), [isEnabled ? NONE : REQUEST_TIMED_OUT, 0])
    assert.deepEqual(await produce(2), [REQUEST_TIMED_OUT, 2])
  }
})

test('a late retry of a batch with job commands is recognized, whatever became of them', async () => {
  const { broker, partition, send, startMs } = await openLeader([1])
  const delivery = new PartitionDelivery(broker.world, Object.assign(partition, { topic: 'sync.jobs' }))
  partition.clientLog = delivery
  await broker.world.advance(0)

  const time = { key: DELIVER_AT_HEADER, value: String(startMs + 1e7) }
  const command = (text: string) => [{ key: JOB_ID_HEADER, value: 'a' }, time, ...toCommandHeaders(text)]
  const allHeaders = [command('replace'), [time], command('keep'), [], command('cancel'), command('update')]
  const batch = (index: number, changed = -1) => {
    const records = allHeaders.map((headers, at) => ({ value: at === changed ? 'other' : `v${at}`, headers }))
    return encodeBatch({ producerId: 7, producerEpoch: 0, baseSequence: 6 * index, timestamp: startMs, records })
  }

  const results = []
  for (let index = 0; index < 8; index++) results.push(await send(batch(index)))
  assert.deepEqual(new Set(results.map(([errorCode]) => errorCode)), new Set([NONE]))
  assert.equal(delivery.held?.open.size, 8 + 1)
  for (const index of [0, 1]) {
    assert.deepEqual(await send(batch(index)), [NONE, results[index][1]])
    for (const at of allHeaders.keys())
      assert.deepEqual(await send(batch(index, at)), [OUT_OF_ORDER_SEQUENCE_NUMBER, -1])
  }
  delivery.close()
})
