import type { Mutant } from './mutant.ts'

/** The failures and retries of jobs with ids. */
export const retryMutants: readonly Mutant[] = [
  {
    name: 'a worker does not name the failed record in its retry',
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/client/src/queue/retry-store.ts',
    edits: [['{ ...state, failedOffset }', 'state']],
    killedBy: {
      file: 'packages/client/test/queue/ids/retries.sim.ts',
      title: 'a stored retry has the offset of the record that failed'
    }
  },
  {
    name: 'a leader accepts the retry of a finished record',
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/broker/src/delivery/job-table.ts',
    edits: [["isFinished ? 'late' : 'current'", "'current'"]],
    killedBy: {
      file: 'packages/broker/test/delivery/job-races.test.ts',
      title: 'a new leader drops the retry of a finished record'
    }
  },
  {
    name: 'a new leader accepts any retry until it has loaded the group',
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/broker/src/delivery/job-table.ts',
    edits: [["isRunning ? 'current' : 'unknown'", "'current'"]],
    killedBy: {
      file: 'packages/broker/test/delivery/job-races.test.ts',
      title: 'a new leader drops the retry of a finished record'
    }
  },
  {
    name: 'a leader drops the retry of a record that it has not released',
    breaks: 'a failure is never silent',
    file: 'packages/broker/src/delivery/job-table.ts',
    edits: [["isFinished ? 'late' : 'current'", "isFinished || !isRunning ? 'late' : 'current'"]],
    killedBy: {
      file: 'packages/client/test/queue/ids/retries.sim.ts',
      title: 'a record with an id that no leader has released is retried'
    }
  },
  {
    name: "a leader does not follow the progress of the queue's group",
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/broker/src/share/share-partitions.ts',
    edits: [['if (delivery !== undefined) delivery.workers = shared', '']],
    killedBy: {
      file: 'packages/client/test/queue/ids/retries.sim.ts',
      title: 'a record with an id that no leader has released is retried'
    }
  },
  {
    name: 'a late retry counts as a superseded failure',
    breaks: 'a healthy system is quiet',
    file: 'packages/broker/src/delivery/job-commands.ts',
    edits: [["if (timing !== 'late') this.#trackFailures", 'this.#trackFailures']],
    killedBy: {
      file: 'packages/broker/test/delivery/job-races.test.ts',
      title: 'a late retry is not a superseded failure'
    }
  },
  {
    name: 'a replaced retry is not counted',
    breaks: 'a failure is never silent',
    file: 'packages/broker/src/delivery/partition-delivery.ts',
    edits: [['if (isRetrying) this.#held.jobs.retrying.add(id)', 'if (isRetrying) continue']],
    killedBy: {
      file: 'packages/broker/test/delivery/job-races.test.ts',
      title: 'each dropped or replaced retry counts once'
    }
  },
  {
    name: 'a released retry still counts as pending',
    breaks: 'a failure is never silent',
    file: 'packages/broker/src/delivery/job-table.ts',
    edits: [['this.retrying.delete(name)', '']],
    killedBy: {
      file: 'packages/broker/test/delivery/job-races.test.ts',
      title: 'each dropped or replaced retry counts once'
    }
  },
  {
    name: 'the log calls a superseded job retried',
    breaks: 'a failure is never silent',
    file: 'packages/client/src/queue/retry-store.ts',
    edits: [['await this.#findFate(record, id)', '{}']],
    killedBy: {
      file: 'packages/client/test/queue/ids/retries.sim.ts',
      title: 'the log says whether a failed job is retried or superseded'
    }
  },
  {
    name: 'a worker with keepRetries stores a retry that yields to the pending job',
    breaks: 'a failure is never silent',
    file: 'packages/client/src/queue/retry-store.ts',
    edits: [['const headers = isKept ?', 'const headers = false ?']],
    killedBy: {
      file: 'packages/client/test/queue/ids/retries.sim.ts',
      title: 'keepRetries retries a job although its id has a pending one'
    }
  },
  {
    name: 'retryFailed merges the jobs of a worker with keepRetries',
    breaks: 'a failure is never silent',
    file: 'packages/client/src/queue/resolve-failed.ts',
    edits: [['isKept ? undefined : readJobId(headers)', 'readJobId(headers)']],
    killedBy: {
      file: 'packages/client/test/queue/ids/retries.sim.ts',
      title: 'retryFailed runs every failed occurrence'
    }
  },
  {
    name: 'retryFailed merges jobs without a warning',
    breaks: 'a failure is never silent',
    file: 'packages/client/src/queue/resolve-failed.ts',
    edits: [['reportMerged(context, progress.merged)', '']],
    killedBy: {
      file: 'packages/client/test/queue/ids/retries.sim.ts',
      title: 'retryFailed reports the occurrences that it merges'
    }
  },
  {
    name: 'retryFailed gives an occurrence the current time',
    breaks: 'a failure is never silent',
    file: 'packages/client/src/queue/jobs.ts',
    edits: [['occurrenceMs ?? (', '(']],
    killedBy: {
      file: 'packages/client/test/queue/ids/retries.sim.ts',
      title: 'retryFailed reports the occurrences that it merges'
    }
  },
  {
    name: 'retryFailed lets an older job of an earlier transaction win',
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/client/src/queue/resolve-failed.ts',
    edits: [['chunk.length === entries.length ? chunk : read()', 'chunk']],
    killedBy: { file: 'packages/client/test/queue/ids/retries.sim.ts', title: 'retryFailed adds the last job of an id' }
  }
]
