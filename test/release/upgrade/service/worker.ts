// A worker with an inbox, which pays each order through the outbox. Every tenth job needs a second attempt.
import { type Job, onShutdown } from 'odradek'
import type { Order } from '../outputs.ts'
import { charges, close, note, payments, reportReady, store } from './shared.ts'

const pay = store.once('pay', async ({ value: { id, cents, timeMs } }: Job<Order>, { tx }) => {
  await tx.query("UPDATE orders SET state = 'paid' WHERE id = $1", [id])
  await store.send(tx, payments, { key: String(id), value: cents, timestamp: timeMs })
})

onShutdown(close)
reportReady()
await charges.work(
  async (job, context) => {
    const { id, cents } = job.value
    if (id % 10 === 0 && context.attempt === 1) throw new Error('The bank is busy')

    await pay(job, context)
    // The inbox would hide a repeated job.
    await note('jobs', { key: id, value: `${cents} ${job.priority} ${job.group}`, orderId: id })
  },
  { concurrency: 8, backoff: { initialMs: 3000 }, onFailure() {} }
)
