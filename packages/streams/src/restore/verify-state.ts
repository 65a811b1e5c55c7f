// Collects the cluster's evidence for `decideReuse`, and empties a store that has to be rebuilt.

import { ZERO_UUID } from '@odradek/base'
import { type Admin, type Consumer, KafkaError } from '@odradek/client'
import { GuardedReader, type RebuildHistory, readTopicCleanup, STALE_EXPLANATIONS } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import { isProtected } from '../retention/changelog-policy.ts'
import { type CheckpointDetails, decideReuse, type RebuildReason, type ReuseEvidence } from '../state/checkpoint.ts'
import { formatLayout } from '../state/segment-layout.ts'
import { loggingEnabled } from '../state/unlogged-data.ts'

interface VerifyHost {
  readonly admin: Admin
  readonly world: World
}

export interface StoreReader {
  readonly consumer: Consumer
  readonly history: RebuildHistory
}

interface LocalStore
  extends Pick<
    ReuseEvidence,
    'topicId' | 'partitions' | 'isTransactional' | 'isRenamed' | 'localEntries' | 'mayLackEntries'
  > {
  readonly name: string
  readonly topic: string
  readonly details: CheckpointDetails
  readonly isLossAccepted?: boolean
  /** Called if the log start has passed the store's reader. Returns true to keep the store. */
  deferRebuild(): boolean
  clear(): void
}

/** How often stores on disk are compared with the end offsets of their changelogs, to renew their checkpoints. */
export const RENEW_MS = 30_000
const DESCRIBE_TRIES = 50
const DESCRIBE_RETRY_MS = 100

const explanations: Record<RebuildReason, string> = {
  unlogged: 'acceptStateLoss discards the entries that were written without a changelog',
  'no-checkpoint': 'its entries have no checkpoint',
  unreadable: 'its checkpoint is unreadable',
  'layout-changed': 'its layout has changed',
  'topic-changed': 'it was built from a topic with another id',
  ...STALE_EXPLANATIONS
}

/** Returns false if the store was emptied. */
export async function verifyState(host: VerifyHost, store: LocalStore, signal: AbortSignal): Promise<boolean> {
  const { name, topic, details, topicId, partitions = [], isTransactional, isRenamed, localEntries } = store
  const nowMs = host.world.clock.now()
  const ageMs = findAgeMs(details, nowMs)
  const [stored, current] = [details.segments, details.nextSegments].map((each) => each && formatLayout(each))
  // A suspect store has passed its gap, and may be at the end of the log.
  const hasGap = (details.isSuspect && details.staleReason === 'too-old') || undefined
  const evidence = {
    hasChangelog: true,
    layout: { stored, current },
    topicId,
    partitions: partitions.map((each) => ({ ...each, hasGap, isEpochAbsent: details.staleReason === 'truncated' })),
    isTransactional,
    isRenamed,
    localEntries,
    ageMs
  }

  // The topic's configuration is requested only if the decision depends on it.
  let decision = decideReuse({ ...evidence, tombstoneRetentionMs: 0 })
  if (decision === 'too-old') {
    const { tombstoneRetentionMs, configs } = await readTopicCleanup(host.admin, topic, { signal })
    const keepsEntries = configs !== undefined && isProtected(configs)
    // A protected changelog keeps the start offset at which its retention was turned off.
    const mayLackEntries = store.mayLackEntries && !keepsEntries
    decision = decideReuse({ ...evidence, tombstoneRetentionMs, mayLackEntries })
  } else if (store.mayLackEntries) decision = decideReuse({ ...evidence, mayLackEntries: true })
  signal.throwIfAborted()

  const isOverrun = decision === 'out-of-range' && partitions.every(({ offset, endOffset }) => offset <= endOffset)
  const isDeferred = isOverrun && details.isFollowed && store.deferRebuild()
  if (isDeferred) decision = 'reuse'

  if (decision === 'unlogged' && !store.isLossAccepted) throw loggingEnabled([name])
  if (decision !== 'reuse') {
    const message = `Rebuilding the store ${name} from ${topic}, because ${explanations[decision]}`
    host.world.logger.log('INFO', 'odradek.streams', message)
    store.clear()
  }
  const isEmpty = decision !== 'reuse' || partitions.every(({ offset }) => offset === 0)
  if (isEmpty || details.staleReason === 'too-old')
    details.restartAge(partitions.length, { upToDateMs: nowMs, isLoading: isEmpty })
  if (isDeferred) details.freshness(0).isSuspect = true
  details.staleReason = undefined
  details.nextSegments = undefined
  details.topicId = topicId?.current
  details.upToDateMs ??= nowMs
  details.isUnlogged = false
  details.isFollowed = true
  return decision === 'reuse'
}

/** The age of a store that is being followed is left to its reader, which also sees whether offsets are missing. */
function findAgeMs({ staleReason, isFollowed, upToDateMs }: CheckpointDetails, nowMs: number): number | undefined {
  if (staleReason === 'too-old') return Number.MAX_SAFE_INTEGER
  return isFollowed || upToDateMs === undefined ? undefined : nowMs - upToDateMs
}

/**
 * Omits topics for which the broker returns no topic id. Retries, because a broker may not know a new changelog yet.
 */
export async function readTopicIds(
  { admin, world }: VerifyHost,
  topics: readonly string[],
  signal: AbortSignal
): Promise<Map<string, string>> {
  for (let tries = 1; ; tries++) {
    try {
      const described = await admin.describeTopics([...new Set(topics)], { signal })
      return new Map([...described].flatMap(([name, { topicId }]) => (topicId === ZERO_UUID ? [] : [[name, topicId]])))
    } catch (error) {
      const isUnknown = error instanceof KafkaError && error.code === 'UNKNOWN_TOPIC_OR_PARTITION'
      if (!isUnknown || tries === DESCRIBE_TRIES) throw error
      await new Promise<void>((resolve) => void world.timers.schedule(DESCRIBE_RETRY_MS, resolve))
    }
  }
}

export function guardReader(admin: Admin, { consumer, history }: StoreReader, signal: AbortSignal): GuardedReader {
  return new GuardedReader(consumer, {
    history,
    readTombstoneRetentionMs: async (topic) => (await readTopicCleanup(admin, topic, { signal })).tombstoneRetentionMs
  })
}
