// At startup, turns off the wall-clock retention of the changelogs that Java or an earlier release has created. No
// failure here stops the application.
//
// Notes in the topology description make this happen once: a changelog that has had a sentinel is never changed again,
// so the application does not fight whoever restored its retention, and a refusal is reported only the first time.
import { errorText, hasChangelogSentinel } from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { originalChangelogConfigs } from '../assignment/topics-plan.ts'
import { changelogName } from '../processor/task-stores.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import type { ClusterHost } from '../upgrade/cluster-state.ts'
import type { ChangelogNotes } from '../upgrade/description.ts'
import {
  choosesRetention,
  firstAccepted,
  followsStreamTime,
  formatSettings,
  isOriginal,
  isProtected,
  isSegmented,
  protectiveChanges,
  refusesSettings,
  type TopicConfigs
} from './changelog-policy.ts'
import { ChangelogTopic, readSettings } from './changelog-topic.ts'

export interface MigrationHost extends ClusterHost {
  readonly topology: TopologyBuilder
  /** Resolves with the settings that the cluster would accept for an internal topic, without creating it. */
  validateCreation(topic: string, counts: ReadonlyMap<string, number>): Promise<TopicConfigs>
  warn(message: string): void
}

type Note = ChangelogNotes[string] | undefined

interface Changelog {
  readonly topic: string
  readonly original: TopicConfigs
  readonly counts: ReadonlyMap<string, number>
  readonly note: Note
}

const POLICY_REMEDY =
  "Ask the cluster's administrator to exempt this topic, or to give it the longest retention.ms that is allowed"

/** Returns the topics by store. Call it before missing changelogs are created. `counts` has the existing topics. */
export async function migrateChangelogs(
  host: MigrationHost,
  counts: ReadonlyMap<string, number>,
  storedNotes: ChangelogNotes = {}
): Promise<{ topics: Map<string, ChangelogTopic>; notes: ChangelogNotes | undefined }> {
  const { topology, options } = host
  const { settings, topicConfigs } = options
  const additionalRetentionMs = settings['windowstore.changelog.additional.retention.ms']
  const notes = new Map(Object.entries(storedNotes))
  const topics = new Map<string, ChangelogTopic>()

  for (const store of topology.stores.values()) {
    if (store.changelog === undefined || !isSegmented(store)) continue
    const name = changelogName(topology, store.name)
    const topic = `${settings['application.id']}-${name}`
    const original = originalChangelogConfigs(store, { additionalRetentionMs, topicConfigs })

    const changelog = { topic, original, counts, note: counts.has(topic) ? notes.get(name) : undefined }
    const protect = counts.has(topic) ? protectExisting : predictCreation
    const note = followsStreamTime(store, topicConfigs) ? await protect(host, changelog) : changelog.note
    if (note === undefined) notes.delete(name)
    else notes.set(name, note)

    const declared = {
      topic,
      original,
      storeRetentionMs: store.retentionMs ?? 0,
      choosesRetention: choosesRetention(store, topicConfigs),
      hadSentinel: note === 'created-protected' || note === 'assumed-protected'
    }
    topics.set(store.name, new ChangelogTopic(host, declared))
  }
  return { topics, notes: notes.size > 0 ? Object.fromEntries(notes) : undefined }
}

/** The note is stored before the topic is created, so that an instance that sees the topic also sees the note. */
async function predictCreation(host: MigrationHost, changelog: Changelog): Promise<Note> {
  let accepted: TopicConfigs
  try {
    accepted = await host.validateCreation(changelog.topic, changelog.counts)
  } catch (error) {
    // Another instance has just created the topic, and its note must stay. The creation itself reports any other error.
    return error instanceof KafkaError && error.code === 'TOPIC_ALREADY_EXISTS' ? 'created-protected' : undefined
  }
  if (hasChangelogSentinel(accepted)) return 'created-protected'
  if (!isProtected(accepted)) host.warn(describeExposure(changelog, 'the cluster refuses to', POLICY_REMEDY))
  return 'reported'
}

async function protectExisting(host: MigrationHost, changelog: Changelog): Promise<Note> {
  const { topic, original, note } = changelog
  const overrides = await readSettings(host.admin, topic, ({ source }) => source === 'DYNAMIC_TOPIC_CONFIG')
  if (overrides === 'unknown') return note
  if (overrides !== 'denied' && hasChangelogSentinel(overrides)) return 'created-protected'
  if (note === 'created-protected' || note === 'changed') return overrides === 'denied' ? note : 'changed'
  if (isProtected(original)) return note

  const isExpiredSince09 = note === 'warned' || note === 'assumed-protected'
  if (isExpiredSince09 && overrides === 'denied') return assumeProtected(host, changelog)

  const changes = protectiveChanges(original)
  const command = `odradek config set topic ${topic} ${formatSettings(changes[0])}`
  if (overrides === 'denied') {
    const remedy = `It also deletes no expired windows until it has DescribeConfigs on that topic. Grant that permission. Run: ${command}`
    return report(host, changelog, describeExposure(changelog, 'it needs AlterConfigs to', remedy))
  }
  if (!isOriginal(overrides, original)) return isExpiredSince09 ? 'reported' : note

  try {
    const { choice } = await firstAccepted(changes, (change) => {
      const ops = Object.entries(change).map(([name, value]) => ({ name, value }))
      return host.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic, ops }])
    })
    const message = `Set ${formatSettings(choice)} on ${topic}, so that its records expire by stream time`
    host.world.logger.log('INFO', 'odradek.streams', message)
    return 'created-protected'
  } catch (error) {
    const remedy = refusesSettings(error) ? POLICY_REMEDY : `Run: ${command}`
    return report(host, changelog, describeExposure(changelog, 'it failed to', `${errorText(error)} ${remedy}`))
  }
}

/**
 * Release 0.9 has told the operator to set the sentinel, and has deleted the expired windows since. With that sentinel,
 * nothing else deletes them, so the topic would grow forever if the application stopped doing so.
 */
function assumeProtected(host: MigrationHost, { topic, note }: Changelog): Note {
  const message = `As on release 0.9, the application deletes expired windows from ${topic} regardless of that topic's retention, which it may not read. To keep them longer, grant it DescribeConfigs on the topic, or set retention.ms in the store's logging too`
  if (note === 'warned') host.warn(message)
  else host.world.logger.log('INFO', 'odradek.streams', message)
  return 'assumed-protected'
}

/** Warns once. If the application may not create topics, an administrator has chosen these settings. */
async function report(host: MigrationHost, { topic, counts, note }: Changelog, message: string): Promise<Note> {
  const isDenied = (error: unknown): boolean =>
    error instanceof KafkaError && error.code.endsWith('AUTHORIZATION_FAILED')
  const isQuiet = note === 'reported' || (await host.validateCreation(topic, counts).then(() => false, isDenied))
  if (isQuiet) host.world.logger.log('INFO', 'odradek.streams', message)
  else host.warn(message)
  return 'reported'
}

function describeExposure({ topic }: Changelog, obstacle: string, remedy: string): string {
  return `The brokers can delete open windows from ${topic} while the application is stopped. The application protects them only while it runs, because ${obstacle} turn off that topic's retention. ${remedy}`
}
