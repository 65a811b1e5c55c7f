import type { BufferPool } from '@odradek/base'
import type { Admin, Cluster } from '@odradek/client/internal'
import type { Archive } from './archive/archive.ts'
import type { Lease } from './archive/leases.ts'
import type { NextBackup } from './catalog/history.ts'
import type { Reporter } from './steps.ts'

/** The dependencies of a backup or restore. To cancel the job, close the cluster and abort the archive's signal. */
export interface Job {
  readonly cluster: Cluster
  readonly admin: Admin
  readonly archive: Archive
  readonly reporter: Reporter
}

export interface BackupJob extends Job {
  readonly next: NextBackup
  /** Undefined in a dry run. */
  readonly lease: Lease | undefined
  readonly isFull: boolean
  /**
   * Buffers for fetch responses. Allocating one per response would cause a full garbage collection every few chunks.
   */
  readonly buffers: BufferPool
}
