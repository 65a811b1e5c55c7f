// The startup check without a cluster, for an application's unit tests.
import { topologyInvalid } from '../errors.ts'
import type { StreamsOptions } from '../runtime/options.ts'
import { Topology } from '../topology/topology.ts'
import { compare } from './compare.ts'
import { describeTopologyState } from './describe-state.ts'
import { parseDescription, type StateDescription } from './description.ts'
import type { UpgradeProblem } from './problems.ts'

/** Keys can move only between several partitions. */
const ASSUMED_PARTITIONS = 2

/** Plain JSON that describes the state of a topology. Save it with a release, and pass it to `checkUpgrade` later. */
export function describeState(
  topology: Topology,
  options: Pick<StreamsOptions, 'key' | 'value'> = {}
): StateDescription {
  return describeTopologyState(topology.builder, options)
}

/**
 * The problems that would prevent `next` from starting after `previous`, assuming that every store and repartition
 * topic has data. Partition counts are checked only at startup.
 */
export function checkUpgrade(
  previous: Topology | StateDescription,
  next: Topology,
  options: Pick<StreamsOptions, 'key' | 'value' | 'acceptStateLoss'> = {}
): readonly UpgradeProblem[] {
  const before =
    previous instanceof Topology ? describeState(previous, options) : parseDescription(JSON.stringify(previous))
  if (before === undefined)
    throw topologyInvalid(
      'checkUpgrade() needs a topology, or a result of describeState() from this or an earlier release'
    )

  const topics = [...before.stores.map(({ changelog }) => changelog), ...before.repartitions.map(({ name }) => name)]
  return compare(
    { previous: before, next: describeState(next, options), accepted: options.acceptStateLoss ?? [] },
    {
      partitions: new Map(topics.map((topic) => [topic, ASSUMED_PARTITIONS])),
      planned: new Map(),
      retention: new Map()
    }
  ).problems
}
