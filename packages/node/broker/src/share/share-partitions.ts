// All share partitions and share sessions on this broker. A group's partitions are cached only while the group has a
// session here. Without a session, an administrator may reset or delete the group's offsets, and this broker is not
// notified.
import { topicIdPartitionKey } from '@odradek/base'

import type { ShareStateStore } from '@odradek/coordinator'
import { CONFIG_RESOURCE_TOPIC, type MetadataDelta } from '@odradek/metadata'
import { ErrorCode, findActivePause, type HoldReason, parseRate, QUEUE_SETTINGS, QueueSetting } from '@odradek/protocol'
import type { TimeRecorder } from '@odradek/transport'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { findDelivery } from '../queue/delivery/deliveries.ts'
import { QueueLimiter } from '../queue/limits/queue-limiter.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { missingPartitionCode } from '../replica/topic-lookup.ts'
import { heapLimit } from '../request/heap-limit.ts'
import type { DeadLetters } from './dead-letters.ts'
import { OpenBatches } from './open-batches.ts'
import { SharePartition } from './share-partition.ts'
import { type SharedTopicPartition, type ShareSession, ShareSessions } from './share-sessions.ts'
import { followShareSettings } from './share-settings.ts'

interface SharePartitionsOptions {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly store: ShareStateStore
  readonly deadLetters: Pick<DeadLetters, 'write'>
}

export class SharePartitions {
  readonly sessions: ShareSessions
  readonly openBatches = new OpenBatches<SharePartition>()
  /** The number of records that members have acknowledged, by the type of the acknowledgement. */
  readonly acknowledged = [0, 0, 0, 0, 0]
  /** The number of sessions that have ended with their connection. */
  evictions = 0
  /** Gets the time for loading the state of each partition. */
  loadTimes: TimeRecorder | undefined
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #store: ShareStateStore
  readonly #deadLetters: Pick<DeadLetters, 'write'>
  /** By group id, then by the name of the partition. */
  readonly #groups = new Map<string, Map<string, SharePartition>>()
  readonly #limiters = new WeakMap<Partition, QueueLimiter>()
  #isClosed = false

  constructor({ cluster, replicas, store, deadLetters }: SharePartitionsOptions) {
    this.#cluster = cluster
    this.#replicas = replicas
    this.#deadLetters = deadLetters
    this.#store = store
    this.sessions = new ShareSessions(
      () => cluster.config.get('group.share.max.share.sessions'),
      heapLimit('shareSessions')
    )
    cluster.imageListeners?.add(this.#onImage)
  }

  /** The group's view of the partition, loaded or not; an error code where this broker does not lead it. */
  open(groupId: string, wanted: SharedTopicPartition, workerStartMs?: number): SharePartition | number {
    const shared = this.#open(groupId, wanted, workerStartMs)
    if (typeof shared === 'number' || groupId !== shared.partition.topic) return shared

    // The leader of a queue drops the retries of records that its workers have finished.
    const delivery = findDelivery(shared.partition)
    if (delivery !== undefined) delivery.workers = shared
    return shared
  }

  #open(groupId: string, wanted: SharedTopicPartition, workerStartMs: number | undefined): SharePartition | number {
    const partition = this.#led(wanted)
    const existing = this.#groups.get(groupId)?.get(topicIdPartitionKey(wanted))
    if (existing?.partition === partition && existing.leaderEpoch === existing.partition.leaderEpoch) return existing
    if (existing !== undefined) this.#forget(existing)
    if (typeof partition === 'number') return partition
    const opened = new SharePartition({
      world: this.#cluster.world,
      groupId,
      partition,
      store: this.#store,
      settings: followShareSettings(this.#cluster, groupId),
      limiter: groupId === partition.topic ? this.#openLimiter(partition) : undefined,
      writeDeadLetters: (letters, isWanted) => this.#deadLetters.write(groupId, partition, letters, isWanted),
      workerStartMs,
      loadTimes: this.loadTimes,
      onLost: (lost) => this.#forget(lost)
    })
    this.#groups.set(
      groupId,
      (this.#groups.get(groupId) ?? new Map<string, SharePartition>()).set(topicIdPartitionKey(wanted), opened)
    )
    return opened
  }

  /** The group's view of the partition, if a member has opened it under the current leader epoch. */
  find(groupId: string, partition: Partition): SharePartition | undefined {
    const shared = this.#groups.get(groupId)?.get(topicIdPartitionKey(partition))
    return shared?.partition === partition && shared.leaderEpoch === partition.leaderEpoch ? shared : undefined
  }

  /** Also without members. */
  isPaused(groupId: string, partition: Partition): boolean {
    const settings = groupId === partition.topic ? this.#openLimiter(partition).settings : undefined
    return settings !== undefined && findActivePause(settings, this.#cluster.world.clock.now()) !== undefined
  }

  /**
   * Call it before the group's state is read with the leader's epoch. Resolves to false if the coordinator is
   * unavailable.
   */
  async loadRate(groupId: string, partition: Partition): Promise<boolean> {
    const limiter = groupId === partition.topic ? this.#openLimiter(partition) : undefined
    return limiter?.needsLoad ? limiter.load() : true
  }

  /** The first leader of a queue stores that its rate is unused, because no worker may arrive before a restart. */
  onRole(partition: Partition): void {
    if (!partition.isLeader || partition.leaderEpoch > 0) return

    const hasRate = this.#cluster.image.configs(CONFIG_RESOURCE_TOPIC, partition.topic).has(QueueSetting.RATE)
    if (hasRate) void this.loadRate(partition.topic, partition)
  }

  #openLimiter(partition: Partition): QueueLimiter {
    const known = this.#limiters.get(partition)
    if (known?.leaderEpoch === partition.leaderEpoch) return known

    const { leaderEpoch } = partition
    const limiter = new QueueLimiter({
      cluster: this.#cluster,
      partition,
      store: this.#store,
      isCurrent: () => !this.#isClosed && partition.checkLeader(leaderEpoch) === ErrorCode.NONE,
      onStored: () => this.find(partition.topic, partition)?.wake()
    })
    this.#limiters.set(partition, limiter)
    return limiter
  }

  /** Lets the waiting fetches of a queue see its changed pause or limits. */
  readonly #onImage = ({ base, changedConfigs }: MetadataDelta): void => {
    for (const { type, name } of changedConfigs.values()) {
      const [before, after] = [base, this.#cluster.image].map((image) => image.configs(type, name))
      if (type !== CONFIG_RESOURCE_TOPIC || QUEUE_SETTINGS.every((key) => before.get(key) === after.get(key))) continue

      const partition = this.#replicas.get(name, 0)
      const hasLedBefore = partition?.isLeader && partition.leaderEpoch === base.partition(name, 0)?.leaderEpoch
      if (hasLedBefore && before.get(QueueSetting.RATE) !== after.get(QueueSetting.RATE)) {
        this.#openLimiter(partition).onRateChanged({
          isNew: parseRate(before.get(QueueSetting.RATE) ?? '') === undefined
        })
      }
      for (const shared of this.#groups.get(name)?.values() ?? []) shared.wake()
    }
  }

