// The committed offsets of a shard's groups, and the pending offsets of open transactions, in timeline collections that
// only replay changes. In Apache Kafka: OffsetMetadataManager.
import type { SnapshotRegistry, Uuid } from '@odradek/base'
import { TimelineCell, TimelineMap, TimelineSet } from '@odradek/base'
import type { OffsetCommitRecord } from '../group/records.ts'

export interface CommittedOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** -1 when the client did not send it. */
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitTimestampMs: number
  /** -1 unless the commit contained an expiry (OffsetCommit up to version 4). */
  readonly expireTimestampMs: number
  /** All zero when the record does not contain it. */
  readonly topicId: Uuid
  /**
   * The offset of the commit's record in `__consumer_offsets`. Between a plain and a transactional commit, the later
   * record wins.
   */
  readonly recordOffset: number
  /** The time of the first commit of this offset that the log still has. */
  changedAtMs: number
  /** The time since the previous commit, or 0. Like `changedAtMs`, it is set when the commit takes effect. */
  commitIntervalMs: number
}

/** Offsets by {@link offsetKey}. */
export type GroupOffsets = TimelineMap<string, CommittedOffset>

type PendingCommit = CommittedOffset & { readonly groupId: string }

/** The number of offsets that one step of sliced work visits. */
export const SLICE_OFFSETS = 2_000

const NO_PRODUCER_ID = -1
const OFFSET_BYTES = 250
/** A pending commit is stored in three more collections. */
const PENDING_FACTOR = 3

export function offsetKey(topic: string, partition: number): string {
  return `${partition}:${topic}`
}

export class OffsetStore {
  readonly #registry: SnapshotRegistry
  readonly #byGroup: TimelineMap<string, GroupOffsets>
  /** The number of committed offsets by topic, then by group. */
  readonly #byTopic: TimelineMap<string, TimelineMap<string, number>>
  /** Pending commits by producer id, then by group and partition. */
  readonly #pending: TimelineMap<number, TimelineMap<string, PendingCommit>>
  /** Producers with a pending commit, by group, then by partition. */
  readonly #openTransactions: TimelineMap<string, TimelineMap<string, TimelineSet<number>>>
  readonly #size: TimelineCell<number>

  readonly #count: (groupId: string, bytes: number) => void

  /** `count` is called with each change in a group's memory usage. */
  constructor(registry: SnapshotRegistry, count: (groupId: string, bytes: number) => void) {
    this.#count = count
    this.#registry = registry
    this.#byGroup = new TimelineMap(registry)
    this.#byTopic = new TimelineMap(registry)
    this.#pending = new TimelineMap(registry)
    this.#openTransactions = new TimelineMap(registry)
    this.#size = new TimelineCell(registry, 0)
  }

  /** Committed offsets of all groups. */
  get size(): number {
    return this.#size.get()
  }

  get(groupId: string, topic: string, partition: number): CommittedOffset | undefined {
    return this.#byGroup.get(groupId)?.get(offsetKey(topic, partition))
  }

  ofGroup(groupId: string, epoch?: number): GroupOffsets | undefined {
    return this.#byGroup.get(groupId, epoch)
  }

