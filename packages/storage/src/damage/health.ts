// The health of a log: a pure decision from what is known about its damage, and what each state permits.
// `LogDamage` holds that knowledge. docs/internals/repair.md defines the words.

export type Health =
  /** No damage is known. */
  | 'intact'
  /** A segment waits for an inspection, or for new files. No record is known to be missing. */
  | 'suspect'
  /** Records are missing, and another copy may have them. */
  | 'damaged'
  /** Records are missing, and no in-sync replica has them. */
  | 'noCopy'
  /** The producers and aborted transactions were built without some batches, and may be wrong until a replay. */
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
  /** The producers were built without some batches. */
  readonly hasSkips: boolean
  /** A damaged range reaches beyond the offsets that the start knew to be synced and committed. */
  readonly isTailDamaged: boolean
  /** Every in-sync replica has looked for the missing records, in vain. */
  readonly hasNoCopy: boolean
}

/** The gravest finding decides. */
export function decideHealth(evidence: HealthEvidence): Health {
  const { hasWaitingSegments, lacksRecords, hasSkips, isTailDamaged, hasNoCopy } = evidence
  if (isTailDamaged) return 'torn'
  if (hasSkips) return hasNoCopy ? 'skippedNoCopy' : 'skipped'
  if (lacksRecords) return hasNoCopy ? 'noCopy' : 'damaged'
  return hasWaitingSegments ? 'suspect' : 'intact'
}

/** Reads of records are no action here: in every state they fail within a damaged range, and work around it. */
export type Action =
  /** Take records of producers and coordinators. */
  | 'append'
  /** Take records of the leader. */
  | 'replicate'
  /** Name its aborted transactions to a `read_committed` consumer. */
  | 'readCommitted'
  /** Lead, fetch, and report its end for an election. */
  | 'lead'
  /** Be compacted. */
  | 'clean'
  /** Copy its newest sealed segments to tiered storage. No state copies a damaged segment. */
  | 'copy'

/** When the replica leaves the ISR for its repair. Old damage is no reason to make the partition refuse new records. */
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

/** What every log without skips may do. This spares appends and fetches a walk over all segments. */
export const PERMITTED_WITHOUT_SKIPS: ReadonlySet<Action> = STATES_WITHOUT_SKIPS.map(
  (health) => new Set(HEALTH_RULES[health].permits)
).reduce((common, permitted) => common.intersection(permitted))
