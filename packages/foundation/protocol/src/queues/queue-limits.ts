// The topic settings that pause and limit a queue, and a broker's report of them (docs/internals/queue.md).
// The controller, the leader and the client share this parser. It uses no clock.
import { extensionCodec } from '../codec.ts'

export const QueueSetting = {
  CONCURRENCY: 'odradek.queue.concurrency',
  GROUP_CONCURRENCY: 'odradek.queue.group.concurrency',
  RATE: 'odradek.queue.rate',
  PAUSE: 'odradek.queue.pause',
  WORKER_PAUSE: 'odradek.queue.worker.pause',
  GROUPS: 'odradek.queue.groups'
} as const

export const QUEUE_SETTINGS: readonly string[] = Object.values(QueueSetting)
/** The settings with pauses. A deployment neither declares nor resets them. */
export const PAUSE_SETTINGS: readonly string[] = [QueueSetting.PAUSE, QueueSetting.WORKER_PAUSE, QueueSetting.GROUPS]
/** The value of a limit that was removed on purpose. Unlike an absent limit, a worker does not set it again. */
export const REMOVED_LIMIT = 'none'

/** A broker that enforces the settings lists this feature in its registration. It is never finalized. */
export const QUEUE_LIMITS_FEATURE = 'odradek.queue.limits'
export const QUEUE_LIMITS_VERSIONS = { minVersion: 0, maxVersion: 3 } as const
/** The first version of that feature with `QueueSetting.GROUPS`. */
export const GROUP_SETTINGS_VERSION = 3

const DAY_MS = 86_400_000
/** The largest values. A leader remembers the time of each start in a window, so `jobs` bounds its memory. */
export const QUEUE_LIMITS_MAX = {
  concurrency: 1_000_000,
  jobs: 1_000_000,
  perMs: 31 * DAY_MS,
  pauseMs: 366 * DAY_MS,
  workerPauseMs: DAY_MS
} as const

export interface QueueRate {
  readonly jobs: number
  readonly perMs: number
}

/** In ms since 1970. `untilMs` is Infinity for a pause that lasts until it is removed. */
export interface PausePeriod {
  readonly sinceMs: number
  readonly untilMs: number
}

/** The fields of a group in `QueueSetting.GROUPS`, and the setting whose values each one takes. */
export const GROUP_FIELDS = {
  concurrency: QueueSetting.CONCURRENCY,
  pause: QueueSetting.PAUSE,
  workerPause: QueueSetting.WORKER_PAUSE
} as const

export type GroupField = keyof typeof GROUP_FIELDS
/** In a request, null removes a field, and omitted groups and fields stay as they are. */
export type GroupTexts = Map<string, { [Field in GroupField]?: string | null }>
export type GroupSettings = Pick<QueueSettings, GroupField>

export interface QueueSettings {
  readonly concurrency: number | undefined
  readonly concurrencyPerGroup?: number | undefined
  readonly rate: QueueRate | undefined
  readonly pause: PausePeriod | undefined
  readonly workerPause: PausePeriod | undefined
  /** The groups with a pause or a concurrency of their own. */
  readonly groups?: ReadonlyMap<string, GroupSettings>
}

export const HOLD_REASONS = ['pause', 'concurrency', 'rate', 'group'] as const
export type HoldReason = (typeof HOLD_REASONS)[number]

/** Ignores invalid values, which the controller does not store. */
export function readQueueSettings(texts: ReadonlyMap<string, string | null>): QueueSettings {
  const groups = texts.get(QueueSetting.GROUPS)
  return {
    ...(groups != null && { groups: readGroupSettings(groups) }),
    concurrency: parseConcurrency(texts.get(QueueSetting.CONCURRENCY) ?? ''),
    concurrencyPerGroup: parseConcurrency(texts.get(QueueSetting.GROUP_CONCURRENCY) ?? ''),
    rate: parseRate(texts.get(QueueSetting.RATE) ?? ''),
    pause: parsePause(texts.get(QueueSetting.PAUSE) ?? ''),
    workerPause: parsePause(texts.get(QueueSetting.WORKER_PAUSE) ?? '')
  }
}

function readGroupSettings(text: string): Map<string, GroupSettings> {
  const groups = new Map<string, GroupSettings>()
  for (const [group, { concurrency, pause, workerPause }] of parseGroupTexts(text) ?? []) {
    groups.set(group, {
      concurrency: parseConcurrency(concurrency ?? ''),
      pause: parsePause(pause ?? ''),
      workerPause: parsePause(workerPause ?? '')
    })
  }
  return groups
}

