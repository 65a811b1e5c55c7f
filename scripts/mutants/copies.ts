import type { Mutant } from './mutant.ts'

/** Second copies, moves between disks, and the successors of values that compaction has removed. */
export const copyMutants: readonly Mutant[] = [
  {
    name: 'a second copy replaces the log of a replica that has become the leader',
    breaks: 'L4',
    file: 'packages/broker/src/replica/recopy.ts',
    edits: [['    if (!this.#isFollowing(need)) return\n    const offset', '    const offset']],
    killedBy: {
      file: 'packages/broker/test/replica/recopy.test.ts',
      title: 'a replica whose role changes while its copy is synced'
    }
  },
  {
    name: 'the cleaner checkpoint of a replaced log applies to its second copy',
    breaks: 'O4',
    file: 'packages/storage/src/manager/second-copy.ts',
    edits: [['original.state.cleaned(Math.min(original.state.cleanedOffset, COMPACTED_MARK))', '']],
    killedBy: {
      file: 'packages/storage/test/cleaner/removals.test.ts',
      title: 'the cleaner checkpoint of a log is reset on disk'
    }
  },
  {
    name: 'a follower truncates the successors of removed values',
    breaks: 'O4',
    file: 'packages/storage/src/log/continuation.ts',
    edits: [['if (divergingOffset < successors.endOffset) return false', '']],
    killedBy: { file: 'packages/broker/test/replica/recopy.test.ts', title: 'a diverged log that was cleaned stays' }
  },
  {
    name: 'a replaced log keeps the high watermark of its lost records',
    breaks: 'O1',
    file: 'packages/storage/src/log/log-state.ts',
    edits: [['isShared ? this.highWatermark : this.logStartOffset', 'Math.min(this.highWatermark, copy.logEndOffset)']],
    killedBy: { file: 'packages/broker/test/replica/recopy.test.ts', title: 'a diverged log that was cleaned stays' }
  },
  {
    name: 'the cleaner does not record its successors',
    breaks: 'O4',
    file: 'packages/storage/src/cleaner/clean-log.ts',
    edits: [['Math.min(endOffset, highWatermark), epochs', '0, epochs']],
    killedBy: { file: 'packages/storage/test/cleaner/removals.test.ts', title: 'a pass records the successors' }
  },
  {
    name: 'a log of an earlier release is assumed to rely on no successors',
    breaks: 'O4',
    file: 'packages/storage/src/manager/log-loader.ts',
    edits: [['addSuccessors(NO_SUCCESSORS, endOffset,', 'addSuccessors(NO_SUCCESSORS, 0,']],
    killedBy: { file: 'packages/storage/test/cleaner/removals.test.ts', title: 'a pass records the successors' }
  },
  {
    name: 'an unfinished copy does not ask a new leader for its successors',
    breaks: 'O4',
    file: 'packages/broker/src/replica/compaction-guard.ts',
    edits: [['this.#lacksSuccessors && this.#confirmedEpoch !== leaderEpoch', 'false']],
    killedBy: {
      file: 'packages/broker/test/replica/recopy.test.ts',
      title: 'a log that has copied gaps fetches from a new leader only'
    }
  },
  {
    name: 'an elected unfinished copy hides its lost keys',
    breaks: 'O4',
    file: 'packages/broker/src/replica/compaction-guard.ts',
    edits: [['hasLost ? leaderEpoch : successors.lossEpoch', 'successors.lossEpoch']],
    killedBy: { file: 'packages/broker/test/replica/recopy.test.ts', title: 'an unfinished copy that is elected' }
  },
  {
    name: 'a diverged follower ignores that its leader has lost keys',
    breaks: 'O4',
    file: 'packages/broker/src/replica/compaction-guard.ts',
    edits: [['{ divergingOffset, successors }', '{ divergingOffset }']],
    killedBy: { file: 'packages/broker/test/replica/recopy.test.ts', title: 'a follower that is ahead of an elected' }
  },
  {
    name: 'a copy of a log that has lost keys starts again forever',
    breaks: 'X2',
    file: 'packages/storage/src/log/continuation.ts',
    edits: [['lossEpoch: theirs.lossEpoch', 'lossEpoch: own.lossEpoch']],
    killedBy: {
      file: 'packages/storage/test/log/continuation.test.ts',
      title: 'a new copy continues from a source that has lost keys'
    }
  },
  {
    name: 'a resumed move ignores the removals that it has missed',
    breaks: 'O4',
    file: 'packages/storage/src/manager/log-move.ts',
    edits: [["judgeCopy(copy, facts) !== 'continue'", 'false']],
    killedBy: {
      file: 'packages/storage/test/cleaner/removals.test.ts',
      title: 'a move that resumes after a tombstone was removed'
    }
  },
  {
    name: 'a restarted follower forgets that its log was once compacted',
    breaks: 'a repair accepts the gaps that compaction has made',
    file: 'packages/storage/src/damage/log-damage.ts',
    edits: [[' || this.#notedCleanedOffset < this.#cleanedOffset', '']],
    killedBy: { file: 'test/cluster/copies/gaps-and-damage.sim.ts', title: 'a lost segment among gaps' }
  },
  {
    name: 'an estimated record of compaction excuses a hole',
    breaks: 'a repair accepts only the gaps that compaction has made',
    file: 'packages/storage/src/damage/log-damage.ts',
    edits: [['return config.isCompact ||', 'return config.isCompact || state.successors.endOffset > 0 ||']],
    killedBy: { file: 'packages/storage/test/damage/log-damage.test.ts', title: 'set to compact but never cleaned' }
  },
  {
    name: 'a repair does not record the successors of its source',
    breaks: 'O4',
    file: 'packages/storage/src/damage/repair/rewrite.ts',
    edits: [['log.state.successors, log.highWatermark,', 'log.state.successors, 0,']],
    killedBy: { file: 'packages/storage/test/damage/log-damage.test.ts', title: 'after a repair from a cleaned copy' }
  },
  {
    name: 'a source that has cleaned less lowers the successors of its copy',
    breaks: 'O4',
    file: 'packages/storage/src/log/continuation.ts',
    edits: [['theirs.endOffset > kept.endOffset', 'theirs.endOffset !== kept.endOffset']],
    killedBy: { file: 'packages/storage/test/log/continuation.test.ts', title: 'a copy still needs its successors' }
  },
  {
    name: 'an elected unfinished copy does not store its losses',
    breaks: 'O4',
    file: 'packages/broker/src/replica/compaction-guard.ts',
    edits: [['log.saveCompaction(() => ({ successors: next })).catch(() => undefined)', '']],
    killedBy: { file: 'packages/broker/test/replica/recopy.test.ts', title: 'stores the epoch of its losses' }
  }
]
