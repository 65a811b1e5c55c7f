import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { SimulatedCluster, text } from '../simulated.ts'

test('a join does not keep a row that another join held only while its caches were being flushed', async () => {
  await simulate({ seed: 1 }, async (sim) => {
    const inputs = ['orders', 'emails', 'payments']
    const cluster = await SimulatedCluster.start(sim, { orders: 1, emails: 1, payments: 1, out: 1 })
    const results = cluster.follow('out')
    const streams = cluster.instance('a', (builder) => {
      const [orders, emails, payments] = inputs.map((store) => builder.table(store, { ...text, store }))
      const unpaid = orders
        .leftJoin(payments, (_, payment) => payment !== null, { store: 'is-paid' })
        .filter((_, isPaid) => !isPaid)
      emails
        .join(unpaid, () => 'remind')
        .toStream()
        .to('out', text)
    })

    const scenario = async (): Promise<void> => {
      for (const topic of inputs) await cluster.send(topic, [['paid', 'x']])
      for (const topic of ['orders', 'emails']) await cluster.send(topic, [['unpaid', 'x']])
      await streams.start()
      await cluster.until(() => results.includes('unpaid=remind'))
      await streams.close()
    }
    await sim.complete(scenario())
    assert.deepEqual(new Set(results), new Set(['unpaid=remind']))
  })
})