  /** The pause or limit that keeps a waiting job from starting, if this broker leads partition 0 and has workers. */
  findHoldReason(topic: string): HoldReason | undefined {
    const partition = this.#replicas.get(topic, 0)
    const shared = partition?.isLeader ? this.find(topic, partition) : undefined
    if (partition === undefined || shared === undefined) return undefined

    const nowMs = this.#cluster.world.clock.now()
    const jobs = findDelivery(partition)?.jobs
    const hasDueJob = (jobs?.findNextJobMs(nowMs) ?? Infinity) <= nowMs
    if (hasDueJob || shared.countAvailable(partition.log.lastStableOffset) > 0) return shared.heldBy
    return jobs?.isHeldByGroup(nowMs) ? (shared.heldBy ?? 'group') : undefined
  }

  #led({ topicId, partition: index }: SharedTopicPartition): Partition | number {
    const replicas = this.#replicas
    const { image } = this.#cluster
    const partition = replicas.topicById(topicId)?.partitions[index]
    if (partition !== undefined) return partition.checkLeader() || partition
    const topic = image.topicById(topicId)
    return topic === undefined ? ErrorCode.UNKNOWN_TOPIC_ID : missingPartitionCode({ image, replicas }, topic, index)
  }

  #forget(shared: SharePartition): void {
    const partitions = this.#groups.get(shared.groupId)
    const name = topicIdPartitionKey(shared.partition)
    if (partitions?.get(name) === shared) partitions.delete(name)
    if (partitions?.size === 0) this.#groups.delete(shared.groupId)
    this.openBatches.drop(shared)
    shared.close()
  }

  /** Ends the session and releases the records that its member holds. With `isUnseen` their delivery does not count. */
  async end(session: ShareSession, { isUnseen = false } = {}): Promise<void> {
    const { groupId, memberId } = session
    if (!this.sessions.end(session)) return
    for (const shared of this.#groups.get(groupId)?.values() ?? []) {
      shared.workers.onSessionEnd(memberId)
      // The member may reclaim its locks from the new leader, so a former leader must not count them as lost.
      if (shared.leaderEpoch !== shared.partition.leaderEpoch) this.#forget(shared)
    }

    const partitions = [...(this.#groups.get(groupId)?.values() ?? [])]
    if (isUnseen) {
      for (const partition of partitions) partition.releaseUnseen(memberId)
    }

    if (this.sessions.hasGroup(groupId)) {
      await Promise.all(partitions.map((partition) => partition.release(memberId)))
      return
    }
    await Promise.all(partitions.map((partition) => partition.drain()))
    if (this.sessions.hasGroup(groupId)) return
    // A partition with a write was used by a later session, whose end removes it.
    for (const partition of partitions) {
      if (partition.isIdle) this.#forget(partition)
    }
  }

  /** A worker whose handlers are all busy does not fetch, but its lock requests show that it is alive. */
  onLockRequest({ groupId, memberId }: ShareSession, nowMs: number): void {
    for (const shared of this.#groups.get(groupId)?.values() ?? []) shared.workers.onLockRequest(memberId, nowMs)
  }

  onDisconnected(connectionId: string): void {
    for (const session of this.sessions.of(connectionId)) {
      this.evictions++
      void this.end(session)
    }
  }

  all(): SharePartition[] {
    return [...this.#groups.values()].flatMap((partitions) => [...partitions.values()])
  }

  close(): void {
    this.#isClosed = true
    this.#cluster.imageListeners?.delete(this.#onImage)
    for (const partitions of this.#groups.values()) {
      for (const partition of partitions.values()) partition.close()
    }
    this.#groups.clear()
  }
}
