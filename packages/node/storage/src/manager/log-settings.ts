// The broker's settings of log management, typed. All may change while the node runs.

import { LONG_MAX } from '@odradek/config'

export interface CleanerSettings {
  isEnabled: boolean
  backoffMs: number
  /** Memory of the key map, bytes. */
  dedupeBufferBytes: number
  /** The largest fill level of the key map. */
  loadFactor: number
  maxBytesPerSecond: number
}

export interface LogManagerSettings {
  recoveryPointCheckpointMs: number
  startOffsetCheckpointMs: number
  highWatermarkCheckpointMs: number
  flushSchedulerMs: number
  retentionCheckMs: number
  initialTaskDelayMs: number
  /** The number of logs of one directory that are loaded at the same time. */
  recoveryConcurrency: number
  producerIdExpirationMs: number
  producerIdExpirationCheckMs: number
  /** `replica.alter.log.dirs.io.max.bytes.per.second`. */
  moveMaxBytesPerSecond: number
  /** `odradek.disk.reserve.bytes`: with less free space, the disk accepts no more records of topics. */
  diskReserveBytes: number
  /** The brokers that write to the same disks. */
  diskUserCount: number
  cleaner: CleanerSettings
}

/** Kafka 4.3's defaults. */
export const defaultLogManagerSettings: Readonly<LogManagerSettings> = Object.freeze({
  recoveryPointCheckpointMs: 60000,
  startOffsetCheckpointMs: 60000,
  highWatermarkCheckpointMs: 5000,
  flushSchedulerMs: LONG_MAX,
  retentionCheckMs: 300000,
  initialTaskDelayMs: 30000,
  recoveryConcurrency: 2,
  producerIdExpirationMs: 86400000,
  producerIdExpirationCheckMs: 600000,
  moveMaxBytesPerSecond: Number.MAX_VALUE,
  diskReserveBytes: 67108864,
  diskUserCount: 1,
  cleaner: Object.freeze({
    isEnabled: true,
    backoffMs: 15000,
    dedupeBufferBytes: 134217728,
    loadFactor: 0.9,
    maxBytesPerSecond: Number.MAX_VALUE
  })
})
