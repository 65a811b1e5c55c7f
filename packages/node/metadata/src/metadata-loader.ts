// Reads the folder of the metadata log: the newest snapshot, then the log after it. The result is the chain of images
// up to the end of the log, still uncommitted, and the voters in the log.

import { DecodeError, OdradekError, type Uuid } from '@odradek/base'
import { decodeRecords, iterateBatches, type RecordBatch } from '@odradek/protocol'
import {
  BOOTSTRAP_SNAPSHOT_ID,
  decodeSnapshotInSteps,
  isReplacedBy,
  MembershipHistory,
  type QuorumMembership,
  type RaftLog,
  type SnapshotContents,
  type SnapshotId,
  type SnapshotStore
} from '@odradek/raft'
import { type Logger, type Pause, runAtOnce, runInSlices, type Steps } from '@odradek/world'
import { ImageChain, type MetadataBatch } from './image/image-chain.ts'
import { MetadataDelta } from './image/metadata-delta.ts'
import { MetadataImage } from './image/metadata-image.ts'
import { decodeMetadataRecord } from './records.ts'
import { generationAt } from './recovery/generation.ts'

const LOGGER = 'org.apache.kafka.image.loader.MetadataLoader'

const READ_BYTES = 1024 * 1024

const RECORDS_PER_STEP = 256

const COPY_AGAIN =
  'If other controllers have a leader, move the folder __cluster_metadata-0 away instead, and this node copies the metadata from them.'

export interface LoadedMetadata {
  readonly chain: ImageChain
  /** The voters, from the newest snapshot on. */
  readonly memberships: MembershipHistory
  /** True when the log lacks the bootstrap records, or has only some. */
  readonly isEmpty: boolean
  /** Ids of the topics that the log after the snapshot deletes. */
  readonly deletedTopics: ReadonlySet<Uuid>
  /** The size of the log after the snapshot. */
  readonly bytesSinceSnapshot: number
  /** The log was read up to here. */
  readonly endOffset: number
}

/**
 * `configured` are the voters of a static quorum, which neither log nor snapshot defines. With `pause`, the work is done
 * in slices. The log must not change meanwhile.
 */
export async function loadMetadata(
  store: SnapshotStore,
  log: RaftLog,
  configured: QuorumMembership,
  logger: Logger,
  pause: Pause = () => undefined
): Promise<LoadedMetadata> {
  const { id, snapshot } = await newestSnapshot(store, log, logger, pause)
  if (id !== undefined && isReplacedBy(log, id)) {
    const end = log.logEndOffset < id.offset ? `at offset ${log.logEndOffset}` : `in epoch ${log.lastEpoch}`
    const ends = `The metadata log ends ${end}, before its newest snapshot`
    const isRecovered = generationAt(id.offset) > generationAt(log.logEndOffset)
    if (!isRecovered)
      logger.log('WARN', LOGGER, `${ends} at ${id.offset}: it continues after the snapshot, and later records are lost`)
    await log.restartAt(id.offset)
  }
  if (log.logStartOffset > (id?.offset ?? 0)) {
    throw new OdradekError(
      'METADATA_LOG_INVALID',
      `The metadata log begins at offset ${log.logStartOffset}, but no snapshot has the earlier records. Restore the snapshots from a backup. ${COPY_AGAIN}`
    )
  }

  const chain = new ImageChain(snapshot?.image ?? MetadataImage.EMPTY)
  const memberships = new MembershipHistory({
    offset: snapshot?.membership === undefined ? -1 : (id?.offset ?? 0) - 1,
    membership: snapshot?.membership ?? configured
  })

  // Replay the batches after the snapshot. Each batch is held until the next one is read, so that the last batch can be
  // recognized.
  const deletedTopics = new Set<Uuid>()
  let bytesSinceSnapshot = 0
  let pending: MetadataBatch | undefined
  let offset = id?.offset ?? 0
  while (offset < log.logEndOffset) {
    const batches = (await log.read(offset, READ_BYTES)).flatMap((buffer) => iterateBatches(buffer))
    if (batches.length === 0)
      throw new OdradekError(
        'METADATA_LOG_INVALID',
        `The metadata log has no batch at offset ${offset} before its end.`
      )

    for (const batch of batches) {
      if (batch.lastOffset < offset) continue
      if (pending !== undefined) chain.append(pending, { more: true })
      pending = decodeMetadataBatch(batch)
      for (const { type, data } of pending.records) {
        if (type === 'RemoveTopicRecord') deletedTopics.add(data.topicId)
      }
      memberships.read(batch)
      bytesSinceSnapshot += batch.sizeInBytes
      offset = batch.nextOffset
      await pause()
    }
  }

  if (pending !== undefined) chain.append(pending)
  return { chain, memberships, isEmpty: chain.isEmpty, deletedTopics, bytesSinceSnapshot, endOffset: offset }
}

