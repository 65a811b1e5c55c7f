// The moves of one assignment. When a partition would move in the opposite direction of an earlier one between the same
// members, that earlier partition is returned instead, which saves both moves.
import { javaStringHash } from '@odradek/base'
import { inHashOrder } from '@odradek/java'
import { partitionKey, type TopicPartition } from '../../../types.ts'

interface Move {
  readonly from: string
  readonly to: string
}

export class PartitionMoves {
  readonly #moves = new Map<string, Move>()
  /** Partitions by topic and pair of members. */
  readonly #byPair = new Map<string, TopicPartition[]>()
  readonly #topics = new Set<string>()

  /** The partition that actually moves when `each` should move between the two members. */
  actual(each: TopicPartition, from: string, to: string): TopicPartition {
    if (!this.#topics.has(each.topic)) return each
    const source = this.#moves.get(partitionKey(each.topic, each.partition))?.from ?? from
    const reverse = this.#byPair.get(pairKey(each.topic, { from: to, to: source }))
    if (reverse === undefined || reverse.length === 0) return each
    return inHashOrder(reverse, javaHashCode)[0]
  }

  record(each: TopicPartition, from: string, to: string): void {
    const key = partitionKey(each.topic, each.partition)
    const earlier = this.#moves.get(key)
    if (earlier !== undefined) {
      this.#moves.delete(key)
      const pair = pairKey(each.topic, earlier)
      const left = (this.#byPair.get(pair) ?? []).filter(({ partition }) => partition !== each.partition)
      if (left.length === 0) this.#byPair.delete(pair)
      else this.#byPair.set(pair, left)
      // The partition returns to its origin, so it has not moved.
      if (earlier.from === to) return
    }
    const move = { from: earlier?.from ?? from, to }
    this.#moves.set(key, move)
    const pair = pairKey(each.topic, move)
    this.#byPair.set(pair, [...(this.#byPair.get(pair) ?? []), each])
    this.#topics.add(each.topic)
  }
}

function pairKey(topic: string, { from, to }: Move): string {
  return JSON.stringify([topic, from, to])
}

/** The hash of Kafka's TopicPartition. */
function javaHashCode({ topic, partition }: TopicPartition): number {
  return (Math.imul(31, 31 + partition) + javaStringHash(topic)) | 0
}
