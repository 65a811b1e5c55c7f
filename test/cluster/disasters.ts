// Faults that leave no eligible leader, or a replica without its disk. They begin in a whole cluster, and each lets one
// replica lose records at most, so that D1, D2 and L7 demand all committed records.
import type { Prng } from '@odradek/base'
import type { SimCluster, SimServer } from './sim-cluster.ts'

export const DISASTERS = ['wiped disk', 'blackout', 'blackout with a wiped disk'] as const
export type Disaster = (typeof DISASTERS)[number]

/**
 * The metadata log has a disk of its own, which survives: a static voter that forgets its log breaks the promises of
 * Raft.
 */
export const DISASTER_SETTINGS = { 'metadata.log.dir': '/metadata', 'odradek.unclean.recovery.timeout.ms': '2000' }

export async function strike(
  cluster: SimCluster,
  disaster: Disaster,
  { isSynced }: { isSynced: boolean }
): Promise<void> {
  const { sim } = cluster
  const random = sim.prng.fork(`disaster at ${sim.nowMs}`)
  await sim.run({ until: () => cluster.isInSync && cluster.servers.every(({ isUp }) => isUp), maxVirtualMs: 120_000 })
  const { leader, replicas } = cluster.registration()
  const victim = cluster.brokers[random.pick([leader, ...replicas]) - 1]
  const stopped = disaster === 'wiped disk' ? [victim] : shuffled(cluster.servers, random)
  // The last leader is the replica that Apache Kafka elects, whatever it has lost.
  if (random.below(2) === 0) stopped.push(...stopped.splice(stopped.indexOf(victim), 1))
  for (const { node } of stopped) {
    if (isSynced || node === victim.node) node.losePower()
    else node.kill()
    // Long pauses let the others commit more, so that the logs differ.
    await sim.advance(random.pick([0, 0, random.below(500), random.below(5_000)]))
  }
  for (const server of shuffled(stopped, random)) {
    await sim.advance(random.pick([0, random.below(1_000), random.below(8_000)]))
    if (server === victim && disaster !== 'blackout') await server.bootWithNewDisk()
    else server.boot(server.node.restart())
  }
}

function shuffled(servers: readonly SimServer[], random: Prng): SimServer[] {
  const left = [...servers]
  return servers.flatMap(() => left.splice(random.below(left.length), 1))
}
