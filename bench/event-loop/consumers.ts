// The consumer rows of bench/event-loop.ts. No handler does I/O.
import { load, loadPackage, measureTurns } from './meter.ts'

const { Kafka } = loadPackage<typeof import('odradek')>('odradek')
const adapter = loadPackage<typeof import('odradek/kafkajs')>('odradek/kafkajs')
const { brokers, topic, row, workUs } = load
const groupId = `${row}-${process.pid}`
const kafka = new Kafka({ brokers })
const done = Promise.withResolvers<void>()
let left = row === 'four-runs' ? 4 * load.records : load.records

function handle({ value }: { readonly value: Buffer | null }): void {
  JSON.parse(String(value))
  if (workUs > 0) {
    for (const untilMs = performance.now() + workUs / 1000; performance.now() < untilMs;);
  }
  if (--left === 0) done.resolve()
}

const consumer = (suffix = '') => kafka.consumer({ groupId: groupId + suffix, autoOffsetReset: 'earliest' })

async function runAdapter(config: import('odradek/kafkajs').ConsumerRunConfig): Promise<void> {
  const reader = new adapter.Kafka({ brokers: brokers.split(','), logLevel: 0 }).consumer({ groupId })
  await reader.connect()
  await reader.subscribe({ topic, fromBeginning: true })
  await reader.run(config)
}

const rows: Record<string, () => Promise<unknown>> = {
  run: () => consumer().run(topic, handle),
  'run-by-key': () => consumer().run(topic, handle, { concurrency: { by: 'key', max: 64 } }),
  'four-runs': () => Promise.all([...'abcd'].map((suffix) => consumer(suffix).run(topic, handle))),
  runBatch: () => consumer().runBatch(topic, (records) => records.forEach(handle)),
  async stream() {
    for await (const record of consumer().stream(topic)) {
      handle(record)
      record.ack()
    }
  },
  async poll() {
    const reader = consumer()
    reader.subscribe(topic)
    for (;;) {
      for (const record of await reader.poll()) handle(record)
    }
  },
  worker: () => kafka.shareConsumer({ groupId }).run(topic, handle, { concurrency: 16 }),
  eachMessage: () => runAdapter({ eachMessage: async ({ message }) => handle(message) }),
  eachBatch: () => runAdapter({ eachBatch: async ({ batch }) => batch.messages.forEach(handle) })
}

if (row === 'worker') {
  const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
  await kafka.admin().incrementalAlterConfigs([{ type: 'GROUP', name: groupId, ops }])
}
await measureTurns(() => {
  rows[row]().catch(done.reject)
  return done.promise
})
