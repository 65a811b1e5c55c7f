import { compareText } from '@odradek/base'
import { stringsInHashOrder } from '@odradek/java'
import type { AssignorInput, AssignorPartition, MemberSubscription } from './types.ts'

/** Static members first, by instance id; then the others, by member id. */
export function compareMembers(a: MemberSubscription, b: MemberSubscription): number {
  const x = a.groupInstanceId ?? null
  const y = b.groupInstanceId ?? null
  if (x !== null && y !== null) return compareText(x, y)
  if (x !== null) return -1
  if (y !== null) return 1
  return compareText(a.memberId, b.memberId)
}

/** Topics with subscribers and partitions, in the order of Java's iteration. */
export function wantedTopics({ partitions, members }: AssignorInput): [string, readonly AssignorPartition[]][] {
  const names = new Set<string>()
  for (const { topics } of members.values()) {
    for (const topic of topics) names.add(topic)
  }
  const wanted = stringsInHashOrder(names)
  const existing = wanted.filter((topic) => (partitions.get(topic)?.length ?? 0) > 0)
  return stringsInHashOrder(existing).map((topic) => [topic, partitions.get(topic) ?? []])
}

/** Racks matter when members and replicas share some, and not every partition is on all racks. */
export function needsRacks(memberRacks: ReadonlySet<string>, partitions: readonly AssignorPartition[]): boolean {
  const all = new Set(partitions.flatMap(({ racks }) => racks))
  if (memberRacks.size === 0 || all.isDisjointFrom(memberRacks)) return false
  return partitions.some(({ racks }) => new Set(racks).size !== all.size)
}
