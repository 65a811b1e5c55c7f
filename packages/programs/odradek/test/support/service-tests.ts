// The tests of a service, as users write them: run by fixtures.test.ts in its own process. The service is left running
// by the last.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Kafka, type Producer, string, topic } from '@odradek/client'
import { useKafka } from '@odradek/embedded/node-test'

const orders = topic('orders', { value: string() })
const kafka = useKafka({ topics: [orders] })

let client: Kafka
let producer: Producer
before(async () => {
  client = new Kafka({ brokers: kafka().bootstrapServers })
  producer = client.producer()
  await producer.send(orders, { value: 'first' })
})
after(async () => {
  await producer.send(orders, { value: 'last' })
  await client.close()
  console.log('# the client is closed')
})

test('a hook of the file has sent a record', async () => {
  await using admin = client.admin()
  const offsets = await admin.listOffsets([{ topic: 'orders', partition: 0, spec: 'latest' }])
  assert.equal(offsets.get('orders-0')?.offset, 1)
})

test('a failing test leaves its service running', async () => {
  const consumer = new Kafka({ brokers: kafka().bootstrapServers }).consumer({ groupId: 'billing' })
  void consumer.run(orders, () => {})
  assert.equal(1, 2)
})
