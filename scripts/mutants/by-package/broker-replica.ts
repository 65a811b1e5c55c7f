// Mutants of packages/node/broker/src/replica.
import type { Mutant } from '../mutant.ts'

export const brokerReplicaMutants: readonly Mutant[] = [
  {
    name: 'tiered after compaction: a follower keeps values whose tombstones it has missed',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [['    const hasRecord =', '    if (config.tier !== undefined) return APPEND\n    const hasRecord =']],
    killedBy: {
      file: 'test/tiered/tiered-compacted.sim.ts',
      title: 'a follower that must be copied again starts from the store'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'a follower takes the gaps of delayed records for compaction',
    breaks: 'L2',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [
      ['reported !== undefined || config.isCompact ? highWatermark : 0', 'highWatermark'],
      ['!config.isCompact && !hasRecord', 'false && !hasRecord']
    ],
    killedBy: {
      file: 'packages/node/broker/test/replica/compaction-guard.test.ts',
      title: 'without a report, gaps do not count in a topic that is not compacted'
    }
  },
  {
    name: 'an unfinished copy does not ask a new leader for its successors',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [['this.#lacksSuccessors && this.#confirmedEpoch !== leaderEpoch', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a log that has copied gaps fetches from a new leader only'
    }
  },
  {
    name: 'an elected unfinished copy hides its lost keys',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [['hasLost ? leaderEpoch : successors.lossEpoch', 'successors.lossEpoch']],
    killedBy: { file: 'packages/node/broker/test/replica/recopy.test.ts', title: 'an unfinished copy that is elected' }
  },
  {
    name: 'a diverged follower ignores that its leader has lost keys',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [['{ divergingOffset, successors }', '{ divergingOffset }']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a follower that is ahead of an elected'
    }
  },
  {
    name: 'an elected unfinished copy does not store its losses',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [['log.saveCompaction(() => ({ successors: next })).catch(() => undefined)', '']],
    killedBy: { file: 'packages/node/broker/test/replica/recopy.test.ts', title: 'stores the epoch of its losses' }
  },
  {
    name: 'a formerly compacted follower ignores its own record',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [['state.removals.id !== 0 || ', '']],
    killedBy: { file: 'packages/node/broker/test/replica/compaction-guard.test.ts', title: 'removals still count' }
  },
  {
    name: 'a formerly compacted follower ignores the report of its leader',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [[' && !fetched.unknownTaggedFields?.length', '']],
    killedBy: { file: 'packages/node/broker/test/replica/compaction-guard.test.ts', title: 'removals still count' }
  },
  {
    name: 'a formerly compacted follower estimates no successors',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [['reported !== undefined || ', '']],
    killedBy: { file: 'packages/node/broker/test/replica/recopy.test.ts', title: 'successors still count' }
  },
  {
    name: 'a follower delays storing reported successors',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [['successors.isEstimate === true && ', '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a follower stores the successors of each gap'
    }
  },
  {
    name: 'a follower delays storing the estimate of a new epoch',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [[' && successors.epoch === copy.successors.epoch', '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a follower stores the successors of each gap'
    }
  },
  {
    name: 'a follower never stores a raised estimate',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-guard.ts',
    edits: [[' && nowMs - this.#storedMs < ESTIMATE_STORE_MS', '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a follower stores the successors of each gap'
    }
  },
  {
    name: 'a formerly compacted leader does not report its removals',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-report.ts',
    edits: [[' || state.removals.id !== 0', '']],
    killedBy: { file: 'packages/node/broker/test/replica/compaction-guard.test.ts', title: 'removals still count' }
  },
  {
    name: 'a formerly compacted leader does not report its successors',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/compaction-report.ts',
    edits: [[' || state.successors.endOffset !== 0', '']],
    killedBy: { file: 'packages/node/broker/test/replica/recopy.test.ts', title: 'successors still count' }
  },
  {
    name: 'the high watermark waits for a replica whose quota is exceeded',
    breaks: 'X3',
    file: 'packages/node/broker/src/replica/leader-state.ts',
    edits: [['if (quota?.isExceeded) return false', '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/leading.test.ts',
      title: 'waits briefly for a throttled replica'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'the high watermark waits for a throttled replica as long as for any other',
    breaks: 'X3',
    file: 'packages/node/broker/src/replica/leader-state.ts',
    edits: [['THROTTLED_WAIT_SHARE = 0.1', 'THROTTLED_WAIT_SHARE = 1']],
    killedBy: {
      file: 'packages/node/broker/test/replica/leading.test.ts',
      title: 'waits briefly for a throttled replica'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a replica that is about to join the in-sync replicas does not count',
    breaks: 'L3',
    file: 'packages/node/broker/src/replica/leader-state.ts',
    edits: [['|| this.#proposedIsr?.includes(replicaId) === true', '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/leading.test.ts',
      title:
        'the high watermark is the end of the slowest required replica, also of a fenced one or one that is only proposed'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a replica leaves the in-sync replicas before the controller agrees',
    breaks: 'L3',
    file: 'packages/node/broker/src/replica/leader-state.ts',
    edits: [
      ['return this.#isr.includes(replicaId) ||', 'return (this.#proposedIsr ?? this.#isr).includes(replicaId) ||']
    ],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a replica that lags too long leaves the in-sync replicas, and counts until the controller has agreed'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a replica without records of earlier leaders joins the in-sync replicas',
    breaks: 'L5',
    file: 'packages/node/broker/src/replica/leader-state.ts',
    edits: [
      ['return endOffset >= highWatermark && endOffset >= this.epochStartOffset', 'return endOffset >= highWatermark']
    ],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a replica does not join before it has the records of earlier leaders, committed or not'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a replica without committed records joins the in-sync replicas',
    breaks: 'L2',
    file: 'packages/node/broker/src/replica/leader-state.ts',
    edits: [
      [
        'return endOffset >= highWatermark && endOffset >= this.epochStartOffset',
        'return endOffset >= this.epochStartOffset'
      ]
    ],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title:
        'a replica joins when it has all committed records and all of earlier epochs, and counts from the moment of the request'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a second copy continues from a leader without its successors',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/lost-successors.ts',
    edits: [['return partition.recopy?.cancel()', 'return void guard.confirm(leaderEpoch, log.state.successors)']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a second copy is discarded if a new leader'
    }
  },
  {
    name: 'the high watermark does not wait for followers',
    breaks: 'D1',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['const isAlone = this.#state.replicas.length === 1', 'const isAlone = true']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a record that an in-sync replica lacks is written but not committed'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a full follower ignores the high watermark of its leader',
    breaks: 'X2',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) this.#takeLeaderOffsets(fetched)', '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/leading.test.ts',
      title: 'a follower whose disk refuses the records'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'records are committed below min.insync.replicas',
    breaks: 'H2',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['if (this.#leader === undefined || this.isUnderMinIsr) return', 'if (this.#leader === undefined) return']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'the high watermark does not move while there are fewer in-sync replicas than min.insync.replicas'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a producer is answered before the commit',
    breaks: 'D1',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['offset, this.log.highWatermark >= offset,', 'offset, this.log.ackOffset >= offset,']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a written record is neither acknowledged nor visible to consumers until it is committed'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a follower counts unwritten records as committed',
    breaks: 'H1',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [
      [
        'const sharedEndOffset = Math.min(log.ackOffset, this.recopy?.target',
        'const sharedEndOffset = Math.min(log.logEndOffset, this.recopy?.target'
      ]
    ],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a follower treats only records that it has written as committed'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'the log is read above the high watermark',
    breaks: 'R1',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [
      [
        "if (end === 'highWatermark') return this.log.highWatermark",
        "if (end === 'highWatermark') return this.log.ackOffset"
      ]
    ],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a written record is neither acknowledged nor visible to consumers until it is committed'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'leadership: a former coordinator confirms a lost offset commit',
    breaks: 'G2',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [
      ['this.isLeader && this.#listeners.size > 0', 'this.#listeners.size > 0'],
      ['this.#onResigned?.()', '']
    ],
    killedBy: {
      file: 'test/cluster/leadership/paused-leader.sim.ts',
      title: 'a former coordinator confirms no offset commit'
    },
    simulation: 'test/cluster/leadership/paused-leader.sim.ts'
  },
  {
    name: 'leadership: a former coordinator confirms a lost transaction commit',
    breaks: 'T1',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [
      ['this.isLeader && this.#listeners.size > 0', 'this.#listeners.size > 0'],
      ['this.#onResigned?.()', '']
    ],
    killedBy: {
      file: 'test/cluster/leadership/paused-leader.sim.ts',
      title: 'a former coordinator confirms no transaction commit'
    },
    simulation: 'test/cluster/leadership/paused-leader.sim.ts'
  },
  {
    name: 'leadership: a former coordinator confirms a lost share acknowledgement',
    breaks: 'G3',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [
      ['this.isLeader && this.#listeners.size > 0', 'this.#listeners.size > 0'],
      ['this.#onResigned?.()', '']
    ],
    killedBy: {
      file: 'test/cluster/leadership/paused-leader.sim.ts',
      title: 'a former coordinator confirms no share acknowledgement'
    },
    simulation: 'test/cluster/leadership/paused-leader.sim.ts'
  },
  {
    name: 'leadership: a former leader confirms a deletion',
    breaks: 'D3',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['const errorCode = this.checkLeader()', 'const errorCode = this.#errorCode']],
    killedBy: { file: 'test/cluster/leadership/paused-leader.sim.ts', title: 'a former leader confirms no deletion' },
    simulation: 'test/cluster/leadership/paused-leader.sim.ts'
  },
  {
    name: 'log: a request with an old leader epoch is served',
    breaks: 'L5',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['currentLeaderEpoch === this.#state.leaderEpoch)', 'currentLeaderEpoch <= this.#state.leaderEpoch)']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a leader that becomes a follower keeps its log, ends the waits for all replicas, and redirects'
    }
  },
  {
    name: "replica: the high watermark does not wait for the leader's sync",
    breaks: 'D2',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['const { ackOffset } = this.log', 'const ackOffset = this.log.state.writtenOffset']],
    killedBy: {
      file: 'packages/node/broker/test/produce/durability.test.ts',
      title: 'with durability=sync records are neither acknowledged nor read before they are on disk'
    }
  },
  {
    name: 'replica: the containers of one kernel count as several machines',
    breaks: 'D2',
    file: 'packages/node/metadata/src/image/incarnation.ts',
    edits: [["if (kernelId !== undefined) hash('sha256', kernelId, 'buffer').copy(bytes, KERNEL_AT)", '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/durability.test.ts',
      title: 'replicas sync unless they are on two machines'
    }
  },
  {
    name: 'replica: a machine outside the ISR spares the sync',
    breaks: 'D2',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['const staying = this.isr.filter', 'const staying = this.replicas.filter']],
    killedBy: {
      file: 'test/cluster/failures/power-cuts.sim.ts',
      title: 'leaves behind syncs all records'
    }
  },
  {
    name: 'replica: a rolling restart leaves the backlog to the next write',
    breaks: 'X2',
    file: 'packages/node/broker/src/lifecycle/departure.ts',
    edits: [['if (affected.size === 0) return', 'return']],
    killedBy: {
      file: 'test/cluster/failures/power-cuts.sim.ts',
      title: 'no write of a rolling restart waits for the backlog'
    }
  },
  {
    name: 'log: read_committed reads an open transaction',
    breaks: 'R1',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['? this.log.lastStableOffset : this.log.state', '? this.log.highWatermark : this.log.state']],
    killedBy: {
      file: 'packages/node/broker/test/transactions/transactions.test.ts',
      title: 'is readable once it is committed, and skipped when it is aborted'
    }
  },
  {
    name: 'irreversible steps: a replica leads during its truncation',
    breaks: 'a leader epoch begins at the log end',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [["this.log.status !== 'truncating' && this.#host.mayLead", 'this.#host.mayLead']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a replica whose truncation waits for disk space leads'
    }
  },
  {
    name: 'a follower takes the first remaining batch of an epoch for its start',
    breaks: 'O1',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['takeEpochs(log, fetched, fromOffset)', '']],
    killedBy: { file: 'test/cluster/copies/long-copies.sim.ts', title: 'a copy of a compacted log knows where' }
  },
  {
    name: 'a leader removes tombstones ahead of an advancing copy',
    breaks: 'X2',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['? Infinity : REMOVAL_HOLD_MS', '? REMOVAL_HOLD_MS : REMOVAL_HOLD_MS']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a leader removes no tombstone while a copy of its sealed segments advances'
    }
  },
  {
    name: 'a truncation needs no grounds',
    breaks: 'L4',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['if (startOffset < highWatermark) assertDeletable', 'if (false) assertDeletable']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'no truncation drops committed records without grounds'
    }
  },
  {
    name: 'a truncated follower still counts as caught up',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['this.#ownTarget.guard.estimate.onTruncated()', '']],
    killedBy: { file: 'packages/node/broker/test/replica/recopy.test.ts', title: 'an old log takes an unreported gap' }
  },
  {
    name: 'a lagging follower counts as caught up',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['if (log.logEndOffset >= highWatermark) guard', 'guard']],
    killedBy: { file: 'packages/node/broker/test/replica/recopy.test.ts', title: 'an old log takes an unreported gap' }
  },
  {
    name: 'leadership: a follower reports its high watermark',
    breaks: 'L8',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['this.isLeader && this.#listeners.size > 0', 'this.#listeners.size > 0']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a follower confirms no write or deletion'
    }
  },
  {
    name: 'leadership: a coordinator resigns only after new logs are open',
    breaks: 'L8',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['this.#onResigned?.()', '']],
    killedBy: {
      file: 'packages/node/broker/test/lifecycle/metadata-applier.test.ts',
      title: 'a coordinator resigns while the logs of the same image still open'
    }
  },
  {
    name: 'leadership: an acks=1 write outlasts a resignation',
    breaks: 'L8',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['this.#waitAsLeader(this.#leaderAckWaiters,', 'this.#waitAsLeader(this.#writeWaiters,']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a wait outlasts a new epoch of its leader, but not a resignation'
    }
  },
  {
    name: 'a follower erases its log before it copies it again',
    breaks: 'L4',
    file: 'packages/node/broker/src/replica/recopy.ts',
    edits: [['this.#open(need, leader) }', 'this.#giveUpLog(need, leader) }']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a follower keeps its records until the second copy has reached the high watermark'
    }
  },
  {
    name: 'a second copy replaces the log before it has the successors of its values',
    breaks: 'L4',
    file: 'packages/node/broker/src/replica/recopy.ts',
    edits: [['? 0 : highWatermark', '? 0 : 0']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a follower keeps its records until the second copy has reached the high watermark'
    }
  },
  {
    name: 'a second copy that ends below the log replaces it',
    breaks: 'L4',
    file: 'packages/node/broker/src/replica/recopy.ts',
    edits: [['Math.max(sharedEndOffset, successorsEndOffset)', 'successorsEndOffset']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a copy that ends below the log does not replace it'
    }
  },
  {
    name: 'an in-sync follower without room erases its log',
    breaks: 'L2',
    file: 'packages/node/broker/src/replica/recopy.ts',
    edits: [['return !isInSync && (', 'return (']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'without room for both, a follower in the ISR keeps its log'
    }
  },
  {
    name: 'a second copy replaces the log of a replica that has become the leader',
    breaks: 'L4',
    file: 'packages/node/broker/src/replica/recopy.ts',
    edits: [['    if (!this.#isFollowing(need)) return\n    const offset', '    const offset']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a replica whose role changes while its copy is synced'
    }
  },
  {
    name: 'a full follower stops fetching before its records are committed',
    breaks: 'X2',
    file: 'packages/node/broker/src/replica/replica-fetcher.ts',
    edits: [[' && log.highWatermark >= log.ackOffset) {', ') {']],
    killedBy: {
      file: 'packages/node/broker/test/replica/following.test.ts',
      title: 'a full follower fetches until it knows that its own records are committed'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a follower reports records that are not written yet',
    breaks: 'D1',
    file: 'packages/node/broker/src/replica/replica-fetcher.ts',
    edits: [
      [
        'if (isBusy || retryAtMs > nowMs || log.ackOffset < log.logEndOffset) return false',
        'if (isBusy || retryAtMs > nowMs) return false'
      ]
    ],
    killedBy: {
      file: 'packages/node/broker/test/replica/replica-fetcher.test.ts',
      title: 'a follower fetches from a new leader as soon as the records of the previous one are written'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a follower does not send the epoch of its last record',
    breaks: 'L4',
    file: 'packages/node/broker/src/replica/replica-fetcher.ts',
    edits: [['lastFetchedEpoch: log.latestEpoch', 'lastFetchedEpoch: -1']],
    killedBy: {
      file: 'packages/node/broker/test/replica/following.test.ts',
      title: 'a follower aligns its log with each kind of response, and fetches from its new end'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'an in-sync follower truncates committed records with a corrupt epoch',
    breaks: 'L2',
    file: 'packages/node/broker/src/replica/replica-fetcher.ts',
    edits: [['if (partition.isInSync) throw', 'if (false) throw']],
    killedBy: {
      file: 'packages/node/broker/test/replica/following.test.ts',
      title: 'a follower aligns its log with each kind of response'
    }
  },
  {
    name: 'a follower that is out of range truncates its successors',
    breaks: 'O4',
    file: 'packages/node/broker/src/replica/replica-fetcher.ts',
    edits: [["partition.fetchTarget.guard.judgeTruncation(latest) === 'continue'", 'true']],
    killedBy: { file: 'packages/node/broker/test/replica/recopy.test.ts', title: 'a cleaned log that is out of range' }
  },
  {
    name: 'rules: a confirmation also acknowledges later acks=1 writes',
    breaks: 'acks=1 on a leader that may have been replaced',
    file: 'packages/node/broker/src/replica/replica-manager.ts',
    edits: [['[...this.#unconfirmed]', 'this.#unconfirmed']],
    killedBy: {
      file: 'packages/node/broker/test/replica/leading.test.ts',
      title: 'a confirmation does not acknowledge an acks=1 write that arrived after it was requested'
    }
  },
  {
    name: 'a follower cuts its log at its high watermark',
    breaks: 'L4',
    file: 'packages/node/broker/src/replica/truncation.ts',
    edits: [['if (leaderEnd.endOffset < 0)', 'if (leaderEnd.endOffset > -2)']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'a follower truncates its log to the end of the last common epoch'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'growing: a leader commits without an eligible replica',
    breaks: 'L2',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['elr?.length ? { replicas } : this.#state', 'this.#state']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'nothing is committed without an added replica that the controller may keep eligible'
    }
  },
  {
    name: 'growing: a leader commits before it knows the eligible replicas',
    breaks: 'L2',
    file: 'packages/node/broker/src/replica/partition.ts',
    edits: [['partitionEpoch, isr, elr })', 'partitionEpoch, isr })']],
    killedBy: {
      file: 'packages/node/broker/test/replica/partition.test.ts',
      title: 'nothing is committed without an added replica that the controller may keep eligible'
    }
  }
]
