// The only rule for readers that keep a topic's contents: a reader may resume at its position only if its state and
// the rest of the log together still give every key's last value. See docs/internals/topic-readers.md.

/** What is known about one partition. An unknown fact causes no rebuild. */
export interface ResumeEvidence {
  /** The next offset that the reader needs. */
  readonly offset: number
  /** The consumer had to leave the position: the topic was recreated or truncated, or its start has passed it. */
  readonly isReset?: boolean
  readonly startOffset?: number
  readonly endOffset?: number
  /** Where the leader epoch of the reader's position ends in the log; -1 if the log has not reached that epoch. */
  readonly epochEndOffset?: number | undefined
  /** The log has no record of the leader epoch in which the reader's last record was written. */
  readonly isEpochAbsent?: boolean
  /** The offset may be that of a transaction marker which the reader does not need. */
  readonly isTransactional?: boolean | undefined
  /** `decideRemovals` has found that the reader may lack a tombstone. */
  readonly hasMissedRemovals?: boolean | undefined
}

export type StaleReason = 'reset' | 'truncated' | 'out-of-range' | 'too-old'

/** Each completes the sentence "The state is rebuilt, because …". */
export const STALE_EXPLANATIONS: Readonly<Record<StaleReason, string>> = {
  reset: 'the topic was truncated or recreated',
  truncated: 'the topic has lost records that it had read',
  'out-of-range': 'its checkpoint is outside the offsets to restore',
  'too-old': 'compaction may have removed deletions that it had not read'
}

export function decideResume(evidence: ResumeEvidence): 'resume' | StaleReason {
  const { offset, startOffset = 0, endOffset = offset, epochEndOffset = offset } = evidence
  // A reader that has read nothing has no entry that could be outdated.
  if (offset === 0) return 'resume'
  if (evidence.isReset) return 'reset'
  if (offset > endOffset || offset > epochEndOffset || evidence.isEpochAbsent) return 'truncated'

  const markerCount = evidence.isTransactional ? 1 : 0
  if (offset + markerCount < startOffset) return 'out-of-range'
  return evidence.hasMissedRemovals ? 'too-old' : 'resume'
}
