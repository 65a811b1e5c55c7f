// Limits for state whose size is controlled by clients, as fractions of the heap.
import { HEAP_SHARES } from '@odradek/base'

/** V8 includes the young generation in its limit, which holds nothing for long. */
const YOUNG_GENERATION_BYTES = 96 * 1024 ** 2

const PRODUCER_BYTES = 500

/** The producer ids that the partitions of a node may remember. */
export function producersLimit(): () => number {
  const bytesMax = heapLimit('producers')
  return () => bytesMax() / PRODUCER_BYTES
}

/** Returns a function, because node:v8 is loaded only when the limit is needed. */
export function heapLimit(state: keyof typeof HEAP_SHARES): () => number {
  let bytes: number | undefined
  return () => {
    if (bytes !== undefined) return bytes
    const heapBytes = process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit
    bytes = Math.floor(Math.max(heapBytes - YOUNG_GENERATION_BYTES, heapBytes / 2) * HEAP_SHARES[state])
    return bytes
  }
}
