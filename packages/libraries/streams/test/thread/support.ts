// Single parts of a thread on a real broker in virtual time.
import { test } from 'node:test'
import type { TopicPartition } from '@odradek/client'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { StreamsOptions } from '../../src/index.ts'
import { readOptions } from '../../src/runtime/options.ts'

export const IN_0 = { topic: 'in', partition: 0 }
export const signal = new AbortController().signal

export function scenario(
  name: string,
  topics: Record<string, number>,
  run: (cluster: SimulatedCluster) => Promise<void>
) {
  test(name, () => withCluster({ topics, settings: { 'log.retention.ms': '-1' } }, run))
}

/** What a thread gives its parts. Faults affect these clients. */
export function createHost(cluster: SimulatedCluster, given: StreamsOptions = {}) {
  const { world, warnings } = cluster.machine('application')
  const kafka = cluster.connect(world)
  const options = readOptions({ applicationId: 'app', brokers: cluster.brokers, ...given })
  return { world, warnings, kafka, admin: kafka.admin(), options }
}

/** Appends records whose timestamps count from 0. */
export async function fill(cluster: SimulatedCluster, { topic, partition }: TopicPartition, count: number) {
  await using producer = cluster.kafka.producer()
  await producer.sendBatch(
    topic,
    Array.from({ length: count }, (_, timestamp) => ({ partition, value: 'v', timestamp }))
  )
}

export async function deleteBefore({ admin }: SimulatedCluster, topicPartition: TopicPartition, beforeOffset: number) {
  await admin.deleteRecords([{ ...topicPartition, beforeOffset }])
}
