// A client with its default settings, used as its guide shows: with-defaults.ts CLIENT MODE BOOTSTRAP TOPIC RECORDS
// SIZE prints one JSON line. The clock starts after the first record, so the figures include the compiler's warm-up.
import { createRequire } from 'node:module'
import type { EachMessagePayload } from '@odradek/kafkajs'

const [name, mode, bootstrap, topic, recordsText, sizeText] = process.argv.slice(2)
const [records, size] = [Number(recordsText), Number(sizeText)]
const brokers = [bootstrap]
const groupId = `bench-${process.pid}`

interface Client {
  send(messages: { topic: string; key: Buffer; value: Buffer }[]): Promise<unknown>
  consume(onValue: (value: Buffer | null) => void): Promise<void>
}

async function likeKafkaJs({ Kafka }: Pick<typeof import('@odradek/kafkajs'), 'Kafka'>): Promise<Client> {
  const kafka = new Kafka({ brokers, logLevel: 0 })
  const producer = kafka.producer()
  await producer.connect()
  return {
    send: (messages) => producer.send({ topic, messages }),
    async consume(onValue) {
      const consumer = kafka.consumer({ groupId })
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => onValue(message.value) })
    }
  }
}

const clients: Record<string, () => Promise<Client>> = {
  async odradek() {
    const kafka = new (await import('@odradek/client')).Kafka({ brokers })
    const producer = kafka.producer()
    return {
      send: (messages) => (messages.length === 1 ? producer.send(messages[0]) : producer.sendBatch(topic, messages)),
      consume: (onValue) =>
        kafka.consumer({ groupId, autoOffsetReset: 'earliest' }).run(topic, async ({ value }) => onValue(value))
    }
  },
  'odradek/kafkajs': async () => likeKafkaJs(await import('@odradek/kafkajs')),
  kafkajs: async () => likeKafkaJs((await import('kafkajs')).default as never),
  async confluent() {
    const { confluentClientFolder } = await import('../../test/interop/support/toolchains.ts')
    const { Kafka } = createRequire(import.meta.url)(confluentClientFolder()).KafkaJS
    const kafka = new Kafka({ kafkaJS: { brokers, logLevel: 0 } })
    const producer = kafka.producer()
    await producer.connect()
    return {
      send: (messages) => producer.send({ topic, messages }),
      async consume(onValue) {
        const consumer = kafka.consumer({ kafkaJS: { groupId, fromBeginning: true } })
        await consumer.connect()
        await consumer.subscribe({ topic })
        await consumer.run({ eachMessage: async ({ message }: EachMessagePayload) => onValue(message.value) })
      }
    }
  },
  async platformatic() {
    const { Consumer, Producer } = await import('@platformatic/kafka')
    const base = { clientId: 'bench', bootstrapBrokers: brokers }
    const producer = new Producer({ ...base, acks: -1 })
    return {
      send: (messages) => producer.send({ messages }),
      async consume(onValue) {
        const stream = await new Consumer({ ...base, groupId }).consume({
          topics: [topic],
          mode: 'earliest',
          autocommit: 5000
        })
        for await (const { value } of stream) onValue(value)
      }
    }
  }
}

/** Returns the function that prints the figures and ends the process. */
function startClock(): () => never {
  const [cpu, startMs] = [process.cpuUsage(), performance.now()]
  return () => {
    const { user, system } = process.cpuUsage(cpu)
    const recordsPerSecond = (records * 1000) / (performance.now() - startMs)
    console.log(JSON.stringify({ recordsPerSecond, recordsPerCpuSecond: (records * 1e6) / (user + system) }))
    process.exit(0)
  }
}

const client = await clients[name]()
if (mode === 'consume') {
  let seen = 0
  let end: (() => never) | undefined
  await client.consume((value) => {
    if (value?.length !== size) throw new Error(`a value has ${value?.length} bytes`)
    end ??= startClock()
    if (++seen === records) end()
  })
} else {
  const value = Buffer.alloc(size, 'x')
  const keys = Array.from({ length: 1000 }, (_, at) => Buffer.from(`key-${at}`))
  const message = (at: number) => ({ topic, key: keys[at % keys.length], value })
  const length = mode === 'single' ? 1 : 500
  await client.send([message(0)])
  const end = startClock()
  for (let sent = 0; sent < records; sent += length)
    await client.send(Array.from({ length }, (_, at) => message(sent + at)))
  end()
}
