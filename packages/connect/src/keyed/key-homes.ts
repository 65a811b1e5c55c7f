// Reads from the hash of a key when its record was written. Kafka's default partitioner takes the hash modulo the
// number of partitions, so a record outside of its key's present partition is from a time when the topic had fewer. It
// is "displaced".

import { murmur2 } from '@odradek/base'

const SEARCHED_COUNTS_MAX = 1000

interface KeyedRecord {
  readonly partition: number
  readonly rawKey: Buffer | null
}

const hashKey = (key: Buffer): number => murmur2(key) & 0x7fffffff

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

  isForeign(topic: string): boolean {
    return this.#foreignTopics.has(topic)
  }

  /** The most partitions that the topic can have had at a displaced record. Undefined for any other record. */
  findFormerCountMax(record: KeyedRecord & { readonly topic: string }, partitionCount: number): number | undefined {
    if (partitionCount <= 1 || record.partition >= partitionCount || this.isForeign(record.topic)) return undefined
    const key = record.rawKey
    if (key === null) return undefined
    const hash = hashKey(key)
    if (hash % partitionCount === record.partition) return undefined

    for (let count = partitionCount - 1; count > record.partition; count--) {
      if (hash % count === record.partition) return count
    }
    this.#foreignTopics.add(record.topic)
    return undefined
  }
}
