// Reads what the decisions in copy-safety.ts need to know about topics and about the target cluster.

import type { Admin, ConfigEntry, Outcomes } from '@odradek/client'
import { BrokerConfig, describeTopicConfig } from '@odradek/config'
import { countMachines } from '@odradek/placement'
import { type Configs, MIN_ISR, type TopicFacts } from './copy-safety.ts'

export function toConfigs(entries: readonly Pick<ConfigEntry, 'name' | 'value'>[]): Configs {
  return Object.fromEntries(entries.flatMap(({ name, value }) => (value === null ? [] : [[name, value]])))
}

export async function readTopicFacts(admin: Admin, names: readonly string[]): Promise<Outcomes<TopicFacts>> {
  const values = new Map<string, TopicFacts>()
  if (names.length === 0) return { values, errors: new Map() }

  const topics = await admin.describeTopics(names).outcomes()
  const configs = await admin.describeConfigs(names.map((name) => ({ type: 'TOPIC' as const, name }))).outcomes()
  const errors = new Map(topics.errors)
  for (const [key, error] of configs.errors) errors.set(key.replace(/^TOPIC:/, ''), error)

  for (const { name, entries } of configs.values.values()) {
    const partitions = topics.values.get(name)?.partitions
    if (partitions === undefined) continue

    const all = [...entries.values()]
    values.set(name, {
      partitionCount: partitions.length,
      // A partition has extra replicas while it is reassigned.
      replicationFactor: Math.min(...partitions.map(({ replicas }) => replicas.length)),
      configs: toConfigs(all),
      overrides: new Set(all.filter(({ source }) => source === 'DYNAMIC_TOPIC_CONFIG').map((entry) => entry.name))
    })
  }
  return { values, errors }
}

/** Uses a dry run for `newTopics`, which needs no permission on the cluster. A rejected dry run reports no defaults. */
export async function readReplicationDefaults(admin: Admin, newTopics: readonly string[]) {
  const { nodes } = await admin.describeCluster()
  const wanted = newTopics.map((name) => ({ name, numPartitions: 1 }))
  const dryRun = await admin.createTopics(wanted, { validateOnly: true }).outcomes()
  const created = dryRun.values.values().next().value
  const outage = dryRun.errors.values().find(({ retriable }) => retriable)
  if (created === undefined && outage !== undefined) throw outage

  return {
    machineCount: countMachines(nodes),
    defaultFactor: created?.replicationFactor ?? 1,
    minIsr: Number(toConfigs(created?.configs ?? [])[MIN_ISR] ?? 1)
  }
}

/** The settings that a topic inherits on each broker. A separate controller can have other defaults. */
export async function readBrokerDefaults(admin: Admin): Promise<Configs[] | 'unknown'> {
  const { nodes } = await admin.describeCluster()
  const brokers = nodes.map(({ id }) => ({ type: 'BROKER' as const, name: String(id) }))
  const { values, errors } = await admin.describeConfigs(brokers).outcomes()
  if (errors.size > 0 || values.size === 0) return 'unknown'

  return Array.from(values.values(), ({ entries }) => {
    const given = toConfigs([...entries.values()].filter(({ source }) => source !== 'DEFAULT_CONFIG'))
    return toConfigs(describeTopicConfig(new BrokerConfig(new Map(Object.entries(given))), new Map()))
  })
}
