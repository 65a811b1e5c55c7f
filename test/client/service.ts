// A service as its users write it: reads orders, sends something for each, and closes on SIGTERM. For service.e2e.ts.
// Arguments: brokers, topic, run or loop, consumer or kafka (what the signal closes).
import { once } from 'node:events'
import { setTimeout as wait } from 'node:timers/promises'
import { Kafka } from '@odradek/client'

const [, , brokers, topic, how, what] = process.argv
const kafka = new Kafka({ brokers })
const producer = kafka.producer()
const consumer = kafka.consumer({ groupId: `${topic}-${how}-${what}`, autoOffsetReset: 'earliest' })

process.once('SIGTERM', () => (what === 'kafka' ? kafka : consumer).close())
const signalled = once(process, 'SIGTERM')

async function handle({ offset }: { readonly offset: number }): Promise<void> {
  console.log(`began ${offset}`)
  // The signal finds a record in progress, however late it comes.
  await signalled
  await wait(200)
  await producer.send(`${topic}-done`, { value: String(offset) })
  console.log(`ended ${offset}`)
}

if (how === 'run') await consumer.run(topic, handle)
else
  for await (const record of consumer.stream(topic)) {
    await handle(record)
    record.ack()
  }
console.log('over')
await kafka.close()
