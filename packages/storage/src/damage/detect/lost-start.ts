// Decides whether the first segments of a log were lost, or deleted on purpose. A log that took a loss for a deletion
// would start later, and as a leader make the other replicas delete those records too.

/** What the start knows about the offset at which a log should begin. */
export interface StartOffsetEvidence {
  readonly firstSegmentOffset: number
  readonly hasRecords: boolean
  /** The producers at `firstSegmentOffset` have a snapshot. */
  readonly hasFirstSnapshot: boolean
  /** The lowest base offset of index files without a segment; Infinity without such files. */
  readonly orphanOffset: number

  /** `missing`: there is no leader-epoch-checkpoint. `empty`: it is damaged, or has no entry. */
  readonly epochFile: 'intact' | 'empty' | 'missing'
  /** The first offset of the leader epochs; Infinity without any. */
  readonly epochsOffset: number

  /** The offsets in the directory's checkpoints, and in the copy of that of the start offsets. */
  readonly logStartOffset: number
  readonly copiedStartOffset: number
  readonly recoveryPoint: number

  readonly wasCleanlyShutDown: boolean
  /** Apache Kafka or an earlier release has written the checkpoints. */
  readonly isInherited: boolean
  readonly isTiered: boolean
}

/** The offset from which records are lost; undefined when the log begins where it should, as far as anything shows. */
export function findLostStart(evidence: StartOffsetEvidence): number | undefined {
  const { firstSegmentOffset, logStartOffset, epochsOffset, orphanOffset } = evidence
  let expectedOffset: number

  if (evidence.isTiered) {
    // The local part may begin anywhere if it has its producers. Otherwise the indexes of a lost segment show the loss.
    if (evidence.hasFirstSnapshot) return undefined
    expectedOffset = Math.max(epochsOffset, orphanOffset)
  } else if (evidence.epochFile === 'intact' && epochsOffset <= firstSegmentOffset) {
    // The leader epochs begin at the true start, unless they were read from the batches at this or an earlier start.
    expectedOffset = epochsOffset
  } else {
    expectedOffset = isCheckpointExact(evidence) ? evidence.copiedStartOffset : orphanOffset
  }

  const startOffset = Math.max(logStartOffset, expectedOffset)
  return startOffset < firstSegmentOffset ? startOffset : undefined
}

/** True when no deletion can have passed the start offset in the checkpoints. */
function isCheckpointExact(evidence: StartOffsetEvidence): boolean {
  const { recoveryPoint, firstSegmentOffset } = evidence

  // Apache Kafka does not checkpoint every start offset, and without a recovery point the checkpoints may be gone. A
  // healthy log without records has no leader epochs either.
  if (evidence.isInherited || recoveryPoint === 0 || !evidence.hasRecords) return false
  if (evidence.wasCleanlyShutDown) return true

  // A power loss can empty the leader epochs of a log whose retention has just run. It never removes a file that a
  // flush has synced, so another program has removed files of this log.
  return evidence.epochFile === 'missing' && recoveryPoint > firstSegmentOffset
}
