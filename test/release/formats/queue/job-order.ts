// Held jobs with priorities and groups: in a list of ids, after it, and with a priority that a later add has raised.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { assertFields } from '@odradek/testkit/assert-fields'
import { archived } from '../archive.ts'
import { startNode } from '../test-node.ts'

export const jobOrder = archived({
  name: 'job-order',
  title: 'held jobs keep their priorities and groups, and the queue its limit for each group',

  async record() {
    await using node = await startNode({ dataDir: 'data' })
    const imports = node.kafka.queue<string>('imports', { partitions: 1, limits: { concurrencyPerGroup: 5 } })
    await imports.add('listed', { priority: 3 })
    // The deletion moves that job, and writes a new list.
    await node.kafka.admin().deleteRecords([{ topic: 'imports.jobs', partition: 0, beforeOffset: 2 }])
    await imports.addMany([
      { value: 'first of a', group: 'a' },
      { value: 'second of a', group: 'a' },
      { value: 'first of b', group: 'b' },
      { value: 'raised', group: 'b', id: 'x', priority: 1 }
    ])
    await imports.add('dropped', { group: 'b', id: 'x', priority: 7 })
    assertFields(await imports.counts(), { waiting: 5 })
  },

  async verify() {
    await using node = await startNode({ dataDir: 'data' })
    const imports = node.kafka.queue<string>('imports')
    assertFields(await imports.limits(), { concurrencyPerGroup: 5 })
    assert.equal((await imports.get('x', { group: 'b' })).pending?.priority, 7)

    const runs: string[] = []
    const working = imports.work(({ value }) => void runs.push(value), { concurrency: 1 })
    await eventually(() => assert.equal(runs.length, 5), 60_000)
    await Promise.all([imports.close(), working])
    assert.deepEqual(runs, ['raised', 'listed', 'first of a', 'first of b', 'second of a'])
  }
})
