// Joins a partition's copies from before and after the wanted time, and finds what neither of them has.
//
// The earlier copy has all that was there at its own time. The later one adds what came since, except for the records
// that retention or compaction removed before it was made. It may also be of another history, as after an unclean
// election or a return to a copy of the files.
import { isDeepStrictEqual } from 'node:util'
import { SHARE_STATE_TOPIC } from '@odradek/base'
import { decodeRecords, NO_TIMESTAMP, type RecordBatch } from '@odradek/protocol'
import { COORDINATOR_TOPICS, offsetCount, type SavedLog, type SavedTopic, savedLogs } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { unlessDamaged } from './pieces.ts'
import type { LogToRestore } from './selection.ts'
import { earlierTopic, type Source } from './sources.ts'

export interface LogAtTime extends LogToRestore {
  /** What the log may have had at the time and no backup has, as the end of a sentence about the partition. */
  readonly loss?: string
  /** The whole copy from after the time, where the log is joined from two. */
  readonly later?: SavedLog
  /** Nothing shows that its two pieces are of one history. */
  readonly mayMixHistories?: boolean
  /** The log went on after `endOffset`, and no backup has that part. */
  readonly endsEarly?: boolean
  /** The records below were deleted by the next backup, and perhaps by the time. */
  readonly deletedBelow?: number
}

interface Copies {
  readonly earlier: SavedLog | undefined
  readonly later: SavedLog
  /** The number of the backup that has `earlier`. */
  readonly earlierNumber: number
  readonly asOfMs: number
  readonly isCompacted: boolean
  /** Offsets without a record are no sign of compaction. */
  readonly hasOwnGaps: boolean
}

type SavedRecord = ReturnType<typeof decodeRecords>[number]

export async function findLogsAtTime(job: Job, source: Source): Promise<LogAtTime[]> {
  const { topic, manifest, asOfMs } = source
  const old = earlierTopic(source)
  const earlierLogs = old === undefined ? [] : savedLogs(old)
  const earlierNumber = source.earlier?.number ?? 0
  const isCompacted = hasCompaction(topic) || hasCompaction(old)
  const hasOwnGaps = !isCompacted && (topic.name === SHARE_STATE_TOPIC || mayHaveDelays(topic) || mayHaveDelays(old))

  const logs: LogAtTime[] = []
  for (const later of savedLogs(topic)) {
    if (later.failure !== undefined) {
      const loss = `lacks all from offset ${later.endOffset} on, because backup ${manifest.number} could not read it`
      logs.push({ ...alone(later), certainOffset: later.cutOffset, loss, endsEarly: true })
    } else if (asOfMs === Infinity) {
      logs.push(alone(later))
    } else {
      const earlier = earlierLogs.at(later.partition)
      const log = await joinCopies(job, { earlier, later, earlierNumber, asOfMs, isCompacted, hasOwnGaps })
      const deletedBelow = hasDeletedSince(log.startOffset, later)
        ? Math.min(later.startOffset, log.endOffset)
        : undefined
      logs.push({ ...log, deletedBelow })
    }
  }
  return logs
}

export function hasCompaction(topic: SavedTopic | undefined): boolean {
  return { ...topic?.inherited, ...topic?.configs }['cleanup.policy']?.includes('compact') ?? false
}

function mayHaveDelays(topic: SavedTopic | undefined): boolean {
  return 'odradek.deliver.at.enable' in { ...topic?.inherited, ...topic?.configs }
}

function alone(log: SavedLog): LogToRestore {
  return { ...log, certainOffset: 0, pieces: [log] }
}

async function joinCopies(job: Job, copies: Copies): Promise<LogAtTime> {
  const { earlier, later, earlierNumber, asOfMs, hasOwnGaps } = copies
  if (earlier === undefined) return await takeLater(job, copies)

  const certainOffset = earlier.cutOffset
  const wasCopiedAgain = earlier.series !== later.series
  if (wasCopiedAgain) {
    const divergedMs = await findDivergence(job, { earlier, later })
    if (divergedMs !== undefined && divergedMs <= asOfMs) return await takeLater(job, copies)
    if (divergedMs !== undefined) {
      const loss = 'was truncated between two backups, so its records of that time are not known'
      return { ...alone(earlier), certainOffset, loss, endsEarly: true }
    }
  }

  const added = { ...later, startOffset: Math.max(later.startOffset, earlier.endOffset) }
  const joined = { ...later, startOffset: earlier.startOffset, certainOffset, later, pieces: [earlier, added] }
  if (earlier.endOffset < later.startOffset) return { ...joined, loss: deleted(earlier.endOffset, later) }

  // Version 1 has recorded no proof, so its series has to do.
  const hasProof = later.provenSince === undefined ? !wasCopiedAgain : later.provenSince <= earlierNumber
  const isProven = hasProof || offsetCount(earlier) === 0
  if (isProven && hasOwnGaps && !wasCopiedAgain) return joined

  // Holes are looked for under every policy, because it may have been another one between the backups.
  const isOneHistory = isProven || (wasCopiedAgain && (await sharesLastRecord(job, { earlier, later })))
  const { firstHole, firstLate } = await inspect(job, added, copies)
  const needsEarlier = firstLate !== undefined || hasDeletedSince(earlier.startOffset, later)
  if (firstHole === undefined) {
    if (isOneHistory) return joined
    if (needsEarlier) return { ...joined, loss: UNPROVEN, mayMixHistories: true }
  } else if (needsEarlier) {
    return { ...joined, loss: compacted(firstHole), mayMixHistories: !isOneHistory }
  }

  // Nothing came after the time. The earlier copy would bring back keys that were erased, or are of another history.
  return { ...alone(later), certainOffset }
}

