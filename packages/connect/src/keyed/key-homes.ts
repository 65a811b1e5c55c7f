// Reads from the hash of a key when its record was written. Kafka's default partitioner takes the hash modulo the
// number of partitions, so a record outside of its key's present partition is from a time when the topic had fewer. It
// is "displaced".

import { crc32 } from 'node:zlib'
import { murmur2 } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'

const SEARCHED_COUNTS_MAX = 1000
const PRODUCERS_MAX = 10_000

interface KeyedRecord {
  readonly topic: string
  readonly partition: number
  readonly rawKey: Buffer | null
  readonly producerId?: ConsumerRecord['producerId']
}

const hashKey = (key: Buffer): number => murmur2(key) & 0x7fffffff
const fnv1a = (key: Buffer): number => key.reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193), 0x811c9dc5 | 0)
/** The default partitioners of librdkafka and of Sarama. */
const OTHER_HASHES = [(key: Buffer): number => crc32(key), (key: Buffer): number => Math.abs(fnv1a(key))]

const producerKey = ({ topic, producerId = -1 }: KeyedRecord): string => `${topic} ${producerId}`

/** The fewest partitions that the topic can have had when the record was written. 0 for a record without a key. */
export function leastPartitionCount({ partition, rawKey }: KeyedRecord): number {
  if (rawKey === null) return 0

  const hash = hashKey(rawKey)
  let count = partition + 1
  while (hash % count !== partition && count < partition + SEARCHED_COUNTS_MAX) count++
  return count
}

export class KeyHomes {
  /**
   * The topics with a record that no number of partitions explains. Their producers choose partitions in another way.
   */
  readonly #foreignTopics = new Set<string>()
  /** The producers with a displaced record that no other known partitioner explains. */
  readonly #defaultProducers = new Set<string>()

  isForeign(topic: string): boolean {
    return this.#foreignTopics.has(topic)
  }

  /** Whether another partitioner would have put all displaced records of this one's producer where they are. */
  mayBeOfOtherPartitioner(displaced: KeyedRecord): boolean {
    return !this.#defaultProducers.has(producerKey(displaced))
  }

  /** The most partitions that the topic can have had at a displaced record. Undefined for any other record. */
  findFormerCountMax(record: KeyedRecord, partitionCount: number): number | undefined {
    if (partitionCount <= 1 || record.partition >= partitionCount || this.isForeign(record.topic)) return undefined
    const key = record.rawKey
    if (key === null) return undefined
    const hash = hashKey(key)
    if (hash % partitionCount === record.partition) return undefined

    for (let count = partitionCount - 1; count > record.partition; count--) {
      if (hash % count !== record.partition) continue

      const fitsOther = OTHER_HASHES.some((otherHash) => otherHash(key) % partitionCount === record.partition)
      if (!fitsOther) this.#noteDefaultProducer(record)
      return count
    }
    this.#foreignTopics.add(record.topic)
    return undefined
  }

  #noteDefaultProducer(record: KeyedRecord): void {
    if (this.#defaultProducers.size === PRODUCERS_MAX) this.#defaultProducers.clear()
    this.#defaultProducers.add(producerKey(record))
  }
}
