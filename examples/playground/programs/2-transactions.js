// Abort one transaction, and commit another
import { Kafka, startKafka } from 'odradek'

await using server = await startKafka({ topics: ['payments'] })
await using kafka = new Kafka({ brokers: server.bootstrapServers })

const producer = kafka.producer({ transactionalId: 'cashier', compressionType: 'lz4' })
await producer.initTransactions()
for (const value of ['aborted', 'committed']) {
  producer.beginTransaction()
  await producer.send('payments', { value })
  await (value === 'aborted' ? producer.abortTransaction() : producer.commitTransaction())
}

// Offset 1 is the marker of the abort.
const consumer = kafka.consumer({ groupId: 'audit' })
for await (const record of consumer.stream('payments')) {
  console.log(record.offset, String(record.value))
  record.ack()
  break
}
