// The logic shared by all member requests, in either protocol: stores the member's subscription, starts a new epoch if
// the topics have changed, and moves the member one step towards its target assignment.
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { isSameList } from '../group/topic-lists.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import { beginEpoch, resolveTopics, scheduleRevocation, unusedRegexes } from './epochs.ts'
import { type ConsumerMember, type Partitions, progressValue, subscriptionValue } from './member.ts'
import { reconcile } from './reconcile.ts'
import { consumerRecord } from './records.ts'
import { chosenAssignor } from './target.ts'

interface Step {
  readonly before: ConsumerMember
  readonly subscribed: ConsumerMember
  /** The id of the member that this member replaces. */
  readonly replaces: string | undefined
  /** The partitions that the member reports as owned; undefined if the request omits them. */
  readonly owned: Partitions | undefined
  /** Returns whether the sender may describe a topic. */
  readonly maySee?: ((topic: string) => boolean) | undefined
  /** The step adds its records here. */
  readonly records: GroupRecord[]
}

export function advance(state: GroupState, group: ConsumerGroup, step: Step): ConsumerMember {
  const { before, subscribed, replaces, owned, maySee, records } = step
  const { groupId } = group
  const { memberId } = subscribed

  if (subscribed !== before) records.push(consumerRecord('member', groupId, memberId, subscriptionValue(subscribed)))
  if (subscribed.regex !== before.regex) {
    const others = [...group.members.values()].filter((other) => other.memberId !== (replaces ?? memberId))
    records.push(...unusedRegexes(group, [...others, subscribed]))
  }

  const hasNewTopics = !isSameList(subscribed.topics, before.topics) || subscribed.regex !== before.regex
  const hasNewAssignor = changesAssignor(state, group, step)
  const change = { member: subscribed, replaces, hasNewTopics, hasNewAssignor, maySee, records }
  const topics = resolveTopics(state, group, change)
  const { targetEpoch, target } = beginEpoch(state, group, topics, change)

  const isHeldByOther = (topicId: string, partition: number): boolean =>
    group.isHeldByOther(replaces ?? memberId, topicId, partition)
  const isSubscribed = (topicId: string): boolean => topics.isSubscribed(subscribed, topicId)
  const member = reconcile(subscribed, { targetEpoch, target, isHeldByOther, owned, isSubscribed, hasNewTopics })

  if (member === subscribed) return member
  records.push(consumerRecord('held', groupId, memberId, progressValue(member)))
  scheduleRevocation(state, groupId, member)
  return member
}

function changesAssignor(state: GroupState, group: ConsumerGroup, { before, subscribed, replaces }: Step): boolean {
  if (subscribed.assignor === before.assignor || !state.image().hasKafka44Rules) return false
  const { assignors } = state.consumerSettings(group.groupId)
  const others = [...group.members.values()].filter(({ memberId }) => memberId !== (replaces ?? subscribed.memberId))
  return chosenAssignor([...others, before], assignors) !== chosenAssignor([...others, subscribed], assignors)
}
