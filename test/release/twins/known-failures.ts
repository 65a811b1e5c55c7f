// Where a program still needs a recommended option, because the default is worse. Correct the default, and delete the
// entry. Each remedy is that option, so an entry excuses exactly what the option removes.
import type { Entry } from './entry.ts'
import { isStateful } from './programs/streams.ts'
import { hasStep, type Scenario } from './scenario.ts'

const ALL = /./

const hasState = (scenario: Scenario): boolean =>
  scenario.program.kind === 'streams' &&
  (isStateful(scenario.program) || hasStep(scenario, 'changeTopology', 'changeInputs'))

export const KNOWN_FAILURES: readonly Entry[] = [
  {
    reason: 'A newer job with the same id supersedes the retry of a failed job.',
    names: ALL,
    applies: ({ program }) =>
      program.kind === 'queue' && program.ifPending !== undefined && program.failure !== undefined,
    remedy: { keepRetries: true },
    example: {
      mode: 'recommended',
      program: { kind: 'queue', ifPending: 'replace', failure: 'once' },
      topics: { a: {} },
      steps: [{ do: 'reuseJobIds' }]
    }
  },
  {
    reason: 'A Streams application with state runs at least once, so a crash counts records twice.',
    names: ALL,
    applies: hasState,
    remedy: { processingGuarantee: 'exactly_once_v2' },
    example: {
      mode: 'recommended',
      program: { kind: 'streams', counts: true },
      topics: { a: { backlog: 10 } },
      steps: [{ do: 'crashAndRestart' }]
    }
  },
  {
    reason: 'A Streams application that has lost its offsets applies its input to its state again.',
    names: ALL,
    applies: (scenario) =>
      hasState(scenario) && hasStep(scenario, 'deleteGroup', 'deleteOffsets', 'age', 'freeze', 'wait'),
    remedy: { requireCommittedOffsets: true },
    example: {
      mode: 'recommended',
      program: { kind: 'streams', counts: true, settings: { processingGuarantee: 'exactly_once_v2' } },
      topics: { a: { backlog: 10 } },
      steps: [{ do: 'stop' }, { do: 'wait', ms: 60_000 }, { do: 'deleteGroup' }, { do: 'start' }]
    }
  }
]
