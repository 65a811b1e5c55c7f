// Mutants of packages/libraries/client/src/failures.
import type { Mutant } from '../mutant.ts'

export const clientFailuresMutants: readonly Mutant[] = [
  {
    name: "replay: a first replay warns of another group's copies",
    breaks: 'a replay reports its repeats',
    file: 'packages/libraries/client/src/failures/earlier-copies.ts',
    edits: [['origins.has(formatOrigin(copy))', 'origins.size > 0']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay without progress lists what the replay topic shows'
    }
  },
  {
    name: 'replay: a trimmed replay topic counts as complete',
    breaks: 'a replay reports its repeats',
    file: 'packages/libraries/client/src/failures/earlier-copies.ts',
    edits: [['count < end', 'false']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay without progress lists everything'
    }
  },
  {
    name: 'ranges: a stalled read counts as complete',
    breaks: 'a read that cannot finish is never reported as empty',
    file: 'packages/libraries/client/src/consumer/read-ranges.ts',
    edits: [
      [
        'if (start < end) unread.push',
        'if (start < end && consumer.currentLag({ topic, partition }) !== 0) unread.push'
      ]
    ],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/read-ranges.sim.ts',
      title: 'a read waits for an open transaction'
    }
  },
  {
    name: 'replay: an unreadable replay topic counts as empty',
    breaks: 'a replay reports its repeats',
    file: 'packages/libraries/client/src/failures/earlier-copies.ts',
    edits: [["FAILED') return 'unknown'", "FAILED') return new Set()"]],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay needs no permission to read the replay topic'
    }
  },
  {
    name: 'inbox: a forwarded id header alone identifies a message',
    breaks: 'the inbox never takes a new message for a duplicate',
    file: 'packages/libraries/client/src/failures/identity.ts',
    edits: [['readId(record), record.rawKey, record.rawValue]', 'readId(record)]']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/identity.test.ts',
      title: 'different messages have different identities'
    }
  },
  {
    name: 'inbox: forwarded retry headers identify a record',
    breaks: 'the inbox never takes a new message for a duplicate',
    file: 'packages/libraries/client/src/failures/identity.ts',
    edits: [['return isRetry ? record', 'return true ? record']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/identity.test.ts',
      title: 'different messages have different identities'
    }
  },
  {
    name: 'inbox: the offsets of a recreated topic are duplicates',
    breaks: 'the inbox never takes a new message for a duplicate',
    file: 'packages/libraries/client/src/failures/identity.ts',
    edits: [["['partition', 'offset', 'timestamp']", "['partition', 'offset']"]],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/identity.test.ts',
      title: 'different messages have different identities'
    }
  },
  {
    name: 'inbox: a retried failed job is a new message',
    breaks: "a handler's writes commit once",
    file: 'packages/libraries/queue/src/lineage.ts',
    edits: [['(readLineage(record)?.id ?? jobId(record))', 'jobId(record)']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/identity.test.ts',
      title: 'the copies of a message have its identity'
    }
  },
  {
    name: 'replay: missing progress counts as a first replay',
    breaks: 'a replay reports its repeats',
    file: 'packages/libraries/client/src/failures/replay.ts',
    edits: [['doubtEnd = record.offset + 1', 'doubtEnd = 0']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay without progress lists what the replay topic shows'
    }
  },
  {
    name: 'replay: a dry run commits progress',
    breaks: 'a dry run writes nothing',
    file: 'packages/libraries/client/src/failures/replay.ts',
    edits: [['if (!dryRun) await this.#consumer', 'await this.#consumer']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a dry run commits no progress'
    }
  },
  {
    name: 'replay: idle partitions get no progress',
    breaks: 'a replay reports its repeats',
    file: 'packages/libraries/client/src/failures/replay.ts',
    edits: [['if (!dryRun) await this.#consumer', 'if (false) await this.#consumer']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay without progress lists everything'
    }
  },
  {
    name: 'replay: a mistyped group is not reported',
    breaks: 'the warning of a mistyped group',
    file: 'packages/libraries/client/src/failures/replay.ts',
    edits: [['topics?.size !== 0', 'true']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay to an unknown group warns'
    }
  },
  {
    name: 'routes: replayDeadLetters sends to the replay topics that allow it',
    breaks: 'a refused request changes nothing',
    file: 'packages/libraries/client/src/failures/replay.ts',
    edits: [['[...replayTopics]', '[]']],
    killedBy: {
      file: 'test/security/restricted/routes/refused-actions.sim.ts',
      title: 'replayDeadLetters sends nothing without Write'
    }
  }
]
