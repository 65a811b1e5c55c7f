// Determines whether the first segments of a log were lost or deleted on purpose. A log that mistook a loss for a
// deletion would advance its start offset, and as the leader would make the other replicas delete those records too.

/** The evidence available at startup about the offset at which a log should begin. */
export interface StartOffsetEvidence {
  readonly firstSegmentOffset: number
  readonly hasRecords: boolean
  /** True if a producer snapshot exists at `firstSegmentOffset`. */
  readonly hasFirstSnapshot: boolean
  /** The lowest base offset of index files without a segment; Infinity without such files. */
  readonly orphanOffset: number

  /** `missing`: there is no leader-epoch-checkpoint. `empty`: it is damaged, or has no entry. */
  readonly epochFile: 'intact' | 'empty' | 'missing'
  /** The first offset of the leader epochs; Infinity without any. */
  readonly epochsOffset: number

  /** The offsets in the directory's checkpoints, and in the backup copy of the log start offset checkpoint. */
  readonly logStartOffset: number
  readonly copiedStartOffset: number
  readonly recoveryPoint: number

  readonly wasCleanlyShutDown: boolean
  /** Apache Kafka or an earlier release has written the checkpoints. */
  readonly isInherited: boolean
  readonly isTiered: boolean
}

/** Returns the first lost offset, or undefined if there is no evidence of a loss. */
export function findLostStart(evidence: StartOffsetEvidence): number | undefined {
  const { firstSegmentOffset, logStartOffset, epochsOffset, orphanOffset } = evidence
  let expectedOffset: number

  if (evidence.isTiered) {
    // The local log may begin anywhere if it has a producer snapshot. Otherwise, orphaned indexes reveal a lost
    // segment.
    if (evidence.hasFirstSnapshot) return undefined
    expectedOffset = Math.max(epochsOffset, orphanOffset)
  } else if (evidence.epochFile === 'intact' && epochsOffset <= firstSegmentOffset) {
    // The leader epochs begin at the true start offset, unless this or an earlier startup rebuilt them from batches.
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
