import { MirrorMaker, parseRoutes } from '@odradek/mirror'
import { Kafka } from '@odradek/queue'
import { createNodeWorld } from '@odradek/world/node'
import { startKafka } from 'odradek'

export const quiet = { log: () => undefined, isEnabled: () => false }

/** Two clusters, a client of each, and a MirrorMaker between them. */
export async function clusters(settings: Record<string, string>, config: Record<string, string> = {}) {
  const [west, east] = await Promise.all([startKafka({ config }), startKafka({ config })])
  const properties = {
    clusters: 'west, east',
    'west.bootstrap.servers': west.bootstrapServers,
    'east.bootstrap.servers': east.bootstrapServers,
    'offset.flush.interval.ms': '50',
    'task.shutdown.graceful.timeout.ms': '60000',
    'refresh.topics.interval.seconds': '1',
    'emit.checkpoints.interval.seconds': '1',
    ...settings
  }
  const warnings: string[] = []
  const notes: string[] = []
  const logger = {
    ...quiet,
    log: (level: string, _: string, message: string) => void (level === 'INFO' ? notes : warnings).push(message)
  }
  const makers: MirrorMaker[] = []
  const clients = [west, east].map((cluster) => new Kafka({ brokers: cluster.bootstrapServers }))
  return {
    west: clients[0],
    east: clients[1],
    brokers: { west, east },
    properties,
    warnings,
    notes,
    run: async (changes: Record<string, string> = {}) => {
      const maker = new MirrorMaker(createNodeWorld({ logger }), '4.3.1', parseRoutes({ ...properties, ...changes }))
      makers.push(maker)
      await maker.start()
      return maker
    },
    [Symbol.asyncDispose]: async () => {
      await Promise.all(makers.map((maker) => maker.stop()))
      await Promise.all(clients.map((client) => client.close()))
      await Promise.all([west.stop(), east.stop()])
    }
  }
}

export async function read(kafka: Kafka, topic: string, group?: string): Promise<string[]> {
  const consumer = kafka.consumer({
    groupId: group,
    autoOffsetReset: 'earliest',
    enableAutoCommit: false,
    isolationLevel: 'read_committed'
  })
  const topicPartitions = (await consumer.partitionsFor(topic)).map(({ partition }) => ({ topic, partition }))
  consumer.assign(topicPartitions)
  const ends = await consumer.endOffsets(topicPartitions)
  const found: string[] = []
  for (const topicPartition of topicPartitions) {
    while ((await consumer.position(topicPartition)) < (ends.get(`${topic}-${topicPartition.partition}`) ?? 0))
      for (const { partition, rawKey, rawValue, headers, timestamp } of await consumer.poll({ timeoutMs: 100 }))
        found.push(
          [partition, rawKey, rawValue, headers.map(({ key, value }) => `${key}=${value}`), timestamp].join(' ')
        )
  }
  await consumer.close()
  return found.sort()
}
