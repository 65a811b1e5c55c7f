import type { Configs } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import type { Gaps } from './gaps.ts'

export interface RestoreOptions {
  /** Default: the whole cluster. */
  readonly topics?: readonly string[]
  /** Another name for the only topic. */
  readonly newName?: string
  /** Later backups are ignored. */
  readonly backup?: number
  readonly asOfMs?: number
  /** Restores records that may have been deleted by `asOfMs`. Default: such a restore is refused. */
  readonly includesDeleted?: boolean
  readonly replicationFactor?: number
  /** Settings of the topics that replace the saved ones. */
  readonly configs?: Configs
  readonly skipsExisting?: boolean
  /** A cluster in use gets the saved settings, ACLs and quotas that it lacks. Default: only other clusters do. */
  readonly includesSettings?: boolean
  /** A restore of a whole cluster adds no ACLs. */
  readonly skipsAcls?: boolean
  readonly skippedTopics?: readonly string[]
  readonly skippedGroups?: readonly string[]
  /** Takes what is intact where the result would be incomplete. */
  readonly isPartial?: boolean
  readonly isDryRun?: boolean
  /** A local folder for the verified chunks of a location that is slow to read. Default: they are read twice. */
  readonly spoolFolder?: string
}

/** What the parts of a plan work with. */
export interface Planning extends Job {
  readonly options: RestoreOptions
  readonly gaps: Gaps
}
