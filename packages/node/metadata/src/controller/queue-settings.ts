// The controller's rules for the settings that pause and limit a queue (docs/internals/queue.md). It turns a
// requested pause into a period of its own clock, and stores no setting that a leader would ignore.
import {
  formatGroupTexts,
  formatPause,
  GROUP_FIELDS,
  GROUP_SETTINGS_VERSION,
  type GroupField,
  type GroupTexts,
  JOB_GROUP_BYTES_MAX,
  OLDEST_MIXED_RELEASE,
  PAUSE_SETTINGS,
  parseConcurrency,
  parseGroupTexts,
  parsePause,
  parsePauseRequest,
  parseRate,
  QUEUE_LIMITS_FEATURE,
  QUEUE_LIMITS_MAX,
  QUEUE_SETTINGS,
  QueueSetting,
  REMOVED_LIMIT
} from '@odradek/protocol'
import type { MetadataImage } from '../image/metadata-image.ts'
import { type ApiError, apiError } from './api-error.ts'

type Changes = ReadonlyMap<string, string | null>

interface Circumstances {
  /** The topic's settings before the change. */
  readonly existing: ReadonlyMap<string, string>
  readonly nowMs: number
}

const { concurrency, jobs, perMs, pauseMs } = QUEUE_LIMITS_MAX
const EXPECTED: Readonly<Record<string, string>> = {
  [QueueSetting.CONCURRENCY]: `an integer from 1 to ${concurrency}`,
  [QueueSetting.GROUP_CONCURRENCY]: `an integer from 1 to ${concurrency}`,
  [QueueSetting.RATE]: `JOBS/MS, such as 100/60000, with 1 to ${jobs} jobs in 1 to ${perMs} ms`,
  [QueueSetting.PAUSE]: `true, false, or for:MS with 1 to ${pauseMs} ms`,
  [QueueSetting.WORKER_PAUSE]: `for:MS with 1 to ${pauseMs} ms`,
  [QueueSetting.GROUPS]: 'JSON with a concurrency or a pause for each group, such as {"acme":{"concurrency":5}}'
}
/** Kafka's limit for the value of any setting. */
const VALUE_BYTES_MAX = 32_767
const SHOWN_MAX = 40

/** Turns each deletion of an existing limit into a stored removal. */
export function keepLimitRemovals(changes: Changes, existing: ReadonlyMap<string, string>): Changes {
  const isLimit = (name: string) => QUEUE_SETTINGS.includes(name) && !PAUSE_SETTINGS.includes(name)
  return new Map(
    Array.from(changes, ([name, value]) => [
      name,
      value ?? (isLimit(name) && existing.has(name) ? REMOVED_LIMIT : null)
    ])
  )
}

/** Returns the changes with the values to store, or the error in one of them. */
export function resolveQueueChanges(changes: Changes, circumstances: Circumstances): Changes | ApiError {
  const resolved = new Map(changes)
  for (const name of QUEUE_SETTINGS) {
    const text = changes.get(name)
    if (text == null) continue

    const value =
      name === QueueSetting.GROUPS ? resolveGroups(text, circumstances) : resolveValue({ name, text }, circumstances)
    if (value != null && Buffer.byteLength(value) > VALUE_BYTES_MAX) {
      const message = `Too many groups have a pause or a concurrency of their own: ${name} has room for ${VALUE_BYTES_MAX} bytes. Remove some, and use ${QueueSetting.GROUP_CONCURRENCY} for the most common limit`
      return apiError('POLICY_VIOLATION', message)
    }
    if (value === undefined) {
      const message = `Invalid value ${text.slice(0, SHOWN_MAX)} for configuration ${name}: it must be ${EXPECTED[name]}`
      return apiError('INVALID_CONFIG', message)
    }
    resolved.set(name, value)
  }
  return resolved
}

