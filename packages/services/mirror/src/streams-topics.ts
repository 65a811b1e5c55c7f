// Streams names its internal topics APPLICATION_ID-NAME-SUFFIX. Nothing else identifies a classic group as a Streams
// application.

export const STREAMS_TOPIC = /-(changelog|repartition|subscription-(registration|response)(-\d+)?-topic)$/i
export const CHANGELOG_TOPIC = /-changelog$/
/** Odradek's Streams describes an application's state in APPLICATION_ID-odradek-topology. */
export const DESCRIPTION_TOPIC = /-odradek-topology$/

/** Returns the internal topics by application id. Those that match none of `ids` have the key undefined. */
export function groupStateTopics(topics: Iterable<string>, ids: readonly string[]): Map<string | undefined, string[]> {
  // The topics of billing-v2 also begin with "billing-", so the longest id is the owner.
  const longestFirst = ids.toSorted((a, b) => b.length - a.length)
  const internal = [...topics].filter((topic) => STREAMS_TOPIC.test(topic))
  return Map.groupBy(internal, (topic) => longestFirst.find((id) => topic.startsWith(`${id}-`)))
}

/**
 * Streams records the fill of a store in its offset metadata, under a name of `#fill` and eight digits. The value of a
 * completed fill is Number.MAX_SAFE_INTEGER. This pattern matches them in hexadecimal.
 */
const FILL_MARKER = /2366696c6c.{16}(001fffffffffffff)?/g

/** Whether the source's offset metadata proves a fill that Streams would repeat with the target's metadata. */
export function lacksFill({ source, target }: Record<'source' | 'target', string | null | undefined>): boolean {
  // Streams does not repeat a fill if a tool has set the offsets, which leaves no metadata.
  if (!source || !target) return false
  const [proof, copied] = [source, target].map((metadata) => Buffer.from(metadata, 'base64').toString('hex'))
  return proof.match(FILL_MARKER)?.some((marker) => !copied.includes(marker)) ?? false
}
