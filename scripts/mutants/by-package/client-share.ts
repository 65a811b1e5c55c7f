// Mutants of packages/libraries/client/src/share.
import type { Mutant } from '../mutant.ts'

export const clientShareMutants: readonly Mutant[] = [
  {
    name: 'queue limits: an acknowledgement waits for a fetch',
    breaks: 'no place stays unused',
    file: 'packages/libraries/client/src/share/share-fetcher.ts',
    edits: [['leader.isLimited && leader.interruptibleMs > 0', 'false']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'a worker with free handlers frees a place'
    }
  },
  {
    name: 'readers: a queue worker keeps its outdated index',
    breaks: "A reader has every key's last value",
    file: 'packages/libraries/client/src/share/worker/apache/parking-log.ts',
    edits: [['if (!isResumed)', 'if (false)']],
    killedBy: {
      file: 'packages/libraries/client/test/consumer/resume/guarded-reader.sim.ts',
      title: 'a queue worker forgets a parked job'
    }
  },
  {
    name: 'rules: a worker identifies a finished job by its offset alone',
    breaks: 'at-least-once delivery',
    file: 'packages/libraries/client/src/share/worker/executor.ts',
    edits: [['remembered?.timestamp === record.timestamp ? remembered : undefined', 'remembered']],
    killedBy: {
      file: 'packages/libraries/queue/test/reused-offsets.sim.ts',
      title: 'a new job runs at the reused offset of a job that this worker has finished'
    }
  },
  {
    name: 'rules: a worker identifies a job by its offset alone',
    breaks: 'at-least-once delivery',
    file: 'packages/libraries/client/src/share/worker/executor.ts',
    edits: [['known?.record.timestamp === record.timestamp', 'known !== undefined']],
    killedBy: {
      file: 'packages/libraries/queue/test/reused-offsets.sim.ts',
      title: 'a new job at a reused offset runs while the lost job is still running'
    }
  },
  {
    name: 'RetryLater frees the place of its job before the queue is paused',
    breaks: 'no job starts during a pause',
    file: 'packages/libraries/client/src/share/worker/executor.ts',
    edits: [['await this.#options.pauseQueue(afterMs)', 'void this.#options.pauseQueue(afterMs)']],
    killedBy: { file: 'packages/libraries/queue/test/retry-later.sim.ts', title: 'pauseQueue stops other workers' }
  },
  {
    name: 'outages: each deployment uses a delivery on Apache Kafka',
    breaks: 'an outage fails no job',
    file: 'packages/libraries/client/src/share/worker/executor.ts',
    edits: [['delivery.backend.onOutage(delivery)', 'void 0']],
    killedBy: {
      file: 'packages/libraries/queue/test/outages.sim.ts',
      title: 'an outage with more deployments than a job has deliveries fails no job'
    }
  },
  {
    name: 'queue limits: a worker does not repeat its request for a pause',
    breaks: 'resume() ends the pause of a worker',
    file: 'packages/libraries/client/src/share/worker/holds.ts',
    edits: [['this.#now() + delayMs + LAST_REQUEST_MS > readUntilMs()', 'true']],
    killedBy: { file: 'packages/libraries/queue/test/limits/worker-pause.sim.ts', title: 'requested during an outage' }
  },
  {
    name: 'handovers: a job is acknowledged although its copy has failed',
    breaks: 'a job is settled or durably copied',
    file: 'packages/libraries/client/src/share/worker/job.ts',
    edits: [
      ["case 'copied':", "case 'copied':\n    case 'copyFailed':"],
      ['isSafe ||', 'true ||']
    ],
    killedBy: {
      file: 'packages/libraries/client/test/share/job.test.ts',
      title: 'is acknowledged only after its copy is written'
    }
  },
  {
    name: 'RetryLater uses an attempt',
    breaks: 'a postponed job is not a failure',
    file: 'packages/libraries/client/src/share/worker/job.ts',
    edits: [
      [
        'return hasHandler(job) ? onPostponed(job, event.delayMs)',
        'return hasHandler(job) ? onThrew(job, false, policy)'
      ]
    ],
    killedBy: { file: 'packages/libraries/queue/test/retry-later.sim.ts', title: 'RetryLater uses no attempt' }
  },
  {
    name: 'prefetched jobs start after RetryLater has paused the queue',
    breaks: 'no job starts during a pause',
    file: 'packages/libraries/client/src/share/worker/scheduler.ts',
    edits: [['if (this.isPaused(nowMs)) return undefined', '']],
    killedBy: {
      file: 'packages/libraries/queue/test/retry-later.sim.ts',
      title: 'with pauseQueue, no job starts during the delay'
    }
  },
  {
    name: 'queue limits: a worker prefetches',
    breaks: 'a job that waits takes no place',
    file: 'packages/libraries/client/src/share/worker/scheduler.ts',
    edits: [[' && !this.#isLimited', '']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'a worker does not prefetch the jobs of a limited queue'
    }
  },
  {
    name: 'a pausing worker keeps jobs that the rate has counted',
    breaks: 'the bound of the rate after RetryLater',
    file: 'packages/libraries/client/src/share/worker/scheduler.ts',
    edits: [['this.#isLimited && this.isPaused(nowMs)', 'false']],
    killedBy: {
      file: 'packages/libraries/queue/test/retry-later.sim.ts',
      title: 'a job that arrives while its worker pauses'
    }
  }
]
