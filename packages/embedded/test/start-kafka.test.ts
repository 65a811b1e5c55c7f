// Starts and stops, around brokers that are plain objects.
import assert from 'node:assert/strict'
import { get } from 'node:http'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { BrokerServer, type BrokerServerOptions } from '@odradek/broker'
import { ErrorCode } from '@odradek/protocol'
import { isInUse } from '@odradek/server/free-port'
import { freePort } from '@odradek/testkit/ports'
import { startKafka } from '../src/start-kafka.ts'

const host = '127.0.0.1'
const port = await freePort()

function fakeBrokers(t: TestContext, failingId?: number) {
  const events: string[] = []
  const starts: BrokerServerOptions[] = []
  const later = (event: string) => setImmediate().then(() => events.push(event))
  const refusal = {
    topics: [ErrorCode.TOPIC_ALREADY_EXISTS, ErrorCode.POLICY_VIOLATION].map((errorCode) => ({ errorCode }))
  }
  t.mock.method(BrokerServer, 'start', async (options: BrokerServerOptions) => {
    const { config } = options
    const life = starts.push(options)
    if (config.nodeId === failingId) throw new Error('no start')
    await later('start')
    return {
      config,
      listeners: config.listeners.map(({ listenerName: name }, index) => ({
        name,
        host,
        port: port + index + 1,
        isController: index === 1
      })),
      audit: { logOnce: () => events.push(`audit ${life}`) },
      metadata: { call: async () => refusal, image: { provenance: {} }, whenPublished: () => later('published') },
      whenMetadataApplied: () => later('applied'),
      shutdown: () => later('shutdown')
    }
  })
  return { events, starts }
}

test('a start that fails for a broker, a topic or the console leaves nothing running', async (t) => {
  const { events } = fakeBrokers(t, 2)
  await assert.rejects(startKafka({ brokers: 3, port }), /no start/)
  assert.deepEqual(events.splice(0), ['start', 'start', 'shutdown', 'shutdown'])
  await assert.rejects(startKafka({ topics: ['t'] }), { code: 'TOPIC_NOT_CREATED', message: /POLICY_VIOLATION/ })
  assert.deepEqual(events.splice(0), ['start', 'published', 'applied', 'shutdown'])
  const config = {
    'odradek.schema.registry.listener': `${host}:${port}`,
    'odradek.console.listener': `${host}:${port}`
  }
  await assert.rejects(startKafka({ config }), { code: 'CONSOLE_ADDRESS' })
  assert.deepEqual([[...events], await isInUse({ host, port })], [['start', 'shutdown'], false])
})

test('starts and stops follow each other, keep the ports and end the faults; a closed broker refuses everything', async (t) => {
  const { events, starts } = fakeBrokers(t)
  const kafka = await startKafka({ logLevel: 'OFF', onFault: ({ cause }) => events.push(String(cause)) })
  const [broker] = kafka.brokers
  kafka.metadataDelayMs = 5
  await Promise.all([broker.start(), broker.stop(), broker.stop(), broker.start()])
  assert.deepEqual(
    [kafka.metadataDelayMs, starts[1].config.listeners.map(({ port }) => port)],
    [0, [port + 1, port + 2]]
  )
  starts[1].world.halt('a bug', 'halted')
  await kafka.close()
  assert.deepEqual(events, ['start', 'shutdown', 'start', 'halted', 'shutdown'])
  for (const call of [
    () => kafka.start(),
    () => kafka.createTopics([]),
    async () => Object.assign(kafka, { metadataDelayMs: 1 })
  ])
    await assert.rejects(call, { code: 'BROKER_NOT_RUNNING' })
})

test('after a restart the registry has its address, and audits through the broker that runs', async (t) => {
  const { events } = fakeBrokers(t)
  const config = {
    'odradek.audit.log': '/audit',
    'listener.security.protocol.map': 'PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'sasl.enabled.mechanisms': 'PLAIN',
    'sasl.mechanism.inter.broker.protocol': 'PLAIN',
    'listener.name.plaintext.plain.sasl.jaas.config':
      'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";'
  }
  await using kafka = await startKafka({ schemaRegistry: true, config })
  const url = kafka.schemaRegistryUrl
  await kafka.stop().then(() => kafka.start())
  await new Promise((resolve) => get(url, { agent: false }, (response) => response.resume().on('end', resolve)))
  assert.deepEqual([kafka.schemaRegistryUrl, events.at(-1)], [url, 'audit 2'])
})
