// Chooses the partition for a record that specifies none, as the Java client does (KIP-480, KIP-794).
//
// A record with a key uses the murmur2 hash of the key modulo the partition count. Records without a key stick to one
// random partition for about batch.size bytes, and then switch. With adaptive partitioning, partitions with long queues
// are chosen less often, and a partition is skipped if its broker has accepted nothing for
// partitioner.availability.timeout.ms. This is plain state, and random numbers are passed in.
import { murmur2, toPositive } from '@odradek/base'
import type { Bytes } from './producer-batch.ts'

export interface RandomSource {
  /** An integer in [0, bound). */
  below(bound: number): number
}

export function partitionForKey(key: Exclude<Bytes, null>, partitionCount: number): number {
  const hash = typeof key === 'string' ? (murmur2OfAscii(key) ?? murmur2(Buffer.from(key))) : murmur2(key)
  return toPositive(hash) % partitionCount
}

/** Computes murmur2 of the string's UTF-8 bytes without encoding it. Returns undefined if the string is not ASCII. */
function murmur2OfAscii(text: string): number | undefined {
  const { length } = text
  const m = 0x5bd1e995
  const tail = length & ~3
  let hash = 0x9747b28c ^ length
  let seen = 0
  for (let i = 0; i < tail; i += 4) {
    const a = text.charCodeAt(i)
    const b = text.charCodeAt(i + 1)
    const c = text.charCodeAt(i + 2)
    const d = text.charCodeAt(i + 3)
    seen |= a | b | c | d
    let k = Math.imul(a | (b << 8) | (c << 16) | (d << 24), m)
    k ^= k >>> 24
    hash = Math.imul(hash, m) ^ Math.imul(k, m)
  }
  for (let i = length - 1; i >= tail; i--) {
    const code = text.charCodeAt(i)
    seen |= code
    hash ^= code << (8 * (i - tail))
  }
  if (seen > 0x7f) return undefined
  if (tail < length) hash = Math.imul(hash, m)
  hash = Math.imul(hash ^ (hash >>> 13), m)
  return hash ^ (hash >>> 15)
}

/** The lengths of the partitions' queues, without unavailable partitions. */
export interface PartitionLoad {
  readonly partitions: readonly number[]
  readonly queueSizes: readonly number[]
}

export class StickyPartitioner {
  readonly #stickyBytes: number
  readonly #draw: RandomSource
  readonly #load: (() => PartitionLoad) | undefined
  #partition: number | undefined
  #bytes = 0

  /** `stickyBytes` is batch.size. `load` is called to choose each new partition. Without it, all are equally likely. */
  constructor(stickyBytes: number, draw: RandomSource, load?: () => PartitionLoad) {
    this.#stickyBytes = Math.max(1, stickyBytes)
    this.#draw = draw
    this.#load = load
  }

  /** `available` are the partitions with a leader, or all when there are none. */
  current(available: readonly number[], partitionCount: number): number {
    if (this.#partition === undefined || this.#partition >= partitionCount)
      this.#partition = this.#next(available, partitionCount)
    return this.#partition
  }

  /** `isBatchFull` means that a batch has just filled up, so switching partitions now leaves no small batch behind. */
  appended(bytes: number, isBatchFull: boolean): void {
    this.#bytes += bytes
    if (this.#bytes < this.#stickyBytes || (!isBatchFull && this.#bytes < 2 * this.#stickyBytes)) return
    this.#bytes = 0
    this.#partition = undefined
  }

  #next(available: readonly number[], partitionCount: number): number {
    const load = this.#load?.()
    if (load !== undefined && load.partitions.length > 0) return this.#drawByLoad(load)
    return available.length > 0 ? available[this.#draw.below(available.length)] : this.#draw.below(partitionCount)
  }

  /** The shorter a queue is compared with the longest one, the more likely its partition is chosen. */
  #drawByLoad({ partitions, queueSizes }: PartitionLoad): number {
    const longest = queueSizes.reduce((most, size) => Math.max(most, size), 0)
    let total = 0
    for (const size of queueSizes) total += longest + 1 - size
    let left = this.#draw.below(total)
    for (let i = 0; i < partitions.length; i++) {
      left -= longest + 1 - queueSizes[i]
      if (left < 0) return partitions[i]
    }
    return partitions[0]
  }
}
