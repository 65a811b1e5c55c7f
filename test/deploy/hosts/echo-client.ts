// Sends each line of its input to a topic, and prints the records that a group reads from there.
import { subscribe } from 'node:diagnostics_channel'
import { createInterface } from 'node:readline'
import { Kafka } from '@odradek/client'

subscribe('odradek:connection:error', () => console.log('cannot connect'))
const kafka = new Kafka({ brokers: process.argv[2], requestTimeoutMs: 3000, socketConnectionSetupTimeoutMs: 2000 })
const producer = kafka.producer()
createInterface(process.stdin).on('line', (value) => void producer.send('echo', { value }))
for await (const record of kafka.consumer({ groupId: 'echo', autoOffsetReset: 'earliest' }).stream('echo')) {
  console.log(`${record.offset} ${record.value}`)
  record.ack()
}
