import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { ErrorCode, encodeBatch } from '@odradek/protocol'
import type { AppendResult } from '@odradek/storage'
import { eventually } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { produceHandler } from '../../src/handlers/00-produce.ts'
import {
  followsRefusal,
  PIPELINE_REQUESTS_MAX,
  REFUSALS_MAX,
  RefusedBatches
} from '../../src/produce/refused-batches.ts'
import { UNWANTED } from '../support/partitions.ts'
import { createTopic, produce, startBroker } from '../support/test-broker.ts'
import { callHandler, contextFor, errorCodesIn } from '../support/virtual-handlers.ts'
import { VirtualNode } from '../support/virtual-node.ts'

const { NONE, NOT_ENOUGH_REPLICAS, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, OUT_OF_ORDER_SEQUENCE_NUMBER } =
  ErrorCode
const SEQUENCE_MAX = 2 ** 31 - 1

const batchWith = (baseSequence: number, fields = {}): Buffer =>
  encodeBatch({ producerId: 7, producerEpoch: 0, baseSequence, timestamp: 1, records: [{ value: 'v' }], ...fields })

async function openLeader() {
  const node = await VirtualNode.open()
  const partition = await node.addReplica({ replicas: [1] })
  const broker = Object.assign(node, { metadata: { isIsolated: false }, ownEndpoint: () => undefined })
  let requests = 0

  async function send(sequence: number, { index = 0, connectionId = 'a', ...fields }: Record<string, unknown> = {}) {
    const context = contextFor(produceHandler.api.key, 9, { connectionId })
    Object.defineProperty(context, 'connectionRequests', { value: ++requests })
    const topicData = [{ name: 'events', partitionData: [{ index, records: batchWith(sequence, fields) }] }]
    const response = callHandler(
      produceHandler,
      broker,
      { acks: -1, transactionalId: null, timeoutMs: 1, topicData },
      context
    )
    await node.world.settle()
    return errorCodesIn(await response)[0]
  }

  /** Refuses the batch where delayed records and the limit of producers do. */
  async function refuse(sequence: number, errorCode: number = NOT_ENOUGH_REPLICAS, options = {}): Promise<number> {
    partition.clientLog = { append: () => partial<AppendResult>({ errorCode, recordErrors: [] }) }
    const result = await send(sequence, options)
    partition.clientLog = partition
    return result
  }
  return { broker, partition, send, refuse }
}
type Leader = Awaited<ReturnType<typeof openLeader>>

test('a batch follows a refusal if an earlier one was refused since, in the same epoch, and is not stored', () => {
  const rows: [sequences: number[], sent: number, other: object, follows: boolean][] = [
    [[5], 6, {}, true],
    [[5], 900, {}, true],
    [[SEQUENCE_MAX], 0, {}, true],
    [[6, 5], 6, {}, true],
    [[6, 5, 7], 6, {}, true],
    [[5], 6, { request: 100 }, true],
    [[5], 5, {}, false],
    [[5], 4, {}, false],
    [[5, 6, 7], 6, {}, false],
    [[0], SEQUENCE_MAX, {}, false],
    [[5], 6, { request: 101 }, false],
    [[5], 6, { producerEpoch: 1 }, false],
    [[5], 6, { isStored: () => true }, false]
  ]
  for (const [sequences, baseSequence, other, follows] of rows) {
    const refusal = { producerEpoch: 0, sequences, errorCode: NOT_ENOUGH_REPLICAS, lastRequest: 100 }
    const facts = { producerId: 7, producerEpoch: 0, baseSequence, request: 1, isStored: () => false, ...other }
    assert.equal(followsRefusal(facts, refusal, facts), follows, JSON.stringify([sequences, baseSequence, other]))
  }
})

