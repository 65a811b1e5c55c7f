// Offsets are stored only for partitions that exist. Other partitions get an error without reaching the group
// coordinator.
import type { TopicImage } from '@odradek/metadata'

export function splitKnown<P extends { readonly partitionIndex: number }>(
  topic: TopicImage,
  partitions: readonly P[]
): { known: P[]; unknown: P[] } {
  const known: P[] = []
  const unknown: P[] = []
  for (const partition of partitions)
    (topic.partitions.get(partition.partitionIndex) === undefined ? unknown : known).push(partition)
  return { known, unknown }
}

/** Merges the entries of each topic. Partitions that the broker rejected come before the coordinator's results. */
export function mergeTopics<P, T extends { readonly partitions: readonly P[] }>(
  refused: readonly T[],
  answered: readonly T[],
  keyOf: (topic: T) => string
): T[] {
  if (refused.length === 0) return [...answered]
  return Array.from(Map.groupBy([...refused, ...answered], keyOf).values(), (entries) =>
    entries.length === 1 ? entries[0] : { ...entries[0], partitions: entries.flatMap(({ partitions }) => partitions) }
  )
}
