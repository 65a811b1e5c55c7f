// Lets our own components create and find the topics whose replicas follow the number of machines.
import { type Growth, type GrowthRequest, parseGrowth, RECORDED_GROWTH } from '@odradek/protocol'
import type { ConfigEntry } from './configs.ts'

export const GROWTH = Symbol.for('odradek.growth')

/**
 * Spread this into a new topic whose `replicationFactor` the user has not chosen, or into the options of reassignments
 * that are no choice of a factor.
 */
export const growing = (request: GrowthRequest = {}): object => ({ [GROWTH]: request })

/** The options with which `describeConfigs` returns the input of `readGrowth`. */
export const GROWTH_ONLY = { names: [RECORDED_GROWTH] } as const

export function readGrowth(config?: { readonly entries: ReadonlyMap<string, ConfigEntry> }): Growth | undefined {
  return parseGrowth(config?.entries.get(RECORDED_GROWTH)?.value)
}
