// Window, session and join stores expire their entries by stream time, so their changelogs must not expire by the wall
// clock. The brokers only compact these changelogs, and the application deletes expired entries with tombstones.
// The functions here are pure. See docs/internals/streams-state.md.
import type { StoreBuilder } from '../state/state-store.ts'
import { isJoinStore, storeTraits } from '../topology/store-traits.ts'

export type TopicConfigs = Readonly<Record<string, string | undefined>>

/**
 * The policy keeps `delete`, because brokers refuse DeleteRecords without it. The retention is a sentinel of 1,000 years
 * and 1 ms, whereas -1 means that an administrator wants to keep expired windows too.
 */
export const STREAM_TIME_CONFIGS = {
  'cleanup.policy': 'compact,delete',
  'retention.ms': '31536000000001',
  'retention.bytes': '-1'
} as const

/** The same configuration as arguments of `odradek config set`. */
export const STREAM_TIME_ARGUMENTS: string = Object.entries(STREAM_TIME_CONFIGS)
  .map(([name, value]) => `${name}=${value}`)
  .join(' ')

/** What the owner of a task does for the changelog of one store. */
export interface ChangelogDuties {
  /** The stream time after which an entry gets a tombstone; Infinity for never. */
  readonly retentionMs: number
  /** The brokers may delete records by their age, so the entries are rewritten while stream time lags. */
  readonly needsRewrites: boolean
}

/** True for the built-in stores that expire by stream time. The keys of a custom `StateStore` cannot be read. */
export function isSegmented(store: StoreBuilder): boolean {
  const kind = storeTraits(store)?.kind
  return store.retentionMs !== undefined && (kind === 'window' || kind === 'session')
}

/** False if the application has chosen how the brokers clean the changelog. */
export function followsStreamTime(store: StoreBuilder, topicConfigs: TopicConfigs = {}): boolean {
  // The store's retention overrides the application's `retention.ms`, and a join sets its own cleanup policy.
  const explicit: TopicConfigs = { ...topicConfigs, 'retention.ms': undefined, ...store.changelog }
  const hasPolicy = explicit['cleanup.policy'] !== undefined && !isJoinStore(store)
  const hasRetention = explicit['retention.ms'] !== undefined || explicit['retention.bytes'] !== undefined
  return isSegmented(store) && !hasPolicy && !hasRetention && !isTiered(explicit)
}

/**
 * Classifies an existing changelog by its topic-level overrides. `original` is what Java and releases up to 0.8 create.
 * A tiered topic cannot be compacted.
 */
export function classifyChangelog(overrides: TopicConfigs, original: TopicConfigs): 'safe' | 'original' | 'customized' {
  if (isProtected(overrides) || retentionOf(overrides) === Number.POSITIVE_INFINITY) return 'safe'
  const isOriginal = ['cleanup.policy', 'retention.ms', 'retention.bytes'].every(
    (name) => overrides[name] === original[name]
  )
  return isOriginal && !isTiered(overrides) ? 'original' : 'customized'
}

/** True if the brokers delete no record of the topic because of its age. */
export function isProtected(configs: TopicConfigs): boolean {
  return configs['cleanup.policy'] === 'compact' || hasSentinel(configs)
}

/** `retention.ms` as a duration; 0 if it is not set, or is the sentinel. */
export function retentionOf(configs: TopicConfigs): number {
  if (hasSentinel(configs)) return 0
  const ms = Number(configs['retention.ms'] ?? 0)
  return ms < 0 || ms >= Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : ms
}

function hasSentinel(configs: TopicConfigs): boolean {
  return configs['retention.ms'] === STREAM_TIME_CONFIGS['retention.ms']
}

function isTiered(configs: TopicConfigs): boolean {
  return configs['remote.storage.enable'] === 'true'
}
