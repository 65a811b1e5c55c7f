// The facts that the cut-over check reads from both clusters. They are plain data, so the decision needs no cluster.

import type { TopicPartition } from '@odradek/client'
import type { Settings } from '@odradek/connect'
import type { TopicFacts } from '../copy-safety.ts'
import type { Incident } from '../incidents.ts'
import type { WorkerState } from '../worker-state.ts'

export interface PartitionEvidence {
  readonly partition: number
  /** The source has a record after MirrorMaker's stored position, or grew during the check. */
  readonly hasPendingRecords: boolean
  readonly hasOpenTransaction: boolean
  /** MirrorMaker's position is past records that are still in the source but are missing from the target. */
  readonly isCopyIncomplete: boolean
  /** Whether the flow copies aborted records. It is `possible` for a log that is too long to scan. */
  readonly abortedRecords: 'none' | 'possible' | 'found'
  readonly incidents: readonly Incident[]
}

export interface TopicEvidence {
  readonly topic: string
  readonly copyName: string
  readonly source: TopicFacts
  readonly copy: TopicFacts | undefined
  readonly partitions: readonly PartitionEvidence[]
  /** A changelog was recreated in the source after it had been copied. */
  readonly hasEarlierState?: boolean
  readonly delayedCount: number
  readonly parkedCount: number
  readonly scheduleCount: number
}

/** A group's offset in one source partition. Except for `sourceOffset`, these are offsets in the target partition. */
export interface OffsetEvidence extends TopicPartition {
  readonly sourceOffset: number
  /** The group has no unread record in the source. */
  readonly hasCaughtUp: boolean
  readonly targetOffset: number | undefined
  /** The offset that MirrorMaker's next group sync will commit, if an offset sync can translate the group's offset. */
  readonly translatedOffset: number | undefined
  /** The highest offset that is known to skip no unread record. */
  readonly safeOffset: number
  /** True if the group is known to receive no duplicates when it resumes from `targetOffset`. */
  readonly isExact: boolean
  /** The metadata of `targetOffset` does not show that a Streams store has been filled in the source. */
  readonly lacksFill?: boolean
}

export interface GroupEvidence {
  readonly group: string
  readonly isActive: boolean
  /** The source's changelog and repartition topics that belong to this group as a Streams application. */
  readonly stateTopics: readonly string[]
  /** The source topics in which the group has an offset, and which the flow does not select. */
  readonly uncopiedInputs: readonly string[]
  readonly offsets: readonly OffsetEvidence[]
}

export interface SchemaVersion {
  readonly subject: string
  readonly version: number
  readonly id: number
  /** A hash of the schema with its type and references. */
  readonly digest: string
}

export interface SchemaEvidence {
  readonly topic: string
  readonly source: readonly SchemaVersion[]
  readonly target: readonly SchemaVersion[]
}

export interface Evidence {
  readonly settings: Settings
  /** The name of the source cluster in the properties file. */
  readonly sourceName: string
  readonly workers: Omit<WorkerState, 'offsets'>
  /** Reasons why topics or groups may be missing from the source's lists. */
  readonly listGaps: readonly string[]
  readonly unmatchedPatterns: readonly string[]
  readonly reversedTopics: readonly string[]
  readonly topics: readonly TopicEvidence[]
  readonly groups: readonly GroupEvidence[]
  /** The groups of sink connectors that the default of groups.exclude omits. */
  readonly excludedGroups?: readonly string[]
  /** The source topics that the file neither selects nor excludes, and that the target lacks. */
  readonly unselectedTopics?: readonly string[]
  readonly schemas: SchemaEvidence
}
