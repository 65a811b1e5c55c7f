// Rolls one partition forward from the backup before the requested time, through the backup after it.
//
// The earlier copy has everything that existed at its own time. The later copy adds what was appended since, except for
// records that retention or compaction removed first. After an unclean election or a rollback of the data directory,
// it may also hold a different history.
import { assert, readTopicDurationMs } from '@odradek/base'
import { COORDINATOR_TOPICS, type Configs, type SavedLog } from '../../archive/manifest.ts'
import type { Finding } from '../../findings/findings.ts'

export interface LogToRestore extends SavedLog {
  /** The scan lowers it for a job that returns to an earlier offset. */
  startOffset: number
  /**
   * An earlier backup proves that the records below this offset existed at the requested time, whatever their
   * timestamps.
   */
  readonly certainOffset: number
  /** The saved ranges that hold its batches, in offset order. The scan replaces them with their intact parts. */
  pieces: readonly SavedLog[]
  readonly findings: readonly Finding[]
  /** The copy in the backup after the requested time, and the first offset that is taken from it. */
  readonly later?: SavedLog
  readonly laterOffset?: number
  /** The offsets before `laterOffset` that are in no backup. */
  readonly unsaved?: Pick<SavedLog, 'startOffset' | 'endOffset'>
  /** The log continued after `endOffset`, and no backup has that part. */
  readonly endsEarly?: boolean
}

export interface Copies {
  readonly earlier: (SavedLog & { readonly backup: number; readonly timeMs: number }) | undefined
  readonly later: SavedLog
  readonly asOfMs: number
  readonly includesDeleted: boolean
  /** The topic belongs to a queue, whose cleanup is routine. jobs.ts recovers the jobs that were not finished. */
  readonly isQueue: boolean
  /**
   * Records up to these timestamps are past retention: at the requested time, at the later backup, and once restored.
   */
  readonly expiredMs: { readonly atTime: number; readonly atBackup: number; readonly onRestore: number }
  readonly retentionBytes: number
}

/** What the saved records show (read/evidence.ts). */
export interface Evidence {
  readonly isOneHistory: boolean
  /** A time by which the log had a different history. Infinity if it diverged at an unknown time. */
  readonly divergedMs?: number
  /** Describes the records that the later copy adds, up to the first record after the requested time. */
  readonly added: {
    firstMs?: number
    bytes: number
    hasLaterRecord: boolean
    /** The first offset that compaction removed, and the timestamp of the record before it. */
    hole?: { offset: number; afterMs: number | undefined }
  }
  /** Describes the records of the earlier copy that had been deleted by the time of the later backup. */
  readonly deleted: {
    newestMs: number
    /** The records below this offset were past retention at the requested time. */
    expiredOffset: number
    /** The size of the log that remained. Measured only if the topic has a size limit. */
    remainingBytes: number
  }
}

/** Infinity if the topic does not delete records by this setting. */
export function retentionLimit(configs: Configs, name: 'retention.ms' | 'retention.bytes'): number {
  return configs['cleanup.policy'].includes('delete') ? readTopicDurationMs(configs[name], Infinity) : Infinity
}

/** Everything that one backup has of a partition. */
export function wholeLog(log: SavedLog): LogToRestore {
  const { topic, partition, endOffset: startOffset, failure } = log
  if (failure === undefined) return { ...log, certainOffset: 0, pieces: [log], findings: [] }

  const reachedMs = failure.lastGoodMs
  const finding = { code: 'RECORDS_MISSING', topic, partition, startOffset, cause: 'unreadable', reachedMs } as const
  return { ...log, certainOffset: log.cutOffset, pieces: [log], findings: [finding], endsEarly: true }
}

/** Which copies a partition is restored from. `base` is the earlier copy, unless it is of a different history. */
type Case =
  | { readonly name: 'earlier copy' | 'both copies'; readonly base: SavedLog }
  | { readonly name: 'later copy'; readonly base: SavedLog | undefined }

export function rollForward(copies: Copies, evidence: Evidence): LogToRestore {
  const log = planCase(chooseCase(copies, evidence), copies, evidence)

  let offset = log.startOffset
  for (const { startOffset, endOffset } of log.pieces.filter((piece) => piece.startOffset < piece.endOffset)) {
    assert(offset <= startOffset, 'the pieces of a log are ordered and do not overlap')
    offset = endOffset
  }
  return log
}

function chooseCase(copies: Copies, evidence: Evidence): Case {
  const { earlier: base, later, asOfMs } = copies
  const { added, deleted, divergedMs } = evidence
  if (base === undefined) return { name: 'later copy', base }
  if (divergedMs !== undefined) {
    return divergedMs > asOfMs ? { name: 'earlier copy', base } : { name: 'later copy', base: undefined }
  }
  if (isOneHistory(copies, evidence) && added.hole === undefined) return { name: 'both copies', base }

  // If in doubt, avoid the earlier copy: it could resurrect erased keys or a different history.
  const mayHaveReplacedValues = added.hasLaterRecord && later.startOffset < base.endOffset
  const hasDeletedRecords = deleted.newestMs > (copies.includesDeleted ? -Infinity : findUselessMs(copies))
  const isNeeded = COORDINATOR_TOPICS.includes(later.topic)
    ? added.hasLaterRecord
    : mayHaveReplacedValues || hasDeletedRecords
  return isNeeded ? { name: 'both copies', base } : { name: 'later copy', base }
}

