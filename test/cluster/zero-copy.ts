// A real broker sends by zero copy, and writes from the memory of requests, only after megabytes. This brings both to
// small logs.
import type { SimCluster } from './sim-cluster.ts'

export function useZeroCopy({ sim, brokers }: SimCluster): void {
  const random = sim.prng.fork('zero copy')
  const cachedChance = random.pick([0.8, 1])
  const evictionMs = random.pick([30, 200, 2_000])
  for (const { node } of brokers) Object.assign(node.storage.conditions, { cachedChance, regionBytesMin: 1 })
  const evict = (): void => {
    for (const { server, isUp } of brokers)
      for (const { log } of isUp ? (server?.replicas.partitions() ?? []) : []) {
        log.node.tail.budgetBytes = 0
        // As the load of other logs would. A log that moves to another directory needs its tail.
        if (!log.writer.isPaused) log.tail.clear()
      }
    sim.at(evictionMs, 'evict tails', evict)
  }
  evict()
}
