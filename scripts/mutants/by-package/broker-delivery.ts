// Mutants of packages/node/broker/src/queue/delivery.
import type { Mutant } from '../mutant.ts'

export const brokerDeliveryMutants: readonly Mutant[] = [
  {
    name: 'queue: a new leader forgets a raised priority',
    breaks: 'a new leader has the same jobs',
    file: 'packages/node/broker/src/queue/delivery/open-groups.ts',
    edits: [['open.get(record.raises ?? -1)', 'open.get(-1)']],
    killedBy: {
      file: 'packages/libraries/queue/test/order/model.sim.ts',
      title: 'jobs run in the order of their turns'
    }
  },
  {
    name: 'a job of retryFailed is taken for the duplicate of another',
    breaks: 'a failure is never silent',
    file: 'packages/node/broker/src/queue/delivery/job-commands.ts',
    edits: [['this.#options.baseOffset + this.held.length', 'this.#options.baseOffset']],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/retries.sim.ts',
      title: 'retryFailed runs every failed occurrence'
    }
  },
  {
    name: 'a kept retry replaces that of another record',
    breaks: 'a failure is never silent',
    file: 'packages/node/broker/src/queue/delivery/job-commands.ts',
    edits: [[': { id, failedOffset })', ': { id, failedOffset: 0 })']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'the kept retries of records that ran without a release'
    }
  },
  {
    name: 'queue: a job is released although it cannot overtake',
    breaks: 'the cancellation of a job that has not started',
    file: 'packages/node/broker/src/queue/delivery/job-releases.ts',
    edits: [['this.#progress?.gapCount ?? 0', '0']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a due job stays pending while it could not overtake'
    }
  },
  {
    name: 'queue: only the first delivery of a job overtakes',
    breaks: 'the alternation with a backlog',
    file: 'packages/node/broker/src/queue/delivery/job-releases.ts',
    edits: [['this.#held.jobs.running.values().find(isAvailable)', 'this.#unfetched.values().find(isAvailable)']],
    killedBy: { file: 'packages/libraries/queue/test/ids/ids.sim.ts', title: 'a job that a stopping worker gives back' }
  },
  {
    name: 'queue limits: jobs with ids are released without a place',
    breaks: 'a job that cannot start can be cancelled',
    file: 'packages/node/broker/src/queue/delivery/job-releases.ts',
    edits: [['this.#progress?.allowance ?? Infinity', 'Infinity']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'jobs with ids are released only for free places'
    }
  },
  {
    name: 'queue limits: a job with an id is released ahead of its fetch',
    breaks: 'a job that cannot start can be cancelled',
    file: 'packages/node/broker/src/queue/delivery/job-releases.ts',
    edits: [['Math.max(this.#wantedLater, inTurn)', '(this.#credit ?? 0)']],
    killedBy: { file: 'packages/libraries/queue/test/limits/held-ids.sim.ts', title: 'a pause leaves every job' }
  },
  {
    name: 'queue limits: a pause during the read does not stop a release',
    breaks: 'a job that cannot start can be cancelled',
    file: 'packages/node/broker/src/queue/delivery/job-releases.ts',
    edits: [['.slice(0, this.#countPlaces())', '']],
    killedBy: { file: 'packages/node/broker/test/queue/delivery/job-races.test.ts', title: 'paused while it is read' }
  },
  {
    name: 'queue limits: jobs with ids keep their turn',
    breaks: 'the alternation with a backlog',
    file: 'packages/node/broker/src/queue/delivery/job-releases.ts',
    edits: [['(this.#credit ?? 0) - ids.length', 'this.#credit ?? 0']],
    killedBy: { file: 'packages/libraries/queue/test/limits/held-ids.sim.ts', title: 'the kinds alternate' }
  },
  {
    name: 'queue limits: another job takes the place of a released one',
    breaks: 'a job that cannot start can be cancelled',
    file: 'packages/node/broker/src/queue/delivery/job-releases.ts',
    edits: [['(hasWaited || this.#isLimited)', 'hasWaited']],
    killedBy: { file: 'packages/libraries/queue/test/limits/held-ids.sim.ts', title: 'released for the last place' }
  },
  {
    name: 'a leader accepts the retry of a finished record',
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/node/broker/src/queue/delivery/job-table.ts',
    edits: [["isFinished ? 'late' : 'current'", "'current'"]],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a new leader drops the retry of a finished record'
    }
  },
  {
    name: 'a new leader accepts any retry until it has loaded the group',
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/node/broker/src/queue/delivery/job-table.ts',
    edits: [["isRunning ? 'current' : 'unknown'", "'current'"]],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a new leader drops the retry of a finished record'
    }
  },
  {
    name: 'a leader drops the retry of a record that it has not released',
    breaks: 'a failure is never silent',
    file: 'packages/node/broker/src/queue/delivery/job-table.ts',
    edits: [["isFinished ? 'late' : 'current'", "isFinished || !isRunning ? 'late' : 'current'"]],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/retries.sim.ts',
      title: 'a record with an id that no leader has released is retried'
    }
  },
  {
    name: 'a kept retry does not block the pending job',
    breaks: 'a kept retry runs before the pending job of its id',
    file: 'packages/node/broker/src/queue/delivery/job-table.ts',
    edits: [[' || this.#findNext(id) !== entry', '']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a kept retry runs once, before the pending job'
    }
  },
  {
    name: 'a new leader does not count a kept retry as the running job of its id',
    breaks: 'a kept retry runs before the pending job of its id',
    file: 'packages/node/broker/src/queue/delivery/open-groups.ts',
    edits: [['const id = findRunningId(name)', 'const id = name']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a kept retry runs once, before the pending job'
    }
  },
  {
    name: 'applications: a new leader accepts job commands before it has loaded the ids',
    breaks: 'a held job is released, replaced or cancelled exactly once',
    file: 'packages/node/broker/src/queue/delivery/partition-delivery.ts',
    edits: [["(held.state === 'loaded' ? held : undefined)", 'held']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a new leader refuses commands until it knows the pending job'
    }
  },
  {
    name: 'schedule: it is written while its job is pending',
    breaks: 'the bound on the writes of a schedule',
    file: 'packages/node/broker/src/queue/delivery/schedule-runner.ts',
    edits: [['due.filter((schedule) => !this.#skipOccurrence(schedule))', 'due']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a schedule writes nothing while its job is pending'
    }
  },
  {
    name: 'schedule: its time is not stored before the release',
    breaks: 'one run for missed occurrences',
    file: 'packages/node/broker/src/queue/delivery/schedule-runner.ts',
    edits: [[' || this.#unstored.has(schedule)', '']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a schedule writes nothing while its job is pending'
    }
  },
  {
    name: 'schedule: a clock that is set back starts no review',
    breaks: 'the progress of schedules',
    file: 'packages/node/broker/src/queue/delivery/schedule-runner.ts',
    edits: [[' && offsetMs > this.#clockOffsetMs - CLOCK_STEP_MS', '']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a corrected clock does not suspend schedules'
    }
  },
  {
    name: 'schedule: a new leader starts no review',
    breaks: 'the progress of schedules',
    file: 'packages/node/broker/src/queue/delivery/schedule-runner.ts',
    edits: [['jobs === this.#reviewedTable && ', '']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a corrected clock does not suspend schedules'
    }
  },
  {
    name: 'schedule: an occurrence keeps the time of a wrong clock',
    breaks: 'the progress of schedules',
    file: 'packages/node/broker/src/queue/delivery/schedule-runner.ts',
    edits: [['await this.#makeOccurrencesDue(futureJobs)', '']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a corrected clock does not suspend schedules'
    }
  },
  {
    name: 'schedule: a review makes any job of its id due',
    breaks: 'the delay of a job',
    file: 'packages/node/broker/src/queue/delivery/schedule-runner.ts',
    edits: [[' || !isOccurrence(held.decodeJob(records).headers)', '']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a corrected clock does not suspend schedules'
    }
  },
  {
    name: 'schedule: a slightly slower clock restarts it',
    breaks: 'one run for each occurrence',
    file: 'packages/node/broker/src/queue/delivery/schedule-times.ts',
    edits: [['latestMs: findAfter(nextMs)', 'latestMs: nextMs']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a leader whose clock is slightly behind'
    }
  },
  {
    name: "job ids: a replacement drops a failed job's retry",
    breaks: 'only a postponed job is replaced',
    file: 'packages/node/broker/src/queue/delivery/job-table.ts',
    edits: [['list().filter(({ earlierRun }) => earlierRun?.isPostponed)', 'list()']],
    killedBy: {
      file: 'packages/libraries/queue/test/retry-later.sim.ts',
      title: 'only replace removes a postponed job'
    }
  },
  {
    name: 'job ids: a list forgets the earlier runs of retries',
    breaks: 'a retry keeps its position under a new leader',
    file: 'packages/node/broker/src/queue/delivery/id-list.ts',
    edits: [['retries.concat(earlierRuns)', 'retries']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-table.test.ts',
      title: 'a list of ids has the earlier runs'
    }
  },
  {
    name: 'job order: retries run by due time',
    breaks: 'a retry keeps its position in its group',
    file: 'packages/node/broker/src/queue/delivery/lane.ts',
    edits: [['hasOvertaken ? longestDue : first', 'longestDue']],
    killedBy: {
      file: 'packages/libraries/queue/test/order/model.sim.ts',
      title: 'jobs run in the order of their turns'
    }
  },
  {
    name: 'job order: retries take every start',
    breaks: 'retries take at most every second start',
    file: 'packages/node/broker/src/queue/delivery/lane.ts',
    edits: [['wasRetry && firstRun !== undefined', 'false']],
    killedBy: {
      file: 'packages/libraries/queue/test/order/model.sim.ts',
      title: 'jobs run in the order of their turns'
    }
  },
  {
    name: 'job order: jobs that poll starve a later retry',
    breaks: 'no retry overtakes another twice',
    file: 'packages/node/broker/src/queue/delivery/lane.ts',
    edits: [['hasOvertaken ? longestDue : first', 'first']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-table.test.ts',
      title: 'no retry overtakes another twice'
    }
  },
  {
    name: 'job order: a priority ends at 1,000 gaps',
    breaks: 'an urgent job overtakes a growing backlog',
    file: 'packages/node/broker/src/queue/delivery/job-releases.ts',
    edits: [['gapCount < URGENT_GAPS_MAX && this.#isUrgent', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/queue/delivery/job-races.test.ts',
      title: 'a job with a priority overtakes'
    }
  }
]
