// Whether kafkajs keeps its session during a slow message depends on the brokers, the partitions' leaders and the
// concurrency. With `exactFailures`, a message must be repeated in the same layouts, and only in those.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setTimeout as delay } from 'node:timers/promises'
import { Kafka, startKafka } from 'odradek'
import { implementations, type KafkaJS } from './kafkajs-support.ts'

process.env.ODRADEK_KAFKAJS_EXACT_FAILURES ??= '1'

const TIMING = { sessionTimeout: 3000, heartbeatInterval: 300, maxWaitTimeInMs: 300 }
const HANDLER_MS = 6000

interface Row {
  /** The index of each partition's broker. */
  readonly leaders: readonly number[]
  readonly concurrency: number
  /** The partitions that have a slow message. */
  readonly slow: readonly number[]
  readonly paused?: number
  readonly isRepeated: boolean
}

const rows: Record<string, Row> = {
  'free workers': { leaders: [0, 1, 2], concurrency: 3, slow: [0], isRepeated: false },
  'no free worker': { leaders: [0, 1, 2], concurrency: 1, slow: [0], isRepeated: true },
  'a broker without partitions': { leaders: [0, 1], concurrency: 1, slow: [0], isRepeated: false },
  'a broker with a paused partition': { leaders: [0, 1, 2], concurrency: 1, slow: [0], paused: 2, isRepeated: false },
  'two of two workers are slow': { leaders: [0, 1, 2], concurrency: 2, slow: [0, 1], isRepeated: true },
  'a slow message on each broker': { leaders: [0, 1, 2], concurrency: 4, slow: [0, 1, 2], isRepeated: true }
}

let cluster: Awaited<ReturnType<typeof startKafka>>
let kafka: Kafka
let topicCount = 0

before(async () => {
  const config = { 'group.min.session.timeout.ms': 1000, 'offsets.topic.num.partitions': 1 }
  cluster = await startKafka({ brokers: 3, logLevel: 'OFF', config })
  kafka = new Kafka({ brokers: cluster.bootstrapServers })
  await kafka.admin().listConsumerGroupOffsets(['warm-up'])
})
after(async () => {
  await kafka?.close()
  await cluster?.[Symbol.asyncDispose]()
})

async function isRepeated(kafkajs: KafkaJS, { leaders, concurrency, slow, paused }: Row): Promise<boolean> {
  const topic = `slow-${topicCount++}`
  await using admin = kafka.admin()
  const { nodes } = await admin.describeCluster()
  await admin.createTopics([{ name: topic, replicasAssignments: { ...leaders.map((at) => [nodes[at].id]) } }])
  await using producer = kafka.producer()
  for (const partition of slow) await producer.send(topic, { partition, value: 'slow' })

  const client = new kafkajs.Kafka({ brokers: cluster.bootstrapServers.split(','), logLevel: 0 })
  const consumer = client.consumer({ groupId: topic, ...TIMING })
  const verdict = Promise.withResolvers<boolean>()
  let callCount = 0
  consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => {
    if (payload.topics[0].partitions.some(({ offset }) => offset === '1')) verdict.resolve(false)
  })
  if (paused !== undefined)
    consumer.on(consumer.events.GROUP_JOIN, () => consumer.pause([{ topic, partitions: [paused] }]))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    partitionsConsumedConcurrently: concurrency,
    async eachMessage() {
      if (++callCount > slow.length) verdict.resolve(true)
      else await delay(HANDLER_MS)
    }
  })
  return verdict.promise.finally(() => consumer.disconnect())
}

describe('a slow message on three brokers is repeated only if kafkajs repeats it', { concurrency: true }, () => {
  for (const [name, row] of Object.entries(rows))
    test(name, { timeout: 60_000 }, async () => {
      const results = await Promise.all(implementations.map(([, kafkajs]) => isRepeated(kafkajs, row)))
      assert.deepEqual(results, [row.isRepeated, row.isRepeated])
    })
})
