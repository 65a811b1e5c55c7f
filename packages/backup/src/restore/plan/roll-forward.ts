// Rolls one partition forward from the backup before the requested time, through the backup after it.
//
// The earlier copy has everything that existed at its own time. The later copy adds what was appended since, except for
// records that retention or compaction removed first. After an unclean election or a rollback of the data directory,
// it may also hold a different history.
import { COORDINATOR_TOPICS, type Configs, type SavedLog } from '../../archive/manifest.ts'
import type { Finding } from '../../findings/findings.ts'

export interface LogToRestore extends SavedLog {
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
  /** Some offsets before `laterOffset` are in no backup. */
  readonly hasUnsavedRange?: boolean
  /** The log continued after `endOffset`, and no backup has that part. */
  readonly endsEarly?: boolean
}

export interface Copies {
  readonly earlier: (SavedLog & { readonly backup: number; readonly timeMs: number }) | undefined
  readonly later: SavedLog
  readonly asOfMs: number
  readonly includesDeleted: boolean
  /** The topic belongs to a queue, which deletes its finished jobs. */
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
  return configs['cleanup.policy'].includes('delete') && Number(configs[name]) >= 0 ? Number(configs[name]) : Infinity
}

/** Everything that one backup has of a partition. */
export function wholeLog(log: SavedLog): LogToRestore {
  const { topic, partition, endOffset: startOffset, failure } = log
  if (failure === undefined) return { ...log, certainOffset: 0, pieces: [log], findings: [] }

  const reachedMs = failure.lastGoodMs
  const finding = { code: 'RECORDS_MISSING', topic, partition, startOffset, cause: 'unreadable', reachedMs } as const
  return { ...log, certainOffset: log.cutOffset, pieces: [log], findings: [finding], endsEarly: true }
}

export function rollForward(copies: Copies, evidence: Evidence): LogToRestore {
  const { earlier, later, asOfMs, expiredMs } = copies
  const { added, deleted, divergedMs } = evidence
  const at = { topic: later.topic, partition: later.partition }
  const missing = { code: 'RECORDS_MISSING', ...at, reachedMs: earlier?.timeMs, backup: earlier?.backup } as const

  if (earlier !== undefined && divergedMs !== undefined && divergedMs > asOfMs) {
    const findings = [{ ...missing, startOffset: earlier.endOffset, cause: 'truncated' } as const]
    const log = { ...wholeLog(earlier), certainOffset: earlier.cutOffset, findings, endsEarly: true }
    return classifyDeletion(log, copies, evidence)
  }

  // If in doubt, avoid the earlier copy: it could resurrect erased keys or a different history.
  const base = divergedMs === undefined ? earlier : undefined
  const isCleanedQueue = copies.isQueue && later.startOffset > 0
  const isOneHistory = evidence.isOneHistory || isCleanedQueue
  const uselessMs = Math.max(expiredMs.atTime, expiredMs.onRestore)
  const isBaseNeeded = COORDINATOR_TOPICS.includes(later.topic)
    ? added.hasLaterRecord
    : (added.hasLaterRecord && later.startOffset < (base?.endOffset ?? 0)) ||
      deleted.newestMs > (copies.includesDeleted ? -Infinity : uselessMs)
  const usesBase = base !== undefined && (isBaseNeeded || (isOneHistory && added.hole === undefined))

  const findings: Finding[] = []
  const unsaved = { ...at, startOffset: base?.endOffset ?? earlier?.startOffset ?? 0, endOffset: later.startOffset }
  const hasUnsavedRange = unsaved.startOffset < unsaved.endOffset
  if (hasUnsavedRange) {
    // Records that the restored topic would delete immediately do not count as missing.
    const isExpired = Math.min(asOfMs, added.firstMs ?? asOfMs) <= uselessMs || added.bytes >= copies.retentionBytes
    const cause = isCleanedQueue ? 'queue' : 'retention'
    if (isCleanedQueue || isExpired) findings.push({ code: 'RECORDS_CLEANED_UP', ...unsaved, cause })
    else findings.push({ ...missing, ...unsaved, cause: 'deleted' })
  }
  if (added.hole !== undefined && (added.hasLaterRecord || usesBase)) {
    const { offset: startOffset, afterMs = 0 } = added.hole
    const reachedMs = Math.max(afterMs, earlier?.timeMs ?? 0) || undefined
    findings.push({ ...missing, startOffset, cause: 'compacted', reachedMs })
  }

  const log = { ...later, later, certainOffset: base?.cutOffset ?? 0, findings, hasUnsavedRange }
  if (!usesBase) {
    const range = {
      ...at,
      startOffset: base?.startOffset ?? 0,
      endOffset: Math.min(later.startOffset, base?.endOffset ?? 0)
    }
    if (range.startOffset < range.endOffset) findings.push({ code: 'RECORDS_CLEANED_UP', ...range, cause: 'retention' })
    return { ...log, laterOffset: later.startOffset, pieces: [later] }
  }

  if (!isOneHistory) findings.push({ ...missing, startOffset: base.startOffset, cause: 'unproven' })
  const laterOffset = Math.max(later.startOffset, base.endOffset)
  const pieces = [base, { ...later, startOffset: laterOffset }]
  return classifyDeletion({ ...log, startOffset: base.startOffset, laterOffset, pieces }, copies, evidence)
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
