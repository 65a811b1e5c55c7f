import type { Mutant } from './mutant.ts'

/** Followers of compacted logs, and the grounds for a truncation. */
export const removalMutants: readonly Mutant[] = [
  {
    name: 'a follower takes the gaps of delayed records for compaction',
    breaks: 'L2',
    file: 'packages/broker/src/replica/compaction-guard.ts',
    edits: [
      ['reported !== undefined || config.isCompact ? highWatermark : 0', 'highWatermark'],
      ['!config.isCompact && !hasRecord', 'false && !hasRecord']
    ],
    killedBy: {
      file: 'packages/broker/test/replica/compaction-guard.test.ts',
      title: 'without a report, gaps do not count in a topic that is not compacted'
    }
  },
  {
    name: 'a follower ignores the removals that its leader reports',
    breaks: 'O4',
    file: 'packages/storage/src/log/continuation.ts',
    edits: [["hasMissed ? 'missedRemovals' : 'continue'", "'continue'"]],
    killedBy: {
      file: 'packages/broker/test/replica/compaction-guard.test.ts',
      title: 'replicas that copy from each other and clean at any time'
    }
  },
  {
    name: 'a follower does not inherit the removals of its leader',
    breaks: 'O4',
    file: 'packages/storage/src/log/continuation.ts',
    edits: [[' && copiedEndOffset <= copy.removals.endOffset', '']],
    killedBy: {
      file: 'packages/broker/test/replica/compaction-guard.test.ts',
      title: 'without a report, a gap below the high watermark counts'
    }
  },
  {
    name: 'a copy continues under another leader within a transaction',
    breaks: 'O4',
    file: 'packages/storage/src/log/continuation.ts',
    edits: [[' && !copy.hasOpenTransactions)', ')']],
    killedBy: {
      file: 'packages/storage/test/log/continuation.test.ts',
      title: 'a log needs no removed tombstone if it is past them'
    }
  },
  {
    name: 'a long copy starts again although its leader has removed nothing more',
    breaks: 'X2',
    file: 'packages/storage/src/log/continuation.ts',
    edits: [['return isSameLog || (', 'return (']],
    killedBy: {
      file: 'packages/broker/test/replica/compaction-guard.test.ts',
      title: 'a copy from one leader continues while that leader removes nothing more'
    }
  },
  {
    name: 'a leader does not report its removals',
    breaks: 'X2',
    file: 'packages/broker/src/fetch/read-partitions.ts',
    edits: [["end === 'logEnd' ? reportCompaction(partition.log) : undefined", 'undefined']],
    killedBy: { file: 'test/cluster/copies/long-copies.sim.ts', title: 'a copy that takes days' }
  },
  {
    name: 'a follower takes the first remaining batch of an epoch for its start',
    breaks: 'O1',
    file: 'packages/broker/src/replica/partition.ts',
    edits: [['takeEpochs(log, fetched, fromOffset)', '']],
    killedBy: { file: 'test/cluster/copies/long-copies.sim.ts', title: 'a copy of a compacted log knows where' }
  },
  {
    name: 'a leader removes tombstones ahead of an advancing copy',
    breaks: 'X2',
    file: 'packages/broker/src/replica/partition.ts',
    edits: [['? Infinity : REMOVAL_HOLD_MS', '? REMOVAL_HOLD_MS : REMOVAL_HOLD_MS']],
    killedBy: {
      file: 'packages/broker/test/replica/recopy.test.ts',
      title: 'a leader removes no tombstone while a copy of its sealed segments advances'
    }
  },
  {
    name: 'a follower erases its log before it copies it again',
    breaks: 'L4',
    file: 'packages/broker/src/replica/recopy.ts',
    edits: [['this.#open(need, leader) }', 'this.#giveUpLog(need, leader) }']],
    killedBy: {
      file: 'packages/broker/test/replica/recopy.test.ts',
      title: 'a follower keeps its records until the second copy has reached the high watermark'
    }
  },
  {
    name: 'a second copy replaces the log before it has the successors of its values',
    breaks: 'L4',
    file: 'packages/broker/src/replica/recopy.ts',
    edits: [['? 0 : highWatermark', '? 0 : 0']],
    killedBy: {
      file: 'packages/broker/test/replica/recopy.test.ts',
      title: 'a follower keeps its records until the second copy has reached the high watermark'
    }
  },
  {
    name: 'a second copy that ends below the log replaces it',
    breaks: 'L4',
    file: 'packages/broker/src/replica/recopy.ts',
    edits: [['Math.max(sharedEndOffset, successorsEndOffset)', 'successorsEndOffset']],
    killedBy: {
      file: 'packages/broker/test/replica/recopy.test.ts',
      title: 'a copy that ends below the log does not replace it'
    }
  },
  {
    name: 'a follower erases its log while an interrupted copy takes the room',
    breaks: 'L4',
    file: 'packages/storage/src/manager/second-copy.ts',
    edits: [["if (leftoverCount > 0) return 'later'", '']],
    killedBy: { file: 'test/cluster/copies/long-copies.sim.ts', title: 'a replica waits for the room' }
  },
  {
    name: 'a move keeps the records that a second copy has replaced',
    breaks: 'O4',
    file: 'packages/storage/src/log/log-state.ts',
    edits: [['this.#truncatedOffset = 0\n    this.logStartOffset = Math.max(', 'this.logStartOffset = Math.max(']],
    killedBy: {
      file: 'packages/storage/test/cleaner/removals.test.ts',
      title: 'a move starts again if a second copy has replaced'
    }
  },
  {
    name: 'an in-sync follower without room erases its log',
    breaks: 'L2',
    file: 'packages/broker/src/replica/recopy.ts',
    edits: [['return !isInSync && (', 'return (']],
    killedBy: {
      file: 'packages/broker/test/replica/recopy.test.ts',
      title: 'without room for both, a follower in the ISR keeps its log'
    }
  },
  {
    name: 'a truncation needs no grounds',
    breaks: 'L4',
    file: 'packages/broker/src/replica/partition.ts',
    edits: [['if (startOffset < highWatermark) assertDeletable', 'if (false) assertDeletable']],
    killedBy: {
      file: 'packages/broker/test/replica/recopy.test.ts',
      title: 'no truncation drops committed records without grounds'
    }
  },
  {
    name: 'an in-sync follower truncates committed records with a corrupt epoch',
    breaks: 'L2',
    file: 'packages/broker/src/replica/replica-fetcher.ts',
    edits: [['if (partition.isInSync) throw', 'if (false) throw']],
    killedBy: {
      file: 'packages/broker/test/replica/following.test.ts',
      title: 'a follower aligns its log with each kind of response'
    }
  },
  {
    name: 'the cleaner does not record a removed tombstone',
    breaks: 'O4',
    file: 'packages/storage/src/cleaner/batch-filter.ts',
    edits: [['context.onRemoval?.(offset + 1)', '']],
    killedBy: {
      file: 'packages/storage/test/cleaner/removals.test.ts',
      title: 'only a removed tombstone changes the record'
    }
  },
  {
    name: 'the cleaner does not record a removed marker',
    breaks: 'O4',
    file: 'packages/storage/src/cleaner/batch-filter.ts',
    edits: [['context.onRemoval?.(batch.nextOffset)', 'void 0']],
    killedBy: {
      file: 'packages/storage/test/cleaner/removals.test.ts',
      title: 'a marker that is removed late changes the id'
    }
  },
  {
    name: 'a log of an earlier release is assumed to have all its tombstones',
    breaks: 'O4',
    file: 'packages/storage/src/manager/log-loader.ts',
    edits: [['log.state.setRemovals({ endOffset, id })', '']],
    killedBy: {
      file: 'packages/storage/test/cleaner/removals.test.ts',
      title: 'a log that an earlier release has cleaned may lack any tombstone'
    }
  },
  {
    name: 'a move forgets the removals of its log',
    breaks: 'O4',
    file: 'packages/storage/src/manager/log-move.ts',
    edits: [['if (this.log.damage.mayBeCompacted)', 'if (false)']],
    killedBy: {
      file: 'packages/storage/test/cleaner/removals.test.ts',
      title: 'only a removed tombstone changes the record'
    }
  }
]
