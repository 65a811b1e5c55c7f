import type { MutantsBySimulation } from './mutant.ts'

export const clientMutants: MutantsBySimulation = {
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
