// Unsent outbox rows of jobs with a priority, a group, or both. A row stores these among the job's headers.
import assert from 'node:assert/strict'
import { postgresStore } from '@odradek/outbox'
import { eventually } from '@odradek/testkit'
import { inTransaction } from '../../../outbox/support.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'
import { createTables, restoreTables } from './database.ts'

const WAIT_MS = 60_000

export const outboxJobOrder = archived({
  name: 'outbox-job-order',
  title: 'the relay adds each stored job with its priority, its group and its own headers',

  async record() {
    await using database = await createTables()
    await using node = await startNode({})
    const store = postgresStore(node.kafka, database.pool)
    const imports = node.kafka.queue<string>('imports', { partitions: 1, limits: { concurrencyPerGroup: 5 } })
    await inTransaction(database.pool, (tx) =>
      store.addMany(tx, imports, [
        { value: 'group', group: 'Zoë & Co' },
        { value: 'priority', priority: 3 },
        { value: 'both', priority: 7, group: 'acme', headers: { trace: 't' } }
      ])
    )
    database.saveTables()
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    await using database = await restoreTables()
    await using node = await startNode({})
    void postgresStore(node.kafka, database.pool).relay()
    const unsent = 'SELECT count(*) FROM odradek_outbox WHERE NOT is_parked'
    await eventually(() => assert.equal(database.sql(unsent), '0'), WAIT_MS)
    assert.equal(database.sql('SELECT error FROM odradek_outbox'), '')

    const imports = node.kafka.queue<string>('imports')
    assert.partialDeepStrictEqual(await imports.limits(), { concurrencyPerGroup: 5 })
    await eventually(async () => assert.equal((await imports.counts()).waiting, 3), WAIT_MS)
    const runs: unknown[] = []
    const working = imports.work(
      ({ value, priority, group, headers }) => void runs.push([value, priority, group, headers.map(({ key }) => key)]),
      { concurrency: 1 }
    )
    await eventually(() => assert.equal(runs.length, 3), WAIT_MS)
    await Promise.all([imports.close(), working])
    assert.deepEqual(runs, [
      ['both', 7, 'acme', ['trace', 'odradek.message.id']],
      ['priority', 3, undefined, ['odradek.message.id']],
      ['group', undefined, 'Zoë & Co', ['odradek.message.id']]
    ])
  }
})
