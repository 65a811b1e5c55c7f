// The replicated state of a consumer group (KIP-848): its members, the target assignment, and the owner of each
// partition. It is kept in timeline collections, which only replay changes. The state must not depend on a record order
// that compaction can change, so a partition belongs to the member that claimed it last, and only that member can
// release it.
import type { SnapshotRegistry, Uuid } from '@odradek/base'
import { TimelineCell, TimelineMap } from '@odradek/base'
import { AssignedGroup } from '../group/assigned-group.ts'
import { TopicLists } from '../group/topic-lists.ts'
import type { ConsumerMember, HeldPartitions, MemberProgress, Partitions } from './member.ts'
import { isReconciled, NEW_PROGRESS, newMember, progressFrom, subscriptionFrom } from './member.ts'
import { type ConsumerGroupRecord, consumerRecord } from './records.ts'

export type ConsumerGroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable'

export interface ResolvedRegex {
  readonly topics: readonly string[]
  /** The offset of the metadata image that the topics were matched against. */
  readonly version: number
  readonly timestampMs: number
}

const NO_PARTITIONS: Partitions = new Map()

export class ConsumerGroup extends AssignedGroup<ConsumerMember, Partitions> {
  readonly type = 'consumer'
  readonly regexes: TimelineMap<string, ResolvedRegex>
  readonly #staticMembers: TimelineMap<string, string>
  readonly #registry: SnapshotRegistry
  /** Member ids by topic, then by partition. */
  readonly #owners: TimelineMap<Uuid, TimelineMap<number, string>>
  readonly #hasTopicsRecord: TimelineCell<boolean>
  readonly #topicLists: TopicLists

  constructor(registry: SnapshotRegistry, groupId: string) {
    super(registry, groupId)
    this.#registry = registry
    this.regexes = new TimelineMap(registry)
    this.#staticMembers = new TimelineMap(registry)
    this.#owners = new TimelineMap(registry)
    this.#hasTopicsRecord = new TimelineCell(registry, false)
    this.#topicLists = new TopicLists(registry)
  }

  stateAt(offset?: number): ConsumerGroupState {
    if (this.isEmpty(offset)) return 'Empty'
    const targetEpoch = this.targetEpochAt(offset)
    if (this.epochAt(offset) > targetEpoch) return 'Assigning'
    for (const member of this.members.values(offset)) {
      if (!isReconciled(member, targetEpoch)) return 'Reconciling'
    }
    return 'Stable'
  }

  targetAssignment(memberId: string, offset?: number): Partitions {
    return this.targets.get(memberId, offset) ?? NO_PARTITIONS
  }

  staticMember(instanceId: string): ConsumerMember | undefined {
    const memberId = this.#staticMembers.get(instanceId)
    return memberId === undefined ? undefined : this.members.get(memberId)
  }

  /** True if another member still holds the partition. */
  isHeldByOther(memberId: string, topicId: Uuid, partition: number): boolean {
    const owner = this.#owners.get(topicId)?.get(partition)
    return owner !== undefined && owner !== memberId
  }

  replay(record: ConsumerGroupRecord): void {
    const { of } = record
    switch (record.part) {
      case 'group':
        if (record.value !== null) this.replayEpoch(record.value)
        break
      case 'topics':
        this.#hasTopicsRecord.set(record.value !== null)
        break
      case 'member':
        if (record.value === null) this.#forget(of)
        else this.#setMember({ ...(this.members.get(of) ?? newMember(of)), ...subscriptionFrom(record.value) })
        break
      case 'targetEpoch':
        this.replayTargetEpoch(record.value)
        break
      case 'target':
        if (record.value === null) this.targets.delete(of)
        else
          this.targets.set(
            of,
            new Map(record.value.topicPartitions.map(({ topicId, partitions }) => [topicId, new Set(partitions)]))
          )
        break
      case 'held':
        if (record.value !== null) this.#replayHeld(of, progressFrom(record.value))
        else if (this.members.has(of)) this.#replayHeld(of, NEW_PROGRESS)
        break
      case 'regex':
        if (record.value === null) this.regexes.delete(of)
        else
          this.regexes.set(of, {
            topics: record.value.topics,
            version: record.value.version,
            timestampMs: record.value.timestamp
          })
    }
  }

  /** The records that delete the group, with its own record last. */
  tombstones(): ConsumerGroupRecord[] {
    const { groupId } = this
    const records: ConsumerGroupRecord[] = []
    for (const memberId of this.members.keys()) records.push(consumerRecord('held', groupId, memberId, null))
    for (const memberId of this.targets.keys()) records.push(consumerRecord('target', groupId, memberId, null))
    records.push(consumerRecord('targetEpoch', groupId, '', null))
    for (const memberId of this.members.keys()) records.push(consumerRecord('member', groupId, memberId, null))
    for (const regex of this.regexes.keys()) records.push(consumerRecord('regex', groupId, regex, null))
    if (this.#hasTopicsRecord.get()) records.push(consumerRecord('topics', groupId, '', null))
    records.push(consumerRecord('group', groupId, '', null))
    return records
  }

  #setMember(member: ConsumerMember): void {
    const before = this.members.get(member.memberId)
    const topics = this.#topicLists.acquire(member.topics)
    this.#topicLists.release(before?.topics)
    if (before?.instanceId !== member.instanceId) {
      if (before !== undefined) this.#forgetInstance(before)
      if (member.instanceId !== null) this.#staticMembers.set(member.instanceId, member.memberId)
    }
    this.members.set(member.memberId, { ...member, topics })
  }

  #forget(memberId: string): void {
    const member = this.members.get(memberId)
    if (member === undefined) return
    this.#release(member, NEW_PROGRESS)
    this.#forgetInstance(member)
    this.#topicLists.release(member.topics)
    this.members.delete(memberId)
  }

  /** Releases the member's instance id, unless a new member has already taken it over. */
  #forgetInstance({ memberId, instanceId }: ConsumerMember): void {
    if (instanceId !== null && this.#staticMembers.get(instanceId) === memberId) this.#staticMembers.delete(instanceId)
  }

  #replayHeld(memberId: string, progress: MemberProgress): void {
    // After compaction, the member's subscription record follows this record if the subscription has changed since.
    const member = this.members.get(memberId) ?? newMember(memberId)
    this.#release(member, progress)
    this.members.set(memberId, { ...member, ...progress })
    this.#claim(memberId, progress.assigned)
    this.#claim(memberId, progress.revoking)
  }

  #claim(memberId: string, partitions: HeldPartitions): void {
    for (const [topicId, held] of partitions) {
      if (!this.#owners.has(topicId)) this.#owners.set(topicId, new TimelineMap(this.#registry))
      const owners = this.#owners.get(topicId) as TimelineMap<number, string>
      for (const partition of held.keys()) {
        if (owners.get(partition) !== memberId) owners.set(partition, memberId)
      }
    }
  }

  /** Releases the member's partitions that are not in `kept`. */
  #release({ memberId, assigned, revoking }: ConsumerMember, kept: MemberProgress): void {
    for (const [topicId, held] of [...assigned, ...revoking]) {
      const owners = this.#owners.get(topicId)
      if (owners === undefined) continue
      const [keptAssigned, keptRevoking] = [kept.assigned.get(topicId), kept.revoking.get(topicId)]
      for (const partition of held.keys()) {
        const isKept = keptAssigned?.has(partition) || keptRevoking?.has(partition)
        if (!isKept && owners.get(partition) === memberId) owners.delete(partition)
      }
      if (owners.size === 0) this.#owners.delete(topicId)
    }
  }
}
