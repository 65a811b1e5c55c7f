// Misuse of the client that would be silent, or would harm another call.
import type { Mutant } from './mutant.ts'

export const misuseMutants: readonly Mutant[] = [
  {
    name: 'misuse: a second reader is admitted while the first handles a record',
    breaks: 'a refused call leaves the running reader alone',
    file: 'packages/client/src/consumer/reader-slot.ts',
    edits: [[' || this.#isRunning', '']],
    killedBy: { file: 'packages/client/test/consumer/second-reader.test.ts', title: 'a stopping run refuses' }
  },
  {
    name: 'misuse: a replaced loop gets the records of the newer one',
    breaks: 'a loop gets only the records of its own topics',
    file: 'packages/client/src/consumer/run/stream.ts',
    edits: [['this.#hasRead = true', 'this.#hasRead = false']],
    killedBy: { file: 'packages/client/test/consumer/second-reader.test.ts', title: 'another loop has replaced' }
  },
  {
    name: 'misuse: a poll finishes the buffered records of a loop',
    breaks: 'only delivered records are committed',
    file: 'packages/client/src/consumer/assignment.ts',
    edits: [['if (kept?.has(state)) continue', '']],
    killedBy: { file: 'packages/client/test/consumer/second-reader.test.ts', title: 'commits only finished records' }
  },
  {
    name: 'misuse: an iterator of headers is empty when it is read again',
    breaks: 'every header of a record is stored',
    file: 'packages/base/src/lists.ts',
    edits: [["if (!('next' in given)) return", 'if (given) return']],
    killedBy: { file: 'packages/client/test/producer/header-forms.test.ts', title: 'every iterable of pairs' }
  }
]
