// Chart metrics that the console samples itself, once a minute: all metrics for Apache Kafka, whose brokers keep no
// history, and any lag that Odradek's brokers cannot compute. Each sample costs a few requests, so sampling stops as
// soon as the brokers' metrics are complete.
import { DaySeries, MINUTE_MS, type MinuteMetrics, topicPartitionKey } from '@odradek/base'
import type { TimerHandle } from '@odradek/world'
import type { Clients, Partition } from './clients.ts'
import { listGroupOffsets, readLags } from './groups.ts'
import { hasCompleteHistory, type Points, type SampleKind } from './history.ts'

/** The shortest pause between two samples, as a multiple of their duration. */
const PAUSES_MIN = 50
/**
 * While nobody views the charts, the sampling interval is one minute for every this many partitions and groups, so that
 * the cost does not grow with the cluster.
 */
const IDLE_ITEMS_PER_MINUTE = 250
/** The charts count as being viewed for this long after a series was last read. */
const VISIT_MS = 10 * MINUTE_MS

export class Samples {
  readonly #clients: Clients
  readonly #series = { records: new DaySeries(), lag: new DaySeries(), latency: new DaySeries() }
  #ends = new Map<string, number>()
  #endsAtMs: number | undefined
  #timer: TimerHandle | undefined
  #state: 'idle' | 'running' | 'closed' = 'idle'
  #readAtMs = Number.NEGATIVE_INFINITY
  /** The partitions and groups of the last sample, minus IDLE_ITEMS_PER_MINUTE for each tick since then. */
  #unpaidItems = 0

  constructor(clients: Clients) {
    this.#clients = clients
  }

  get isRunning(): boolean {
    return this.#state === 'running'
  }

  /** Samples for as long as the brokers' metrics are incomplete. */
  start(): void {
    if (this.#state !== 'idle') return
    this.#state = 'running'
    void this.#tick()
  }

  close(): void {
    this.#state = 'closed'
    this.#timer?.cancel()
  }

  /** `name` is a topic or a group. Without it, returns the total. */
  read(kind: SampleKind, name?: string): Points {
    this.#readAtMs = this.#clients.world.clock.monotonicMs()
    const series = this.#series[kind]
    return {
      endMs: series.minute * MINUTE_MS,
      values: series.read(name).map((value) => (Number.isNaN(value) ? null : value))
    }
  }

  /** The records per second of each topic in the last sample. */
  rates(): Map<string, number> {
    return this.#series.records.newest()
  }

  async #tick(): Promise<void> {
    const { clock, timers } = this.#clients.world
    const startMs = clock.monotonicMs()
    this.#unpaidItems -= IDLE_ITEMS_PER_MINUTE
    // An unreachable cluster leaves a gap in the series.
    if (this.#unpaidItems <= 0 || startMs - this.#readAtMs <= VISIT_MS) await this.#sampleIfNeeded().catch(() => {})
    if (!this.isRunning) return
    // Samples of a very large cluster take longer, and are therefore less frequent.
    const pauseMs = Math.max(MINUTE_MS - (clock.now() % MINUTE_MS), PAUSES_MIN * (clock.monotonicMs() - startMs))
    this.#timer = timers.schedule(pauseMs, () => void this.#tick())
  }

  async #sampleIfNeeded(): Promise<void> {
    if (!(await hasCompleteHistory(this.#clients))) await this.sample()
    else if (this.isRunning) this.#state = 'idle'
  }

  async sample(): Promise<void> {
    const { admin, catalog, world } = this.#clients
    const latencyMs = await this.#latency()
    const listed = await catalog.list()
    this.#unpaidItems = listed.summary.partitions
    const partitions = listed.partitions.filter(({ leader }) => leader !== undefined)
    const { values } = await admin
      .listOffsets(partitions.map(({ topic, partition }) => ({ topic, partition, spec: 'latest' })))
      .outcomes()
    const minute = Math.floor(world.clock.now() / MINUTE_MS)
    const ends = new Map(Array.from(values, ([key, { offset }]) => [key, offset]))
    const nowMs = world.clock.monotonicMs()
    this.#series.latency.add(minute, { total: latencyMs })
    if (this.#endsAtMs !== undefined)
      this.#series.records.add(minute, this.#rates(partitions, ends, (nowMs - this.#endsAtMs) / 1000))
    this.#ends = ends
    this.#endsAtMs = nowMs
    this.#series.lag.add(minute, await this.#lags(ends, new Set(listed.partitions.map(topicPartitionKey))))
  }

  /** The round trip of a small request. The first request may have to open a connection, and is not counted. */
  async #latency(): Promise<number> {
    const { admin, world } = this.#clients
    await admin.describeCluster()
    const startMs = world.clock.monotonicMs()
    await admin.describeCluster()
    return world.clock.monotonicMs() - startMs
  }

  #rates(partitions: readonly Partition[], ends: ReadonlyMap<string, number>, seconds: number): MinuteMetrics {
    const parts = new Map<string, number>()
    let total = 0
    for (const one of partitions) {
      const before = this.#ends.get(topicPartitionKey(one))
      const after = ends.get(topicPartitionKey(one))
      // The offsets of a recreated topic start again at 0.
      if (before === undefined || after === undefined || after < before) continue
      const rate = (after - before) / seconds
      parts.set(one.topic, (parts.get(one.topic) ?? 0) + rate)
      if (!one.topic.startsWith('__')) total += rate
    }
    return { total, parts }
  }

  async #lags(ends: ReadonlyMap<string, number>, existing: ReadonlySet<string>): Promise<MinuteMetrics> {
    const groups = await listGroupOffsets(this.#clients.admin)
    this.#unpaidItems += groups.length
    const served = groups.flatMap(({ offsets }) => offsets).filter((one) => ends.has(topicPartitionKey(one)))
    const { lagAt } = await readLags(this.#clients.admin, served)
    const parts = new Map<string, number>()
    for (const { groupId, offsets } of groups) {
      // A partition that does not respond leaves a gap (NaN), because a lower lag would look like progress.
      const lag = offsets
        .filter((one) => existing.has(topicPartitionKey(one)))
        .reduce((sum, one) => sum + (lagAt(one) ?? Number.NaN), 0)
      parts.set(groupId, lag)
    }
    return { total: parts.values().reduce((sum, lag) => sum + lag, 0), parts }
  }
}
