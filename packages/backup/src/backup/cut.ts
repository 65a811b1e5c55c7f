// Determines the offsets of a backup.
//
// No request lists all offsets at one instant. So the backup lists the ends twice: the first list, the cut, decides
// which transactions belong to it. The second follows when those have written all their markers, and is copied.
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { partitionKey } from '@odradek/client/admin'
import type { TransactionLogValue } from '@odradek/protocol'
import { sleep } from '@odradek/world'
import { transactionChanges } from '../coordinator-logs.ts'
import type { Job } from '../job.ts'
import type { PartitionCopy } from './partition-copy.ts'

type Copies = readonly PartitionCopy[]

/** A partition that does not respond for this long is left out. It outlasts the election after a broker's death. */
export const UNAVAILABLE_MS = 15_000
const POLL_MS = 50

export const withoutFailed = (copies: Copies): Copies => copies.filter(({ failure }) => failure === undefined)

/** The offsets of the partitions that respond. The others fail. */
export async function askOffsets(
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
    // Only the latest offset comes with the present epoch.
    if (spec === 'latest') copy.source.noteEpoch(listed.leaderEpoch)
  }
  return offsets
}

/** Asks for one offset of each partition, and stores it in `source.listed`. */
export async function updateListed(job: Job, copies: Copies, which: 'start' | 'cut' | 'end'): Promise<void> {
  const offsets = await askOffsets(job, copies, which === 'start' ? 'earliest' : 'latest')
  for (const [{ source }, offset] of offsets) source.listed[which] = offset
}

/** Lists the start, the cut and the end of each partition, and returns the time of the cut. */
export async function takeCut(job: Job, copies: Copies, { mayReadTransactions = true }): Promise<number> {
  const only = (...topics: string[]) => copies.filter(({ source }) => topics.includes(source.name.topic))
  const without = (...topics: string[]) => copies.filter(({ source }) => !topics.includes(source.name.topic))
  const transactionLogs = only(TRANSACTION_STATE_TOPIC)
  const otherLogs = without(TRANSACTION_STATE_TOPIC)
  const timeMs = Math.floor(job.cluster.world.clock.now())

  // The starts are listed before the ends: delayed records are moved to the end before the start passes them.
  await updateListed(job, copies, 'start')
  // Committed offsets come first, so that no group is ahead of the records.
  await updateListed(job, only(GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC), 'cut')
  await updateListed(job, without(GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC), 'cut')

  await updateListed(job, transactionLogs, 'end')
  await awaitCommits(job, transactionLogs, otherLogs)
  const knowsAllCommits = mayReadTransactions && withoutFailed(transactionLogs).length === transactionLogs.length
  if (!knowsAllCommits) await awaitOpenTransactions(job, otherLogs)

  // The coordinators come last, so that the backup has the decision for each of its markers.
  await updateListed(job, otherLogs, 'end')
  await updateListed(job, transactionLogs, 'end')
  return timeMs
}

/** Waits for the markers of the commits that are decided. Open transactions hold nothing up. */
async function awaitCommits(job: Job, transactionLogs: Copies, otherLogs: Copies): Promise<void> {
  const deadlineMs = job.cluster.world.clock.monotonicMs() + UNAVAILABLE_MS
  for (const log of withoutFailed(transactionLogs)) {
    await log.unlessUnavailable(async () => {
      for (const commit of await followCommits(job, log, deadlineMs)) await failUnmarked(job, commit, otherLogs)
    })
  }
}

/** Follows a coordinator's log until the commits below its listed end are complete. Returns those that are stuck. */
async function followCommits({ cluster: { world } }: Job, { source, continued }: PartitionCopy, deadlineMs: number) {
  const committing = new Map<string, TransactionLogValue>()
  let range = { startOffset: Math.max(source.listed.start, continued?.cutOffset ?? 0), endOffset: source.listed.end }
  for (let isLastPoll = false; ; ) {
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

/** Fails the partitions that still lack the marker of a commit: a restore would leave out their part of it. */
async function failUnmarked({ admin }: Job, commit: TransactionLogValue, copies: Copies): Promise<void> {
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
 * Without the coordinators' logs, a commit in progress looks like any open transaction. So this waits for all that are
 * open now, and treats one that stays open as undecided.
 */
async function awaitOpenTransactions(job: Job, copies: Copies): Promise<void> {
  const { world } = job.cluster
  await updateListed(job, copies, 'end')

  const deadlineMs = world.clock.monotonicMs() + UNAVAILABLE_MS
  for (let open = copies; world.clock.monotonicMs() < deadlineMs; ) {
    const stable = await askOffsets(job, open, 'latest', { isolationLevel: 'read_committed' })
    open = [...stable].filter(([{ source }, offset]) => offset < source.listed.end).map(([copy]) => copy)
    if (open.length === 0) return
    await sleep(world, POLL_MS)
  }
}
