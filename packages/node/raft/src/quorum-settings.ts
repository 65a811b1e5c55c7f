// The controller.quorum.* settings for a quorum member.
import type { BrokerConfig } from '@odradek/config'
import { DEFAULT_QUORUM_TIMEOUTS, type QuorumTimeouts } from './raft-events.ts'

export interface QuorumSettings extends QuorumTimeouts {
  readonly requestTimeoutMs: number
  /** The size limit of one fetch of the log. */
  readonly fetchBytesMax: number
  /** The size limit of one fetch of a snapshot. */
  readonly snapshotBytesMax: number
}

export const DEFAULT_QUORUM_SETTINGS: QuorumSettings = {
  ...DEFAULT_QUORUM_TIMEOUTS,
  requestTimeoutMs: 2000,
  fetchBytesMax: 1024 * 1024,
  snapshotBytesMax: 1024 * 1024
}

export function quorumSettingsFrom(config: BrokerConfig): QuorumSettings {
  return {
    electionTimeoutMs: config.get('controller.quorum.election.timeout.ms'),
    electionBackoffMaxMs: config.get('controller.quorum.election.backoff.max.ms'),
    fetchTimeoutMs: config.get('controller.quorum.fetch.timeout.ms'),
    retryBackoffMs: config.get('controller.quorum.retry.backoff.ms'),
    requestTimeoutMs: config.get('controller.quorum.request.timeout.ms'),
    fetchBytesMax: config.get('controller.quorum.fetch.max.bytes'),
    snapshotBytesMax: config.get('controller.quorum.fetch.snapshot.max.bytes')
  }
}
