// The arguments and results of a queue's calls for pauses and limits, and their translation into topic settings.

import type { DurationInput } from '@odradek/base'
import type { CallOptions } from '@odradek/client'
import { invalidConfig, quoted, readDuration, requireNames, withDurations } from '@odradek/client/internal'
import {
  formatGroupTexts,
  formatPauseRequest,
  formatRate,
  type GroupField,
  type HoldReason,
  QUEUE_LIMITS_MAX,
  type QueueRate,
  QueueSetting
} from '@odradek/protocol'
import type { LimitChanges } from '../options.ts'
import { checkGroup } from '../order/options.ts'

export interface GroupOptions extends CallOptions {
  /** Applies the call to this group, and not to the whole queue. */
  readonly group?: string
}

export interface GroupLimitChanges {
  readonly group: string
  /** The most jobs of this group that run at once. With null, `concurrencyPerGroup` applies again. */
  readonly concurrency: number | null
}

export interface PauseOptions extends GroupOptions {
  /** Ends the pause after this time. Default: the pause lasts until `resume()`. */
  readonly forMs?: DurationInput | undefined
}

export interface QueuePause {
  /** `worker` if only a `RetryLater` has paused the queue. */
  readonly by: 'operator' | 'worker'
  /** When the pause began, in ms since 1970 on the brokers' clock. */
  readonly since: number
  /** When it ends, or null if it lasts until `resume()`. */
  readonly until: number | null
}

export interface GroupLimits {
  readonly group: string
  readonly pause: QueuePause | null
  readonly concurrency: number | null
}

export interface QueueLimits {
  readonly pause: QueuePause | null
  readonly concurrency: number | null
  readonly concurrencyPerGroup: number | null
  readonly rate: QueueRate | null
  /** The pause, or the limit that keeps a waiting job from starting now. */
  readonly heldBy: HoldReason | null
  /** The groups with a pause or a concurrency of their own. Absent if there are none. */
  readonly groups?: readonly GroupLimits[]
}

/** Null removes a setting. */
export type SettingChanges = Readonly<Record<string, string | null>>

export function toGroupSettings(group: string, fields: { [Field in GroupField]?: string | null }): SettingChanges {
  checkGroup(group)
  return { [QueueSetting.GROUPS]: formatGroupTexts(new Map([[group, fields]])) }
}

export function toResumeSettings(options: GroupOptions): { changes: SettingChanges; call: CallOptions } {
  requireNames('resume()', options, { group: true, signal: true, timeoutMs: true })
  refuseUndefinedGroup('resume', options)
  const { group, ...call } = options
  if (group !== undefined) return { changes: toGroupSettings(group, { pause: null, workerPause: null }), call }
  return { changes: { [QueueSetting.PAUSE]: null, [QueueSetting.WORKER_PAUSE]: null }, call }
}

/** The changes of `setLimits`, for the queue or for one group. */
export function toLimitChanges(limits: LimitChanges | GroupLimitChanges): SettingChanges {
  if (!('group' in Object(limits))) return toLimitSettings(limits)

  const { group, concurrency } = limits as GroupLimitChanges
  requireNames(
    'setLimits() of a group',
    limits,
    { group: true, concurrency: true },
    { concurrencyPerGroup: 'concurrency' }
  )
  if (concurrency !== null) requireWithin('concurrency', concurrency, QUEUE_LIMITS_MAX.concurrency)
  return toGroupSettings(group, { concurrency: concurrency === null ? null : String(concurrency) })
}

export function setsLimit(changes: SettingChanges): boolean {
  return changes[QueueSetting.CONCURRENCY] != null || changes[QueueSetting.RATE] != null
}

export function toLimitSettings(limits: LimitChanges, what = 'setLimits()'): SettingChanges {
  requireNames(what, limits, { concurrency: true, concurrencyPerGroup: true, rate: true }, { limiter: 'rate' })
  const { concurrency, concurrencyPerGroup: perGroup, rate } = limits ?? {}
  const changes: Record<string, string | null> = {}

  if (concurrency != null) requireWithin('concurrency', concurrency, QUEUE_LIMITS_MAX.concurrency)
  if (concurrency !== undefined) changes[QueueSetting.CONCURRENCY] = concurrency === null ? null : String(concurrency)

  if (perGroup != null) requireWithin('concurrencyPerGroup', perGroup, QUEUE_LIMITS_MAX.concurrency)
  if (perGroup !== undefined) changes[QueueSetting.GROUP_CONCURRENCY] = perGroup === null ? null : String(perGroup)

  if (rate != null) {
    if (typeof rate !== 'object') throw invalidConfig(`rate must be { jobs, perMs } or null, not ${quoted(rate)}`)
    requireNames(`rate of ${what}`, rate, { jobs: true, perMs: true }, { max: 'jobs', duration: 'perMs' })
    requireWithin('rate.jobs', rate.jobs, QUEUE_LIMITS_MAX.jobs)
    const perMs = readDuration('rate.perMs', rate.perMs)
    requireWithin('rate.perMs', perMs, QUEUE_LIMITS_MAX.perMs)
    changes[QueueSetting.RATE] = formatRate({ jobs: rate.jobs, perMs })
  }
  if (rate === null) changes[QueueSetting.RATE] = null
  return changes
}

export function toPauseSettings(options: PauseOptions): { changes: SettingChanges; call: CallOptions } {
  requireNames('pause()', options, { group: true, forMs: true, signal: true, timeoutMs: true })
  refuseUndefinedGroup('pause', options)
  const { group, forMs, ...call } = withDurations('pause()', options)
  if (options.forMs === null) throw invalidConfig('pause(): forMs is null. Omit it to pause until resume()')
  if (forMs !== undefined) requireWithin('forMs', forMs, QUEUE_LIMITS_MAX.pauseMs)
  const pause = formatPauseRequest(forMs ?? Infinity)
  return { changes: group === undefined ? { [QueueSetting.PAUSE]: pause } : toGroupSettings(group, { pause }), call }
}

/** A missing variable must not pause or resume all tenants. */
function refuseUndefinedGroup(action: 'pause' | 'resume', options: GroupOptions): void {
  if (options.group !== undefined || !Object.hasOwn(options, 'group')) return
  throw invalidConfig(`${action}(): group is undefined. Omit it to ${action} the whole queue`)
}

function requireWithin(name: string, value: number, max: number): void {
  if (Number.isInteger(value) && value >= 1 && value <= max) return
  throw invalidConfig(`${name} must be an integer from 1 to ${max}, not ${quoted(value)}`)
}
