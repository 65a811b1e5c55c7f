import type { Mutant, MutantsBySimulation } from './mutant.ts'

export const storageMutants: MutantsBySimulation = {
  'packages/storage/test/recovery/crash.sim.ts': [
    {
      name: 'startup trusts the indexes of a segment that ends at the recovery point',
      breaks: 'O4',
      file: 'packages/storage/src/manager/log-loader.ts',
      edits: [['wasCleanlyShutDown || next < 1)', 'wasCleanlyShutDown || next < Infinity)']],
      killedBy: {
        file: 'packages/storage/test/damage/reads.test.ts',
        title: 'a crash right after a roll keeps the indexes of a segment that was synced before'
      }
    },
    {
      name: 'acknowledge appended records before they are written',
      breaks: 'D1',
      file: 'packages/storage/src/log/partition-log.ts',
      edits: [
        [
          '    this.writer.enqueue(segment, position, bytes, state.logEndOffset, isLent ? loan : undefined)\n',
          '    this.writer.enqueue(segment, position, bytes, state.logEndOffset, isLent ? loan : undefined)\n    if (!this.acksAfterSync) this.#announce(this.logEndOffset)\n'
        ]
      ],
      killedBy: {
        file: 'packages/storage/test/recovery/crash.sim.ts',
        title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
      }
    },
    {
      name: 'recovery checks no CRC',
      breaks: 'L1',
      file: 'packages/storage/src/segment/segment-recovery.ts',
      edits: [['checkCrc: true }', 'checkCrc: false }']],
      killedBy: { file: 'packages/broker/test/replica/following.test.ts', title: 'a torn log fetches nothing' }
    },
    {
      name: 'segments after a damaged one stay',
      breaks: 'O2',
      file: 'packages/storage/src/segment/segment-recovery.ts',
      edits: [['  await dropSegments(home, index + 1, isKept)\n', '']],
      killedBy: {
        file: 'packages/storage/test/recovery/crash.sim.ts',
        title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
      }
    },
    {
      name: 'recovery begins one segment late',
      breaks: 'L1',
      file: 'packages/storage/src/manager/log-loader.ts',
      edits: [
        [
          'Math.max(this.#segmentIndexFor(options.recoveryPoint), 0)',
          'Math.min(this.#segmentIndexFor(options.recoveryPoint) + 1, segments.length - 1)'
        ]
      ],
      killedBy: {
        file: 'packages/storage/test/recovery/crash.sim.ts',
        title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
      }
    },
    {
      name: 'the recovery point passes unsynced records',
      breaks: 'D2',
      file: 'packages/storage/src/log/log-flush.ts',
      edits: [['  await synced(log, segment.file.sync())\n', '']],
      killedBy: {
        file: 'packages/storage/test/recovery/crash.sim.ts',
        title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
      }
    },
    {
      name: 'names of new segments are not synced',
      breaks: 'D2',
      file: 'packages/storage/src/log/log-flush.ts',
      edits: [['if (isFolderNew || segments.some((segment) => !segment.isNameSynced)) {', 'if (isFolderNew) {']],
      killedBy: {
        file: 'packages/storage/test/recovery/power-loss.sim.ts',
        title: 'records flushed to a new segment survive a power loss'
      }
    }
  ]
}

export const syncMutants: readonly Mutant[] = [
  {
    name: 'an unsynced time index counts as durable',
    breaks: 'D2',
    file: 'packages/storage/src/segment/segment.ts',
    edits: [[' || times.synced < times.count', '']],
    killedBy: {
      file: 'packages/storage/test/segment/segment.test.ts',
      title: 'counts as durable only after its own sync'
    }
  },
  {
    name: 'a move swaps in a copy with unsynced records',
    breaks: 'D2',
    file: 'packages/storage/src/manager/log-move.ts',
    edits: [['(future.logEndOffset)\n    await future.flush()', '(future.logEndOffset)']],
    killedBy: {
      file: 'packages/storage/test/recovery/power-loss.sim.ts',
      title: 'records that were synced just before the swap of a move'
    }
  },
  {
    name: 'a compacted log writes its next segment before the previous one is synced',
    breaks: 'O2',
    file: 'packages/storage/src/log/partition-log.ts',
    edits: [['return syncSegment(this, previous)', 'return undefined']],
    killedBy: {
      file: 'packages/storage/test/recovery/power-loss.sim.ts',
      title: 'a compacted log loses only its end in a power loss'
    }
  },
  {
    name: 'retention deletes a segment of a tiered topic before it checkpoints the start offset',
    breaks: 'S1',
    file: 'packages/storage/src/log/retention.ts',
    edits: [['isMovingStart && log.config.isRemoteStorageEnabled', 'false']],
    killedBy: {
      file: 'packages/storage/test/recovery/power-loss.sim.ts',
      title: 'retention checkpoints the start offset before it deletes a segment'
    }
  }
]