/** Nothing tells whether records were deleted before or after the time. A coordinator deletes only replaced ones. */
function hasDeletedSince(startOffset: number, later: SavedLog): boolean {
  return startOffset < later.startOffset && !COORDINATOR_TOPICS.includes(later.topic)
}

async function takeLater(job: Job, copies: Copies): Promise<LogAtTime> {
  const { earlier, later, hasOwnGaps } = copies
  const knownStart = earlier?.startOffset ?? 0
  if (hasDeletedSince(knownStart, later)) return { ...alone(later), loss: deleted(knownStart, later) }
  if (hasOwnGaps && later.startOffset === 0) return alone(later)

  const { firstHole, firstLate } = await inspect(job, later, copies)
  if (firstLate === undefined) return alone(later)
  if (!hasOwnGaps && firstHole !== undefined) return { ...alone(later), loss: compacted(firstHole) }

  const beginsAfterTime = later.startOffset > 0 && firstLate <= later.startOffset
  return beginsAfterTime ? { ...alone(later), loss: deleted(0, later) } : alone(later)
}

const UNPROVEN = 'may mix two histories, because the records that connect its two backups were compacted or deleted'

const deleted = (offset: number, { startOffset }: SavedLog): string =>
  `lacks the offsets ${offset} to ${startOffset - 1}, which were deleted before a backup had them`

const compacted = (offset: number): string =>
  `lacks records from offset ${offset} on that compaction removed before a backup had them`

/** A restore fills unused offsets with such batches. One that compaction has emptied keeps its timestamp. */
const isFiller = ({ count, maxTimestamp }: RecordBatch): boolean => count === 0 && maxTimestamp === NO_TIMESTAMP

/** The offset of the first record after the time, and the first offset before it that has no record. */
async function inspect({ archive }: Job, log: SavedLog, { asOfMs, isCompacted }: Copies) {
  const found: { firstHole?: number; firstLate?: number } = {}
  let expected = log.startOffset

  const search = async (): Promise<void> => {
    for await (const batches of archive.read(log)) {
      for (const batch of batches) {
        const lacksNothing = batch.count === batch.nextOffset - batch.baseOffset || (!isCompacted && isFiller(batch))
        const isWhole = batch.baseOffset <= expected && lacksNothing
        if (isWhole && batch.maxTimestamp <= asOfMs) {
          expected = batch.nextOffset
          continue
        }

        for (const { offset, timestamp } of decodeRecords(batch)) {
          if (offset > expected) found.firstHole ??= expected
          if (timestamp > asOfMs) {
            found.firstLate = offset
            return
          }
          expected = offset + 1
        }
      }
    }

    if (expected < log.endOffset) {
      // The last records are gone, and may have been after the time.
      found.firstHole ??= expected
      found.firstLate = expected
    }
  }

  await unlessDamaged(search())
  return found
}

/**
 * Compares the copies at the last offset that both should have. Returns a time by which the log had another history,
 * Infinity when no such time is known, and undefined when the later copy continues the earlier one.
 */
async function findDivergence(
  job: Job,
  { earlier, later }: { earlier: SavedLog; later: SavedLog }
): Promise<number | undefined> {
  const own = await unlessDamaged(findLastRecord(job, later, earlier.endOffset))

  if (own !== undefined && own.offset >= earlier.startOffset) {
    const old = await unlessDamaged(findLastRecord(job, { ...earlier, startOffset: own.offset }, own.offset + 1))
    const contents = (record?: SavedRecord) => [record?.offset, record?.timestamp, record?.key, record?.value]
    if (!isDeepStrictEqual(contents(old), contents(own))) return own.timestamp
  }

  if (later.endOffset < earlier.endOffset) return Infinity

  // Compaction may have removed all records that differ. It keeps the bounds of batches, so those are compared too.
  const added = job.archive.read({ ...later, startOffset: Math.max(later.startOffset, earlier.endOffset) })
  const next = (await unlessDamaged(added.next()))?.value?.at(0)
  return next !== undefined && next.baseOffset < earlier.endOffset ? next.maxTimestamp : undefined
}

/** False when the later copy lacks the earlier copy's last record, so that `findDivergence` could not compare it. */
async function sharesLastRecord(
  job: Job,
  { earlier, later }: { earlier: SavedLog; later: SavedLog }
): Promise<boolean> {
  const shared = await unlessDamaged(findLastRecord(job, later, earlier.endOffset))
  if (shared === undefined) return false

  const startOffset = Math.max(earlier.startOffset, shared.offset + 1)
  const last = await unlessDamaged(findLastRecord(job, { ...earlier, startOffset }, earlier.endOffset))
  return last === undefined || last.offset < startOffset
}

async function findLastRecord({ archive }: Job, log: SavedLog, belowOffset: number): Promise<SavedRecord | undefined> {
  let last: SavedRecord | undefined
  for await (const batches of archive.read(log)) {
    const batch = batches.findLast(({ baseOffset, count }) => baseOffset < belowOffset && count > 0)
    if (batch !== undefined) last = decodeRecords(batch).findLast(({ offset }) => offset < belowOffset) ?? last
    if (batches.some(({ nextOffset }) => nextOffset >= belowOffset)) break
  }
  return last
}
