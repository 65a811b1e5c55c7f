// Bugs in how a queue adds jobs, and in how a run by key stops.
import type { Mutant } from './mutant.ts'

export const addingAndStoppingMutants: readonly Mutant[] = [
  {
    name: 'a real-time signal gives exit code 0',
    breaks: 'exec reports a killed command',
    file: 'packages/cli/bin/run-program.mjs',
    edits: [['?? waitStatus & 0x7f', '?? 0']],
    killedBy: { file: 'packages/cli/test/run-program.test.ts', title: 'a killed program is never a success' }
  },
  {
    name: 'a command that died of SIGINT is an ordinary failure',
    breaks: 'Ctrl-C ends a script that calls exec',
    file: 'packages/cli/bin/run-program.mjs',
    edits: [["isInterrupted: signal === 'SIGINT'", 'isInterrupted: false']],
    killedBy: { file: 'packages/cli/test/run-program.test.ts', title: 'a killed program is never a success' }
  },
  {
    name: 'exec dies of SIGINT by default',
    breaks: 'a parent of exec reads exit code 130',
    file: 'packages/cli/bin/run-program.mjs',
    edits: [['propagatesSigint && ', '']],
    killedBy: { file: 'packages/cli/test/run-program.test.ts', title: 'an interruption gives exit code 130' }
  },
  {
    name: 'adding: a broker hides the delay setting',
    breaks: 'a queue works on an existing topic',
    file: 'packages/config/src/describe-config.ts',
    edits: [["name === 'odradek.deliver.at.enable' && names?.has(name) === true", 'false']],
    killedBy: { file: 'packages/client/test/queue/adding.sim.ts', title: 'setUp enables delays on an existing topic' }
  },
  {
    name: 'adding: setUp needs AlterConfigs on a correct topic',
    breaks: 'a queue works on an existing topic',
    file: 'packages/client/src/queue/setup.ts',
    edits: [['ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.POLICY', 'ErrorCode.POLICY']],
    killedBy: { file: 'packages/client/test/queue/permissions.sim.ts', title: 'setUp accepts an existing topic' }
  },
  {
    name: 'adding: a call does not wait for its turn',
    breaks: 'calls with an id keep their order',
    file: 'packages/client/src/queue/add.ts',
    edits: [['await unlessAborted(turn.previous, signal)', 'void 0']],
    killedBy: { file: 'packages/client/test/queue/adding.sim.ts', title: 'calls with an id take effect in their order' }
  },
  {
    name: 'adding: a failed call passes the turns of earlier ones',
    breaks: 'calls with an id keep their order',
    file: 'packages/client/src/queue/commands.ts',
    edits: [['previous?.then(() => own) ?? own', 'own']],
    killedBy: { file: 'packages/client/test/queue/adding.sim.ts', title: 'a call that fails before its write' }
  },
  {
    name: 'adding: each call with an id checks the topic',
    breaks: 'a sequential add makes one request',
    file: 'packages/client/src/queue/setup.ts',
    edits: [['if (isGuarded) this', 'if (false) this']],
    killedBy: {
      file: 'packages/client/test/queue/adding.sim.ts',
      title: 'a sequential call with an id makes one request'
    }
  },
  {
    name: 'adding: concurrent calls wait for an unchecked one',
    breaks: 'concurrent calls share a batch',
    file: 'packages/client/src/queue/setup.ts',
    edits: [['CONCURRENT_MS = 1000', 'CONCURRENT_MS = 0.001']],
    killedBy: { file: 'packages/client/test/queue/adding.sim.ts', title: 'concurrent calls with ids share one write' }
  },
  {
    name: 'adding: a call relies on a broker of 0.8 to reject it',
    breaks: 'a command is never stored as an ordinary job',
    file: 'packages/client/src/queue/id-support.ts',
    edits: [['hasExtension(response, ExtensionTag.JOB_GUARD)', 'true']],
    killedBy: {
      file: 'packages/client/test/queue/adding.sim.ts',
      title: 'each call checks the topic if a broker would store'
    }
  },
  {
    name: 'adding: a topic without delays stores a command',
    breaks: 'a command is never stored as an ordinary job',
    file: 'packages/broker/src/handlers/00-produce.ts',
    edits: [['rewrite: findCommandCheck(partition)', 'rewrite: undefined']],
    killedBy: {
      file: 'packages/client/test/queue/adding.sim.ts',
      title: 'no command becomes an ordinary job just after'
    }
  },
  {
    name: 'adding: a call with several jobs skips the check',
    breaks: 'the delay of a job',
    file: 'packages/client/src/queue/add.ts',
    edits: [[' && jobs.length === 1', '']],
    killedBy: { file: 'packages/client/test/queue/adding.sim.ts', title: 'a delayed job beside one with an id' }
  },
  {
    name: 'adding: a call waits for a deleted topic',
    breaks: 'a queue works on an existing topic',
    file: 'packages/client/src/queue/add.ts',
    edits: [['await Promise.race([written, check()])', 'await written']],
    killedBy: {
      file: 'packages/client/test/queue/adding.sim.ts',
      title: 'a single call creates a deleted topic again'
    }
  },
  {
    name: 'adding: a refused id fails its neighbours',
    breaks: 'a job fails only for its own fault',
    file: 'packages/client/src/queue/pool.ts',
    edits: [['{ separate, isPipelined: true }', '{}']],
    killedBy: {
      file: 'packages/client/test/queue/ids/limits.sim.ts',
      title: 'refused ids neither fail nor reorder the other calls'
    }
  },
  {
    name: 'adding: a denied producer id does not name the permission',
    breaks: 'an error says what to do',
    file: 'packages/client/src/queue/send-jobs.ts',
    edits: [['throw permissionError(context, cause.errorCode, permission)', 'throw cause']],
    killedBy: { file: 'packages/client/test/queue/permissions.sim.ts', title: 'learns which permission add needs' }
  },
  {
    name: 'stopping: a failed batch leaves a gap',
    breaks: 'a graceful stop redelivers no finished record',
    file: 'packages/client/src/consumer/run/run.ts',
    edits: [
      [
        'this.#dropQueuedExceptGaps((state) => isStopped || state.isLeaving)',
        'this.#forgetQueued(({ lane }) => lanes.has(lane))'
      ]
    ],
    killedBy: { file: 'packages/client/test/consumer/run/gaps.sim.ts', title: 'is split if later records are finished' }
  },
  {
    name: 'stopping: an interrupted backoff leaves a gap',
    breaks: 'a graceful stop redelivers no finished record',
    file: 'packages/client/src/consumer/run/run.ts',
    edits: [['return !isOver() && isGap()', 'return false']],
    killedBy: {
      file: 'packages/client/test/consumer/run/gaps.sim.ts',
      title: 'a stop during a backoff finishes the record'
    }
  },
  {
    name: 'stopping: every interrupted record is repeated',
    breaks: 'a stop repeats no work without need',
    file: 'packages/client/src/consumer/run/run.ts',
    edits: [['return !isOver() && isGap()', 'return !isOver()']],
    killedBy: { file: 'packages/client/test/consumer/run/gaps.sim.ts', title: 'a stop repeats no interrupted record' }
  },
  {
    name: 'stopping: resumed work has no time limit',
    breaks: 'a stop succeeds in time',
    file: 'packages/client/src/consumer/run/run.ts',
    edits: [['() => this.#endResumed())', '() => {})']],
    killedBy: { file: 'packages/client/test/consumer/run/gaps.sim.ts', title: 'a stop succeeds in time if' }
  },
  {
    name: 'stopping: resumed work fails the run',
    breaks: 'a stop succeeds in time',
    file: 'packages/client/src/consumer/run/run.ts',
    edits: [['!signal.aborted && !isResumed', '!signal.aborted']],
    killedBy: { file: 'packages/client/test/consumer/run/gaps.sim.ts', title: 'a stop succeeds in time if' }
  }
]
