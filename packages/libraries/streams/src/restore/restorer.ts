// Fills stores from their changelogs, before their task runs.

import {
  type Admin,
  type CallOptions,
  type Consumer,
  type Kafka,
  KafkaError,
  type TopicPartition
} from '@odradek/client'
import { type GuardedReader, listEpochEnds, partitionKey, RebuildHistory } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { untilAborted, type World } from '@odradek/world'
import { requireSynchronous } from '../errors.ts'
import { mayLackEntries } from '../retention/expired-state.ts'
import { isHeartbeat, withOwnTimestamp } from '../retention/maintenance-records.ts'
import type { ReadOptions } from '../runtime/options.ts'
import { toLatin1 } from '../state/bytes.ts'
import { StoreBase } from '../state/store-base.ts'
import { isLossAccepted } from '../state/unlogged-data.ts'
import { readPositions, type TaskChangelog } from './task-changelog.ts'
import { guardReader, readTopicIds, type StoreReader, verifyState } from './verify-state.ts'

export interface ChangelogHost {
  readonly world: World
  readonly kafka: Kafka
  readonly admin: Admin
  readonly options: ReadOptions
}

/**
 * The maximum number of attempts. A restoration restarts if retention deletes changelog records while they are being
 * read, or if a changelog is truncated.
 */
const ATTEMPTS_MAX = 5
/** The errors of a consumer without a reset policy whose position is no longer in the log. */
const INVALID_POSITION = new Set(['OFFSET_OUT_OF_RANGE', 'LOG_TRUNCATED', 'NO_OFFSET_FOR_PARTITION'])

/** True if reading can continue after `seekToStores` has verified the stores again. */
export function needsVerification(error: unknown): boolean {
  return error instanceof KafkaError && INVALID_POSITION.has(error.code)
}

export interface ChangelogReading {
  readonly consumer: Consumer
  readonly reader: GuardedReader
  /** The end offsets of the changelogs when the stores were verified. */
  readonly ends: ReadonlyMap<string, number>
}

export function changelogReader({ kafka, options }: ChangelogHost): Consumer {
  return kafka.consumer({ ...options.consumers.restore, autoOffsetReset: 'none' })
}

/**
 * Returns the high watermarks. The last stable offset would be too low, because the open transaction of a crashed owner
 * hides the changes that later owners have committed.
 */
export async function listEndOffsets(
  admin: Admin,
  changelogs: readonly TopicPartition[],
  options?: CallOptions
): Promise<Map<string, number>> {
  if (changelogs.length === 0) return new Map()
  const wanted = changelogs.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const }))
  return new Map([...(await admin.listOffsets(wanted, options))].map(([key, { offset }]) => [key, offset]))
}

/** Empties the stores that have to be rebuilt, and seeks the consumer to the position of each store. */
export async function seekToStores(
  host: ChangelogHost,
  { consumer, history }: StoreReader,
  changelogs: readonly TaskChangelog[],
  signal: AbortSignal
): Promise<ChangelogReading> {
  // A standby's write may still be in progress after its reader has been stopped.
  for (const { task } of changelogs) await untilAborted(task.writer.writing, signal)

  const nowMs = host.world.clock.now()
  const begins = await consumer.beginningOffsets(changelogs, { signal })
  const ends = await listEndOffsets(host.admin, changelogs, { signal })
  const topicIds = await readTopicIds(
    host,
    changelogs.map(({ topic }) => topic),
    signal
  )
  const epochEnds = await listEpochEnds(
    consumer,
    changelogs.map(({ topic, partition, leaderEpoch }) => ({ topic, partition, leaderEpoch })),
    { signal }
  )
  signal.throwIfAborted()

  consumer.assign(changelogs)
  const reader = guardReader(host.admin, { consumer, history }, signal)
  for (const changelog of changelogs) {
    const { topic, partition, store, details, isTransactional, position: offset } = changelog
    const startOffset = begins.get(partitionKey(topic, partition)) ?? 0
    const endOffset = ends.get(partitionKey(topic, partition)) ?? 0
    const epochEndOffset = epochEnds.get(partitionKey(topic, partition))
    const local = {
      name: store.name,
      topic,
      details,
      isTransactional,
      isRenamed: changelog.isRenamed,
      mayLackEntries: await mayLackEntries(host, { changelog, startOffset }, { signal }),
      localEntries: changelog.findLocalEntries(),
      isLossAccepted: isLossAccepted(store.name, host.options.acceptStateLoss),
      topicId: { stored: details.topicId, current: topicIds.get(topic) },
      partitions: [{ offset, startOffset, endOffset: Math.min(endOffset, changelog.upTo), epochEndOffset }],
      onOverrun: () => history.onLate(partitionKey(topic, partition), 'retention'),
      clear: () => changelog.clear()
    }
    await verifyState(host, local, signal)
    if (local.mayLackEntries) changelog.onIncomplete(startOffset)
    details.onEndOffsets([endOffset], nowMs)
    if (startOffset > changelog.position) details.leaderEpochs = []
    changelog.advance(Math.max(changelog.position, startOffset))
    changelog.seek(reader)
  }
  consumer.resume(changelogs)
  return { consumer, reader, ends }
}

