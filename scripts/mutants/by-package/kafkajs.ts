// Mutants of packages/libraries/kafkajs.
import type { Mutant } from '../mutant.ts'

export const kafkajsMutants: readonly Mutant[] = [
  {
    name: 'applications: the kafkajs adapter drops headers in a Map',
    breaks: 'no input is dropped silently',
    file: 'packages/libraries/kafkajs/src/producer.ts',
    edits: [['ownEntries(headers)', 'Object.entries(headers)']],
    killedBy: {
      file: 'packages/libraries/kafkajs/test/producer.test.ts',
      title: 'headers in a Map or another iterable are sent'
    }
  }
]
