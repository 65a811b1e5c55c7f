// `ensure.explicit.internal.resource.naming` (KIP-1111). A generated name contains the number of its operator, so a
// store or topic with such a name is left behind when an operator is inserted before it.
import { topologyInvalid } from '../errors.ts'
import type { TopologyBuilder } from './topology-builder.ts'

/** Java accepts the generated names of the subscriptions of a foreign-key join. */
export function isGenerated(name: string): boolean {
  return /(?:KSTREAM|KTABLE|STATE-STORE)[A-Z-]*-\d{10}/.test(name) && !name.startsWith('KTABLE-FK-JOIN-SUBSCRIPTION-')
}

export function requireExplicitNames({ stores, globalStores, internalTopics }: TopologyBuilder): void {
  const names = [...stores.keys(), ...globalStores.keys(), ...internalTopics.keys()].filter(isGenerated)
  if (names.length > 0)
    throw topologyInvalid(
      `ensure.explicit.internal.resource.naming refuses the generated names ${names.join(', ')}: give their operators the options store and name`
    )
}
