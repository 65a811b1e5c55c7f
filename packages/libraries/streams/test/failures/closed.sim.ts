// The promise `closed` reports how an application has ended.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { type Program, SimulatedCluster, text } from '../simulated.ts'

const failing: Program = (builder) =>
  builder.stream('in', text).foreach(() => {
    throw new Error('broken')
  })

test('closed stays pending while the application runs, and resolves when it has been closed', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { in: 1 })
    const streams = cluster.instance('a', failing)
    const stateAtEnd = streams.closed.then(() => streams.state)
    await sim.complete(streams.start())
    await sim.complete(streams.close())
    assert.equal(await sim.complete(stateAtEnd), 'NOT_RUNNING')
  })
})

for (const when of ['before', 'after'])
  test(`closed rejects with the cause if it is read ${when} the failure`, async () => {
    await simulate({ seed: 1 }, async (sim) => {
      const cluster = await SimulatedCluster.start(sim, { in: 1 })
      const streams = cluster.instance('a', failing)
      const readOutcome = () => streams.closed.catch((error) => ({ error, state: streams.state }))
      const early = when === 'before' ? readOutcome() : undefined
      const failed = new Promise((resolve) => streams.onStateChange((state) => state === 'ERROR' && resolve(state)))

      await sim.complete(streams.start())
      await sim.complete(cluster.send('in', [['k', 'v']]))
      await sim.complete(failed)
      await sim.complete(streams.close())

      assert.ok(streams.error instanceof Error)
      assert.deepEqual(await sim.complete(early ?? readOutcome()), { error: streams.error, state: 'ERROR' })
    })
  })

test('observing a failure does not handle it, and a failed application is stalled', async (t) => {
  await simulate({ seed: 1 }, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { in: 1 })
    const streams = cluster.instance('a', failing, { onThreadFailure: () => 'shutdownClient' })
    // The application reads `closed` to leave a rejection, which ends a process that has not caught it.
    const closed = t.mock.getter(streams, 'closed')
    const stalled: string[] = []
    streams.onStateChange((state) => streams.health().isStalled && stalled.push(state))

    await sim.complete(streams.start())
    await sim.complete(cluster.send('in', [['k', 'v']]))
    await sim.complete(cluster.until(() => streams.state === 'ERROR'))
    assert.deepEqual(stalled, ['PENDING_ERROR', 'ERROR'])
    assert.equal(closed.mock.callCount(), 1)
  })
})
