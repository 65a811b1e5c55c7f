// The latest offset of every key in a dirty range, within a memory limit. It stores complete keys, so that two keys are never confused.
// There are many small maps instead of one, because the growth of a map with a million entries blocks the event loop.

const SHARDS = 256
/** The approximate memory of an entry beside the bytes of its key. */
const ENTRY_BYTES = 72

export class KeyMap {
  readonly #budgetBytes: number
  #shards: Map<string, number>[] = []
  #usedBytes = 0
  /** The largest offset of all added keys and of all batches that were read completely; -1 without any. */
  latestOffset = -1
  size = 0

  constructor(budgetBytes: number) {
    this.#budgetBytes = budgetBytes
    for (let i = 0; i < SHARDS; i++) this.#shards.push(new Map())
  }

  /** The used share of the memory limit. */
  get utilization(): number {
    return this.#usedBytes / this.#budgetBytes
  }

  get isFull(): boolean {
    return this.#usedBytes >= this.#budgetBytes
  }

  put(bytes: Buffer, start: number, end: number, offset: number): void {
    const shard = this.#shards[shardOf(bytes, start, end)]
    const key = bytes.toString('latin1', start, end)
    const { size } = shard
    shard.set(key, offset)
    if (shard.size > size) {
      this.#usedBytes += ENTRY_BYTES + key.length
      this.size++
    }
    if (offset > this.latestOffset) this.latestOffset = offset
  }

  /** -1 for an unknown key. */
  get(bytes: Buffer, start: number, end: number): number {
    return this.#shards[shardOf(bytes, start, end)].get(bytes.toString('latin1', start, end)) ?? -1
  }
}

function shardOf(bytes: Buffer, start: number, end: number): number {
  let hash = end - start
  for (let at = Math.max(start, end - 8); at < end; at++) hash = (Math.imul(hash, 31) + bytes[at]) | 0
  return (hash ^ (hash >>> 8) ^ (hash >>> 16)) & (SHARDS - 1)
}
