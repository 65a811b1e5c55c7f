// The groups of a shard, as stored in the log: the last GroupMetadata record of each classic group, and the replayed
// state of the other group types. They are kept in timeline collections, which only replay changes.
import type { SnapshotRegistry } from '@odradek/base'
import { TimelineCell, TimelineMap } from '@odradek/base'
import { GroupMetadataValue } from '@odradek/protocol'
import { ConsumerGroup } from '../consumer/consumer-group.ts'
import type { ConsumerGroupRecord } from '../consumer/records.ts'
import type { ShareGroupRecord } from '../share/records.ts'
import { ShareGroup } from '../share/share-group.ts'
import type { StreamsGroupRecord } from '../streams/records.ts'
import { StreamsGroup } from '../streams/streams-group.ts'
import type { GroupMetadataRecord } from './records.ts'

export interface StoredClassicGroup {
  readonly type: 'classic'
  readonly value: GroupMetadataValue
}

export type StoredGroup = StoredClassicGroup | ConsumerGroup | ShareGroup | StreamsGroup

/** A group that exists only because of committed offsets. */
const SIMPLE_GROUP: StoredClassicGroup = {
  type: 'classic',
  value: GroupMetadataValue.create({ protocolType: '', generation: 0, protocol: null, leader: null })
}

export class GroupStore {
  readonly #registry: SnapshotRegistry
  readonly #groups: TimelineMap<string, StoredGroup>
  readonly #memberBytes: TimelineCell<number>
  readonly #toMonotonicMs: (timestampMs: number) => number

  constructor(registry: SnapshotRegistry, toMonotonicMs = (timestampMs: number) => timestampMs) {
    this.#toMonotonicMs = toMonotonicMs
    this.#registry = registry
    this.#groups = new TimelineMap(registry)
    this.#memberBytes = new TimelineCell(registry, 0)
  }

  /**
   * The approximate memory for the data of members of consumer, share and streams groups, which is kept as long as the
   * members exist.
   */
  get memberBytes(): number {
    return this.#memberBytes.get()
  }

  get size(): number {
    return this.#groups.size
  }

  get(groupId: string, epoch?: number): StoredGroup | undefined {
    return this.#groups.get(groupId, epoch)
  }

  has(groupId: string): boolean {
    return this.#groups.has(groupId)
  }

  entries(epoch?: number): IterableIterator<[string, StoredGroup]> {
    return this.#groups.entries(epoch)
  }

  groupIds(): string[] {
    return [...this.#groups.keys()]
  }

  replayGroupMetadata(record: GroupMetadataRecord): void {
    if (record.value !== null) this.#groups.set(record.groupId, { type: 'classic', value: record.value })
    // The tombstone of a classic group can outlive it in the log and precede the records of a newer group of that name.
    else if (this.#groups.get(record.groupId)?.type === 'classic') this.#groups.delete(record.groupId)
  }

  replayConsumerGroup(record: ConsumerGroupRecord): void {
    const group = this.#groups.get(record.groupId)
    if (group?.type === 'consumer') this.#replayInto(group, record)
    else if (record.value !== null) this.#replayInto(new ConsumerGroup(this.#registry, record.groupId), record)
  }

  replayShareGroup(record: ShareGroupRecord): void {
    const group = this.#groups.get(record.groupId)
    if (group?.type === 'share') this.#replayInto(group, record)
    else if (record.value !== null) this.#replayInto(new ShareGroup(this.#registry, record.groupId), record)
  }

  replayStreamsGroup(record: StreamsGroupRecord): void {
    const group = this.#groups.get(record.groupId)
    if (group?.type === 'streams') this.#replayInto(group, record)
    else if (record.value !== null) this.#replayInto(new StreamsGroup(this.#registry, record.groupId), record)
  }

  /** The tombstone of the group's own record deletes the group. */
  #replayInto<
    Rec extends { readonly groupId: string; readonly part: string; readonly of: string; readonly value: unknown }
  >(group: (ConsumerGroup | ShareGroup | StreamsGroup) & { replay(record: Rec): void }, record: Rec): void {
    if (record.value === null && record.part === 'group') {
      for (const member of group.members.values()) this.#count(-estimateBytes(member))
      this.#groups.delete(record.groupId)
      return
    }
    if (this.#groups.get(record.groupId) !== group) this.#groups.set(record.groupId, group)
    const mayAddMember = record.part === 'held' && !group.members.has(record.of)
    if (record.part !== 'member' && !mayAddMember) {
      const { targetTimestampMs } = group
      group.replay(record)
      if (group.targetTimestampMs !== targetTimestampMs)
        group.assignedAtMs.set(this.#toMonotonicMs(group.targetTimestampMs))
      return
    }
    const before = estimateBytes(group.members.get(record.of))
    group.replay(record)
    this.#count(estimateBytes(group.members.get(record.of)) - before)
  }

  #count(bytes: number): void {
    if (bytes !== 0) this.#memberBytes.set(this.#memberBytes.get() + bytes)
  }

  replayOffsetCommit(groupId: string): void {
    if (!this.#groups.has(groupId)) this.#groups.set(groupId, SIMPLE_GROUP)
  }
}

const STRING_BYTES = 24

/**
 * Estimates the size of the strings and buffers in a value. Maps, which hold assignments, are not counted, because the
 * number of partitions and tasks bounds them.
 */
export function estimateBytes(value: unknown): number {
  if (typeof value === 'string') return STRING_BYTES + value.length
  if (typeof value !== 'object' || value === null || value instanceof Map) return 0
  if (value instanceof Uint8Array) return value.length
  let sum = 0
  for (const each of Array.isArray(value) ? value : Object.values(value)) sum += estimateBytes(each)
  return sum
}