  /** The groups with committed offsets, of any topic or of one. */
  groupIds(topic?: string): string[] {
    return [...((topic === undefined ? this.#byGroup : this.#byTopic.get(topic))?.keys() ?? [])]
  }

  ofTopic(groupId: string, topic: string): CommittedOffset[] {
    const count = this.#byTopic.get(topic)?.get(groupId) ?? 0
    const found: CommittedOffset[] = []
    const offsets = this.#byGroup.get(groupId)
    // Partitions are numbered from 0, so looking them up usually ends long before a scan of the group would.
    for (let partition = 0; offsets !== undefined && found.length < count; partition++) {
      if (partition > offsets.size) return [...offsets.values()].filter((committed) => committed.topic === topic)
      const committed = offsets.get(offsetKey(topic, partition))
      if (committed !== undefined) found.push(committed)
    }
    return found
  }

  /** Commits of open transactions, of all producers. */
  *pendingCommits(): IterableIterator<PendingCommit> {
    for (const commits of this.#pending.values()) yield* commits.values()
  }

  pendingOfTopic(groupId: string, topic: string): CommittedOffset[] {
    const found: CommittedOffset[] = []
    for (const [key, producers] of this.#openTransactions.get(groupId) ?? []) {
      if (!key.endsWith(topic)) continue
      for (const producerId of producers) {
        const commit = this.#pending.get(producerId)?.get(pendingKey(groupId, key))
        if (commit?.topic === topic) found.push(commit)
      }
    }
    return found
  }

  hasOpenTransactions(groupId: string): boolean {
    return this.#openTransactions.has(groupId)
  }

  /** Returns whether an open transaction has a commit for this partition. */
  isUnstable(groupId: string, topic: string, partition: number): boolean {
    return this.#openTransactions.get(groupId)?.has(offsetKey(topic, partition)) ?? false
  }

  /** Partitions of the group that have commits of open transactions. */
  unstablePartitions(groupId: string): { topic: string; partition: number }[] {
    return Array.from(this.#openTransactions.get(groupId)?.keys() ?? [], (key) => {
      const colon = key.indexOf(':')
      return { topic: key.slice(colon + 1), partition: Number(key.slice(0, colon)) }
    })
  }

  replay(recordOffset: number, producerId: number, { key, value }: OffsetCommitRecord): void {
    if (value === null) {
      this.#remove(key.group, offsetKey(key.topic, key.partition))
      return
    }
    const committed = {
      topic: key.topic,
      partition: key.partition,
      offset: value.offset,
      leaderEpoch: value.leaderEpoch,
      metadata: value.metadata,
      commitTimestampMs: value.commitTimestamp,
      expireTimestampMs: value.expireTimestamp,
      topicId: value.topicId,
      recordOffset,
      changedAtMs: value.commitTimestamp,
      commitIntervalMs: 0
    }
    if (producerId === NO_PRODUCER_ID) this.#put(key.group, committed)
    else this.#putPending(producerId, { ...committed, groupId: key.group })
  }

  replayEndTransactionMarker(producerId: number, isCommit: boolean): void {
    const commits = this.#pending.get(producerId)
    if (commits === undefined) return
    this.#pending.delete(producerId)
    for (const { groupId, ...committed } of commits.values()) {
      const key = offsetKey(committed.topic, committed.partition)
      this.#closeTransaction(groupId, key, producerId)
      this.#count(groupId, -PENDING_FACTOR * offsetBytes(groupId, committed))
      // After compaction, a later plain commit can be before the transactional one in the log.
      const existing = this.#byGroup.get(groupId)?.get(key)
      if (isCommit && (existing === undefined || committed.recordOffset > existing.recordOffset))
        this.#put(groupId, committed)
    }
  }

  #put(groupId: string, committed: CommittedOffset): void {
    let offsets = this.#byGroup.get(groupId)
    if (offsets === undefined) {
      offsets = new TimelineMap(this.#registry)
      this.#byGroup.set(groupId, offsets)
    }
    const before = offsets.set(offsetKey(committed.topic, committed.partition), committed)
    if (before === undefined) this.#countOffset(groupId, committed.topic, 1)
    else committed.commitIntervalMs = committed.commitTimestampMs - before.commitTimestampMs
    if (before?.offset === committed.offset) committed.changedAtMs = before.changedAtMs
    const change = offsetBytes(groupId, committed) - offsetBytes(groupId, before)
    if (change !== 0) this.#count(groupId, change)
  }

  #countOffset(groupId: string, topic: string, change: 1 | -1): void {
    this.#size.set(this.#size.get() + change)
    let groups = this.#byTopic.get(topic)
    if (groups === undefined) {
      groups = new TimelineMap(this.#registry)
      this.#byTopic.set(topic, groups)
    }
    const count = (groups.get(groupId) ?? 0) + change
    if (count > 0) groups.set(groupId, count)
    else groups.delete(groupId)
    if (groups.size === 0) this.#byTopic.delete(topic)
  }

  #putPending(producerId: number, commit: PendingCommit): void {
    const key = offsetKey(commit.topic, commit.partition)
    let commits = this.#pending.get(producerId)
    if (commits === undefined) {
      commits = new TimelineMap(this.#registry)
      this.#pending.set(producerId, commits)
    }
    const before = commits.set(pendingKey(commit.groupId, key), commit)
    this.#count(
      commit.groupId,
      PENDING_FACTOR * (offsetBytes(commit.groupId, commit) - offsetBytes(commit.groupId, before))
    )
    let partitions = this.#openTransactions.get(commit.groupId)
    if (partitions === undefined) {
      partitions = new TimelineMap(this.#registry)
      this.#openTransactions.set(commit.groupId, partitions)
    }
    let producers = partitions.get(key)
    if (producers === undefined) {
      producers = new TimelineSet(this.#registry)
      partitions.set(key, producers)
    }
    producers.add(producerId)
  }

  /** A tombstone also removes the pending commits of the partition. */
  #remove(groupId: string, key: string): void {
    const offsets = this.#byGroup.get(groupId)
    const committed = offsets?.get(key)
    if (committed !== undefined && offsets?.delete(key)) {
      this.#count(groupId, -offsetBytes(groupId, committed))
      this.#countOffset(groupId, committed.topic, -1)
      if (offsets.size === 0) this.#byGroup.delete(groupId)
    }
    for (const producerId of [...(this.#openTransactions.get(groupId)?.get(key) ?? [])]) {
      const commits = this.#pending.get(producerId)
      this.#count(groupId, -PENDING_FACTOR * offsetBytes(groupId, commits?.get(pendingKey(groupId, key))))
      commits?.delete(pendingKey(groupId, key))
      this.#closeTransaction(groupId, key, producerId)
    }
  }

  #closeTransaction(groupId: string, key: string, producerId: number): void {
    const partitions = this.#openTransactions.get(groupId)
    const producers = partitions?.get(key)
    if (partitions === undefined || producers === undefined) return
    producers.delete(producerId)
    if (producers.size > 0) return
    partitions.delete(key)
    if (partitions.size === 0) this.#openTransactions.delete(groupId)
  }
}

/** The group id is included, because each tombstone repeats it when the offsets expire. */
function offsetBytes(groupId: string, committed: CommittedOffset | undefined): number {
  return committed === undefined
    ? 0
    : OFFSET_BYTES + groupId.length + 2 * (committed.topic.length + committed.metadata.length)
}

/** The group id comes last, because it may contain any character. */
function pendingKey(groupId: string, key: string): string {
  return `${key.length}:${key}${groupId}`
}
