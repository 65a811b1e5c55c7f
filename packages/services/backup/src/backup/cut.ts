// Determines the offsets of a backup.
//
// No request lists all offsets atomically, so the backup lists the end offsets twice. The first listing, called the
// cut, decides which transactions belong to the backup. The second listing follows once those transactions have written
// all their markers, and determines how far each log is copied.
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { partitionKey } from '@odradek/client/internal'
import type { TransactionLogValue } from '@odradek/protocol'
import { sleep } from '@odradek/world'
import { transactionChanges } from '../coordinator-logs.ts'
import type { Job } from '../job.ts'
import type { PartitionCopy } from './partition-copy.ts'

type Copies = readonly PartitionCopy[]

/** A partition that is unavailable for this long is omitted. This exceeds the time to fail over from a dead broker. */
export const UNAVAILABLE_MS = 15_000
const POLL_MS = 50

export const withoutFailed = (copies: Copies): Copies => copies.filter(({ failure }) => failure === undefined)

/** Returns the offsets of the partitions that respond, and marks the other partitions as failed. */
export async function listOffsetsOrFail(
  { admin }: Job,
  copies: Copies,
  spec: 'earliest' | 'latest',
  options: { timeoutMs?: number; isolationLevel?: 'read_committed' } = {}
): Promise<Map<PartitionCopy, number>> {
  const asked = withoutFailed(copies)
  const queries = asked.map(({ source: { name } }) => ({ topic: name.topic, partition: name.partition, spec }))
  const { values, errors } = await admin.listOffsets(queries, { timeoutMs: UNAVAILABLE_MS, ...options }).outcomes()

  const offsets = new Map<PartitionCopy, number>()
  for (const copy of asked) {
    const listed = values.get(copy.source.key)
    if (listed === undefined) {
      copy.failure = errors.get(copy.source.key)?.message ?? 'Its offsets were not listed'
      continue
    }

    offsets.set(copy, listed.offset)
    // Only the latest offset is returned with the current leader epoch.
    if (spec === 'latest') copy.source.noteEpoch(listed.leaderEpoch)
  }
  return offsets
}

/** Lists one offset for each partition, and stores it in `source.listed`. */
export async function updateListed(job: Job, copies: Copies, which: 'start' | 'cut' | 'end'): Promise<void> {
  const offsets = await listOffsetsOrFail(job, copies, which === 'start' ? 'earliest' : 'latest')
  for (const [{ source }, offset] of offsets) source.listed[which] = offset
}

/** Lists the start, cut and end offsets of each partition, and returns the time of the cut. */
export async function takeCut(job: Job, copies: Copies, { mayReadTransactions = true }): Promise<number> {
  const only = (...topics: string[]) => copies.filter(({ source }) => topics.includes(source.name.topic))
  const without = (...topics: string[]) => copies.filter(({ source }) => !topics.includes(source.name.topic))
  const transactionLogs = only(TRANSACTION_STATE_TOPIC)
  const otherLogs = without(TRANSACTION_STATE_TOPIC)
  const timeMs = Math.floor(job.cluster.world.clock.now())

  // List start offsets before end offsets: the broker moves delayed records to the log end before it deletes them.
  await updateListed(job, copies, 'start')
  // Committed offsets come first, so that no group is ahead of the records.
  await updateListed(job, only(GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC), 'cut')
  await updateListed(job, without(GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC), 'cut')

  await updateListed(job, transactionLogs, 'end')
  await awaitCommits(job, transactionLogs, otherLogs)
  const knowsAllCommits = mayReadTransactions && withoutFailed(transactionLogs).length === transactionLogs.length
  if (!knowsAllCommits) await awaitOpenTransactions(job, otherLogs)

  // List the transaction logs last, so that the backup contains the decision for each marker that it contains.
  await updateListed(job, otherLogs, 'end')
  await updateListed(job, transactionLogs, 'end')
  return timeMs
}

/** Waits for the markers of transactions that have decided to commit. Does not wait for open transactions. */
async function awaitCommits(job: Job, transactionLogs: Copies, otherLogs: Copies): Promise<void> {
  const deadlineMs = job.cluster.world.clock.monotonicMs() + UNAVAILABLE_MS
  for (const log of withoutFailed(transactionLogs)) {
    await log.unlessUnavailable(async () => {
      for (const commit of await followCommits(job, log, deadlineMs))
        await failPartitionsWithoutMarker(job, commit, otherLogs)
    })
  }
}

/** Follows a coordinator's log until the commits below its listed end offset complete. Returns the stuck commits. */
async function followCommits({ cluster: { world } }: Job, { source, continued }: PartitionCopy, deadlineMs: number) {
  const committing = new Map<string, TransactionLogValue>()
  let range = { startOffset: Math.max(source.listed.start, continued?.cutOffset ?? 0), endOffset: source.listed.end }
  for (let isLastPoll = false; ;) {
    for await (const { batches } of source.read(range)) {
      for (const { key, offset, commit } of transactionChanges(batches)) {
        if (commit === undefined) committing.delete(key)
        else if (offset < source.listed.end) committing.set(key, commit)
      }
    }
    if (committing.size === 0 || isLastPoll) return [...committing.values()]

    await sleep(world, POLL_MS)
    isLastPoll = world.clock.monotonicMs() > deadlineMs
    range = { startOffset: range.endOffset, endOffset: await source.listOffset('latest') }
  }
}

/** Fails the partitions that still have no marker for a commit, because a restore would omit their part of it. */
async function failPartitionsWithoutMarker({ admin }: Job, commit: TransactionLogValue, copies: Copies): Promise<void> {
  const keys = commit.transactionPartitions?.flatMap((at) => at.partitionIds.map((id) => partitionKey(at.topic, id)))
  const written = withoutFailed(copies).filter(({ source }) => keys?.includes(source.key))
  const partitions = written.map(({ source }) => source.name)
  const { values } = await admin.describeProducers(partitions, { timeoutMs: UNAVAILABLE_MS }).outcomes()

  for (const copy of written) {
    const producers = values.get(copy.source.key)
    const producer = producers?.find(({ producerId }) => producerId === commit.producerId)
    if (producers === undefined || producer?.currentTransactionStartOffset !== undefined)
      copy.failure = 'A committed transaction has not written its marker to this partition'
  }
}

/**
 * Without the coordinators' logs, a commit in progress looks like any open transaction. This function therefore waits
 * for all currently open transactions, and treats a transaction that stays open as undecided.
 */
async function awaitOpenTransactions(job: Job, copies: Copies): Promise<void> {
  const { world } = job.cluster
  await updateListed(job, copies, 'end')

  const deadlineMs = world.clock.monotonicMs() + UNAVAILABLE_MS
  for (let open = copies; world.clock.monotonicMs() < deadlineMs;) {
    const stable = await listOffsetsOrFail(job, open, 'latest', { isolationLevel: 'read_committed' })
    open = [...stable].filter(([{ source }, offset]) => offset < source.listed.end).map(([copy]) => copy)
    if (open.length === 0) return
    await sleep(world, POLL_MS)
  }
}
