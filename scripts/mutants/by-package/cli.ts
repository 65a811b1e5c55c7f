// Mutants of packages/programs/cli.
import type { Mutant } from '../mutant.ts'

export const cliMutants: readonly Mutant[] = [
  {
    name: 'kafka-dump-log ignores the journal',
    breaks: 'a tool sees the records of the journal',
    file: 'packages/programs/cli/src/commands/kafka-dump-log.ts',
    edits: [['replayed.set(folder, changes)', 'replayed.set(folder, new Map())']],
    killedBy: { file: 'test/storage/crashes/stopped-node-tools.test.ts', title: 'records after a power cut' }
  },
  {
    name: 'a real-time signal gives exit code 0',
    breaks: 'exec reports a killed command',
    file: 'packages/programs/cli/bin/run-program.mjs',
    edits: [['?? waitStatus & 0x7f', '?? 0']],
    killedBy: { file: 'packages/programs/cli/test/run-program.test.ts', title: 'a killed program is never a success' }
  },
  {
    name: 'a command that died of SIGINT is an ordinary failure',
    breaks: 'Ctrl-C ends a script that calls exec',
    file: 'packages/programs/cli/bin/run-program.mjs',
    edits: [["isInterrupted: signal === 'SIGINT'", 'isInterrupted: false']],
    killedBy: { file: 'packages/programs/cli/test/run-program.test.ts', title: 'a killed program is never a success' }
  },
  {
    name: 'exec dies of SIGINT by default',
    breaks: 'a parent of exec reads exit code 130',
    file: 'packages/programs/cli/bin/run-program.mjs',
    edits: [['propagatesSigint && ', '']],
    killedBy: { file: 'packages/programs/cli/test/run-program.test.ts', title: 'an interruption gives exit code 130' }
  },
  {
    name: 'routes: a changed password does not report the other credential',
    breaks: 'an old password is reported',
    file: 'packages/programs/cli/src/commands/kafka-configs-quotas.ts',
    edits: [['add.size === 0 ? undefined', 'true ? undefined']],
    killedBy: { file: 'test/operations/shop/exposure.sim.ts', title: 'kafka-configs reports the credential' }
  },
  {
    name: 'rules: --verify takes a broker that is down for a removed one',
    breaks: '--verify removes all throttles',
    file: 'packages/programs/cli/src/reassign/removed-brokers.ts',
    edits: [['includeFencedBrokers: true', 'includeFencedBrokers: false']],
    killedBy: {
      file: 'packages/programs/cli/test/reassign/removed-brokers.test.ts',
      title: 'a broker that the cluster does not have is omitted'
    }
  },
  {
    name: 'rules: --verify waits for a removed broker',
    breaks: '--verify removes all throttles',
    file: 'packages/programs/cli/src/reassign/removed-brokers.ts',
    edits: [['planned.filter((id) => !removed.includes(id))', 'planned']],
    killedBy: {
      file: 'packages/programs/cli/test/reassign/removed-brokers.test.ts',
      title: 'a broker that the cluster does not have is omitted'
    }
  }
]
