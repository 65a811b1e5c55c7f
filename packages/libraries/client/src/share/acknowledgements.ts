// Acknowledgements in the format of requests: ordered ranges of offsets with one type.
import { AcknowledgeType } from '@odradek/protocol'

/**
 * `accept` marks a record as processed, `release` makes it available to any member again, `reject` prevents any further
 * delivery, and `renew` extends its lock.
 */
export type Acknowledgement = 'accept' | 'release' | 'reject' | 'renew'

/** The type for an acquired offset without a record, because it was compacted away or is a transaction marker. */
const GAP = 0
const CODES = {
  accept: AcknowledgeType.ACCEPT,
  release: AcknowledgeType.RELEASE,
  reject: AcknowledgeType.REJECT,
  renew: AcknowledgeType.RENEW
}

export interface AcknowledgementRun {
  readonly firstOffset: number
  readonly lastOffset: number
  readonly type: number
  /** Acquired, but never delivered. */
  readonly isUnseen: boolean
}

export function acknowledgementRun(
  firstOffset: number,
  lastOffset: number,
  type: Acknowledgement | 'gap',
  isUnseen = false
): AcknowledgementRun {
  const code = type === 'gap' ? GAP : (CODES[type] ?? CODES[type.toLowerCase() as Acknowledgement])
  return { firstOffset, lastOffset, type: code, isUnseen }
}

export function isRenewal({ type }: AcknowledgementRun): boolean {
  return type === AcknowledgeType.RENEW
}

/** Merges ranges without overlap to as few as possible. */
export function mergeRuns(runs: readonly AcknowledgementRun[]): AcknowledgementRun[] {
  const merged: (Omit<AcknowledgementRun, 'lastOffset'> & { lastOffset: number })[] = []
  for (const run of runs.toSorted((a, b) => a.firstOffset - b.firstOffset)) {
    const last = merged.at(-1)
    const isAlike = last?.type === run.type && last.isUnseen === run.isUnseen
    const continues = isAlike && last.lastOffset + 1 === run.firstOffset
    if (last !== undefined && continues) last.lastOffset = run.lastOffset
    else merged.push({ ...run })
  }
  return merged
}
