// A consumer of the group `g` on scripted brokers. The group has committed the offset 0, and accepts further commits.
import type { TestContext } from 'node:test'
import {
  type DescribeConfigsRequest,
  encodeBatch,
  type FetchRequest,
  type OffsetCommitRequest
} from '@odradek/protocol'
import type { ConsumerOptions } from '../../src/index.ts'
import { A0, ScriptedBrokers, TOPIC_ID } from './scripted-brokers.ts'

/** One record for each letter of `keys`. */
export const batch = (baseOffset: number, keys = 'k', options: object = {}) =>
  Buffer.concat(
    [
      encodeBatch({ baseOffset, records: [...keys].map((key) => ({ key, value: 'v', timestamp: 1 })), ...options })
    ].flat()
  )

/** The part of a response about the partitions 0, 1, … of the topic `a`, for most APIs. */
export const about = (...partitions: object[]) => [
  {
    name: 'a',
    topic: 'a',
    topicId: TOPIC_ID,
    partitions: partitions.map((each, partition) => ({ partition, partitionIndex: partition, ...each }))
  }
]
export const committed = (...partitions: object[]) => ({ groups: [{ groupId: 'g', topics: about(...partitions) }] })

/** A response to the heartbeat of a consumer group or a share group. */
export const heartbeat = (memberEpoch: number, partitions?: number[]) => ({
  memberEpoch,
  heartbeatIntervalMs: 1000,
  assignment: partitions ? { topicPartitions: [{ topicId: TOPIC_ID, partitions }] } : null
})

export function scriptedConsumer(t: TestContext, options: ConsumerOptions = {}) {
  const brokers = new ScriptedBrokers(t)
  brokers.handlers.OffsetFetch = () => committed({ committedOffset: 0 }, { committedOffset: 0 })
  brokers.handlers.OffsetCommit = () => ({})
  brokers.handlers.DescribeConfigs = ({ resources }: DescribeConfigsRequest) => ({ results: resources })
  const kafka = brokers.kafka()
  const consumer = kafka.consumer({ groupId: 'g', ...options })
  return {
    brokers,
    kafka,
    consumer,
    deliver: (...partitions: (Buffer | object)[]) =>
      brokers.respond('Fetch', {
        responses: about(...partitions.map((each) => (Buffer.isBuffer(each) ? { records: each } : each)))
      }),
    /** The offsets of the records, or the code of the error. */
    poll: () =>
      consumer.poll(0).then(
        (records) =>
          records
            .toArray()
            .map(({ offset }) => offset)
            .join(' '),
        ({ code }) => code as string
      ),
    fetching: () =>
      brokers
        .last<FetchRequest>('Fetch')
        .topics[0].partitions.map(({ partition, fetchOffset }) => `${partition}@${fetchOffset}`)
        .join(),
    commits: () =>
      brokers
        .requests('OffsetCommit')
        .map(({ body }) =>
          (body as OffsetCommitRequest).topics[0].partitions
            .map((each) => `${each.partitionIndex}@${each.committedOffset}`)
            .join()
        )
  }
}

/** Its first fetch waits. */
export async function assigned(t: TestContext, options: ConsumerOptions = {}, partitions = [A0]) {
  const fixture = scriptedConsumer(t, options)
  fixture.consumer.assign(partitions)
  await fixture.brokers.advance(0)
  return fixture
}
