// A consumer without an inbox. It notes the output of Streams and of the PostgreSQL source.
import { onShutdown } from 'odradek'
import { close, kafka, note, reportReady } from './shared.ts'

const consumer = kafka.consumer({ groupId: 'audit' })
onShutdown(close)

const running = consumer.run(['receipts', 'totals', 'shop.public.orders'], ({ topic, key, value }) => {
  if (topic === 'receipts') return note(topic, { key, value, orderId: String(key) })
  if (topic === 'totals') return note(topic, { key, value })

  const { op, after } = JSON.parse(String(value)).payload
  return note('changes', { key: after?.id, value: `${op} ${after?.cents} ${after?.state}`, orderId: after?.id })
})
await consumer.ready()
reportReady()
await running
