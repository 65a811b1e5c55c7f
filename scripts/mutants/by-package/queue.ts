// Mutants of packages/libraries/queue.
import type { Mutant } from '../mutant.ts'

export const queueMutants: readonly Mutant[] = [
  {
    name: 'job ids: the pending job overtakes a postponed one',
    breaks: 'the newest value of an id is handled last',
    file: 'packages/node/broker/src/queue/delivery/job-table.ts',
    edits: [
      [
        'this.#keptRetries.get(id)?.[0] ??',
        'this.#keptRetries.get(id)?.find((each) => !each.earlierRun?.isPostponed || !this.#jobs.byId.has(id)) ??'
      ]
    ],
    killedBy: { file: 'packages/libraries/queue/test/retry-later.sim.ts', title: 'a postponed job stays ahead' }
  },
  {
    name: 'job batches: a large cancellation keeps a job whose priority was raised',
    breaks: 'a cancelled job does not run again',
    file: 'packages/node/broker/src/queue/delivery/held-records.ts',
    edits: [['({ offset }) => this.open.get(offset))', '(group) => (this.isOpen(group) ? group : undefined))']],
    killedBy: { file: 'packages/node/broker/test/queue/delivery/job-races.test.ts', title: 'a large cancellation' }
  },
  {
    name: 'job batches: a running job does not block the last one',
    breaks: 'a last job never starts early',
    file: 'packages/node/broker/src/queue/delivery/job-table.ts',
    edits: [['    this.batches.add(id)\n', '']],
    killedBy: { file: 'packages/libraries/queue/test/order/tenants.sim.ts', title: 'the last job runs when' }
  },
  {
    name: 'job batches: a new leader forgets the running jobs of a batch',
    breaks: 'a last job never starts early',
    file: 'packages/node/broker/src/queue/delivery/job-table.ts',
    edits: [['      this.batches.add(name)\n', '']],
    killedBy: {
      file: 'packages/libraries/queue/test/order/tenants.sim.ts',
      title: 'the last job waits for a job that runs'
    }
  },
  {
    name: 'job batches: the end of the last part does not wake the last job',
    breaks: 'a last job never stays blocked',
    file: 'packages/node/broker/src/queue/delivery/job-batches.ts',
    edits: [['batch.partCount === 0 ? batch.lastJobs', 'batch.partCount < 0 ? batch.lastJobs']],
    killedBy: { file: 'packages/libraries/queue/test/order/tenants.sim.ts', title: 'the last job runs when' }
  },
  {
    name: 'job batches: the last job is sent with the others',
    breaks: 'a partly added batch never starts its last job',
    file: 'packages/libraries/queue/src/send-jobs.ts',
    edits: [['!sending.isOwnProducer || !commands', 'true || !commands']],
    killedBy: { file: 'packages/libraries/queue/test/order/tenants.sim.ts', title: 'a partly added batch' }
  },
  {
    name: 'job batches: the rest of a cancelled call is added',
    breaks: 'a partly added batch never starts its last job',
    file: 'packages/node/broker/src/queue/delivery/job-commands.ts',
    edits: [["return isCancelled ? 'late' : 'current'", "return 'current'"]],
    killedBy: { file: 'packages/libraries/queue/test/order/tenants.sim.ts', title: 'a cancellation drops the rest' }
  },
  {
    name: 'job batches: a cancellation takes the batches of other groups',
    breaks: 'a cancellation removes no other job',
    file: 'packages/foundation/protocol/src/queues/job-order.ts',
    edits: [['name.batch === batch && name.group === group', 'name.batch === batch']],
    killedBy: { file: 'packages/libraries/queue/test/order/tenants.sim.ts', title: 'a cancellation takes only' }
  },
  {
    name: 'job batches: the retry of a cancelled job is kept',
    breaks: 'a cancelled job does not run again',
    file: 'packages/node/broker/src/queue/delivery/job-commands.ts',
    edits: [["if (this.#isCancelledRun(failedOffset, table)) return 'late'", '']],
    killedBy: { file: 'packages/libraries/queue/test/order/tenants.sim.ts', title: 'the retry of a job that fails' }
  },
  {
    name: 'job batches: a list omits the cancellations',
    breaks: 'a cancelled job does not run again',
    file: 'packages/node/broker/src/queue/delivery/held-records.ts',
    edits: [['this.jobs.cancellations.summarize()', 'undefined']],
    killedBy: { file: 'packages/libraries/queue/test/order/tenants.sim.ts', title: 'for a plain share consumer' }
  },
  {
    name: 'job batches: a point-in-time restore forgets a cancellation',
    breaks: 'a cancelled job does not run again',
    file: 'packages/services/backup/src/restore/execute/pending-jobs.ts',
    edits: [['cancelled.has(offset)', 'cancelled.has(-offset)']],
    killedBy: { file: 'packages/services/backup/test/restore/batches.sim.ts', title: 'a restore keeps batches' }
  },
  {
    name: 'job batches: the pause of a group is ignored',
    breaks: 'a paused group starts no job',
    file: 'packages/foundation/protocol/src/queues/queue-limits.ts',
    edits: [['!== undefined) return 0', '!== undefined) return 1']],
    killedBy: {
      file: 'packages/libraries/queue/test/order/model.sim.ts',
      title: 'jobs run in the order of their turns'
    }
  },
  {
    name: 'lossless: a retry gets the value that its handler changed',
    breaks: 'each attempt gets the job that was added',
    file: 'packages/libraries/queue/src/handler.ts',
    edits: [['decodeValue(record)', 'record.value']],
    killedBy: { file: 'packages/libraries/queue/test/queue.sim.ts', title: 'each attempt gets a new value' }
  },
  {
    name: 'erasure: the log is deleted up to the oldest failed job, although that was moved',
    breaks: 'a failed job stays until it is retried or removed',
    file: 'packages/foundation/protocol/src/queues/failed-jobs.ts',
    edits: [
      [
        'this.#letters.values().find(({ id }) => !this.#isResolved(id, others))?.offset',
        'this.listFailed().at(0)?.offset'
      ]
    ],
    killedBy: { file: 'packages/libraries/queue/test/cleanup.sim.ts', title: 'a removed job is erased in time' }
  },
  {
    name: 'erasure: a resolution record is deleted before its dead letter in another partition',
    breaks: 'a retried or removed job is never failed again',
    file: 'packages/foundation/protocol/src/queues/failed-jobs.ts',
    edits: [['if (isElsewhere || ', 'if (']],
    killedBy: { file: 'packages/libraries/queue/test/cleanup.sim.ts', title: 'a retried job stays resolved' }
  },
  {
    name: 'erasure: the leader copies a job behind its resolution record',
    breaks: 'a retried or removed job is never failed again',
    file: 'packages/node/broker/src/queue/backlog/failed-cleanups.ts',
    edits: [[' && !tail.ids.has(letter.id)', '']],
    killedBy: { file: 'packages/libraries/queue/test/cleanup.sim.ts', title: 'the leader copies no job behind' }
  },
  {
    name: 'erasure: the leader cleans a topic with several partitions',
    breaks: 'a retried or removed job is never failed again',
    file: 'packages/node/broker/src/queue/backlog/failed-cleanups.ts',
    edits: [['partitions.size === 1', 'partitions.size !== 0']],
    killedBy: { file: 'packages/libraries/queue/test/cleanup.sim.ts', title: 'the leader keeps the resolution records' }
  },
  {
    name: 'adding: a job on its way is reported as not stored',
    breaks: 'a job with the outcome not-done is never stored',
    file: 'packages/libraries/queue/src/add-outcomes.ts',
    edits: [["(): JobOutcome => 'unknown'", "(): JobOutcome => 'not-done'"]],
    killedBy: { file: 'packages/libraries/queue/test/calls.sim.ts', title: 'after a timeout, addMany reports' }
  },
  {
    name: 'adding: a call does not wait for its turn',
    breaks: 'calls with an id keep their order',
    file: 'packages/libraries/queue/src/add.ts',
    edits: [['await unlessAborted(turn.previous, signal)', 'void 0']],
    killedBy: { file: 'test/queue/adding.sim.ts', title: 'calls with an id take effect in their order' }
  },
  {
    name: 'adding: a call with several jobs skips the check',
    breaks: 'the delay of a job',
    file: 'packages/libraries/queue/src/add.ts',
    edits: [[' && isSingle', '']],
    killedBy: { file: 'test/queue/delay-conditions.sim.ts', title: 'each job of a list is added once' }
  },
  {
    name: 'adding: a call waits for a deleted topic',
    breaks: 'a queue works on an existing topic',
    file: 'packages/libraries/queue/src/add.ts',
    edits: [['await Promise.race([written, check()])', 'await written']],
    killedBy: { file: 'test/queue/adding.sim.ts', title: 'a single call creates a deleted topic again' }
  },
  {
    name: 'applications: a Quartz schedule runs on other days',
    breaks: 'an ambiguous schedule is reported',
    file: 'packages/libraries/queue/src/commands.ts',
    edits: [[' ?? describeOtherReadings(rule)', '']],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/ids.sim.ts',
      title: 'the weekday numbers of Quartz are refused, and the advice runs from Monday to Friday'
    }
  },
  {
    name: 'schedule: an ambiguous rule is stored',
    breaks: 'the meaning of a schedule',
    file: 'packages/libraries/queue/src/commands.ts',
    edits: [['describeAmbiguity(rule) ?? ', '']],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/ids.sim.ts',
      title: 'an ambiguous schedule is refused'
    }
  },
  {
    name: 'adding: a failed call passes the turns of earlier ones',
    breaks: 'calls with an id keep their order',
    file: 'packages/libraries/queue/src/commands.ts',
    edits: [['previous?.then(() => own) ?? own', 'own']],
    killedBy: { file: 'test/queue/adding.sim.ts', title: 'a call that fails before its write' }
  },
  {
    name: 'retryFailed gives an occurrence the current time',
    breaks: 'a failure is never silent',
    file: 'packages/libraries/queue/src/jobs.ts',
    edits: [['occurrenceMs ?? (', '(']],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/retries.sim.ts',
      title: 'retryFailed runs every failed occurrence'
    }
  },
  {
    name: 'queue limits: pause() does not wait for the leaders',
    breaks: 'no job is handed out after pause() has resolved',
    file: 'packages/libraries/queue/src/limits/calls.ts',
    edits: [['first.leaders.map(', 'first.leaders.slice(0, 0).map(']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'waits for a leader that has not applied it'
    }
  },
  {
    name: 'schedule: the list stops after one response',
    breaks: 'the completeness of the list',
    file: 'packages/libraries/queue/src/lookups.ts',
    edits: [['limit !== undefined || !first.hasMore', 'true']],
    killedBy: { file: 'packages/libraries/queue/test/ids/ids.sim.ts', title: 'the list of schedules is complete' }
  },
  {
    name: 'adding: a refused id fails its neighbours',
    breaks: 'a job fails only for its own fault',
    file: 'packages/libraries/queue/src/pool.ts',
    edits: [['{ separate, isPipelined: true }', '{}']],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/limits.sim.ts',
      title: 'refused ids neither fail nor reorder the other calls'
    }
  },
  {
    name: 'a trim fails when it reaches a former leader',
    breaks: 'X2',
    file: 'packages/libraries/queue/src/progress.ts',
    edits: [['TRIM_ATTEMPTS_MAX = 10', 'TRIM_ATTEMPTS_MAX = 1']],
    killedBy: {
      file: 'packages/libraries/queue/test/trim.sim.ts',
      title: 'a trim is repeated if a former leader rejects its offset'
    },
    simulation: 'test/cluster/months/months.sim.ts'
  },
  {
    name: 'retryFailed merges the jobs of an id',
    breaks: 'a failure is never silent',
    file: 'packages/libraries/queue/src/failed/resolve-failed.ts',
    edits: [["toCommandHeaders('keep-retry')", "toCommandHeaders('keep')"]],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/retries.sim.ts',
      title: 'retryFailed runs every failed occurrence'
    }
  },
  {
    name: 'job results: a job of an open transaction has left the queue',
    breaks: 'a job is removed only if the queue does not have it',
    file: 'packages/libraries/queue/src/results/departures.ts',
    edits: [["if (isAhead(facts, jobs)) return 'present'", "if (isAhead(facts, jobs)) return 'departed'"]],
    killedBy: {
      file: 'packages/libraries/queue/test/results/results.sim.ts',
      title: 'a job waits while its transaction is open, and is removed if that aborts'
    }
  },
  {
    name: 'job results: a running job without a report has left the queue',
    breaks: 'a job is removed only if the queue does not have it',
    file: 'packages/node/broker/src/queue/backlog/ticket-lookups.ts',
    edits: [[': isRunning(offset, ranges)', ': false']],
    killedBy: {
      file: 'packages/libraries/queue/test/results/results.sim.ts',
      title: 'a job with an id is not removed while a worker has it and has not reported'
    }
  },
  {
    name: 'job results: the topic is not read again after a departure',
    breaks: 'a job that finishes during a check is not reported as removed',
    file: 'packages/libraries/queue/src/results/reader.ts',
    edits: [['watch.facts.isGenuine) return\n\n    await this.#catchUp(watch)', 'watch.facts.isGenuine) return\n']],
    killedBy: {
      file: 'packages/libraries/queue/test/results/results.sim.ts',
      title: 'a job that finishes during a call of status is not reported as removed'
    }
  },
  {
    name: 'job results: the record that has failed counts as a retry',
    breaks: 'a failure holds until the queue has a later record of the job',
    file: 'packages/libraries/queue/src/results/departures.ts',
    edits: [['offset > failed.offset', 'offset >= failed.offset']],
    killedBy: {
      file: 'packages/libraries/queue/test/results/results.sim.ts',
      title: 'a job is failed, not waiting, before its worker has acknowledged it'
    }
  },
  {
    name: 'job results: a later outcome replaces the first',
    breaks: 'all callers get the same outcome',
    file: 'packages/libraries/queue/src/results/records.ts',
    edits: [['offset < (facts.outcome?.offset ?? Infinity)', 'offset >= 0']],
    killedBy: {
      file: 'packages/libraries/queue/test/results/results.sim.ts',
      title: 'the first result stays, even if the job runs again'
    }
  },
  {
    name: 'job results: a job is acknowledged before its result is stored',
    breaks: 'a worker stores the outcome before it acknowledges the job',
    file: 'packages/libraries/queue/src/results/writer.ts',
    edits: [
      [
        'await this.#storeResult(ticket, result, context.signal)',
        'this.#storeResult(ticket, result, context.signal).catch(() => {})'
      ]
    ],
    killedBy: {
      file: 'packages/libraries/queue/test/results/results.sim.ts',
      title: 'a job stays in its queue until its result is stored'
    }
  },
  {
    name: 'a worker does not name the failed record in its retry',
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/libraries/queue/src/retry-store.ts',
    edits: [['...state, failedOffset,', '...state,']],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/retries.sim.ts',
      title: 'a stored retry has the offset of the record that failed'
    }
  },
  {
    name: 'queue limits: a worker forgets that its pause is stored',
    breaks: 'resume() ends the pause of a worker',
    file: 'packages/libraries/queue/src/retry-store.ts',
    edits: [["if (isStored) return 'stored'", '']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/worker-pause.sim.ts',
      title: 'stored pause that is not confirmed'
    }
  },
  {
    name: 'adding: a denied producer id does not name the permission',
    breaks: 'an error says what to do',
    file: 'packages/libraries/queue/src/send-jobs.ts',
    edits: [['throw permissionError(context, cause.errorCode, permission)', 'throw cause']],
    killedBy: { file: 'packages/libraries/queue/test/permissions.sim.ts', title: 'learns which permission add needs' }
  },
  {
    name: 'pauses: a queue has the default retention',
    breaks: 'G3',
    file: 'packages/libraries/queue/src/settings.ts',
    edits: [["'retention.ms': '-1', 'retention.bytes'", "'retention.ms': '604800000', 'retention.bytes'"]],
    killedBy: { file: 'test/client/faults/long-stops.sim.ts', title: 'a queue worker runs each unfinished job once' }
  },
  {
    name: 'adding: setUp needs AlterConfigs on a correct topic',
    breaks: 'a queue works on an existing topic',
    file: 'packages/libraries/queue/src/setup.ts',
    edits: [['ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.POLICY', 'ErrorCode.POLICY']],
    killedBy: { file: 'packages/libraries/queue/test/permissions.sim.ts', title: 'setUp accepts an existing topic' }
  },
  {
    name: 'adding: each call with an id checks the topic',
    breaks: 'a sequential add makes one request',
    file: 'packages/libraries/queue/src/setup.ts',
    edits: [['this.#guarded.set(kind,', 'new Map().set(kind,']],
    killedBy: {
      file: 'test/queue/adding.sim.ts',
      title: 'a sequential call with an id makes one request'
    }
  },
  {
    name: 'delays: a leader stores a job that its topic does not hold',
    breaks: 'a delayed job never runs early',
    file: 'packages/node/broker/src/queue/delivery/delay-conditions.ts',
    edits: [['if (!deliversAtTime)', 'if (false)']],
    killedBy: { file: 'packages/libraries/queue/test/model/model.sim.ts', title: 'no job runs early after its topic' }
  },
  {
    name: 'delays: a leader accepts an outdated clock reading',
    breaks: 'a delayed job never runs early',
    file: 'packages/node/broker/src/queue/delivery/delay-conditions.ts',
    edits: [['errorMs <= DELAY_CLOCK_TOLERANCE_MS', 'true']],
    killedBy: { file: 'test/queue/delay-conditions.sim.ts', title: 'a delay stays the same after the clock' }
  },
  {
    name: 'delays: an old leader is trusted to check',
    breaks: 'a delayed job never runs early',
    file: 'packages/libraries/client/src/producer/sender.ts',
    edits: [[' && this.#node(nodeId).checksDelaysOn === connection', '']],
    killedBy: { file: 'test/queue/delay-conditions.sim.ts', title: 'a job is held after the leadership has moved' }
  },
  {
    name: 'adding: the check of a delayed job omits the clock',
    breaks: 'a delayed job never runs early',
    file: 'packages/libraries/queue/src/broker-clock.ts',
    edits: [['{ ...request, unknownTaggedFields: ASK_FOR_CLOCK }', 'request']],
    killedBy: { file: 'test/queue/adding.sim.ts', title: 'each delay starts at the broker' }
  },
  {
    name: 'adding: concurrent calls wait for an unchecked one',
    breaks: 'concurrent calls share a batch',
    file: 'packages/libraries/queue/src/setup.ts',
    edits: [['this.#expectsOverlap = isOverlapping', 'this.#expectsOverlap = false']],
    killedBy: { file: 'test/queue/adding.sim.ts', title: 'concurrent calls with ids share one write' }
  },
  {
    name: 'job results: a result that was not stored is read as undefined',
    breaks: 'result() rejects if the result was not stored',
    file: 'packages/libraries/queue/src/results/records.ts',
    edits: [[', problem: String(value)', '']],
    killedBy: {
      file: 'packages/libraries/queue/test/results/results.sim.ts',
      title: 'a result that is too large or cannot be serialized'
    }
  }
]
