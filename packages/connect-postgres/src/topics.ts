// Rejects two tables that map to the same topic name, because their rows would overwrite each other under equal keys.

import type { Relation } from './pgoutput.ts'
import type { Source } from './session.ts'

const TOPICS_MAX = 100_000

/** The topic of the table after the routers among the transforms. */
export const findTopic = (settings: Source['settings'], table: Pick<Relation, 'schema' | 'name'>): string =>
  settings.routedTopic(settings.tableTopic(table))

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
