// An assignor that gives all partitions of a topic to one member, which can then put their records in order.

import type { ConsumerAssignor, TopicPartition } from '@odradek/client'

export const wholeTopicsAssignor: ConsumerAssignor = {
  name: 'odradek-whole-topics',
  assign({ partitions, members }) {
    const shares = [...members.keys()].sort().map((id) => ({ id, partitions: [] as TopicPartition[] }))
    const largestFirst = [...partitions].sort(([, a], [, b]) => b.length - a.length)

    for (const [topic, all] of largestFirst) {
      const subscribed = shares.filter(({ id }) => members.get(id)?.topics.includes(topic))
      const [smallest] = subscribed.sort((a, b) => a.partitions.length - b.partitions.length)
      smallest?.partitions.push(...all.map(({ partition }) => ({ topic, partition })))
    }
    return new Map(shares.map(({ id, partitions }) => [id, { partitions }]))
  }
}
