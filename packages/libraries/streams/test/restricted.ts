// A simulated cluster in which the application `app` has only the permissions of its role, under a topic policy.
import type { Simulation } from '@odradek/world/sim'
import { declareUser, Restrictions, restrictedOptions } from '../../../../test/cluster/restricted/restrictions.ts'
import { SimulatedCluster } from './simulated.ts'

/** A repartition topic has no retention by default, which the policy forbids. */
const topicConfigs = { 'retention.ms': '604800000' }

/** The seed chooses between an ordinary and a restricted cluster. The topics come with their partition counts. */
export async function startAnyCluster(
  sim: Simulation,
  inputs: Record<string, number>,
  outputs: Record<string, number>
): Promise<SimulatedCluster> {
  if (sim.prng.fork('cluster').chance(0.4)) return await startRestrictedCluster(sim, inputs, outputs)
  return await SimulatedCluster.start(sim, { ...inputs, ...outputs })
}

export async function startRestrictedCluster(
  sim: Simulation,
  inputs: Record<string, number>,
  outputs: Record<string, number>
): Promise<SimulatedCluster> {
  const topics = { ...inputs, ...outputs }
  const { settings, extraListener } = restrictedOptions(['app'])
  const cluster = await SimulatedCluster.start(sim, topics, 1, settings, extraListener)

  const [input, output] = [Object.keys(inputs), Object.keys(outputs)]
  const user = declareUser('app', [{ role: 'streams-application', names: { applicationId: ['app'], input, output } }])
  const restrictions = await sim.complete(Restrictions.start(cluster, user))
  cluster.login = (world) => ({ ...restrictions.login('app', world), topicConfigs })
  return cluster
}
