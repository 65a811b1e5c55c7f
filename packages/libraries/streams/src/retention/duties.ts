// Decides what the owner of a task does for the changelog of a window, session or join store. The decision depends only
// on the topic's current settings and on what the brokers have refused, not on who chose the settings or when.
import { hasChangelogSentinel, isChangelogSentinelMs, readTopicDurationMs } from '@odradek/base'
import { isProtected, keptForMs, retentionOf, type TopicConfigs } from './changelog-policy.ts'

/** What the topology and the options say about a changelog. */
export interface DeclaredChangelog {
  readonly topic: string
  /** The configuration that Java gives the topic. */
  readonly original: TopicConfigs
  readonly storeRetentionMs: number
  /** The application has asked for the brokers' deletion by age, or for none. */
  readonly choosesRetention: boolean
  /** The topic had a sentinel when the application created it or last read it at startup, or 0.9 has asked for one. */
  readonly hadSentinel: boolean
}

/** The strings are the errors of the last attempts. */
export interface Refusals {
  readonly oldTimestamps?: boolean
  readonly tombstones?: string
  readonly rewrites?: string
}

/** `denied` without DescribeConfigs, and `unknown` after any other failure. */
export type CurrentSettings = TopicConfigs | 'denied' | 'unknown'

export interface ChangelogDuties {
  /** The stream time after which an entry gets a tombstone; Infinity for never. */
  readonly tombstonesAfterMs: number
  /** This long after the last tombstone, one more record closes the active segment, which is never compacted. */
  readonly rollAfterMs?: number
  /** The entries are rewritten at this interval while stream time lags by more than `lagMsMax`. */
  readonly rewrites?: { readonly lagMsMax: number; readonly intervalMs: number }
  /** Tombstones and rewrites get the current time as their timestamp. */
  readonly usesCurrentTime: boolean
  readonly warning?: string
}

const NEVER = Number.POSITIVE_INFINITY
const MINUTE_MS = 60_000
/** Kafka's defaults. */
const DELETE_RETENTION_MS = 86_400_000
const SEGMENT_MS = 7 * 86_400_000
/** A rewrite can fail or be late three times before the brokers delete the previous one. */
const REWRITES_PER_RETENTION = 4
const RETENTION_MS_MIN = REWRITES_PER_RETENTION * MINUTE_MS

export function decideDuties(
  declared: DeclaredChangelog,
  current: CurrentSettings,
  refused: Refusals
): ChangelogDuties {
  const { original, choosesRetention, hadSentinel } = declared
  const known = typeof current === 'string' ? undefined : current

  // A deletion needs evidence. Without DescribeConfigs, the application's record of the sentinel is the only evidence.
  const hasSentinel = known === undefined ? current === 'denied' && hadSentinel : hasChangelogSentinel(known)
  const isCompacted = hasSentinel || known?.['cleanup.policy']?.includes('compact') === true
  const tombstonesAfterMs = isCompacted ? Math.max(keptForMs(original), keptForMs(known ?? {})) : NEVER

  // Protection needs none: a topic whose settings are unknown may have Java's.
  const assumed = known ?? original
  const rewrites = choosesRetention || isProtected(assumed) ? undefined : scheduleRewrites(declared, assumed)

  const duties = {
    tombstonesAfterMs,
    rollAfterMs: hasSentinel && tombstonesAfterMs < NEVER ? segmentMs(assumed) : undefined,
    rewrites,
    usesCurrentTime: refused.oldTimestamps === true
  }
  return { ...duties, warning: findWarning(declared, { duties, known, refused }) }
}

function scheduleRewrites({ storeRetentionMs }: DeclaredChangelog, settings: TopicConfigs) {
  const retentionMs = retentionOf(settings)
  // A tombstone protects the rewritten entries, and compaction removes it after delete.retention.ms.
  const tombstoneMs = Math.max(
    readTopicDurationMs(settings['delete.retention.ms'], DELETE_RETENTION_MS),
    10 * RETENTION_MS_MIN
  )
  return {
    lagMsMax: (retentionMs - storeRetentionMs) / 2,
    intervalMs: Math.max(Math.min(retentionMs, tombstoneMs), RETENTION_MS_MIN) / REWRITES_PER_RETENTION
  }
}

function segmentMs(settings: TopicConfigs): number {
  return Math.min(
    readTopicDurationMs(settings['segment.ms'], SEGMENT_MS),
    readTopicDurationMs(settings['max.compaction.lag.ms'], NEVER)
  )
}

function findWarning(
  { topic, original }: DeclaredChangelog,
  { duties, known, refused }: { duties: ChangelogDuties; known: TopicConfigs | undefined; refused: Refusals }
): string | undefined {
  if (refused.rewrites !== undefined) {
    const remedy = duties.rewrites === undefined ? '' : ", or have the topic's owner raise its retention.ms"
    return `Open windows can be lost at the next restart or rebalance, because they could not be written to ${topic} again (${refused.rewrites}). Remove that cause${remedy}`
  }
  if (duties.rewrites !== undefined && known !== undefined && retentionOf(known) < RETENTION_MS_MIN) {
    return `The brokers can delete open windows from ${topic}, because its retention.ms is ${retentionOf(known)}. Have the topic's owner raise it to at least ${Math.max(retentionOf(original), RETENTION_MS_MIN)}`
  }
  if (refused.tombstones !== undefined && duties.tombstonesAfterMs < NEVER) {
    return `Expired windows were not deleted from ${topic} (${refused.tombstones}). The topic can grow until that cause is removed`
  }
  if (known?.['cleanup.policy'] === 'delete' && isChangelogSentinelMs(known['retention.ms'])) {
    return `Nothing deletes expired windows from ${topic}, because it is not compacted. Have the topic's owner set cleanup.policy=compact,delete, or a shorter retention.ms`
  }
  return undefined
}
