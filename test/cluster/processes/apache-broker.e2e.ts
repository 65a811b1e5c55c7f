// A broker of Apache Kafka with a controller of Odradek: it registers, forwards requests to the controller, and leads
// its partitions.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { VERSION } from '@odradek/base'
import { Kafka, string, topic } from '@odradek/client'
import { readExtensions } from '../../../packages/services/operations/src/cluster/extensions.ts'
import { eventually } from '../../client/eventually.ts'
import { ProcessCluster } from '../../support/cluster.ts'
import { kafkaClassPath, toolchain } from '../../support/toolchains.ts'

test('brokers of Apache Kafka and Odradek form one cluster under a controller of Odradek', {
  timeout: 180_000
}, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  await using cluster = await ProcessCluster.start(
    [{ roles: 'controller' }, { kind: 'apache', roles: 'broker' }, { roles: 'broker' }],
    {
      'offsets.topic.replication.factor': '1',
      'default.replication.factor': '1',
      'min.insync.replicas': '1',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true'
    }
  )
  const orders = topic('orders', { value: string() })
  for (const id of [2, 3]) {
    await using kafka = new Kafka({ brokers: cluster.node(id).bootstrapServers })
    const admin = kafka.admin()
    await eventually(
      async () => assert.deepEqual((await admin.describeCluster()).nodes.map((node) => node.id).sort(), [2, 3]),
      60_000
    )
    if (id === 2) await admin.createTopics([{ name: 'orders', numPartitions: 4, replicationFactor: 2 }])
    const producer = kafka.producer()
    for (const partition of [0, 1, 2, 3]) await producer.send(orders, { value: `by way of ${id}`, partition })
    const leaders = (await admin.describeTopics(['orders'])).get('orders')?.partitions.map(({ leader }) => leader?.id)
    assert.deepEqual(new Set(leaders), new Set([2, 3]))
    assert.equal((await readExtensions(admin, id)).version, id === 2 ? 'Apache Kafka' : VERSION)
  }
  await t.test('emptied segments are repaired from Apache Kafka, which asks for Read', () => repairFromApache(cluster))
})

async function repairFromApache(cluster: ProcessCluster): Promise<void> {
  await using kafka = new Kafka({ brokers: cluster.node(2).bootstrapServers })
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  const policies = ['delete', 'compact']
  for (const name of policies) {
    const configs = { 'cleanup.policy': name, 'segment.bytes': 1024 * 1024, 'min.insync.replicas': 2 }
    await admin.createTopics([{ name, numPartitions: 1, replicationFactor: 2, configs }])
    for (const key of 'abc') await producer.send({ topic: name, key, value: randomBytes(600_000) })
  }
  const acl = {
    resourceType: 'TOPIC',
    resourceName: 'delete',
    patternType: 'LITERAL',
    principal: 'User:auditor',
    host: '*',
    operation: 'READ',
    permission: 'ALLOW'
  } as const
  await admin.createAcls([acl])
  await eventually(async () => assert.equal((await admin.describeAcls()).length, 1))
  const paths = policies.map((name) => join(cluster.node(3).dataDir, `${name}-0`, '00000000000000000001.log'))
  await cluster.stop(3)
  const intact = paths.map((path) => readFileSync(path))
  for (const path of paths) truncateSync(path)
  const broker = await cluster.startNode(3)
  await eventually(async () => assert.match(broker.output(), /principal has Read on the topic delete/), 60_000)
  await admin.createAcls([{ ...acl, principal: 'User:ANONYMOUS' }])
  await eventually(async () => assert.ok(paths.every((path, at) => readFileSync(path).equals(intact[at]))), 60_000)
}
