// Computes a member's next step towards its target assignment. The member first revokes partitions, and stays in its
// epoch until it has confirmed the revocation. It then receives the partitions that are free. A partition therefore
// never has two owners (KIP-848).
import type { Uuid } from '@odradek/base'
import type { HeldPartitions, MemberProgress, Partitions } from './member.ts'
import { holdsSame, isHeldBy, isReconciled, MemberState } from './member.ts'

export interface ReconcileOptions {
  readonly targetEpoch: number
  readonly target: Partitions
  /** Returns whether another member holds the partition. */
  isHeldByOther(topicId: Uuid, partition: number): boolean
  /** The partitions that the member reports; undefined when it does not report them. */
  readonly owned: Partitions | undefined
  /** The target may be older than the subscription, because of the assignment interval. Default: all topics. */
  readonly isSubscribed?: (topicId: Uuid) => boolean
  readonly hasNewTopics?: boolean
}

/** Returns the same object when nothing changes. */
export function reconcile<Member extends MemberProgress>(member: Member, options: ReconcileOptions): Member {
  const isRevoking = member.state === MemberState.UNREVOKED_PARTITIONS && ownsAny(options.owned, member.revoking)
  if (!isRevoking && !isReconciled(member, options.targetEpoch)) return step(member, options)
  return options.hasNewTopics ? dropUnsubscribed(member, options) : member
}

/** Revokes the topics that the member has unsubscribed from, immediately and without a new epoch. */
function dropUnsubscribed<Member extends MemberProgress>(
  member: Member,
  { isSubscribed, owned }: ReconcileOptions
): Member {
  const { chosen: assigned, rest: revoking } = split(member.assigned, (topicId) => isSubscribed?.(topicId) !== false)
  if (revoking.size === 0) return member
  for (const [topicId, partitions] of member.revoking)
    revoking.set(topicId, new Map([...partitions, ...(revoking.get(topicId) ?? [])]))
  if (!ownsAny(owned, revoking)) return moved(member, { ...member, assigned })
  return moved(member, { epoch: member.epoch, state: MemberState.UNREVOKED_PARTITIONS, assigned, revoking })
}

function step<Member extends MemberProgress>(member: Member, options: ReconcileOptions): Member {
  const { targetEpoch, isSubscribed, owned } = options
  const { epoch } = member
  const target =
    isSubscribed === undefined
      ? options.target
      : new Map([...options.target].filter(([topicId]) => isSubscribed(topicId)))

  // The member stays in its epoch until it has revoked the partitions that it loses.
  const kept = split(member.assigned, (topicId, partition) => target.get(topicId)?.has(partition) === true)
  if (kept.rest.size > 0 && ownsAny(owned, kept.rest)) {
    return moved(member, { epoch, state: MemberState.UNREVOKED_PARTITIONS, assigned: kept.chosen, revoking: kept.rest })
  }

  // It gets its new partitions, except those that another member still holds.
  const assigned = new Map(Array.from(kept.chosen, ([topicId, partitions]) => [topicId, new Map(partitions)]))
  let isWaiting = false
  for (const [topicId, partitions] of target) {
    for (const partition of partitions) {
      if (isHeldBy(kept.chosen, topicId, partition)) continue
      if (options.isHeldByOther(topicId, partition)) {
        isWaiting = true
        continue
      }
      const held = assigned.get(topicId)
      if (held === undefined) assigned.set(topicId, new Map([[partition, targetEpoch]]))
      else held.set(partition, targetEpoch)
    }
  }

  const state = isWaiting ? MemberState.UNRELEASED_PARTITIONS : MemberState.STABLE
  return moved(member, { epoch: targetEpoch, state, assigned, revoking: new Map() })
}

function moved<Member extends MemberProgress>(member: Member, next: Omit<MemberProgress, 'previousEpoch'>): Member {
  const isSame =
    member.epoch === next.epoch &&
    member.state === next.state &&
    holdsSame(member.assigned, next.assigned) &&
    holdsSame(member.revoking, next.revoking)
  return isSame ? member : { ...member, ...next, previousEpoch: member.epoch }
}

/** A member that does not report its partitions may still own all of them. */
function ownsAny(owned: Partitions | undefined, partitions: HeldPartitions): boolean {
  if (owned === undefined) return true
  for (const [topicId, held] of partitions) {
    for (const partition of held.keys()) {
      if (owned.get(topicId)?.has(partition)) return true
    }
  }
  return false
}

function split(held: HeldPartitions, isChosen: (topicId: Uuid, partition: number) => boolean) {
  const chosen = new Map<Uuid, Map<number, number>>()
  const rest = new Map<Uuid, Map<number, number>>()
  for (const [topicId, partitions] of held) {
    for (const [partition, epoch] of partitions) {
      const into = isChosen(topicId, partition) ? chosen : rest
      const topic = into.get(topicId)
      if (topic === undefined) into.set(topicId, new Map([[partition, epoch]]))
      else topic.set(partition, epoch)
    }
  }
  return { chosen, rest }
}
