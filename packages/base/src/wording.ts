// Parts of messages for people.
import { isInternalTopic } from './internal-topics.ts'

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

/**
 * At most `max` of these names (`orders-0`), in their order. Topics take turns, and internal ones give way, so that the
 * many partitions of one topic do not hide that others are affected too.
 */
export function samplePartitions(names: readonly string[], max: number): string[] {
  const topics = Map.groupBy(names, (name) => name.slice(0, name.lastIndexOf('-')))
  const ranked = [...topics].flatMap(([topic, partitions]) => {
    const isInternal = isInternalTopic(topic)
    return partitions
      .slice(0, max)
      .map((name, turn) => ({ name, rank: !isInternal ? turn : turn === 0 ? 0.5 : max + turn }))
  })
  const chosen = ranked.sort((a, b) => a.rank - b.rank).slice(0, max)
  const chosenNames = new Set(chosen.map(({ name }) => name))
  return names.filter((name) => chosenNames.has(name))
}
