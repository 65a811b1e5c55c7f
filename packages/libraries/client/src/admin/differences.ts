// Compares a cluster's desired state with its current state. `odradek apply`, restores and queue setup use the
// differences to plan their changes.
import { normalizeSetting } from '@odradek/protocol'
import { type AclBinding, aclKey } from './acls.ts'
import type { ConfigEntry, ResourceConfig } from './configs.ts'

/** The current value of a setting or quota. Without a `type`, values are compared exactly. */
export interface PresentValue<V> {
  readonly value: V | null
  readonly type?: ConfigEntry['type']
}

/** Returns the desired values that differ from the current ones. null means that the name should be unset. */
export function findDifferences<V extends string | number | null>(
  wanted: Readonly<Record<string, V>>,
  present: ReadonlyMap<string, PresentValue<string | number>>
): Record<string, V> {
  const differs = ([name, value]: [string, V]): boolean => {
    const found = present.get(name)
    if (value === null || found?.value == null) return value !== null || found !== undefined
    return toComparable(`${value}`, found.type) !== toComparable(`${found.value}`, found.type)
  }
  return Object.fromEntries(Object.entries(wanted).filter(differs))
}

/** Brokers before Kafka 2.6 report no type. */
function toComparable(text: string, type: string = 'STRING'): string {
  return type === 'STRING' ? text : normalizeSetting(text)
}

/** The resource's overrides, without inherited settings. */
export function ownSettings({ type, name, entries }: ResourceConfig): Map<string, ConfigEntry> {
  const own = type === 'BROKER' && name === '' ? 'DYNAMIC_DEFAULT_BROKER_CONFIG' : `DYNAMIC_${type}_CONFIG`
  return new Map([...entries].filter(([, { source }]) => source === own))
}

/** Wraps values that have no type, such as quotas, for `findDifferences`. */
export function toPresent<V>(values: Readonly<Record<string, V>> = {}): Map<string, PresentValue<V>> {
  return new Map(Object.entries(values).map(([name, value]) => [name, { value }]))
}

/** The desired ACLs that do not exist yet. */
export function findLackingAcls<A extends AclBinding>(wanted: readonly A[], present: readonly AclBinding[]): A[] {
  const keys = new Set(present.map(aclKey))
  return wanted.filter((acl) => !keys.has(aclKey(acl)))
}
