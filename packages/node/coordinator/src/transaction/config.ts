import type { RuntimeConfig } from '../runtime/partition-coordinator.ts'

export interface TransactionCoordinatorConfig {
  /** transaction.max.timeout.ms */
  readonly maxTimeoutMs: number
  /** transaction.abort.timed.out.transaction.cleanup.interval.ms */
  readonly abortIntervalMs: number
  /** transactional.id.expiration.ms */
  readonly idExpirationMs: number
  /** transaction.remove.expired.transaction.cleanup.interval.ms */
  readonly expirationIntervalMs: number
  /** transaction.two.phase.commit.enable */
  readonly isTwoPhaseCommitEnabled: boolean
  /** odradek.transaction.fence.enable */
  readonly fencesLateRequests?: boolean
  readonly runtime: RuntimeConfig
  /** The memory for transactional ids. Default: no limit. */
  readonly stateBytesMax?: () => number
}