/** Records in the checkpoints that the stores are up to date, even if their changelogs get no records. */
export async function renewCheckpoints(
  { admin, world }: ChangelogHost,
  changelogs: readonly TaskChangelog[],
  options: CallOptions
): Promise<void> {
  const nowMs = world.clock.now()
  if (changelogs.length === 0) return
  const wanted = changelogs.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const }))
  const ends = await admin.listOffsets(wanted, options)
  for (const { topic, partition, details, isTransactional, position } of changelogs) {
    const endOffset = ends.get(partitionKey(topic, partition))?.offset
    if (endOffset === undefined || !details.isFollowed) continue
    details.onEndOffsets([endOffset - (isTransactional ? 1 : 0)], nowMs)
    details.onPosition([position])
  }
}

/**
 * Asks the leaders for the epochs of the positions that running tasks have written. The producer's epoch may be too
 * low, because it does not learn of a new epoch under the same leader, as after a reassignment.
 */
export async function confirmEpochs(
  { admin }: ChangelogHost,
  changelogs: readonly TaskChangelog[],
  options: CallOptions
): Promise<void> {
  const wanted = changelogs.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' as const }))
  const { values } = await admin.listOffsets(wanted, options).outcomes()
  for (const { topic, partition, details, position } of changelogs) {
    const end = values.get(partitionKey(topic, partition))
    if (end === undefined) continue
    details.isEpochConfirmed = true
    // A shorter log has lost records, which the earlier epoch reveals at the next startup.
    if (end.leaderEpoch !== undefined && position <= end.offset) details.onLeaderEpoch(end.leaderEpoch)
  }
}

/**
 * Polls once, and returns the record count of each changelog that had records. A changelog is paused at its `upTo`
 * offset.
 */
export async function applyRecords(
  { consumer, reader }: ChangelogReading,
  changelogs: readonly TaskChangelog[],
  signal: AbortSignal
): Promise<Map<TaskChangelog, number>> {
  consumer.pause(changelogs.filter(({ position, upTo }) => position >= upTo))
  const records = await reader.poll({ timeoutMs: 100, signal })
  requireResumable(reader, changelogs)
  const taken = changelogs.map((changelog) => records.records(changelog))
  for (const [at, { store }] of changelogs.entries()) await store.load?.(taken[at])
  // The storage of a closed task must not be written.
  signal.throwIfAborted()
  const counts = new Map<TaskChangelog, number>()
  for (const [at, changelog] of changelogs.entries()) {
    const gap = changelog.task.gaps.get(changelog.store.name)
    let count = 0
    for (const { rawKey: key, rawValue: value, timestamp, headers, offset } of taken[at]) {
      if (offset >= changelog.upTo || key === null) continue
      if (gap !== undefined && value !== null) gap.nextKey ??= toLatin1(key)
      const record = { key, value, timestamp, headers }
      // A rewrite of all entries follows a heartbeat.
      if (gap !== undefined && isHeartbeat(record)) changelog.task.gaps.delete(changelog.store.name)
      requireSynchronous(
        changelog.store.restore(changelog.expires ? withOwnTimestamp(record) : record),
        'the methods of a store'
      )
      count++
    }
    const { offset, leaderEpoch } = reader.position(changelog)
    const position = Math.min(offset, changelog.upTo)
    if (position > changelog.position) {
      changelog.details.leaderEpochs = [leaderEpoch]
      changelog.advance(position, count)
    }
    if (count > 0) counts.set(changelog, count)
  }
  await writeRestored(consumer, changelogs, signal)
  return counts
}

