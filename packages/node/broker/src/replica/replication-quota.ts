// The replication throttle for reassignments. Bytes are recorded after they are sent, and replication pauses once they
// exceed one window's allowance. In-sync replicas are never paused, but their bytes count. The quota owns no timer.

export interface ReplicationQuotaOptions {
  /** Monotonic. */
  readonly nowMs: () => number
  readonly bytesPerSecond: () => number
  /** The length of the quota window. The allowance of one window may be sent as a burst. */
  readonly windowSeconds: () => number
  /** The traffic of in-sync replicas is forgotten after this number of windows. */
  readonly windows: () => number
}

/**
 * The throttles for replicas that reassignments add. No setting lists those replicas, so a throttle never outlasts its
 * reassignment.
 */
export type MoveQuotas = Readonly<Record<'sent' | 'received', ReplicationQuota>>

type Quota = Pick<ReplicationQuota, 'isExceeded' | 'record'>

/** A broker's throttles for outgoing and incoming replication. */
export interface Quotas {
  readonly nodeId: number
  readonly leaderQuota: Quota
  readonly followerQuota: Quota
  /** Undefined if the new replicas of the topic are not throttled. */
  findMoveQuotas?(topic: string): MoveQuotas | undefined
}

interface Throttled {
  readonly topic: string
  readonly throttles: { readonly asLeader: boolean; readonly asFollower: boolean }
  isAdding(replicaId: number): boolean
}

/** The throttle for replication to `replicaId`, which defaults to this broker. */
export function findQuota(quotas: Quotas, partition: Throttled, replicaId = quotas.nodeId): Quota | undefined {
  const isOwn = replicaId === quotas.nodeId
  if (isOwn && partition.throttles.asFollower) return quotas.followerQuota
  if (!isOwn && partition.throttles.asLeader) return quotas.leaderQuota
  return partition.isAdding(replicaId)
    ? quotas.findMoveQuotas?.(partition.topic)?.[isOwn ? 'received' : 'sent']
    : undefined
}

export class ReplicationQuota {
  /** All bytes that the quota has counted. */
  totalBytes = 0
  readonly #options: ReplicationQuotaOptions
  /** Bytes that were sent beyond the rate. */
  #owed = 0
  /**
   * The same for in-sync replicas. This debt is capped, because nothing stops them from exceeding the rate for hours.
   */
  #owedInSync = 0
  #sinceMs: number

  constructor(options: ReplicationQuotaOptions) {
    this.#options = options
    this.#sinceMs = options.nowMs()
  }

  get isExceeded(): boolean {
    const { bytesPerSecond, windowSeconds } = this.#options
    this.#settle()
    return this.#owed + this.#owedInSync >= bytesPerSecond() * windowSeconds()
  }

  record(bytes: number, { isInSync }: { readonly isInSync: boolean }): void {
    const { bytesPerSecond, windowSeconds, windows } = this.#options
    this.#settle()
    if (isInSync) this.#owedInSync = Math.min(this.#owedInSync + bytes, bytesPerSecond() * windowSeconds() * windows())
    else this.#owed += bytes
    this.totalBytes += bytes
  }

  #settle(): void {
    const { nowMs, bytesPerSecond } = this.#options
    const now = nowMs()
    const allowed = ((now - this.#sinceMs) / 1000) * bytesPerSecond()
    this.#owed = Math.max(0, this.#owed - Math.max(0, allowed - this.#owedInSync))
    this.#owedInSync = Math.max(0, this.#owedInSync - allowed)
    this.#sinceMs = now
  }
}

/**
 * True if `leader.` or `follower.replication.throttled.replicas` includes the replica. Each entry is `*` or
 * `partition:broker`.
 */
export function isThrottled(replicas: readonly string[], partition: number, brokerId: number): boolean {
  return replicas.some((entry) => entry.trim() === '*' || entry.trim() === `${partition}:${brokerId}`)
}
