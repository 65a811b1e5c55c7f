// Rejects two tables that map to the same topic name, because their rows would overwrite each other under equal keys.

import type { Relation } from './pgoutput.ts'
import type { Source } from './session.ts'

const TOPICS_MAX = 100_000

/** The topic of the table after the routers among the transforms. */
export const findTopic = (settings: Source['settings'], table: Pick<Relation, 'schema' | 'name'>): string =>
  settings.routedTopic(settings.tableTopic(table))

/**
 * A compacted topic would reject a truncate record, which has no key, and ExtractNewRecordState would drop it. Then only
 * a new generation removes rows.
 */
export async function omitsTruncate(
  { settings, context, warn }: Source,
  table: Pick<Relation, 'schema' | 'name'>
): Promise<boolean> {
  const topic = findTopic(settings, table)
  if (!settings.resnapshots || settings.skipped.has('t')) return false
  if (!settings.dropsTruncates && !(await context.isCompacted?.(topic))) return false

  const [cause, remedy] = settings.dropsTruncates
    ? ['has no envelopes', 'remove the transform ExtractNewRecordState']
    : ['is compacted', 'set cleanup.policy=delete']
  warn(
    `the topic ${topic} ${cause}, so it gets a new generation instead of a truncate record. Sinks remove the old rows once ${table.schema}.${table.name} has a row, and consumers that ignore the headers keep them. To send truncates, ${remedy}`
  )
  return true
}

/** Returns the topic of the table. */
export function claimTopic({ settings, topicOwners }: Source, table: Pick<Relation, 'schema' | 'name'>): string {
  const topic = settings.tableTopic(table)
  const name = settings.plainTopic(table)
  const owner = topicOwners.get(topic) ?? name
  if (owner !== name)
    throw new Error(
      `the tables of ${owner} and ${name} would share the topic ${topic}. Set topic.escape.enabled=true, which changes the topics of all tables with such characters, or capture only one of them`
    )

  if (topicOwners.size < TOPICS_MAX) topicOwners.set(topic, name)
  return topic
}
