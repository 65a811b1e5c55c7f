// Window, session and join stores expire their entries by stream time, so their changelogs should not expire by the wall
// clock. These functions choose the settings that the application asks for. It asks once: the topic's owner has the last
// word, and duties.ts decides what follows from the settings that the topic has. See docs/internals/streams-state.md.
import {
  CHANGELOG_SENTINEL_MS,
  compactSentinelMs,
  hasChangelogSentinel,
  isChangelogSentinelMs,
  readTopicDurationMs
} from '@odradek/base'
import { KafkaError } from '@odradek/client'
import { JOIN_FORMAT } from '../state/join/join-log.ts'
import type { StoreBuilder } from '../state/state-store.ts'
import { storeTraits } from '../topology/store-traits.ts'

export type TopicConfigs = Readonly<Record<string, string | undefined>>
type Overrides = Readonly<Record<string, string>>

/** True for the built-in stores that expire by stream time. The keys of a custom `StateStore` cannot be read. */
export function isSegmented(store: StoreBuilder): boolean {
  const kind = storeTraits(store)?.kind
  return store.retentionMs !== undefined && (kind === 'window' || kind === 'session')
}

/** True if the application has chosen whether and when the brokers delete old records of the changelog. */
export function choosesRetention(store: StoreBuilder, topicConfigs: TopicConfigs = {}): boolean {
  // The store's retention overrides the application's `retention.ms`, and a join sets its own cleanup policy.
  const explicit: TopicConfigs = { ...topicConfigs, 'retention.ms': undefined, ...store.changelog }
  return (
    (explicit['cleanup.policy'] !== undefined && store.format !== JOIN_FORMAT) || explicit['retention.ms'] !== undefined
  )
}

/** True if the application asks for a sentinel on the changelog. A tiered topic cannot be compacted. */
export function followsStreamTime(store: StoreBuilder, topicConfigs: TopicConfigs = {}): boolean {
  const isChosen = choosesRetention(store, topicConfigs) || isTiered({ ...topicConfigs, ...store.changelog })
  return isSegmented(store) && !isChosen
}

/**
 * The changes to `original` that turn off deletion by age, best first. `original` is what Java and releases up to 0.8
 * create. The first choice keeps `delete`, because DeleteRecords and a size limit need it.
 */
export function protectiveChanges(original: TopicConfigs): Overrides[] {
  const bytes = original['retention.bytes'] ?? '-1'
  const unlimited = {
    'cleanup.policy': 'compact,delete',
    'retention.ms': CHANGELOG_SENTINEL_MS,
    'retention.bytes': bytes
  }
  const retentionMs = retentionOf(original)
  if (Number(bytes) >= 0 || retentionMs === Number.POSITIVE_INFINITY) return [unlimited]
  return [unlimited, { 'cleanup.policy': 'compact', 'retention.ms': compactSentinelMs(retentionMs) }]
}

/** True if the cluster does not accept a topic's settings, so that a request with other settings may succeed. */
export function refusesSettings(error: unknown): boolean {
  return error instanceof KafkaError && ['POLICY_VIOLATION', 'INVALID_CONFIG', 'INVALID_REQUEST'].includes(error.code)
}

/** Tries the choices in order. Rejects with the last refusal, or with the first error that is not about settings. */
export async function firstAccepted<T>(
  [choice, ...others]: readonly Overrides[],
  request: (choice: Overrides) => PromiseLike<T>
): Promise<{ choice: Overrides; result: T }> {
  try {
    return { choice, result: await request(choice) }
  } catch (error) {
    if (others.length === 0 || !refusesSettings(error)) throw error
    return firstAccepted(others, request)
  }
}

/** True if nobody has changed the cleanup of a changelog with these topic-level overrides since Java created it. */
export function isOriginal(overrides: TopicConfigs, original: TopicConfigs): boolean {
  const names = ['cleanup.policy', 'retention.ms', 'retention.bytes']
  return names.every((name) => overrides[name] === original[name]) && !isTiered(overrides)
}

/** True if the brokers delete no record of the topic because of its age. */
export function isProtected(configs: TopicConfigs): boolean {
  const isUnlimited =
    retentionOf(configs) === Number.POSITIVE_INFINITY || isChangelogSentinelMs(configs['retention.ms'])
  return isUnlimited || configs['cleanup.policy']?.includes('delete') === false
}

/** How long the settings ask to keep expired windows. A sentinel leaves that to the application. */
export function keptForMs(configs: TopicConfigs): number {
  if (hasChangelogSentinel(configs)) return 0
  return isProtected(configs) ? Number.POSITIVE_INFINITY : retentionOf(configs)
}

/** `retention.ms` as a duration; 0 if it is not set. */
export function retentionOf(configs: TopicConfigs): number {
  return readTopicDurationMs(configs['retention.ms'], 0)
}

/** Settings as arguments of `odradek config set`. */
export function formatSettings(settings: Overrides): string {
  return Object.entries(settings)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ')
}

function isTiered(configs: TopicConfigs): boolean {
  return configs['remote.storage.enable'] === 'true'
}
