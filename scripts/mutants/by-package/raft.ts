// Mutants of packages/node/raft.
import type { Mutant } from '../mutant.ts'

export const raftMutants: readonly Mutant[] = [
  {
    name: 'a minority elects a leader',
    breaks: 'K1',
    file: 'packages/node/raft/src/election.ts',
    edits: [
      [
        "this.#countVotes(voters, 'granted') >= majority(voters)",
        "this.#countVotes(voters, 'granted') >= majority(voters) - 1"
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'one of three voters asks whether it would win before it raises the epoch, and needs two votes'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'the shorter log is elected',
    breaks: 'L2',
    file: 'packages/node/raft/src/election.ts',
    edits: [['candidate.lastOffset >= own.lastOffset', 'candidate.lastOffset >= 0']],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'a voter votes only for a candidate whose log is not behind its own'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'the longer log of an older epoch is elected',
    breaks: 'L2',
    file: 'packages/node/raft/src/election.ts',
    edits: [
      [
        'candidate.lastEpoch > own.lastEpoch ||\n    (candidate.lastEpoch === own.lastEpoch && candidate.lastOffset >= own.lastOffset)',
        'candidate.lastOffset >= own.lastOffset'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'a voter votes only for a candidate whose log is not behind its own'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a minority commits records',
    breaks: 'K1',
    file: 'packages/node/raft/src/leadership.ts',
    edits: [['descending[majority(voters) - 1]', 'descending[Math.max(majority(voters) - 2, 0)]']],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'the high watermark is the offset that a majority has on disk, and a waiting follower learns it at once'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'the logs of leader and follower are not compared',
    breaks: 'L1',
    file: 'packages/node/raft/src/log-position.ts',
    edits: [['return epoch === lastFetchedEpoch && fetchOffset <= endOffset\n    ?', 'return fetchOffset >= 0 ?']],
    killedBy: {
      file: 'packages/node/raft/test/log-position.test.ts',
      title: 'a follower continues when both logs agree, and otherwise learns where they diverge'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'only the epochs of leader and follower are compared',
    breaks: 'L1',
    file: 'packages/node/raft/src/log-position.ts',
    edits: [['epoch === lastFetchedEpoch && fetchOffset <= endOffset\n    ?', 'epoch === lastFetchedEpoch ?']],
    killedBy: {
      file: 'packages/node/raft/test/log-position.test.ts',
      title: 'a follower continues when both logs agree, and otherwise learns where they diverge'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a leader judges by epochs that it does not know',
    breaks: 'L1',
    file: 'packages/node/raft/src/log-position.ts',
    edits: [
      [
        'isBeforeLog(log, snapshots, fetchOffset, lastFetchedEpoch))\n      return',
        'fetchOffset < log.firstEpoch.startOffset) return'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/log-position.test.ts',
      title: 'a follower whose log diverges before the start of the log fetches the newest snapshot'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a follower cuts too little',
    breaks: 'L1',
    file: 'packages/node/raft/src/log-position.ts',
    edits: [['Math.min(own.endOffset, diverging.endOffset) : own.endOffset', 'own.endOffset : own.endOffset']],
    killedBy: {
      file: 'packages/node/raft/test/log-position.test.ts',
      title: 'a follower truncates to the end of the last common epoch'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'answers and votes leave before the vote is on disk',
    breaks: 'K1',
    file: 'packages/node/raft/src/outbox.ts',
    edits: [
      [
        'if (this.#isStatePersisted) this.#effects.push(effect)',
        'if (this.#lastRequestId >= 0) this.#effects.push(effect)'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'a voter votes once in an epoch, and again for the same candidate'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a voter votes twice in an epoch',
    breaks: 'K1',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [['hasDecided = votedId !== NO_NODE || leaderId', 'hasDecided = leaderId']],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'a voter votes once in an epoch, and again for the same candidate'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a vote for an old epoch is granted',
    breaks: 'K1',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [
      [
        'if (epoch < this.#state.epoch) return ErrorCode.FENCED_LEADER_EPOCH\n    if (epoch > this.#state.epoch) this.#unattach',
        'if (epoch > this.#state.epoch) this.#unattach'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'a voter votes once in an epoch, and again for the same candidate'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a candidate uses an epoch again',
    breaks: 'K1',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [
      ['epoch: this.#state.epoch + 1, leaderId: NO_NODE', 'epoch: Math.max(this.#state.epoch, 1), leaderId: NO_NODE']
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: "a restart uses the epoch after the one on file, or after the log's when the file is older"
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'late answers count in the next election',
    breaks: 'K1',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [['sent === undefined || sent.role !== this.#role || !isOfThisEpoch', 'sent === undefined']],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'a late response to a pre-vote or to an earlier election does not count as a vote'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a leader commits by records of earlier epochs',
    breaks: 'L2',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [
      [
        'if (offset <= role.leadership.epochStartOffset || offset <= this.#highWatermark)',
        'if (offset <= this.#highWatermark)'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title:
        "nothing is committed before a record of the leader's own epoch is on disk, and then all earlier records are too"
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'observers count in the majority that commits',
    breaks: 'K1',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [
      [
        'role.leadership.majorityOffset(this.#voters, this.#syncedOffset)',
        'role.leadership.majorityOffset([...this.#voters, ...role.leadership.observers(this.#voters, this.#now).map(({ key }) => ({ ...this.#voters[0], ...key }))].slice(-this.#voters.length), this.#syncedOffset)'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'an observer does not count towards the majority'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a leader counts unsynced records',
    breaks: 'K1',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [['majorityOffset(this.#voters, this.#syncedOffset)', 'majorityOffset(this.#voters, this.#logEndOffset)']],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'the high watermark follows the disk, not the append, and never decreases'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a follower fetches again before it has synced',
    breaks: 'K1',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [['if (this.#syncedOffset < this.#logEndOffset || !this', 'if (!this']],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'a follower fetches again when the fetched records are on disk'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: "a follower whose log parts from the leader's counts",
    breaks: 'L2',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [["const offset = position.type === 'valid' ? fetchOffset : undefined", 'const offset = fetchOffset']],
    killedBy: {
      file: 'packages/node/raft/test/epochs-and-offsets.test.ts',
      title: 'a leader names the end of a diverging epoch and its newest snapshot, and counts neither fetch'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a follower commits records that it does not have',
    breaks: 'L4',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [['Math.min(fetched.highWatermark, this.#logEndOffset)', 'fetched.highWatermark']],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: "a follower's high watermark stops at the end of its own log"
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a removed leader counts itself',
    breaks: 'K3',
    file: 'packages/node/raft/src/raft-core.ts',
    edits: [
      [
        'role.leadership.majorityOffset(this.#voters, this.#syncedOffset)',
        'role.leadership.majorityOffset(this.isVoter ? this.#voters : [...this.#voters, { ...this.#voters[0], ...this.#node }], this.#syncedOffset)'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-core.test.ts',
      title: 'a leader that is no longer a voter does not count towards the majority'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'the quorum state is not synced',
    breaks: 'K1',
    file: 'packages/node/raft/src/raft-node.ts',
    edits: [
      [
        'encodeQuorumState(state, kraftVersion, voterIds))',
        'encodeQuorumState(state, kraftVersion, voterIds), { sync: false })'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-node.sim.ts',
      title: 'the first vote, and its folder, survive a power loss from the first append on'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'damaged batches are taken',
    breaks: 'L1',
    file: 'packages/node/raft/src/raft-node.ts',
    edits: [[' && batch.isValid()', '']],
    killedBy: {
      file: 'packages/node/raft/test/raft-node.test.ts',
      title: 'are dropped, and fetched again after the back-off'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'batches are taken wherever they begin',
    breaks: 'L1',
    file: 'packages/node/raft/src/raft-node.ts',
    edits: [['batch.baseOffset === endOffset && batch', 'batch']],
    killedBy: {
      file: 'packages/node/raft/test/raft-node.test.ts',
      title: 'are dropped, and fetched again after the back-off'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'followers do not learn the voters',
    breaks: 'K3',
    file: 'packages/node/raft/src/raft-node.ts',
    edits: [
      [
        "if (hasChanged) this.#step({ type: 'membershipChanged', entry: this.#memberships.latest })",
        'if (hasChanged) this.#arm()'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/raft-node.test.ts',
      title: 'takes one step after the other, and drops the uncommitted voters of the log'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'voters of a record that is cut go on counting',
    breaks: 'K3',
    file: 'packages/node/raft/src/raft-node.ts',
    edits: [['if (this.#memberships.truncate(offset)) this', 'if (offset < 0) this']],
    killedBy: {
      file: 'packages/node/raft/test/raft-node.test.ts',
      title: 'takes one step after the other, and drops the uncommitted voters of the log'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a snapshot of the wrong place is installed',
    breaks: 'L1',
    file: 'packages/node/raft/src/raft-node.ts',
    edits: [['await this.#log.restartAt(id.offset)', 'await this.#log.restartAt(id.offset + 1)']],
    killedBy: {
      file: 'packages/node/raft/test/raft-node.test.ts',
      title: 'a slow snapshot keeps the leader alive, and its epoch stays that of a log that is truncated to it'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a change of voters does not wait for the one before',
    breaks: 'K3',
    file: 'packages/node/raft/src/voter-changes.ts',
    edits: [
      [
        'highWatermark <= Math.max(leadership.epochStartOffset, membership.offset)',
        'highWatermark <= leadership.epochStartOffset'
      ]
    ],
    killedBy: {
      file: 'packages/node/raft/test/voter-requests.test.ts',
      title: 'a voter is refused unless it is valid and the leader has nothing uncommitted'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  },
  {
    name: 'a new leader changes voters before it has committed anything',
    breaks: 'K3',
    file: 'packages/node/raft/src/voter-changes.ts',
    edits: [['highWatermark <= Math.max(leadership.epochStartOffset, membership.offset)', 'highWatermark < 0']],
    killedBy: {
      file: 'packages/node/raft/test/voter-requests.test.ts',
      title: 'a voter is refused unless it is valid and the leader has nothing uncommitted'
    },
    simulation: 'packages/node/raft/test/quorum.sim.ts'
  }
]
