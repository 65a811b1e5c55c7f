// kafkajs is the judge of failures too: with `exactFailures`, the stored records, committed offsets, errors and events
// must be the same, unless a row lists a difference.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka } from 'odradek'
import ours from 'odradek/kafkajs'
import { type BrokerProcess, freePort, startBroker } from '../../support/brokers.ts'
import { Scene, type Stage, until } from './failure-scene.ts'
import { failures } from './failure-table.ts'
import { implementations, type KafkaJS } from './kafkajs-support.ts'

process.env.ODRADEK_KAFKAJS_EXACT_FAILURES ??= '1'

let broker: BrokerProcess
let stage: Stage

before(async () => {
  const sasl = await freePort()
  broker = await startBroker({
    listeners: { LOGIN: { port: sasl, protocol: 'SASL_PLAINTEXT' } },
    overrides: {
      'auto.create.topics.enable': 'false',
      'group.min.session.timeout.ms': '1000',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'allow.everyone.if.no.acl.found': 'true',
      'listener.name.login.sasl.enabled.mechanisms': 'PLAIN',
      'listener.name.login.plain.sasl.jaas.config':
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";'
    }
  })
  const kafka = new Kafka({ brokers: broker.bootstrapServers })
  stage = { kafka, admin: kafka.admin(), ports: { plain: broker.port, sasl, closed: await freePort() } }
  // Creating the coordinators' topics could exceed the short retry budget of a row.
  await stage.admin.listConsumerGroupOffsets(['warm-up'])
  await kafka.producer({ transactionalId: 'warm-up' }).initTransactions()
})
after(async () => {
  await stage?.kafka.close()
  await broker?.[Symbol.asyncDispose]()
})

async function observe(kafkajs: KafkaJS, { run }: (typeof failures)[string]) {
  await using scene = new Scene(kafkajs, stage)
  await stage.admin.createTopics([{ name: scene.topic, numPartitions: 1 }])
  return structuredClone(await run(scene))
}

test('without exactFailures, a handler that stalls causes a warning', async () => {
  const logged: string[] = []
  const kafka = new ours.Kafka({
    brokers: [broker.bootstrapServers],
    exactFailures: false,
    logLevel: ours.logLevel.WARN,
    logCreator: () => (entry) => void logged.push(entry.log.message)
  })
  await stage.admin.createTopics([{ name: 'stalls', numPartitions: 1 }])
  await stage.kafka.producer().send('stalls', { value: 'a' })
  const consumer = kafka.consumer({ groupId: 'stalls', rebalanceTimeout: 2000 })
  await consumer.subscribe({ topic: 'stalls', fromBeginning: true })
  await consumer.run({ eachMessage: async () => void (await until(() => logged.length > 0)) })
  await until(() => logged.length > 0).finally(consumer.disconnect)
  assert.match(logged[0], /still waiting.*handler of stalls-0 at offset 0/)
})

describe('a failure has the same outcome as with kafkajs', { concurrency: 8 }, () => {
  for (const [name, row] of Object.entries(failures))
    test(name, { timeout: 90_000 }, async (t) => {
      const [expected, actual] = await Promise.all(implementations.map(([, kafkajs]) => observe(kafkajs, row)))
      t.diagnostic(`kafkajs: ${JSON.stringify(expected)}`)
      assert.deepEqual(actual, { ...expected, ...row.ours })
    })
})
