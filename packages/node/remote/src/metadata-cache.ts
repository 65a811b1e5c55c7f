// The remote segments of one topic partition, according to its records in `__remote_log_metadata`. After the initial
// `restore`, only `replay` changes the state.
//
// State transitions match Apache Kafka, including the records that it drops. Kafka's lookup sees one segment per start
// offset. This lookup sees every finished copy, so a former leader's short copy cannot hide part of a longer one. All
// copies have the same record for a given leader epoch and offset.

import type { OffsetSpan, Uuid } from '@odradek/base'
import { assert, countWhile } from '@odradek/base'
import {
  epochRange,
  type RemoteLogMetadata,
  type RemoteSegment,
  type RemoteSegmentState,
  type RemoteSegmentUpdate,
  type TopicIdPartition
} from './segment-metadata.ts'

/** An update may repeat its state, because writes are retried. */
const updatesAllowed: Readonly<Record<RemoteSegmentState, readonly RemoteSegmentState[]>> = {
  COPY_SEGMENT_STARTED: ['COPY_SEGMENT_FINISHED', 'DELETE_SEGMENT_STARTED'],
  COPY_SEGMENT_FINISHED: ['COPY_SEGMENT_FINISHED', 'DELETE_SEGMENT_STARTED'],
  DELETE_SEGMENT_STARTED: ['DELETE_SEGMENT_STARTED', 'DELETE_SEGMENT_FINISHED'],
  DELETE_SEGMENT_FINISHED: []
}

interface Entry {
  segment: RemoteSegment
}

const isDeleted = (entry: Entry): boolean => entry.segment.state === 'DELETE_SEGMENT_FINISHED'

/**
 * Segments by start offset. Deleted ones are removed in bulk, because removing the first of a long array moves all
 * others.
 */
class SegmentList {
  #entries: Entry[] = []
  #deletedCount = 0
  /** The largest offset span of any segment, which bounds the search for segments that contain an offset. */
  #spanMax = 0

  add(entry: Entry): void {
    const { startOffset, endOffset } = entry.segment
    this.#spanMax = Math.max(this.#spanMax, endOffset - startOffset)
    this.#entries.splice(this.#firstFrom(startOffset + 1), 0, entry)
  }

  onDeleted(): void {
    if (++this.#deletedCount * 2 <= this.#entries.length) return
    this.#entries = this.#entries.filter((entry) => !isDeleted(entry))
    this.#deletedCount = 0
  }

  list(): RemoteSegment[] {
    return this.#entries.filter((entry) => !isDeleted(entry)).map((entry) => entry.segment)
  }

  /** The first finished segment that ends at or after `offset` and is accepted. */
  find(
    offset: number,
    accepts: (segment: RemoteSegment) => boolean,
    startOffsetMax = Infinity
  ): RemoteSegment | undefined {
    for (let index = this.#firstFrom(offset - this.#spanMax); index < this.#entries.length; index++) {
      const { segment } = this.#entries[index]
      if (segment.startOffset > startOffsetMax) break
      if (segment.state === 'COPY_SEGMENT_FINISHED' && segment.endOffset >= offset && accepts(segment)) return segment
    }
    return undefined
  }

  #firstFrom(startOffset: number): number {
    return countWhile(this.#entries.length, (at) => this.#entries[at].segment.startOffset < startOffset)
  }
}

export class RemoteLogMetadataCache {
  readonly topicIdPartition: TopicIdPartition
  readonly #byId = new Map<Uuid, Entry>()
  #list = new SegmentList()
  #finishedBytes = 0
  #finishedCount = 0

  constructor(topicIdPartition: TopicIdPartition) {
    this.topicIdPartition = topicIdPartition
  }

  /** The number of segments in any state. */
  get segmentCount(): number {
    return this.#byId.size
  }

  /** The total size of the segments in COPY_SEGMENT_FINISHED. */
  get finishedBytes(): number {
    return this.#finishedBytes
  }

  get finishedCount(): number {
    return this.#finishedCount
  }

  /** Applies a record of this topic partition. Returns the reason if it is dropped. */
  replay(record: RemoteLogMetadata): string | undefined {
    if (record.type === 'segment') return this.#replaySegment(record)
    if (record.type === 'update') return this.#replayUpdate(record)
    if (record.state !== 'DELETE_PARTITION_FINISHED') return undefined
    this.#byId.clear()
    this.#list = new SegmentList()
    this.#finishedBytes = 0
    this.#finishedCount = 0
    return undefined
  }

