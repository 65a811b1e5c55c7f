// Java's client pushes its metrics to Odradek (KIP-714), which serves them in /metrics.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { Kafka } from '@odradek/client'
import { freePort, startBroker } from '../support/brokers.ts'
import { javaTools } from '../support/java-tools.ts'
import { kafkaClassPath, quickJava, toolchain } from '../support/toolchains.ts'

test("metrics of Java's producer are in /metrics", { timeout: 120_000 }, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  const port = await freePort()
  await using broker = await startBroker({
    kind: 'odradek',
    overrides: { 'odradek.metrics.listener': `127.0.0.1:${port}` }
  })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  const ops = [
    { name: 'interval.ms', value: '500' },
    { name: 'metrics', value: 'org.apache.kafka.producer.' }
  ]
  await kafka.admin().incrementalAlterConfigs([{ type: 'CLIENT_METRICS', name: 'producers', ops }])
  await kafka.admin().createTopics(['pushed'])
  // The metrics of a client expire soon after its end, so the producer runs until they are seen.
  const args = [
    '--bootstrap-server',
    broker.bootstrapServers,
    '--topic',
    'pushed',
    '--command-property',
    'client.id=java',
    // After a push that has timed out, Java waits five minutes. The tool's own limit is 1.5 s.
    '--request-timeout-ms',
    '60000'
  ]
  const producer = spawn(
    'java',
    ['-Xmx256m', ...quickJava(), '-cp', kafkaClassPath(), javaTools.consoleProducer, ...args],
    { stdio: ['pipe', 'ignore', 'inherit'] }
  )
  t.after(() => producer.kill('SIGKILL'))
  const exited = once(producer, 'exit')
  const told = async () => await (await fetch(`http://127.0.0.1:${port}/metrics`)).text()
  while (!/^org_apache_kafka_producer_record_send_total\{client_id="java",[^}]*\} [1-9]/m.test(await told())) {
    assert.equal(producer.exitCode, null)
    producer.stdin.write('record\n')
    await setTimeout(100, undefined, { signal: t.signal })
  }
  producer.stdin.end()
  assert.equal((await exited)[0], 0)
})
