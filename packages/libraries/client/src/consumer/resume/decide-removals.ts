// Decides whether a reader of a compacted topic has missed a tombstone. It is pure, and needs only the spans of a plain
// consumer (`watchRemovals`), so it serves state in memory, on disk and in other systems.
// docs/internals/topic-readers.md has the model. `judgeCopy` applies the same rule to replicas.
import type { RemovalReport } from '@odradek/protocol'

/** Consecutive offsets that a consumer has taken from one fetch response. */
export interface FetchedSpan {
  readonly offset: number
  /** The position at which the log first lacked an offset. Markers and aborted records are not gaps. */
  gapOffset: number | undefined
  /** Undefined for Apache Kafka, brokers before 0.12, tiered storage, and logs that were never compacted. */
  readonly removals: RemovalReport | undefined
}

/** The removals that cannot affect a state, because it has never read the values that those tombstones deleted. */
export interface Coverage {
  /** Those of a log whose report has this id. */
  readonly id: number
  /** Those below this offset, up to which every log that the state was read from had been cleaned. */
  readonly cleanedOffset: number
}

/** The coverage of an empty state. */
export const FULL_COVERAGE: Coverage = { id: -1, cleanedOffset: Number.POSITIVE_INFINITY }
/** The coverage of a state that needs every tombstone after its position. */
export const NO_COVERAGE: Coverage = { id: -1, cleanedOffset: 0 }

export interface RemovalEvidence {
  /** Undefined if it is unknown, as after records without a report. */
  readonly coverage: Coverage | undefined
  readonly spans: readonly FetchedSpan[]
  /** The time since the state was last known to be up to date. It counts only where a report cannot decide. */
  readonly ageMs: number | undefined
  /** The topic's `delete.retention.ms`; Infinity if it is not compacted. */
  readonly tombstoneRetentionMs: number
  /** Progress resets the age, which is therefore judged even before a gap. */
  readonly isLoading?: boolean
}

export interface RemovalDecision {
  /** `missed` rests on a broker's report, and `too-old` on the age. */
  readonly verdict: 'complete' | 'missed' | 'too-old'
  /** The coverage once the state has the records of the spans. */
  readonly coverage: Coverage | undefined
}

export function decideRemovals(evidence: RemovalEvidence): RemovalDecision {
  const { ageMs, tombstoneRetentionMs, isLoading } = evidence
  let { coverage } = evidence
  const isOld = coverage !== FULL_COVERAGE && ageMs !== undefined && ageMs >= tombstoneRetentionMs
  let verdict: RemovalDecision['verdict'] = 'complete'

  for (const span of evidence.spans) {
    const { offset, gapOffset, removals } = span
    const removedEndOffset = removals?.endOffset ?? Number.POSITIVE_INFINITY
    if (removals === undefined || coverage === undefined) {
      const suspectOffset = isLoading ? offset : (gapOffset ?? Number.POSITIVE_INFINITY)
      if (isOld && suspectOffset < removedEndOffset && verdict === 'complete') verdict = 'too-old'
      coverage = removedEndOffset <= offset ? NO_COVERAGE : undefined
      continue
    }

    const isCovered = removals.id === coverage.id || removedEndOffset <= coverage.cleanedOffset
    // A broker may overestimate the offset, so a removal counts only together with a gap.
    if (!isCovered && gapOffset !== undefined && gapOffset < removedEndOffset) verdict = 'missed'
    coverage = {
      id: isCovered ? removals.id : NO_COVERAGE.id,
      cleanedOffset: Math.min(coverage.cleanedOffset, removals.cleanedOffset)
    }
  }
  return { verdict, coverage }
}
