import type { Mutant } from './mutant.ts'

const CONTINUATION = 'packages/storage/src/log/continuation.ts'
const GUARD = 'packages/broker/src/replica/compaction-guard.ts'
const LOADER = 'packages/storage/src/manager/log-loader.ts'
const CONTINUATION_TEST = 'packages/storage/test/log/continuation.test.ts'
const GUARD_TEST = 'packages/broker/test/replica/compaction-guard.test.ts'
const RECOPY_TEST = 'packages/broker/test/replica/recopy.test.ts'
const REMOVALS_TEST = 'packages/storage/test/cleaner/removals.test.ts'

/** How a log's record of removals and successors is inherited, stored, estimated, sent and checked. */
export const compactionRecordMutants: readonly Mutant[] = [
  {
    name: 'a copy keeps its first source after records from another',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [['Math.max(source.cleanedOffset, removals.endOffset)', 'source.cleanedOffset']],
    killedBy: { file: CONTINUATION_TEST, title: 'a copy relies on a source only as far' }
  },
  {
    name: 'all sources without an id count as the same log',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [[' || report.id === UNKNOWN_ID', '']],
    killedBy: { file: CONTINUATION_TEST, title: 'a copy relies on a source only as far' }
  },
  {
    name: 'a copy keeps its source after records from an unknown one',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [['isPassed ? source : undefined', 'source']],
    killedBy: { file: CONTINUATION_TEST, title: 'a copy relies on a source only as far' }
  },
  {
    name: 'a copy takes the id of a source whose removals it needs',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [['needsNoRemoved(copy, report) ? report.id : 0', 'report.id']],
    killedBy: { file: CONTINUATION_TEST, title: 'a copy relies on a source only as far' }
  },
  {
    name: 'a copy ignores that its source has restarted cleaning',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [[' && source.cleanedOffset === cleanedOffset', '']],
    killedBy: { file: CONTINUATION_TEST, title: 'a copy relies on a source only as far' }
  },
  {
    name: 'the id of a source applies to a truncated copy',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [['sinceOffset: endOffset', 'sinceOffset: 0']],
    killedBy: { file: CONTINUATION_TEST, title: 'a copy relies on a source only as far' }
  },
  {
    name: 'a copy ignores later successors of the same epoch',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [['next.endOffset === own.endOffset && ', '']],
    killedBy: { file: CONTINUATION_TEST, title: 'a copy inherits successors that differ' }
  },
  {
    name: 'an emptied copy keeps the epoch of its former successors',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [[' && next.epoch === own.epoch', '']],
    killedBy: { file: CONTINUATION_TEST, title: 'a copy inherits successors that differ' }
  },
  {
    name: 'a shorter cleaner pass lowers the successors',
    breaks: 'O4',
    file: 'packages/storage/src/log/removals.ts',
    edits: [['if (endOffset <= before.endOffset) return before', '']],
    killedBy: { file: CONTINUATION_TEST, title: 'successors never shrink' }
  },
  {
    name: 'successors take the epoch of the following record',
    breaks: 'O4',
    file: 'packages/storage/src/log/removals.ts',
    edits: [['endOffset - 1', 'endOffset']],
    killedBy: { file: CONTINUATION_TEST, title: 'successors never shrink' }
  },
  {
    name: 'a copy overlooks its open transactions',
    breaks: 'O4',
    file: CONTINUATION,
    edits: [['producers.ongoingTxns.length > 0', 'false']],
    killedBy: { file: GUARD_TEST, title: 'unless it has an open transaction' }
  },
  {
    name: 'a formerly compacted leader does not report its removals',
    breaks: 'O4',
    file: 'packages/broker/src/replica/compaction-report.ts',
    edits: [[' && state.removals.id === 0', '']],
    killedBy: { file: GUARD_TEST, title: 'removals still count' }
  },
  {
    name: 'a formerly compacted follower ignores its own record',
    breaks: 'O4',
    file: GUARD,
    edits: [['state.removals.id !== 0 || ', '']],
    killedBy: { file: GUARD_TEST, title: 'removals still count' }
  },
  {
    name: 'a formerly compacted follower ignores the report of its leader',
    breaks: 'O4',
    file: GUARD,
    edits: [[' && !fetched.unknownTaggedFields?.length', '']],
    killedBy: { file: GUARD_TEST, title: 'removals still count' }
  },
  {
    name: 'a formerly compacted leader does not report its successors',
    breaks: 'O4',
    file: 'packages/broker/src/replica/compaction-report.ts',
    edits: [[' && state.successors.endOffset === 0', '']],
    killedBy: { file: RECOPY_TEST, title: 'successors still count' }
  },
  {
    name: 'a formerly compacted follower estimates no successors',
    breaks: 'O4',
    file: GUARD,
    edits: [['reported !== undefined || ', '']],
    killedBy: { file: RECOPY_TEST, title: 'successors still count' }
  },
  {
    name: 'a follower delays storing reported successors',
    breaks: 'O4',
    file: GUARD,
    edits: [['successors.isEstimate === true && ', '']],
    killedBy: { file: RECOPY_TEST, title: 'a follower stores the successors of each gap' }
  },
  {
    name: 'a follower delays storing the estimate of a new epoch',
    breaks: 'O4',
    file: GUARD,
    edits: [[' && successors.epoch === copy.successors.epoch', '']],
    killedBy: { file: RECOPY_TEST, title: 'a follower stores the successors of each gap' }
  },
  {
    name: 'a follower never stores a raised estimate',
    breaks: 'O4',
    file: GUARD,
    edits: [[' && nowMs - this.#storedMs < ESTIMATE_STORE_MS', '']],
    killedBy: { file: RECOPY_TEST, title: 'a follower stores the successors of each gap' }
  },
  {
    name: 'inherited successors stay in memory',
    breaks: 'O4',
    file: 'packages/storage/src/log/partition-log.ts',
    edits: [['saveNotes({ removals, successors })', 'saveNotes({ removals })']],
    killedBy: { file: RECOPY_TEST, title: 'a follower stores the successors of each gap' }
  },
  {
    name: 'a follower that is out of range truncates its successors',
    breaks: 'O4',
    file: 'packages/broker/src/replica/replica-fetcher.ts',
    edits: [["partition.fetchTarget.guard.judgeTruncation(latest) === 'continue'", 'true']],
    killedBy: { file: RECOPY_TEST, title: 'a cleaned log that is out of range' }
  },
  {
    name: 'a second copy continues from a leader without its successors',
    breaks: 'O4',
    file: 'packages/broker/src/replica/lost-successors.ts',
    edits: [['return partition.recopy?.cancel()', 'return void guard.confirm(leaderEpoch, log.state.successors)']],
    killedBy: { file: RECOPY_TEST, title: 'a second copy is discarded if a new leader' }
  },
  {
    name: 'a truncated follower still counts as caught up',
    breaks: 'O4',
    file: 'packages/broker/src/replica/partition.ts',
    edits: [['this.#ownTarget.guard.estimate.onTruncated()', '']],
    killedBy: { file: RECOPY_TEST, title: 'an old log takes an unreported gap' }
  },
  {
    name: 'a lagging follower counts as caught up',
    breaks: 'O4',
    file: 'packages/broker/src/replica/partition.ts',
    edits: [['if (log.logEndOffset >= highWatermark) guard', 'guard']],
    killedBy: { file: RECOPY_TEST, title: 'an old log takes an unreported gap' }
  },
  {
    name: 'a leader hides its losses from a diverged follower',
    breaks: 'O4',
    file: 'packages/broker/src/fetch/read-partitions.ts',
    edits: [['reportLosses(log)', 'undefined']],
    killedBy: { file: 'packages/broker/test/fetch/fetch-failures.test.ts', title: 'a leader reports its lost keys' }
  },
  {
    name: 'a leader hides its losses in an empty response',
    breaks: 'O4',
    file: 'packages/broker/src/fetch/read-partitions.ts',
    edits: [['reportLosses(partition.log)', 'undefined']],
    killedBy: { file: 'packages/broker/test/fetch/fetch-failures.test.ts', title: 'a leader reports its lost keys' }
  },
  {
    name: 'a repaired log keeps its former source',
    breaks: 'O4',
    file: 'packages/storage/src/damage/repair/rewrite.ts',
    edits: [[', source: undefined', '']],
    killedBy: { file: 'packages/storage/test/damage/log-damage.test.ts', title: 'a repaired log no longer relies' }
  },
  {
    name: 'a repair revives deleted keys silently',
    breaks: 'O4',
    file: 'packages/broker/src/repair/repairs.ts',
    edits: [['log.state.removals.id !== removals.id', 'false']],
    killedBy: { file: 'packages/broker/test/repair/repairs.test.ts', title: 'that has missed tombstones' }
  },
  {
    name: 'a repair does not record the removals of its source',
    breaks: 'O4',
    file: 'packages/storage/src/damage/repair/rewrite.ts',
    edits: [['each.removedEndOffset = span.endOffset', 'each.removedEndOffset = 0']],
    killedBy: { file: 'packages/broker/test/repair/repairs.test.ts', title: 'that has missed tombstones' }
  },
  {
    name: 'startup estimates no successors for a formerly compacted log',
    breaks: 'O4',
    file: LOADER,
    edits: [['if (config.isCompact || cleanerOffset > 0)', 'if (config.isCompact)']],
    killedBy: { file: REMOVALS_TEST, title: 'an estimated record covers' }
  },
  {
    name: 'startup estimates no successors without a cleaner checkpoint',
    breaks: 'O4',
    file: LOADER,
    edits: [['if (config.isCompact || cleanerOffset > 0)', 'if (cleanerOffset > 0)']],
    killedBy: { file: REMOVALS_TEST, title: 'an estimated record covers' }
  },
  {
    name: 'startup estimates no removals for a formerly compacted log',
    breaks: 'O4',
    file: LOADER,
    edits: [['(config.isCompact || cleanerOffset > 0) &&', 'config.isCompact &&']],
    killedBy: { file: REMOVALS_TEST, title: 'an estimated record covers' }
  },
  {
    name: 'startup estimates no removals without a cleaner checkpoint',
    breaks: 'O4',
    file: LOADER,
    edits: [['(config.isCompact || cleanerOffset > 0) &&', 'cleanerOffset > 0 &&']],
    killedBy: { file: REMOVALS_TEST, title: 'an estimated record covers' }
  },
  {
    name: 'estimated successors end at an outdated high watermark',
    breaks: 'O4',
    file: LOADER,
    edits: [['Math.max(log.highWatermark, cleanedOffset)', 'log.highWatermark']],
    killedBy: { file: REMOVALS_TEST, title: 'an estimated record covers' }
  },
  {
    name: 'estimated removals end at an outdated high watermark',
    breaks: 'O4',
    file: LOADER,
    edits: [['Math.max(log.highWatermark, cleanerOffset)', 'log.highWatermark']],
    killedBy: { file: REMOVALS_TEST, title: 'an estimated record covers' }
  },
  {
    name: 'estimated removals end at the cleaner checkpoint',
    breaks: 'O4',
    file: LOADER,
    edits: [['Math.max(log.highWatermark, cleanerOffset)', 'cleanerOffset']],
    killedBy: { file: REMOVALS_TEST, title: 'an estimated record covers' }
  },
  {
    name: 'all replicas estimate the same id',
    breaks: 'O4',
    file: LOADER,
    edits: [['{directory.directoryId} ', '{0} ']],
    killedBy: { file: REMOVALS_TEST, title: 'the id of estimated removals' }
  },
  {
    name: 'further cleaning does not change an estimated id',
    breaks: 'O4',
    file: LOADER,
    edits: [['{cleanerOffset}', '{0}']],
    killedBy: { file: REMOVALS_TEST, title: 'the id of estimated removals' }
  },
  {
    name: 'a resumed move ignores its lost successors',
    breaks: 'O4',
    file: 'packages/storage/src/manager/log-moves.ts',
    edits: [["judgeCopy(copy, facts) === 'continue'", 'true']],
    killedBy: { file: REMOVALS_TEST, title: 'a move starts again if its copy relies' }
  },
  {
    name: 'an unfinished move inherits no record',
    breaks: 'O4',
    file: 'packages/storage/src/manager/log-move.ts',
    edits: [['await future.saveCompaction(() => next)', 'void 0']],
    killedBy: { file: REMOVALS_TEST, title: 'the copy of a move has the successors' }
  },
  {
    name: 'the move of a formerly compacted log ignores missed removals',
    breaks: 'O4',
    file: 'packages/storage/src/manager/log-move.ts',
    edits: [['if (!log.damage.mayBeCompacted) return true', 'if (!log.config.isCompact) return true']],
    killedBy: { file: REMOVALS_TEST, title: 'a move that resumes after a tombstone' }
  },
  {
    name: 'the move of a formerly compacted log drops inherited removals',
    breaks: 'O4',
    file: 'packages/storage/src/damage/log-damage.ts',
    edits: [[' || removals.id !== 0', '']],
    killedBy: { file: REMOVALS_TEST, title: 'a move keeps an inherited record' }
  },
  {
    name: 'the move of a formerly compacted log drops inherited successors',
    breaks: 'O4',
    file: 'packages/storage/src/damage/log-damage.ts',
    edits: [[' || successors.endOffset > 0', '']],
    killedBy: { file: REMOVALS_TEST, title: 'a move keeps an inherited record' }
  },
  {
    name: 'rewriting the notes drops the removals',
    breaks: 'O4',
    file: 'packages/storage/src/damage/log-damage.ts',
    edits: [['removals = this.#log.state.removals,', 'removals,']],
    killedBy: { file: REMOVALS_TEST, title: 'a later pass keeps the stored removals' }
  }
]
