// Rejects two tables that map to the same topic name, because their rows would overwrite each other under equal keys.

import type { Relation } from './pgoutput.ts'
import type { SnapshotRequest } from './position.ts'
import type { Source } from './session.ts'

const TOPICS_MAX = 100_000

/** The topic of the table after the routers among the transforms. */
export const findTopic = (settings: Source['settings'], table: Pick<Relation, 'schema' | 'name'>): string =>
  settings.routedTopic(settings.tableTopic(table))

/**
 * A compacted topic would reject a truncate record, which has no key, and ExtractNewRecordState would drop it. Then only
 * a new generation removes rows.
 */
async function needsGenerationToTruncate(
  { settings, context }: Source,
  table: Pick<Relation, 'schema' | 'name'>
): Promise<boolean> {
  if (!settings.resnapshots || settings.skipped.has('t')) return false
  return settings.dropsTruncates || (await context.isCompacted?.(findTopic(settings, table))) === true
}

/** Call it for a snapshot without rows. The first snapshot of a table replaces nothing. */
export async function needsEmptyHeader(
  source: Source,
  table: Pick<Relation, 'schema' | 'name'>,
  request: SnapshotRequest | undefined
): Promise<boolean> {
  const replacesRows = request?.reload === 'automatic' || request?.reload === 'manual'
  return replacesRows && (await needsGenerationToTruncate(source, table))
}

/** Warns if the result is true. */
export async function omitsTruncate(source: Source, table: Pick<Relation, 'schema' | 'name'>): Promise<boolean> {
  if (!(await needsGenerationToTruncate(source, table))) return false

  const { settings, warn } = source
  const topic = findTopic(settings, table)
  const [cause, remedy] = settings.dropsTruncates
    ? ['has no envelopes', 'remove the transform ExtractNewRecordState']
    : ['is compacted', 'set cleanup.policy=delete']
  warn(
    `the topic ${topic} ${cause}, so it gets a new generation instead of a truncate record. Sinks that swap generations remove the old rows once ${table.schema}.${table.name} has a row, and other consumers keep them. To send truncates, ${remedy}`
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