/** JSON, such as `{"acme":{"concurrency":"5"}}`. Numbers and booleans count as strings. */
export function parseGroupTexts(text: string): GroupTexts | undefined {
  const isObject = (value: unknown): value is object =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
  const isField = ([name, value]: [string, unknown]) =>
    Object.hasOwn(GROUP_FIELDS, name) && (value === null || typeof value === 'string')
  try {
    const groups: unknown = JSON.parse(text, (_, value) => (typeof value === 'object' ? value : String(value)))
    const isValid =
      isObject(groups) &&
      Object.values(groups).every((fields) => isObject(fields) && Object.entries(fields).every(isField))
    return isValid ? new Map(Object.entries(groups)) : undefined
  } catch {
    return undefined
  }
}

export function formatGroupTexts(groups: GroupTexts): string {
  return JSON.stringify(Object.fromEntries(groups))
}

/** The most jobs of the group that may run now: 0 during its pause. */
export function findGroupLimit(settings: QueueSettings | undefined, group: string, nowMs: number): number {
  const own = settings?.groups?.get(group)
  if (own !== undefined && findActivePause(own, nowMs) !== undefined) return 0
  return own?.concurrency ?? settings?.concurrencyPerGroup ?? Infinity
}

function parseCount(text: string | undefined, max: number): number | undefined {
  const count = /^\d{1,15}$/.test(text ?? '') ? Number(text) : 0
  return count >= 1 && count <= max ? count : undefined
}

export function parseConcurrency(text: string): number | undefined {
  return parseCount(text.trim(), QUEUE_LIMITS_MAX.concurrency)
}

/** `JOBS/MS` */
export function parseRate(text: string): QueueRate | undefined {
  const parts = text.trim().split('/')
  const jobs = parseCount(parts[0], QUEUE_LIMITS_MAX.jobs)
  const perMs = parseCount(parts[1], QUEUE_LIMITS_MAX.perMs)
  return parts.length !== 2 || jobs === undefined || perMs === undefined ? undefined : { jobs, perMs }
}

export function formatRate({ jobs, perMs }: QueueRate): string {
  return `${jobs}/${perMs}`
}

/** The stored form: `SINCE..UNTIL`, or `SINCE..` without an end. */
export function parsePause(text: string): PausePeriod | undefined {
  const [, since, until] = /^(\d{1,15})\.\.(\d{0,15})$/.exec(text.trim()) ?? []
  if (since === undefined) return undefined

  const period = { sinceMs: Number(since), untilMs: until === '' ? Infinity : Number(until) }
  return period.sinceMs <= period.untilMs ? period : undefined
}

export function formatPause({ sinceMs, untilMs }: PausePeriod): string {
  return `${sinceMs}..${untilMs === Infinity ? '' : untilMs}`
}

/** The duration of a requested pause: `true` for Infinity, or `for:MS`. The controller stores it as a period. */
export function parsePauseRequest(text: string): number | undefined {
  const request = text.trim().toLowerCase()
  return request === 'true' ? Infinity : parseCount(/^for:(.*)$/.exec(request)?.[1], QUEUE_LIMITS_MAX.pauseMs)
}

export function formatPauseRequest(forMs: number): string {
  return forMs === Infinity ? 'true' : `for:${forMs}`
}

/** Combines the pauses that have not ended. A start time in the future is clock skew, so that pause counts too. */
export function findActivePause(
  { pause, workerPause }: Pick<QueueSettings, 'pause' | 'workerPause'>,
  nowMs: number
): (PausePeriod & { readonly by: 'operator' | 'worker' }) | undefined {
  const ofOperator = pause !== undefined && nowMs < pause.untilMs ? pause : undefined
  const ofWorker = workerPause !== undefined && nowMs < workerPause.untilMs ? workerPause : undefined
  if (ofOperator === undefined) return ofWorker && { ...ofWorker, by: 'worker' }

  const { sinceMs, untilMs } = ofWorker ?? ofOperator
  return {
    sinceMs: Math.min(sinceMs, ofOperator.sinceMs),
    untilMs: Math.max(untilMs, ofOperator.untilMs),
    by: 'operator'
  }
}

/** The payload of ExtensionTag.QUEUE_LIMITS on a topic of a DescribeConfigs response. */
export interface QueueReport {
  /** The offset of the last metadata record that the broker has applied. */
  metadataOffset: number
  /** The broker's clock, ms since 1970. */
  nowMs: number
  /** The brokers that lead the topic's partitions at that offset. */
  leaders: number[]
  /** A HoldReason, or empty. Only the leader knows whether a limit holds jobs back. */
  heldBy: string
}

export const QueueReport = extensionCodec<QueueReport>('QueueReport', [
  { name: 'metadataOffset', type: 'int64', versions: '0+' },
  { name: 'nowMs', type: 'int64', versions: '0+' },
  { name: 'leaders', type: '[]int32', versions: '0+' },
  { name: 'heldBy', type: 'string', versions: '0+' }
])
