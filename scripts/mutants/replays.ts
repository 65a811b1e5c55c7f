// Bugs in replays of dead letters, and in the check that keeps a token from forging them or other commands.
import type { Mutant } from './mutant.ts'

export const replayMutants: readonly Mutant[] = [
  {
    name: 'token: a grant for one key allows command headers',
    breaks: 'the limits of a grant',
    file: 'packages/rest-server/src/api/send.ts',
    edits: [['if (command === undefined) return', 'return']],
    killedBy: {
      file: 'packages/rest-server/test/service.sim.ts',
      title: 'a token for some keys cannot send a header that affects other keys'
    }
  },
  {
    name: 'token: every command header counts as a prefix',
    breaks: 'the headers of a correct page',
    file: 'packages/rest-server/src/record-headers.ts',
    edits: [['COMMAND_PREFIXES.some(', 'COMMAND_HEADERS.some(']],
    killedBy: {
      file: 'packages/rest-server/test/service.sim.ts',
      title: 'a token for some keys cannot send a header that affects other keys'
    }
  }
]
