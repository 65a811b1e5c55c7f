// The worker of the rows that send and consume. Each library has acks=all and its best settings for CPU time, and
// converts the values from or to JSON.
import assert from 'node:assert/strict'
import { promisify } from 'node:util'
import { repeatCalls } from '../calls.ts'
import { createHeaders, type Order, pickOrder } from './orders.ts'
import { load, loadModule, serve } from './worker.ts'

type Handle = (key: unknown, value: Order | null, trace: string | undefined) => Promise<void>
type Send = (firstIndex: number, count: number) => Promise<unknown>
type Close = () => Promise<unknown>

interface Client {
  createSender(): Promise<Send>
  /** Resolves when the consumer has started. Its failure ends the process. */
  consume(groupId: string, handle: Handle, isRecommended: boolean): Promise<Close>
}

/** The part of the callback interface of Confluent's client that is used here. */
interface Confluent {
  connect(options: object, done: (error: Error | null) => void): void
  disconnect(done: () => void): void
  setPollInBackground(isOn: boolean): void
  on(event: string, listener: (error: Error | null, report: { opaque: (error: Error | null) => void }) => void): void
  produce(...args: unknown[]): void
  subscribe(topics: string[]): void
  consume(count: number, done: (error: Error | null, messages: ConfluentMessage[]) => void): void
  setDefaultConsumeTimeout(ms: number): void
}

interface ConfluentMessage {
  readonly key: Buffer
  readonly value: Buffer
  readonly headers: Record<string, Buffer>[]
}

const TOPIC = 'orders'
const BATCH_RECORDS = 500
const { brokers } = load

function createRecord(index: number) {
  const value = pickOrder(index)
  return { key: value.customer, value, headers: createHeaders(index) }
}

/** `Array.from` would cost each party more. */
function createList<T>(first: number, count: number, create: (index: number) => T): T[] {
  const list: T[] = []
  for (let at = 0; at < count; at++) list.push(create(first + at))
  return list
}

function createOdradek(): Client {
  const { backoff, json, Kafka, string, topic } = loadModule<typeof import('odradek')>('odradek')
  const kafka = new Kafka({ brokers })
  const orders = topic(TOPIC, { key: string(), value: json<Order>() })
  return {
    async createSender() {
      const producer = kafka.producer()
      return (first, count) =>
        count === 1
          ? producer.send(orders, createRecord(first))
          : producer.sendBatch(orders, createList(first, count, createRecord))
    },
    async consume(groupId, handle, isRecommended) {
      const isolationLevel = isRecommended ? 'read_committed' : 'read_uncommitted'
      const options = isRecommended ? { retry: backoff(5), deadLetter: 'failed', timeoutMs: 30_000 } : {}
      const consumer = kafka.consumer({ groupId, autoOffsetReset: 'earliest', isolationLevel })
      void consumer.run(orders, (each) => handle(each.key, each.value, each.header('trace')?.toString()), options)
      return () => consumer.close()
    }
  }
}

function createKafkaJs(): Client {
  const { Kafka } = loadModule<typeof import('kafkajs')>('kafkajs')
  const kafka = new Kafka({ brokers: [brokers], logLevel: 0 })
  return {
    async createSender() {
      const producer = kafka.producer()
      await producer.connect()
      const createMessage = (index: number) => {
        const { key, value, headers } = createRecord(index)
        return { key, value: JSON.stringify(value), headers }
      }
      return (first, count) => producer.send({ topic: TOPIC, messages: createList(first, count, createMessage) })
    },
    async consume(groupId, handle) {
      const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 500 })
      await consumer.connect()
      await consumer.subscribe({ topics: [TOPIC], fromBeginning: true })
      await consumer.run({
        eachMessage: ({ message: { key, value, headers } }) =>
          handle(key?.toString(), JSON.parse(String(value)), headers?.trace?.toString())
      })
      return () => consumer.disconnect()
    }
  }
}