test('the batches behind a refused one get its error, whatever its cause, and their retries are stored', async () => {
  const causes: [errorCode: number, sendRefused: (leader: Leader, sequence: number) => Promise<number>][] = [
    [NOT_ENOUGH_REPLICAS, ({ refuse }, sequence) => refuse(sequence)],
    [
      NOT_ENOUGH_REPLICAS,
      async ({ broker, partition, send }, sequence) => {
        partition.minInsyncReplicas = 2
        broker.place({ replicas: [1, 2], isr: [1] })
        return send(sequence).finally(() => broker.place({ replicas: [1] }))
      }
    ],
    [
      NOT_LEADER_OR_FOLLOWER,
      async ({ broker, send }, sequence) => {
        broker.place({ leader: 2, leaderEpoch: 4 })
        return send(sequence).finally(() => broker.place({ replicas: [1], leaderEpoch: 5 }))
      }
    ],
    [
      NOT_LEADER_OR_FOLLOWER,
      async ({ broker, send }, sequence) => {
        const { topic } = broker.replicas
        broker.replicas.topic = () => undefined
        return send(sequence).finally(() => Object.assign(broker.replicas, { topic }))
      }
    ]
  ]
  for (const [errorCode, sendRefused] of causes) {
    for (const first of [0, 1]) {
      const leader = await openLeader()
      const { send, partition } = leader
      if (first > 0) await send(0)
      const refused = [await sendRefused(leader, first), await send(first + 1), await send(first + 2)]
      assert.deepEqual(refused, [errorCode, errorCode, errorCode])
      assert.deepEqual([await send(first), await send(first + 1), await send(first + 2)], [NONE, NONE, NONE])
      assert.equal(partition.log.logEndOffset, first + 3)
    }
  }
})

test('a batch that was appended and then lost also holds back the next one', async () => {
  const { broker, partition, send } = await openLeader()
  broker.place({ replicas: [1, 2] })
  const first = send(0)
  await broker.world.settle()
  broker.place({ leader: 2, leaderEpoch: 4 })
  assert.equal(await first, NOT_LEADER_OR_FOLLOWER)
  await partition.truncateTo(0, UNWANTED)
  broker.place({ replicas: [1], leaderEpoch: 5 })
  assert.deepEqual([await send(1), await send(0), await send(1)], [NOT_LEADER_OR_FOLLOWER, NONE, NONE])
})

test('a refusal affects no other producer, partition or connection, and no batch whose predecessor is stored', async () => {
  const { broker, send, refuse } = await openLeader()
  await broker.addReplica({ replicas: [1], partitionId: 1 })
  await refuse(0)
  assert.deepEqual([await send(1, { producerId: 8 }), await send(1, { index: 1 })], [NONE, NONE])
  assert.deepEqual([await send(0, { connectionId: 'b' }), await send(1)], [NONE, NONE])
  assert.equal(await send(5, { connectionId: 'b' }), OUT_OF_ORDER_SEQUENCE_NUMBER)
})

test('a producer that gives up a refused batch gets a sequence error when it retries the next one', async () => {
  const { send, refuse } = await openLeader()
  await send(0)
  await refuse(1)
  assert.deepEqual([await send(2), await send(2)], [NOT_ENOUGH_REPLICAS, OUT_OF_ORDER_SEQUENCE_NUMBER])
})

test('an error that concerns one batch alone is not repeated for the next', async () => {
  for (const errorCode of [ErrorCode.CORRUPT_MESSAGE, ErrorCode.INVALID_RECORD, ErrorCode.MESSAGE_TOO_LARGE]) {
    const { send, refuse } = await openLeader()
    assert.deepEqual([await refuse(0, errorCode), await send(1)], [errorCode, NONE])
  }
})

test('a producer that never retries is refused only for the length of a pipeline', async () => {
  const { broker, send, refuse } = await openLeader()
  await refuse(0)
  for (let sequence = 1; sequence <= PIPELINE_REQUESTS_MAX; sequence++) {
    assert.equal(await send(sequence), NOT_ENOUGH_REPLICAS)
  }
  assert.equal(await send(PIPELINE_REQUESTS_MAX + 1), NONE)
  assert.equal(broker.refusedBatches.size, 0)
})

