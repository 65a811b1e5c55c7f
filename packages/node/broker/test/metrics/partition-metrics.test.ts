import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatFamilies } from '../../src/instruments/prometheus-text.ts'
import { partitionFamilies } from '../../src/metrics/partition-metrics.ts'
import { VirtualNode } from '../support/virtual-node.ts'

test("one broker reports kafka_exporter's series of a partition without a leader, except leader and offsets", async () => {
  const node = await VirtualNode.open()
  await node.addReplica({ leader: -1, replicas: [1, 2], isr: [] })
  await node.addReplica({ partitionId: 1, leader: 2, replicas: [1, 2], isr: [2] })
  const scrape = (isClusterReporter: boolean): string[] =>
    [...formatFamilies(partitionFamilies(node.replicas, node.image, isClusterReporter))]
      .join('')
      .split('\n')
      .filter((line) => line.startsWith('kafka_topic_'))

  assert.deepEqual(scrape(true), [
    'kafka_topic_partition_replicas{topic="events",partition="0"} 2',
    'kafka_topic_partition_in_sync_replica{topic="events",partition="0"} 0',
    'kafka_topic_partition_under_replicated_partition{topic="events",partition="0"} 1',
    'kafka_topic_partition_leader_is_preferred{topic="events",partition="0"} 0',
    'kafka_topic_partitions{topic="events"} 2'
  ])
  assert.deepEqual(scrape(false), [])
})

test('a partition is reported once if the broker becomes its leader during a scrape', async () => {
  const node = await VirtualNode.open()
  await node.addReplica({ leader: -1, replicas: [1, 2], isr: [] })
  const { image } = node
  const elected = await VirtualNode.open()
  await elected.addReplica({ leader: 1, replicas: [1, 2], isr: [1] })

  const page = [...formatFamilies(partitionFamilies(elected.replicas, image, true))].join('')
  assert.deepEqual(page.match(/^kafka_topic_partition_in_sync_replica.*/gm), [
    'kafka_topic_partition_in_sync_replica{topic="events",partition="0"} 1'
  ])
})