function createPlatformatic(): Client {
  const library = loadModule<typeof import('@platformatic/kafka')>('@platformatic/kafka')
  const options = { clientId: 'bench', bootstrapBrokers: [brokers] }
  return {
    async createSender() {
      const serializers = { ...library.stringSerializers, value: library.jsonSerializer<Order> }
      const producer = new library.Producer<string, Order, string, string>({ ...options, serializers, acks: -1 })
      const createMessage = (index: number) => {
        const { key, value, headers } = createRecord(index)
        return { topic: TOPIC, key, value, headers }
      }
      return (first, count) => producer.send({ messages: createList(first, count, createMessage) })
    },
    async consume(groupId, handle) {
      const deserializers = { ...library.stringDeserializers, value: library.jsonDeserializer<Order> }
      // Its default fetch decodes far ahead, which costs it CPU time and memory.
      const tuned = { maxBytes: 256 * 1024, autocommit: 5000, maxWaitTime: 500 }
      const consumer = new library.Consumer<string, Order, string, string>({
        ...options,
        ...tuned,
        deserializers,
        groupId
      })
      const stream = await consumer.consume({ topics: [TOPIC], mode: 'earliest' })
      const read = async (): Promise<void> => {
        for await (const { key, value, headers } of stream) await handle(key, value, headers.get('trace'))
      }
      const reading = read()
      return async () => {
        await Promise.all([stream.close(), reading])
        await consumer.close()
      }
    }
  }
}

/** Its callbacks cost less than its promises. */
function createConfluent(): Client {
  type Classes = Record<'Producer' | 'KafkaConsumer', new (settings: object, topicSettings?: object) => Confluent>
  const { Producer, KafkaConsumer } = loadModule<Classes>('.', load.peerFolder)
  const common = { 'bootstrap.servers': brokers, 'socket.nagle.disable': true }
  const connect = (client: Confluent) => promisify(client.connect.bind(client))({})
  return {
    async createSender() {
      const producer = new Producer({ ...common, acks: -1, 'enable.idempotence': true, 'linger.ms': 1, dr_cb: true })
      await connect(producer)
      producer.setPollInBackground(true)
      producer.on('delivery-report', (error, { opaque }) => opaque(error))
      return (first, count) =>
        new Promise<void>((resolve, reject) => {
          let left = count
          const onReport = (error: Error | null) => (error ? reject(error) : --left === 0 && resolve())
          for (let index = first; index < first + count; index++) {
            const { key, value, headers } = createRecord(index)
            const pairs = [{ source: headers.source }, { trace: headers.trace }]
            producer.produce(TOPIC, null, Buffer.from(JSON.stringify(value)), key, undefined, onReport, pairs)
          }
        })
    },
    async consume(groupId, handle) {
      const settings = { ...common, 'group.id': groupId, 'fetch.queue.backoff.ms': 10, 'check.crcs': true }
      const consumer = new KafkaConsumer(settings, { 'auto.offset.reset': 'earliest' })
      await connect(consumer)
      consumer.setDefaultConsumeTimeout(100)
      consumer.subscribe([TOPIC])
      const poll = promisify(consumer.consume.bind(consumer))
      let isClosing = false
      const read = async (): Promise<void> => {
        while (!isClosing) {
          for (const { key, value, headers } of await poll(BATCH_RECORDS)) {
            await handle(key.toString(), JSON.parse(value.toString()), headers[1].trace.toString())
          }
        }
      }
      const reading = read()
      return async () => {
        isClosing = true
        await reading
        await promisify(consumer.disconnect.bind(consumer))()
      }
    }
  }
}

const PEERS: Record<string, () => Client> = {
  kafkajs: createKafkaJs,
  Platformatic: createPlatformatic,
  Confluent: createConfluent
}
const client = (PEERS[load.party.name] ?? createOdradek)()
const SHAPES: Record<string, { callers: number; size: number; ms: number }> = {
  single: { callers: 200, size: 1, ms: 300 },
  batch: { callers: 1, size: BATCH_RECORDS, ms: 300 },
  wide: { callers: 1, size: BATCH_RECORDS, ms: 700 }
}
let sender: Send | undefined

await serve(async function* (name, groupId) {
  if (name in SHAPES) {
    sender ??= await client.createSender()
    const [send, shape] = [sender, SHAPES[name]]
    yield
    const { count } = await repeatCalls(shape, (index) => send(index * shape.size, shape.size))
    yield { count: count * shape.size }
    return
  }

  // The whole backlog is measured, so that no client can do work ahead of the measurement.
  yield
  const finished = Promise.withResolvers<void>()
  let count = 0
  const handle: Handle = async (key, value, trace) => {
    assert.ok(key === value?.customer && trace?.length === 36)
    if (++count === load.records) finished.resolve()
  }
  const close = await client.consume(groupId, handle, name === 'recommended')
  await finished.promise
  yield { count }
  await close()
})
