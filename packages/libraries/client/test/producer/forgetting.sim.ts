// A producer that sends to ever new topics (metadata.max.idle.ms): the state that it keeps of finished topics, and the
// state that it must not lose.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MetadataRequest, ProduceResponse } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { SequenceManager } from '../../src/producer/identity.ts'
import { PartitionQueue } from '../../src/producer/partition-queue.ts'
import { ProducerBatch } from '../../src/producer/producer-batch.ts'
import { scenariosOn } from '../support/application.ts'

const scenario = scenariosOn({ topics: { t: 1, other: 1 } })
const IDLE = { metadataMaxIdleMs: 5_000, metadataMaxAgeMs: 5_000, lingerMs: 0 }

scenario(
  'a producer drops topics that it has not sent to for a while, and continues their sequences',
  async (application) => {
    const { cluster, kafka, wire } = application
    const names = Array.from({ length: 40 }, (_, at) => `topic-${at}`)
    await cluster.admin.createTopics(names)
    const producer = kafka.producer(IDLE)

    for (const value of ['a', 'b']) {
      for (const name of names) {
        await producer.send(name, { value })
        await cluster.sleep(500)
      }
    }

    const measured = new Set([...producer.metrics()].flatMap(({ tags }) => tags.topic ?? []))
    assert.ok(measured.size > 5 && measured.size < 25, `${measured.size} topics are measured`)
    const refreshedMax = Math.max(...wire.sent(MetadataRequest).map(({ topics }) => topics?.length ?? Infinity))
    assert.ok(refreshedMax < 25, `${refreshedMax} topics are refreshed`)

    const producers = await cluster.admin.describeProducers(names.map((topic) => ({ topic, partition: 0 })))
    for (const activeProducers of producers.values()) {
      assertFields(activeProducers, [{ producerEpoch: 0, lastSequence: 1 }])
    }
    assert.deepEqual(await cluster.values(names[0]), ['a', 'b'])
  }
)

scenario('a producer keeps a topic while records wait for it', async ({ cluster, kafka, wire }) => {
  const producer = kafka.producer(IDLE)
  const { topicId } = (await cluster.admin.describeTopics(['t'])).get('t') ?? assert.fail()
  await producer.send('t', { value: 'a' })

  const losing = wire.rewrite(ProduceResponse, ({ responses }) =>
    responses.some((each) => each.topicId === topicId) ? 'hang up' : undefined
  )
  const late = producer.send('t', { value: 'b' })
  for (let round = 0; round < 5; round++) {
    await cluster.sleep(5_000)
    void producer.send('other', { value: 'x' })
  }
  losing.remove()
  await late
  assert.deepEqual(await cluster.values('t'), ['a', 'b'])
})

/** Sends one record to a partition that the producer does not know, and forgets the partition. Returns the batch. */
function sendAndForget(keeper: SequenceManager, partition: number): ProducerBatch {
  const queue = new PartitionQueue('t', partition)
  const format = { compression: 'none', compressionLevel: undefined, isTransactional: false } as const
  const batch = new ProducerBatch(queue, 0, format, 1_000)
  batch.append(0, null, 'x', undefined)

  keeper.refresh([])
  keeper.assign(queue, batch)
  assert.equal(keeper.isSettled(queue), false)
  keeper.acknowledged(queue, batch)
  assert.equal(keeper.isSettled(queue), true)
  keeper.forget(queue)
  return batch
}

test('when the sequences of too many dropped partitions would be kept, all begin again in a new epoch', () => {
  const keeper = new SequenceManager(false, 2)
  keeper.set({ producerId: 1, producerEpoch: 0 })
  for (const partition of [0, 1]) sendAndForget(keeper, partition)
  assert.equal(sendAndForget(keeper, 0).baseSequence, 1)

  sendAndForget(keeper, 2)
  const batch = sendAndForget(keeper, 0)
  assert.equal(batch.identity?.producerEpoch, 1)
  assert.equal(batch.baseSequence, 0)
})

test('sequences of a dropped partition are not used under another producer id', () => {
  const keeper = new SequenceManager(false, 10)
  keeper.set({ producerId: 1, producerEpoch: 0 })
  sendAndForget(keeper, 0)

  keeper.set({ producerId: 2, producerEpoch: 0 })
  assert.equal(sendAndForget(keeper, 0).baseSequence, 0)
})
