import type { MutantsBySimulation } from './mutant.ts'

export const tieredMutants: MutantsBySimulation = {
  'test/cluster/tiered/tiered-compacted.sim.ts': [
    {
      name: 'tiered after compaction: readers use an unfinished second upload',
      breaks: 'O4',
      file: 'packages/broker/src/remote/metadata/compacted-range.ts',
      edits: [['rank(b) - rank(a) || ', '']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'readers ignore a second upload'
      }
    },
    {
      name: 'tiered after compaction: a superseded copy stands in for a lost one',
      breaks: 'O4',
      file: 'packages/broker/src/remote/metadata/compacted-range.ts',
      edits: [['all.length < 2 ||', 'true ||']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'an older copy does not stand in'
      }
    },
    {
      name: 'tiered after compaction: a short replica replaces a lost copy',
      breaks: 'O4',
      file: 'packages/broker/src/remote/copy/segment-offload.ts',
      edits: [
        [
          'if (local.baseOffset >= compactedOffset) return',
          'if (local.baseOffset >= compactedOffset || state.logEndOffset < storedOffset) return'
        ]
      ],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'a replica that ends before the tombstones'
      }
    },
    {
      name: 'tiered after compaction: a new replica skips compacted segments',
      breaks: 'O4',
      file: 'packages/broker/src/handlers/02-list-offsets.ts',
      edits: [['request.replicaId >= 0 &&', 'false &&']],
      killedBy: {
        file: 'test/cluster/tiered/tiered-compacted.sim.ts',
        title: 'a new replica does not begin among'
      }
    },
    {
      name: 'tiered after compaction: a replica uploads what another has compacted away',
      breaks: 'O4',
      file: 'packages/broker/src/remote/verify/copy-checks.ts',
      edits: [['if (rest.startOffset < compactedEnd)', 'if (false)']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'a replica does not upload records that the uploader has compacted away'
      }
    },
    {
      name: 'tiered after compaction: a follower keeps values whose tombstones it has missed',
      breaks: 'O4',
      file: 'packages/broker/src/replica/compaction-guard.ts',
      edits: [['    const hasRecord =', '    if (config.tier !== undefined) return APPEND\n    const hasRecord =']],
      killedBy: {
        file: 'test/cluster/tiered/tiered-compacted.sim.ts',
        title: 'a follower that must be copied again starts from the store'
      }
    },
    {
      name: 'tiered after compaction: an unclean leader trusts gaps whose successors it lacks',
      breaks: 'O4',
      file: 'packages/broker/src/remote/metadata/compacted-range.ts',
      edits: [['> compaction.leaderEpoch ?', '> Infinity ?']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'an unclean leader keeps a value whose successor it lacks'
      }
    },
    {
      name: 'tiered after compaction: a leader continues copies whose tombstones it has removed',
      breaks: 'O4',
      file: 'packages/broker/src/remote/metadata/compacted-range.ts',
      edits: [['if (offset < state.removals.endOffset) return false', '']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'does not continue the copies of another'
      }
    },
    {
      name: 'tiered after compaction: a leader continues copies within a transaction that it has removed',
      breaks: 'O4',
      file: 'packages/broker/src/remote/metadata/compacted-range.ts',
      edits: [['first < 0 || first >= compactedOffset', 'true']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'does not continue the copies of another'
      }
    },
    {
      name: 'tiered after compaction: a reader fills the gaps of compaction from another copy',
      breaks: 'O4',
      file: 'packages/broker/src/remote/read/remote-reader.ts',
      edits: [['Math.max(span.startOffset, trustedGapsEnd(span.segment, this.#log.state))', 'span.startOffset']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'readers ignore a second upload'
      }
    },
    {
      name: 'tiered after compaction: a local log begins among its removed tombstones',
      breaks: 'O4',
      file: 'packages/broker/src/remote/copy/segment-offload.ts',
      edits: [['? state.removals.endOffset : 0', '? 0 : 0']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'are deleted together with its own'
      }
    },
    {
      name: 'tiered after compaction: only the local log gives the outcome of a remote record',
      breaks: 'O4',
      file: 'packages/broker/src/remote/read/remote-reader.ts',
      edits: [['mayLackSome ? await', 'false ? await']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'the store gives the outcome of a remote record'
      }
    },
    {
      name: 'tiered after compaction: a lost copy is replaced without the later tombstones',
      breaks: 'O4',
      file: 'packages/broker/src/remote/copy/segment-offload.ts',
      edits: [['    await this.#completeCompacted(local)\n', '']],
      killedBy: {
        file: 'packages/broker/test/remote/metadata/compacted-range.test.ts',
        title: 'a replica that replaces a lost copy uploads its tombstones too'
      }
    }
  ],
  'test/cluster/tiered/tiered.sim.ts': [
    {
      name: 'tiered: an empty log leads at once, and reuses the offsets of remote segments',
      breaks: 'S1',
      file: 'packages/broker/src/remote/remote-log-manager.ts',
      edits: [['log.config.tier === undefined || log.logStartOffset < log.logEndOffset', 'true']],
      killedBy: {
        file: 'packages/broker/test/remote/remote-log-manager.sim.ts',
        title: 'an empty replica waits for the search of its copies in each leader epoch but the first'
      }
    },
    {
      name: 'tiered: local segments go before their copy is read back',
      breaks: 'S1',
      file: 'packages/storage/src/log/retention.ts',
      edits: [['withoutUnproven(log, dueCount(), evidence)', 'dueCount()']],
      killedBy: {
        file: 'packages/storage/test/log/tiered-log.sim.ts',
        title: 'a listed copy frees no segment without fresh evidence'
      }
    },
    {
      name: 'tiered: a missing copy counts as expired',
      breaks: 'S1',
      file: 'packages/broker/src/remote/tiered-partition.ts',
      edits: [['Infinity, segments.deletedEndOffset,', 'Infinity,']],
      killedBy: {
        file: 'packages/broker/test/remote/tiered-partition.sim.ts',
        title: 'a new leader skips the expired copies'
      }
    },
    {
      name: 'tiered: a new leader forgets which copies have expired',
      breaks: 'S1',
      file: 'packages/broker/src/remote/metadata/remote-segments.ts',
      edits: [['this.deletedEndOffset, before.endOffset + 1', 'this.deletedEndOffset, 0']],
      killedBy: {
        file: 'packages/broker/test/remote/tiered-partition.sim.ts',
        title: 'a new leader skips the expired copies'
      }
    },
    {
      name: 'tiered: copies before lost epochs and metadata count as expired',
      breaks: 'S1',
      file: 'packages/broker/src/remote/tiered-partition.ts',
      edits: [['Math.max(log.logStartOffset, segments.deletedEndOffset)', 'offset']],
      killedBy: {
        file: 'packages/broker/test/remote/tiered-partition.sim.ts',
        title: 'earlier copies stay when the leader epochs'
      }
    },
    {
      name: 'tiered: local retention moves the start offset',
      breaks: 'S1',
      file: 'packages/storage/src/log/retention.ts',
      edits: [['const isMovingStart = !keepsStart(log)', 'const isMovingStart = true']],
      killedBy: {
        file: 'packages/storage/test/log/tiered-log.sim.ts',
        title: 'the history of deleted local segments survives a power loss'
      }
    },
    {
      name: 'tiered: a restart moves the start offset to the local one',
      breaks: 'S1',
      file: 'packages/storage/src/manager/log-loader.ts',
      edits: [['options.config.tier === undefined', 'true']],
      killedBy: {
        file: 'packages/storage/test/log/tiered-log.sim.ts',
        title: 'the history of deleted local segments survives a power loss'
      }
    },
    {
      name: 'tiered: a new replica forgets the leader epochs',
      breaks: 'S2',
      file: 'packages/storage/src/log/log-truncate.ts',
      edits: [['state.epochs.reset(epochs)', 'state.epochs.reset(epochs.slice(-1))']],
      killedBy: {
        file: 'packages/storage/test/log/tiered-log.sim.ts',
        title: 'a log continues after remote records only with their whole history'
      }
    },
    {
      name: 'tiered: the active segment never leaves the disk',
      breaks: 'X2',
      file: 'packages/storage/src/log/retention.ts',
      edits: [['log.config.tier?.isCopying && log.isWritable', 'false']],
      killedBy: {
        file: 'test/cluster/tiered/tiered-incidents.sim.ts',
        title: 'an empty cleanup policy frees the disk and keeps all records'
      }
    },
    {
      name: 'tiered: a copy claims to have no aborted transactions',
      breaks: 'R1',
      file: 'packages/broker/src/remote/copy/segment-copier.ts',
      edits: [['indexes.transaction.length === 0', 'true']],
      killedBy: {
        file: 'packages/broker/test/remote/read/remote-reader.test.ts',
        title: 'every read names the aborted transactions that overlap it'
      }
    },
    {
      name: 'tiered: the custom metadata of a copy is dropped',
      breaks: 'X2',
      file: 'packages/broker/src/remote/copy/segment-copier.ts',
      edits: [['segment = { ...segment, customMetadata }', '']],
      killedBy: {
        file: 'packages/broker/test/remote/copy/segment-copies.test.ts',
        title: 'local segments go as far as they are wanted, copied and replayed'
      }
    },
    {
      name: 'tiered: expiry ignores the age of a segment',
      breaks: 'S1',
      file: 'packages/broker/src/remote/copy/expiry.ts',
      edits: [['now - maxTimestampMs > config.retentionMs', 'true']],
      killedBy: {
        file: 'packages/broker/test/remote/copy/expiry.test.ts',
        title: 'the total retention counts each record once, and stops at records that must stay'
      }
    },
    {
      name: 'tiered: the segment that holds the start offset is deleted',
      breaks: 'S1',
      file: 'packages/broker/src/remote/copy/expiry.ts',
      edits: [['segment.endOffset < log.logStartOffset', 'segment.startOffset < log.logStartOffset']],
      killedBy: {
        file: 'packages/broker/test/remote/copy/expiry.test.ts',
        title: 'a remote segment is kept until the log start offset passes its last record'
      }
    },
    {
      name: 'tiered: an interrupted deletion is never completed',
      breaks: 'S4',
      file: 'packages/broker/src/remote/copy/expiry.ts',
      edits: [["'DELETE_SEGMENT_STARTED') return true", "'DELETE_SEGMENT_STARTED') return false"]],
      killedBy: {
        file: 'packages/broker/test/remote/copy/expiry.test.ts',
        title: 'a copy is obsolete below the start, after another history has expired, or when it is given up'
      }
    },
    {
      name: 'tiered: half-written copies of a crashed leader stay',
      breaks: 'S4',
      file: 'packages/broker/src/remote/copy/expiry.ts',
      edits: [['return isNeedless &&', 'return false &&']],
      killedBy: {
        file: 'packages/broker/test/remote/copy/expiry.test.ts',
        title: 'a copy is obsolete below the start, after another history has expired, or when it is given up'
      }
    },
    {
      name: 'tiered: a deletion that failed counts as finished',
      breaks: 'S4',
      file: 'packages/broker/src/remote/copy/delete-segments.ts',
      edits: [["outcomes[index].status === 'fulfilled' && ", '']],
      killedBy: {
        file: 'packages/broker/test/remote/copy/delete-segments.test.ts',
        title: 'a segment whose objects were not deleted stays listed, and the others go'
      }
    },
    {
      name: 'tiered: switching off leaves the remote segments',
      breaks: 'S4',
      file: 'packages/broker/src/remote/copy/orphaned-segments.ts',
      edits: [[' || !hasRemoteStorageEnabled(image, topic.name)', '']],
      killedBy: {
        file: 'test/cluster/tiered/tiered-incidents.sim.ts',
        title: 'tiered storage is switched off with its records, and on again'
      }
    },
    {
      name: 'tiered: remote batches are served without their CRC',
      breaks: 'S3',
      file: 'packages/broker/src/remote/read/chunk-layout.ts',
      edits: [['batch?.isValid() ? batch : undefined', 'batch']],
      killedBy: {
        file: 'packages/broker/test/remote/read/remote-reader.test.ts',
        title: 'a repair gets the intact batches of a damaged copy, and an error from a store that is away'
      }
    },
    {
      name: 'tiered: markers in later segments are not looked for',
      breaks: 'R1',
      file: 'packages/broker/src/remote/read/remote-reader.ts',
      edits: [['(await this.#watch(span, this.#chunks.firstOpenOffset(segment))) >= to', 'true']],
      killedBy: {
        file: 'packages/broker/test/remote/read/remote-reader.test.ts',
        title: 'every read names the aborted transactions that overlap it'
      }
    },
    {
      name: 'tiered: markers in the local log are not looked for',
      breaks: 'R1',
      file: 'packages/broker/src/remote/read/remote-reader.ts',
      edits: [['return [...found, ...mergeByMarker([...local, ...stored])]', 'return found']],
      killedBy: {
        file: 'packages/broker/test/remote/read/remote-reader.test.ts',
        title: 'every read names the aborted transactions that overlap it'
      }
    },
    {
      name: 'tiered: a search by time skips the remote records',
      breaks: 'R2',
      file: 'packages/broker/src/handlers/02-list-offsets.ts',
      edits: [['log.remote ?? log', 'log']],
      killedBy: {
        file: 'test/cluster/tiered/tiered-incidents.sim.ts',
        title: 'every kind of ListOffsets knows the remote records'
      }
    }
  ]
}
