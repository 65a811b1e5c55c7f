// Changes the replication factor of partitions. Only the added replicas are copied.
import { assert } from '@odradek/base'
import type { BalancedBroker, BalancedPartition } from './layout.ts'
import { Spread } from './spread.ts'

export interface ReplicaCountRequest {
  /** All partitions, because those that stay as they are load their brokers too. */
  readonly partitions: readonly (BalancedPartition & { readonly isr: readonly number[] })[]
  readonly topics: ReadonlySet<string>
  readonly count: number
  /** At least `count` of them accept replicas. */
  readonly brokers: readonly BalancedBroker[]
}

/** An empty replica costs something too, so that empty ones spread evenly. */
const REPLICA_BYTES = 1024 ** 2

export function planReplicaCount({ partitions, topics, count, brokers }: ReplicaCountRequest) {
  const spread = new Spread(brokers)
  const open = brokers.filter(({ isClosed }) => !isClosed).map(({ id }) => id)

  const loads = new Map<number, number>()
  const load = (id: number): number => loads.get(id) ?? 0
  const add = (ids: readonly number[], bytes: number): void => {
    for (const id of ids) loads.set(id, load(id) + bytes)
  }
  for (const { replicas, bytes } of partitions) add(replicas, bytes + REPLICA_BYTES)

  const changing = partitions.filter(({ topic, replicas }) => topics.has(topic) && replicas.length !== count)
  return changing
    .sort((a, b) => b.bytes - a.bytes)
    .map(({ topic, partition, replicas: from, isr, bytes }) => {
      add(from, -bytes - REPLICA_BYTES)
      const isGrowing = from.length < count
      const to = isGrowing ? [...from] : []
      const candidates = isGrowing ? open.filter((id) => !from.includes(id)) : [...from]

      while (to.length < count) {
        candidates.sort(
          (a, b) =>
            Number(isr.includes(b)) - Number(isr.includes(a)) ||
            Number(b === from[0]) - Number(a === from[0]) ||
            spread.crowding(a, to) - spread.crowding(b, to) ||
            load(a) - load(b)
        )
        const best = candidates.shift()
        assert(best !== undefined, 'there is a broker for each replica')
        to.push(best)
      }
      add(to, bytes + REPLICA_BYTES)
      return { topic, partition, from, to, bytes: bytes * Math.max(0, count - from.length) }
    })
}
