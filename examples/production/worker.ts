import { json, Kafka, onShutdown } from 'odradek'
import { z } from 'zod'

const kafka = new Kafka({ brokers: process.env.BROKERS ?? 'localhost:9092' })
const reports = kafka.queue('reports', {
  value: json(z.object({ team: z.string() })),
  failedRetentionMs: 30 * 24 * 3_600_000
})
await reports.schedule('daily', { team: 'sales' }, { cron: '0 9 * * *', timeZone: 'Europe/Berlin' })

// Less than the supervisor's limit, which is 30 s in Kubernetes.
onShutdown(() => kafka.close({ timeoutMs: 25_000 }))

// The errors that mean that your database is down. For PostgreSQL, use isDatabaseOutage of odradek/postgres.
const OUTAGE_CODES = ['ECONNREFUSED', 'ECONNRESET', 'ETIMEDOUT']

await reports.work(async (job) => console.log(`Reported to ${job.value.team}`), {
  concurrency: 10,
  isOutage: (error) => OUTAGE_CODES.includes(Object(error).code),
  attempts: 12,
  backoff: { initialMs: 5000, maxMs: 3_600_000 },
  timeoutMs: 20_000
})
