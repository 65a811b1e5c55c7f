// Instances of 0.12 and of the current sources share a database, whichever has created the tables.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type * as current from '@odradek/outbox'
import type { ConsumerRecord, Kafka } from 'odradek'
import { hasCommit, installCommit, loadEntryPoint } from '../release/previous/checkout.ts'
import { postgresTest, soon, type TestDatabase } from '../support/postgres/server.ts'
import { inTransaction, startService } from './support.ts'

const RELEASE_0_12 = '0e33fc2c'
const SCHEMAS = "SELECT relnamespace::regnamespace FROM pg_class WHERE relname = 'odradek_outbox'"

async function start(database: TestDatabase, context: TestContext) {
  const checkout = installCommit(RELEASE_0_12)
  const old = loadEntryPoint<typeof current>(checkout, 'odradek/postgres')
  const { Kafka: OldKafka } = loadEntryPoint<{ Kafka: typeof Kafka }>(checkout, 'odradek')
  const service = await startService(database, context)
  const { stack, broker, kafka, pool, startRelay, read } = service
  const oldKafka = stack.use(new OldKafka({ brokers: broker.bootstrapServers, logger: {} }))
  await kafka.admin().createTopics([{ name: 'orders', numPartitions: 1 }])

  /** Each instance sends a message, the old one relays both, and each is asked to handle the first. */
  async function share(oldStore: current.PostgresStore): Promise<void> {
    const instances = [
      { name: 'new', store: service.store, client: kafka },
      { name: 'old', store: oldStore, client: oldKafka }
    ]
    for (const { name, store } of instances) {
      await pool.query(store.schema)
      await inTransaction(pool, (tx) => store.send(tx, 'orders', { value: name }))
    }
    startRelay(oldStore)
    await soon(async () => assert.equal((await read('orders')).map(({ value }) => String(value)).join(), 'new,old'))

    const handledBy: string[] = []
    for (const { name, store, client } of instances) {
      await using consumer = client.consumer({ groupId: 'billing', enableAutoCommit: false })
      consumer.assign([{ topic: 'orders', partition: 0 }])
      consumer.seekToBeginning([{ topic: 'orders', partition: 0 }])
      const records: ConsumerRecord[] = []
      while (records.length === 0) records.push(...(await consumer.poll({ timeoutMs: 100 })))
      const handle = store.once('bill', () => void handledBy.push(name))
      await handle(records[0], { signal: new AbortController().signal, attempt: 1 })
    }
    assert.deepEqual(handledBy, ['new'])
  }
  const openOld = (options?: current.PostgresStoreOptions) => old.postgresStore(oldKafka, pool, options)
  return { pool, openOld, share }
}

postgresTest('0.12 fails beside new tables, and shares them with the option schema', async (database, context) => {
  if (!hasCommit(RELEASE_0_12)) return context.skip('the git history lacks release 0.12')

  const { pool, openOld, share } = await start(database, context)
  await assert.rejects(pool.query(openOld().schema), /type "odradek_relay" already exists/)
  await assert.rejects(openOld().relay(), { code: 'OUTBOX_SCHEMA_MISMATCH' })
  await share(openOld({ schema: 'odradek' }))
  assert.deepEqual(await database.sql(SCHEMAS), ['odradek'])
})

postgresTest('the tables of 0.12 stay in public, even if the new instance starts first', async (database, context) => {
  if (!hasCommit(RELEASE_0_12)) return context.skip('the git history lacks release 0.12')

  const { openOld, share } = await start(database, context)
  await database.sql(`DROP SCHEMA odradek CASCADE; DROP DOMAIN odradek_relay; ${openOld().schema}`)
  await share(openOld())
  assert.deepEqual(await database.sql(SCHEMAS), ['public'])
})
