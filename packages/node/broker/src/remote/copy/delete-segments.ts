// Deletes remote segments. DELETE_SEGMENT_STARTED is published before the first object is deleted, so that no broker
// relies on the segment, and a later leader can complete an interrupted deletion.
import { assert } from '@odradek/base'
import type { RemoteSegment, RemoteSegmentState, RemoteSegmentUpdate } from '@odradek/remote'
import type { RemoteServices } from '../remote-services.ts'

const SEGMENTS_AT_ONCE = 100

export function segmentUpdate(
  { world, config }: Pick<RemoteServices, 'world' | 'config'>,
  { topicIdPartition, segmentId, customMetadata }: RemoteSegment,
  state: RemoteSegmentState
): RemoteSegmentUpdate {
  const event = { brokerId: config.nodeId, eventTimestampMs: world.clock.now() }
  return { type: 'update', topicIdPartition, segmentId, customMetadata, state, ...event }
}

/** The segments belong to one partition. No further deletion begins once `isWanted` is false. */
export async function deleteSegments(
  services: RemoteServices,
  segments: readonly RemoteSegment[],
  isWanted: () => boolean
): Promise<void> {
  const { metadata, storage, traffic, limits, closing } = services
  const currentState = ({ topicIdPartition, segmentId }: RemoteSegment) =>
    metadata.segments(topicIdPartition).segment(segmentId)?.state
  for (let first = 0; first < segments.length && isWanted(); first += SEGMENTS_AT_ONCE) {
    const some = segments.slice(first, first + SEGMENTS_AT_ONCE)
    const unannounced = some.filter((segment) => currentState(segment)?.startsWith('COPY'))
    const started = unannounced.map((segment) => segmentUpdate(services, segment, 'DELETE_SEGMENT_STARTED'))
    await metadata.publish(started, isWanted)
    for (const segment of some)
      assert(currentState(segment) !== 'COPY_SEGMENT_FINISHED', 'no object of a listed copy is deleted')
    const outcomes = await Promise.allSettled(
      some.map((segment) =>
        limits.deletions.run(() =>
          traffic.count(segment.topicIdPartition.topic, 'delete', () => storage.deleteSegment(segment, closing))
        )
      )
    )
    const deleted = some.filter((segment, index) => outcomes[index].status === 'fulfilled' && currentState(segment))
    const finished = deleted.map((segment) => segmentUpdate(services, segment, 'DELETE_SEGMENT_FINISHED'))
    await metadata.publish(finished, () => true)
    for (const outcome of outcomes) {
      if (outcome.status === 'rejected') throw outcome.reason
    }
  }
}

const ABANDONED_MAX = 1_000

/**
 * Uploads by this broker that never finished. Another broker may have deleted such a segment while its objects were
 * still being written. The metadata then no longer lists it, and only this broker knows about the leftover objects.
 */
export class AbandonedCopies {
  readonly #undeleted = new Set<RemoteSegment>()

  /** Never rejects. */
  async delete(services: RemoteServices, segment: RemoteSegment): Promise<void> {
    await deleteSegments(services, [segment], () => true).catch(() => {
      if (this.#undeleted.size < ABANDONED_MAX) this.#undeleted.add(segment)
    })
  }

  /** Stops at the first failure. */
  async retry({ storage, closing }: RemoteServices): Promise<void> {
    for (const segment of this.#undeleted) {
      await storage.deleteSegment(segment, closing)
      this.#undeleted.delete(segment)
    }
  }
}
