// The iteration order of Java's HashMap. All assignors of a group must compute the same result in any language. Where
// the order of a hash map affects the result of Apache Kafka, this code uses the same order.
import { javaStringHash } from '@odradek/base'

const spread = (hash: number): number => (hash ^ (hash >>> 16)) >>> 0

export function hashTableSize(count: number, initialSize = 16): number {
  let size = initialSize
  while (count > size * 0.75) size *= 2
  return size
}

/**
 * Sorts by bucket, and within a bucket by insertion. Java rearranges a bucket of more than 8 keys, which ordinary
 * hashes do not fill.
 */
export function inHashOrder<T>(
  items: readonly T[],
  hashOf: (item: T) => number,
  size = hashTableSize(items.length)
): T[] {
  // Sorting numbers needs no callback. Each key combines the bucket and the index of an item.
  const { length } = items
  const keys = new Float64Array(length)
  for (let index = 0; index < length; index++)
    keys[index] = (spread(hashOf(items[index])) & (size - 1)) * length + index
  const ordered: T[] = []
  for (const key of keys.sort()) ordered.push(items[key % length])
  return ordered
}

export function stringsInHashOrder(strings: Iterable<string>): string[] {
  return inHashOrder([...new Set(strings)], javaStringHash)
}
