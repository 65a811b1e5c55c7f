import type { MutantsBySimulation } from './mutant.ts'

export const replicationMutants: MutantsBySimulation = {
  'test/cluster/replication.sim.ts': [
    {
      name: 'the high watermark does not wait for followers',
      breaks: 'D1',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [['const isAlone = this.#state.replicas.length === 1', 'const isAlone = true']]
    },
    {
      name: 'a replica that is about to join the in-sync replicas does not count',
      breaks: 'L3',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [['|| this.#proposedIsr?.includes(replicaId) === true', '']]
    },
    {
      name: 'a replica leaves the in-sync replicas before the controller agrees',
      breaks: 'L3',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [
        ['return this.#isr.includes(replicaId) ||', 'return (this.#proposedIsr ?? this.#isr).includes(replicaId) ||']
      ]
    },
    {
      name: 'a replica without records of earlier leaders joins the in-sync replicas',
      breaks: 'L5',
      file: 'packages/broker/src/replica/leader-state.ts',
      edits: [
        ['return endOffset >= highWatermark && endOffset >= this.epochStartOffset', 'return endOffset >= highWatermark']
      ]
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
      ]
    },
    {
      name: 'records are committed below min.insync.replicas',
      breaks: 'H2',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [
        ['if (this.#leader === undefined || this.isUnderMinIsr) return', 'if (this.#leader === undefined) return']
      ]
    },
    {
      name: 'a producer is answered before the commit',
      breaks: 'D1',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [
        [
          'else if (this.log.highWatermark >= offset) waiter(ErrorCode.NONE)',
          'else if (this.log.ackOffset >= offset) waiter(ErrorCode.NONE)'
        ]
      ]
    },
    {
      name: 'a follower cuts its log at its high watermark',
      breaks: 'L4',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [
        [
          'if (leaderEnd.endOffset < 0) return this.truncateTo(log.highWatermark)',
          'if (leaderEnd.endOffset > -2) return this.truncateTo(log.highWatermark)'
        ]
      ]
    },
    {
      name: 'a follower counts unwritten records as committed',
      breaks: 'H1',
      file: 'packages/broker/src/replica/partition.ts',
      edits: [
        [
          'this.#moveHighWatermark(Math.min(this.#leaderHighWatermark, log.ackOffset))',
          'this.#moveHighWatermark(Math.min(this.#leaderHighWatermark, log.logEndOffset))'
        ]
      ]
    },
    {
      name: 'a follower reports records that are not written yet',
      breaks: 'D1',
      file: 'packages/broker/src/replica/replica-fetcher.ts',
      edits: [
        [
          'if (isBusy || retryAtMs > nowMs || log.ackOffset < log.logEndOffset) continue',
          'if (isBusy || retryAtMs > nowMs) continue'
        ]
      ]
    },
    {
      name: 'a follower does not send the epoch of its last record',
      breaks: 'L4',
      file: 'packages/broker/src/replica/replica-fetcher.ts',
      edits: [['lastFetchedEpoch: log.latestEpoch', 'lastFetchedEpoch: -1']]
    },
    {
      name: 'a leader does not notice that logs diverge',
      breaks: 'L4',
      file: 'packages/broker/src/fetch/read-partitions.ts',
      edits: [['if (hasDiverged) return', 'if (hasDiverged && fetchOffset < 0) return']]
    },
    {
      name: 'a leader counts a follower with a diverging log',
      breaks: 'L4',
      file: 'packages/broker/src/fetch/read-partitions.ts',
      edits: [['  const hasDiverged =', '  noteFollower(partition, entry, options.limits)\n  const hasDiverged =']]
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
      ]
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
      ]
    },
    {
      name: 'elections are unclean without the setting',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [["if (election === 'unclean') return [", 'if (targets.replicas.length > 0) return [']]
    },
    {
      name: 'a replica that leaves enough in-sync replicas behind stays eligible',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [['if (targets.isr.length >= change.minIsr) {', 'if (targets.isr.length >= targets.replicas.length) {']]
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
      ]
    },
    {
      name: 'every replica is eligible when too few are in sync',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [['[...targets.elr, ...change.partition.isr]', '[...targets.elr, ...change.partition.replicas]']]
    },
    {
      name: 'a reassignment counts its new replicas as in sync',
      breaks: 'L2',
      file: 'packages/metadata/src/controller/partition-change.ts',
      edits: [
        ['const isr = targets.isr.filter(', 'const isr = [...new Set([...targets.isr, ...targets.adding])].filter(']
      ]
    },
    {
      name: 'a broker that has lost its power counts as stopped cleanly',
      breaks: 'D1',
      file: 'packages/metadata/src/controller/cluster-control.ts',
      edits: [
        ['existing !== undefined && existing.epoch === request.previousBrokerEpoch\n    records', 'true\n    records']
      ]
    },
    {
      name: 'a new leader continues the epoch of the old one',
      breaks: 'L1',
      file: 'packages/metadata/src/image/partition-registration.ts',
      edits: [['isLeaderChanged ? partition.leaderEpoch + 1 : partition.leaderEpoch', 'partition.leaderEpoch']]
    }
  ]
}
