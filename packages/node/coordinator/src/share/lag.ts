// Computes the lag of a share group in one partition.

/**
 * The partition leader's count of records that are due and unfinished. 'uncounted' means that the topic has no delayed
 * delivery, or that its leader does not support counting. 'unavailable' means that the leader cannot count at the
 * moment.
 */
export type CountedLag = number | 'uncounted' | 'unavailable'
export type CountLag = (key: { groupId: string; topic: string; partition: number }) => Promise<CountedLag>

interface LagEvidence {
  readonly counted: CountedLag
  readonly startOffset: number
  readonly deliveryCompleteCount: number
  readonly endOffset: number
}

const UNKNOWN_LAG = -1

export function decideLag({ counted, startOffset, deliveryCompleteCount, endOffset }: LagEvidence): number {
  if (typeof counted === 'number') return counted
  // The offsets of delayed records would look like a sudden backlog to an autoscaler.
  if (counted === 'unavailable' || startOffset < 0 || deliveryCompleteCount < 0) return UNKNOWN_LAG
  return endOffset - startOffset - deliveryCompleteCount
}
