// Topics that deliver at a time have control batches and empty batches in their logs. Clients of every kind pass over
// them and rest at their end, and Apache Kafka serves such a log.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { Kafka } from '@odradek/client'
import { type EmbeddedKafka, startKafka } from '@odradek/embedded/start-kafka'
import { eventually } from '@odradek/testkit'
import { Kafka as KafkaJS, logLevel } from 'kafkajs'
import { freePort, startBroker, temporaryDir } from '../support/brokers.ts'
import { javaTool, runProcess, type ToolResult } from '../support/java-tools.ts'
import { builtGo, kafkaClassPath, pythonWithClients, repositoryRoot, toolchain } from '../support/toolchains.ts'

const TOPIC = 'reminders'
const IN_ORDER = ['first', 'second', 'later']
const FETCH_WAIT_MS = 500

const delayed = (value: string, ms: number) => ({ value, headers: { deliverAt: String(Date.now() + ms) } })

/** Leaves a log that ends with a record for tomorrow, and has another in a batch with ordinary ones. */
async function fill(kafka: Kafka): Promise<void> {
  await kafka
    .admin()
    .createTopics([{ name: TOPIC, numPartitions: 1, configs: { 'odradek.deliver.at.enable': 'true' } }])
  const producer = kafka.producer({ compressionType: 'gzip' })
  await producer.sendBatch(TOPIC, [{ value: 'first' }, { value: 'second' }, delayed('tomorrow', 86_400_000)])
  await producer.send(TOPIC, delayed('tomorrow', 86_400_000))
}

/** The values that a program has printed, or its errors. */
async function printedBy(run: Promise<ToolResult>): Promise<string[]> {
  const { exitCode, stdout, stderr } = await run
  return (exitCode === 0 ? stdout : stderr).trim().split('\n')
}

function readByJava(brokers: string, tool: 'consoleConsumer' | 'consoleShareConsumer'): Promise<string[]> {
  const from = ['--bootstrap-server', brokers, '--topic', TOPIC, '--max-messages', '3', '--group', tool]
  const own = tool === 'consoleConsumer' ? ['--from-beginning', '--isolation-level', 'read_committed'] : []
  return printedBy(javaTool(tool, [...from, ...own, '--command-property', `client.id=${tool}`]))
}

async function readByKafkaJS(brokers: string): Promise<string[]> {
  const kafka = new KafkaJS({ brokers: [brokers], clientId: 'kafkajs', logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: 'values-js', maxWaitTimeInMs: FETCH_WAIT_MS })
  const values: string[] = []

  try {
    await consumer.subscribe({ topic: TOPIC, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
    await eventually(() => assert.equal(values.length, IN_ORDER.length), 120_000)
    return values
  } finally {
    await consumer.disconnect()
  }
}

/** Watches the client's first fetches, and returns how many of them did not wait. A slow machine only lowers that. */
async function countHastyFetches(broker: EmbeddedKafka, clientId: string): Promise<number> {
  using fetches = broker.inject(clientId === 'consoleShareConsumer' ? 'ShareFetch' : 'Fetch', { clientId, delayMs: 0 })
  await eventually(() => assert.ok(fetches.count > 0, `${clientId} fetches`), 100_000)

  const [countBefore, startMs] = [fetches.count, performance.now()]
  await eventually(() => assert.ok(fetches.count >= countBefore + 12), 100_000)
  return fetches.count - countBefore - (performance.now() - startMs) / FETCH_WAIT_MS
}

test('clients of every kind rest behind a delayed record, and get it at its time', { timeout: 300_000 }, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  const python = toolchain(t, 'Python with venv', () => pythonWithClients())
  const franz = toolchain(t, 'Go', () => builtGo('franzread'))
  if (python === undefined || franz === undefined) return

  await using broker = await startKafka()
  const brokers = broker.bootstrapServers
  await using kafka = new Kafka({ brokers })
  await fill(kafka)
  const ops = [{ name: 'share.auto.offset.reset', op: 'SET', value: 'earliest' }] as const
  await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: 'consoleShareConsumer', ops }])

  const script = join(repositoryRoot, 'test/support/python/read_values.py')
  const readByPython = (client: string) => printedBy(runProcess(python, [script, client, brokers, TOPIC, '3']))
  const readers = Object.entries({
    kafkajs: readByKafkaJS(brokers),
    'franz-go': printedBy(runProcess(franz, [brokers, TOPIC, '3'])),
    'confluent-kafka': readByPython('confluent-kafka'),
    'kafka-python': readByPython('kafka-python'),
    aiokafka: readByPython('aiokafka'),
    consoleConsumer: readByJava(brokers, 'consoleConsumer'),
    consoleShareConsumer: readByJava(brokers, 'consoleShareConsumer')
  })
  const hasty = await Promise.all(readers.map(([clientId]) => countHastyFetches(broker, clientId)))
  await kafka.producer().send(TOPIC, delayed('later', 1_000))

  for (const [index, [clientId, values]] of readers.entries()) {
    assert.deepEqual(await values, IN_ORDER, clientId)
    assert.ok(hasty[index] < 8, `${clientId} made ${hasty[index]} fetches that did not wait`)
  }
})

test('Apache Kafka serves a log with delayed records, and cannot count them', { timeout: 300_000 }, async (t) => {
  if (toolchain(t, 'Java with Maven', kafkaClassPath) === undefined) return
  const dataDir = temporaryDir('delivery-at-time')
  const port = await freePort()
  {
    await using broker = await startBroker({ kind: 'odradek', dataDir, port })
    await using kafka = new Kafka({ brokers: broker.bootstrapServers })
    const admin = kafka.admin()
    await fill(kafka)
    await kafka.producer().send(TOPIC, delayed('later', 1_000))
    await eventually(async () => assert.equal((await admin.describeBacklog(TOPIC)).delayed, 2))
  }

  await using broker = await startBroker({ kind: 'apache', dataDir, port })
  await using kafka = new Kafka({ brokers: broker.bootstrapServers })
  assert.deepEqual(await readByJava(broker.bootstrapServers, 'consoleConsumer'), IN_ORDER)
  await assert.rejects(kafka.admin().describeBacklog(TOPIC), { code: 'UNSUPPORTED_VERSION' })
})
