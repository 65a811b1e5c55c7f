// Throughput, latency and lag of this broker over the last day, for the charts of a console. Once a minute it reads
// counters and offsets that are in memory anyway; only the lag in topics with delayed delivery needs requests. It
// writes no files, so the history begins at each startup.

import { DaySeries, MINUTE_MS, type MinuteMetrics } from '@odradek/base'
import { ClusterMetric } from '@odradek/protocol'
import type { TimerHandle } from '@odradek/world'
import type { Traffic } from '../instruments/traffic.ts'
import { type LagSources, Lags } from './lags.ts'

export const HISTORY_KINDS = [
  ClusterMetric.RECORDS,
  ClusterMetric.LAG,
  ClusterMetric.LATENCY,
  ClusterMetric.BYTES_IN,
  ClusterMetric.BYTES_OUT
] as const
export type HistoryKind = (typeof HISTORY_KINDS)[number]

/**
 * The shortest interval for a rate. A timer may fire just before its minute ends, and a rate over a shorter interval is
 * mostly noise.
 */
const SECOND_MS = 1000
const QUANTILE = 0.99

export class History {
  readonly #sources: LagSources
  readonly #lags: Lags
  readonly #series = {
    records: new DaySeries(),
    lag: new DaySeries(),
    latency: new DaySeries(),
    bytesIn: new DaySeries(),
    bytesOut: new DaySeries()
  }
  /** The record counts at the start of the current minute. */
  readonly #counted = new WeakMap<Traffic, number>()
  readonly #countedBytes = { bytesIn: 0, bytesOut: 0 }
  #countedAtMs = 0
  #timer: TimerHandle | undefined

  constructor(sources: LagSources) {
    this.#sources = sources
    this.#lags = new Lags(sources)
  }

  start(): void {
    const { clock, timers } = this.#sources.cluster.world
    this.#countedAtMs = clock.monotonicMs()
    const nowMs = clock.now()
    this.#timer = timers.schedule((minuteAt(nowMs) + 1) * MINUTE_MS - nowMs, () => this.#endMinute())
  }

  close(): void {
    this.#timer?.cancel()
  }

  /**
   * `name` is a topic for `records` and a group for `lag`. The last value belongs to the running minute, which begins
   * at `endMs`.
   */
  read(kind: HistoryKind, name?: string): { readonly endMs: number; readonly values: readonly number[] } {
    const series = this.#series[kind]
    const past = series.read(name)
    const { total, parts, isPartial } = this.#measure(kind)
    const running = name === undefined ? total : (parts?.get(name) ?? (isPartial ? Number.NaN : 0))
    const minute = past.length === 0 ? minuteAt(this.#sources.cluster.world.clock.now()) : series.minute + 1
    return { endMs: minute * MINUTE_MS, values: [...past, running] }
  }

  /**
   * Records per second for each topic with traffic, in the last complete minute or in the current minute, whichever is
   * higher.
   */
  rates(): Map<string, number> {
    const rates = this.#series.records.newest()
    for (const [name, rate] of this.#measure('records').parts ?? []) {
      if (rate > (rates.get(name) ?? 0)) rates.set(name, rate)
    }
    return rates
  }

  #endMinute(): void {
    const { replicas } = this.#sources
    const { world } = this.#sources.cluster
    const minute = minuteAt(world.clock.now()) - 1
    for (const kind of HISTORY_KINDS) {
      if (kind !== 'lag') this.#series[kind].add(minute, this.#measure(kind))
    }
    for (const partition of replicas.partitions()) {
      if (partition.isLeader) this.#sources.queues.ages.sample(partition)
    }
    void this.#lags.measure().then((lags) => this.#series.lag.add(minute, lags))
    this.#countedBytes.bytesIn = replicas.traffic.bytesIn
    this.#countedBytes.bytesOut = replicas.traffic.bytesOut
    this.#counted.set(replicas.traffic, replicas.traffic.messagesIn)
    for (const { traffic } of replicas.topics()) {
      if (traffic.messagesIn > 0) this.#counted.set(traffic, traffic.messagesIn)
    }
    this.start()
  }

  #measure(kind: HistoryKind): MinuteMetrics {
    const { replicas } = this.#sources
    const { world } = this.#sources.cluster
    const nowMs = world.clock.monotonicMs()
    if (kind === 'lag') return this.#lags.sample()
    if (kind === 'latency') return { total: replicas.ackTimes.quantiles([QUANTILE], nowMs)[0] }
    const seconds = Math.max(SECOND_MS, nowMs - this.#countedAtMs) / SECOND_MS
    if (kind !== 'records') return { total: (replicas.traffic[kind] - this.#countedBytes[kind]) / seconds }
    const messageRate = (traffic: Traffic): number => (traffic.messagesIn - (this.#counted.get(traffic) ?? 0)) / seconds
    const parts = new Map<string, number>()
    for (const { name, traffic } of replicas.topics()) {
      if (traffic.messagesIn > 0) parts.set(name, messageRate(traffic))
    }
    return { total: messageRate(replicas.traffic), parts }
  }
}

const minuteAt = (nowMs: number): number => Math.floor((nowMs + SECOND_MS) / MINUTE_MS)
