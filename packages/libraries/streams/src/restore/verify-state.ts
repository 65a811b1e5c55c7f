// Collects the cluster's evidence for `decideReuse`, and empties a store that has to be rebuilt.

import { ZERO_UUID } from '@odradek/base'
import { type Admin, type Consumer, KafkaError } from '@odradek/client'
import {
  FULL_COVERAGE,
  GuardedReader,
  NO_COVERAGE,
  type RebuildHistory,
  readTopicCleanup,
  STALE_EXPLANATIONS
} from '@odradek/client/internal'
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
  /** Called if the log start has passed the store's reader. */
  onOverrun(): void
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
  const [stored, current] = [details.segments, details.nextSegments].map((each) => each && formatLayout(each))
  // Only a reader sees what compaction has removed. A store that lacks nothing but a marker has missed no deletion.
  const isOutdated = details.staleReason === 'too-old'
  const markerCount = isTransactional ? 1 : 0
  const evidence = {
    hasChangelog: true,
    layout: { stored, current },
    topicId,
    partitions: partitions.map((each) => ({
      ...each,
      hasMissedRemovals: details.isSuspect || (isOutdated && each.offset + markerCount < each.endOffset),
      isEpochAbsent: details.staleReason === 'truncated'
    })),
    isTransactional,
    isRenamed,
    localEntries
  }

  let { mayLackEntries } = store
  if (mayLackEntries && decideReuse(evidence) === 'too-old') {
    const { configs } = await readTopicCleanup(host.admin, topic, { signal })
    // A protected changelog keeps the start offset at which its retention was turned off.
    mayLackEntries = configs === undefined || !isProtected(configs)
  }
  const decision = decideReuse({ ...evidence, mayLackEntries })
  signal.throwIfAborted()

  const isOverrun = decision === 'out-of-range' && partitions.every(({ offset, endOffset }) => offset <= endOffset)
  if (isOverrun && details.isFollowed) store.onOverrun()

  if (decision === 'unlogged' && !store.isLossAccepted) throw loggingEnabled([name])
  if (decision !== 'reuse') {
    const message = `Rebuilding the store ${name} from ${topic}, because ${explanations[decision]}`
    host.world.logger.log('INFO', 'odradek.streams', message)
    store.clear()
  }
  const isEmpty = decision !== 'reuse' || partitions.every(({ offset }) => offset === 0)
  if (isEmpty || isOutdated) {
    // A store that is kept although it is outdated continues across the removals that lie ahead of it.
    const coverages = partitions.map(({ offset, endOffset }) =>
      isEmpty || offset < endOffset ? FULL_COVERAGE : NO_COVERAGE
    )
    details.restartReading(coverages.map((coverage) => ({ upToDateMs: nowMs, isLoading: isEmpty, coverage })))
  }
  details.isSuspect = false
  details.staleReason = undefined
  details.nextSegments = undefined
  details.topicId = topicId?.current
  details.upToDateMs ??= nowMs
  details.isUnlogged = false
  details.isFollowed = true
  return decision === 'reuse'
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
