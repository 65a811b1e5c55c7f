// The worker of the row `stalls`: it reads a backlog through one interface of the client. No handler does I/O.
import { load, loadModule, serve, timeTurns } from './worker.ts'

const { Kafka } = loadModule<typeof import('odradek')>('odradek')
const adapter = loadModule<typeof import('odradek/kafkajs')>('odradek/kafkajs')
const { brokers, topic = '', records } = load
const groupId = `stalls-${process.pid}`
const kafka = new Kafka({ brokers })
const done = Promise.withResolvers<void>()
let left = records

function handle({ value }: { readonly value: Buffer | null }): void {
  JSON.parse(String(value))
  if (--left === 0) done.resolve()
}

const consumer = () => kafka.consumer({ groupId, autoOffsetReset: 'earliest' })

const interfaces: Record<string, () => Promise<unknown>> = {
  run: () => consumer().run(topic, handle),
  async stream() {
    for await (const record of consumer().stream(topic)) {
      handle(record)
      record.ack()
    }
  },
  async eachMessage() {
    const reader = new adapter.Kafka({ brokers: [brokers], logLevel: 0 }).consumer({ groupId })
    await reader.connect()
    await reader.subscribe({ topic, fromBeginning: true })
    await reader.run({ eachMessage: async ({ message }) => handle(message) })
  }
}

await serve(async function* (name) {
  yield
  const readTurnMs = timeTurns(1)
  interfaces[name]().catch(done.reject)
  await done.promise
  yield { count: records, turnMs: readTurnMs() }
})