function planCase(chosen: Case, copies: Copies, evidence: Evidence): LogToRestore {
  const { name, base } = chosen
  const { later } = copies
  const certainOffset = base?.cutOffset ?? 0

  switch (name) {
    case 'earlier copy': {
      const findings = [{ ...describeMissing(copies), startOffset: base.endOffset, cause: 'truncated' } as const]
      return classifyDeletion({ ...wholeLog(base), certainOffset, findings, endsEarly: true }, copies, evidence)
    }
    case 'later copy': {
      const { findings, unsaved } = findUnsaved(chosen, copies, evidence)
      const { topic, partition } = later
      const range = {
        startOffset: base?.startOffset ?? 0,
        endOffset: Math.min(later.startOffset, base?.endOffset ?? 0)
      }
      if (range.startOffset < range.endOffset) {
        findings.push({ code: 'RECORDS_CLEANED_UP', topic, partition, ...range, cause: 'retention' })
      }
      return { ...later, later, certainOffset, findings, unsaved, laterOffset: later.startOffset, pieces: [later] }
    }
    case 'both copies': {
      const { findings, unsaved } = findUnsaved(chosen, copies, evidence)
      const { startOffset } = base
      if (!isOneHistory(copies, evidence)) findings.push({ ...describeMissing(copies), startOffset, cause: 'unproven' })
      const laterOffset = Math.max(later.startOffset, base.endOffset)
      const pieces = [base, { ...later, startOffset: laterOffset }]
      const log = { ...later, later, startOffset, certainOffset, findings, unsaved, laterOffset, pieces }
      return classifyDeletion(log, copies, evidence)
    }
  }
}

/** The records that were deleted or compacted before the later backup could save them. */
function findUnsaved({ name, base }: Case, copies: Copies, { added }: Evidence) {
  const { earlier, later, asOfMs } = copies
  const { topic, partition, startOffset: endOffset } = later
  const startOffset = base?.endOffset ?? earlier?.startOffset ?? 0
  const unsaved = startOffset < endOffset ? { topic, partition, startOffset, endOffset } : undefined

  const findings: Finding[] = []
  if (unsaved !== undefined) {
    const newestMs = Math.min(asOfMs, added.firstMs ?? asOfMs)
    const isExpired = newestMs <= findUselessMs(copies) || added.bytes >= copies.retentionBytes
    const cause = copies.isQueue ? 'queue' : 'retention'
    if (copies.isQueue || isExpired) findings.push({ code: 'RECORDS_CLEANED_UP', ...unsaved, cause })
    else findings.push({ ...describeMissing(copies), ...unsaved, cause: 'deleted' })
  }
  if (added.hole !== undefined && (added.hasLaterRecord || name === 'both copies')) {
    const { offset, afterMs = 0 } = added.hole
    const reachedMs = Math.max(afterMs, earlier?.timeMs ?? 0) || undefined
    findings.push({ ...describeMissing(copies), startOffset: offset, cause: 'compacted', reachedMs })
  }
  return { findings, unsaved }
}

/** Queue cleanup routinely deletes the records that would prove it. */
function isOneHistory({ isQueue, later }: Copies, evidence: Evidence): boolean {
  return evidence.isOneHistory || (isQueue && later.startOffset > 0)
}

/** Records up to this timestamp had expired, or the restored topic would delete them immediately. */
function findUselessMs({ expiredMs }: Copies): number {
  return Math.max(expiredMs.atTime, expiredMs.onRestore)
}

function describeMissing({ earlier, later: { topic, partition } }: Copies) {
  return { code: 'RECORDS_MISSING', topic, partition, reachedMs: earlier?.timeMs, backup: earlier?.backup } as const
}

/**
 * Kafka does not record when it deletes records. Retention and queue cleanup are routine. Any other deletion may be a
 * deliberate erasure before the requested time, or the mistake that the restore should undo. Only the user knows which.
 */
function classifyDeletion(log: LogToRestore, copies: Copies, { deleted }: Evidence): LogToRestore {
  const { topic, partition, startOffset, pieces } = log
  const range = { topic, partition, startOffset, endOffset: Math.min(copies.later.startOffset, pieces[0].endOffset) }
  if (range.endOffset <= startOffset || copies.isQueue || COORDINATOR_TOPICS.includes(topic)) return log

  if (deleted.newestMs > copies.expiredMs.atBackup && deleted.remainingBytes < copies.retentionBytes) {
    const code = copies.includesDeleted ? 'RECORDS_UNDELETED' : 'RECORDS_ERASED'
    return { ...log, findings: [...log.findings, { code, ...range }] }
  }

  const endOffset = Math.min(deleted.expiredOffset, range.endOffset)
  if (copies.includesDeleted || endOffset <= startOffset) return log
  return {
    ...log,
    startOffset: endOffset,
    pieces: pieces.with(0, { ...pieces[0], startOffset: endOffset }),
    findings: [...log.findings, { code: 'RECORDS_CLEANED_UP', ...range, endOffset, cause: 'retention' }]
  }
}
