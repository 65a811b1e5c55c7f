import type { MutantsBySimulation } from './mutant.ts'

export const storageMutants: MutantsBySimulation = {
  'packages/storage/test/recovery/crash.sim.ts': [
    {
      name: 'acknowledge appended records before they are written',
      breaks: 'D1',
      file: 'packages/storage/src/log/partition-log.ts',
      edits: [
        [
          '    this.writer.enqueue(segment, position, bytes, state.logEndOffset, isLent ? loan : undefined)\n',
          '    this.writer.enqueue(segment, position, bytes, state.logEndOffset, isLent ? loan : undefined)\n    if (!this.acksAfterSync) this.#announce(this.logEndOffset)\n'
        ]
      ]
    },
    {
      name: 'recovery checks no CRC',
      breaks: 'L1',
      file: 'packages/storage/src/segment/segment-recovery.ts',
      edits: [['checkCrc: true }', 'checkCrc: false }']]
    },
    {
      name: 'segments after a damaged one stay',
      breaks: 'O2',
      file: 'packages/storage/src/segment/segment-recovery.ts',
      edits: [['  await dropSegments(home, index + 1, isKept)\n', '']]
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
      ]
    },
    {
      name: 'the recovery point passes unsynced records',
      breaks: 'D2',
      file: 'packages/storage/src/log/log-flush.ts',
      edits: [['  await synced(log, segment.file.sync())\n', '']]
    },
    {
      name: 'names of new segments are not synced',
      breaks: 'D2',
      file: 'packages/storage/src/log/log-flush.ts',
      edits: [['if (isFolderNew || segments.some((segment) => !segment.isNameSynced)) {', 'if (isFolderNew) {']]
    }
  ],
  'packages/storage/test/recovery/every-crash.sim.ts': [
    {
      name: 'a log whose records have all expired loses its offset',
      breaks: 'O1',
      file: 'packages/storage/src/log/retention.ts',
      edits: [['    await keepEnd(log, state.segments[count])\n', '']]
    },
    {
      name: 'a move is done before the copy is written',
      breaks: 'D1',
      file: 'packages/storage/src/manager/log-move.ts',
      edits: [
        ['    await future.writer.whenWritten(future.logEndOffset)\n    await future.flush()\n', ''],
        ['future.state.writtenOffset < log.state.writtenOffset || ', '']
      ]
    },
    {
      name: 'a move is done before the copy is on disk',
      breaks: 'D1',
      file: 'packages/storage/src/manager/log-move.ts',
      edits: [
        ['    await future.flush()\n    if (!this', '    if (!this'],
        ['    await future.flush()\n    await future.whenIdle()', '    await future.whenIdle()']
      ]
    }
  ]
}