/** Merges the request into the stored groups. Each field follows the rules of the same setting for a whole queue. */
function resolveGroups(text: string, { existing, nowMs }: Circumstances): string | null | undefined {
  const requested = parseGroupTexts(text)
  if (requested === undefined) return undefined

  const groups: GroupTexts = parseGroupTexts(existing.get(QueueSetting.GROUPS) ?? '') ?? new Map()
  for (const [group, changes] of requested) {
    if (!/^\P{Cc}+$/u.test(group) || Buffer.byteLength(group) > JOB_GROUP_BYTES_MAX) return undefined

    const fields = groups.getOrInsert(group, {})
    for (const field of Object.keys(changes) as GroupField[]) {
      const [name, given] = [GROUP_FIELDS[field], changes[field] ?? null]
      const before = { existing: new Map([[name, fields[field] ?? '']]), nowMs }
      const value = given === null ? null : resolveValue({ name, text: given }, before)
      if (value === undefined) return undefined
      fields[field] = value === REMOVED_LIMIT ? null : value
    }
  }
  return formatActiveGroups(groups, nowMs)
}

/** Omits removed fields and ended pauses. Null if no group is left. */
export function formatActiveGroups(groups: GroupTexts, nowMs: number): string | null {
  const isActive = (text: string | null) => text !== null && (parsePause(text)?.untilMs ?? Infinity) > nowMs
  const active: GroupTexts = new Map()
  for (const [group, fields] of groups) {
    const kept = Object.entries(fields).filter(([, text]) => isActive(text))
    if (kept.length > 0) active.set(group, Object.fromEntries(kept))
  }
  return active.size === 0 ? null : formatGroupTexts(active)
}

/** Null removes the setting, and undefined means that the value is invalid. */
function resolveValue(
  { name, text }: { readonly name: string; readonly text: string },
  { existing, nowMs }: Circumstances
): string | null | undefined {
  if (!PAUSE_SETTINGS.includes(name)) {
    if (text.trim() === REMOVED_LIMIT) return REMOVED_LIMIT

    const parsed = name === QueueSetting.RATE ? parseRate(text) : parseConcurrency(text)
    return parsed === undefined ? undefined : text.trim()
  }
  if (name === QueueSetting.PAUSE && text.trim().toLowerCase() === 'false') return null

  const stored = parsePause(existing.get(name) ?? '')
  const active = stored !== undefined && nowMs < stored.untilMs ? stored : undefined
  const forMs = parsePauseRequest(text)
  // A restore, or a tool that writes back what it has read, gives the stored form.
  const wanted = forMs === undefined ? parsePause(text) : { sinceMs: active?.sinceMs ?? nowMs, untilMs: nowMs + forMs }
  if (wanted === undefined) return undefined

  let { untilMs } = wanted
  if (name === QueueSetting.WORKER_PAUSE) {
    if (untilMs === Infinity) return undefined
    untilMs = Math.max(Math.min(untilMs, nowMs + QUEUE_LIMITS_MAX.workerPauseMs), active?.untilMs ?? 0)
  }
  return formatPause({ sinceMs: Math.min(wanted.sinceMs, untilMs), untilMs })
}

/** A fenced broker counts too, because it may return and become the leader. */
export function queueSupportProblem(image: MetadataImage, changed: Changes): ApiError | undefined {
  const name = QUEUE_SETTINGS.findLast((each) => changed.get(each) != null)
  if (name === undefined) return undefined

  const [version, release] = name === QueueSetting.GROUPS ? [GROUP_SETTINGS_VERSION, '0.13'] : [0, OLDEST_MIXED_RELEASE]
  const old = image.brokers
    .values()
    .find(({ supportedFeatures }) => (supportedFeatures.get(QUEUE_LIMITS_FEATURE)?.maxVersion ?? -1) < version)
  if (!old) return undefined

  const problem = `Broker ${old.id} would ignore ${name}, because it does not run Odradek ${release} or later`
  return apiError('INVALID_CONFIG', `${problem}. Upgrade it, or unregister it if it no longer exists.`)
}

/** Each leader counts only its own jobs, so a limit for the whole queue needs a single leader. */
export function queuePartitionsProblem(
  topic: { readonly name: string; readonly partitions: number },
  settings: Changes,
  error: 'INVALID_CONFIG' | 'INVALID_PARTITIONS'
): ApiError | undefined {
  const limit = [QueueSetting.CONCURRENCY, QueueSetting.RATE].find(
    (name) => (settings.get(name)?.trim() ?? REMOVED_LIMIT) !== REMOVED_LIMIT
  )
  if (limit === undefined || topic.partitions <= 1) return undefined

  const problem = `${topic.name} cannot have both ${limit} and ${topic.partitions} partitions`
  return apiError(error, `${problem}: a limit needs one partition, because each leader counts only its own jobs.`)
}
