// kafkajs is the judge of odradek/kafkajs: every field of its results, errors and exports must be there with the same
// value.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import ours, * as named from 'odradek/kafkajs'
import { type BrokerProcess, freePort, startBroker } from '../../support/brokers.ts'
import { connectionTimeout, implementations, type KafkaJS, original, setUp } from './kafkajs-support.ts'
import { table } from './kafkajs-table.ts'

let broker: BrokerProcess
let saslPort: number

before(async () => {
  saslPort = await freePort()
  broker = await startBroker({
    listeners: { LOGIN: { port: saslPort, protocol: 'SASL_PLAINTEXT' } },
    overrides: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
      'listener.name.login.sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.login.plain.sasl.jaas.config':
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";'
    }
  })
})
after(() => broker?.[Symbol.asyncDispose]())

/** The parts of a result that programs rely on, as plain data. Messages of errors have other words. */
function plain(value: unknown, topic: string): unknown {
  if (typeof value === 'string') return value.replaceAll(topic, 'TOPIC')
  if (Buffer.isBuffer(value)) return `bytes ${value}`
  if (Array.isArray(value)) return value.map((each) => plain(each, topic))
  if (typeof value !== 'object' || value === null) return value
  const names =
    value instanceof Error
      ? ['name', 'type', 'code', 'retriable', 'errors', 'groups', 'partitions', 'topic', 'partition']
      : Object.keys(value).filter((name) => name !== 'errorMessage')
  return Object.fromEntries(names.map((name) => [name, plain(Reflect.get(value, name), topic)]))
}

/** Leaves out fields that kafkajs does not have. */
function restrictedTo(actual: unknown, expected: unknown): unknown {
  if (typeof actual !== 'object' || actual === null || typeof expected !== 'object' || expected === null) return actual
  if (Array.isArray(actual)) return actual.map((each, at) => restrictedTo(each, Reflect.get(expected, at)))
  const fields = Object.entries(expected)
  return Object.fromEntries(fields.map(([name, value]) => [name, restrictedTo(Reflect.get(actual, name), value)]))
}

async function outcome(kafkajs: KafkaJS, call: (typeof table)[string]): Promise<unknown> {
  await using row = await setUp(kafkajs, 'table', { brokers: broker.bootstrapServers, partitions: 2, retries: 6 })
  const logIn = async (sasl: unknown): Promise<void> => {
    const config = { brokers: [`localhost:${saslPort}`], sasl: sasl as never, logLevel: 0, retry: { retries: 0 } }
    const admin = new kafkajs.Kafka({ ...config, connectionTimeout }).admin()
    await admin.connect().finally(() => admin.disconnect())
  }
  const result = await Promise.try(call, { ...row, kafkajs, logIn }).then(
    (returns) => ['returns', returns],
    (error) => ['throws', error]
  )
  return plain(result, row.topic)
}

describe('a call has the same result as with kafkajs', { concurrency: 4 }, () => {
  for (const [name, call] of Object.entries(table))
    test(name, { timeout: 60_000 }, async () => {
      const [expected, actual] = await Promise.all(implementations.map(([, kafkajs]) => outcome(kafkajs, call)))
      assert.deepEqual(restrictedTo(actual, expected), expected)
    })
})

test('the module has the exports of kafkajs, by name and as its default export', () => {
  const shape = (value: unknown): unknown => {
    if (typeof value === 'function')
      return Object.entries(original).flatMap(([name]) => (isSubclass(value, name) ? [name] : []))
    if (typeof value !== 'object' || value === null) return value
    return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, shape(each)]))
  }
  let module: object = original
  const isSubclass = ({ prototype }: { prototype?: unknown }, name: string): boolean =>
    name.startsWith('KafkaJS') && prototype instanceof Reflect.get(module, name)
  const expected = shape({ ...original, CompressionCodecs: {} })
  for (module of [named, ours]) assert.deepEqual(restrictedTo(shape(module), expected), expected)
})

test('clients have the methods and the events of kafkajs', () => {
  const [expected, actual] = implementations.map(([, { Kafka }]) => {
    const kafka = new Kafka({ brokers: ['localhost:1'] })
    const clients = [kafka.admin(), kafka.producer(), kafka.consumer({ groupId: 'g' })]
    return clients.map((client) => [Object.keys(client).sort(), client.events, Object.keys(client.logger()).sort()])
  })
  assert.deepEqual(actual, expected)
})
