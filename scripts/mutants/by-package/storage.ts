// Mutants of packages/node/storage, except the folders that have their own file.
import type { Mutant } from '../mutant.ts'

export const storageMutants: readonly Mutant[] = [
  {
    name: 'log: the cleaner removes a tombstone before its time',
    breaks: 'O3',
    file: 'packages/node/storage/src/cleaner/batch-filter.ts',
    edits: [['context.now + context.deleteRetentionMs', 'context.now']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/cleaner.test.ts',
      title: 'a tombstone stays for delete.retention.ms after the pass that first saw it'
    }
  },
  {
    name: 'log: the cleaner removes the marker of remaining records',
    breaks: 'O4',
    file: 'packages/node/storage/src/cleaner/batch-filter.ts',
    edits: [['transactions.passMarker(batch) :', 'transactions.passMarker(batch) || true :']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/cleaner.test.ts',
      title: 'records of aborted transactions are removed, their markers after the delete horizon'
    }
  },
  {
    name: 'the cleaner does not record a removed tombstone',
    breaks: 'O4',
    file: 'packages/node/storage/src/cleaner/batch-filter.ts',
    edits: [["context.onRemoval?.(offset + 1, 'tombstone')", '']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'only a removed tombstone changes the record'
    }
  },
  {
    name: 'the cleaner records a removed tombstone as a marker',
    breaks: 'O4',
    file: 'packages/node/storage/src/cleaner/batch-filter.ts',
    edits: [["offset + 1, 'tombstone'", "offset + 1, 'marker'"]],
    killedBy: {
      file: 'test/streams/table-repair/rules.sim.ts',
      title: 'a tombstone that was removed during a stop'
    }
  },
  {
    name: 'the cleaner does not record a removed marker',
    breaks: 'O4',
    file: 'packages/node/storage/src/cleaner/batch-filter.ts',
    edits: [["context.onRemoval?.(batch.nextOffset, 'marker')", 'void 0']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/removals.test.ts',
      title: 'a marker that is removed late changes the id'
    }
  },
  {
    name: 'log: the cleaner removes values whose successors are damaged',
    breaks: 'O3',
    file: 'packages/node/storage/src/cleaner/clean-log.ts',
    edits: [['damage.segments[0]?.baseOffset ?? Infinity) }]', 'Infinity) }]']],
    killedBy: { file: 'packages/node/storage/test/cleaner/cleaner-failures.test.ts', title: 'ends a pass after' }
  },
  {
    name: 'the cleaner does not record its successors',
    breaks: 'O4',
    file: 'packages/node/storage/src/cleaner/clean-log.ts',
    edits: [['Math.min(endOffset, highWatermark), epochs', '0, epochs']],
    killedBy: { file: 'packages/node/storage/test/cleaner/removals.test.ts', title: 'a pass records the successors' }
  },
  {
    name: 'log: the cleaner passes an open transaction',
    breaks: 'O3',
    file: 'packages/node/storage/src/cleaner/cleanable.ts',
    edits: [['Math.min(state.lastStableOffset, ', 'Math.min(state.highWatermark, ']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/cleaner.test.ts',
      title: 'records of aborted transactions are removed, their markers after the delete horizon'
    }
  },
  {
    name: 'log: a quiet partition keeps an erased value',
    breaks: 'O5',
    file: 'packages/node/storage/src/cleaner/cleaner.ts',
    edits: [['await closeOverdueSegment(log, now)', '']],
    killedBy: {
      file: 'packages/node/storage/test/cleaner/deadlines.sim.ts',
      title: 'an erased value and then its key leave the files in time'
    }
  },
  {
    name: 'upstream: a cleaned segment outgrows its index',
    breaks: 'every record of a segment can be found through its index',
    file: 'packages/node/storage/src/cleaner/segment-output.ts',
    edits: [['segment.size + bytes.length > SEGMENT_BYTES_MAX', 'false']],
    killedBy: { file: 'packages/node/storage/test/cleaner/cleaner.test.ts', title: 'a cleaned segment cannot outgrow' }
  },
  {
    name: 'producers expire by the timestamps of their records',
    breaks: 'P1',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [['now - entry.writtenMs >= idleMs', 'now - entry.lastTimestamp >= idleMs']],
    killedBy: { file: 'test/cluster/replication.sim.ts', title: 'three replicas lose nothing through any faults' },
    simulation: 'test/cluster/replication.sim.ts'
  },
  {
    name: 'log: a fenced producer writes',
    breaks: 'T2',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [['if (producerEpoch < currentEpoch)', 'if (false)']],
    killedBy: {
      file: 'packages/node/storage/test/producers/producer-state.test.ts',
      title: 'a new epoch begins with sequence 0 and fences the old one'
    }
  },
  {
    name: "log: a gap in a producer's sequence is accepted",
    breaks: 'P1',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [['baseSequence === last + 1', 'baseSequence >= last + 1']],
    killedBy: {
      file: 'packages/node/storage/test/producers/producer-state.test.ts',
      title: 'sequences must be consecutive, and the first may be any'
    }
  },
  {
    name: 'log: a late marker ends the next transaction',
    breaks: 'T3',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [['producerEpoch <= current :', 'producerEpoch < current :']],
    killedBy: {
      file: 'packages/node/storage/test/log/append.test.ts',
      title: 'fenced by producer epoch and coordinator epoch, and with transaction version 2 must bump the epoch'
    }
  },
  {
    name: 'log: a former coordinator writes a marker',
    breaks: 'T1',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [['if (entry.coordinatorEpoch > coordinatorEpoch)', 'if (false)']],
    killedBy: {
      file: 'packages/node/storage/test/log/append.test.ts',
      title: 'fenced by producer epoch and coordinator epoch, and with transaction version 2 must bump the epoch'
    }
  },
  {
    name: 'log: a retried batch is stored twice',
    breaks: 'P1',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [
      [
        'findDuplicate(batch: RecordBatch): BatchMetadata | undefined {',
        'findDuplicate(batch: RecordBatch): BatchMetadata | undefined { if (batch) return undefined;'
      ]
    ],
    killedBy: {
      file: 'packages/node/storage/test/log/append.test.ts',
      title: 'a repeated batch is answered with its first offsets and not written again'
    }
  },
  {
    name: 'log: a restart forgets a producer with old timestamps',
    breaks: 'P1',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [['segment?.lastModifiedMs ?? -1', '-1']],
    killedBy: {
      file: 'packages/node/storage/test/producers/expiration.sim.ts',
      title: 'old and missing timestamps do not change when a producer expires'
    }
  },
  {
    name: 'log: a compacted log accepts any gap in a sequence',
    breaks: 'P1',
    file: 'packages/node/storage/src/producers/producer-state.ts',
    edits: [['return skipped < Math.min(', 'return true || skipped < Math.min(']],
    killedBy: {
      file: 'packages/node/storage/test/producers/expiration.sim.ts',
      title: 'a copy of a compacted log accepts a sequence that follows removed batches'
    }
  },
  {
    name: 'recovery checks no CRC',
    breaks: 'L1',
    file: 'packages/node/storage/src/segment/segment-recovery.ts',
    edits: [['checkCrc: true }', 'checkCrc: false }']],
    killedBy: { file: 'packages/node/broker/test/replica/following.test.ts', title: 'a torn log fetches nothing' },
    simulation: 'packages/node/storage/test/recovery/crash.sim.ts'
  },
  {
    name: 'segments after a damaged one stay',
    breaks: 'O2',
    file: 'packages/node/storage/src/segment/segment-recovery.ts',
    edits: [['  await dropSegments(home, index + 1, isKept)\n', '']],
    killedBy: {
      file: 'packages/node/storage/test/recovery/crash.sim.ts',
      title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
    },
    simulation: 'packages/node/storage/test/recovery/crash.sim.ts'
  },
  {
    name: 'irreversible steps: a truncation by recovery is not synced',
    breaks: 'removed records stay removed after a power loss',
    file: 'packages/node/storage/src/segment/segment-recovery.ts',
    edits: [['offsets.\n    await segment.file.sync()', 'offsets.']],
    killedBy: { file: 'packages/node/storage/test/recovery/power-loss.sim.ts', title: 'recovery truncates on the disk' }
  },
  {
    name: 'irreversible steps: recovery overlooks the missing end of a segment',
    breaks: 'a recovered log has no hole',
    file: 'packages/node/storage/src/segment/segment-recovery.ts',
    edits: [['!home.mayHaveGaps && isShort(segment, endOffset, next)', 'false']],
    killedBy: {
      file: 'packages/node/storage/test/segment/damaged-segment.test.ts',
      title: 'recovery ends a log at a segment whose batches never'
    }
  },
  {
    name: 'an unsynced time index counts as durable',
    breaks: 'D2',
    file: 'packages/node/storage/src/segment/segment.ts',
    edits: [[' || times.synced < times.count', '']],
    killedBy: {
      file: 'packages/node/storage/test/segment/segment.test.ts',
      title: 'counts as durable only after its own sync'
    }
  }
]
