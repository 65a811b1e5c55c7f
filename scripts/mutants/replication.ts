import type { Mutant, MutantsBySimulation } from './mutant.ts'

export const replicationMutants: MutantsBySimulation = {
  'test/cluster/liveness/liveness.sim.ts': [
    {
      name: 'liveness: a broker keeps waiting for a fenced peer',
      breaks: 'X3',
      file: 'packages/broker/src/cluster/broker-peers.ts',
      edits: [['imageListeners?.add(this.#closeOutdated)', '']],
      killedBy: { file: 'test/cluster/liveness/liveness.sim.ts', title: 'a vanished host' }
    },
    {
      name: 'liveness: a cut-off broker keeps its clients',
      breaks: 'X3',
      file: 'packages/broker/src/lifecycle/isolation-rules.ts',
      edits: [['facts.isolatedMs < FAILOVER.redirectAfterMs', 'true']],
      killedBy: { file: 'test/cluster/liveness/liveness.sim.ts', title: 'a broken link to the controller' }
    }
  ],
  'test/cluster/replication.sim.ts': [
    {
      name: 'producers expire by the timestamps of their records',
      breaks: 'P1',
      file: 'packages/storage/src/producers/producer-state.ts',
      edits: [['now - entry.writtenMs >= idleMs', 'now - entry.lastTimestamp >= idleMs']],
      killedBy: { file: 'test/cluster/replication.sim.ts', title: 'three replicas lose nothing through any faults' }
    },
    {
      name: 'the high watermark does not wait for followers',
      breaks: 'D1',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [['const isAlone = this.#state.replicas.length === 1', 'const isAlone = true']],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title: 'a record that an in-sync replica lacks is written but not committed'
      }
    },
    {
      name: 'a full follower stops fetching before its records are committed',
      breaks: 'X2',
      file: 'packages/broker/src/replica/replica-fetcher.ts',
      edits: [[' && log.highWatermark >= log.ackOffset) {', ') {']],
      killedBy: {
        file: 'packages/broker/test/replica/following.test.ts',
        title: 'a full follower fetches until it knows that its own records are committed'
      }
    },
    {
      name: 'a full follower ignores the high watermark of its leader',
      breaks: 'X2',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [['if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) this.#takeLeaderOffsets(fetched)', '']],
      killedBy: {
        file: 'packages/broker/test/replica/leading.test.ts',
        title: 'a follower whose disk refuses the records'
      }
    },
    {
      name: 'the high watermark waits for a replica whose quota is exceeded',
      breaks: 'X3',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [['if (quota?.isExceeded) return false', '']],
      killedBy: { file: 'packages/broker/test/replica/leading.test.ts', title: 'waits briefly for a throttled replica' }
    },
    {
      name: 'the high watermark waits for a throttled replica as long as for any other',
      breaks: 'X3',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [['THROTTLED_WAIT_SHARE = 0.1', 'THROTTLED_WAIT_SHARE = 1']],
      killedBy: { file: 'packages/broker/test/replica/leading.test.ts', title: 'waits briefly for a throttled replica' }
    },
    {
      name: 'a finished move between disks is not reported',
      breaks: 'L7',
      file: 'packages/storage/src/manager/log-moves.ts',
      edits: [['this.#onMoved?.(log)', 'void log']],
      killedBy: {
        file: 'test/cluster/failures/moved-logs.sim.ts',
        title: 'a move that resumes after a restart is reported'
      }
    },
    {
      name: 'a replica that is about to join the in-sync replicas does not count',
      breaks: 'L3',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [['|| this.#proposedIsr?.includes(replicaId) === true', '']],
      killedBy: {
        file: 'packages/broker/test/replica/leading.test.ts',
        title:
          'the high watermark is the end of the slowest required replica, also of a fenced one or one that is only proposed'
      }
    },
    {
      name: 'a replica leaves the in-sync replicas before the controller agrees',
      breaks: 'L3',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [
        ['return this.#isr.includes(replicaId) ||', 'return (this.#proposedIsr ?? this.#isr).includes(replicaId) ||']
      ],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title: 'a replica that lags too long leaves the in-sync replicas, and counts until the controller has agreed'
      }
    },
    {
      name: 'a replica without records of earlier leaders joins the in-sync replicas',
      breaks: 'L5',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [
        ['return endOffset >= highWatermark && endOffset >= this.epochStartOffset', 'return endOffset >= highWatermark']
      ],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title: 'a replica does not join before it has the records of earlier leaders, committed or not'
      }
    },
    {
      name: 'a replica without committed records joins the in-sync replicas',
      breaks: 'L2',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [
        [
          'return endOffset >= highWatermark && endOffset >= this.epochStartOffset',
          'return endOffset >= this.epochStartOffset'
        ]
      ],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title:
          'a replica joins when it has all committed records and all of earlier epochs, and counts from the moment of the request'
      }
    },
    {
      name: 'records are committed below min.insync.replicas',
      breaks: 'H2',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [
        ['if (this.#leader === undefined || this.isUnderMinIsr) return', 'if (this.#leader === undefined) return']
      ],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title: 'the high watermark does not move while there are fewer in-sync replicas than min.insync.replicas'
      }
    },
    {
      name: 'a producer is answered before the commit',
      breaks: 'D1',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [['offset, this.log.highWatermark >= offset,', 'offset, this.log.ackOffset >= offset,']],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title: 'a written record is neither acknowledged nor visible to consumers until it is committed'
      }
    },
    {
      name: 'a follower cuts its log at its high watermark',
      breaks: 'L4',
      file: 'packages/broker/src/replica/truncation.ts',
      edits: [['if (leaderEnd.endOffset < 0)', 'if (leaderEnd.endOffset > -2)']],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title: 'a follower truncates its log to the end of the last common epoch'
      }
    },
    {
      name: 'a follower counts unwritten records as committed',
      breaks: 'H1',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [
        [
          'const sharedEndOffset = Math.min(log.ackOffset, this.recopy?.target',
          'const sharedEndOffset = Math.min(log.logEndOffset, this.recopy?.target'
        ]
      ],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title: 'a follower treats only records that it has written as committed'
      }
    },
    {
      name: 'a follower reports records that are not written yet',
      breaks: 'D1',
      file: 'packages/broker/src/replica/replica-fetcher.ts',
      edits: [
        [
          'if (isBusy || retryAtMs > nowMs || log.ackOffset < log.logEndOffset) return false',
          'if (isBusy || retryAtMs > nowMs) return false'
        ]
      ],
      killedBy: {
        file: 'packages/broker/test/replica/replica-fetcher.test.ts',
        title: 'a follower fetches from a new leader as soon as the records of the previous one are written'
      }
    },
    {
      name: 'a follower does not send the epoch of its last record',
      breaks: 'L4',
      file: 'packages/broker/src/replica/replica-fetcher.ts',
      edits: [['lastFetchedEpoch: log.latestEpoch', 'lastFetchedEpoch: -1']],
      killedBy: {
        file: 'packages/broker/test/replica/following.test.ts',
        title: 'a follower aligns its log with each kind of response, and fetches from its new end'
      }
    },
    {
      name: 'a leader does not notice that logs diverge',
      breaks: 'L4',
      file: 'packages/broker/src/fetch/read-partitions.ts',
      edits: [['if (hasDiverged) {', 'if (hasDiverged && fetchOffset < 0) {']],
      killedBy: {
        file: 'packages/broker/test/fetch/fetch-failures.test.ts',
        title:
          'a fetch commits nothing when its follower has diverged, restarted, is not a replica or uses another listener'
      }
    },
    {
      name: 'a leader counts a follower with a diverging log',
      breaks: 'L4',
      file: 'packages/broker/src/fetch/read-partitions.ts',
      edits: [
        ['  const hasDiverged =', '  recordFollowerFetch(partition, entry, options.limits)\n  const hasDiverged =']
      ],
      killedBy: {
        file: 'packages/broker/test/fetch/fetch-failures.test.ts',
        title:
          'a fetch commits nothing when its follower has diverged, restarted, is not a replica or uses another listener'
      }
    },
    {
      name: 'the log is read above the high watermark',
      breaks: 'R1',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [
        [
          "if (end === 'highWatermark') return this.log.highWatermark",
          "if (end === 'highWatermark') return this.log.ackOffset"
        ]
      ],
      killedBy: {
        file: 'packages/broker/test/replica/partition.test.ts',
        title: 'a written record is neither acknowledged nor visible to consumers until it is committed'
      }
    },
    {
      name: 'any live replica is elected',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [
        [
          '(targets.isr.includes(replica) || (targets.isr.length === 0 && targets.elr.includes(replica))) &&\n    change',
          'change'
        ]
      ],
      killedBy: {
        file: 'packages/metadata/test/controller/replication.test.ts',
        title: 'elections on request: preferred, unclean, not needed, not possible'
      }
    },
    {
      name: 'elections are unclean without the setting',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [["if (election === 'unclean') return [", 'if (targets.replicas.length > 0) return [']],
      killedBy: {
        file: 'packages/metadata/test/controller/replication.test.ts',
        title: 'an unclean election picks any live replica, which is then in recovery'
      }
    },
    {
      name: 'a replica that leaves enough in-sync replicas behind stays eligible',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [['if (targets.isr.length >= change.minIsr) {', 'if (targets.isr.length >= targets.replicas.length) {']],
      killedBy: {
        file: 'packages/metadata/test/controller/replication.test.ts',
        title: 'replicas that leave an ISR below the minimum stay eligible, and lead when no other replica can'
      }
    },
    {
      name: 'replicas stay eligible after the in-sync replicas have recovered',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [
        [
          '    targets.elr = []\n    return\n',
          '    targets.elr = targets.elr.filter((replica) => !targets.isr.includes(replica))\n    return\n'
        ]
      ],
      killedBy: {
        file: 'packages/metadata/test/controller/replication.test.ts',
        title: 'a replica stops being eligible when the ISR reaches the minimum without it'
      }
    },
    {
      name: 'every replica is eligible when too few are in sync',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [['[...targets.elr, ...change.partition.isr]', '[...targets.elr, ...change.partition.replicas]']],
      killedBy: {
        file: 'packages/metadata/test/controller/replication.test.ts',
        title: 'replicas that leave an ISR below the minimum stay eligible, and lead when no other replica can'
      }
    },
    {
      name: 'a reassignment counts its new replicas as in sync',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [
        ['const isr = targets.isr.filter(', 'const isr = [...new Set([...targets.isr, ...targets.adding])].filter(']
      ],
      killedBy: {
        file: 'packages/metadata/test/controller/replication.test.ts',
        title: 'a reassignment adds replicas, and ends when the new ones are in sync'
      }
    },
    {
      name: 'a broker that has lost its power counts as stopped cleanly',
      breaks: 'D1',
      file: 'packages/metadata/src/controller/cluster-control.ts',
      edits: [
        ['existing !== undefined && existing.epoch === request.previousBrokerEpoch\n    records', 'true\n    records']
      ],
      killedBy: {
        file: 'packages/metadata/test/controller/failed-brokers.test.ts',
        title:
          'a broker that returns after a crash leaves the ISR and the ELR, and one with a new disk is not the last leader'
      }
    },
    {
      name: 'a new leader continues the epoch of the old one',
      breaks: 'L1',
      file: 'packages/metadata/src/image/partition-registration.ts',
      edits: [['isLeaderChanged ? partition.leaderEpoch + 1 : partition.leaderEpoch', 'partition.leaderEpoch']],
      killedBy: {
        file: 'packages/metadata/test/controller/replication.test.ts',
        title: 'each new leader gets a new leader epoch'
      }
    }
  ]
}

