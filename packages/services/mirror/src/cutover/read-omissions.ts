// Reads what a flow leaves behind although its file does not exclude it.

import type { GroupListing } from '@odradek/client'
import { readGroupOffsets, toGroupRef } from '../group-offsets.ts'
import { patternMatcher } from '../pair.ts'
import { DESCRIPTION_TOPIC, STREAMS_TOPIC } from '../streams-topics.ts'
import type { Clusters } from './clusters.ts'

/**
 * Returns the sink connectors' groups that read a copied topic, and that only the default of groups.exclude omits. A
 * group that cannot be read is skipped, because the check requires no permission on groups outside the flow.
 */
export async function readExcludedGroups(
  { pair, source }: Clusters,
  listings: readonly GroupListing[]
): Promise<string[]> {
  if ('groups.exclude' in pair.settings) return []
  const isIncluded = patternMatcher(pair.settings, 'groups')
  const sinks = listings.filter(({ groupId }) => groupId.startsWith('connect-') && isIncluded(groupId))
  const { values } = await readGroupOffsets(source.admin, sinks.map(toGroupRef))
  const readers = [...values].filter(([, offsets]) => offsets.entries().some(([key, at]) => at && source.logs.has(key)))
  return readers.map(([group]) => group).sort()
}

/** Returns the application topics of the source that are not selected, not excluded, and not in the target. */
export function findUnselectedTopics({ pair, source, target }: Clusters): string[] {
  const { policy, settings } = pair
  const isExcluded = patternMatcher(settings, 'topics.exclude')
  const isInternal = (topic: string): boolean =>
    policy.isInternal(topic) || policy.isHeartbeats(topic) || STREAMS_TOPIC.test(topic) || DESCRIPTION_TOPIC.test(topic)
  const isIncluded = patternMatcher(settings, 'topics')
  const isInTarget = (topic: string): boolean => target.topicIds.has(topic) || pair.comesFromTarget(topic)
  return [...source.topicIds.keys()]
    .filter((topic) => !isIncluded(topic) && !isExcluded(topic) && !isInternal(topic) && !isInTarget(topic))
    .sort()
}
