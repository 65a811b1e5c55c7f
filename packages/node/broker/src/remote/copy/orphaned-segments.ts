// Deletes the remote segments of topics that were deleted, or whose tiered storage was disabled. A partition's last
// leader does this immediately. The leaders of `__remote_log_metadata` sweep for leftovers, because that leader may
// have crashed, or the store may have been unavailable.

import type { MetadataImage } from '@odradek/metadata'
import { hasRemoteStorageEnabled, predatesRecovery } from '@odradek/metadata'
import type { RemoteSegment, TopicIdPartition } from '@odradek/remote'
import { lastLeaderEpoch } from '../metadata/lineage.ts'
import type { RemoteSegments } from '../metadata/remote-segments.ts'
import type { RemoteServices } from '../remote-services.ts'
import type { StoreCheck } from '../verify/store-check.ts'
import { deleteSegments } from './delete-segments.ts'

export interface ClusterMetadata {
  /** The latest metadata image on this node. */
  readonly image: MetadataImage
  /** Resolves to true once `image` contains everything that was committed at the time of the call. */
  whenCaughtUp(timeoutMs: number): Promise<boolean>
}

const CATCH_UP_MS = 5_000
/**
 * For a few seconds, a deposed controller may claim that stale metadata is current, and that metadata may lack a new
 * topic.
 */
const ORPHANED_MS = 30_000

export class OrphanedSegments {
  readonly #services: RemoteServices
  readonly #cluster: ClusterMetadata
  readonly #storeCheck: Pick<StoreCheck, 'mayDelete'>
  readonly #orphanedSinceMs = new WeakMap<RemoteSegments, number>()
  readonly #reported = new WeakSet<RemoteSegments>()

  constructor(services: RemoteServices, cluster: ClusterMetadata, storeCheck: Pick<StoreCheck, 'mayDelete'>) {
    this.#storeCheck = storeCheck
    this.#services = services
    this.#cluster = cluster
  }

  /** For a partition that this broker has led, so that its metadata is not too old to know the topic. */
  async deleteIfOrphaned(partition: TopicIdPartition): Promise<void> {
    if (this.#isOrphaned(partition)) await this.#delete(await this.#services.metadata.catchUp(partition))
  }

  /**
   * Checks the partitions whose metadata is in one partition of the metadata topic. A failed deletion does not block
   * the other partitions.
   */
  async sweep(index: number): Promise<void> {
    const { metadata, world } = this.#services
    const errors: unknown[] = []
    for (const segments of await metadata.catchUpAll(index)) {
      const { topicIdPartition } = segments
      const sinceMs = this.#orphanedSinceMs.get(segments)
      if (!this.#isOrphaned(topicIdPartition)) this.#orphanedSinceMs.delete(segments)
      else if (this.#mayBeForgotten(segments)) this.#reportKept(segments)
      else if (sinceMs === undefined) this.#orphanedSinceMs.set(segments, world.clock.monotonicMs())
      else if (world.clock.monotonicMs() - sinceMs >= ORPHANED_MS)
        await this.#delete(segments).catch((error: unknown) => errors.push(error))
    }
    if (errors.length > 0) throw errors[0]
  }

  /**
   * True if the topic may have been lost in a quorum recovery rather than deleted, because no segment was written since
   * the recovery.
   */
  #mayBeForgotten(segments: RemoteSegments): boolean {
    const all = segments.segments()
    const isUntouched = (segment: RemoteSegment) => predatesRecovery(this.#cluster.image, lastLeaderEpoch(segment))
    return all.length > 0 && all.every(isUntouched)
  }

  #reportKept(segments: RemoteSegments): void {
    if (this.#reported.has(segments)) return
    this.#reported.add(segments)

    const { topic, partition, topicId } = segments.topicIdPartition
    const message = `The remote segments of ${topic}-${partition} (topic id ${topicId}) are kept: their topic may have been lost with the quorum`
    this.#services.world.logger.log('WARN', 'kafka.log.remote.RemoteLogManager', message)
  }

  async #delete(segments: RemoteSegments): Promise<void> {
    const { metadata, world } = this.#services
    const { topicIdPartition } = segments
    const isOrphaned = (): boolean => this.#isOrphaned(topicIdPartition)
    // List the segments before the check, so that the list excludes any segment copied after tiered storage was
    // re-enabled.
    const all = segments.segments()
    if (all.length > 0) {
      if (!(await this.#cluster.whenCaughtUp(CATCH_UP_MS))) throw new Error('the active controller does not respond')
      if (!(await this.#storeCheck.mayDelete(topicIdPartition)) || !isOrphaned()) return
      const name = `${topicIdPartition.topic}-${topicIdPartition.partition}`
      const message = `Deleting ${all.length} remote segments of ${name}: the topic was deleted, or its tiered storage was switched off`
      world.logger.log('INFO', 'kafka.log.remote.RemoteLogManager', message)
      await deleteSegments(this.#services, [...all, ...(await this.#findUnlisted(topicIdPartition, all))], isOrphaned)
    }
    if (this.#cluster.image.topicById(topicIdPartition.topicId) === undefined) metadata.forget(topicIdPartition)
  }

  /**
   * Finds segments that are in the store but not in the metadata. A restored cluster does not know the copies made
   * after its backup. If the store cannot list them, they are kept.
   */
  async #findUnlisted(partition: TopicIdPartition, listed: readonly RemoteSegment[]): Promise<RemoteSegment[]> {
    const { storage, closing } = this.#services
    if (this.#cluster.image.topicById(partition.topicId) !== undefined) return []
    return storage.findSegments(partition, new Set(listed.map(({ segmentId }) => segmentId)), closing).catch(() => [])
  }

  #isOrphaned({ topicId }: TopicIdPartition): boolean {
    const { image } = this.#cluster
    const topic = image.topicById(topicId)
    return topic === undefined || !hasRemoteStorageEnabled(image, topic.name)
  }
}
