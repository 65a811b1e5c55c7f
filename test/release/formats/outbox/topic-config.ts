// An unsent outbox row for a topic that does not exist yet. The row stores the topic's config among its headers.
import assert from 'node:assert/strict'
import { postgresStore } from '@odradek/outbox'
import { eventually } from '@odradek/testkit'
import { topic } from 'odradek'
import { inTransaction } from '../../../outbox/support.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'
import { createTables, restoreTables } from './database.ts'

export const outboxTopicConfig = archived({
  name: 'outbox-topic-config',
  title: "the relay creates a stored message's topic as declared, and sends only the message's headers",

  async record() {
    await using database = await createTables()
    await using node = await startNode({})
    const store = postgresStore(node.kafka, database.pool)
    const payments = topic('payments', { config: { numPartitions: 2, configs: { 'retention.ms': -1 } } })
    await inTransaction(database.pool, (tx) =>
      store.send(tx, payments, { partition: 1, value: 'paid', headers: { trace: 't' } })
    )
    database.saveTables()
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    await using database = await restoreTables()
    await using node = await startNode({})
    void postgresStore(node.kafka, database.pool).relay()
    await eventually(() => assert.equal(database.sql('SELECT count(*) FROM odradek_outbox'), '0'), 60_000)

    const [{ entries }] = (await node.admin.describeConfigs([{ type: 'TOPIC', name: 'payments' }])).values()
    assert.equal(entries.get('retention.ms')?.value, '-1')
    const sent = (await node.read('payments', 1)).map(({ headers }) => headers.map(({ key }) => key))
    assert.deepEqual(sent, [['trace', 'odradek.message.id']])
  }
})