// ---- bugs that let a former leader confirm a write or a deletion

const PARTITION = 'packages/broker/src/replica/partition.ts'
const SIMULATION = 'test/cluster/leadership/paused-leader.sim.ts'
const PARTITION_TEST = 'packages/broker/test/replica/partition.test.ts'

const FOLLOWER_REPORTS = ['this.isLeader && this.#listeners.size > 0', 'this.#listeners.size > 0'] as const
const RESIGNS_LATE = ['this.#onResigned?.()', ''] as const

const formerCoordinator = (request: string, breaks: string): Mutant => ({
  name: `leadership: a former coordinator confirms a lost ${request}`,
  breaks,
  file: PARTITION,
  edits: [FOLLOWER_REPORTS, RESIGNS_LATE],
  killedBy: { file: SIMULATION, title: `a former coordinator confirms no ${request}` }
})

export const pausedLeaderMutants: MutantsBySimulation = {
  [SIMULATION]: [
    formerCoordinator('offset commit', 'G2'),
    formerCoordinator('transaction commit', 'T1'),
    formerCoordinator('share acknowledgement', 'G3'),
    {
      name: 'leadership: a former leader confirms a deletion',
      breaks: 'D3',
      file: PARTITION,
      edits: [['const errorCode = this.checkLeader()', 'const errorCode = this.#errorCode']],
      killedBy: { file: SIMULATION, title: 'a former leader confirms no deletion' }
    }
  ]
}

export const leadershipMutants: readonly Mutant[] = [
  {
    name: 'leadership: a follower reports its high watermark',
    breaks: 'L8',
    file: PARTITION,
    edits: [FOLLOWER_REPORTS],
    killedBy: { file: PARTITION_TEST, title: 'a follower confirms no write or deletion' }
  },
  {
    name: 'leadership: a coordinator resigns only after new logs are open',
    breaks: 'L8',
    file: PARTITION,
    edits: [RESIGNS_LATE],
    killedBy: {
      file: 'packages/broker/test/lifecycle/metadata-applier.test.ts',
      title: 'a coordinator resigns while the logs of the same image still open'
    }
  },
  {
    name: 'leadership: an acks=1 write outlasts a resignation',
    breaks: 'L8',
    file: PARTITION,
    edits: [['this.#waitAsLeader(this.#leaderAckWaiters,', 'this.#waitAsLeader(this.#writeWaiters,']],
    killedBy: { file: PARTITION_TEST, title: 'a wait outlasts a new epoch of its leader, but not a resignation' }
  }
]
