// Mutants of packages/node/broker/src/remote.
import type { Mutant } from '../mutant.ts'

export const brokerRemoteMutants: readonly Mutant[] = [
  {
    name: 'tiered: a deletion that failed counts as finished',
    breaks: 'S4',
    file: 'packages/node/broker/src/remote/copy/delete-segments.ts',
    edits: [["outcomes[index].status === 'fulfilled' && ", '']],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/delete-segments.test.ts',
      title: 'a segment whose objects were not deleted stays listed, and the others go'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: expiry ignores the age of a segment',
    breaks: 'S1',
    file: 'packages/node/broker/src/remote/copy/expiry.ts',
    edits: [['now - maxTimestampMs > config.retentionMs', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/expiry.test.ts',
      title: 'the total retention counts each record once, and stops at records that must stay'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: the segment that holds the start offset is deleted',
    breaks: 'S1',
    file: 'packages/node/broker/src/remote/copy/expiry.ts',
    edits: [['segment.endOffset < log.logStartOffset', 'segment.startOffset < log.logStartOffset']],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/expiry.test.ts',
      title: 'a remote segment is kept until the log start offset passes its last record'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: an interrupted deletion is never completed',
    breaks: 'S4',
    file: 'packages/node/broker/src/remote/copy/expiry.ts',
    edits: [["'DELETE_SEGMENT_STARTED') return true", "'DELETE_SEGMENT_STARTED') return false"]],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/expiry.test.ts',
      title: 'a copy is obsolete below the start, after another history has expired, or when it is given up'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: half-written copies of a crashed leader stay',
    breaks: 'S4',
    file: 'packages/node/broker/src/remote/copy/expiry.ts',
    edits: [['return isNeedless &&', 'return false &&']],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/expiry.test.ts',
      title: 'a copy is obsolete below the start, after another history has expired, or when it is given up'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'irreversible steps: a deposed leader deletes the segments of its successor',
    breaks: 'a leader deletes no segment of a later epoch',
    file: 'packages/node/broker/src/remote/copy/expiry.ts',
    edits: [['lastLeaderEpoch(segment) > leaderEpoch', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/expiry.test.ts',
      title: 'a copy is obsolete below the start'
    }
  },
  {
    name: 'pauses: remote segments expire after a month',
    breaks: 'S1',
    file: 'packages/node/broker/src/remote/copy/expiry.ts',
    edits: [
      [
        'now - maxTimestampMs > config.retentionMs',
        'now - maxTimestampMs > Math.min(config.retentionMs, 30 * 86_400_000)'
      ]
    ],
    killedBy: { file: 'test/tiered/tiered-pauses.sim.ts', title: 'tiered records outlast every kind of pause' }
  },
  {
    name: 'remote segments of a forgotten topic are deleted',
    breaks: 'S1',
    file: 'packages/node/broker/src/remote/copy/orphaned-segments.ts',
    edits: [['all.length > 0 && all.every', 'all.length < 0 && all.every']],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/orphaned-segments.test.ts',
      title: 'remote segments of an unknown topic are kept if they predate a quorum recovery'
    },
    simulation: 'test/quorum/lost-quorum.sim.ts'
  },
  {
    name: 'tiered: switching off leaves the remote segments',
    breaks: 'S4',
    file: 'packages/node/broker/src/remote/copy/orphaned-segments.ts',
    edits: [[' || !hasRemoteStorageEnabled(image, topic.name)', '']],
    killedBy: {
      file: 'test/tiered/tiered-incidents.sim.ts',
      title: 'tiered storage is switched off with its records, and on again'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: a copy claims to have no aborted transactions',
    breaks: 'R1',
    file: 'packages/node/broker/src/remote/copy/segment-copier.ts',
    edits: [['indexes.transaction.length === 0', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/remote/read/remote-reader.test.ts',
      title: 'every read names the aborted transactions that overlap it'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: the custom metadata of a copy is dropped',
    breaks: 'X2',
    file: 'packages/node/broker/src/remote/copy/segment-copier.ts',
    edits: [['segment = { ...segment, customMetadata }', '']],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/segment-copies.test.ts',
      title: 'local segments go as far as they are wanted, copied and replayed'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'irreversible steps: a segment is uploaded before it is synced',
    breaks: 'uploaded offsets are never reused',
    file: 'packages/node/broker/src/remote/copy/segment-copier.ts',
    edits: [['await this.#log.flush()', 'void 0']],
    killedBy: {
      file: 'packages/node/broker/test/remote/copy/segment-copies.test.ts',
      title: 'a segment is not copied before it is synced'
    }
  },
  {
    name: 'tiered after compaction: a short replica replaces a lost copy',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/copy/segment-offload.ts',
    edits: [
      [
        'if (local.baseOffset >= compactedOffset) return',
        'if (local.baseOffset >= compactedOffset || state.logEndOffset < storedOffset) return'
      ]
    ],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'a replica that ends before the tombstones'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered after compaction: a local log begins among its removed tombstones',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/copy/segment-offload.ts',
    edits: [['? state.removals.endOffset : 0', '? 0 : 0']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'are deleted together with its own'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered after compaction: a lost copy is replaced without the later tombstones',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/copy/segment-offload.ts',
    edits: [['    await this.#completeCompacted(local)\n', '']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'a replica that replaces a lost copy uploads its tombstones too'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered after compaction: readers use an unfinished second upload',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/metadata/compacted-range.ts',
    edits: [['rank(b) - rank(a) || ', '']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'readers ignore a second upload'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered after compaction: a superseded copy stands in for a lost one',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/metadata/compacted-range.ts',
    edits: [['all.length < 2 ||', 'true ||']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'an older copy does not stand in'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered after compaction: an unclean leader trusts gaps whose successors it lacks',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/metadata/compacted-range.ts',
    edits: [['> compaction.leaderEpoch ?', '> Infinity ?']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'an unclean leader keeps a value whose successor it lacks'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered after compaction: a leader continues copies whose tombstones it has removed',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/metadata/compacted-range.ts',
    edits: [['if (offset < state.removals.endOffset) return false', '']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'does not continue the copies of another'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered after compaction: a leader continues copies within a transaction that it has removed',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/metadata/compacted-range.ts',
    edits: [['first < 0 || first >= compactedOffset', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'does not continue the copies of another'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'irreversible steps: a broker acts on unsynced remote metadata',
    breaks: 'the record of an upload outlasts the local segment',
    file: 'packages/node/broker/src/remote/metadata/metadata-topic.ts',
    edits: [['log.state.syncedOffset < log.logEndOffset', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/metadata.test.ts',
      title: 'records are returned after the sync of the own replica'
    }
  },
  {
    name: 'tiered: a new leader forgets which copies have expired',
    breaks: 'S1',
    file: 'packages/node/broker/src/remote/metadata/remote-segments.ts',
    edits: [['this.deletedEndOffset, before.endOffset + 1', 'this.deletedEndOffset, 0']],
    killedBy: {
      file: 'packages/node/broker/test/remote/tiered-partition.sim.ts',
      title: 'a new leader skips the expired copies'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: remote batches are served without their CRC',
    breaks: 'S3',
    file: 'packages/node/broker/src/remote/read/chunk-layout.ts',
    edits: [['batch?.isValid() ? batch : undefined', 'batch']],
    killedBy: {
      file: 'packages/node/broker/test/remote/read/remote-reader.test.ts',
      title: 'a repair gets the intact batches of a damaged copy, and an error from a store that is away'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered after compaction: a reader fills the gaps of compaction from another copy',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/read/remote-reader.ts',
    edits: [['Math.max(span.startOffset, trustedGapsEnd(span.segment, this.#log.state))', 'span.startOffset']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'readers ignore a second upload'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered after compaction: only the local log gives the outcome of a remote record',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/read/remote-reader.ts',
    edits: [['mayLackSome ? await', 'false ? await']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'the store gives the outcome of a remote record'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'tiered: markers in later segments are not looked for',
    breaks: 'R1',
    file: 'packages/node/broker/src/remote/read/remote-reader.ts',
    edits: [['(await this.#watch(span, this.#chunks.firstOpenOffset(segment))) >= to', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/remote/read/remote-reader.test.ts',
      title: 'every read names the aborted transactions that overlap it'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: markers in the local log are not looked for',
    breaks: 'R1',
    file: 'packages/node/broker/src/remote/read/remote-reader.ts',
    edits: [['return [...found, ...mergeByMarker([...local, ...stored])]', 'return found']],
    killedBy: {
      file: 'packages/node/broker/test/remote/read/remote-reader.test.ts',
      title: 'every read names the aborted transactions that overlap it'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: an empty log leads at once, and reuses the offsets of remote segments',
    breaks: 'S1',
    file: 'packages/node/broker/src/remote/remote-log-manager.ts',
    edits: [['log.config.tier === undefined || log.logStartOffset < log.logEndOffset', 'true']],
    killedBy: {
      file: 'packages/node/broker/test/remote/remote-log-manager.sim.ts',
      title: 'an empty replica waits for the search of its copies in each leader epoch but the first'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: a missing copy counts as expired',
    breaks: 'S1',
    file: 'packages/node/broker/src/remote/tiered-partition.ts',
    edits: [['Infinity, segments.deletedEndOffset,', 'Infinity,']],
    killedBy: {
      file: 'packages/node/broker/test/remote/tiered-partition.sim.ts',
      title: 'a new leader skips the expired copies'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered: copies before lost epochs and metadata count as expired',
    breaks: 'S1',
    file: 'packages/node/broker/src/remote/tiered-partition.ts',
    edits: [['Math.max(log.logStartOffset, segments.deletedEndOffset)', 'offset']],
    killedBy: {
      file: 'packages/node/broker/test/remote/tiered-partition.sim.ts',
      title: 'earlier copies stay when the leader epochs'
    },
    simulation: 'test/tiered/tiered.sim.ts'
  },
  {
    name: 'tiered after compaction: a replica uploads what another has compacted away',
    breaks: 'O4',
    file: 'packages/node/broker/src/remote/verify/copy-checks.ts',
    edits: [['if (rest.startOffset < compactedEnd)', 'if (false)']],
    killedBy: {
      file: 'packages/node/broker/test/remote/metadata/compacted-range.test.ts',
      title: 'a replica does not upload records that the uploader has compacted away'
    },
    simulation: 'test/tiered/tiered-compacted.sim.ts'
  },
  {
    name: 'irreversible steps: a broker deletes alongside a clone',
    breaks: 'a clone deletes no remote segment',
    file: 'packages/node/broker/src/remote/verify/store-check.ts',
    edits: [['!(await this.#renew()) || !this.#arePeersOriginal', '!(await this.#renew())']],
    killedBy: {
      file: 'packages/node/broker/test/remote/verify/store-ownership.sim.ts',
      title: 'deletes nothing alongside a clone'
    }
  },
  {
    name: 'irreversible steps: a clone deletes remote segments',
    breaks: 'a clone deletes no remote segment',
    file: 'packages/node/broker/src/remote/verify/store-mark.ts',
    edits: [['own.length > 0 && !own.includes(found)', 'false']],
    killedBy: {
      file: 'packages/node/broker/test/remote/verify/store-ownership.sim.ts',
      title: 'a clone copies, deletes nothing'
    }
  },
  {
    name: 'irreversible steps: a copy of a stopped broker takes the store',
    breaks: 'a clone deletes no remote segment',
    file: 'packages/node/broker/src/remote/verify/store-mark.ts',
    edits: [['(isForeign || hasMoved)', 'isForeign']],
    killedBy: {
      file: 'packages/node/broker/test/remote/verify/store-ownership.sim.ts',
      title: 'leaves the mark alone until the move is confirmed'
    }
  }
]
