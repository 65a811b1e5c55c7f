// The health of a log: a pure function of its known damage, and the actions that each state permits. `LogDamage` holds
// the inputs. docs/internals/repair.md defines the terms.

export type Health =
  /** No damage is known. */
  | 'intact'
  /** A segment waits for an inspection, or for new files. No record is known to be missing. */
  | 'suspect'
  /** Records are missing, and another copy may have them. */
  | 'damaged'
  /** Records are missing, and no in-sync replica has them. */
  | 'noCopy'
  /** The producer state and transaction indexes were built without some batches, and are unreliable until a replay. */
  | 'skipped'
  /** As `skipped`, and no in-sync replica has those batches. */
  | 'skippedNoCopy'
  /** As `skipped`, and a crash may have torn those batches, so the end of the log is unknown. */
  | 'torn'

export interface HealthEvidence {
  /** A segment is suspect, or its files must be written again. */
  readonly hasWaitingSegments: boolean
  /** A damaged range has offsets above the log start offset. */
  readonly lacksRecords: boolean
  /** The producer state was built without some batches. */
  readonly hasSkips: boolean
  /** A damaged range extends beyond the offsets that were known at startup to be synced and committed. */
  readonly isTailDamaged: boolean
  /** Every in-sync replica was checked for the missing records, and none has them. */
  readonly hasNoCopy: boolean
}

/** The most severe finding determines the state. */
export function decideHealth(evidence: HealthEvidence): Health {
  const { hasWaitingSegments, lacksRecords, hasSkips, isTailDamaged, hasNoCopy } = evidence
  if (isTailDamaged) return 'torn'
  if (hasSkips) return hasNoCopy ? 'skippedNoCopy' : 'skipped'
  if (lacksRecords) return hasNoCopy ? 'noCopy' : 'damaged'
  return hasWaitingSegments ? 'suspect' : 'intact'
}

/** Ordinary reads are not listed: in every state, they fail inside a damaged range and succeed outside it. */
export type Action =
  /** Accept records from producers and coordinators. */
  | 'append'
  /** Accept records from the leader. */
  | 'replicate'
  /** Report aborted transactions to a `read_committed` consumer. */
  | 'readCommitted'
  /** Lead, fetch, and report the log end offset for an election. */
  | 'lead'
  /** Be compacted. */
  | 'clean'
  /** Copy its newest sealed segments to tiered storage. No state copies a damaged segment. */
  | 'copy'

/** When the replica leaves the ISR for a repair. Old damage should not make the partition reject new records. */
export type StepsAside = 'never' | 'ifOthersSuffice' | 'always'

interface Rules {
  readonly permits: readonly Action[]
  readonly stepsAside: StepsAside
}

export const HEALTH_RULES: Readonly<Record<Health, Rules>> = {
  intact: { permits: ['append', 'replicate', 'readCommitted', 'lead', 'copy', 'clean'], stepsAside: 'never' },
  suspect: { permits: ['append', 'replicate', 'readCommitted', 'lead', 'copy'], stepsAside: 'never' },
  damaged: { permits: ['append', 'replicate', 'readCommitted', 'lead', 'copy'], stepsAside: 'ifOthersSuffice' },
  noCopy: { permits: ['append', 'replicate', 'readCommitted', 'lead', 'copy'], stepsAside: 'never' },
  skipped: { permits: ['lead'], stepsAside: 'always' },
  // It replicates, because the copy that it needs may stay above the high watermark until it is in sync again.
  skippedNoCopy: { permits: ['replicate', 'lead'], stepsAside: 'never' },
  torn: { permits: [], stepsAside: 'always' }
}

const STATES_WITHOUT_SKIPS: readonly Health[] = ['intact', 'suspect', 'damaged', 'noCopy']

/** The actions that every log without skipped batches may perform. Saves appends and fetches a scan of all segments. */
export const PERMITTED_WITHOUT_SKIPS: ReadonlySet<Action> = STATES_WITHOUT_SKIPS.map(
  (health) => new Set(HEALTH_RULES[health].permits)
).reduce((common, permitted) => common.intersection(permitted))
