// Mutants of packages/node/storage/src/log.
import type { Mutant } from '../mutant.ts'

export const storageLogMutants: readonly Mutant[] = [
  {
    name: 'markers: an unsynced file replaces the epochs of earlier segments',
    breaks: 'L4',
    file: 'packages/node/storage/src/log/log-flush.ts',
    edits: [[' || hasEarlierEpochs(log)', '']],
    killedBy: { file: 'packages/node/storage/test/recovery/markers.sim.ts', title: 'a new leader epoch' }
  },
  {
    name: 'markers: retention deletes the batches of producers whose snapshot is not durable',
    breaks: 'P1',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['if (log.config.tier === undefined) await keepProducers(', 'if (false) await keepProducers(']],
    killedBy: { file: 'packages/node/storage/test/recovery/markers.sim.ts', title: 'the retention of old segments' }
  },
  {
    name: 'markers: retention deletes several segments above the checkpointed recovery point',
    breaks: 'P1',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['await log.directory.keepRecoveryPoints()', '']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/markers.sim.ts',
      title: 'above the checkpointed recovery point'
    }
  },
  {
    name: 'markers: an unsynced snapshot replaces the one at the first segment',
    breaks: 'P1',
    file: 'packages/node/storage/src/log/log-flush.ts',
    edits: [[' || offset <= log.state.segments[0].baseOffset', '']],
    killedBy: { file: 'packages/node/storage/test/recovery/markers.sim.ts', title: 'the retention of all segments' }
  },
  {
    name: 'markers: a lowered or final high watermark is not synced',
    breaks: 'R1',
    file: 'packages/node/storage/src/directory/directory-files.ts',
    edits: [['HIGH_WATERMARK_CHECKPOINT, entries, sync)', 'HIGH_WATERMARK_CHECKPOINT, entries, false)']],
    killedBy: { file: 'packages/node/storage/test/recovery/markers.sim.ts', title: 'has lost the end of the log' }
  },
  {
    name: 'markers: a clean stop does not sync the name of a new transaction index',
    breaks: 'R1',
    file: 'packages/node/storage/src/log/log-flush.ts',
    edits: [['  if (unnamed.length > 0) await syncFolder(log)\n', '']],
    killedBy: { file: 'packages/node/storage/test/recovery/markers.sim.ts', title: 'the first abort of a segment' }
  },
  {
    name: 'a follower ignores the removals that its leader reports',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [["hasMissed ? 'missedRemovals' : 'continue'", "'continue'"]],
    killedBy: {
      file: 'packages/node/broker/test/replica/compaction-guard.test.ts',
      title: 'replicas that copy from each other and clean at any time'
    }
  },
  {
    name: 'a follower does not inherit the removals of its leader',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [[' && copiedEndOffset <= copy.removals.endOffset', '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/compaction-guard.test.ts',
      title: 'without a report, a gap below the high watermark counts'
    }
  },
  {
    name: 'a copy continues under another leader within a transaction',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [[' && !copy.hasOpenTransactions)', ')']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a log needs no removed tombstone if it is past them'
    }
  },
  {
    name: 'a long copy starts again although its leader has removed nothing more',
    breaks: 'X2',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['return isSameLog || (', 'return (']],
    killedBy: {
      file: 'packages/node/broker/test/replica/compaction-guard.test.ts',
      title: 'a copy from one leader continues while that leader removes nothing more'
    }
  },
  {
    name: 'a follower truncates the successors of removed values',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['if (divergingOffset < successors.endOffset) return false', '']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a diverged log that was cleaned stays'
    }
  },
  {
    name: 'a copy of a log that has lost keys starts again forever',
    breaks: 'X2',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['lossEpoch: theirs.lossEpoch', 'lossEpoch: own.lossEpoch']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a new copy continues from a source that has lost keys'
    }
  },
  {
    name: 'a source that has cleaned less lowers the successors of its copy',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['theirs.endOffset > kept.endOffset', 'theirs.endOffset !== kept.endOffset']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy still needs its successors'
    }
  },
  {
    name: 'a copy keeps its first source after records from another',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['Math.max(source.cleanedOffset, removals.endOffset)', 'source.cleanedOffset']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy relies on a source only as far'
    }
  },
  {
    name: 'all sources without an id count as the same log',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [[' || report.id === UNKNOWN_ID', '']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy relies on a source only as far'
    }
  },
  {
    name: 'a copy keeps its source after records from an unknown one',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['isPassed ? source : undefined', 'source']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy relies on a source only as far'
    }
  },
  {
    name: 'a copy takes the id of a source whose removals it needs',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['needsNoRemoved(copy, report) ? report.id : 0', 'report.id']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy relies on a source only as far'
    }
  },
  {
    name: 'a copy ignores that its source has restarted cleaning',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [[' && source.cleanedOffset === cleanedOffset', '']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy relies on a source only as far'
    }
  },
  {
    name: 'the id of a source applies to a truncated copy',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['sinceOffset: endOffset', 'sinceOffset: 0']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy relies on a source only as far'
    }
  },
  {
    name: 'a copy ignores later successors of the same epoch',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['next.endOffset === own.endOffset && ', '']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy inherits successors that differ'
    }
  },
  {
    name: 'an emptied copy keeps the epoch of its former successors',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [[' && next.epoch === own.epoch', '']],
    killedBy: {
      file: 'packages/node/storage/test/log/continuation.test.ts',
      title: 'a copy inherits successors that differ'
    }
  },
  {
    name: 'a copy overlooks its open transactions',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/continuation.ts',
    edits: [['producers.ongoingTxns.length > 0', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/replica/compaction-guard.test.ts',
      title: 'unless it has an open transaction'
    }
  },
  {
    name: 'the recovery point passes unsynced records',
    breaks: 'D2',
    file: 'packages/node/storage/src/log/log-flush.ts',
    edits: [['synced(log, segment.file.sync())', 'undefined']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/crash.sim.ts',
      title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
    },
    simulation: 'packages/node/storage/test/recovery/crash.sim.ts'
  },
  {
    name: 'names of new segments are not synced',
    breaks: 'D2',
    file: 'packages/node/storage/src/log/log-flush.ts',
    edits: [['if (isFolderNew || segments.some((segment) => !segment.isNameSynced)) {', 'if (isFolderNew) {']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/power-loss.sim.ts',
      title: 'records flushed to a new segment survive a power loss'
    },
    simulation: 'packages/node/storage/test/recovery/crash.sim.ts'
  },
  {
    name: 'irreversible steps: a flush omits a segment that was sealed after its sync',
    breaks: 'an aborted transaction stays aborted',
    file: 'packages/node/storage/src/log/log-flush.ts',
    edits: [['= firstUnfinished(state)', '= Math.max(state.segmentIndexFor(state.recoveryPoint), 0)']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/power-loss.sim.ts',
      title: 'an aborted transaction below the recovery point'
    }
  },
  {
    name: 'irreversible steps: the directory stays online after a failed sync',
    breaks: 'a failed sync is never retried',
    file: 'packages/node/storage/src/log/log-flush.ts',
    edits: [['await sync\n', 'await sync.catch(() => undefined)\n']],
    killedBy: { file: 'packages/node/storage/test/recovery/disk-faults.sim.ts', title: 'a failed sync of a segment' }
  },
  {
    name: 'log: a read skips damaged records',
    breaks: 'D4',
    file: 'packages/node/storage/src/log/log-reader.ts',
    edits: [
      [
        'damaged.startOffset <= offset) return emptyRead(offset, ErrorCode.CORRUPT_MESSAGE)',
        'damaged.startOffset <= offset) continue'
      ]
    ],
    killedBy: { file: 'packages/node/storage/test/damage/reads.test.ts', title: 'reads and searches stop at damage' }
  },
  {
    name: 'a move keeps the records that a second copy has replaced',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/log-state.ts',
    edits: [['this.#truncatedOffset = 0\n    this.logStartOffset = Math.max(', 'this.logStartOffset = Math.max(']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'a move starts again if a second copy has replaced'
    }
  },
  {
    name: 'a replaced log keeps the high watermark of its lost records',
    breaks: 'O1',
    file: 'packages/node/storage/src/log/log-state.ts',
    edits: [['isShared ? this.highWatermark : this.logStartOffset', 'Math.min(this.highWatermark, copy.logEndOffset)']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a diverged log that was cleaned stays'
    }
  },
  {
    name: 'tiered: a new replica forgets the leader epochs',
    breaks: 'S2',
    file: 'packages/node/storage/src/log/log-truncate.ts',
    edits: [['state.epochs.reset(epochs)', 'state.epochs.reset(epochs.slice(-1))']],
    killedBy: {
      file: 'packages/node/storage/test/log/tiered-log.sim.ts',
      title: 'a log continues after remote records only with their whole history'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'irreversible steps: a truncation is not synced',
    breaks: 'removed records stay removed after a power loss',
    file: 'packages/node/storage/src/log/log-truncate.ts',
    edits: [['await segment.file.sync()', '']],
    killedBy: { file: 'packages/node/storage/test/recovery/power-loss.sim.ts', title: 'a truncation reaches the disk' }
  },
  {
    name: 'irreversible steps: a truncation shows a transaction whose marker it removes',
    breaks: 'read_committed sees only decided transactions',
    file: 'packages/node/storage/src/log/log-truncate.ts',
    edits: [['offset < decidedOffset ?', 'false ?']],
    killedBy: {
      file: 'packages/node/storage/test/log/log-failures.test.ts',
      title: 'a transaction whose marker is being truncated is open'
    }
  },
  {
    name: 'acknowledge appended records before they are written',
    breaks: 'D1',
    file: 'packages/node/storage/src/log/partition-log.ts',
    edits: [
      [
        '    this.writer.enqueue(segment, position, bytes, state.logEndOffset, isLent ? loan : undefined)\n',
        '    this.writer.enqueue(segment, position, bytes, state.logEndOffset, isLent ? loan : undefined)\n    if (!this.acksAfterSync) this.#announce(this.logEndOffset)\n'
      ]
    ],
    killedBy: {
      file: 'packages/node/storage/test/recovery/crash.sim.ts',
      title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
    },
    simulation: 'packages/node/storage/test/recovery/crash.sim.ts'
  },
  {
    name: 'a compacted log writes its next segment before the previous one is synced',
    breaks: 'O2',
    file: 'packages/node/storage/src/log/partition-log.ts',
    edits: [['return this.#within(this.directory.syncs, () => syncSegment(this, previous))', 'return undefined']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/power-loss.sim.ts',
      title: 'a compacted log loses only its end in a power loss'
    }
  },
  {
    name: 'log: odradek.durability=sync does not wait for the disk',
    breaks: 'D2',
    file: 'packages/node/storage/src/log/partition-log.ts',
    edits: [["this.config.durability === 'sync' || ", '']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/crash.sim.ts',
      title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
    }
  },
  {
    name: 'irreversible steps: an old checkpoint applies to records that replace truncated ones',
    breaks: 'recovery checks unsynced records',
    file: 'packages/node/storage/src/log/partition-log.ts',
    edits: [['await this.directory.keepLoweredOffsets(this, before)', '']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/power-loss.sim.ts',
      title: 'records that replace truncated ones are checked'
    }
  },
  {
    name: 'inherited successors stay in memory',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/partition-log.ts',
    edits: [['saveNotes({ removals, successors })', 'saveNotes({ removals })']],
    killedBy: {
      file: 'packages/node/broker/test/replica/recopy.test.ts',
      title: 'a follower stores the successors of each gap'
    }
  },
  {
    name: 'a shorter cleaner pass lowers the successors',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/removals.ts',
    edits: [['if (endOffset <= before.endOffset) return before', '']],
    killedBy: { file: 'packages/node/storage/test/log/continuation.test.ts', title: 'successors never shrink' }
  },
  {
    name: 'successors take the epoch of the following record',
    breaks: 'O4',
    file: 'packages/node/storage/src/log/removals.ts',
    edits: [['endOffset - 1', 'endOffset']],
    killedBy: { file: 'packages/node/storage/test/log/continuation.test.ts', title: 'successors never shrink' }
  },
  {
    name: 'tiered: local segments go before their copy is read back',
    breaks: 'S1',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['withoutUnproven(log, dueCount(), evidence)', 'dueCount()']],
    killedBy: {
      file: 'packages/node/storage/test/log/tiered-log.sim.ts',
      title: 'a listed copy frees no segment without fresh evidence'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: local retention moves the start offset',
    breaks: 'S1',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['const isMovingStart = !keepsStart(log)', 'const isMovingStart = true']],
    killedBy: {
      file: 'packages/node/storage/test/log/tiered-log.sim.ts',
      title: 'the history of deleted local segments survives a power loss'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: the active segment never leaves the disk',
    breaks: 'X2',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['log.config.tier?.isCopying && log.isWritable', 'false']],
    killedBy: {
      file: 'test/tiered/tiered-incidents.sim.ts',
      title: 'an empty cleanup policy frees the disk and keeps all records'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'retention deletes a segment of a tiered topic before it checkpoints the start offset',
    breaks: 'S1',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['isMovingStart && log.config.isRemoteStorageEnabled', 'false']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/power-loss.sim.ts',
      title: 'retention checkpoints the start offset before it deletes a segment'
    }
  },
  {
    name: 'log: retention deletes records above the high watermark',
    breaks: 'H1',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['state.highWatermark >= state.segmentEnd(index) && ', '']],
    killedBy: {
      file: 'packages/node/storage/test/log/retention.test.ts',
      title: 'when every record is too old the active segment is deleted too, and the next offset stays'
    }
  },
  {
    name: 'irreversible steps: local segments are deleted before their history is saved',
    breaks: 'producer state survives a power loss',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['await keepHistory(log, baseOffset)', 'void baseOffset']],
    killedBy: {
      file: 'packages/node/storage/test/log/tiered-log.sim.ts',
      title: 'the history of deleted local segments'
    }
  },
  {
    name: 'irreversible steps: retention forgets the end offset of an emptied log',
    breaks: 'offsets are never reused',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [['await keepEnd(log, state.segments[count])', '']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/emptied-log.test.ts',
      title: 'retention creates the next segment'
    }
  },
  {
    name: 'pauses: old local segments need no remote copy',
    breaks: 'S1',
    file: 'packages/node/storage/src/log/retention.ts',
    edits: [
      [
        'if (count === 0 || !keepsStart(log)) return count',
        'if (count === 0 || !keepsStart(log) || log.node.world.clock.now() - log.state.segments[0].largestTimestamp > 86_400_000) return count'
      ]
    ],
    killedBy: {
      file: 'test/tiered/tiered-pauses.sim.ts',
      title: 'a copy from a month ago is read again before its local segment is deleted'
    }
  },
  {
    name: 'restart: the producers of deleted records are forgotten',
    breaks: 'P1',
    file: 'packages/node/storage/src/producers/producer-rebuild.ts',
    edits: [['offset > logStartOffset || offset >= segments[0].baseOffset', 'offset > logStartOffset']],
    killedBy: {
      file: 'packages/node/storage/test/producers/restart.test.ts',
      title: 'a producer is known after its segments were deleted'
    }
  },
  {
    name: 'restart: a log that has seen all batches accepts a sequence gap',
    breaks: 'P1',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [['this.undatedEndOffset, this.gapEndOffset)', 'this.undatedEndOffset)']],
    killedBy: {
      file: 'packages/node/storage/test/producers/restart.test.ts',
      title: 'a log that has seen all batches of a producer rejects a gap in its sequence'
    }
  },
  {
    name: 'restart: deleted batches are not replayed',
    breaks: 'P1',
    file: 'packages/node/storage/src/producers/producer-rebuild.ts',
    edits: [['Math.min(firstOffset, logStartOffset)', 'logStartOffset']],
    killedBy: {
      file: 'packages/node/storage/test/producers/restart.test.ts',
      title: 'a truncation keeps the producers of deleted batches'
    }
  }
]
