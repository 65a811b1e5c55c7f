import type { Uuid } from '@odradek/base'

export interface TopicIdPartition {
  readonly topicId: Uuid
  readonly topic: string
  readonly partition: number
}

/** In the order of their ids in records. */
export const segmentStates = [
  'COPY_SEGMENT_STARTED',
  'COPY_SEGMENT_FINISHED',
  'DELETE_SEGMENT_STARTED',
  'DELETE_SEGMENT_FINISHED'
] as const
export type RemoteSegmentState = (typeof segmentStates)[number]

/** In the order of their ids in records. */
export const partitionDeleteStates = [
  'DELETE_PARTITION_MARKED',
  'DELETE_PARTITION_STARTED',
  'DELETE_PARTITION_FINISHED'
] as const

export interface SegmentLeaderEpoch {
  readonly leaderEpoch: number
  /** The first offset of the epoch within the segment. */
  readonly startOffset: number
}

interface RemoteLogEvent {
  readonly topicIdPartition: TopicIdPartition
  readonly brokerId: number
  readonly eventTimestampMs: number
}

/** What compaction had done to the log that a segment was copied from. */
export interface SegmentCompaction {
  /** Records were removed only below this offset, in favour of records below it. */
  readonly endOffset: number
  /** The leader epoch of the record before `endOffset`. */
  readonly leaderEpoch: number
  /** Tombstones and transaction markers were removed only below this offset. */
  readonly removedOffset: number
}

/** One copy of a segment in the remote store. */
export interface RemoteSegment extends RemoteLogEvent {
  readonly type: 'segment'
  /** New for each attempt to copy. */
  readonly segmentId: Uuid
  readonly startOffset: number
  /** Inclusive. */
  readonly endOffset: number
  readonly maxTimestampMs: number
  /** Ascending, and never empty. */
  readonly leaderEpochs: readonly SegmentLeaderEpoch[]
  readonly sizeInBytes: number
  /** The result of `RemoteStorage.copySegment`. */
  readonly customMetadata: Buffer | null
  readonly state: RemoteSegmentState
  /** False may also mean unknown: Kafka before 4.0 does not record it. */
  readonly isTxnIndexEmpty: boolean
  /** Apache Kafka and releases up to 0.10 do not record it. */
  readonly compaction?: SegmentCompaction
}

export interface RemoteSegmentUpdate extends RemoteLogEvent {
  readonly type: 'update'
  readonly segmentId: Uuid
  /** Replaces the segment's custom metadata, so each update repeats it. */
  readonly customMetadata: Buffer | null
  readonly state: RemoteSegmentState
}

export interface RemotePartitionDelete extends RemoteLogEvent {
  readonly type: 'partitionDelete'
  readonly state: (typeof partitionDeleteStates)[number]
}

/** A record of `__remote_log_metadata`. */
export type RemoteLogMetadata = RemoteSegment | RemoteSegmentUpdate | RemotePartitionDelete

/**
 * The first and the last offset of a leader epoch within a segment; undefined when the segment does not have the epoch.
 */
export function epochRange(
  { leaderEpochs, endOffset }: RemoteSegment,
  leaderEpoch: number
): { startOffset: number; endOffset: number } | undefined {
  const index = leaderEpochs.findIndex((entry) => entry.leaderEpoch === leaderEpoch)
  if (index < 0) return undefined
  const next = leaderEpochs.at(index + 1)
  return {
    startOffset: leaderEpochs[index].startOffset,
    endOffset: next === undefined ? endOffset : next.startOffset - 1
  }
}
