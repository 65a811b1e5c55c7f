import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { exactlyOnce, type Program, SimulatedCluster, text } from './simulated.ts'

test('a foreign-key join does not warn when a row is updated twice in quick succession', async () => {
  const program: Program = (builder) =>
    builder
      .table('orders', { ...text, caching: false })
      .leftJoin(
        builder.table('users', text),
        (_, user) => user,
        (user) => user
      )
      .toStream()
      .to('out', text)

  await simulate({ seed: 1 }, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { orders: 1, users: 1, out: 1 })
    const { world, warnings } = cluster.machine('a')
    const run = async (): Promise<void> => {
      await cluster.send('orders', [
        ['o', 'ann'],
        ['o', 'bob']
      ])
      await using streams = cluster.instance('a', program, { ...exactlyOnce, world })
      await streams.start()
      await cluster.until(async () => (await cluster.values('out')).includes('bob'))
      assert.deepEqual([await cluster.values('out'), warnings], [['bob'], []])
    }
    await sim.complete(run())
  })
})
