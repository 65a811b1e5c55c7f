// A share group (KIP-932) as stored in the log. All members can read the same partitions, so nothing has to be revoked
// before another member gets it.
import { type SnapshotRegistry, TimelineCell, type Uuid } from '@odradek/base'
import { ShareGroupCurrentMemberAssignmentValue, ShareGroupMemberMetadataValue } from '@odradek/protocol'
import type { Partitions } from '../consumer/member.ts'
import { AssignedGroup } from '../group/assigned-group.ts'
import { NO_TOPICS, TopicLists } from '../group/topic-lists.ts'
import { type ShareGroupRecord, shareRecord } from './records.ts'
import { NO_SHARED_PARTITIONS, type SharedPartitions, sharedFrom } from './shared-partitions.ts'

export interface ShareMember {
  readonly memberId: string
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Sorted, without duplicates. */
  readonly topics: readonly string[]
  /** Share groups subscribe by name only. */
  readonly regex: ''
  /** 0 until the first assignment. */
  readonly epoch: number
  readonly previousEpoch: number
  readonly assigned: Partitions
}

const NO_PARTITIONS: Partitions = new Map()

export function newShareMember(memberId: string): ShareMember {
  return {
    memberId,
    rackId: null,
    clientId: '',
    clientHost: '',
    topics: NO_TOPICS,
    regex: '',
    epoch: 0,
    previousEpoch: -1,
    assigned: NO_PARTITIONS
  }
}

export class ShareGroup extends AssignedGroup<ShareMember, Partitions> {
  readonly type = 'share'
  readonly #shared: TimelineCell<SharedPartitions>
  readonly #topicLists: TopicLists
  readonly #revision: TimelineCell<object>

  constructor(registry: SnapshotRegistry, groupId: string) {
    super(registry, groupId)
    this.#shared = new TimelineCell(registry, NO_SHARED_PARTITIONS)
    this.#topicLists = new TopicLists(registry)
    this.#revision = new TimelineCell<object>(registry, {})
  }

  /** Another object after each change, except for changes of a member's current assignment. */
  get revision(): object {
    return this.#revision.get()
  }

  get shared(): SharedPartitions {
    return this.#shared.get()
  }

  sharedAt(offset: number): SharedPartitions {
    return this.#shared.get(offset)
  }

  stateAt(offset?: number): 'Empty' | 'Stable' {
    return this.isEmpty(offset) ? 'Empty' : 'Stable'
  }

  targetAssignment(memberId: string): Partitions {
    return this.targets.get(memberId) ?? NO_PARTITIONS
  }

  replay(record: ShareGroupRecord): void {
    const { of } = record
    if (record.part !== 'held') this.#revision.set({})
    switch (record.part) {
      case 'group':
        if (record.value !== null) this.replayEpoch(record.value)
        break
      case 'member':
        this.#replayMember(of, record.value)
        break
      case 'targetEpoch':
        this.replayTargetEpoch(record.value)
        break
      case 'target':
        if (record.value === null) this.targets.delete(of)
        else this.targets.set(of, partitionsFrom(record.value.topicPartitions))
        break
      case 'held': {
        // After compaction, the member's subscription record follows this record if the subscription has changed since.
        const member = this.members.get(of) ?? (record.value === null ? undefined : newShareMember(of))
        if (member !== undefined) this.members.set(of, { ...member, ...progressFrom(record.value) })
        break
      }
      case 'partitions':
        this.#shared.set(record.value === null ? NO_SHARED_PARTITIONS : sharedFrom(record.value))
    }
  }

  #replayMember(memberId: string, value: ShareGroupMemberMetadataValue | null): void {
    const before = this.members.get(memberId) ?? newShareMember(memberId)
    if (value === null) {
      this.members.delete(memberId)
    } else {
      const { rackId, clientId, clientHost } = value
      const topics = this.#topicLists.acquire(value.subscribedTopicNames)
      this.members.set(memberId, { ...before, rackId, clientId, clientHost, topics })
    }
    this.#topicLists.release(before.topics)
  }

  /** The records that delete the group, with its own record last. */
  tombstones(): ShareGroupRecord[] {
    const { groupId } = this
    return [
      ...Array.from(this.members.keys(), (memberId) => memberTombstones(groupId, memberId)).flat(),
      shareRecord('targetEpoch', groupId, '', null),
      shareRecord('partitions', groupId, '', null),
      shareRecord('group', groupId, '', null)
    ]
  }
}

/** The records that remove a member from its group. */
export function memberTombstones(groupId: string, memberId: string): ShareGroupRecord[] {
  return [
    shareRecord('held', groupId, memberId, null),
    shareRecord('target', groupId, memberId, null),
    shareRecord('member', groupId, memberId, null)
  ]
}

export function memberRecord(
  groupId: string,
  { memberId, rackId, clientId, clientHost, topics }: ShareMember
): ShareGroupRecord {
  const value = ShareGroupMemberMetadataValue.create({
    rackId,
    clientId,
    clientHost,
    subscribedTopicNames: [...topics]
  })
  return shareRecord('member', groupId, memberId, value)
}

export function heldRecord(
  groupId: string,
  { memberId, epoch, previousEpoch, assigned }: ShareMember
): ShareGroupRecord {
  const value = ShareGroupCurrentMemberAssignmentValue.create({
    memberEpoch: epoch,
    previousMemberEpoch: previousEpoch,
    assignedPartitions: listPartitions(assigned)
  })
  return shareRecord('held', groupId, memberId, value)
}

export function listPartitions(partitions: Partitions): { topicId: Uuid; partitions: number[] }[] {
  return Array.from(partitions, ([topicId, of]) => ({ topicId, partitions: [...of].sort((a, b) => a - b) }))
}

function partitionsFrom(topics: readonly { topicId: Uuid; partitions: readonly number[] }[]): Partitions {
  return new Map(topics.map(({ topicId, partitions }) => [topicId, new Set(partitions)]))
}

function progressFrom(
  value: ShareGroupCurrentMemberAssignmentValue | null
): Pick<ShareMember, 'epoch' | 'previousEpoch' | 'assigned'> {
  if (value === null) return { epoch: 0, previousEpoch: -1, assigned: NO_PARTITIONS }
  return {
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    assigned: partitionsFrom(value.assignedPartitions)
  }
}
