// What the periodic work and the cleaner know about the `LogManager` that runs them.

import type { LogDirectory } from '../directory/log-directory.ts'
import type { StorageNode } from '../directory/storage-node.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import type { LogManagerSettings } from './log-settings.ts'

export interface ManagedLogs {
  readonly node: StorageNode
  readonly settings: LogManagerSettings
  readonly liveDirectories: readonly LogDirectory[]
  readonly metadataDirectory: LogDirectory | undefined
  logs(): Iterable<PartitionLog>
  isMoving(log: PartitionLog): boolean
  space(path: string): Promise<{ freeBytes: number; totalBytes: number }>
}
