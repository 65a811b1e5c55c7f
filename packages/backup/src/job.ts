import type { BufferPool } from '@odradek/base'
import type { Admin, Cluster } from '@odradek/client/admin'
import type { Archive } from './archive/archive.ts'
import type { Lease } from './archive/leases.ts'
import type { NextBackup } from './catalog/history.ts'
import type { Reporter } from './steps.ts'

/** What a backup or a restore works with. Closing the cluster and aborting the archive's signal cancels it. */
export interface Job {
  readonly cluster: Cluster
  readonly admin: Admin
  readonly archive: Archive
  readonly reporter: Reporter
}

export interface BackupJob extends Job {
  readonly next: NextBackup
  /** A dry run has none. */
  readonly lease: Lease | undefined
  readonly isFull: boolean
  /** For the responses of fetches. A new buffer for each would cause a full garbage collection every few chunks. */
  readonly buffers: BufferPool
}
