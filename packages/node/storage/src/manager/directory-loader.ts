// Opens the logs in one directory at startup, each with its offsets from the directory's checkpoints.

import { atMost } from '@odradek/base'
import { removeSegmentNotes } from '../damage/segment-notes.ts'
import { type DirectoryCheckpoints, readCheckpoints, readCopiedStarts } from '../directory/directory-files.ts'
import { METADATA_TOPIC, parsePartitionDirectory, partitionName, type TopicPartition } from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import type { LogConfig } from '../log/log-config.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { replayJournal } from './journal-replay.ts'
import { openLog } from './log-loader.ts'

const LOGGER = 'kafka.log.LogManager'

/** The copy of a log that an interrupted move has left. */
export interface FoundFuture {
  directory: LogDirectory
  path: string
  topicPartition: TopicPartition
  checkpoints: DirectoryCheckpoints
}

export interface DirectoryLoad {
  readonly wasClean: boolean
  /** Apache Kafka or an earlier release has used the directory since its gaps were recorded. */
  readonly isInherited: boolean
  /** The number of logs that are opened at a time. */
  readonly concurrency: number
  isStopped(): boolean
  configFor(topic: string): LogConfig
  /** True if the topic is in the metadata, so that `configFor` returns its actual settings. */
  isKnown(topic: string): boolean
  hasOtherReplicas(topicPartition: TopicPartition): boolean
  onLog(log: PartitionLog, checkpoints: DirectoryCheckpoints): void
  onFuture(future: FoundFuture): void
  onDeletedFolder(path: string, topic: string): void
}

/** Returns the checkpoints that the directory had. */
export async function loadDirectory(directory: LogDirectory, load: DirectoryLoad): Promise<DirectoryCheckpoints> {
  const { disk, logger } = directory.node.world
  const { wasClean, isInherited } = load
  if (isInherited) await removeSegmentNotes(disk, directory.path)

  const checkpoints = await readCheckpoints(directory)
  const names = await disk.readdir(directory.path)
  const needsCopy = checkpoints.logStartOffsets.size === 0 || (wasClean && !isInherited)
  const copiedStarts = needsCopy ? await readCopiedStarts(directory) : undefined

  if (!wasClean && names.some((name) => parsePartitionDirectory(name)?.kind === 'live')) {
    const message = `Attempting recovery for all logs in ${directory.path} since no clean shutdown file was found`
    logger.log('INFO', LOGGER, message)
  }

  // A journal that this or a killed process has removed must not return after the logs have changed.
  await replayJournal(directory, names, checkpoints, wasClean)
  await directory.syncNames()

  await atMost(load.concurrency, names, async (entry) => {
    const folder = parsePartitionDirectory(entry)
    if (folder === undefined || folder.topic === METADATA_TOPIC || load.isStopped()) return
    const { topic, partition, kind } = folder
    const topicPartition = { topic, partition }
    const path = `${directory.path}/${entry}`
    if (!(await disk.stat(path)).isDirectory) {
      logger.log('WARN', LOGGER, `${path} has the name of a log but is not a folder: it is ignored`)
      return
    }

    if (kind === 'delete') load.onDeletedFolder(path, topic)
    if (kind === 'future') load.onFuture({ directory, path, topicPartition, checkpoints })
    if (kind !== 'live') return

    const name = partitionName(topic, partition)
    const cleanerOffset = checkpoints.cleanerOffsets.get(name)
    const isKnown = load.isKnown(topic)
    const log = await openLog({
      directory,
      path,
      topicPartition,
      config: load.configFor(topic),
      wasCleanlyShutDown: wasClean,
      recoveryPoint: checkpoints.recoveryPoints.get(name) ?? 0,
      logStartOffset: checkpoints.logStartOffsets.get(name) ?? 0,
      copiedStartOffset: copiedStarts?.get(name),
      highWatermark: checkpoints.highWatermarks.get(name) ?? 0,
      hasOtherReplicas: load.hasOtherReplicas(topicPartition),
      holes: isKnown ? { cleanerOffset, isInherited } : undefined,
      mayHaveGaps: !isKnown || cleanerOffset !== undefined
    })
    restoreCleanedOffset(log, checkpoints)
    load.onLog(log, checkpoints)
  })
  return checkpoints
}

/** A checkpoint beyond the end of the log was written for other records, so the whole log is then cleaned again. */
export function restoreCleanedOffset(log: PartitionLog, { cleanerOffsets }: DirectoryCheckpoints): void {
  const offset = cleanerOffsets.get(log.name) ?? 0
  log.state.cleaned(offset <= log.logEndOffset ? offset : 0)
}
