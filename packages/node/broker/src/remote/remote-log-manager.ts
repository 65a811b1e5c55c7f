// Tiered storage on one broker (KIP-405). Tracks the role of each partition, and owns the components that the
// partitions share. Only a broker with a remote store loads this module.
import { errorText, REMOTE_LOG_METADATA_TOPIC } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { isTiered } from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import { openRemoteStorage, type RemoteStorage } from '@odradek/remote'
import { type PartitionLog, removeTieredFile } from '@odradek/storage'
import { RateLimitedLog } from '@odradek/transport'
import type { Family } from '../instruments/prometheus-text.ts'
import type { TieredLeader } from '../replica/replica-fetcher.ts'
import { AbandonedCopies } from './copy/delete-segments.ts'
import { type ClusterMetadata, OrphanedSegments } from './copy/orphaned-segments.ts'
import { SegmentCopier } from './copy/segment-copier.ts'
import { SegmentOffload } from './copy/segment-offload.ts'
import { MetadataTopic, type MetadataTopicOptions } from './metadata/metadata-topic.ts'
import { RemoteLogMetadataManager } from './metadata/remote-log-metadata.ts'
import { restoreReplica } from './read/restore-replica.ts'
import { SegmentChunks } from './read/segment-chunks.ts'
import { RemoteTraffic, remoteFamilies, type StoreStatus, type TieredStatus } from './remote-metrics.ts'
import { RemoteLimits, type RemoteServices, type TieredReplica } from './remote-services.ts'
import { RepeatedTask } from './repeated-task.ts'
import { TieredPartition } from './tiered-partition.ts'
import { CopyChecks } from './verify/copy-checks.ts'
import { StoreCheck } from './verify/store-check.ts'
import { WatchedStorage } from './verify/watched-storage.ts'

export interface RemoteLogManagerOptions extends MetadataTopicOptions {
  readonly config: BrokerConfig
  readonly cluster: ClusterMetadata
  /** Instead of the store that the settings name. */
  readonly storage?: RemoteStorage | undefined
}

export class RemoteLogManager {
  readonly #services: RemoteServices
  readonly #storage: WatchedStorage
  readonly #image: MetadataTopicOptions['image']
  readonly #topic: MetadataTopic
  readonly #chunks: SegmentChunks
  readonly #orphans: OrphanedSegments
  readonly #storeCheck: StoreCheck
  readonly #abandoned = new AbandonedCopies()
  readonly #closing = new AbortController()
  readonly #tiered = new Map<TieredReplica, TieredPartition>()
  /** The partitions of the metadata topic that this broker leads. */
  readonly #sweeps = new Map<TieredReplica, AbortController>()

  static async open(options: RemoteLogManagerOptions): Promise<RemoteLogManager> {
    return new RemoteLogManager(options, options.storage ?? (await openRemoteStorage(options.config, options.world)))
  }

