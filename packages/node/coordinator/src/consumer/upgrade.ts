// A classic group becomes a consumer group when the first member with the new protocol joins (KIP-848). The other
// members keep their partitions, and each partition gets at most one owner. The classic assignment remains the target
// only if the group is stable and that assignment lists each subscribed partition once.
import { SnapshotRegistry, type Uuid } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import { ConsumerGroupTargetAssignmentMetadataValue, ErrorCode } from '@odradek/protocol'
import type { ClassicGroup, ClassicMember, MemberProtocol } from '../classic/classic-group.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { groupTombstone } from '../group/records.ts'
import { type ClassicSubscription, decodeSubscription, partitionsOfAssignment } from './classic-protocol.ts'
import { ConsumerGroup } from './consumer-group.ts'
import { groupRecord, scheduleSession } from './epochs.ts'
import {
  type ConsumerMember,
  heldSince,
  MemberState,
  newMember,
  type Partitions,
  progressValue,
  subscriptionValue
} from './member.ts'
import { type ConsumerGroupRecord, consumerRecord } from './records.ts'
import { targetRecord } from './target.ts'
import { SubscribedTopics } from './topics.ts'

interface Upgrade {
  readonly group: ConsumerGroup
  readonly records: readonly GroupRecord[]
  /**
   * Discards the classic membership. It is a callback because a rejected heartbeat must leave that membership intact.
   */
  readonly onAccepted: () => void
}

/** Converts the classic group to a consumer group, with the necessary records, or returns why that is impossible. */
export function upgrade(state: GroupState, groupId: string): Upgrade | string {
  const { canUpgrade, membersMax } = state.config.consumer
  const classic = state.classicGroup(groupId)
  if (!canUpgrade) return 'group.consumer.migration.policy forbids it'
  if (classic?.usesConsumerProtocol !== true) return 'its members do not use the consumer protocol type'
  if (classic.members.size > membersMax) return 'it has more members than group.consumer.max.size allows'

  const image = state.image()
  const holdings = readHoldings(state, classic)
  if (typeof holdings === 'string') return holdings

  const epoch = Math.max(classic.generationId, 1)
  const owners = new Owners(image)
  const assigned = holdings.map(({ assignment }) => owners.claim(assignment))
  const { hasConflict } = owners
  const members = holdings.map((holding, index) => {
    // A cooperative member still consumes a partition that it is giving up, although no assignment lists it.
    const revoking = owners.claim(holding.subscription.owned)
    return toConsumerMember(holding, { epoch, assigned: assigned[index], revoking })
  })

  const group = new ConsumerGroup(new SnapshotRegistry(), groupId)
  const topics = new SubscribedTopics(state, group)
  const subscribed = new Set(topics.subscribedIds(members).flat())
  const isCovered = (topicId: Uuid): boolean =>
    assigned.reduce((sum, each) => sum + (each.get(topicId)?.size ?? 0), 0) ===
    image.topicById(topicId)?.partitions.size
  const isComplete = classic.state === 'Stable' && !hasConflict && subscribed.values().every(isCovered)

  const target = ConsumerGroupTargetAssignmentMetadataValue.create({ assignmentEpoch: epoch, assignmentTimestamp: 0 })
  const records: ConsumerGroupRecord[] = [
    ...members.flatMap((member, index) => [
      consumerRecord('member', groupId, member.memberId, subscriptionValue(member)),
      targetRecord(groupId, member.memberId, assigned[index]),
      consumerRecord('held', groupId, member.memberId, progressValue(member))
    ]),
    consumerRecord('targetEpoch', groupId, '', target),
    // Without the hash of its topics, the group starts a new epoch and computes a new target assignment.
    groupRecord(groupId, epoch, isComplete ? topics.hash(members) : 0n)
  ]
  for (const record of records) group.replay(record)
  const onAccepted = (): void => {
    state.log('INFO', groupId, `becomes a consumer group with ${members.length} members of the classic protocol`)
    // Members with a parked request rejoin, and get their generation from the consumer group.
    state.endMembership(groupId, ErrorCode.REBALANCE_IN_PROGRESS)
    for (const member of members) scheduleSession(state, groupId, member)
  }
  return { group, records: [groupTombstone(groupId), ...records], onAccepted }
}

/** What a classic member has requested and received. */
interface Holding {
  readonly member: ClassicMember
  /** The group's protocol is first, because the member's next SyncGroup names it. */
  readonly protocols: readonly MemberProtocol[]
  readonly subscription: ClassicSubscription
  readonly assignment: Partitions
}

function readHoldings(state: GroupState, classic: ClassicGroup): Holding[] | string {
  // An abandoned rebalance clears the assignments in memory, while cooperative members keep their partitions.
  const stored = state.groups.get(classic.groupId)
  const storedMembers = stored?.type === 'classic' ? stored.value.members : []
  const written = new Map(storedMembers.map(({ memberId, assignment }) => [memberId, assignment]))
  const rank = ({ name }: MemberProtocol): number => (name === classic.protocolName ? 0 : 1)

  const holdings: Holding[] = []
  for (const member of classic.members.values()) {
    const protocols = member.protocols.toSorted((a, b) => rank(a) - rank(b))
    const subscription = decodeSubscription(protocols[0].metadata, state.image())
    const bytes = member.assignment.length > 0 ? member.assignment : (written.get(member.memberId) ?? member.assignment)
    const assignment = partitionsOfAssignment(bytes, state.image())
    if (subscription === undefined) return `the subscription of member ${member.memberId} cannot be read`
    if (assignment === undefined) return 'its assignor adds custom user data, so switch to a built-in assignor first'
    holdings.push({ member, protocols, subscription, assignment })
  }
  return holdings
}

function toConsumerMember(
  { member, protocols, subscription }: Holding,
  {
    epoch,
    assigned,
    revoking
  }: { readonly epoch: number; readonly assigned: Partitions; readonly revoking: Partitions }
): ConsumerMember {
  const { memberId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = member
  return {
    ...newMember(memberId),
    instanceId: member.groupInstanceId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    rackId: subscription.rackId,
    topics: subscription.topics,
    classic: { sessionTimeoutMs, supportedProtocols: protocols.map(({ name, metadata }) => ({ name, metadata })) },
    epoch,
    previousEpoch: epoch,
    state: revoking.size > 0 ? MemberState.UNREVOKED_PARTITIONS : MemberState.STABLE,
    assigned: heldSince(epoch, assigned),
    revoking: heldSince(epoch, revoking)
  }
}

/** Gives each existing partition to the first member that claims it. */
class Owners {
  /** True once a partition has been claimed twice. */
  hasConflict = false
  readonly #image: MetadataImage
  readonly #claimed = new Map<Uuid, Set<number>>()

  constructor(image: MetadataImage) {
    this.#image = image
  }

  /** Returns the partitions that were free. */
  claim(partitions: Partitions): Partitions {
    const granted = new Map<Uuid, Set<number>>()
    for (const [topicId, indexes] of partitions) {
      const claimed = this.#claimed.getOrInsert(topicId, new Set())
      for (const index of indexes) {
        if (this.#image.topicById(topicId)?.partitions.get(index) === undefined) continue
        if (claimed.has(index)) this.hasConflict = true
        else granted.getOrInsert(topicId, new Set()).add(index)
        claimed.add(index)
      }
    }
    return granted
  }
}
