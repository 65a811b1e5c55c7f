// Bugs that make the state of Connect depend on the compaction of its topics.
import type { Mutant } from './mutant.ts'

const SOURCES = 'packages/connect/src/distributed'
const PROPERTY = {
  file: 'packages/connect/test/distributed/config-state.test.ts',
  title: 'compaction leaves the state of each connector'
}
const scenario = (title: string) => ({ file: 'packages/connect/test/distributed/compaction.sim.ts', title })

export const connectCompactionMutants: readonly Mutant[] = [
  {
    name: 'connect compaction: the tasks of a deleted connector return',
    breaks: 'CN4',
    file: `${SOURCES}/config-state.ts`,
    edits: [['source !== undefined && settings.every', 'settings.every']],
    killedBy: PROPERTY
  },
  {
    name: 'connect compaction: a commit without its connector needs no fencing',
    breaks: 'CN2',
    file: `${SOURCES}/config-state.ts`,
    edits: [['this.#unfenced.add(connector)', 'if (source !== undefined) this.#unfenced.add(connector)']],
    killedBy: PROPERTY
  },
  {
    name: 'connect compaction: missing task configs are not written again',
    breaks: 'CN4',
    file: `${SOURCES}/herder.ts`,
    edits: [['this.#taskConfigs.repair()', '']],
    killedBy: scenario('a worker that starts after compaction')
  },
  {
    name: 'connect compaction: a leader without REST leaves a commit exposed',
    breaks: 'CN4',
    file: `${SOURCES}/task-configs.ts`,
    edits: [['isLeaderDriven && configs.isCommitExposed(name)', 'false']],
    killedBy: scenario('a worker that starts after compaction')
  },
  {
    name: 'connect compaction: a repair overwrites newer task configs',
    breaks: 'CN4',
    file: `${SOURCES}/task-configs.ts`,
    edits: [['written = settings', '']],
    killedBy: scenario('a repair that a change of the connector overtakes')
  },
  {
    name: 'connect compaction: a task without its config is skipped silently',
    breaks: 'CN4',
    file: `${SOURCES}/herder.ts`,
    edits: [['this.#work.failWithoutConfig(unit)', 'return']],
    killedBy: scenario('a task without its config fails visibly')
  },
  {
    name: 'connect compaction: a late status stays the last record',
    breaks: 'CN4',
    file: `${SOURCES}/status-store.ts`,
    edits: [['if (record !== undefined) this.#write(record)', '']],
    killedBy: scenario('the last status record of a running task')
  },
  {
    name: 'connect compaction: a deleted offset returns from the shared topic',
    breaks: 'CN1',
    file: 'packages/connect/src/worker/exactly-once-task.ts',
    edits: [['if (deletions.length > 0)', 'if (false)']],
    killedBy: scenario('the deletion of an offset is not committed')
  }
]
