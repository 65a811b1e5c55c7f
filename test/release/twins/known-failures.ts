// Where a program still needs a recommended option, because the default is worse. Correct the default, and delete the
// entry. Each remedy is that option, so an entry excuses exactly what the option removes.
import type { Entry } from './entry.ts'

const ALL = /./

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
  }
]
