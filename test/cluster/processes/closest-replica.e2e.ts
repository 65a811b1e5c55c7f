// A consumer reads from the replica of its own rack (KIP-392): ours, and Apache's.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Kafka } from '@odradek/client'
import { TestCluster } from '../../../packages/node/broker/test/support/test-cluster.ts'
import { javaTools } from '../../support/java-tools.ts'
import { ToolRunner } from '../../support/tool-runner.ts'
import { compiledJava, toolchain } from '../../support/toolchains.ts'

const COUNT = 2_000

describe('a consumer with client.rack', { timeout: 120_000 }, () => {
  test('from this project reads from the follower in its rack', async () => {
    await readNearby(async (bootstrap) => {
      await using kafka = new Kafka({ brokers: bootstrap })
      await using consumer = kafka.consumer({ clientRack: 'rack-3', autoOffsetReset: 'earliest' })
      consumer.assign([{ topic: 'near', partition: 0 }])
      for (let count = 0; count < COUNT;) count += (await consumer.poll()).count
    })
  })

  test('from Apache Kafka reads from the follower in its rack', async (t) => {
    if (toolchain(t, 'Java with Maven', () => compiledJava('ToolRunner')) === undefined) return
    await using java = new ToolRunner('/tmp')
    await readNearby(async (bootstrap) => {
      const consumer = ['--bootstrap-server', bootstrap, '--topic', 'near', '--partition', '0', '--offset', 'earliest']
      const { exitCode, stdout, stderr } = await java.run(javaTools.consoleConsumer, [
        ...[...consumer, '--max-messages', String(COUNT), '--timeout-ms', '30000'],
        ...['--command-property', 'client.rack=rack-3', '--command-property', 'max.partition.fetch.bytes=20000']
      ])
      assert.equal(exitCode, 0, stderr)
      assert.equal(stdout.trim().split('\n').length, COUNT)
    })
  })
})

async function readNearby(read: (bootstrap: string) => Promise<void>): Promise<void> {
  await using cluster = await TestCluster.start(['controller', 'broker', 'broker'], {
    'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector'
  })
  const server = (id: number) => cluster.nodes.get(id)?.server ?? assert.fail()
  const bootstrap = `localhost:${server(2).listeners[0].port}`
  await using kafka = new Kafka({ brokers: bootstrap })
  await kafka.admin().createTopics([{ name: 'near', replicasAssignments: { 0: [2, 3] } }])
  const producer = kafka.producer()
  const value = Buffer.alloc(500, 'x')
  await Promise.all(Array.from({ length: COUNT }, () => producer.send({ topic: 'near', value })))
  await read(bootstrap)
  const { bytesOut } = server(3).replicas.traffic
  assert.ok(bytesOut > (COUNT * value.length) / 2, `the follower gave ${bytesOut} bytes`)
}
