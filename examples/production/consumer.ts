import { createServer } from 'node:http'
import { backoff, json, Kafka, onShutdown, string, topic } from 'odradek'
import { z } from 'zod'

const { BROKERS = 'localhost:9092', HOST, PORT = '8080' } = process.env
const orders = topic('orders', { key: string(), value: json(z.object({ cents: z.number() })) })

const kafka = new Kafka({ brokers: BROKERS })
await kafka.admin().createTopics([orders, 'orders.failed'], { ifNotExists: true })

const probes = createServer((request, response) => {
  const health = kafka.health({ stalledAfterMs: 300_000 })
  const isOk = request.url === '/ready' ? health.isReachable : !health.isStalled
  response.writeHead(isOk ? 200 : 503).end()
}).listen(Number(PORT), HOST)

onShutdown(async () => {
  await kafka.close()
  probes.close()
})

// The errors that mean that your database is down. For PostgreSQL, use isDatabaseOutage of odradek/postgres.
const OUTAGE_CODES = ['ECONNREFUSED', 'ECONNRESET', 'ETIMEDOUT']

const consumer = kafka.consumer({ groupId: 'billing' })
await consumer.run(orders, async ({ key, value }) => console.log(`Billed ${key}: ${value?.cents}`), {
  isOutage: (error) => OUTAGE_CODES.includes(Object(error).code),
  retry: backoff(5),
  deadLetter: 'orders.failed',
  timeoutMs: 30_000
})
