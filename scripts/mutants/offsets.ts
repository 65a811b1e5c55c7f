// Bugs that make a group lose its committed offsets, or skip records without a warning.
import type { Mutant } from './mutant.ts'

const CONSUMER = 'packages/client/test/consumer/offset-retention.sim.ts'
const STREAMS = 'packages/streams/test/upgrade/missing-offsets.sim.ts'

export const offsetMutants: readonly Mutant[] = [
  {
    name: 'offsets: the broker does not renew them',
    breaks: 'G2',
    file: 'packages/coordinator/src/offsets/retention.ts',
    edits: [['RENEWALS_PER_PERIOD = 28', 'RENEWALS_PER_PERIOD = 0']],
    killedBy: { file: CONSUMER, title: 'the broker keeps the offset of a quiet partition' }
  },
  {
    name: 'offsets: a fetch does not renew them',
    breaks: 'G2',
    file: 'packages/coordinator/src/offsets/expiration.ts',
    edits: [['if (isDue) timers', 'if (false) timers']],
    killedBy: { file: CONSUMER, title: 'a consumer that runs only between two checks' }
  },
  {
    name: 'offsets: a fetch expires those of other topics',
    breaks: 'G2',
    file: 'packages/coordinator/src/offsets/expiration.ts',
    edits: [['if (timer === TIMER) expireOffsets', 'expireOffsets']],
    killedBy: { file: CONSUMER, title: 'the first member to start does not make the offsets' }
  },
  {
    name: 'offsets: a renewal overtakes a transaction',
    breaks: 'G2',
    file: 'packages/coordinator/src/offsets/retention.ts',
    edits: [[' && !this.#isUnstable(committed)', '']],
    killedBy: { file: CONSUMER, title: 'the broker does not renew an offset over the commit' }
  },
  {
    name: 'offsets: those of Streams expire',
    breaks: 'G2',
    file: 'packages/coordinator/src/offsets/retention.ts',
    edits: [['topicIds.has(streamsDescriptionTopic(groupId)) ||', '']],
    killedBy: { file: STREAMS, title: 'a stop of a month counts no record twice' }
  },
  {
    name: 'offsets: auto-commit does not renew them',
    breaks: 'G2',
    file: 'packages/client/src/consumer/group/commits.ts',
    edits: [['    this.renewWhenDue()\n', '']],
    killedBy: { file: CONSUMER, title: 'auto-commit repeats unchanged offsets hourly' }
  },
  {
    name: 'offsets: a renewal overwrites a newer commit',
    breaks: 'G2',
    file: 'packages/client/src/consumer/group/offsets.ts',
    edits: [[' && renewing.has(key)', '']],
    killedBy: { file: CONSUMER, title: 'a renewal does not overwrite a commit that overtakes it' }
  },
  {
    name: "offsets: a consumer renews another's commit",
    breaks: 'G2',
    file: 'packages/client/src/consumer/group/commits.ts',
    edits: [['isMember || stored.offset === assignment.committedOffset(state)', 'true']],
    killedBy: { file: CONSUMER, title: 'renews only its own commits' }
  },
  {
    name: 'offsets: a renewal commits into a recreated topic',
    breaks: 'G2',
    file: 'packages/client/src/consumer/group/offsets.ts',
    edits: [['topics.get(topic)?.topicId)', 'this.#options.cluster.topicId(topic))']],
    killedBy: { file: CONSUMER, title: 'a renewal does not commit an offset into the successor' }
  },
  {
    name: 'offsets: Streams commits into a recreated topic',
    breaks: 'G2',
    file: 'packages/streams/src/processor/record-queues.ts',
    edits: [['queue.nextOffset = position', 'this.skipTo(topicPartition, position)']],
    killedBy: { file: STREAMS, title: 'commits no offset into the successor' }
  },
  {
    name: 'offsets: a commit in a deleted topic counts for its successor',
    breaks: 'G2',
    file: 'packages/client/src/consumer/assignment.ts',
    edits: [['isOfEarlierTopic ? undefined', 'false ? undefined']],
    killedBy: { file: CONSUMER, title: 'auto-commit stores the position in a recreated topic' }
  },
  {
    name: 'offsets: those of Streams expire while it joins',
    breaks: 'G2',
    file: 'packages/coordinator/src/offsets/retention.ts',
    edits: [['!this.#group.hasMembers', 'this.#group.isRemovable']],
    killedBy: { file: STREAMS, title: 'a client that only asks for a member id' }
  },
  {
    name: 'offsets: transactions do not renew them',
    breaks: 'G2',
    file: 'packages/client/src/consumer/run/transactional-work.ts',
    edits: [['[...offsets, ...renewed]', 'offsets']],
    killedBy: { file: CONSUMER, title: 'the transactions of an idle consumer renew its offsets' }
  },
  {
    name: 'offsets: Streams does not renew them',
    breaks: 'G2',
    file: 'packages/streams/src/thread/stream-thread.ts',
    edits: [['this.#committed.clear()', '']],
    killedBy: { file: STREAMS, title: 'commits its offsets again every hour' }
  },
  {
    name: 'offsets: Streams starts without them',
    breaks: 'G2',
    file: 'packages/streams/src/upgrade/missing-offsets.ts',
    edits: [['if (await hasOffsets()) return\n', 'return\n']],
    killedBy: { file: STREAMS, title: 'requireCommittedOffsets refuses before any record is read' }
  },
  {
    name: 'offsets: Streams does not commit where it started',
    breaks: 'G2',
    file: 'packages/streams/src/thread/start-offsets.ts',
    edits: [["offsetReset !== 'earliest' &&", 'false &&']],
    killedBy: { file: STREAMS, title: 'a source that starts at the end misses no record' }
  },
  {
    name: 'offsets: an omitted partition has none',
    breaks: 'G2',
    file: 'packages/client/src/consumer/group/offsets.ts',
    edits: [['if (omitted !== undefined) throw omitted', '']],
    killedBy: { file: CONSUMER, title: 'a partition that OffsetFetch omits is requested again' }
  },
  {
    name: 'offsets: a reset skips records silently',
    breaks: 'G2',
    file: 'packages/client/src/consumer/fetch/reset-warnings.ts',
    edits: [['!topics.has(topic) && ', '']],
    killedBy: { file: CONSUMER, title: 'the warning about a partition without an offset' }
  },
  {
    name: 'offsets: a new group skips an added partition silently',
    breaks: 'G2',
    file: 'packages/client/src/consumer/fetch/reset-warnings.ts',
    edits: [[' && partition < partitionCount', '']],
    killedBy: { file: CONSUMER, title: 'a group that has not committed yet warns' }
  },
  {
    name: 'offsets: a reset of a lost partition is silent',
    breaks: 'G2',
    file: 'packages/client/src/consumer/consumer.ts',
    edits: [['this.#resetWarnings?.onLost(this.#assignment.pick(partitions))', '']],
    killedBy: { file: CONSUMER, title: 'a member whose group has expired while it was cut off' }
  },
  {
    name: 'offsets: a share group skips an added partition',
    breaks: 'G2',
    file: 'packages/coordinator/src/share/initialize.ts',
    edits: [['isAdded(key) ? 0', 'false ? 0']],
    killedBy: {
      file: 'packages/client/test/share/added-partitions.sim.ts',
      title: 'a stopped share group reads an added partition'
    }
  },
  {
    name: 'offsets: a deleted topic blocks a rebalance',
    breaks: 'G2',
    file: 'packages/client/src/consumer/group/consumer-membership.ts',
    edits: [
      [
        '      const topic = this.#topicNames.get(topicId) ?? cluster.topicName(topicId)\n      if (topic === undefined) continue',
        'const topic = cluster.topicName(topicId)\nif (topic === undefined) return undefined'
      ]
    ],
    killedBy: { file: CONSUMER, title: 'a topic that is deleted during a rebalance' }
  },
  {
    name: 'offsets: a commit to an expired group is fatal',
    breaks: 'G2',
    file: 'packages/client/src/consumer/group/offsets.ts',
    edits: [['memberError(given, generationId)', 'given']],
    killedBy: { file: CONSUMER, title: 'a commit to a group that has expired' }
  },
  {
    name: 'offsets: a handler commits into the successor of its topic',
    breaks: 'G2',
    file: 'packages/client/src/consumer/assignment.ts',
    edits: [['state?.findDeletedTopicId(committed.offset) ?? ', '']],
    killedBy: { file: CONSUMER, title: 'commits no offset of a record whose topic was recreated' }
  },
  {
    name: 'offsets: a queued record of a deleted topic counts as progress',
    breaks: 'G2',
    file: 'packages/streams/src/processor/record-queues.ts',
    edits: [['if (!this.#isOfOtherTopic(record)) ', '']],
    killedBy: {
      file: 'packages/streams/test/thread/commit-rules.test.ts',
      title: 'the offset to commit passes markers'
    }
  },
  {
    name: 'offsets: Streams purges the successor of a repartition topic',
    breaks: 'G2',
    file: 'packages/streams/src/runtime/kafka-streams.ts',
    edits: [['(before, topicId)', '(before, undefined)']],
    killedBy: {
      file: 'packages/streams/test/failures/commits.sim.ts',
      title: 'a purge deletes no record from the successor'
    }
  }
]
