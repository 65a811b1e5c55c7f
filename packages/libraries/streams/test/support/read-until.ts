// The last value of each key of a topic.
import type { Kafka, Topic } from '@odradek/client'

/** Reads committed records from the beginning until `isDone`; fails after 90 s with the records so far. */
export async function readUntil<K, V>(
  kafka: Kafka,
  topic: Topic<K, V>,
  isDone: (last: ReadonlyMap<K | null, V | null>) => boolean
): Promise<Map<K | null, V | null>> {
  const consumer = kafka.consumer({ isolationLevel: 'read_committed' })
  const last = new Map<K | null, V | null>()
  try {
    const partitions = await consumer.partitionsFor(topic)
    consumer.assign(partitions.map(({ partition }) => ({ topic: topic.name, partition })))
    consumer.seekToBeginning()
    const end = performance.now() + 90_000
    while (!isDone(last)) {
      if (performance.now() > end) throw new Error(`${topic.name} has ${JSON.stringify([...last])}`)
      for (const { rawKey, rawValue } of await consumer.poll({ timeoutMs: 200 }))
        last.set(
          rawKey && topic.key.deserialize(rawKey, topic.name),
          rawValue && topic.value.deserialize(rawValue, topic.name)
        )
    }
    return last
  } finally {
    await consumer.close()
  }
}
