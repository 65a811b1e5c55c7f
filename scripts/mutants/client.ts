import type { Mutant, MutantsBySimulation } from './mutant.ts'

export const clientMutants: MutantsBySimulation = {
  'test/cluster/months/months.sim.ts': [
    {
      name: 'a trim fails when it reaches a former leader',
      breaks: 'X2',
      file: 'packages/client/src/queue/progress.ts',
      edits: [['TRIM_ATTEMPTS_MAX = 10', 'TRIM_ATTEMPTS_MAX = 1']],
      killedBy: {
        file: 'packages/client/test/queue/trim.sim.ts',
        title: 'a trim is repeated if a former leader rejects its offset'
      }
    }
  ],
  'packages/client/test/consumer/consumer-faults.sim.ts': [
    {
      name: 'the client commits unfinished records',
      breaks: 'G2',
      file: 'packages/client/src/consumer/fetch/partition-state.ts',
      edits: [['return this.unfinished.first ?? this.deliveredOffset', 'return this.position.offset']],
      killedBy: {
        file: 'packages/client/test/consumer/fetch/partition-state.test.ts',
        title: 'the offset to commit stops at the first unfinished record'
      }
    }
  ],
  'test/cluster/exactly-once.sim.ts': [
    {
      name: 'the client reports an unanswered batch as not done',
      breaks: 'P2',
      file: 'packages/client/src/producer/sender.ts',
      edits: [['      first.attemptsInDoubt++\n', '']],
      killedBy: {
        file: 'packages/client/test/contract/producer.sim.ts',
        title: 'a stored and an unsent record that fail alike have different outcomes'
      }
    },
    {
      name: 'the client reports an unanswered commit as not done',
      breaks: 'P2',
      file: 'packages/client/src/producer/transactions.ts',
      edits: [['      if (isCommit) this.#commitsInDoubt++\n', '']],
      killedBy: {
        file: 'packages/client/test/contract/producer.sim.ts',
        title: 'a commit that was sent is only repeated'
      }
    }
  ],
  'packages/client/test/producer/producer-faults.sim.ts': [
    {
      name: 'the client sends copies of a batch without their sequence',
      breaks: 'P1',
      file: 'packages/client/src/producer/identity.ts',
      edits: [['    if (batch.hasSequence) return\n    const { current }', '    const { current }']],
      killedBy: {
        file: 'packages/client/test/producer/sender.test.ts',
        title: 'are repeated one by one, and free their memory'
      }
    }
  ]
}

export const droppedStreamMutants: readonly Mutant[] = [
  {
    name: 'a poll skips the records of a dropped stream',
    breaks: 'G2',
    file: 'packages/client/src/consumer/consumer.ts',
    edits: [['if (kept === undefined) this.#slot.holder?.releaseUndelivered()', '']],
    killedBy: {
      file: 'packages/client/test/consumer/second-reader.test.ts',
      title: 'a poll returns the records that a dropped stream has buffered'
    }
  },
  {
    name: 'a run skips the records of a dropped stream',
    breaks: 'G2',
    file: 'packages/client/src/consumer/reader-slot.ts',
    edits: [['this.holder?.releaseUndelivered()', '']],
    killedBy: {
      file: 'packages/client/test/consumer/second-reader.test.ts',
      title: 'continues at the first unfinished record of a dropped stream'
    }
  },
  {
    name: 'a loop skips the records of a dropped stream',
    breaks: 'G2',
    file: 'packages/client/src/consumer/run/stream.ts',
    edits: [['if (!this.#hasRead) this.#engine.slot.holder?.releaseUndelivered()', '']],
    killedBy: {
      file: 'packages/client/test/consumer/second-reader.test.ts',
      title: 'continues at the first unfinished record of a dropped stream'
    }
  }
]
