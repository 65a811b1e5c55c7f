// A consumer of the outbox's records, with an inbox.
import { onShutdown } from 'odradek'
import { close, kafka, note, orders, reportReady, store } from './shared.ts'

const consumer = kafka.consumer({ groupId: 'billing' })
onShutdown(close)

const running = consumer.run(
  orders,
  store.once('bill', ({ key, value }, { tx }) =>
    note('invoices', { key, value: `${value?.id} ${value?.cents}`, orderId: value?.id }, tx)
  )
)
await consumer.ready()
reportReady()
await running
