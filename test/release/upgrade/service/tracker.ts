// A plain loop over the records of a plain producer.
import { onShutdown } from 'odradek'
import { clicks, close, kafka, note, reportReady } from './shared.ts'

const stopping = new AbortController()
onShutdown(() => stopping.abort())
const consumer = kafka.consumer({ groupId: 'tracker' })
void consumer.ready().then(reportReady)

try {
  for await (const record of consumer.stream(clicks, { signal: stopping.signal })) {
    await note('clicks', { key: record.key, value: record.value, orderId: record.value })
    record.ack()
  }
} finally {
  await close()
}