test("a refusal still counts when its connection's earlier refusal expires", async () => {
  const { send, refuse } = await openLeader()
  await refuse(0, NOT_ENOUGH_REPLICAS, { producerId: 8 })
  for (let sequence = 0; sequence < PIPELINE_REQUESTS_MAX - 1; sequence++) await send(sequence, { producerId: 8 })
  assert.deepEqual([await refuse(0), await send(1)], [NOT_ENOUGH_REPLICAS, NOT_ENOUGH_REPLICAS])
})

test('at the limit, the connection with the oldest refusals is forgotten', () => {
  const refused = new RefusedBatches()
  const add = (connectionId: string, partition: number, other = {}) => {
    const facts = { connectionId, connectionRequests: 1, isDisconnected: false, topic: 't', ...other }
    refused.add(facts, { producerId: 7, producerEpoch: 0, baseSequence: 0, partition, ...facts }, NOT_ENOUGH_REPLICAS)
  }
  add('closed', 0, { isDisconnected: true })
  add('a', 0, { topic: 't'.repeat(250) })
  assert.equal(refused.size, 0)

  add('a', 0)
  for (let partition = 2; partition < REFUSALS_MAX; partition++) add('b', partition)
  add('a', 0)
  add('a', 1)
  assert.equal(refused.size, REFUSALS_MAX)
  add('c', 0)
  assert.equal(refused.size, 3)
})

test('refusals end with their connection, and count its requests', async () => {
  await using broker = await startBroker()
  const { refusedBatches } = broker.server
  const [client, other] = [await broker.connect(), await broker.connect()]
  await createTopic(client, 'events')
  for (const each of [client, other]) await produce(each, 'missing', batchWith(0))
  await produce(client, 'missing', batchWith(-1, { producerId: -1, producerEpoch: -1 }))
  assert.equal(refusedBatches.size, 2)

  for (let sequence = 0; sequence < PIPELINE_REQUESTS_MAX; sequence++)
    await produce(client, 'events', batchWith(sequence))
  assert.equal(refusedBatches.size, 1)
  other.close()
  await eventually(() => assert.equal(refusedBatches.size, 0))
})

// The producer sends up to five batches, resends the failed ones in order, and may send a new batch while the response
// to an earlier one is still on its way. A new connection begins with the oldest batch that has no acknowledgement.
test('whichever batches are refused, a pipelining producer stores each in order and gets no sequence error', async () => {
  const BATCHES = 12
  for (let seed = 1; seed <= 60; seed++) {
    const prng = createPrng(`${seed}`)
    const { partition, send, refuse } = await openLeader()
    const stored: number[] = []
    const connection = { id: 0, inFlight: [] as { sequence: number; errorCode: number }[] }
    let unsent = [...Array(BATCHES).keys()]

    for (let step = 0; unsent.length + connection.inFlight.length > 0; step++) {
      assert.ok(step < 1000, `seed ${seed}: the producer makes no progress`)
      const { inFlight } = connection
      if (prng.below(30) === 0) {
        unsent.push(...inFlight.splice(0).map(({ sequence }) => sequence))
        connection.id++
      } else if (unsent.length > 0 && inFlight.length < 5 && prng.below(3) > 0) {
        const sequence = unsent.shift() as number
        const options = { connectionId: `${connection.id}` }
        const isRefused = step < 200 && prng.below(4) === 0
        const errorCode = await (isRefused ? refuse(sequence, KAFKA_STORAGE_ERROR, options) : send(sequence, options))
        assert.notEqual(errorCode, OUT_OF_ORDER_SEQUENCE_NUMBER, `seed ${seed}`)
        if (partition.log.logEndOffset > stored.length) stored.push(sequence)
        inFlight.push({ sequence, errorCode })
      } else if (inFlight.length > 0) {
        const [{ sequence, errorCode }] = inFlight.splice(0, 1)
        if (errorCode !== NONE) unsent.push(sequence)
      }
      unsent = unsent.toSorted((a, b) => a - b)
    }
    assert.deepEqual(stored, [...Array(BATCHES).keys()], `seed ${seed}`)
  }
})
