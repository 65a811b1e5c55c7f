// A consumer of one partition on a scripted broker, for responses that no broker of today gives.
import { type ConsumerSettings, consumerConfigDefinitions } from '@odradek/config'
import { ApiKey, encodeBatch, type FetchRequest } from '@odradek/protocol'
import { Consumer } from '../../src/consumer/consumer.ts'
import { resolveOptions } from '../../src/options.ts'
import { FakeCluster } from './fake-cluster.ts'

const ID = 'AAAAAAAAQACAAAAAAAAAAQ'
const topicPartition = { topic: 'a', partition: 0 }

/** A log of `end` records, and a group that keeps offsets. */
export async function reading(end: number) {
  const fake = await FakeCluster.start([1])
  fake.topics.set('a', { topicId: ID, partitions: [{ leader: 1, epoch: 1 }] })
  const committed: number[] = []
  fake.handlers.set(ApiKey.FETCH, ({ body }) => {
    const [topic] = (body as FetchRequest).topics
    if (topic === undefined) return { responses: [] }
    const [{ fetchOffset }] = topic.partitions
    if (fetchOffset >= end) return 'silence'
    const records = Array.from({ length: end - fetchOffset }, (_, at) => ({
      value: Buffer.from(`${fetchOffset + at}`),
      timestamp: 1
    }))
    const partition = {
      partitionIndex: 0,
      highWatermark: end,
      records: encodeBatch({ baseOffset: fetchOffset, records })
    }
    return { responses: [{ topicId: ID, topic: 'a', partitions: [partition] }] }
  })
  fake.handlers.set(ApiKey.LIST_OFFSETS, () => ({
    topics: [{ name: 'a', partitions: [{ partitionIndex: 0, offset: 0, timestamp: -1, leaderEpoch: -1 }] }]
  }))
  fake.handlers.set(ApiKey.OFFSET_FETCH, () => ({ groups: [{ groupId: 'g', topics: [] }] }))
  fake.handlers.set(ApiKey.OFFSET_COMMIT, ({ body }) => {
    const { topics } = body as {
      topics: { topicId: string; name: string; partitions: { committedOffset: number }[] }[]
    }
    committed.push(topics[0].partitions[0].committedOffset)
    return { topics: topics.map(({ topicId, name }) => ({ topicId, name, partitions: [{ partitionIndex: 0 }] })) }
  })
  const given = { groupId: 'g', autoOffsetReset: 'earliest' }
  const resolved = resolveOptions<ConsumerSettings>('consumer', consumerConfigDefinitions, given)
  const consumer = new Consumer({ cluster: fake.connect(), ...resolved })
  consumer.assign([topicPartition])
  consumer.seek(topicPartition, 0)
  return { fake, consumer, committed }
}
