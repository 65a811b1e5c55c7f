// Bugs in the console's imports, and in its pages of current values and of events.
import type { Mutant } from './mutant.ts'

const pages = 'packages/console/test/state-pages.slow.test.ts'
const skippedJob = { file: 'packages/operations/test/console/unchecked.sim.ts', title: 'a skipped job is either' }

export const consoleStateMutants: readonly Mutant[] = [
  {
    name: 'console state: the events need no permission',
    breaks: 'only a user who may read the metadata log sees its events',
    file: 'packages/operations/src/events.ts',
    edits: [["includes('CLUSTER_ACTION')", "includes('DESCRIBE')"]],
    killedBy: { file: pages, title: 'a user without ClusterAction' }
  },
  {
    name: 'console state: an aborted record is a current value',
    breaks: 'a current value is committed',
    file: 'packages/operations/src/keys/current-values.ts',
    edits: [["'read_committed'", "'read_uncommitted'"]],
    killedBy: { file: pages, title: 'a key shows its last committed value' }
  },
  {
    name: 'console state: a dropped key returns with an older value',
    breaks: 'a listed key has been compared with all of its records',
    file: 'packages/operations/src/keys/latest-records.ts',
    edits: [['id > this.#ceiling', 'false']],
    killedBy: { file: 'packages/operations/test/latest-records.test.ts', title: 'paging through a small memory' }
  },
  {
    name: 'console state: a failed import omits the lines that it has not tried',
    breaks: 'every line of an import is stored or reported',
    file: 'packages/operations/src/records/import.ts',
    edits: [['...untried]', '...untried.slice(0, 0)]']],
    killedBy: { file: 'packages/console/test/large-records.slow.test.ts', title: 'importing the unsent lines' }
  },
  {
    name: 'console state: a skipped job is not stored as failed',
    breaks: 'a skipped job can be retried',
    file: 'packages/operations/src/cluster/dead-letters.ts',
    edits: [['failedTopic ?? deadLetterTopic', 'deadLetterTopic']],
    killedBy: skippedJob
  },
  {
    name: 'console state: a skipped job that is not stored as failed cannot be sent back',
    breaks: 'a skipped job can be retried',
    file: 'packages/operations/src/cluster/dead-letters.ts',
    edits: [['if (!isUnlistedJob) await', 'await']],
    killedBy: skippedJob
  }
]
