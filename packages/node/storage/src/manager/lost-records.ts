// Compares the logs of a directory with its checkpoints after they are loaded. The checkpoints are the only evidence
// that a log was longer or existed at all, so the owner of the logs learns of a loss before they are written again.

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
      /**
       * The broker has withdrawn the replica, for example from a full disk, so `directoryId` says nothing about its
       * log.
       */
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

/** The evidence about a partition that is listed in the checkpoints. */
interface Evidence {
  readonly log: PartitionLog | undefined
  /** The log is in this directory, and belongs to the topic that now has its name. */
  readonly isCurrent: boolean
  readonly wasClean: boolean
  /** The metadata has a replica in this directory. */
  readonly isExpected: boolean
  readonly endOffset: number
  /** A crash can lose records above the recovery point, and an interrupted truncation above the high watermark. */
  readonly safeOffset: number
}

/** The first case that applies decides. */
const CASES: Record<string, { applies(evidence: Evidence): boolean; isLost?: true; isMissing?: true }> = {
  'an empty log is gone': { applies: ({ log, endOffset }) => !log && endOffset === 0 },
  'the folder of a replica is gone': {
    applies: ({ log, isExpected }) => !log && isExpected,
    isLost: true,
    isMissing: true
  },
  'a folder without an owner is gone since a clean stop': {
    applies: ({ log, wasClean }) => !log && wasClean,
    isMissing: true
  },
  'the node had deleted, moved or replaced the log': { applies: ({ isCurrent }) => !isCurrent },
  'the log has lost its end': {
    applies: ({ log, safeOffset }) => log !== undefined && log.logEndOffset < safeOffset,
    isLost: true
  },
  'the log has a new hole': { applies: ({ log }) => log?.damage.isNewAtStart === true, isLost: true }
}

/** Also logs the folders that are gone. The loader has logged the logs that are too short. */
export function findLostRecords({ directory, wasClean, checkpoints, logs, findOwner }: LoadedDirectory): LostRecords[] {
  const { recoveryPoints, highWatermarks } = checkpoints
  const { directoryId } = directory
  const lost: LostRecords[] = []
  const missing: string[] = []

  for (const name of new Set([...recoveryPoints.keys(), ...highWatermarks.keys()])) {
    const folder = parsePartitionDirectory(name)
    const owner = folder && findOwner?.(folder)
    const offsets = [recoveryPoints.get(name) ?? 0, highWatermarks.get(name) ?? []].flat()
    const evidence = {
      ...relate(logs.get(name), owner, directory),
      wasClean,
      endOffset: Math.max(...offsets),
      safeOffset: Math.min(...offsets)
    }

    const found = Object.values(CASES).find(({ applies }) => applies(evidence))
    if (found?.isMissing) missing.push(`${name} (up to offset ${evidence.endOffset})`)
    const hasOtherReplicas = (owner?.replicaCount ?? 0) > 1
    if (found?.isLost && folder && owner && hasOtherReplicas)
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

function relate(log: PartitionLog | undefined, owner: ReturnType<FindOwner>, directory: LogDirectory) {
  const { directoryId } = directory
  const isAssigned = owner?.isWithdrawn === true || (owner?.directoryId ?? directoryId) === directoryId
  const isCurrent = log?.directory === directory && (log.topicId === undefined || log.topicId === owner?.topicId)
  return { log, isCurrent, isExpected: Boolean(owner?.replicaCount) && isAssigned }
}
