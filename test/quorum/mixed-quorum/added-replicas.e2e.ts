// A leader of Odradek gets more replicas under a controller of Apache Kafka, which counts them towards the minimum ISR.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { eventually } from '../../client/eventually.ts'
import { ProcessCluster } from '../../support/cluster.ts'
import { kafka43ClassPath, toolchain } from '../../support/toolchains.ts'

test('writes continue while replicas are added, except while Apache Kafka keeps one of them eligible', async (t) => {
  const classPath = toolchain(t, 'Java with Apache Kafka', kafka43ClassPath)
  if (classPath === undefined) return
  const broker = { kind: 'odradek', roles: 'broker' } as const
  await using cluster = await ProcessCluster.start(
    [{ kind: 'apache', roles: 'controller' }, broker, broker, broker],
    {},
    { classPath }
  )
  await using kafka = new Kafka({ brokers: cluster.bootstrapServers, logger: {} })
  const admin = kafka.admin()
  const producer = kafka.producer({ requestTimeoutMs: 2000, deliveryTimeoutMs: 4000 })
  const reaches = (expected: { isr: number[]; elr: number[] }) =>
    eventually(async () => {
      const [{ isr, elr }] = (await admin.describeTopics(['orders'])).get('orders')?.partitions ?? []
      const ids = (nodes: readonly { id: number }[] = []) => nodes.map(({ id }) => id).sort()
      assert.deepEqual({ isr: ids(isr), elr: ids(elr ?? []) }, expected)
    }, 30_000)

  // Broker 4 is down, so no reassignment that adds it can end.
  const topic = { replicasAssignments: { 0: [2] }, configs: { 'min.insync.replicas': 2 } }
  await admin.createTopics(['orders', 'other'].map((name) => ({ name, ...topic })))
  await producer.send('orders', { value: 'before' })
  await cluster.stop(4)
  await admin.alterPartitionReassignments([{ topic: 'orders', partition: 0, targetReplicas: [2, 3, 4] }])
  await reaches({ isr: [2, 3], elr: [] })
  await cluster.stop(3)
  await reaches({ isr: [2], elr: [3] })
  await assert.rejects(producer.send('orders', { value: 'broker 3 would miss this' }))

  await admin.alterPartitionReassignments([{ topic: 'other', partition: 0, targetReplicas: [2, 3, 4] }])
  await eventually(async () => {
    assert.equal((await admin.describeTopics(['other'])).get('other')?.partitions[0].replicas.length, 3)
  }, 30_000)
  await kafka.producer({ requestTimeoutMs: 2000, deliveryTimeoutMs: 4000 }).send('other', { value: 'alone' })
})
