// The inbox row of a job whose result could not be serialized, and a broker that delivers the job again.
import assert from 'node:assert/strict'
import { cpSync, rmSync } from 'node:fs'
import { postgresStore } from '@odradek/outbox'
import { eventually } from '@odradek/testkit'
import type { TestPool } from '../../../outbox/support.ts'
import { postgresPrograms, toolchain } from '../../../support/toolchains.ts'
import { archived } from '../archive.ts'
import { readJson, writeJson } from '../format.ts'
import { startNode, type TestNode } from '../test-node.ts'
import { createTables, restoreTables } from './database.ts'

const openQueue = ({ kafka }: TestNode) =>
  kafka.queue<string, unknown>('exports', { partitions: 1, results: { retentionMs: Infinity } })

export const unstoredResults = archived({
  name: 'unstored-results',
  title: 'a job whose result could not be stored is not handled again, and its ticket gets the reason',

  async record() {
    await using database = await createTables()
    {
      await using node = await startNode({ dataDir: 'data' })
      writeJson('ticket.json', await openQueue(node).submit('job'))
    }

    // Only a copy of the broker learns that the job was handled.
    cpSync('data', 'copy', { recursive: true })
    await assertUnstored('copy', database.pool, new Map([['a', 1]]))
    rmSync('copy', { recursive: true })
    database.saveTables()
  },

  async verify(_, t) {
    if (toolchain(t, 'PostgreSQL', postgresPrograms) === undefined) return

    await using database = await restoreTables()
    await assertUnstored('data', database.pool, 'handled again')
  }
})

/** Runs a worker whose handler returns `result`, until the job has an outcome. */
async function assertUnstored(dataDir: string, pool: TestPool, result: unknown): Promise<void> {
  await using node = await startNode({ dataDir })
  await using queue = openQueue(node)
  const working = queue.work(postgresStore(node.kafka, pool).once('billing', () => result))
  const ticket = readJson<string>('ticket.json')
  const completed = eventually(async () => {
    // A restarted leader first waits for former workers to reclaim their jobs.
    await node.broker.clock.advance(1000)
    assert.equal((await queue.status(ticket)).state, 'completed')
  }, 60_000)
  await Promise.race([completed, working])
  await assert.rejects(queue.result(ticket), { code: 'RESULT_NOT_STORED', message: /cannot be serialized/ })
}
