import type { MutantsBySimulation } from './mutant.ts'

export const httpMutants: MutantsBySimulation = {
  'packages/rest-server/test/topic-model.sim.ts': [
    {
      name: 'a follower passes deleted records without a gap',
      breaks: 'R2',
      file: 'packages/operations/src/live/subscription.ts',
      edits: [['if (gap === undefined) return', "if (gap === undefined || gap.reason === 'deleted') return"]],
      killedBy: {
        file: 'packages/rest-server/test/following.sim.ts',
        title: 'deleted records and a recreated topic are gaps, for a cursor and for an open stream'
      }
    },
    {
      name: 'a follower that is behind jumps to its newest record',
      breaks: 'R2',
      file: 'packages/operations/src/live/subscription.ts',
      edits: [
        [
          'if (!this.#positions.has(partition)) this.#positions.set(partition, position)',
          'this.#positions.set(partition, position)'
        ]
      ],
      killedBy: {
        file: 'packages/rest-server/test/following.sim.ts',
        title: 'a slow reader delays nobody, and gets all its records after they have left the cache'
      }
    },
    {
      name: 'a cursor is taken for one of the recreated topic',
      breaks: 'R2',
      file: 'packages/operations/src/live/resume.ts',
      edits: [['const isRecreated = !isSameTopic(cursor, topic)', 'const isRecreated = false']],
      killedBy: {
        file: 'packages/rest-server/test/following.sim.ts',
        title: 'deleted records and a recreated topic are gaps, for a cursor and for an open stream'
      }
    },
    {
      name: 'an invalid record fails the other records of its batch',
      breaks: 'X2',
      file: 'packages/rest-server/src/principals.ts',
      edits: [['separate: createSeparation(this.#options.world.clock), ', '']],
      killedBy: {
        file: 'packages/rest-server/test/records.sim.ts',
        title: 'invalid records fail alone even when the broker does not name them'
      }
    },
    {
      name: 'a send brings back a deleted topic',
      breaks: 'D3',
      file: 'packages/rest-server/src/principals.ts',
      edits: [['createsTopics: false', 'createsTopics: true']],
      killedBy: {
        file: 'packages/rest-server/test/records.sim.ts',
        title: 'a send does not bring back a topic that has just been deleted'
      }
    },
    {
      name: 'an instance keeps the old number of partitions',
      breaks: 'P1',
      file: 'packages/rest-server/src/principals.ts',
      edits: [["'metadata.max.age.ms': TOPIC_AGE_MS,", '']],
      killedBy: {
        file: 'packages/rest-server/test/records.sim.ts',
        title: 'soon after the partitions have changed, a key goes where a new producer sends it'
      }
    },
    {
      name: 'a consumer of v2 commits the offset of a waiting record of a deleted topic',
      breaks: 'R2',
      file: 'packages/rest-server/src/confluent/consumer-instance.ts',
      edits: [
        [
          '(waiting.get(key) ?? []).reduce((lowest, each) => Math.min(lowest, each.offset), position.offset)',
          'waiting.get(key)?.[0].offset ?? position.offset'
        ]
      ],
      killedBy: {
        file: 'packages/rest-server/test/consumers.sim.ts',
        title: 'a commit without offsets skips no record of a recreated topic'
      }
    },
    {
      name: 'a consumer of v2 commits given offsets of a deleted topic',
      breaks: 'R2',
      file: 'packages/rest-server/src/confluent/consumers.ts',
      edits: [['await requireSameTopics(instance, call, offsets)', '']],
      killedBy: {
        file: 'packages/rest-server/test/consumers.sim.ts',
        title: 'a commit of offsets from before the topic was recreated is rejected'
      }
    }
  ],
  'packages/rest-server/test/lost-end.sim.ts': [
    {
      name: 'a cursor drops its leader epoch',
      breaks: 'R2',
      file: 'packages/rest-server/src/api/cursor.ts',
      edits: [['offset), epoch + 1)', 'offset), 0)']],
      killedBy: {
        file: 'packages/rest-server/test/following.sim.ts',
        title: 'a log that has lost its end and grown again is a gap, and its new records are not skipped'
      }
    },
    {
      name: 'the cursor after a lost end has no leader epoch',
      breaks: 'R2',
      file: 'packages/operations/src/live/replays.ts',
      edits: [['{ offset: divergentOffset, epoch }', '{ offset: divergentOffset, epoch: -1 }']],
      killedBy: {
        file: 'packages/rest-server/test/following.sim.ts',
        title: 'the cursor after a truncation gets the new records from an instance that still caches the lost ones'
      }
    },
    {
      name: 'a position of a later leader gets cached records of a lost end',
      breaks: 'R2',
      file: 'packages/operations/src/live/shared-partition.ts',
      edits: [['!isOfLaterLeader && ', '']],
      killedBy: {
        file: 'packages/rest-server/test/following.sim.ts',
        title: 'the cursor after a truncation gets the new records from an instance that still caches the lost ones'
      }
    }
  ]
}
