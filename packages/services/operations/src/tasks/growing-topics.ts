// Finds the internal topics to which the controller adds a replica for each machine (metadata/src/controller/growth.ts).
import type { Admin, ConfigEntry } from '@odradek/client'
import { BrokerConfig, GROWING_TOPICS, isGrowingTopic } from '@odradek/config'
import { readBrokerSettings, withoutDeleted } from './layout.ts'

const REPLICATION_SETTINGS = /\.(replication\.factor|min\.isr|growing\.settings)$/

/** Sends no request unless one of the `topics` is internal. */
export async function findGrowingTopics(admin: Admin, topics: Iterable<string>, brokerId: number): Promise<string[]> {
  const internal = [...new Set(topics)].filter((name) => GROWING_TOPICS.has(name))
  if (internal.length === 0) return []

  const settings = [...givenValues(await readBrokerSettings(admin, brokerId))]
  const config = new BrokerConfig(new Map(settings.filter(([name]) => REPLICATION_SETTINGS.test(name))))
  const described = await admin.describeConfigs(internal.map((name) => ({ type: 'TOPIC', name }))).outcomes()
  return withoutDeleted(described)
    .filter(({ name, entries }) => isGrowingTopic(config, name, givenValues(entries)))
    .map(({ name }) => name)
}

function givenValues(entries: ReadonlyMap<string, ConfigEntry>): Map<string, string> {
  const given = entries.values().filter(({ source }) => source !== 'DEFAULT_CONFIG')
  return new Map(given.map(({ name, value }) => [name, value ?? '']))
}
