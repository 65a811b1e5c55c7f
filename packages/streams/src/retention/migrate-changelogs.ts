// At startup, turns off the wall-clock retention of the changelogs that Java or an earlier release has created, and
// decides the duties for each changelog. No failure here stops the application.
//
// Without DescribeConfigs the retention of a topic is unknown. The application then keeps notes in its topology
// description, so that it does not warn of a changelog that it has created itself, and warns of any other only once.
import { errorText } from '@odradek/base'
import { originalChangelogConfigs } from '../assignment/topics-plan.ts'
import { changelogName } from '../processor/task-stores.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import type { ClusterHost } from '../upgrade/cluster-state.ts'
import type { ChangelogNotes } from '../upgrade/description.ts'
import {
  type ChangelogDuties,
  classifyChangelog,
  followsStreamTime,
  isSegmented,
  retentionOf,
  STREAM_TIME_ARGUMENTS,
  STREAM_TIME_CONFIGS,
  type TopicConfigs
} from './changelog-policy.ts'

interface MigrationHost extends ClusterHost {
  readonly topology: TopologyBuilder
  warn(message: string): void
}

/** Returns the duties by store. Call it before missing changelogs are created. `counts` has the existing topics. */
export async function migrateChangelogs(
  host: MigrationHost,
  counts: ReadonlyMap<string, number>,
  storedNotes: ChangelogNotes = {}
): Promise<{ duties: Map<string, ChangelogDuties>; notes: ChangelogNotes | undefined }> {
  const { topology, options } = host
  const { settings, topicConfigs } = options
  const additionalRetentionMs = settings['windowstore.changelog.additional.retention.ms']
  const fullName = (name: string): string => `${settings['application.id']}-${name}`
  const changelogs = [...topology.stores.values()]
    .filter((store) => store.changelog !== undefined && isSegmented(store))
    .map((store) => ({ store, name: changelogName(topology, store.name) }))

  const { found, denied } = await readOverrides(
    host,
    changelogs.map(({ name }) => fullName(name))
  )
  const notes = { ...storedNotes }

  const duties = new Map<string, ChangelogDuties>()
  for (const { store, name } of changelogs) {
    const topic = fullName(name)
    const original = originalChangelogConfigs(store, { additionalRetentionMs, topicConfigs })
    const overrides = found.get(topic)
    const retentionMs = Math.max(retentionOf(original), retentionOf(overrides ?? {}))
    let needsRewrites = false

    if (!followsStreamTime(store, topicConfigs)) {
      // An explicit policy without deletion keeps every window. Any other topic may have been protected
      // before the application's configuration changed.
      if (!original['cleanup.policy'].includes('delete')) continue
    } else if (!counts.has(topic)) {
      if (denied.has(topic)) notes[name] = 'created-protected'
    } else if (overrides !== undefined) {
      const kind = classifyChangelog(overrides, original)
      needsRewrites = kind === 'customized' || (kind === 'original' && !(await migrate(host, topic)))
    } else if (notes[name] !== 'created-protected' && retentionMs < Number.POSITIVE_INFINITY) {
      needsRewrites = true
      if (denied.has(topic) && notes[name] === undefined) {
        host.warn(advice(topic, 'it needs DescribeConfigs and AlterConfigs on that topic'))
        notes[name] = 'warned'
      }
    }
    duties.set(store.name, { retentionMs, needsRewrites })
  }
  return { duties, notes: Object.keys(notes).length > 0 ? notes : undefined }
}

async function readOverrides(
  { admin }: MigrationHost,
  topics: readonly string[]
): Promise<{ found: Map<string, TopicConfigs>; denied: Set<string> }> {
  const found = new Map<string, TopicConfigs>()
  const denied = new Set<string>()
  const read = async (name: string): Promise<void> => {
    const { values, errors } = await admin.describeConfigs([{ type: 'TOPIC', name }]).outcomes()
    for (const { entries } of values.values()) {
      const overrides = [...entries].filter(([, { source }]) => source === 'DYNAMIC_TOPIC_CONFIG')
      found.set(name, Object.fromEntries(overrides.map(([key, { value }]) => [key, value ?? undefined])))
    }
    if ([...errors.values()].some(({ code }) => code === 'TOPIC_AUTHORIZATION_FAILED')) denied.add(name)
  }
  await Promise.all(topics.map(read))
  return { found, denied }
}

/** Returns false if the topic is unchanged. */
async function migrate(host: MigrationHost, topic: string): Promise<boolean> {
  try {
    const ops = Object.entries(STREAM_TIME_CONFIGS).map(([name, value]) => ({ name, value }))
    await host.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic, ops }])
  } catch (error) {
    host.warn(advice(topic, errorText(error)))
    return false
  }
  const message = `Set ${STREAM_TIME_ARGUMENTS} on ${topic}, so that its records expire by stream time`
  host.world.logger.log('INFO', 'odradek.streams', message)
  return true
}

function advice(topic: string, reason: string): string {
  return `The brokers can delete open windows from ${topic} while the application is stopped, unless that topic's retention is turned off. The application cannot change this (${reason}). Run: odradek config set topic ${topic} ${STREAM_TIME_ARGUMENTS}`
}
