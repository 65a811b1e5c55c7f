// Mutants of packages/programs/odradek.
import type { Mutant } from '../mutant.ts'

export const odradekMutants: readonly Mutant[] = [
  {
    name: 'a salvage ignores the journal',
    breaks: 'a tool sees the records of the journal',
    file: 'packages/programs/odradek/src/salvage.ts',
    edits: [['{ ...given, disk: replayed.disk }', 'given']],
    killedBy: { file: 'test/storage/crashes/stopped-node-tools.test.ts', title: 'records after a power cut' }
  },
  {
    name: 'the doctor ignores the journal',
    breaks: 'a tool sees the records of the journal',
    file: 'packages/programs/odradek/src/examine-directory.ts',
    edits: [['checkLog(replayed.disk,', 'checkLog(disk,']],
    killedBy: { file: 'test/storage/crashes/stopped-node-tools.test.ts', title: 'records after a power cut' }
  },
  {
    name: 'consume commits the records that its closed output did not take',
    breaks: 'a record is finished only when the program says so',
    file: 'packages/programs/odradek/src/commands/consume.ts',
    edits: [['rewindTo(consumer, await printAll(', 'void (await printAll(']],
    killedBy: { file: 'test/client/consumer/finishing.sim.ts', title: 'gets the unfinished record' }
  },
  {
    name: 'routes: JSON passes control characters to a terminal',
    breaks: "users' text stays text",
    file: 'packages/programs/odradek/src/commands/consume.ts',
    edits: [['shown(toJson(record, mark))', 'toJson(record, mark)']],
    killedBy: { file: 'test/operations/shop/exposure.sim.ts', title: 'escape sequences in records and names' }
  },
  {
    name: 'the doctor reports a fenced broker despite --ignore brokers-away',
    breaks: 'scripts of earlier releases keep working',
    file: 'packages/programs/odradek/src/commands/doctor.ts',
    edits: [["ignored.add('brokers-fenced')", "ignored.add('brokers-away')"]],
    killedBy: {
      file: 'packages/programs/odradek/test/commands/doctor.test.ts',
      title: 'also ignores brokers that are running'
    }
  }
]
