import type { MutantsBySimulation } from './mutant.ts'

export const quorumMutants: MutantsBySimulation = {
  'test/quorum/lost-quorum.sim.ts': [
    {
      name: 'recovered partitions keep their leader epochs',
      breaks: 'L1',
      file: 'packages/metadata/src/recovery/recovered-image.ts',
      edits: [['NO_LEADER, leaderEpoch,', 'NO_LEADER,']]
    },
    {
      name: 'a recovery trusts the old in-sync replicas',
      breaks: 'L2',
      file: 'packages/metadata/src/recovery/recovered-image.ts',
      edits: [['replicas.length > 1', 'replicas.length > 9']]
    },
    {
      name: 'old voters follow a recovered quorum',
      breaks: 'K1',
      file: 'packages/metadata/src/recovery/generation-guard.ts',
      edits: [['if (this.#options.mayFollow())', 'if (generation > 0)']]
    },
    {
      name: 'a transactional id keeps its producer id after a recovery',
      breaks: 'T2',
      file: 'packages/coordinator/src/transaction/transaction-metadata.ts',
      edits: [['producerId < producerIdMin', 'producerIdMin < 0']]
    },
    {
      name: 'a replica that the recovered metadata lacks is deleted',
      breaks: 'D4',
      file: 'packages/broker/src/lifecycle/metadata-applier.ts',
      edits: [['!logs.mayBeForgotten(change)', 'index >= 0']]
    },
    {
      name: 'remote segments of a forgotten topic are deleted',
      breaks: 'S1',
      file: 'packages/broker/src/remote/copy/orphaned-segments.ts',
      edits: [['all.length > 0 && all.every', 'all.length < 0 && all.every']]
    }
  ],
  'packages/raft/test/quorum.sim.ts': [
    {
      name: 'answers and votes leave before the vote is on disk',
      breaks: 'K1',
      file: 'packages/raft/src/outbox.ts',
      edits: [
        [
          'if (this.#isStatePersisted) this.#effects.push(effect)',
          'if (this.#lastRequestId >= 0) this.#effects.push(effect)'
        ]
      ]
    },
    {
      name: 'the quorum state is not synced',
      breaks: 'K1',
      file: 'packages/raft/src/raft-node.ts',
      edits: [
        [
          'encodeQuorumState(state, kraftVersion, voterIds))',
          'encodeQuorumState(state, kraftVersion, voterIds), { sync: false })'
        ]
      ]
    },
    {
      name: 'a voter votes twice in an epoch',
      breaks: 'K1',
      file: 'packages/raft/src/raft-core.ts',
      edits: [['hasDecided = votedId !== NO_NODE || leaderId', 'hasDecided = leaderId']]
    },
    {
      name: 'a vote for an old epoch is granted',
      breaks: 'K1',
      file: 'packages/raft/src/raft-core.ts',
      edits: [
        [
          'if (epoch < this.#state.epoch) return ErrorCode.FENCED_LEADER_EPOCH\n    if (epoch > this.#state.epoch) this.#unattach',
          'if (epoch > this.#state.epoch) this.#unattach'
        ]
      ]
    },
    {
      name: 'a candidate uses an epoch again',
      breaks: 'K1',
      file: 'packages/raft/src/raft-core.ts',
      edits: [
        ['epoch: this.#state.epoch + 1, leaderId: NO_NODE', 'epoch: Math.max(this.#state.epoch, 1), leaderId: NO_NODE']
      ]
    },
    {
      name: 'a minority elects a leader',
      breaks: 'K1',
      file: 'packages/raft/src/election.ts',
      edits: [
        [
          "this.#countVotes(voters, 'granted') >= majority(voters)",
          "this.#countVotes(voters, 'granted') >= majority(voters) - 1"
        ]
      ]
    },
    {
      name: 'late answers count in the next election',
      breaks: 'K1',
      file: 'packages/raft/src/raft-core.ts',
      edits: [['sent === undefined || sent.role !== this.#role || !isOfThisEpoch', 'sent === undefined']]
    },
    {
      name: 'the shorter log is elected',
      breaks: 'L2',
      file: 'packages/raft/src/election.ts',
      edits: [['candidate.lastOffset >= own.lastOffset', 'candidate.lastOffset >= 0']]
    },
    {
      name: 'the longer log of an older epoch is elected',
      breaks: 'L2',
      file: 'packages/raft/src/election.ts',
      edits: [
        [
          'candidate.lastEpoch > own.lastEpoch ||\n    (candidate.lastEpoch === own.lastEpoch && candidate.lastOffset >= own.lastOffset)',
          'candidate.lastOffset >= own.lastOffset'
        ]
      ]
    },
    {
      name: 'a leader commits by records of earlier epochs',
      breaks: 'L2',
      file: 'packages/raft/src/raft-core.ts',
      edits: [
        [
          'if (offset <= role.leadership.epochStartOffset || offset <= this.#highWatermark)',
          'if (offset <= this.#highWatermark)'
        ]
      ]
    },
    {
      name: 'a minority commits records',
      breaks: 'K1',
      file: 'packages/raft/src/leadership.ts',
      edits: [['descending[majority(voters) - 1]', 'descending[Math.max(majority(voters) - 2, 0)]']]
    },
    {
      name: 'observers count in the majority that commits',
      breaks: 'K1',
      file: 'packages/raft/src/raft-core.ts',
      edits: [
        [
          'role.leadership.majorityOffset(this.#voters, this.#syncedOffset)',
          'role.leadership.majorityOffset([...this.#voters, ...role.leadership.observers(this.#voters, this.#now).map(({ key }) => ({ ...this.#voters[0], ...key }))].slice(-this.#voters.length), this.#syncedOffset)'
        ]
      ]
    },
    {
      name: 'a leader counts unsynced records',
      breaks: 'K1',
      file: 'packages/raft/src/raft-core.ts',
      edits: [['majorityOffset(this.#voters, this.#syncedOffset)', 'majorityOffset(this.#voters, this.#logEndOffset)']]
    },
    {
      name: 'a follower fetches again before it has synced',
      breaks: 'K1',
      file: 'packages/raft/src/raft-core.ts',
      edits: [['if (this.#syncedOffset < this.#logEndOffset || !this', 'if (!this']]
    },
    {
      name: "a follower whose log parts from the leader's counts",
      breaks: 'L2',
      file: 'packages/raft/src/raft-core.ts',
      edits: [["const offset = position.type === 'valid' ? fetchOffset : undefined", 'const offset = fetchOffset']]
    },
    {
      name: 'a follower commits records that it does not have',
      breaks: 'L4',
      file: 'packages/raft/src/raft-core.ts',
      edits: [['Math.min(fetched.highWatermark, this.#logEndOffset)', 'fetched.highWatermark']]
    },
    {
      name: 'the logs of leader and follower are not compared',
      breaks: 'L1',
      file: 'packages/raft/src/log-position.ts',
      edits: [['return epoch === lastFetchedEpoch && fetchOffset <= endOffset\n    ?', 'return fetchOffset >= 0 ?']]
    },
    {
      name: 'only the epochs of leader and follower are compared',
      breaks: 'L1',
      file: 'packages/raft/src/log-position.ts',
      edits: [['epoch === lastFetchedEpoch && fetchOffset <= endOffset\n    ?', 'epoch === lastFetchedEpoch ?']]
    },
    {
      name: 'a leader judges by epochs that it does not know',
      breaks: 'L1',
      file: 'packages/raft/src/log-position.ts',
      edits: [
        [
          'isBeforeLog(log, snapshots, fetchOffset, lastFetchedEpoch))\n      return',
          'fetchOffset < log.firstEpoch.startOffset) return'
        ]
      ]
    },
    {
      name: 'a follower cuts too little',
      breaks: 'L1',
      file: 'packages/raft/src/log-position.ts',
      edits: [['Math.min(own.endOffset, diverging.endOffset) : own.endOffset', 'own.endOffset : own.endOffset']]
    },
    {
      name: 'damaged batches are taken',
      breaks: 'L1',
      file: 'packages/raft/src/raft-node.ts',
      edits: [[' && batch.isValid()', '']]
    },
    {
      name: 'batches are taken wherever they begin',
      breaks: 'L1',
      file: 'packages/raft/src/raft-node.ts',
      edits: [['batch.baseOffset === endOffset && batch', 'batch']]
    },
    {
      name: 'a change of voters does not wait for the one before',
      breaks: 'K3',
      file: 'packages/raft/src/voter-changes.ts',
      edits: [
        [
          'highWatermark <= Math.max(leadership.epochStartOffset, membership.offset)',
          'highWatermark <= leadership.epochStartOffset'
        ]
      ]
    },
    {
      name: 'a new leader changes voters before it has committed anything',
      breaks: 'K3',
      file: 'packages/raft/src/voter-changes.ts',
      edits: [['highWatermark <= Math.max(leadership.epochStartOffset, membership.offset)', 'highWatermark < 0']]
    },
    {
      name: 'followers do not learn the voters',
      breaks: 'K3',
      file: 'packages/raft/src/raft-node.ts',
      edits: [
        [
          "if (hasChanged) this.#step({ type: 'membershipChanged', entry: this.#memberships.latest })",
          'if (hasChanged) this.#arm()'
        ]
      ]
    },
    {
      name: 'voters of a record that is cut go on counting',
      breaks: 'K3',
      file: 'packages/raft/src/raft-node.ts',
      edits: [['if (this.#memberships.truncate(offset)) this', 'if (offset < 0) this']]
    },
    {
      name: 'a removed leader counts itself',
      breaks: 'K3',
      file: 'packages/raft/src/raft-core.ts',
      edits: [
        [
          'role.leadership.majorityOffset(this.#voters, this.#syncedOffset)',
          'role.leadership.majorityOffset(this.isVoter ? this.#voters : [...this.#voters, { ...this.#voters[0], ...this.#node }], this.#syncedOffset)'
        ]
      ]
    },
    {
      name: 'a snapshot of the wrong place is installed',
      breaks: 'L1',
      file: 'packages/raft/src/raft-node.ts',
      edits: [['await this.#log.restartAt(id.offset)', 'await this.#log.restartAt(id.offset + 1)']]
    }
  ]
}
