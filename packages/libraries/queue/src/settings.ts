// The settings without which a queue would lose jobs.

import type { ConfigEntry } from '@odradek/client'
import { isRestoreMark } from '@odradek/protocol'

/** The settings of the jobs topic, which are also the defaults of the failed-jobs topic. */
export const KEEP_RECORDS = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' }

/** The key of an option of `queue()`. If it is true, the limits of a new queue are an operator's, and no declaration. */
export const IS_OPERATOR = Symbol.for('odradek.isOperator')

/** The settings of the share group. */
export const READ_ALL_JOBS = { 'share.auto.offset.reset': 'earliest', 'share.isolation.level': 'read_committed' }

const RESULTS_RETENTION_MS = 24 * 3_600_000
const SEGMENT_MS = { min: 1000, max: 7 * 24 * 3_600_000 }

/**
 * Returns the required settings of the failed-jobs topic. Failed jobs expire only if the user opts in, through
 * `failedRetentionMs` or a topic-level override. A retention that is inherited from the brokers is disabled.
 */
export function failedTopicSettings(
  entries: ReadonlyMap<string, Pick<ConfigEntry, 'value' | 'source'>> | undefined,
  failedRetentionMs?: number
): Record<string, string> {
  const settings: Record<string, string> = { ...KEEP_RECORDS }
  for (const name of ['retention.ms', 'retention.bytes']) {
    const { source, value } = entries?.get(name) ?? {}
    if (source === 'DYNAMIC_TOPIC_CONFIG' && value != null && !isRestoreMark(Number(value))) settings[name] = value
  }
  if (failedRetentionMs === undefined) return settings
  if (failedRetentionMs === Infinity) return { ...settings, 'retention.ms': '-1', 'segment.ms': String(SEGMENT_MS.max) }

  // Retention deletes whole segments, so each one may span only a part of the retention time.
  const segmentMs = Math.min(Math.max(Math.ceil(failedRetentionMs / 4), SEGMENT_MS.min), SEGMENT_MS.max)
  return { ...settings, 'retention.ms': String(failedRetentionMs), 'segment.ms': String(segmentMs) }
}

/** Returns the required settings of the results topic. Compaction would replace a ticket's first outcome. */
export function resultsTopicSettings({
  isNew,
  retentionMs
}: {
  readonly isNew: boolean
  readonly retentionMs?: number | undefined
}): Record<string, string> {
  if (!isNew && retentionMs === undefined) return { 'cleanup.policy': 'delete' }

  const { 'retention.bytes': bytes, ...settings } = failedTopicSettings(undefined, retentionMs ?? RESULTS_RETENTION_MS)
  return isNew ? { ...settings, 'retention.bytes': bytes } : settings
}
