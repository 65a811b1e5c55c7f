// Bugs in the rules that decide what a log accepts, serves and deletes, and which replica may lead.
import type { Mutant } from './mutant.ts'

export const logRuleMutants: readonly Mutant[] = [
  {
    name: 'log: a deletion relies on a copy that was seen long ago',
    breaks: 'D4',
    file: 'packages/base/src/deletion-rule.ts',
    edits: [['nowMs - seenMs <= EVIDENCE_AGE_MS_MAX', 'true']],
    killedBy: {
      file: 'packages/base/test/deletion-rule.test.ts',
      title: 'a deletion ends at the first offset that is wanted and in no freshly seen copy'
    }
  },
  {
    name: 'log: a deletion passes a gap between its copies',
    breaks: 'D4',
    file: 'packages/base/src/deletion-rule.ts',
    edits: [['if (startOffset <= offset) ', '']],
    killedBy: {
      file: 'packages/base/test/deletion-rule.test.ts',
      title: 'a deletion ends at the first offset that is wanted and in no freshly seen copy'
    }
  },
  {
    name: 'log: retention deletes records above the high watermark',
    breaks: 'H1',
    file: 'packages/storage/src/log/retention.ts',
    edits: [['state.highWatermark >= state.segmentEnd(index) && ', '']],
    killedBy: {
      file: 'packages/storage/test/log/retention.test.ts',
      title: 'when every record is too old the active segment is deleted too, and the next offset stays'
    }
  },
  {
    name: 'log: odradek.durability=sync does not wait for the disk',
    breaks: 'D2',
    file: 'packages/storage/src/log/partition-log.ts',
    edits: [["this.config.durability === 'sync' || ", '']],
    killedBy: {
      file: 'packages/storage/test/recovery/crash.sim.ts',
      title: 'after any crash a log opens with a valid prefix that has every acknowledged record'
    }
  },
  {
    name: 'log: the topic id of an empty log counts as synced',
    breaks: 'D2',
    file: 'packages/storage/src/manager/log-loader.ts',
    edits: [[' && this.segments.some(({ size }) => size > 0)', '']],
    killedBy: {
      file: 'packages/storage/test/recovery/topic-id.sim.ts',
      title: 'synced records keep their topic id in a power loss, even if the log was empty at a clean stop'
    }
  },
  {
    name: 'log: the cleaner removes a tombstone before its time',
    breaks: 'O3',
    file: 'packages/storage/src/cleaner/batch-filter.ts',
    edits: [['context.now + context.deleteRetentionMs', 'context.now']],
    killedBy: {
      file: 'packages/storage/test/cleaner/cleaner.test.ts',
      title: 'a tombstone stays for delete.retention.ms after the pass that first saw it'
    }
  },
  {
    name: 'log: the cleaner passes an open transaction',
    breaks: 'O3',
    file: 'packages/storage/src/cleaner/cleanable.ts',
    edits: [['Math.min(state.lastStableOffset, ', 'Math.min(state.highWatermark, ']],
    killedBy: {
      file: 'packages/storage/test/cleaner/cleaner.test.ts',
      title: 'records of aborted transactions are removed, their markers after the delete horizon'
    }
  },
  {
    name: 'log: the cleaner removes values whose successors are damaged',
    breaks: 'O3',
    file: 'packages/storage/src/cleaner/clean-log.ts',
    edits: [['damage.segments[0]?.baseOffset ?? Infinity) }]', 'Infinity) }]']],
    killedBy: { file: 'packages/storage/test/cleaner/cleaner-failures.test.ts', title: 'ends a pass after' }
  },
  {
    name: 'log: the cleaner removes the marker of remaining records',
    breaks: 'O4',
    file: 'packages/storage/src/cleaner/batch-filter.ts',
    edits: [['transactions.passMarker(batch) :', 'transactions.passMarker(batch) || true :']],
    killedBy: {
      file: 'packages/storage/test/cleaner/cleaner.test.ts',
      title: 'records of aborted transactions are removed, their markers after the delete horizon'
    }
  },
  {
    name: 'log: a fenced producer writes',
    breaks: 'T2',
    file: 'packages/storage/src/producers/producer-state.ts',
    edits: [['if (producerEpoch < currentEpoch)', 'if (false)']],
    killedBy: {
      file: 'packages/storage/test/producers/producer-state.test.ts',
      title: 'a new epoch begins with sequence 0 and fences the old one'
    }
  },
  {
    name: "log: a gap in a producer's sequence is accepted",
    breaks: 'P1',
    file: 'packages/storage/src/producers/producer-state.ts',
    edits: [['baseSequence === last + 1', 'baseSequence >= last + 1']],
    killedBy: {
      file: 'packages/storage/test/producers/producer-state.test.ts',
      title: 'sequences must be consecutive, and the first may be any'
    }
  },
  {
    name: 'log: a request with an old leader epoch is served',
    breaks: 'L5',
    file: 'packages/broker/src/replica/partition.ts',
    edits: [['currentLeaderEpoch === this.#state.leaderEpoch)', 'currentLeaderEpoch <= this.#state.leaderEpoch)']],
    killedBy: {
      file: 'packages/broker/test/replica/partition.test.ts',
      title: 'a leader that becomes a follower keeps its log, ends the waits for all replicas, and redirects'
    }
  },
  {
    name: 'log: a replica with a stale broker epoch joins the ISR',
    breaks: 'L6',
    file: 'packages/metadata/src/controller/isr.ts',
    edits: [['broker.epoch === brokerEpoch)', 'true)']],
    killedBy: {
      file: 'packages/metadata/test/controller/replication.test.ts',
      title: 'late, early, foreign and invalid ISR changes are refused'
    }
  },
  {
    name: 'log: a recovery elects the shortest log',
    breaks: 'L7',
    file: 'packages/metadata/src/controller/unclean-recovery.ts',
    edits: [['isMoreComplete(log, best) ? log : best', 'isMoreComplete(log, best) ? best : log']],
    killedBy: { file: 'packages/metadata/test/controller/unclean-recovery.test.ts', title: 'the longest log leads' }
  },
  {
    name: 'log: a recovery does not wait for an eligible replica',
    breaks: 'L7',
    file: 'packages/metadata/src/controller/unclean-recovery.ts',
    edits: [['if (required.length > 0)', 'if (false)']],
    killedBy: {
      file: 'packages/metadata/test/controller/unclean-recovery.test.ts',
      title: 'only the wait for a replica that was out of sync ends with the timeout'
    }
  },
  {
    name: 'log: a quorum of one or two fences an unreachable leader early',
    breaks: 'a replaced leader stops acknowledging writes',
    file: 'packages/metadata/src/controller/failover/unreachable-hosts.ts',
    edits: [[' || facts.voterCount < 3', '']],
    killedBy: {
      file: 'packages/metadata/test/controller/unreachable-hosts.test.ts',
      title: 'the quorum has two voters'
    }
  },
  {
    name: 'log: a read skips damaged records',
    breaks: 'D4',
    file: 'packages/storage/src/log/log-reader.ts',
    edits: [
      [
        'damaged.startOffset <= offset) return emptyRead(offset, ErrorCode.CORRUPT_MESSAGE)',
        'damaged.startOffset <= offset) continue'
      ]
    ],
    killedBy: { file: 'packages/storage/test/damage/reads.test.ts', title: 'reads and searches stop at damage' }
  },
  {
    name: 'log: a late marker ends the next transaction',
    breaks: 'T3',
    file: 'packages/storage/src/producers/producer-state.ts',
    edits: [['producerEpoch <= current :', 'producerEpoch < current :']],
    killedBy: {
      file: 'packages/storage/test/log/append.test.ts',
      title: 'fenced by producer epoch and coordinator epoch, and with transaction version 2 must bump the epoch'
    }
  },
  {
    name: 'log: a former coordinator writes a marker',
    breaks: 'T1',
    file: 'packages/storage/src/producers/producer-state.ts',
    edits: [['if (entry.coordinatorEpoch > coordinatorEpoch)', 'if (false)']],
    killedBy: {
      file: 'packages/storage/test/log/append.test.ts',
      title: 'fenced by producer epoch and coordinator epoch, and with transaction version 2 must bump the epoch'
    }
  },
  {
    name: 'log: read_committed reads an open transaction',
    breaks: 'R1',
    file: 'packages/broker/src/replica/partition.ts',
    edits: [['? this.log.lastStableOffset : this.log.ackOffset', '? this.log.highWatermark : this.log.ackOffset']],
    killedBy: {
      file: 'packages/broker/test/transactions/transactions.test.ts',
      title: 'is readable once it is committed, and skipped when it is aborted'
    }
  },
  {
    name: 'log: a retried batch is stored twice',
    breaks: 'P1',
    file: 'packages/storage/src/producers/producer-state.ts',
    edits: [
      [
        'findDuplicate(batch: RecordBatch): BatchMetadata | undefined {',
        'findDuplicate(batch: RecordBatch): BatchMetadata | undefined { if (batch) return undefined;'
      ]
    ],
    killedBy: {
      file: 'packages/storage/test/log/append.test.ts',
      title: 'a repeated batch is answered with its first offsets and not written again'
    }
  },
  {
    name: 'log: a log of an unknown topic is deleted',
    breaks: 'only a recorded deletion removes a log',
    file: 'packages/broker/src/lifecycle/partition-logs.ts',
    edits: [['topicId === undefined || !(await this.#readDeletedTopics()).has(topicId)', 'false']],
    killedBy: {
      file: 'packages/broker/test/lifecycle/lifecycle.test.ts',
      title: 'marks the log of a topic that the cluster does not know as stray'
    }
  },
  {
    name: 'log: a restart forgets a producer with old timestamps',
    breaks: 'P1',
    file: 'packages/storage/src/producers/producer-state.ts',
    edits: [['segment?.lastModifiedMs ?? -1', '-1']],
    killedBy: {
      file: 'packages/storage/test/producers/expiration.sim.ts',
      title: 'old and missing timestamps do not change when a producer expires'
    }
  },
  {
    name: 'log: a compacted log accepts any gap in a sequence',
    breaks: 'P1',
    file: 'packages/storage/src/producers/producer-state.ts',
    edits: [['return skipped < Math.min(', 'return true || skipped < Math.min(']],
    killedBy: {
      file: 'packages/storage/test/producers/expiration.sim.ts',
      title: 'a copy of a compacted log accepts a sequence that follows removed batches'
    }
  },
  {
    name: 'log: a quiet partition keeps an erased value',
    breaks: 'O5',
    file: 'packages/storage/src/cleaner/cleaner.ts',
    edits: [['await closeOverdueSegment(log, now)', '']],
    killedBy: {
      file: 'packages/storage/test/cleaner/deadlines.sim.ts',
      title: 'an erased value and then its key leave the files in time'
    }
  }
]
