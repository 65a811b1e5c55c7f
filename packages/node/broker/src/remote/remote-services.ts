// The parts of tiered storage that all partitions of a broker share.

import { Semaphore } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import type { RemoteSegment, RemoteStorage } from '@odradek/remote'
import type { RateLimitedLog } from '@odradek/transport'
import { sleep, type World } from '@odradek/world'
import type { DelayedFetch } from '../replica/delayed-fetch.ts'
import type { Partition } from '../replica/partition.ts'
import { ReplicationQuota } from '../replica/replication-quota.ts'
import type { RemoteLogMetadataManager } from './metadata/remote-log-metadata.ts'
import type { RemoteTraffic } from './remote-metrics.ts'

export interface RemoteServices {
  readonly world: World
  readonly config: BrokerConfig
  readonly storage: RemoteStorage
  readonly metadata: RemoteLogMetadataManager
  readonly abandoned: { delete(services: RemoteServices, segment: RemoteSegment): Promise<void> }
  readonly traffic: RemoteTraffic
  readonly log: Pick<RateLimitedLog, 'log'>
  readonly limits: RemoteLimits
  /** Aborts when the broker stops. */
  readonly closing: AbortSignal
}

/** What tiered storage uses of a replica. */
export type TieredReplica = Pick<
  Partition,
  | 'topic'
  | 'topicId'
  | 'partition'
  | 'log'
  | 'errorCode'
  | 'isLeader'
  | 'leaderId'
  | 'leaderEpoch'
  | 'checkLeader'
  | 'wakeFetches'
  | 'takeLateRole'
  | 'truncateFullyAndStartAt'
> & { readonly fetchWaiters: ReadonlySet<Pick<DelayedFetch, 'end' | 'finish'>> }

const QUOTA_CHECK_MS = 100

export class RemoteQuota {
  /** The time that transfers have waited. */
  throttledMs = 0
  readonly #world: World
  readonly #quota: ReplicationQuota

  constructor(world: World, bytesPerSecond: () => number, windowSeconds: () => number) {
    this.#world = world
    const nowMs = (): number => world.clock.monotonicMs()
    this.#quota = new ReplicationQuota({ nowMs, bytesPerSecond, windowSeconds, windows: () => 1 })
  }

  /** Waits until the earlier transfers are within the quota, then records this transfer. */
  async take(bytes: number, signal: AbortSignal): Promise<void> {
    while (this.#quota.isExceeded) {
      await sleep(this.#world, QUOTA_CHECK_MS, signal)
      this.throttledMs += QUOTA_CHECK_MS
    }
    this.#quota.record(bytes, { isInSync: false })
  }
}

export class RemoteLimits {
  readonly copies: Semaphore
  readonly deletions: Semaphore
  readonly reads: Semaphore
  /** Reads that no consumer waits for. */
  readonly checks: Semaphore
  readonly copyQuota: RemoteQuota
  readonly fetchQuota: RemoteQuota

  constructor(world: World, config: BrokerConfig) {
    this.copies = new Semaphore(() => config.get('remote.log.manager.copier.thread.pool.size'))
    this.deletions = new Semaphore(() => config.get('remote.log.manager.expiration.thread.pool.size'))
    this.reads = new Semaphore(() => config.get('remote.log.reader.threads'))
    this.checks = new Semaphore(() => config.get('remote.log.manager.copier.thread.pool.size'))
    this.copyQuota = new RemoteQuota(
      world,
      () => config.get('remote.log.manager.copy.max.bytes.per.second'),
      () => config.get('remote.log.manager.copy.quota.window.size.seconds')
    )
    this.fetchQuota = new RemoteQuota(
      world,
      () => config.get('remote.log.manager.fetch.max.bytes.per.second'),
      () => config.get('remote.log.manager.fetch.quota.window.size.seconds')
    )
  }
}
