// Produce, and consume in a group
import { Kafka, startKafka } from 'odradek'

await using server = await startKafka({ topics: ['orders'] })
await using kafka = new Kafka({ brokers: server.bootstrapServers })

const producer = kafka.producer()
for (const value of ['tea', 'thread', 'spool']) await producer.send('orders', { key: 'shop', value })

const consumer = kafka.consumer({ groupId: 'billing' })
for await (const record of consumer.stream('orders')) {
  console.log(record.offset, String(record.value))
  record.ack()
  if (record.offset === 2) break
}
