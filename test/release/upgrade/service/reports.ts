// A Streams application with its stores on disk: a final sum for each product and window, and a join of orders with
// their payments.
import { json, onShutdown, string } from 'odradek'
import { JoinWindows, KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
import type { Order } from '../outputs.ts'
import { close, login, orders, payments, pool, receipts, reportReady, totals } from './shared.ts'

const [{ window_ms: windowMs, grace_ms: graceMs }] = (await pool.query('TABLE load')).rows
const serdes = { key: string(), value: json<Order>() }
const builder = new StreamsBuilder()
const placed = builder.stream(orders)

placed
  .groupBy((_, order) => order.product, { name: 'by-product', ...serdes })
  .windowedBy(new TimeWindows(Number(windowMs), { graceMs: Number(graceMs) }))
  .aggregate(
    () => 0,
    (_, order, sum) => sum + order.cents,
    { store: 'sums', value: json<number>() }
  )
  .suppress({ untilWindowCloses: true, name: 'final' })
  .toStream()
  .map(({ key, window }, sum) => [`${key} ${window.start}`, String(sum)])
  .to(totals)

// A payment has the timestamp of its order, and arrives later.
placed
  .selectKey((_, order) => String(order.id))
  .join(
    builder.stream(payments),
    (order, cents) => `${order.customer} ${cents}`,
    new JoinWindows(1000, { graceMs: 3_600_000 }),
    {
      name: 'paid',
      store: 'paid',
      ...serdes,
      otherValue: json<number>()
    }
  )
  .to(receipts)

const streams = new KafkaStreams(builder.build(), {
  applicationId: 'reports',
  ...login,
  stateDir: '../state',
  commitIntervalMs: 1000
})
onShutdown(() => streams.close().then(close))
await streams.start()
reportReady()
