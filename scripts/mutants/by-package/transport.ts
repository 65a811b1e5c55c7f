// Mutants of packages/foundation/transport.
import type { Mutant } from '../mutant.ts'

export const transportMutants: readonly Mutant[] = [
  {
    name: 'load: a connection does not report its missing bytes',
    breaks: 'a large frame takes few wake-ups',
    file: 'packages/foundation/transport/src/server-connection.ts',
    edits: [['() => this.#reader.missingBytes', '() => 0']],
    killedBy: {
      file: 'packages/foundation/transport/test/server-connection.test.ts',
      title: 'how many bytes the current frame lacks'
    }
  },
  {
    name: 'access: a certificate without a principal keeps its connection',
    breaks: 'only valid credentials authenticate a client',
    file: 'packages/foundation/transport/src/socket-server.ts',
    edits: [["identity === 'unknown'", 'false']],
    killedBy: {
      file: 'packages/foundation/transport/test/socket-server.test.ts',
      title: 'closes a connection whose certificate maps to no principal'
    }
  }
]
