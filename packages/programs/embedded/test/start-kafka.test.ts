// Starts and stops of embedded brokers, also those that fail.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { BrokerServer } from '@odradek/broker'
import { isInUse } from '@odradek/server/free-port'
import { freePort } from '@odradek/testkit/ports'
import { startKafka } from '../src/start-kafka.ts'

const host = '127.0.0.1'
const logLevel = 'OFF'

test('a startup that fails for a broker, a topic or the console leaves nothing running', async () => {
  const port = await freePort()
  const assertFree = async (...ports: number[]): Promise<void> => {
    for (const each of ports) assert.equal(await isInUse({ host, port: each }), false, `port ${each}`)
  }

  const topics = [{ name: 't', config: { 'retention.ms': 'never' } }]
  await assert.rejects(startKafka({ port, topics, logLevel }), { code: 'TOPIC_NOT_CREATED', message: /retention.ms/ })
  await assertFree(port)

  const service = `${host}:${port + 1}`
  const config = { 'odradek.schema.registry.listener': service, 'odradek.console.listener': service }
  await assert.rejects(startKafka({ port, config, logLevel }), { code: 'CONSOLE_ADDRESS' })
  await assertFree(port, port + 1)

  await using taken = createServer((socket) => socket.destroy())
  await once(taken.listen(port + 1, host), 'listening')
  await assert.rejects(startKafka({ brokers: 3, port, logLevel }), { code: 'LISTENER_BIND_FAILED' })
  await assertFree(port, port + 2)
})

test('starts and stops follow each other, keep the port and end the faults; a closed broker refuses everything', async () => {
  const kafka = await startKafka({ logLevel })
  const { port } = kafka
  const [broker] = kafka.brokers
  kafka.metadataDelayMs = 5
  await Promise.all([broker.start(), broker.stop(), broker.stop(), broker.start()])
  assert.equal(kafka.metadataDelayMs, 0)
  assert.ok(await isInUse({ host, port }))

  await kafka.close()
  assert.equal(await isInUse({ host, port }), false)
  for (const call of [
    () => kafka.start(),
    () => kafka.createTopics([]),
    async () => Object.assign(kafka, { metadataDelayMs: 1 })
  ]) {
    await assert.rejects(call, { code: 'BROKER_NOT_RUNNING' })
  }
})

test('an internal error that stops the broker goes to onFault', async (t) => {
  // No request causes such an error, so the test needs the world of the broker.
  const starts = t.mock.method(BrokerServer, 'start').mock
  const faults: Error[] = []
  await using _ = await startKafka({ logLevel, onFault: (error) => faults.push(error) })

  starts.calls[0].arguments[0].world.halt('a bug', 'the cause')
  assert.match(String(faults), /stopped: a bug/)
  assert.equal(faults[0].cause, 'the cause')
})

test('after a restart the registry has its address, and audits through the broker that runs', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'odradek-embedded-'))
  const auditLog = join(folder.path, 'audit')
  const config = {
    'odradek.audit.log': auditLog,
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'
  }
  await using kafka = await startKafka({ schemaRegistry: true, config, dataDir: join(folder.path, 'data'), logLevel })
  const url = kafka.schemaRegistryUrl
  await kafka.stop().then(() => kafka.start())
  assert.equal(kafka.schemaRegistryUrl, url)

  assert.equal((await fetch(url, { headers: { connection: 'close' } })).status, 401)
  await kafka.close()
  assert.match(readFileSync(auditLog, 'utf8'), /SCHEMA_REGISTRY/)
})

test('brokers log to an object with the methods of console, and take their settings from a Map', async () => {
  const lines: string[] = []
  const record = (level: string) => (line: string) => void lines.push(`${level} ${line}`)
  const logger = { debug: record('debug'), info: record('info'), warn: record('warn'), log: record('log') }
  const config = new Map([
    ['num.partition', '2'],
    ['num.partitions', undefined]
  ])
  await (await startKafka({ logger, config: config as never })).close()
  assert.match(lines.join('\n'), /^warn num.partition is not a setting/m)
  assert.deepEqual(new Set(lines.map((line) => line.split(' ')[0])), new Set(['info', 'warn']))
})