/** The topics that the log deletes below `endOffset`. The log usually reaches back days before the newest snapshot. */
export async function readDeletedTopics(log: RaftLog, endOffset: number): Promise<Uuid[]> {
  const deleted: Uuid[] = []
  for (let offset = log.logStartOffset; offset < endOffset; offset = Math.max(offset, log.logStartOffset)) {
    const batches = (await log.read(offset, READ_BYTES, endOffset)).flatMap((buffer) => iterateBatches(buffer))
    for (const batch of batches) {
      for (const { type, data } of decodeMetadataBatch(batch).records) {
        if (type === 'RemoveTopicRecord') deleted.push(data.topicId)
      }
    }
    offset = batches.at(-1)?.nextOffset ?? endOffset
  }
  return deleted
}

interface LoadedSnapshot {
  readonly image: MetadataImage
  readonly membership: QuorumMembership | undefined
}

/** Skips a damaged snapshot if the log still has all its records. */
async function newestSnapshot(
  store: SnapshotStore,
  log: RaftLog,
  logger: Logger,
  pause: Pause
): Promise<{ id: SnapshotId | undefined; snapshot: LoadedSnapshot | undefined }> {
  for (let id = store.latest; id !== undefined; id = store.latest) {
    const path = store.path(id)
    const bytes = await store.read(id)
    let contents: SnapshotContents
    try {
      contents = await runInSlices(decodeSnapshotInSteps(bytes, path), pause)
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause
      const before = store.ids.at(-2)?.offset ?? 0
      if (log.logStartOffset > before || log.logEndOffset < id.offset || id.offset === BOOTSTRAP_SNAPSHOT_ID.offset) {
        const what = `The snapshot ${path} of the metadata is damaged, and the metadata log does not hold all of it.`
        throw new OdradekError('METADATA_LOG_INVALID', `${what} Restore the file from a backup. ${COPY_AGAIN}`, {
          cause
        })
      }
      logger.log(
        'WARN',
        LOGGER,
        `The snapshot ${path} is damaged and removed: the metadata is loaded from an earlier snapshot and the log`,
        cause
      )
      await store.delete(id)
      continue
    }
    const { membership, lastContainedLogTimestamp } = contents
    const isBootstrap = id.offset === BOOTSTRAP_SNAPSHOT_ID.offset && contents.records.length > 0
    const records = isBootstrap && !(await lacksBootstrapRecords(log)) ? [] : contents.records
    const image = await runInSlices(replaySnapshot(records, id, lastContainedLogTimestamp), pause)
    return { id, snapshot: { image, membership } }
  }
  return { id: undefined, snapshot: undefined }
}

/**
 * Kafka 4.4 formats a directory with the bootstrap records in the snapshot at offset 0. They are only a proposal, which
 * the first leader writes to the log. Earlier releases of Odradek treated them as committed instead, so a log that such
 * a release created still needs them.
 */
async function lacksBootstrapRecords(log: RaftLog): Promise<boolean> {
  for (let offset = log.logStartOffset; offset < log.logEndOffset;) {
    const batches = (await log.read(offset, READ_BYTES)).flatMap((buffer) => iterateBatches(buffer))
    for (const batch of batches) {
      const type = decodeMetadataBatch(batch).records.at(0)?.type
      if (type !== undefined) return type !== 'BeginTransactionRecord' && type !== 'FeatureLevelRecord'
    }
    offset = batches.at(-1)?.nextOffset ?? log.logEndOffset
  }
  return false
}

export function imageFromSnapshot(records: readonly Buffer[], id: SnapshotId, timestampMs: number): MetadataImage {
  return runAtOnce(replaySnapshot(records, id, timestampMs))
}

function* replaySnapshot(
  records: readonly Buffer[],
  { offset, epoch }: SnapshotId,
  timestampMs: number
): Steps<MetadataImage> {
  const delta = new MetadataDelta(MetadataImage.EMPTY)
  for (const [index, value] of records.entries()) {
    delta.replay(decodeMetadataRecord(value))
    if (index % RECORDS_PER_STEP === 0) yield
  }
  return delta.apply({ offset: offset - 1, epoch, timestampMs })
}

export function decodeMetadataBatch(batch: RecordBatch): MetadataBatch {
  batch.ensureValid()
  const { baseOffset, lastOffset, partitionLeaderEpoch: epoch, maxTimestamp: timestampMs } = batch
  const records = batch.isControl
    ? []
    : decodeRecords(batch).map(({ value }) => decodeMetadataRecord(value ?? Buffer.alloc(0)))
  return { baseOffset, lastOffset, epoch, timestampMs, records }
}
