// Mutants of packages/node/broker/src/share.
import type { Mutant } from '../mutant.ts'

export const brokerShareMutants: readonly Mutant[] = [
  {
    name: 'dead letters: a failed remote read is not repeated',
    breaks: 'G3',
    file: 'packages/node/broker/src/share/dead-letters.ts',
    edits: [['{ name: read, retriable: true }', '{ name: read, retriable: false }']],
    killedBy: {
      file: 'packages/node/broker/test/share/failures.test.ts',
      title: 'a dead letter waits for a remote record that cannot be read for a moment'
    }
  },
  {
    name: 'queue limits: a new leader allows a burst',
    breaks: 'the bound of the rate through leader changes',
    file: 'packages/node/broker/src/queue/limits/queue-limiter.ts',
    edits: [['this.#starts.prepend(', 'void (']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'a new leader allows exactly the unused part of the window'
    }
  },
  {
    name: 'queue limits: the time of a leader that stored nothing counts as unused',
    breaks: 'the bound of the rate beside earlier releases',
    file: 'packages/node/broker/src/queue/limits/queue-limiter.ts',
    edits: [[' && [window.leaderEpoch, window.priorEpoch].includes(priorEpoch)', '']],
    killedBy: {
      file: 'packages/node/broker/test/queue/limits/queue-limiter.test.ts',
      title: 'the time of a leader that stored nothing is unknown'
    }
  },
  {
    name: 'access: ShareFetch needs no Read',
    breaks: 'a client does only what its ACLs allow',
    file: 'packages/node/broker/src/share/share-fetch.ts',
    edits: [['gate?.codeFor(READ, TOPIC, this.#broker.image.topicById(wanted.topicId)?.name) ?? ', '']],
    killedBy: {
      file: 'packages/node/broker/test/access/access.test.ts',
      title: ': super users are allowed, other users by'
    }
  },
  {
    name: 'queue: a job with an id overtakes a backlog that is not in the state',
    breaks: 'the delivery of every job',
    file: 'packages/node/broker/src/share/share-partition.ts',
    edits: [['records.extendTo(preferred.lastOffset + 1)', '']],
    killedBy: { file: 'packages/libraries/queue/test/ids/ids.sim.ts', title: 'jobs with ids alternate with a backlog' }
  },
  {
    name: 'queue: the gaps between overtaking jobs are never closed',
    breaks: 'the alternation with a backlog',
    file: 'packages/node/broker/src/share/share-partition.ts',
    edits: [['this.#findShortestGap()?.firstOffset ?? nextOffset', 'nextOffset']],
    killedBy: {
      file: 'packages/node/broker/test/share/gaps.test.ts',
      title: 'at the limit of gaps, a worker gets a released job first'
    }
  },
  {
    name: 'queue limits: a consumer gets a whole batch',
    breaks: 'at most `concurrency` jobs are acquired',
    file: 'packages/node/broker/src/share/share-partition.ts',
    edits: [['acquisition.isStrict || allowance < Infinity', 'acquisition.isStrict']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'a polling consumer gets no whole batch'
    }
  },
  {
    name: 'queue limits: a new leader ignores unknown locks',
    breaks: 'the concurrency holds through a leader change',
    file: 'packages/node/broker/src/share/share-partition.ts',
    edits: [['this.#reservedEnd > 0 ? Infinity : ', '']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'running jobs keep their places through a leader change'
    }
  },
  {
    name: 'queue limits: a retry in memory starts without an allowance',
    breaks: 'retries count towards the rate',
    file: 'packages/node/broker/src/share/share-partition.ts',
    edits: [['isRetry && this.allowance === 0', 'false']],
    killedBy: { file: 'packages/libraries/queue/test/limits/limits.sim.ts', title: 'a retry in memory takes no place' }
  },
  {
    name: 'queue limits: a declined job uses the rate',
    breaks: 'only a job that starts uses the rate',
    file: 'packages/node/broker/src/share/share-partition.ts',
    edits: [['const unstarted = isOffer ?', 'const unstarted = false ?']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'a job that a worker declines does not use the rate'
    }
  },
  {
    name: "a leader does not follow the progress of the queue's group",
    breaks: 'a retry belongs to the run that failed',
    file: 'packages/node/broker/src/queue/queues.ts',
    edits: [['if (delivery !== undefined) delivery.workers = workers', '']],
    killedBy: {
      file: 'packages/libraries/queue/test/ids/retries.sim.ts',
      title: 'a record with an id that no leader has released is retried'
    }
  },
  {
    name: 'queue limits: new workers reset the rate window',
    breaks: 'at most `jobs` start in a window',
    file: 'packages/node/broker/src/queue/queues.ts',
    edits: [['this.limiters.open(', 'new QueueLimiters({ cluster, replicas, partitions, store }).open(']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/limits.sim.ts',
      title: 'a burst starts at once, and new workers do not reset the window'
    }
  },
  {
    name: 'coordinators: a member acknowledges the record of another',
    breaks: 'G3',
    file: 'packages/node/broker/src/share/shared-records.ts',
    edits: [['if (!this.#isHeldBy(memberId, from, lastOffset))', 'if (false)']],
    killedBy: {
      file: 'packages/node/broker/test/share/shared-records.test.ts',
      title: 'a record is acknowledged once, by the member that holds it'
    }
  },
  {
    name: 'queue limits: a backlog is not paced',
    breaks: 'an urgent job gets the next start',
    file: 'packages/node/broker/src/queue/limits/allowance.ts',
    edits: [['ofWindow.count <= paced ||', 'true ||']],
    killedBy: { file: 'packages/libraries/queue/test/limits/pace.sim.ts', title: 'a backlog uses the whole rate' }
  },
  {
    name: 'queue limits: offsets without a job count as waiting',
    breaks: 'a burst that fits its rate starts at once',
    file: 'packages/node/broker/src/queue/limits/job-offsets.ts',
    edits: [['if (holes.length === 0) return offset', 'if (holes.length >= 0) return offset']],
    killedBy: {
      file: 'packages/libraries/queue/test/limits/pace.sim.ts',
      title: 'jobs that fit the rate start at once'
    }
  }
]
