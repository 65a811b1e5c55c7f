// Infers from a key's hash how many partitions the topic had when the record was written. Kafka's default partitioner
// uses the hash modulo the partition count, so a record outside its key's current partition predates added partitions.
// Such a record is called "displaced".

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
  /** The topics with a record that matches no partition count. Their producers use another partitioner. */
  readonly #foreignTopics = new Set<string>()
  /** The producers with a displaced record that no other known partitioner explains. */
  readonly #defaultProducers = new Set<string>()

  isForeign(topic: string): boolean {
    return this.#foreignTopics.has(topic)
  }

  /** Whether another known partitioner explains all displaced records of this record's producer. */
  mayBeOfOtherPartitioner(displaced: KeyedRecord): boolean {
    return !this.#defaultProducers.has(producerKey(displaced))
  }

  /**
   * The highest partition count that the topic can have had when a displaced record was written. Undefined for other
   * records.
   */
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
