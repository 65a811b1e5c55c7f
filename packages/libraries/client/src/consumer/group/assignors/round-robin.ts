// Round robin: all partitions in order are assigned to the subscribed members in turn.
import { compareText } from '@odradek/base'
import type { TopicPartition } from '../../../types.ts'
import { compareMembers, wantedTopics } from './members.ts'
import type { ConsumerAssignor } from './types.ts'

export const roundRobinAssignor: ConsumerAssignor = {
  name: 'roundrobin',
  assign(input) {
    const members = [...input.members.values()].sort(compareMembers)
    const out = new Map<string, TopicPartition[]>([...input.members.keys()].map((memberId) => [memberId, []]))
    const topics = wantedTopics(input).sort(([a], [b]) => compareText(a, b))
    const subscriptions = members.map((member) => new Set(member.topics))
    let turn = 0
    for (const [, partitions] of topics) {
      for (const { topic, partition } of partitions) {
        while (!subscriptions[turn].has(topic)) turn = (turn + 1) % members.length
        out.get(members[turn].memberId)?.push({ topic, partition })
        turn = (turn + 1) % members.length
      }
    }
    return new Map([...out].map(([memberId, list]) => [memberId, { partitions: list }]))
  }
}