function requireResumable({ stale }: GuardedReader, changelogs: readonly TaskChangelog[]): void {
  if (stale.length === 0) return
  for (const { topic, partition, details } of changelogs) {
    const reason = stale.find((each) => each.topic === topic && each.partition === partition)?.reason
    details.staleReason = reason
  }
  const message = `${partitionKey(stale[0].topic, stale[0].partition)} has lost records while its store was being restored`
  throw new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, { message })
}

async function writeRestored(
  consumer: Consumer,
  changelogs: readonly TaskChangelog[],
  signal: AbortSignal
): Promise<void> {
  for (const [task, own] of Map.groupBy(changelogs, (changelog) => changelog.task)) {
    // Other stores may read their entries while they are restored, and so cannot stage them.
    const progress = own
      .filter(({ store }) => store instanceof StoreBase)
      .map((changelog) => {
        const { store, position, upTo } = changelog
        const lag = Number.isFinite(upTo) ? Math.max(0, upTo - position) : consumer.currentLag(changelog)
        return { store: store.name, position, lag }
      })
    signal.throwIfAborted()
    await untilAborted(task.writer.write(readPositions(task), progress), signal)
    signal.throwIfAborted()
    // Publish the positions of the stores that have been merged.
    for (const changelog of own) changelog.advance(changelog.position)
  }
}

export async function restoreStores(
  host: ChangelogHost,
  changelogs: readonly TaskChangelog[],
  signal: AbortSignal
): Promise<void> {
  // Each store may take an attempt to find that its checkpoint is outdated.
  const attemptsMax = ATTEMPTS_MAX + changelogs.filter(({ position }) => position > 0).length
  const history = new RebuildHistory(host.world)
  for (let tries = 1; ; tries++) {
    try {
      return await restoreOnce(host, history, changelogs, signal)
    } catch (error) {
      const isTransient = (error instanceof KafkaError && error.retriable) || needsVerification(error)
      if (signal.aborted || !isTransient || tries === attemptsMax) throw error
    }
  }
}

async function restoreOnce(
  host: ChangelogHost,
  history: RebuildHistory,
  changelogs: readonly TaskChangelog[],
  signal: AbortSignal
): Promise<void> {
  const listener = host.options.stateRestoreListener
  const plain = ({ topic, partition }: TaskChangelog): TopicPartition => ({ topic, partition })
  const consumer = changelogReader(host)
  /** The number of restored records of each unfinished store. */
  const totals = new Map<TaskChangelog, number>()

  try {
    const reading = await seekToStores(host, { consumer, history }, changelogs, signal)
    const { ends } = reading
    for (const changelog of changelogs) {
      changelog.upTo = Math.min(changelog.upTo, ends.get(partitionKey(changelog.topic, changelog.partition)) ?? 0)
      if (changelog.position >= changelog.upTo) continue
      totals.set(changelog, 0)
      reading.reader.expect(changelog, changelog.upTo)
      listener?.onRestoreStart?.(plain(changelog), changelog.store.name, changelog.position, changelog.upTo)
    }

    // A promoted standby may have read everything and still have staged changes.
    await writeRestored(consumer, changelogs, signal)
    while (totals.size > 0) {
      const counts = await applyRecords(reading, changelogs, signal)

      for (const [changelog, before] of totals) {
        const count = counts.get(changelog) ?? 0
        totals.set(changelog, before + count)
        if (count > 0)
          listener?.onBatchRestored?.(plain(changelog), changelog.store.name, changelog.position - 1, count)

        if (changelog.position < changelog.upTo) continue
        listener?.onRestoreEnd?.(plain(changelog), changelog.store.name, before + count)
        totals.delete(changelog)
      }
    }
  } catch (error) {
    if (signal.aborted) {
      for (const [changelog, total] of totals) {
        listener?.onRestoreSuspended?.(plain(changelog), changelog.store.name, total)
      }
    }
    throw error
  } finally {
    await consumer.close()
  }
}
