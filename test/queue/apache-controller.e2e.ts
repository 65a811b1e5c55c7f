// A broker registers with a feature for queue limits, which a controller of Apache Kafka does not know.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka } from '@odradek/queue'
import { eventually } from '@odradek/testkit'
import { freePort, startBroker } from '../support/brokers.ts'
import { Controllers } from '../support/controllers.ts'
import { runProcess } from '../support/java-tools.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'

test("a broker joins Apache Kafka's controller, which refuses a pause", { timeout: 200_000 }, async (t) => {
  const classPath = toolchain(t, 'Java with Maven', kafkaClassPath)
  if (classPath === undefined) return
  await using quorum = await Controllers.start(['apache'])
  const port = await freePort()
  const overrides = {
    'process.roles': 'broker',
    'node.id': '2',
    'controller.quorum.voters': `1@${quorum.bootstrapControllers}`,
    listeners: `PLAINTEXT://localhost:${port}`
  }
  await using broker = await startBroker({ kind: 'odradek', port, overrides, startTimeoutMs: 90_000 })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers, logger: {} })
  const queue = kafka.queue('sms')

  await eventually(() => kafka.admin().createTopics([{ name: 'sms.jobs' }]), 60_000)
  await assert.rejects(queue.pause(), /needs? Odradek 0.11 or later/)

  const tool = ['-cp', classPath, 'org.apache.kafka.tools.FeatureCommand']
  const { stdout } = await runProcess('java', [...tool, '--bootstrap-server', broker.bootstrapServers, 'describe'])
  assert.match(stdout, /metadata\.version/)
  assert.doesNotMatch(stdout, /odradek/)
})
