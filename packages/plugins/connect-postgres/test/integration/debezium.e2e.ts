// Debezium's source, transforms and sink in Apache's worker, beside ours on one database. Each has a broker of its own.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { startKafka } from 'odradek'
import { postgresTest } from '../../../../../test/support/postgres/server.ts'
import { connectClassPath, debeziumPlugins, toolchain } from '../../../../../test/support/toolchains.ts'
import { eventually, TestWorker } from '../../../../services/connect/test/support/test-worker.ts'
import { differences } from './debezium/compare.ts'
import * as run from './debezium/run.ts'
import { CHANGES, SETUP, SIGNALS, sinkSetup } from './debezium/scenario.ts'

postgresTest("topics and tables equal those of Debezium's connectors", async (database, context) => {
  const java = toolchain(context, 'Java with Maven', () => ({
    classPath: connectClassPath(),
    plugins: debeziumPlugins()
  }))
  if (java === undefined) return
  await database.sql(SETUP)
  // Events of the outbox have old timestamps, so the default retention would delete them during a slow run.
  const options = { config: { 'log.retention.ms': '-1' } }
  await using theirBroker = await startKafka(options)
  await using ourBroker = await startKafka(options)
  await using theirKafka = new Kafka({ brokers: theirBroker.bootstrapServers })
  await using theirs = await run.startJavaWorker(java, database.server.folder, theirBroker.bootstrapServers)
  await using ours = await TestWorker.start({ bootstrapServers: ourBroker.bootstrapServers })
  await run.startSources(theirs, database, 'theirs', theirBroker.bootstrapServers)
  await run.startSources(ours, database, 'ours', ourBroker.bootstrapServers)
  for (const statements of CHANGES) await database.sql(statements)
  await run.sourcesFinish(theirs, theirKafka)
  await run.sourcesFinish(ours, ours.kafka)

  await context.test('the topics are equal byte for byte', async () => {
    // The records of a new topic may arrive after the last record of an old one.
    await eventually(async () => {
      const [expected, actual] = [await run.readTopics(theirKafka), await run.readTopics(ours.kafka)]
      assert.deepEqual(differences(expected, actual), [])
      assert.ok(Object.keys(expected).length > 70)
    })
  })

  await context.test('signals in a table and in a topic give the same incremental snapshots', async () => {
    const sides = [
      [theirs, theirKafka],
      [ours, ours.kafka]
    ] as const
    const read = (kafka: Kafka) => run.readTopics(kafka, /^signalled\.public/)
    for (const [channel, { topic, data, rows }] of Object.entries(SIGNALS)) {
      const count = (await read(theirKafka))[topic].length + rows
      const type = 'execute-snapshot'
      if (channel === 'table')
        await database.sql(`INSERT INTO control.signals VALUES ('1', '${type}', '${JSON.stringify(data)}')`)
      else
        for (const [, kafka] of sides)
          for (const key of ['another', 'signalled'])
            await kafka.producer().send('signalled-signal', { key, value: JSON.stringify({ type, data }) })
      for (const [worker, kafka] of sides)
        await run.whileRunning(worker, async () => assert.ok((await read(kafka))[topic].length >= count, topic))
    }
    assert.deepEqual(differences(await read(theirKafka), await read(ours.kafka)), [])
  })

  await context.test("each sink makes the same tables of the other's topics", async () => {
    const sinks = [
      { schema: 'original', worker: theirs, kafka: theirKafka, broker: theirBroker },
      { schema: 'their_sink', worker: theirs, kafka: ours.kafka, broker: ourBroker },
      { schema: 'our_sink', worker: ours, kafka: theirKafka, broker: theirBroker }
    ]
    for (const { schema, worker, broker } of sinks) {
      await database.sql(sinkSetup(schema))
      await run.startSinks(worker, database, schema, broker.bootstrapServers)
    }
    for (const { schema, worker, kafka } of sinks) await run.sinksFinish(worker, kafka, schema)
    const expected = await run.readTables(database, 'original')
    assert.equal(Object.keys(expected).length, 7)
    assert.deepEqual(await run.readTables(database, 'their_sink'), expected)
    // Debezium's column for decimals without a scale would round them.
    const { created_plain_public_common: common } = expected
    common[common.indexOf('c8|double precision|f|')] = 'c8|numeric|f|'
    assert.deepEqual(await run.readTables(database, 'our_sink'), expected)
  })

  await context.test('each setting of the originals is served, accepted as harmless, or refused', async () => {
    assert.deepEqual(await run.unknownSettings(theirs, database), [])
  })
})
