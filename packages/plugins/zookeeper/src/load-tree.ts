// Opens the log directory, and restores the tree from the latest snapshot and the log after it.
import { DecodeError, OdradekError, randomUuid } from '@odradek/base'
import { detectLostLog, readRequiredOffset } from '@odradek/metadata/voter-files'
import { decodeRecords, iterateBatches, type RecordBatch } from '@odradek/protocol'
import { decodeSnapshot, isReplacedBy, type RaftLog, type SnapshotStore } from '@odradek/raft'
import {
  COMMITTED_OFFSET_FILE,
  defaultLogConfig,
  LOST_LOG_FILE,
  LogManager,
  METADATA_TOPIC,
  type PartitionLog,
  partitionName,
  type RequiredRecords,
  readMetaProperties,
  writeMetaProperties
} from '@odradek/storage'
import type { World } from '@odradek/world'
import { DataTree } from './data-tree.ts'
import { decodeTransaction } from './transactions.ts'
import { restoreTree } from './tree-snapshot.ts'

const LOGGER = 'org.apache.zookeeper.server.persistence.FileTxnSnapLog'
/** Marks a directory as belonging to this service, so that no broker uses it. */
export const CLUSTER_ID = 'odradek-zookeeper'
const READ_BYTES = 1024 * 1024

export interface DirectoryOptions {
  readonly world: World
  /** The folder of log and snapshots; created if it is missing. */
  readonly directory: string
  readonly nodeId: number
}

export async function openDirectory({ world, directory, nodeId }: DirectoryOptions): Promise<LogManager> {
  const { disk } = world
  await disk.mkdir(directory)
  // The log contains session passwords and the data of ACL-protected znodes.
  await disk.makePrivate?.(directory)
  if ((await readMetaProperties(disk, directory)) === undefined) {
    const directoryId = randomUuid((size) => world.random.bytes(size))
    await writeMetaProperties(disk, directory, { clusterId: CLUSTER_ID, nodeId, directoryId })
  }
  // Sync the parent directories even if an earlier process created them, because a power loss could remove a directory
  // whose entry is not durable. Ancestors that this process cannot open are their owner's responsibility.
  for (let above = directory; above !== '';) {
    above = above.slice(0, above.lastIndexOf('/'))
    await disk.syncDir(above || '/').catch(() => undefined)
  }
  const quiet = withWarningsOnly(world)
  try {
    return await LogManager.open({
      world: quiet,
      logDirs: [directory],
      nodeId,
      clusterId: CLUSTER_ID,
      configFor: () => defaultLogConfig
    })
  } catch (cause) {
    if ((cause as OdradekError).code !== 'STORAGE_LOCKED') throw cause
    throw new OdradekError(
      'STORAGE_LOCKED',
      `${directory} is used by another ZooKeeper service: stop it, or choose another dataDir.`,
      {
        cause
      }
    )
  }
}

/** Returns the range of transactions that must be in the log for the server to start. */
export async function readRequiredRecords(
  { world: { disk }, directory }: DirectoryOptions,
  isOnlyCopy: boolean
): Promise<RequiredRecords | undefined> {
  const folder = `${directory}/${partitionName(METADATA_TOPIC, 0)}`
  if (!(await disk.exists(folder))) return undefined
  const accept = `delete ${folder}/${COMMITTED_OFFSET_FILE} and ${directory}/.kafka_cleanshutdown, where they exist`
  const remedy = isOnlyCopy
    ? `Restore ${folder} from a backup. To start without the changes from that offset on, ${accept}`
    : `When the other servers have a leader, ${accept}: this one then copies the transactions from it`
  return { endOffset: await readRequiredOffset(disk, folder), isOnlyCopy, remedy }
}

export async function hasLostLog(log: PartitionLog): Promise<boolean> {
  if (!(await detectLostLog(log, log.logEndOffset === 0))) return false
  const what = `This server has run before, and ${log.path} was gone. It does not vote until it has copied the log from a leader`
  const remedy = `If a majority is permanently lost, delete ${log.path}/${LOST_LOG_FILE} and start again, which can lose znodes`
  log.node.world.logger.log('WARN', LOGGER, `${what}. ${remedy}`)
  return true
}

/** Keeps only the warnings and errors of Raft and storage, whose other log messages refer to brokers. */
export function withWarningsOnly(world: World): World {
  const { logger } = world
  const isReported = (level: string): boolean => level !== 'INFO' && level !== 'DEBUG' && level !== 'TRACE'
  return {
    ...world,
    logger: {
      log: (level, name, message, error) => {
        if (isReported(level)) logger.log(level, name, message, error)
      },
      isEnabled: (level, name) => isReported(level) && logger.isEnabled(level, name)
    }
  }
}

// ---- loading

export interface LoadedTree {
  readonly tree: DataTree
  /** Transactions after the newest snapshot. */
  readonly transactionsSince: number
  /** The log was read up to here. */
  readonly endOffset: number
}

export async function loadTree(world: World, store: SnapshotStore, log: RaftLog): Promise<LoadedTree> {
  const tree = (await newestTree(world, store, log)) ?? new DataTree()
  let offset = store.latest?.offset ?? 0
  if (log.logStartOffset > offset)
    throw invalid(
      `The transaction log begins at offset ${log.logStartOffset}, and no snapshot has the earlier transactions.`
    )
  if (store.latest !== undefined && isReplacedBy(log, store.latest)) await log.restartAt(offset)
  let transactionsSince = 0
  while (offset < log.logEndOffset) {
    const batches = (await log.read(offset, READ_BYTES)).flatMap((buffer) => iterateBatches(buffer))
    if (batches.length === 0) throw invalid(`The transaction log has nothing at offset ${offset}, before its end.`)
    for (const batch of batches) {
      if (batch.lastOffset < offset) continue
      offset = batch.nextOffset
      transactionsSince += replayBatch(tree, batch)
    }
  }
  return { tree, transactionsSince, endOffset: offset }
}

/** Returns the number of transactions. */
export function replayBatch(tree: DataTree, batch: RecordBatch): number {
  batch.ensureValid()
  if (batch.isControl) return 0
  const records = decodeRecords(batch)
  for (const { value } of records) tree.replay(decodeTransaction(value ?? Buffer.alloc(0)))
  return records.length
}

/** A damaged snapshot is skipped if the log still has all its transactions. */
async function newestTree(world: World, store: SnapshotStore, log: RaftLog): Promise<DataTree | undefined> {
  for (let id = store.latest; id !== undefined; id = store.latest) {
    const path = store.path(id)
    try {
      return restoreTree(decodeSnapshot(await store.read(id), path).records)
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause
      if (log.logStartOffset > (store.ids.at(-2)?.offset ?? 0) || log.logEndOffset < id.offset)
        throw invalid(`The snapshot ${path} is damaged.`, cause)
      world.logger.log(
        'WARN',
        LOGGER,
        `The snapshot ${path} is damaged and removed: the tree is loaded from an earlier snapshot and the log`,
        cause
      )
      await store.delete(id)
    }
  }
  return undefined
}

function invalid(what: string, cause?: unknown): OdradekError {
  return new OdradekError(
    'ZOOKEEPER_LOG_INVALID',
    `${what} Restore the folder from a backup, or begin with an empty one.`,
    { cause }
  )
}
