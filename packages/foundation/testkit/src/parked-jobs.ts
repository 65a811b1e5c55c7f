// Writes parked jobs as a stopped worker of release 0.5 left them. Current workers park jobs only on Apache Kafka.
import { SET_ASIDE_STATE_HEADER } from '@odradek/base'
import type { Kafka } from '@odradek/queue'

interface ParkedJobs {
  readonly topic: string
  readonly groupId: string
  readonly jobs: readonly { value: string; timestamp: number; key?: string; headers?: Record<string, string> }[]
}

export async function writeParkedJobs(kafka: Kafka, { topic, groupId, jobs }: ParkedJobs): Promise<void> {
  await using admin = kafka.admin()
  await using producer = kafka.producer()
  const name = `${topic}.set-aside`
  await admin.createTopics([{ name, numPartitions: 1, configs: { 'cleanup.policy': 'compact' } }], {
    ifNotExists: true
  })
  const topics = await admin.describeTopics([topic, name])
  const ids = { topicId: topics.get(topic)?.topicId, asideTopicId: topics.get(name)?.topicId }

  const records = jobs.map(({ value, timestamp, key = null, headers }, index) => {
    const origin = { partition: 0, offset: 1_000_000 + index, timestamp, timestampType: 'CreateTime', leaderEpoch: 0 }
    const state = JSON.stringify({ owner: '', deliveryCount: 1, ...ids, ...origin, hasValue: true })
    return {
      key: `${groupId}/${index}`,
      value,
      headers: { [SET_ASIDE_STATE_HEADER]: state, 'aside.key': key, ...headers }
    }
  })
  await producer.sendBatch(name, records)
}
