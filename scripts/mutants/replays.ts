// Bugs in replays of dead letters, and in the check that keeps a token from forging them or other commands.
import type { Mutant } from './mutant.ts'

export const replayMutants: readonly Mutant[] = [
  {
    name: 'token: a grant for one key allows command headers',
    breaks: 'the limits of a grant',
    file: 'packages/rest-server/src/api/send.ts',
    edits: [['if (command === undefined) return', 'return']],
    killedBy: {
      file: 'packages/rest-server/test/service.sim.ts',
      title: 'a token for some keys cannot send a header that affects other keys'
    }
  },
  {
    name: 'token: every command header counts as a prefix',
    breaks: 'the headers of a correct page',
    file: 'packages/rest-server/src/record-headers.ts',
    edits: [['COMMAND_PREFIXES.some(', 'COMMAND_HEADERS.some(']],
    killedBy: {
      file: 'packages/rest-server/test/service.sim.ts',
      title: 'a token for some keys cannot send a header that affects other keys'
    }
  },
  {
    name: 'replay: the progress expires',
    breaks: 'a replay reports its repeats',
    file: 'packages/coordinator/src/offsets/retention.ts',
    edits: [['isReplayProgressGroup(this.#groupId) ||', '']],
    killedBy: {
      file: 'packages/coordinator/test/offsets/offsets.test.ts',
      title: 'the progress of a replay expires only when its topic is gone'
    }
  },
  {
    name: 'replay: the progress outlives its topic',
    breaks: 'X1',
    file: 'packages/coordinator/src/offsets/retention.ts',
    edits: [['state.image().topicIds.has(committed.topic) && ', '']],
    killedBy: {
      file: 'packages/coordinator/test/offsets/offsets.test.ts',
      title: 'the progress of a replay expires only when its topic is gone'
    }
  },
  {
    name: 'replay: the progress outlives a recreated topic',
    breaks: 'X1',
    file: 'packages/coordinator/src/offsets/retention.ts',
    edits: [[' && presentTopicFilter(state)(committed)', '']],
    killedBy: {
      file: 'packages/coordinator/test/offsets/offsets.test.ts',
      title: 'the progress of a replay expires only when its topic is gone'
    }
  },
  {
    name: 'replay: missing progress counts as a first replay',
    breaks: 'a replay reports its repeats',
    file: 'packages/client/src/failures/replay.ts',
    edits: [['doubtEnd = record.offset + 1', 'doubtEnd = 0']],
    killedBy: {
      file: 'packages/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay without progress lists what the replay topic shows'
    }
  },
  {
    name: "replay: a first replay warns of another group's copies",
    breaks: 'a replay reports its repeats',
    file: 'packages/client/src/failures/earlier-copies.ts',
    edits: [['origins.has(formatOrigin(copy))', 'origins.size > 0']],
    killedBy: {
      file: 'packages/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay without progress lists what the replay topic shows'
    }
  },
  {
    name: 'replay: a trimmed replay topic counts as complete',
    breaks: 'a replay reports its repeats',
    file: 'packages/client/src/failures/earlier-copies.ts',
    edits: [['count < end', 'false']],
    killedBy: {
      file: 'packages/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay without progress lists everything'
    }
  },
  {
    name: 'replay: a dry run commits progress',
    breaks: 'a dry run writes nothing',
    file: 'packages/client/src/failures/replay.ts',
    edits: [['if (!dryRun) await this.#consumer', 'await this.#consumer']],
    killedBy: {
      file: 'packages/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a dry run commits no progress'
    }
  },
  {
    name: 'replay: idle partitions get no progress',
    breaks: 'a replay reports its repeats',
    file: 'packages/client/src/failures/replay.ts',
    edits: [['if (!dryRun) await this.#consumer', 'if (false) await this.#consumer']],
    killedBy: {
      file: 'packages/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay without progress lists everything'
    }
  },
  {
    name: 'replay: an unreadable replay topic counts as empty',
    breaks: 'a replay reports its repeats',
    file: 'packages/client/src/failures/earlier-copies.ts',
    edits: [["FAILED') return 'unknown'", "FAILED') return new Set()"]],
    killedBy: {
      file: 'packages/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay needs no permission to read the replay topic'
    }
  },
  {
    name: 'replay: a mistyped group is not reported',
    breaks: 'the warning of a mistyped group',
    file: 'packages/client/src/failures/replay.ts',
    edits: [['topics?.size !== 0', 'true']],
    killedBy: {
      file: 'packages/client/test/consumer/run/repeated-replays.sim.ts',
      title: 'a replay to an unknown group warns'
    }
  }
]
