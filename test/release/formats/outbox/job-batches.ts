// Unsent outbox rows of a batch. A row stores the batch among the job's headers.
import assert from 'node:assert/strict'
import { postgresStore } from '@odradek/outbox'
import { eventually } from '@odradek/testkit'
import { inTransaction } from '../../../outbox/support.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'
import { createTables, restoreTables } from './database.ts'

export const outboxJobBatches = archived({
  name: 'outbox-job-batches',
  title: 'the relay adds each stored job to its batch',

  async record() {
    await using database = await createTables()
    await using node = await startNode({})
    const store = postgresStore(node.kafka, database.pool)
    await inTransaction(database.pool, (tx) =>
      store.addMany(tx, node.kafka.queue<string>('pages'), [
        { value: 'last', group: 'acme', batch: 'doc', isLast: true, priority: 9 },
        { value: 'part', group: 'acme', batch: 'doc' }
      ])
    )
    database.saveTables()
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    await using database = await restoreTables()
    await using node = await startNode({})
    void postgresStore(node.kafka, database.pool).relay()
    const pages = node.kafka.queue<string>('pages')
    const runs: string[] = []
    const working = pages.work(({ value, group, batch }) => void runs.push(`${group} ${batch} ${value}`))
    await eventually(() => assert.equal(runs.length, 2), 60_000)
    await Promise.all([pages.close(), working])
    assert.deepEqual(runs, ['acme doc part', 'acme doc last'])
  }
})
