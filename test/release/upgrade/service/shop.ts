// Creates the load, and runs the relay. An order is a row, an outbox record and an outbox job in one transaction, and
// then a click from a plain producer. The table `orders` is the source of everything that is compared.
import { setTimeout as sleep } from 'node:timers/promises'
import { onShutdown } from 'odradek'
import type { TestClient } from '../../../outbox/support.ts'
import type { Order } from '../outputs.ts'
import { charges, clicks, close, instance, kafka, orders, pool, reportReady, store } from './shared.ts'

/** The row's lock puts the commits of all instances in the order of their ids. Event time advances with the id. */
const PLACE = `WITH next AS (UPDATE load SET last_id = last_id + 1 WHERE last_id < max_id RETURNING last_id AS id, start_ms, step_ms)
  INSERT INTO orders SELECT id, 'customer-' || id % 7, 'product-' || id % 5, $1, start_ms + id * step_ms, $2, 'open' FROM next
  RETURNING id, customer, product, cents, time_ms AS "timeMs"`

const producer = kafka.producer()
const [{ step_ms: stepMs }] = (await pool.query('TABLE load')).rows
let isStopping = false

async function writeOrder(tx: TestClient, cents: number): Promise<Order | undefined> {
  const [order] = (await tx.query(PLACE, [cents, instance])).rows as unknown as Order[]
  if (order === undefined) return undefined

  const { id, customer, timeMs } = order
  await tx.query('INSERT INTO carts VALUES ($1, $2)', [id, customer])
  await tx.query('DELETE FROM carts WHERE id = $1 AND id % 3 > 0', [id - 50])
  await store.send(tx, orders, { key: customer, value: order, timestamp: timeMs })
  // The delays leave waiting jobs, and unmatched orders in the join, at every restart.
  const kinds = [{}, { priority: 5 }, { group: customer }, { delayMs: 8000 }]
  await store.add(tx, charges, order, kinds[id % kinds.length])
  return order
}

async function placeOrders(): Promise<void> {
  const tx = await pool.connect()
  for (let round = 1; !isStopping; round++) {
    const isAbandoned = round % 13 === 0
    const pause = sleep(Number(stepMs))
    await tx.query('BEGIN')
    const order = await writeOrder(tx, isAbandoned ? -1 : 100 + round)
    await tx.query(isAbandoned ? 'ROLLBACK' : 'COMMIT')

    // Orders continue while the node is down. A failed send is an unhandled rejection, and `close` awaits the others.
    if (order !== undefined && !isAbandoned)
      void producer.send(clicks, { key: `${instance} ${order.customer}`, value: String(order.id) })
    await pause
  }
  tx.release()
}

await charges.setUp()
const placing = placeOrders()
onShutdown(async () => {
  isStopping = true
  await placing
  await close()
})
reportReady()
await store.relay()
