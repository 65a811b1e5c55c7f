// Planted bugs of unclean recovery, of replicas that were away for long, and of followers that heal themselves.
import type { Mutant } from './mutant.ts'

const RECOVERY = 'packages/metadata/src/controller/unclean-recovery.ts'
const LOG_ENDS = 'packages/metadata/src/controller/log-ends.ts'
const CHANGE = 'packages/metadata/src/controller/partition-change.ts'
const REMOVALS = 'packages/broker/src/replica/missed-removals.ts'
const PARTITION = 'packages/broker/src/replica/partition.ts'
const FETCHER = 'packages/broker/src/replica/replica-fetcher.ts'

const UNIT = 'packages/metadata/test/controller/unclean-recovery.test.ts'
const SWEEP = 'test/cluster/replication.sim.ts'
const ABSENCE = 'test/cluster/absence.sim.ts'
const VOTERS = 'packages/raft/test/voter-changes.test.ts'
const INCIDENTS = 'test/cluster/recovery.sim.ts'

type Row = [name: string, breaks: Mutant['breaks'], file: string, before: string, after: string, test: string]

const rows: Row[] = [
  [
    'recovery elects the least complete log',
    'L7',
    RECOVERY,
    'const best = mostComplete(survey)',
    'const best = [...logs].sort(([, a], [, b]) => a.endOffset - b.endOffset).map(([id]) => id)',
    SWEEP
  ],
  [
    'recovery does not wait for replicas that may have the records',
    'L7',
    RECOVERY,
    'if (required.length > 0) return',
    'if (required.length < 0) return',
    UNIT
  ],
  [
    'recovery waits forever for a replica that was out of sync',
    'X2',
    RECOVERY,
    'if (absent.length > 0 && !isOverdue)',
    'if (absent.length > 0)',
    INCIDENTS
  ],
  [
    'recovery trusts the later epoch of a replica that was out of sync',
    'L7',
    RECOVERY,
    'eligible === undefined || continues(log, eligible)',
    'log.endOffset >= 0',
    UNIT
  ],
  [
    'recovery compares logs by their length alone',
    'L7',
    LOG_ENDS,
    'return epoch > otherEpoch',
    'return log.endOffset > other.endOffset',
    UNIT
  ],
  [
    'a last leader without its directory stays the last known leader',
    'L7',
    CHANGE,
    'if (lastKnownElr.length > 0) fields.lastKnownElr = []\n    return',
    'return',
    UNIT
  ],
  [
    'a late replica is never rebuilt',
    'O4',
    FETCHER,
    'partition.mayHaveMissedRemovals(records, times)',
    'times.nowMs < 0',
    ABSENCE
  ],
  [
    'a gap between two batches is not noticed',
    'O4',
    REMOVALS,
    'batch.nextOffset - next > batch.count',
    'batch.nextOffset - batch.baseOffset > batch.count + 1',
    ABSENCE
  ],
  [
    'tombstones are removed while a new replica copies the log',
    'O4',
    PARTITION,
    'isr.length < replicas.length ? REMOVAL_HOLD_MS : 0',
    '0',
    ABSENCE
  ],
  [
    'a diverged follower refuses the batch around its end',
    'X2',
    FETCHER,
    'if (baseOffset < partition.log.logEndOffset)',
    'if (baseOffset < 0)',
    INCIDENTS
  ],
  [
    'a follower whose partition rested appears to lag',
    'X2',
    PARTITION,
    'this.#leader?.onIdleFetch(replicaId, fetchedMs)',
    '',
    INCIDENTS
  ],
  [
    'a broker responds to a forwarded request before it has the result',
    'K4',
    'packages/metadata/src/metadata-node.ts',
    'if (this.#isClosed || this.isLeader) return',
    'if (timeoutMs > 0) return',
    INCIDENTS
  ],
  [
    'a controlled shutdown gives up after 5 s',
    'X2',
    'packages/broker/src/lifecycle/broker-lifecycle.ts',
    'const SHUTDOWN_MS_MAX = 90_000',
    'const SHUTDOWN_MS_MAX = 5_000',
    INCIDENTS
  ],
  [
    'the quorum accepts an address without its voter',
    'K3',
    'packages/raft/src/voter-changes.ts',
    'return problem === undefined',
    'return true',
    VOTERS
  ],
  [
    'a leader announces an address that does not work',
    'K3',
    'packages/raft/src/own-voter.ts',
    'onEndpoints(known.endpoints)',
    '',
    VOTERS
  ],
  [
    'recovery trusts the report of an earlier process',
    'L7',
    RECOVERY,
    'report?.brokerEpoch === broker.epoch',
    'report !== undefined',
    UNIT
  ],
  [
    'recovery trusts a report from an earlier outage',
    'L7',
    RECOVERY,
    'log?.leaderEpoch === leaderEpoch &&',
    'log !== undefined &&',
    UNIT
  ],
  [
    'recovery takes a log in truncation for an empty one',
    'L7',
    RECOVERY,
    ' && log.endOffset !== LOG_END_PENDING',
    '',
    UNIT
  ],
  [
    'recovery passes over a fenced broker with the best log',
    'L7',
    RECOVERY,
    'return best.find(canLead)',
    'return [...best, ...logs.keys()].find(canLead)',
    UNIT
  ],
  [
    'replicas stay eligible beside a leader that commits alone',
    'L7',
    CHANGE,
    'change.minIsr > 1 ?',
    'change.minIsr > 0 ?',
    UNIT
  ]
]

const lastLeaderWins: Mutant = {
  name: 'the last leader is elected whatever its disk has lost',
  breaks: 'L7',
  file: CHANGE,
  edits: [
    ['return targets.replicas.length === 1 ? [', 'return targets.replicas.length > 0 ? ['],
    ['change.isDirectoryLost === true &&\n', 'change.minIsr < 0 &&\n']
  ],
  tests: [INCIDENTS]
}

const singleEdits: Mutant[] = rows.map(([name, breaks, file, before, after, test]) => ({
  name,
  breaks,
  file,
  edits: [[before, after]],
  tests: [test]
}))

export const recoveryMutants: Mutant[] = [lastLeaderWins, ...singleEdits]
