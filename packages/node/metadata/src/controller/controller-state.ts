// The input and output of the controller's handlers. A handler reads the newest image (including uncommitted records)
// and returns records. It changes nothing except the sessions of brokers, their reports for unclean recovery, and the
// deployments of declarations, which are only in memory.

import type { SupportedRange } from '../features.ts'
import type { MetadataImage } from '../image/metadata-image.ts'
import type { MetadataRecord } from '../records.ts'
import type { ApiError } from './api-error.ts'
import type { BrokerSessions } from './broker-sessions.ts'
import type { ConfigRules } from './config-rules.ts'
import type { Deployments } from './declarations/deployments.ts'
import type { TokenOptions } from './delegation-tokens.ts'
import type { UncleanRecovery } from './unclean-recovery.ts'

export interface ControllerOptions {
  readonly nodeId: number
  readonly clusterId: string
  readonly brokerSessionTimeoutMs: number
  readonly uncleanRecoveryTimeoutMs: number
  /** num.partitions */
  readonly defaultPartitions: number
  /** default.replication.factor */
  readonly defaultReplicationFactor: number
  readonly isTopicDeletionEnabled: boolean
  /** The features that this controller supports, including metadata.version. */
  readonly supportedFeatures: ReadonlyMap<string, SupportedRange>
  readonly configRules: ConfigRules
  readonly tokens: TokenOptions
}

export interface ControllerState {
  /** The newest image, with all proposed records. */
  readonly image: MetadataImage
  /** The newest image with only committed records. */
  readonly committedImage: MetadataImage
  readonly sessions: BrokerSessions
  readonly recovery: UncleanRecovery
  readonly deployments: Deployments
  /** odradek.failover.rules.enable */
  readonly usesFailoverRules: boolean
  readonly voters: readonly { readonly id: number }[]
  /** The kraft.version of the quorum, which is in control records of the log and not in the image. */
  readonly kraftVersion: number
  /** The reason why the quorum cannot use that kraft.version; undefined when it can. */
  kraftVersionObstacle(level: number): string | undefined
  readonly options: ControllerOptions
  /** The offset that the first record of the next result gets. */
  readonly nextOffset: number
  /** Monotonic, ms. */
  readonly now: number
  /** ms since 1970, for timestamps in records. */
  readonly wallClockMs: number
  /** `size` random bytes. */
  randomBytes(size: number): Buffer
  /** A whole number in [0, bound). */
  randomBelow(bound: number): number
}

/** All records are in one batch, so that a crash keeps all of them or none. */
export interface ControllerResult<Response> {
  readonly records: readonly MetadataRecord[]
  readonly response: Response
  /** The new kraft.version of the quorum. */
  readonly kraftVersion?: number
}

/** A handler that refuses the whole request gives an ApiError instead of a result. */
export type ControllerOutcome<Response> = ControllerResult<Response> | ApiError

/** An operation with more records than this is refused, because they must fit in one batch. */
export const MAX_RECORDS_PER_OPERATION = 10_000

export function isRefused<Response>(outcome: ControllerOutcome<Response>): outcome is ApiError {
  return 'errorCode' in outcome
}