  /** Adds a segment of a snapshot, in its state. */
  restore(segment: RemoteSegment): void {
    assert(!this.#byId.has(segment.segmentId), 'a segment is added once')
    assert(segment.state !== 'DELETE_SEGMENT_FINISHED', 'a deleted segment is forgotten')
    const entry = { segment: this.#stored(segment, segment) }
    this.#byId.set(segment.segmentId, entry)
    this.#list.add(entry)
    if (segment.state !== 'COPY_SEGMENT_FINISHED') return
    this.#finishedCount++
    this.#finishedBytes += segment.sizeInBytes
  }

  segment(segmentId: Uuid): RemoteSegment | undefined {
    return this.#byId.get(segmentId)?.segment
  }

  /** The segments in any state, by start offset; with `leaderEpoch` those that have records of it. */
  segments(leaderEpoch?: number): RemoteSegment[] {
    const all = this.#list.list()
    return leaderEpoch === undefined ? all : all.filter((segment) => epochRange(segment, leaderEpoch) !== undefined)
  }

  /** A finished segment that has `offset` in `leaderEpoch`. */
  segmentAt({ leaderEpoch, offset }: { leaderEpoch: number; offset: number }): RemoteSegment | undefined {
    const hasOffset = (segment: RemoteSegment): boolean => {
      const range = epochRange(segment, leaderEpoch)
      return range !== undefined && range.startOffset <= offset && offset <= range.endOffset
    }
    return this.#list.find(offset, hasOffset, offset)
  }

  /** Of the finished segments that end at or after `offset` and are accepted, the one with the lowest start offset. */
  firstSegmentFrom(offset: number, accepts: (segment: RemoteSegment) => boolean): RemoteSegment | undefined {
    return this.#list.find(offset, accepts)
  }

  /** The finished segments that overlap the span, by start offset. */
  segmentsOver({ startOffset, endOffset }: OffsetSpan): RemoteSegment[] {
    const found: RemoteSegment[] = []
    const collect = (segment: RemoteSegment): boolean => {
      found.push(segment)
      return false
    }
    this.#list.find(startOffset, collect, endOffset - 1)
    return found
  }

  #replaySegment(record: RemoteSegment): string | undefined {
    if (record.state !== 'COPY_SEGMENT_STARTED') return `segment ${record.segmentId} cannot begin in ${record.state}`
    const known = this.segment(record.segmentId)
    if (known?.state === 'COPY_SEGMENT_STARTED') return undefined
    if (known !== undefined) return `segment ${record.segmentId} cannot go from ${known.state} to ${record.state}`
    this.restore(record)
    return undefined
  }

  /** All segments share one topicIdPartition, and a literal takes less memory than a spread. */
  #stored(segment: RemoteSegment, event: RemoteSegment | RemoteSegmentUpdate): RemoteSegment {
    const stored: RemoteSegment = {
      type: 'segment',
      topicIdPartition: this.topicIdPartition,
      segmentId: segment.segmentId,
      startOffset: segment.startOffset,
      endOffset: segment.endOffset,
      maxTimestampMs: segment.maxTimestampMs,
      leaderEpochs: segment.leaderEpochs,
      sizeInBytes: segment.sizeInBytes,
      isTxnIndexEmpty: segment.isTxnIndexEmpty,
      state: event.state,
      brokerId: event.brokerId,
      eventTimestampMs: event.eventTimestampMs,
      customMetadata: event.customMetadata
    }
    return segment.compaction === undefined ? stored : { ...stored, compaction: segment.compaction }
  }

  #replayUpdate(update: RemoteSegmentUpdate): string | undefined {
    const { segmentId, state } = update
    const entry = this.#byId.get(segmentId)
    if (entry === undefined) return `segment ${segmentId} is not known`
    const before = entry.segment
    if (!updatesAllowed[before.state].includes(state))
      return `segment ${segmentId} cannot go from ${before.state} to ${state}`
    entry.segment = this.#stored(before, update)
    const change = Number(state === 'COPY_SEGMENT_FINISHED') - Number(before.state === 'COPY_SEGMENT_FINISHED')
    this.#finishedCount += change
    this.#finishedBytes += change * before.sizeInBytes
    assert(this.#finishedCount >= 0 && this.#finishedCount <= this.#byId.size, 'each finished segment is counted once')
    assert(this.#finishedCount > 0 || this.#finishedBytes === 0, 'only finished segments count as bytes')
    if (state === 'DELETE_SEGMENT_FINISHED') {
      this.#byId.delete(segmentId)
      this.#list.onDeleted()
    }
    return undefined
  }
}
