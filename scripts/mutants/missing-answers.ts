// Bugs that take a missing offset or topic for a fact, and so lose or repeat data.
import type { Mutant } from './mutant.ts'

const TABLES = 'packages/streams/test/failures/source-tables.sim.ts'
const THREAD = 'packages/streams/src/thread/stream-thread.ts'

export const missingAnswerMutants: readonly Mutant[] = [
  {
    name: 'missing answers: a restarted source table is restored empty',
    breaks: 'G2',
    file: 'packages/streams/src/thread/thread-tasks.ts',
    edits: [[' ?? restartOffsets.get(key)', '']],
    killedBy: { file: TABLES, title: 'a task that restarts without offsets keeps the rows of' }
  },
  {
    name: 'missing answers: a task restarts before its last commit',
    breaks: 'G2',
    file: THREAD,
    edits: [['if (restart !== undefined) restart.offset = offset', '']],
    killedBy: { file: TABLES, title: 'a task that restarts without offsets keeps the rows of' }
  },
  {
    name: 'missing answers: an empty source table starts at a committed offset',
    breaks: 'G2',
    file: THREAD,
    edits: [['if (isEmptyTable &&', 'if (false &&']],
    killedBy: { file: TABLES, title: 'a table that starts without offsets reads its topic from the beginning' }
  },
  {
    name: 'missing answers: a lagging broker hides the control topic',
    breaks: 'I1',
    file: 'packages/connectors/src/iceberg/takeover.ts',
    edits: [['if (!wasUsed) return []', 'return []']],
    killedBy: { file: 'test/iceberg/takeover.test.ts', title: 'a control topic that a lagging broker does not know' }
  }
]
