// Random clusters through deaths, returns, failed disks, new brokers and new controllers, also in the middle of a
// round.
import assert from 'node:assert/strict'
import { createPrng, type Prng } from '@odradek/base'
import { coreBrokerId } from '@odradek/placement'
import { sweepSeeds } from '@odradek/testkit'
import { Healer } from '../../src/controller/healing/healer.ts'
import { BOTH, GB, ModelCluster } from './model-cluster.ts'

/** More than every wait of a new controller, and than any copy. */
const QUIET_TICKS = 10

function disturb(cluster: ModelCluster, random: Prng, add: () => void): void {
  const id = random.pick([...cluster.brokers.keys()])
  const broker = cluster.broker(id)
  const kind = random.below(8)
  if (kind < 2) cluster.kill(id)
  else if (kind === 2) broker.isUp = true
  else if (kind === 3) add()
  else if (kind === 4) cluster.healer = new Healer()
  else if (kind === 5) broker.disks[0].isFailed = broker.disks.length > 1
  else if (kind === 6) random.pick(cluster.loads).readRate = random.below(9e6)
  else cluster.kill(...cluster.partitions.flatMap(({ addingReplicas }) => addingReplicas).slice(0, 1))
}

/** Ends when a new controller, which remembers no move, finds nothing to do. */
function settle(cluster: ModelCluster): void {
  for (let terms = 0, before = -1; cluster.decisions > before; terms++) {
    assert.ok(terms < 12, `the cluster never settles: ${cluster.notes.slice(-4).join('; ')}`)
    before = cluster.decisions
    cluster.healer = new Healer()
    cluster.tick(QUIET_TICKS)
  }
}

sweepSeeds('healing and balancing end with whole partitions and nothing to move', { seeds: 100 }, async (_, seed) => {
  const random = createPrng(seed)
  const cluster = new ModelCluster(BOTH)
  const racks = 1 + random.below(3)
  const add = (sizes = random.pick([[400], [400], [60, 20], [8]])): void => {
    const nodeId = cluster.brokers.size + 1
    const options = { rack: `r${nodeId % racks}`, sizes: sizes.map((size) => size * GB) }
    cluster.add(nodeId, options)
    if (random.chance(0.1)) cluster.add(coreBrokerId({ nodeId, core: 2 }), options)
  }
  for (let count = 3 + random.below(2); count > 0; count--) add(random.pick([[400], [50], [60, 20]]))
  const factor = random.pick([1, 2, 3, 3])
  cluster.create(
    Array.from({ length: 4 + random.below(9) }, () => random.shuffle([...cluster.brokers.keys()]).slice(0, factor))
  )
  for (const load of cluster.loads)
    Object.assign(load, { bytes: random.pick([0, 1, 4]) * random.below(GB), writeRate: random.pick([0, 3e6]) })
  for (let faults = 0; faults < 5; faults++) {
    cluster.tick(random.below(9))
    cluster.tick(1, () => disturb(cluster, random, add))
  }
  // One broker stays dead, and the others get enough room for its replicas.
  for (const broker of [...cluster.brokers.values()].filter(({ isUp }) => !isUp).slice(1)) broker.isUp = true
  while (
    [...cluster.brokers.values()].filter(({ isUp, disks }) => isUp && disks[0].totalBytes > 100 * GB).length < factor
  )
    add([400])
  settle(cluster)
  for (const [index, partition] of cluster.partitions.entries()) {
    const { leader, replicas, isr, elr } = partition
    const state = `t-${index}: ${JSON.stringify(partition)}`
    if (leader < 0) assert.ok(elr.length > 0 && !elr.some((id) => cluster.hasDisk(id, partition)), state)
    else
      assert.ok(
        replicas.length === factor && isr.length === factor && isr.every((id) => cluster.hasDisk(id, partition)),
        state
      )
  }
})
