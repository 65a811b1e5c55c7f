// A broker of Apache Kafka reads the controller's notes, and takes over the replicas of a dead broker.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { eventually } from '@odradek/testkit'
import { ProcessCluster } from '../../support/cluster.ts'
import { runProcess } from '../../support/java-tools.ts'
import { kafkaClassPath, repositoryRoot, toolchain } from '../../support/toolchains.ts'

test('a killed broker is healed onto one of Apache Kafka, and the events explain why', {
  timeout: 180_000
}, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  await using cluster = await ProcessCluster.start([{}, { roles: 'broker' }, { kind: 'apache', roles: 'broker' }], {
    'odradek.heal.after.ms': '2000'
  })
  const brokers = cluster.node(1).bootstrapServers
  await using kafka = new Kafka({ brokers })
  const admin = kafka.admin()
  await admin.createTopics([{ name: 'orders', replicasAssignments: { 0: [2, 1] } }])
  await kafka.producer().send({ topic: 'orders', value: 'kept' })
  await cluster.kill(2)
  await eventually(async () => {
    const { replicas, isr } = (await admin.describeTopics(['orders'])).get('orders')?.partitions[0] ?? assert.fail()
    assert.deepEqual([replicas.map(({ id }) => id), isr.length], [[3, 1], 2])
  })
  const { stdout, stderr } = await runProcess(
    join(repositoryRoot, 'bin/odradek'),
    ['cluster', 'events', '-b', brokers, '-o', 'table'],
    { timeoutMs: 60_000 }
  )
  assert.match(
    stdout + stderr,
    /process of broker 2 has exited.*because broker 2 has been missing for \d+ s: orders-0.*3,1 completed/s
  )
})
