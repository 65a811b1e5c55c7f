// Helpers for user-facing messages.
import { isInternalTopic } from './internal-topics.ts'

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? '' : 's'}`

/**
 * Returns at most `max` of the partition names (`orders-0`), in their original order. It samples topics round-robin and
 * internal topics last, so that one topic's many partitions do not hide other affected topics.
 */
export function samplePartitions(names: readonly string[], max: number): string[] {
  const topics = new Map<string, string[]>()
  let userTopics = 0
  for (const name of names) {
    // The first partitions of that many topics fill the sample.
    if (userTopics === max) break
    const topic = name.slice(0, name.lastIndexOf('-'))
    if (!topics.has(topic)) {
      topics.set(topic, [])
      if (!isInternalTopic(topic)) userTopics++
    }
    topics.get(topic)?.push(name)
  }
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

/** Quotes a user's text for a command that a message suggests, unless a POSIX shell would leave it unchanged. */
export function shellWord(text: string): string {
  return /^\w[\w.,:=-]*$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}

/** Removes the user and password from each URL in the text. */
export const withoutLogin = (text: string): string => text.replace(/:\/\/[^/\s]*@/g, '://')
