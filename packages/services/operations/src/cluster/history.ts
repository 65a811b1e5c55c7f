// Throughput, latency and lag for the last day, with one point per minute. Each Odradek broker keeps its own history,
// and this file merges them. If the brokers have no metrics, the console's samples are used instead.
import { DAY_MINUTES, MINUTE_MS } from '@odradek/base'
import { readClusterMetric } from './broker-metrics.ts'
import type { Clients } from './clients.ts'

/** The metrics that the console can sample. Byte rates are available only from brokers. */
export type SampleKind = 'records' | 'lag' | 'latency'
export type SeriesKind = SampleKind | 'bytesIn' | 'bytesOut'

export interface Points {
  /** The time of the last point, in epoch milliseconds. */
  readonly endMs: number
  /** From the oldest to the newest; null for minutes without a measurement. */
  readonly values: readonly (number | null)[]
}

export interface Series extends Points {
  readonly stepMs: number
  /**
   * With `brokers`, latency is the 99th percentile of writes. With `samples`, it is the round trip of a small request.
   */
  readonly source: 'brokers' | 'samples'
  /** Brokers whose history is incomplete, because they do not respond or started later than the others. */
  readonly missingBrokers: readonly number[]
  /** Brokers that still have their partitions and groups but do not respond, so the last point is unknown. */
  readonly silentBrokers: readonly number[]
}

export interface SeriesQuery {
  readonly kind: SeriesKind
  /** A topic for `records`, a group for `lag`. Default: the total. */
  readonly name?: string
  /** Brokers that are known not to respond. */
  readonly silent?: readonly number[]
}

/** Undefined if the user can read neither broker metrics nor samples. */
export async function readSeries(
  { admin, samples, user, world }: Clients,
  { kind, name, silent = [] }: SeriesQuery
): Promise<Series | undefined> {
  const { nodes } = await admin.describeCluster({ includeFencedBrokers: true }).catch(() => admin.describeCluster())
  const asked = nodes.filter(({ id, isFenced }) => !isFenced && !silent.includes(id)).map(({ id }) => id)
  const slow: number[] = []
  const byBroker = await readClusterMetric<Points>(admin, asked, name === undefined ? kind : `${kind}:${name}`, {
    onFailure(id, { code }) {
      if (code === 'REQUEST_TIMED_OUT') slow.push(id)
    }
  })
  // If no broker responded in time, return unknown values instead of samples, because slow brokers may have metrics.
  if (byBroker.size === 0 && slow.length > 0) {
    const endMs = Math.floor(world.clock.now() / MINUTE_MS) * MINUTE_MS
    const values = new Array<null>(DAY_MINUTES).fill(null)
    return { endMs, stepMs: MINUTE_MS, values, source: 'brokers', missingBrokers: slow, silentBrokers: slow }
  }

  // The samples are taken with the console's own permissions, so a user gets them only after a broker has accepted the
  // request.
  if (user !== undefined && byBroker.size === 0) return undefined
  const parts = new Map([...byBroker].flatMap(([id, points]) => (points === undefined ? [] : [[id, points] as const])))
  if (parts.size === 0) {
    if (kind === 'bytesIn' || kind === 'bytesOut') return undefined
    samples?.start()
    const endMs = Math.floor(world.clock.now() / MINUTE_MS) * MINUTE_MS
    const values = samples && dayValues(samples.read(kind, name), endMs).map((value) => value ?? null)
    return values && { endMs, stepMs: MINUTE_MS, values, source: 'samples', missingBrokers: [], silentBrokers: [] }
  }
  const { endMs, values } = joined([...parts.values()], kind === 'latency' ? Math.max : (a, b) => a + b)
  const longest = Math.max(...Array.from(parts.values(), (part) => part.values.length))
  // Brokers that start together may begin in different minutes.
  const missingBrokers = nodes.map(({ id }) => id).filter((id) => (parts.get(id)?.values.length ?? -1) < longest - 1)
  if (kind === 'lag' && values.at(-1) === null) samples?.start()
  const sampled = kind === 'lag' && samples !== undefined ? dayValues(samples.read(kind, name), endMs) : []
  const filled = values.map((value, index) => value ?? sampled[index] ?? null)
  const silentBrokers = nodes.filter(({ id, isFenced }) => !isFenced && !parts.has(id)).map(({ id }) => id)
  if (silentBrokers.length > 0) filled[filled.length - 1] = null
  for (const ids of [missingBrokers, silentBrokers]) ids.sort((a, b) => a - b)
  return { endMs, stepMs: MINUTE_MS, values: filled, source: 'brokers', missingBrokers, silentBrokers }
}

/** The topics with the most records per second over roughly the last minute. */
export async function busiestTopics(
  { admin, samples, user }: Clients,
  brokers: readonly number[]
): Promise<[string, number][]> {
  const byBroker = [...(await readClusterMetric<[string, number][]>(admin, brokers, 'busiest')).values()].filter(
    (part) => part !== undefined
  )
  // The samples would reveal the names of topics that this user is not authorized to see.
  const rates =
    byBroker.length === 0 && user === undefined
      ? (samples?.rates() ?? new Map<string, number>())
      : new Map<string, number>()
  for (const [topic, rate] of byBroker.flat()) rates.set(topic, rate + (rates.get(topic) ?? 0))
  return [...rates].filter(([topic]) => !topic.startsWith('__')).sort(([, a], [, b]) => b - a)
}

/** False when a broker keeps no metrics, or does not know the lag of a group. */
export async function hasCompleteHistory({ admin }: Clients): Promise<boolean> {
  const brokers = (await admin.describeCluster()).nodes.map(({ id }) => id)
  const byBroker = await readClusterMetric<Points>(admin, brokers, 'lag')
  return byBroker.size > 0 && byBroker.values().every((points) => typeof points?.values.at(-1) === 'number')
}

/** Merges the brokers' series. A minute is unknown if it is unknown to any broker that was running at the time. */
function joined(parts: readonly Points[], join: (a: number, b: number) => number): Points {
  // Brokers roll over to the next minute at slightly different times, so the newest minute may be incomplete.
  const newestMs = Math.max(...parts.map((part) => part.endMs))
  const endMs = parts.some((part) => part.endMs === newestMs - MINUTE_MS) ? newestMs - MINUTE_MS : newestMs
  const values = new Array<number | null | undefined>(DAY_MINUTES).fill(undefined)
  for (const part of parts) {
    const shift = DAY_MINUTES - part.values.length - (endMs - part.endMs) / MINUTE_MS
    part.values.forEach((value, index) => {
      const at = index + shift
      const before = values[at]
      if (at < 0 || at >= DAY_MINUTES || before === null) return
      values[at] = before === undefined || value === null ? value : join(before, value)
    })
  }
  return { endMs, values: values.map((value) => value ?? null) }
}

/** The day that ends with `endMs`; undefined for minutes outside the points. */
function dayValues(points: Points, endMs: number): (number | null | undefined)[] {
  const first = points.values.length - DAY_MINUTES + (endMs - points.endMs) / MINUTE_MS
  return Array.from({ length: DAY_MINUTES }, (_, index) => points.values[first + index])
}
