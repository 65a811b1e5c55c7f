// Mutants of packages/node/storage/src/manager.
import type { Mutant } from '../mutant.ts'

export const storageManagerMutants: readonly Mutant[] = [
  {
    name: 'tiered: a restart moves the start offset to the local one',
    breaks: 'S1',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['options.config.tier === undefined', 'true']],
    killedBy: {
      file: 'packages/node/storage/test/log/tiered-log.sim.ts',
      title: 'the history of deleted local segments survives a power loss'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'startup trusts the indexes of a segment that ends at the recovery point',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['wasCleanlyShutDown || next < 1)', 'wasCleanlyShutDown || next < Infinity)']],
    killedBy: {
      file: 'packages/node/storage/test/damage/reads.test.ts',
      title: 'a crash right after a roll keeps the indexes of a segment that was synced before'
    },
    simulation: 'packages/node/storage/test/recovery/crash.sim.ts'
  },
  {
    name: 'recovery begins one segment late',
    breaks: 'L1',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [
      [
        'Math.max(this.#segmentIndexFor(options.recoveryPoint), 0)',
        'Math.min(this.#segmentIndexFor(options.recoveryPoint) + 1, segments.length - 1)'
      ]
    ],
    killedBy: {
      file: 'packages/node/storage/test/recovery/crash.sim.ts',
      title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
    },
    simulation: 'packages/node/storage/test/recovery/crash.sim.ts'
  },
  {
    name: 'log: the topic id of an empty log counts as synced',
    breaks: 'D2',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [[' && this.segments.some(({ size }) => size > 0)', '']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/topic-id.sim.ts',
      title: 'synced records keep their topic id in a power loss, even if the log was empty at a clean stop'
    }
  },
  {
    name: 'irreversible steps: recovered epochs are not saved',
    breaks: 'a follower detects divergence',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [
      ['this.epochs.version !== version || recovered.epochsChanged', 'false'],
      ['hasOtherEpochs || !recovered.isClean', 'false']
    ],
    killedBy: {
      file: 'packages/node/storage/test/recovery/saved-epochs.test.ts',
      title: 'epochs that a recovery has read'
    }
  },
  {
    name: 'a log of an earlier release is assumed to have all its tombstones',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['log.state.setRemovals({ endOffset, id,', 'void ({ endOffset, id,']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'a log that an earlier release has cleaned may lack any tombstone'
    }
  },
  {
    name: 'a log of an earlier release is assumed to rely on no successors',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['addSuccessors(NO_SUCCESSORS, endOffset,', 'addSuccessors(NO_SUCCESSORS, 0,']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'a pass records the successors' }
  },
  {
    name: 'startup estimates no successors for a formerly compacted log',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['if (config.isCompact || cleanerOffset > 0)', 'if (config.isCompact)']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'an estimated record covers' }
  },
  {
    name: 'startup estimates no successors without a cleaner checkpoint',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['if (config.isCompact || cleanerOffset > 0)', 'if (cleanerOffset > 0)']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'an estimated record covers' }
  },
  {
    name: 'startup estimates no removals for a formerly compacted log',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['(config.isCompact || cleanerOffset > 0) &&', 'config.isCompact &&']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'an estimated record covers' }
  },
  {
    name: 'startup estimates no removals without a cleaner checkpoint',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['(config.isCompact || cleanerOffset > 0) &&', 'cleanerOffset > 0 &&']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'an estimated record covers' }
  },
  {
    name: 'estimated successors end at an outdated high watermark',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['Math.max(log.highWatermark, cleanedOffset)', 'log.highWatermark']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'an estimated record covers' }
  },
  {
    name: 'estimated removals end at an outdated high watermark',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['Math.max(log.highWatermark, cleanerOffset)', 'log.highWatermark']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'an estimated record covers' }
  },
  {
    name: 'estimated removals end at the cleaner checkpoint',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['Math.max(log.highWatermark, cleanerOffset)', 'cleanerOffset']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'an estimated record covers' }
  },
  {
    name: 'all replicas estimate the same id',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['{directory.directoryId} ', '{0} ']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'the id of estimated removals' }
  },
  {
    name: 'further cleaning does not change an estimated id',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-loader.ts',
    edits: [['{cleanerOffset}', '{0}']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'the id of estimated removals' }
  },
  {
    name: 'irreversible steps: a failed startup writes empty checkpoints',
    breaks: 'deleted records stay deleted',
    file: 'packages/node/storage/src/manager/log-manager.ts',
    edits: [["if (this.#loading === 'done') {", 'if (true) {']],
    killedBy: {
      file: 'packages/node/storage/test/manager/log-manager.test.ts',
      title: 'a start that fails before the logs are loaded'
    }
  },
  {
    name: 'a move swaps in a copy with unsynced records',
    breaks: 'D2',
    file: 'packages/node/storage/src/manager/log-move.ts',
    edits: [['(future.logEndOffset)\n    await future.flush()', '(future.logEndOffset)']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/power-loss.sim.ts',
      title: 'records that were synced just before the swap of a move'
    }
  },
  {
    name: 'irreversible steps: a move deletes records that its copy lacks',
    breaks: 'a move keeps all records',
    file: 'packages/node/storage/src/manager/log-move.ts',
    edits: [['assertDeletable({', 'void ({']],
    killedBy: { file: 'packages/node/storage/test/damage/last-checks.test.ts', title: 'a move keeps the original' }
  },
  {
    name: 'a move forgets the removals of its log',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-move.ts',
    edits: [['if (this.log.damage.mayBeCompacted)', 'if (false)']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'only a removed tombstone changes the record'
    }
  },
  {
    name: 'a resumed move ignores the removals that it has missed',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-move.ts',
    edits: [["judgeCopy(copy, facts) !== 'continue'", 'false']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'a move that resumes after a tombstone was removed'
    }
  },
  {
    name: 'an unfinished move inherits no record',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-move.ts',
    edits: [['await future.saveCompaction(() => next)', 'void 0']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'the copy of a move has the successors'
    }
  },
  {
    name: 'the move of a formerly compacted log ignores missed removals',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-move.ts',
    edits: [['if (!log.damage.mayBeCompacted) return true', 'if (!log.config.isCompact) return true']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'a move that resumes after a tombstone'
    }
  },
  {
    name: 'a finished move between disks is not reported',
    breaks: 'L7',
    file: 'packages/node/storage/src/manager/log-moves.ts',
    edits: [['this.#onMoved?.(log)', 'void log']],
    killedBy: {
      file: 'test/cluster/failures/moved-logs.sim.ts',
      title: 'a move that resumes after a restart is reported'
    },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'a resumed move ignores its lost successors',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/log-moves.ts',
    edits: [["judgeCopy(copy, facts) === 'continue'", 'true']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'a move starts again if its copy relies'
    }
  },
  {
    name: 'irreversible steps: a folder is emptied before its rename is synced',
    breaks: 'removed records stay removed after a power loss',
    file: 'packages/node/storage/src/manager/log-scheduler.ts',
    edits: [['await directory.syncNames()', '']],
    killedBy: {
      file: 'packages/node/storage/test/manager/background-work.sim.ts',
      title: 'a deleted folder keeps its files'
    }
  },
  {
    name: 'a follower erases its log while an interrupted copy takes the room',
    breaks: 'L4',
    file: 'packages/node/storage/src/manager/second-copy.ts',
    edits: [["if (leftoverCount > 0) return 'later'", '']],
    killedBy: { file: 'test/cluster/copies/long-copies.sim.ts', title: 'a replica waits for the room' }
  },
  {
    name: 'the cleaner checkpoint of a replaced log applies to its second copy',
    breaks: 'O4',
    file: 'packages/node/storage/src/manager/second-copy.ts',
    edits: [['original.state.cleaned(Math.min(original.state.cleanedOffset, COMPACTED_MARK))', '']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'the cleaner checkpoint of a log is reset on disk'
    }
  }
]
