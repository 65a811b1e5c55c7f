// Bugs in the checks and syncs that precede the deletion or replacement of files.
import type { Mutant } from './mutant.ts'

export const irreversibleStepMutants: readonly Mutant[] = [
  {
    name: 'irreversible steps: a patch writes beyond the written bytes',
    breaks: 'a repair keeps intact records',
    file: 'packages/storage/src/damage/repair/patch.ts',
    edits: [['assertPatchable(segment, range, batches)', '']],
    killedBy: { file: 'packages/storage/test/damage/last-checks.test.ts', title: 'a patch is refused beyond' }
  },
  {
    name: 'irreversible steps: a rewrite drops intact batches',
    breaks: 'a repair keeps intact records',
    file: 'packages/storage/src/damage/repair/rewrite.ts',
    edits: [['newBytes >= old.size - damagedBytes', 'true']],
    killedBy: { file: 'packages/storage/test/damage/last-checks.test.ts', title: 'a rewrite replaces neither' }
  },
  {
    name: 'irreversible steps: a rewrite replaces the active segment',
    breaks: 'a repair keeps intact records',
    file: 'packages/storage/src/damage/repair/rewrite.ts',
    edits: [['assert(old.isSealed,', 'assert(true,']],
    killedBy: { file: 'packages/storage/test/damage/last-checks.test.ts', title: 'a rewrite replaces neither' }
  },
  {
    name: 'irreversible steps: a move deletes records that its copy lacks',
    breaks: 'a move keeps all records',
    file: 'packages/storage/src/manager/log-move.ts',
    edits: [['assertDeletable({', 'void ({']],
    killedBy: { file: 'packages/storage/test/damage/last-checks.test.ts', title: 'a move keeps the original' }
  },
  {
    name: 'irreversible steps: the metadata log is deleted beyond a kept snapshot',
    breaks: 'a snapshot and the log hold all metadata',
    file: 'packages/metadata/src/snapshot-writer.ts',
    edits: [['ids[index + 1].offset', 'log.logEndOffset']],
    killedBy: {
      file: 'packages/metadata/test/node/metadata-files.test.ts',
      title: 'the log is deleted only beyond its limit'
    }
  },
  {
    name: 'irreversible steps: the newest metadata snapshot is deleted',
    breaks: 'a snapshot and the log hold all metadata',
    file: 'packages/metadata/src/snapshot-writer.ts',
    edits: [
      ['ids.slice(0, -1).entries()', 'ids.entries()'],
      ['ids[index + 1].offset', '(ids[index + 1] ?? id).offset']
    ],
    killedBy: {
      file: 'packages/metadata/test/node/metadata-files.test.ts',
      title: 'the log is deleted only beyond its limit'
    }
  },
  {
    name: 'irreversible steps: a damaged snapshot is deleted although the log lacks its records',
    breaks: 'a snapshot and the log hold all metadata',
    file: 'packages/metadata/src/metadata-loader.ts',
    edits: [['log.logStartOffset > before || log.logEndOffset < id.offset || ', '']],
    killedBy: {
      file: 'packages/metadata/test/node/metadata-files.test.ts',
      title: 'a snapshot goes only when it is damaged and replaceable'
    }
  },
  {
    name: 'irreversible steps: a truncation is not synced',
    breaks: 'removed records stay removed after a power loss',
    file: 'packages/storage/src/log/log-truncate.ts',
    edits: [['await segment.file.sync()', '']],
    killedBy: { file: 'packages/storage/test/recovery/power-loss.sim.ts', title: 'a truncation reaches the disk' }
  },
  {
    name: 'irreversible steps: a truncation by recovery is not synced',
    breaks: 'removed records stay removed after a power loss',
    file: 'packages/storage/src/segment/segment-recovery.ts',
    edits: [['offsets.\n    await segment.file.sync()', 'offsets.']],
    killedBy: { file: 'packages/storage/test/recovery/power-loss.sim.ts', title: 'recovery truncates on the disk' }
  },
  {
    name: 'irreversible steps: a folder is emptied before its rename is synced',
    breaks: 'removed records stay removed after a power loss',
    file: 'packages/storage/src/manager/log-scheduler.ts',
    edits: [['await directory.syncNames()', '']],
    killedBy: {
      file: 'packages/storage/test/manager/background-work.sim.ts',
      title: 'a deleted folder keeps its files'
    }
  },
  {
    name: 'irreversible steps: a segment is uploaded before it is synced',
    breaks: 'uploaded offsets are never reused',
    file: 'packages/broker/src/remote/copy/segment-copier.ts',
    edits: [['await this.#log.flush()', 'void 0']],
    killedBy: {
      file: 'packages/broker/test/remote/copy/segment-copies.test.ts',
      title: 'a segment is not copied before it is synced'
    }
  },
  {
    name: 'irreversible steps: a broker acts on unsynced remote metadata',
    breaks: 'the record of an upload outlasts the local segment',
    file: 'packages/broker/src/remote/metadata/metadata-topic.ts',
    edits: [['log.state.syncedOffset < log.logEndOffset', 'false']],
    killedBy: {
      file: 'packages/broker/test/remote/metadata/metadata.test.ts',
      title: 'records are returned after the sync of the own replica'
    }
  },
  {
    name: 'irreversible steps: a deposed leader deletes the segments of its successor',
    breaks: 'a leader deletes no segment of a later epoch',
    file: 'packages/broker/src/remote/copy/expiry.ts',
    edits: [['lastLeaderEpoch(segment) > leaderEpoch', 'false']],
    killedBy: { file: 'packages/broker/test/remote/copy/expiry.test.ts', title: 'a copy is obsolete below the start' }
  },
  {
    name: 'irreversible steps: a clone deletes remote segments',
    breaks: 'a clone deletes no remote segment',
    file: 'packages/broker/src/remote/verify/store-mark.ts',
    edits: [['own.length > 0 && !own.includes(found)', 'false']],
    killedBy: {
      file: 'packages/broker/test/remote/verify/store-ownership.sim.ts',
      title: 'a clone copies, deletes nothing'
    }
  },
  {
    name: 'irreversible steps: a broker deletes alongside a clone',
    breaks: 'a clone deletes no remote segment',
    file: 'packages/broker/src/remote/verify/store-check.ts',
    edits: [['!(await this.#renew()) || !this.#arePeersOriginal', '!(await this.#renew())']],
    killedBy: {
      file: 'packages/broker/test/remote/verify/store-ownership.sim.ts',
      title: 'deletes nothing alongside a clone'
    }
  },
  {
    name: 'irreversible steps: a failed startup writes empty checkpoints',
    breaks: 'deleted records stay deleted',
    file: 'packages/storage/src/manager/log-manager.ts',
    edits: [["if (this.#loading === 'done') {", 'if (true) {']],
    killedBy: {
      file: 'packages/storage/test/manager/log-manager.test.ts',
      title: 'a start that fails before the logs are loaded'
    }
  },
  {
    name: 'irreversible steps: recovered epochs are not saved',
    breaks: 'a follower detects divergence',
    file: 'packages/storage/src/manager/log-loader.ts',
    edits: [
      ['this.epochs.version !== version || recovered.epochsChanged', 'false'],
      ['hasOtherEpochs || !recovered.isClean', 'false']
    ],
    killedBy: { file: 'packages/storage/test/recovery/saved-epochs.test.ts', title: 'epochs that a recovery has read' }
  },
  {
    name: 'irreversible steps: a flush omits a segment that was sealed after its sync',
    breaks: 'an aborted transaction stays aborted',
    file: 'packages/storage/src/log/log-flush.ts',
    edits: [['= firstUnfinished(state)', '= Math.max(state.segmentIndexFor(state.recoveryPoint), 0)']],
    killedBy: {
      file: 'packages/storage/test/recovery/power-loss.sim.ts',
      title: 'an aborted transaction below the recovery point'
    }
  },
  {
    name: 'irreversible steps: local segments are deleted before their history is saved',
    breaks: 'producer state survives a power loss',
    file: 'packages/storage/src/log/retention.ts',
    edits: [['await keepHistory(log, baseOffset)', 'void baseOffset']],
    killedBy: { file: 'packages/storage/test/log/tiered-log.sim.ts', title: 'the history of deleted local segments' }
  },
  {
    name: 'irreversible steps: a truncation shows a transaction whose marker it removes',
    breaks: 'read_committed sees only decided transactions',
    file: 'packages/storage/src/log/log-truncate.ts',
    edits: [['offset < decidedOffset ?', 'false ?']],
    killedBy: {
      file: 'packages/storage/test/log/log-failures.test.ts',
      title: 'a transaction whose marker is being truncated is open'
    }
  },
  {
    name: 'irreversible steps: an old checkpoint applies to records that replace truncated ones',
    breaks: 'recovery checks unsynced records',
    file: 'packages/storage/src/log/partition-log.ts',
    edits: [['await this.directory.keepLoweredOffsets(this, before)', '']],
    killedBy: {
      file: 'packages/storage/test/recovery/power-loss.sim.ts',
      title: 'records that replace truncated ones are checked'
    }
  },
  {
    name: 'irreversible steps: the directory stays online after a failed sync',
    breaks: 'a failed sync is never retried',
    file: 'packages/storage/src/log/log-flush.ts',
    edits: [['await sync\n', 'await sync.catch(() => undefined)\n']],
    killedBy: { file: 'packages/storage/test/recovery/disk-faults.sim.ts', title: 'a failed sync is not retried' }
  },
  {
    name: 'irreversible steps: recovery overlooks the missing end of a segment',
    breaks: 'a recovered log has no hole',
    file: 'packages/storage/src/segment/segment-recovery.ts',
    edits: [['!home.mayHaveGaps && isShort(segment, endOffset, next)', 'false']],
    killedBy: {
      file: 'packages/storage/test/segment/damaged-segment.test.ts',
      title: 'recovery ends a log at a segment whose batches never'
    }
  },
  {
    name: 'irreversible steps: retention forgets the end offset of an emptied log',
    breaks: 'offsets are never reused',
    file: 'packages/storage/src/log/retention.ts',
    edits: [['await keepEnd(log, state.segments[count])', '']],
    killedBy: {
      file: 'packages/storage/test/recovery/emptied-log.test.ts',
      title: 'retention creates the next segment'
    }
  },
  {
    name: 'irreversible steps: a replica leads during its truncation',
    breaks: 'a leader epoch begins at the log end',
    file: 'packages/broker/src/replica/partition.ts',
    edits: [["this.log.status !== 'truncating' && this.#host.mayLead", 'this.#host.mayLead']],
    killedBy: {
      file: 'packages/broker/test/replica/partition.test.ts',
      title: 'a replica whose truncation waits for disk space leads'
    }
  }
]