  private constructor(options: RemoteLogManagerOptions, storage: RemoteStorage) {
    const { world, config } = options
    const closing = this.#closing.signal
    this.#image = options.image
    this.#topic = new MetadataTopic(options)
    this.#storage = new WatchedStorage(world, storage)
    this.#services = {
      world,
      config,
      storage: this.#storage,
      closing,
      metadata: new RemoteLogMetadataManager(world, this.#topic, { folder: config.logDirs[0], closing }),
      abandoned: this.#abandoned,
      traffic: new RemoteTraffic(),
      log: new RateLimitedLog(world, 'kafka.log.remote.RemoteLogManager', { linesMax: 5 }),
      limits: new RemoteLimits(world, config)
    }
    // Each running call of the store listens to this signal.
    process.getBuiltinModule('node:events').setMaxListeners(0, closing)
    this.#chunks = new SegmentChunks(this.#services)
    this.#storeCheck = new StoreCheck(this.#services, options, () => {
      // Errors are ignored here, because the partitions' own tasks report an unavailable store.
      for (const tiered of this.#tiered.values()) tiered.scrub().catch(() => undefined)
    })
    this.#orphans = new OrphanedSegments(this.#services, options.cluster, this.#storeCheck)
    new RepeatedTask(this.#services, 'The deletion of half-written copies', () => this.#tidy(), closing)
    new RepeatedTask(this.#services, 'Tiered storage', async () => this.#checkSilence(), closing)
  }

  /** The reason why the store hangs or has not worked since startup. */
  get storeFailure(): string | undefined {
    return this.#storage.silence?.reason ?? this.#storeCheck.failure
  }

  storeStatus(): StoreStatus {
    return { ...this.#storeCheck.status(), failure: this.storeFailure }
  }

  /**
   * Only an empty log must wait before it leads (resume-leader.ts). A partition's first leader has no predecessor, and
   * no remote copy can exist before the metadata topic does.
   */
  mayLead(partition: TieredReplica): boolean {
    const { log, leaderEpoch } = partition
    if (log.config.tier === undefined || log.logStartOffset < log.logEndOffset) return true
    return (
      leaderEpoch === 0 || this.#topic.image === undefined || this.#tiered.get(partition)?.resumedEpoch === leaderEpoch
    )
  }

  /** Called whenever the role or the settings of a partition may have changed. */
  updatePartition(partition: TieredReplica): void {
    if (this.#closing.signal.aborted) return
    this.#storeCheck.onReplica()
    if (partition.topic === REMOTE_LOG_METADATA_TOPIC) this.#placeSweep(partition)
    const tiered = this.#tiered.get(partition)
    if (partition.errorCode === ErrorCode.NONE && partition.log.config.tier !== undefined) {
      if (tiered !== undefined) tiered.onRole()
      else this.#tiered.set(partition, new TieredPartition(this.#services, this.#chunks, this.#storeCheck, partition))
      return
    }
    if (tiered === undefined) return
    tiered.close()
    this.#tiered.delete(partition)
    const { log } = partition
    // The log's directory reports a failure.
    if (!log.config.isRemoteStorageEnabled) log.runTask(() => removeTieredFile(log)).catch(() => undefined)
    partition.wakeFetches()
    if (tiered.isResuming && partition.errorCode === ErrorCode.NONE) partition.takeLateRole()
    if (!partition.isLeader) return
    this.#orphans.deleteIfOrphaned(tiered.id).catch((error: unknown) => {
      const message = `The remote segments of ${partition.log.name} are deleted later: ${errorText(error)}`
      if (!this.#closing.signal.aborted) this.#services.log.log('WARN', 'orphaned', message)
    })
  }

  #placeSweep(partition: TieredReplica): void {
    const running = this.#sweeps.get(partition)
    if (partition.checkLeader() !== ErrorCode.NONE) {
      running?.abort()
      this.#sweeps.delete(partition)
    } else if (running === undefined) {
      const ending = new AbortController()
      this.#sweeps.set(partition, ending)
      const sweep = () => this.#orphans.sweep(partition.partition)
      new RepeatedTask(this.#services, 'The deletion of remote segments of deleted topics', sweep, ending.signal)
    }
  }

  /** Restores a follower whose fetch failed with OFFSET_MOVED_TO_TIERED_STORAGE. */
  restore(partition: TieredReplica, leader: TieredLeader): Promise<void> {
    const services = this.#services
    return services.traffic.count(partition.topic, 'restore', () =>
      restoreReplica(services, this.#chunks, { partition, leader }, async () =>
        this.#tiered.get(partition)?.secureLocal(leader.logStartOffset)
      )
    )
  }

  /** Resolves once the store has returned the follower's copied records. */
  async secureCopied(partition: TieredReplica): Promise<void> {
    await this.#tiered.get(partition)?.secureCopied()
  }

  /**
   * Calls `onSecured` once this log's copied records were read back from the store. The other replicas may have deleted
   * them locally.
   */
  secureRemoved(log: PartitionLog, ending: AbortSignal, onSecured: () => void): void {
    const services = this.#services
    const signal = AbortSignal.any([ending, services.closing])
    const replica = { log, partition: { ...log.topicPartition, topicId: log.topicId ?? '' }, signal }
    const checks = new CopyChecks(services, this.#chunks, { ...replica, onSuspicion: () => undefined })
    const copier = new SegmentCopier(services, this.#storeCheck, replica)
    const offload = new SegmentOffload(services, this.#storeCheck, { ...replica, checks, copier })
    const secure = async (): Promise<void> => {
      if (!log.isClosed && !log.directory.isOffline && isTiered(this.#image(), log.topicPartition.topic)) {
        await checks.review(signal)
        await offload.secureCopied()
      }
      if (!signal.aborted) onSecured()
    }
    new RepeatedTask(services, `The deletion of the removed replica of ${log.name}`, secure, signal)
  }

  /** One entry for each replica of a tiered partition on this broker. */
  status(): TieredStatus[] {
    const { silence } = this.#storage
    return Array.from(this.#tiered.values(), ({ status }) =>
      status.copyLagSegments + status.deleteLagSegments > 0 ? { ...status, heldUp: silence ?? status.heldUp } : status
    )
  }

  metrics(): Iterable<Family> {
    const { traffic, limits } = this.#services
    return remoteFamilies({
      traffic,
      partitions: this.status(),
      waitingReads: limits.reads.waitingCount,
      copyThrottledMs: limits.copyQuota.throttledMs,
      fetchThrottledMs: limits.fetchQuota.throttledMs,
      cacheBytes: this.#chunks.records.sizeInBytes
    })
  }

  #checkSilence(): void {
    const { silence } = this.#storage
    this.#storage.abortStalledCalls()
    if (silence !== undefined) throw new Error(silence.reason)
  }

  #tidy(): Promise<void> {
    this.#chunks.trim()
    this.#services.traffic.keepTopics(new Set(Array.from(this.#tiered.keys(), ({ topic }) => topic)))
    return this.#abandoned.retry(this.#services)
  }

  /** Interrupted copies and deletions are left to the next leader. */
  close(): void {
    this.#closing.abort()
    for (const tiered of this.#tiered.values()) tiered.close()
    for (const sweep of this.#sweeps.values()) sweep.abort()
    this.#topic.close()
  }
}
