import type { MutantsBySimulation } from './mutant.ts'

export const tieredMutants: MutantsBySimulation = {
  'test/cluster/tiered/tiered.sim.ts': [
    {
      name: 'tiered: an empty log leads at once, and reuses the offsets of remote segments',
      breaks: 'S1',
      file: 'packages/broker/src/remote/remote-log-manager.ts',
      edits: [['log.config.tier === undefined || log.logStartOffset < log.logEndOffset', 'true']]
    },
    {
      name: 'tiered: local segments go before their copy is read back',
      breaks: 'S1',
      file: 'packages/storage/src/log/retention.ts',
      edits: [['withoutUnproven(log, dueCount(), evidence)', 'dueCount()']]
    },
    {
      name: 'tiered: local retention moves the start offset',
      breaks: 'S1',
      file: 'packages/storage/src/log/retention.ts',
      edits: [['const isMovingStart = !keepsStart(log)', 'const isMovingStart = true']]
    },
    {
      name: 'tiered: a restart moves the start offset to the local one',
      breaks: 'S1',
      file: 'packages/storage/src/manager/log-loader.ts',
      edits: [['options.config.tier === undefined', 'true']]
    },
    {
      name: 'tiered: a new replica forgets the leader epochs',
      breaks: 'S2',
      file: 'packages/storage/src/log/log-truncate.ts',
      edits: [['state.epochs.reset(epochs)', 'state.epochs.reset(epochs.slice(-1))']]
    },
    {
      name: 'tiered: the active segment never leaves the disk',
      breaks: 'X2',
      file: 'packages/storage/src/log/retention.ts',
      edits: [['log.config.tier?.isCopying && log.isWritable', 'false']]
    },
    {
      name: 'tiered: a copy claims to have no aborted transactions',
      breaks: 'R1',
      file: 'packages/broker/src/remote/copy/segment-copier.ts',
      edits: [['indexes.transaction.length === 0', 'true']]
    },
    {
      name: 'tiered: the custom metadata of a copy is dropped',
      breaks: 'X2',
      file: 'packages/broker/src/remote/copy/segment-copier.ts',
      edits: [['segment = { ...segment, customMetadata }', '']]
    },
    {
      name: 'tiered: expiry ignores the age of a segment',
      breaks: 'S1',
      file: 'packages/broker/src/remote/copy/expiry.ts',
      edits: [['now - maxTimestampMs > config.retentionMs', 'true']]
    },
    {
      name: 'tiered: the segment that holds the start offset is deleted',
      breaks: 'S1',
      file: 'packages/broker/src/remote/copy/expiry.ts',
      edits: [['segment.endOffset < log.logStartOffset', 'segment.startOffset < log.logStartOffset']]
    },
    {
      name: 'tiered: an interrupted deletion is never completed',
      breaks: 'S4',
      file: 'packages/broker/src/remote/copy/expiry.ts',
      edits: [["'DELETE_SEGMENT_STARTED') return true", "'DELETE_SEGMENT_STARTED') return false"]]
    },
    {
      name: 'tiered: half-written copies of a crashed leader stay',
      breaks: 'S4',
      file: 'packages/broker/src/remote/copy/expiry.ts',
      edits: [['return isNeedless &&', 'return false &&']]
    },
    {
      name: 'tiered: a deletion that failed counts as finished',
      breaks: 'S4',
      file: 'packages/broker/src/remote/copy/delete-segments.ts',
      edits: [["outcomes[index].status === 'fulfilled' && ", '']]
    },
    {
      name: 'tiered: switching off leaves the remote segments',
      breaks: 'S4',
      file: 'packages/broker/src/remote/copy/orphaned-segments.ts',
      edits: [[' || !hasRemoteStorageEnabled(image, topic.name)', '']]
    },
    {
      name: 'tiered: remote batches are served without their CRC',
      breaks: 'S3',
      file: 'packages/broker/src/remote/read/chunk-layout.ts',
      edits: [['batch?.isValid() ? batch : undefined', 'batch']]
    },
    {
      name: 'tiered: markers in later segments are not looked for',
      breaks: 'R1',
      file: 'packages/broker/src/remote/read/remote-reader.ts',
      edits: [['(await this.#watch(span, this.#chunks.firstOpenOffset(segment))) >= to', 'true']]
    },
    {
      name: 'tiered: markers in the local log are not looked for',
      breaks: 'R1',
      file: 'packages/broker/src/remote/read/remote-reader.ts',
      edits: [['return [...found, ...local]', 'return found']]
    },
    {
      name: 'tiered: a search by time skips the remote records',
      breaks: 'R2',
      file: 'packages/broker/src/handlers/02-list-offsets.ts',
      edits: [['log.remote ?? log', 'log']]
    }
  ]
}
