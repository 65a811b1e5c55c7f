// Streams names its internal topics APPLICATION_ID-NAME-SUFFIX. Nothing else identifies a classic group as a Streams
// application.

export const STREAMS_TOPIC = /-(changelog|repartition|subscription-(registration|response)(-\d+)?-topic)$/i
/** Odradek's Streams describes an application's state in APPLICATION_ID-odradek-topology. */
export const DESCRIPTION_TOPIC = /-odradek-topology$/

/** Returns the internal topics by application id. Those that match none of `ids` have the key undefined. */
export function groupStateTopics(topics: Iterable<string>, ids: readonly string[]): Map<string | undefined, string[]> {
  // The topics of billing-v2 also begin with "billing-", so the longest id is the owner.
  const longestFirst = ids.toSorted((a, b) => b.length - a.length)
  const internal = [...topics].filter((topic) => STREAMS_TOPIC.test(topic))
  return Map.groupBy(internal, (topic) => longestFirst.find((id) => topic.startsWith(`${id}-`)))
}
