// All share partitions and share sessions on this broker. A group's partitions are cached only while the group has a
// session here. Without a session, an administrator may reset or delete the group's offsets, and this broker is not
// notified.
import { topicIdPartitionKey } from '@odradek/base'
import type { ShareStateStore } from '@odradek/coordinator'
import { ErrorCode } from '@odradek/protocol'
import type { TimeRecorder } from '@odradek/transport'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { missingPartitionCode } from '../replica/topic-lookup.ts'
import { heapLimit } from '../request/heap-limit.ts'
import type { DeadLetters } from './dead-letters.ts'
import { OpenBatches } from './open-batches.ts'
import type { QueueHooks, Releases } from './queue-hooks.ts'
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
  /** Without these hooks, a group with the name of its topic is like any other. */
  queues: QueueHooks | undefined
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #store: ShareStateStore
  readonly #deadLetters: Pick<DeadLetters, 'write'>
  /** By group id, then by the name of the partition. */
  readonly #groups = new Map<string, Map<string, SharePartition>>()

  constructor({ cluster, replicas, store, deadLetters }: SharePartitionsOptions) {
    this.#cluster = cluster
    this.#replicas = replicas
    this.#deadLetters = deadLetters
    this.#store = store
    this.sessions = new ShareSessions(
      () => cluster.config.get('group.share.max.share.sessions'),
      heapLimit('shareSessions')
    )
  }

  /** The group's view of the partition, loaded or not; an error code where this broker does not lead it. */
  open(groupId: string, wanted: SharedTopicPartition, workerStartMs?: number): SharePartition | number {
    const shared = this.#open(groupId, wanted, workerStartMs)
    if (typeof shared !== 'number' && groupId === shared.partition.topic)
      this.queues?.onOpened(shared.partition, shared)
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
      limiter: groupId === partition.topic ? this.queues?.openLimiter(partition) : undefined,
      listCancelled: groupId === partition.topic ? () => this.queues?.listCancelled(partition) ?? [] : undefined,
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

  /** Defined for the partition that has the ids of the group's queue. */
  findReleases({ groupId, partition }: SharePartition): Releases | undefined {
    return groupId === partition.topic ? this.queues?.findReleases(partition) : undefined
  }

  /** Lets the waiting fetches of a group check again whether they may acquire records. */
  wake(groupId: string): void {
    for (const shared of this.#groups.get(groupId)?.values() ?? []) shared.wake()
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
    for (const partitions of this.#groups.values()) {
      for (const partition of partitions.values()) partition.close()
    }
    this.#groups.clear()
  }
}
