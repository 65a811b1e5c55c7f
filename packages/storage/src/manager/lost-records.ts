// Compares the logs of a directory with its checkpoints after they are loaded. The checkpoints are the only evidence that a log was
// longer or existed at all, so the owner of the logs learns of a loss before they are written again.

import type { Uuid } from '@odradek/base'
import type { DirectoryCheckpoints } from '../directory/directory-files.ts'
import { parsePartitionDirectory, type TopicPartition } from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import type { PartitionLog } from '../log/partition-log.ts'

/** What the metadata says about a partition; undefined where the cluster has no such partition. */
export type FindOwner = (topicPartition: TopicPartition) =>
  | {
      readonly topicId: Uuid
      readonly directoryId: Uuid | undefined
      /** The broker has withdrawn the replica, for example from a full disk, so `directoryId` says nothing about its log. */
      readonly isWithdrawn?: boolean
      /** 0 when this broker has no replica. */
      readonly replicaCount?: number
    }
  | undefined

/** A replica that lacks committed records, which other replicas may have. */
export interface LostRecords {
  readonly topicId: Uuid
  readonly partition: number
  readonly name: string
  readonly directoryId: Uuid | undefined
}

interface LoadedDirectory {
  readonly directory: LogDirectory
  readonly wasClean: boolean
  readonly checkpoints: DirectoryCheckpoints
  readonly logs: ReadonlyMap<string, PartitionLog>
  readonly findOwner: FindOwner | undefined
}

const NAMED_MAX = 10

/** Also logs the folders that are gone. The loader has logged the logs that are too short. */
export function findLostRecords({ directory, wasClean, checkpoints, logs, findOwner }: LoadedDirectory): LostRecords[] {
  const { recoveryPoints, highWatermarks } = checkpoints
  const lost: LostRecords[] = []
  const missing: string[] = []
  for (const name of new Set([...recoveryPoints.keys(), ...highWatermarks.keys()])) {
    const log = logs.get(name)
    const recoveryPoint = recoveryPoints.get(name) ?? 0
    const endOffset = Math.max(recoveryPoint, highWatermarks.get(name) ?? 0)
    // A crash takes records above the recovery point, and an interrupted truncation those above the high watermark.
    const safeOffset = Math.min(recoveryPoint, highWatermarks.get(name) ?? recoveryPoint)
    if (log === undefined ? endOffset === 0 : log.directory !== directory || log.logEndOffset >= safeOffset) continue
    const folder = parsePartitionDirectory(name)
    const owner = folder && findOwner?.(folder)
    const { directoryId } = directory
    // After a crash a checkpoint may still name a log that the node has deleted or moved.
    const isAssigned = owner?.isWithdrawn === true || (owner?.directoryId ?? directoryId) === directoryId
    const isExpected = Boolean(owner?.replicaCount) && isAssigned
    if (log === undefined && (wasClean || isExpected)) missing.push(`${name} (up to offset ${endOffset})`)
    if (folder === undefined || owner === undefined || (owner.replicaCount ?? 0) < 2) continue
    if (log === undefined ? isExpected : (log.topicId ?? owner.topicId) === owner.topicId)
      lost.push({ topicId: owner.topicId, partition: folder.partition, name, directoryId })
  }
  if (missing.length === 0) return lost
  const more = missing.length > NAMED_MAX ? ` and ${missing.length - NAMED_MAX} more` : ''
  directory.node.world.logger.log(
    'WARN',
    'kafka.log.LogManager',
    `Logs were removed from ${directory.path} while the node was stopped: ${missing.slice(0, NAMED_MAX).join(', ')}${more}. ` +
      'A partition without another replica has lost its records, and starts again at offset 0. ' +
      'If you have its folder, stop the node and put it in place of the new one'
  )
  return lost
}
