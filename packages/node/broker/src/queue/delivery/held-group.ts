import type { EarlierRun } from '@odradek/protocol'

/** Records for the same delivery time, in one control record. */
export interface HeldGroup {
  /** The offset of the control record. */
  readonly offset: number
  readonly dueMs: number
  /** The offset of the client's batch that contained the records. They are stable only when that batch is. */
  readonly originOffset: number
  /** The producer of an open transaction; -1 for records without one. */
  readonly producerId: number
  /** Set for a job with an id, a schedule and a kept retry. Such a group has exactly one record. */
  readonly id?: string | undefined
  /** Set for a schedule. */
  readonly rule?: string | undefined
  /** Set for a job with a priority above 0. */
  readonly priority?: number | undefined
  /** Set for a kept retry that a worker has stored. */
  readonly earlierRun?: EarlierRun | undefined
}

/** A held job, or a schedule if it has a `rule`. */
export interface JobEntry extends HeldGroup {
  readonly id: string
}
