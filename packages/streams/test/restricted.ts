// A simulated cluster in which the application `app` has only the permissions of its role, under a topic policy.
import type { Simulation } from '@odradek/world/sim'
import { declareUser, Restrictions, restrictedOptions } from '../../../test/cluster/restricted/restrictions.ts'
import { SimulatedCluster } from './simulated.ts'

/** A repartition topic has no retention by default, which the policy forbids. */
const topicConfigs = { 'retention.ms': '604800000' }

/** The topics that are not in `input` are outputs. */
export async function startRestricted(
  sim: Simulation,
  topics: Record<string, number>,
  input: readonly string[]
): Promise<SimulatedCluster> {
  const { settings, extraListener } = restrictedOptions(['app'])
  const cluster = await SimulatedCluster.start(sim, topics, 1, settings, extraListener)

  const output = Object.keys(topics).filter((name) => !input.includes(name))
  const user = declareUser('app', [{ role: 'streams-application', names: { applicationId: ['app'], input, output } }])
  const restrictions = await sim.complete(Restrictions.start(cluster, user))
  cluster.login = (world) => ({ ...restrictions.login('app', world), topicConfigs })
  return cluster
}
