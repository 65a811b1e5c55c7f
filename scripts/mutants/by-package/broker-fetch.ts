// Mutants of packages/node/broker/src/fetch.
import type { Mutant } from '../mutant.ts'

export const brokerFetchMutants: readonly Mutant[] = [
  {
    name: 'fetch: small records wait for an import',
    breaks: 'latency',
    file: 'packages/node/broker/src/fetch/bulk-limit.ts',
    edits: [['const isLimited = !isLagging', 'const isLimited = false']],
    killedBy: { file: 'test/cluster/fetch-work.sim.ts', title: 'small records pass an import' }
  },
  {
    name: 'fetch: an oversized batch starves behind small records',
    breaks: 'X3',
    file: 'packages/node/broker/src/fetch/bulk-limit.ts',
    edits: [['isBulk && !isFirst', 'isBulk']],
    killedBy: { file: 'packages/node/broker/test/fetch/follower-turns.test.ts', title: 'no partition starves' }
  },
  {
    name: 'fetch: a lagging follower gets small responses',
    breaks: 'X3',
    file: 'packages/node/broker/src/fetch/bulk-limit.ts',
    edits: [['const isLimited = !isLagging', 'const isLimited = true']],
    killedBy: { file: 'test/cluster/fetch-work.sim.ts', title: 'a lagging follower gets full responses' }
  },
  {
    name: 'fetch: a new high watermark wakes the cursors of followers',
    breaks: 'the work per record',
    file: 'packages/node/broker/src/replica/cursor.ts',
    edits: [['of this.followers) cursor.checkOffsets()', 'of [...this.followers]) cursor.wake()']],
    killedBy: { file: 'test/cluster/fetch-work.sim.ts', title: 'each fetch is decoded once' }
  },
  {
    name: 'fetch: a parked fetch is decoded again',
    breaks: 'the work per record',
    file: 'packages/node/broker/src/fetch/fetch-scope.ts',
    edits: [['partitions.length > KEPT_PARTITIONS_MAX', 'true']],
    killedBy: { file: 'test/cluster/fetch-work.sim.ts', title: 'each fetch is decoded once' }
  },
  {
    name: 'a leader does not notice that logs diverge',
    breaks: 'L4',
    file: 'packages/node/broker/src/fetch/read-partitions.ts',
    edits: [['if (hasDiverged) {', 'if (hasDiverged && fetchOffset < 0) {']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/fetch-failures.test.ts',
      title:
        'a fetch commits nothing when its follower has diverged, restarted, is not a replica or uses another listener'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a leader counts a follower with a diverging log',
    breaks: 'L4',
    file: 'packages/node/broker/src/fetch/read-partitions.ts',
    edits: [
      ['  const hasDiverged =', '  recordFollowerFetch(partition, entry, options.limits)\n  const hasDiverged =']
    ],
    killedBy: {
      file: 'packages/node/broker/test/fetch/fetch-failures.test.ts',
      title:
        'a fetch commits nothing when its follower has diverged, restarted, is not a replica or uses another listener'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a leader does not report its removals',
    breaks: 'X2',
    file: 'packages/node/broker/src/fetch/read-partitions.ts',
    edits: [["end === 'logEnd' ? reportCompaction(partition.log) : undefined", 'undefined']],
    killedBy: { file: 'test/cluster/copies/long-copies.sim.ts', title: 'a copy that takes days' }
  },
  {
    name: 'a leader hides its losses from a diverged follower',
    breaks: 'O4',
    file: 'packages/node/broker/src/fetch/read-partitions.ts',
    edits: [['reportLosses(log)', 'undefined']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/fetch-failures.test.ts',
      title: 'a leader reports its lost keys'
    }
  },
  {
    name: 'a leader hides its losses in an empty response',
    breaks: 'O4',
    file: 'packages/node/broker/src/fetch/read-partitions.ts',
    edits: [['reportLosses(partition.log)', 'undefined']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/fetch-failures.test.ts',
      title: 'a leader reports its lost keys'
    }
  },
  {
    name: 'an old consumer gets control batches',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [['batch.isControl || isAborted', 'isAborted']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/records-only.test.ts',
      title: 'an old consumer gets exactly the due records'
    }
  },
  {
    name: 'an old consumer gets the same batch forever',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [['record.offset >= offset', 'record.offset >= 0']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/records-only.test.ts',
      title: 'an old consumer gets exactly the due records'
    }
  },
  {
    name: 'an old consumer gets aborted records',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [['|| isAborted ||', '||']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/records-only.test.ts',
      title: 'of transactions, only the aborted records'
    }
  },
  {
    name: 'an old consumer loses what follows an abort',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [['abortedProducers.delete(', 'abortedProducers.has(']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/records-only.test.ts',
      title: 'of transactions, only the aborted records'
    }
  },
  {
    name: 'a placeholder covers a batch that did not fit',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [['wanted.at(0)?.baseOffset ?? ', '']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/records-only.test.ts',
      title: 'a placeholder never covers a record'
    }
  },
  {
    name: 'a placeholder covers a damaged batch',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [[' || !batch.isValid()', '']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/records-only.test.ts',
      title: 'a placeholder never covers a record'
    }
  },
  {
    name: 'a gap outlives its leader epoch',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [['gap.leaderEpoch !== partition.leaderEpoch', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/records-only.test.ts',
      title: 'a placeholder never covers a record'
    }
  },
  {
    name: 'a gap covers the offsets before it',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [['gap.startOffset <= fetchOffset && ', '']],
    killedBy: { file: 'packages/node/broker/test/fetch/records-only.test.ts', title: 'a consumer that seeks back' }
  },
  {
    name: 'copies of a placeholder move Sarama past the gap',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [['offset - fetchOffset, COPIES_MAX', 'COPIES_MAX']],
    killedBy: {
      file: 'packages/node/broker/test/fetch/records-only.test.ts',
      title: 'a consumer that advances by one offset'
    }
  },
  {
    name: 'a gap hides aborted records from read_uncommitted',
    breaks: 'an old consumer gets exactly the due records',
    file: 'packages/node/broker/src/fetch/records-only.ts',
    edits: [[' || gap.end !== end', '']],
    killedBy: { file: 'packages/node/broker/test/fetch/records-only.test.ts', title: 'a gap of aborted records' }
  }
]
