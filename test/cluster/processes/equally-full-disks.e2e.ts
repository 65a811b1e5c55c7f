// Follows the runbook's advice for full disks, on three real file systems of the same size that one topic has filled.
import assert from 'node:assert/strict'
import { rmSync, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { MachineDisk } from '../../../scripts/chaos/disks.ts'
import { temporaryDir } from '../../support/brokers.ts'
import { ProcessCluster } from '../../support/cluster.ts'

const PARTITIONS = [0, 1, 2]
/** Only these waits differ from the defaults. */
const QUICK = {
  'log.retention.check.interval.ms': '1000',
  'log.initial.task.delay.ms': '0',
  'log.segment.delete.delay.ms': '1000'
}

function freeShare({ data }: MachineDisk): number {
  const { bavail, blocks } = statfsSync(data)
  return bavail / blocks
}

test('lowering retention.ms frees three equally full disks, and writes resume without a restart', {
  skip: (process.platform !== 'linux' || process.getuid?.() !== 0) && 'mounting a disk needs root on Linux',
  timeout: 300_000
}, async () => {
  await using stack = new AsyncDisposableStack()
  const folder = stack.adopt(temporaryDir('full-disks'), (path) => rmSync(path, { recursive: true }))
  const disks = [1, 2, 3].map((id) => stack.adopt(new MachineDisk(join(folder, `${id}`)), (disk) => disk.remove()))
  const nodes = disks.map(({ data }) => ({ overrides: { 'log.dirs': data } }))
  const cluster = stack.use(await ProcessCluster.start(nodes, QUICK))
  const kafka = new Kafka({ brokers: cluster.bootstrapServers })
  const admin = stack.use(kafka.admin())
  await admin.createTopics([{ name: 'orders', numPartitions: PARTITIONS.length }])

  // Several batches are in flight when the disks fill, so each leader has records that its followers refuse.
  const producer = stack.use(kafka.producer({ requestTimeoutMs: 3000, deliveryTimeoutMs: 5000 }))
  const value = Buffer.alloc(200_000)
  const fill = async (partition: number): Promise<void> => {
    for (let count = 0; count < 1000; count++) await producer.send('orders', { partition, value })
  }
  await Promise.allSettled(PARTITIONS.flatMap((partition) => [1, 2, 3, 4].map(() => fill(partition))))
  for (const id of cluster.ids) assert.match(cluster.node(id).output(), /accepts no more records/)

  await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'orders', ops: [{ name: 'retention.ms', value: 1000 }] }])

  await eventually(() => {
    for (const disk of disks) assert.ok(freeShare(disk) > 0.5, `${disk.data} is still full:\n${cluster.output()}`)
  }, 60_000)
  await eventually(() => Promise.all(PARTITIONS.map((partition) => producer.send('orders', { partition, value }))))
})
