// The relay where others run the servers: few permissions, a pooler, other versions of PostgreSQL, and Apache Kafka.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { backoff } from '@odradek/client'
import { postgresStore } from '@odradek/outbox'
import { Kafka } from '@odradek/queue'
import { createScratchFolder } from '../release/formats/format.ts'
import { quickHeartbeats, startBroker } from '../support/brokers.ts'
import { MANAGED, postgresTest, soon } from '../support/postgres/server.ts'
import { kafkaClassPath, toolchain } from '../support/toolchains.ts'
import { inTransaction, openPool, startService } from './support.ts'

const COUNT = 'SELECT count(*) FROM odradek.odradek_outbox'
const USER = `apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: { name: shop }
spec:
  authentication: { type: tls }
  authorization:
    roles:
      - { role: outbox-relay, topic: [orders, missing] }
      - { role: queue-producer, queue: mail }
`

postgresTest(
  'a pool of one connection suffices, and the relay listens only without a pooler',
  async (database, context) => {
    const { kafka, stack, startRelay, read, drained, warnings } = await startService(database, context)
    const options = '-c default_transaction_isolation=serializable'
    const isPooled = database.access.sinkPort !== database.server.port
    const pool = stack.adopt(openPool(database, { max: 1, ...(!isPooled && { options }) }), (each) => each.end())
    const store = postgresStore(kafka, pool)
    await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
    startRelay(store)
    for (const value of ['1', '2', '3']) {
      await inTransaction(pool, (tx) => store.send(tx, 'orders', { value }))
      await drained()
    }

    assert.deepEqual(
      (await read('orders')).map(({ value }) => String(value)),
      ['1', '2', '3']
    )
    const listeners =
      "SELECT count(*) FROM pg_stat_activity WHERE query LIKE 'LISTEN%' AND datname = current_database()"
    await database.shows(listeners, [isPooled ? '0' : '1'])
    assert.deepEqual(warnings, [])
  },
  MANAGED
)

postgresTest('the role suffices, and a missing or denied topic blocks no other', async (database, context) => {
  using folder = createScratchFolder()
  const file = join(folder.path, 'user.yaml')
  writeFileSync(file, USER)
  const service = await startService(database, context, { broker: { secure: true, apply: [file] } })
  const { broker, kafka: root, pool, stack, startRelay, read, drained } = service
  const admin = root.admin()
  await admin.createTopics(['orders', 'denied'].map((name) => ({ name, numPartitions: 1 })))
  await root.queue('mail').setUp()
  const kafka = stack.use(new Kafka({ ...broker.clientOptions('CN=shop'), logger: {} }))
  const store = postgresStore(kafka, pool)
  await inTransaction(pool, async (tx) => {
    for (const name of ['missing', 'denied', 'orders', 'missing']) await store.send(tx, name, { key: 'k', value: name })
    await store.send(tx, 'orders', { partition: 7, value: 'misplaced' })
    await store.add(tx, kafka.queue('mail'), 'hello', { delayMs: 3_600_000 })
  })
  startRelay(store)
  await drained()

  assert.equal((await read('orders')).length, 1)
  assert.equal((await root.queue('mail').counts()).delayed, 1)
  const refused = async () => (await store.listRefused()).map(({ topic, error }) => `${topic} ${error.code}`)
  const lasting = ['denied TOPIC_UNAVAILABLE', 'orders UNKNOWN_TOPIC_OR_PARTITION']
  const missing = 'missing TOPIC_UNAVAILABLE'
  assert.deepEqual(await refused(), [missing, lasting[0], missing, lasting[1]])

  await admin.createTopics([{ name: 'missing', numPartitions: 1 }])
  await database.shows(COUNT, ['2'])
  assert.deepEqual(await refused(), lasting)
  assert.equal((await read('missing')).length, 2)
})

postgresTest('the relay works on Apache Kafka, where a delayed job is refused', async (database, context) => {
  if (toolchain(context, 'Java with Maven', kafkaClassPath) === undefined) return
  const overrides = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }
  const { pool, stack, startRelay, drained } = await startService(database, context)
  const apache = stack.use(await startBroker({ kind: 'apache', overrides }))
  const kafka = stack.use(new Kafka({ brokers: apache.bootstrapServers, logger: {} }))
  const store = postgresStore(kafka, pool)
  const mail = kafka.queue<string>('mail')
  for (const value of ['1', '2']) {
    await inTransaction(pool, async (tx) => {
      await store.send(tx, 'orders', { value })
      await store.add(tx, mail, value, value === '1' ? { delayMs: 3_600_000 } : {})
    })
    const stop = startRelay(store)
    await drained()
    await stop()
  }

  assert.partialDeepStrictEqual(await store.listRefused(), [
    { topic: 'mail.jobs', error: { code: 'UNSUPPORTED_VERSION' } }
  ])
  const seen: string[] = []
  const consumer = kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  consumer.assign(['orders', 'mail.jobs'].map((topic) => ({ topic, partition: 0 })))
  await soon(async () => {
    for (const { value } of await consumer.poll(100)) seen.push(String(value))
    assert.deepEqual(seen.toSorted(), ['"2"', '1', '2'])
  })
})

postgresTest('once() absorbs a second delivery of records and jobs on Apache Kafka', async (database, context) => {
  if (toolchain(context, 'Java with Maven', kafkaClassPath) === undefined) return
  const { pool, stack, startRelay } = await startService(database, context)
  await database.sql('CREATE TABLE effects (value text)')
  const apache = stack.use(await startBroker({ kind: 'apache', overrides: quickHeartbeats }))
  const kafka = stack.use(new Kafka({ brokers: apache.bootstrapServers, logger: {} }))
  await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])
  const store = postgresStore(kafka, pool)
  const mail = kafka.queue<string>('mail')
  startRelay(store)
  await inTransaction(pool, (tx) => store.send(tx, 'orders', { value: 'order' }))

  const write = store.once('effects', async (message, { tx }) => {
    await tx.query('INSERT INTO effects VALUES ($1)', [String(message.value)])
    if ('topic' in message) await store.add(tx, mail, 'mail')
  })
  const deliveries: string[] = []
  // The first delivery of each message fails after its commit.
  const handle: typeof write = async (message, handlerContext) => {
    await write(message, handlerContext)
    const isFirst = !deliveries.includes(String(message.value))
    deliveries.push(String(message.value))
    if (isFirst) throw new Error('The process has failed')
  }
  const consumer = kafka.consumer({ groupId: 'g', isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  const running = [consumer.run('orders', handle, { retry: backoff(2) }), mail.work(handle, { attempts: 2 })]
  await soon(() => assert.deepEqual(deliveries.toSorted(), ['mail', 'mail', 'order', 'order']))
  await kafka.close()
  await Promise.all(running)

  assert.deepEqual(await database.sql('SELECT value FROM effects ORDER BY 1'), ['mail', 'order'])
})
