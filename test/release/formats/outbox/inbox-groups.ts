// The inbox row with the group that reads a topic under a name, in tables that were created without an option.
import assert from 'node:assert/strict'
import { postgresStore } from '@odradek/outbox'
import type { ConsumerRecord } from 'odradek'
import type { TestPool } from '../../../outbox/support.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { createTables, restoreTables } from './database.ts'

export const inboxGroups = archived({
  name: 'inbox-groups',
  title: 'the store finds its tables, and only the first group may use a name of once()',

  async record() {
    await using database = await createTables()
    await using node = await startNode({})
    await node.producer.send('orders', { value: 'recorded' })
    await handleFirst(node, database.pool, 'billing')
    database.saveTables()
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    await using database = await restoreTables()
    await using node = await startNode({})
    await node.producer.send('orders', { value: 'new' })
    await assert.rejects(handleFirst(node, database.pool, 'mail'), { code: 'INVALID_CONFIG' })
    assert.equal(await handleFirst(node, database.pool, 'billing'), 'handled')
  }
})

async function handleFirst({ kafka }: TestNode, pool: TestPool, groupId: string): Promise<string> {
  await using consumer = kafka.consumer({ groupId })
  const record = await new Promise<ConsumerRecord>((resolve) => void consumer.run('orders', resolve))
  const handle = postgresStore(kafka, pool).once('handle', () => 'handled')
  return await handle(record, { signal: new AbortController().signal, attempt: 1 })
}
