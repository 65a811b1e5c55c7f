// Bugs that make a share group archive a record without its dead letter.
import type { Mutant } from './mutant.ts'

export const deadLetterMutants: readonly Mutant[] = [
  {
    name: 'dead letters: a failed remote read is not repeated',
    breaks: 'G3',
    file: 'packages/broker/src/share/dead-letters.ts',
    edits: [['{ name: read, retriable: true }', '{ name: read, retriable: false }']],
    killedBy: {
      file: 'packages/broker/test/share/failures.test.ts',
      title: 'a dead letter waits for a remote record that cannot be read for a moment'
    }
  }
]
