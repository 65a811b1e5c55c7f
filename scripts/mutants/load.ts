// Bugs in how a node shares its event loop among large requests, and in waits that can be aborted.
import type { Mutant } from './mutant.ts'

export const loadMutants: readonly Mutant[] = [
  {
    name: 'load: an abort listener finds its signal through `this`',
    breaks: 'every call accepts an abort signal',
    file: 'packages/world/src/waiting.ts',
    edits: [
      [
        '(): void => {\n    for (const callback of callbacks)',
        'function (this: AbortSignal) {\n    for (const callback of listeners.get(this)?.callbacks ?? [])'
      ]
    ],
    killedBy: {
      file: 'packages/world/test/waiting.test.ts',
      title: 'a signal that is built on an EventEmitter calls back its own waits'
    }
  }
]
