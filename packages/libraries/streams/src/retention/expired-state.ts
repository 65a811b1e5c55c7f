// Finds out whether the brokers have deleted entries that a task still needs from a changelog with wall-clock retention,
// which also deletes expired entries all the time. The answer only prevents a rebuild or stops the task. It never
// justifies a deletion.
import type { Admin, CallOptions, TopicPartition } from '@odradek/client'
import type { World } from '@odradek/world'
import type { TaskChangelog } from '../restore/task-changelog.ts'
import type { ReadOptions } from '../runtime/options.ts'
import type { SegmentedState } from '../state/segments.ts'

export interface ExpiryHost {
  readonly admin: Admin
  readonly world: World
  readonly options: ReadOptions
}

/**
 * Retention deletes a record after the store's retention plus a margin. If stream time is within that margin of the
 * wall clock, the store has expired every deleted record too.
 */
export async function mayLackEntries(
  host: ExpiryHost,
  { changelog, startOffset }: { readonly changelog: TaskChangelog; readonly startOffset: number },
  options: CallOptions
): Promise<boolean> {
  if (!changelog.expires || startOffset === 0) return false
  const marginMs = host.options.settings['windowstore.changelog.additional.retention.ms']
  return !(await hasRecentRecord(host, [changelog], marginMs, options))
}

export function hasRecentRecord(
  host: ExpiryHost,
  changelogs: readonly TopicPartition[],
  ageMsMax: number,
  options: CallOptions
): Promise<boolean> {
  return hasRecordSince(host, changelogs, Math.max(0, Math.floor(host.world.clock.now() - ageMsMax)), options)
}

export async function hasRecordSince(
  { admin }: ExpiryHost,
  changelogs: readonly TopicPartition[],
  timestamp: number,
  options: CallOptions
): Promise<boolean> {
  const wanted = changelogs.map(({ topic, partition }) => ({ topic, partition, spec: { timestamp } }))
  return (await admin.listOffsets(wanted, options)).values().some(({ offset }) => offset >= 0)
}

/** Describes the loss of a restored store that has missed records, unless those had expired. */
export function describeLoss(
  { store, topic, partition, task }: TaskChangelog,
  { state, cleanedOffset }: { readonly state: SegmentedState | undefined; readonly cleanedOffset: number }
): string | undefined {
  const gap = task.gaps.get(store.name)
  if (gap === undefined) return undefined

  // The records of a changelog are roughly in time order, so those before an expired entry have expired too.
  if (cleanedOffset > gap.to) return undefined
  const { nextKey } = gap
  if (nextKey !== undefined && (state === undefined || state.keyTime(nextKey) < state.time() - state.retentionMs))
    return undefined

  return `The store ${store.name} may have lost open windows in partition ${partition}: the brokers deleted offsets ${gap.from} to ${gap.to - 1} of ${topic} before they were restored. Results for those windows can be missing or incomplete. To recompute them from the retained input, run kafka-streams-application-reset. To prevent further losses, give the topic a retention.ms that outlasts any stop, and no retention.bytes limit`
}
