// Rereads all of the broker's logs within `odradek.scrub.interval.ms`. Otherwise, a flipped bit in an old segment would
// be noticed only by a consumer, when the other replicas may be gone. Corrupt segments are passed to `Repairs`.
//
// A pass reads the logs in name order and checkpoints its position in a file, so that a broker that restarts every day
// still reaches the last log.

import { errorText, SerialQueue } from '@odradek/base'
import { CommandSetting } from '@odradek/protocol'
import { type LogManager, SCRUB_PROGRESS_FILE, scrubSegment } from '@odradek/storage'
import { sleep, type TimerHandle } from '@odradek/world'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { counter, type Family, gauge } from '../instruments/prometheus-text.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { Repairs, SCRUB_LOGGER } from './repairs.ts'
import type { Peers } from './replica-copies.ts'

/** The delay after startup, when a node has more important work. */
const FIRST_MS = 600_000
const COMPARE_MS_MIN = 500
const COMPARE_MS_MAX = 600_000
const SAMPLES_MAX = 100
const SAVE_MS = 60_000
/** Timers are too coarse for shorter pauses. */
const PAUSE_MS_MIN = 10

interface Progress {
  /** The start of the pass, in ms since 1970. */
  readonly startedMs: number
  /** The next segment; undefined when the pass is complete. */
  readonly next?: { readonly name: string; readonly offset: number }
}

export class Scrubber {
  readonly repairs: Repairs
  #scrubbedBytes = 0
  /** The last value of odradek.scrub.request whose pass has ended, with its unchecked logs and its repairs. */
  served: { readonly request: string; readonly failures: number; readonly repairs: number } | undefined
  readonly #cluster: ClusterView
  readonly #replicas: ReplicaManager
  readonly #logs: LogManager
  readonly #closing = new AbortController()
  readonly #requested = new SerialQueue()
  #timer: TimerHandle | undefined
  #unsubscribe: (() => void) | undefined

  constructor(cluster: ClusterView, replicas: ReplicaManager, logs: LogManager, onChanged: () => void, peers?: Peers) {
    this.#cluster = cluster
    this.#replicas = replicas
    this.#logs = logs
    this.repairs = new Repairs(cluster, replicas, onChanged, peers)
  }

  get request(): string | null {
    return this.#cluster.config.get(CommandSetting.SCRUB)
  }

  start(): void {
    const { config } = this.#cluster
    this.#logs.node.onSuspect = (topicPartition) => {
      const log = this.#logs.get(topicPartition)
      if (log !== undefined) this.repairs.add(log)
    }
    this.#logs.node.correctEpochs = async ({ topic, partition }, segment, epochMismatches) => {
      const replica = this.#replicas.get(topic, partition)
      if (replica !== undefined) await this.repairs.correctEpochs(replica, segment, epochMismatches)
    }

    for (const log of this.#logs.logs()) {
      if (log.damage.health !== 'intact') this.repairs.add(log)
    }
    this.#compareGaps().catch(() => undefined)

    // A request from before startup is not served, because nobody is waiting for it.
    let { request } = this
    if (request !== null) this.served = { request, failures: [...this.#logs.logs()].length, repairs: 0 }
    this.#unsubscribe = config.subscribe(() => {
      this.repairs.retryNow()
      if (request === this.request) return
      request = this.request
      void this.#requested.run(() => this.#serveRequest())
    })

    if (config.get('odradek.scrub.bytes.per.second') > 0) this.#schedule(Math.min(FIRST_MS, this.#intervalMs / 4))
  }

  close(): void {
    this.#closing.abort()
    this.#timer?.cancel()
    this.#unsubscribe?.()
    this.repairs.close()
  }

  /** Checks all logs at full speed, and tries to repair them. Returns the number of logs that could not be checked. */
  async scrub(): Promise<number> {
    let failures = 0
    for (const partition of this.#partitions()) {
      const result = await this.#scrubLog(partition, { offset: 0, pace: this.#pacer(Infinity) })
      if (result === 'unchecked') failures++
    }
    await this.repairs.runNow()
    return failures
  }

  *metrics(): Generator<Family> {
    const { damaged, repairedCount } = this.repairs
    yield counter('odradek_scrubbed_bytes_total', this.#scrubbedBytes)
    yield counter('odradek_log_repairs_total', repairedCount)
    yield gauge('odradek_damaged_ranges', damaged.length)
    const samples = damaged
      .filter(({ hasNoCopy }) => hasNoCopy)
      .slice(0, SAMPLES_MAX)
      .map(({ topic, partition, startOffset, endOffset }) => ({
        labels: { topic, partition: String(partition), offsets: `${startOffset}-${endOffset - 1}` },
        value: endOffset - startOffset
      }))
    yield { name: 'odradek_offsets_without_copy', type: 'gauge', samples }
  }

  /** Compares the offset gaps found at startup with the other replicas, until all gaps are verified. */
  async #compareGaps(): Promise<void> {
    const unverified = [...this.#logs.logs()].filter(({ damage }) => damage.hasUnverifiedGaps)
    const isLeft = (): boolean => unverified.some(({ damage, isClosed }) => damage.hasUnverifiedGaps && !isClosed)
    for (let delayMs = COMPARE_MS_MIN; isLeft(); delayMs = Math.min(1.5 * delayMs, COMPARE_MS_MAX)) {
      await sleep(this.#cluster.world, delayMs, this.#closing.signal)
      for (const partition of this.#partitions()) {
        if (partition.log.damage.hasUnverifiedGaps) await this.repairs.compareGaps(partition)
      }
    }
  }

  async #serveRequest(): Promise<void> {
    const { request } = this
    if (request === null || request === this.served?.request) return
    const before = this.repairs.repairedCount
    const failures = await this.scrub()
    this.served = { request, failures, repairs: this.repairs.repairedCount - before }
  }

  get #intervalMs(): number {
    return this.#cluster.config.get('odradek.scrub.interval.ms')
  }

  #partitions(): Partition[] {
    return [...this.#replicas.partitions()].sort((a, b) => (a.log.name < b.log.name ? -1 : 1))
  }

  #schedule(delayMs: number): void {
    if (this.#closing.signal.aborted) return
    const { timers, clock } = this.#cluster.world
    this.#timer = timers.schedule(delayMs, async () => {
      let progress = await this.#readProgress()
      // A clock that was set back must not put off the next pass.
      const isDue = Math.abs(clock.now() - progress.startedMs) >= this.#intervalMs
      if (progress.next === undefined && isDue) progress = { startedMs: clock.now(), next: { name: '', offset: 0 } }
      await this.#continuePass(progress)
      const restMs = Math.min(progress.startedMs - clock.now(), 0) + this.#intervalMs
      this.#schedule(Math.max(restMs, Math.min(SAVE_MS, this.#intervalMs / 4)))
    })
  }

  async #continuePass({ startedMs, next }: Progress): Promise<void> {
    if (next === undefined) return

    const { clock } = this.#cluster.world
    const partitions = this.#partitions()
    const pace = this.#pacer(this.#bytesPerSecond(partitions))
    let savedMs = clock.monotonicMs()

    for (const partition of partitions.filter(({ log }) => log.name >= next.name)) {
      const { name } = partition.log
      const onSegment = async (offset: number): Promise<void> => {
        if (clock.monotonicMs() - savedMs < SAVE_MS) return
        savedMs = clock.monotonicMs()
        await this.#saveProgress({ startedMs, next: { name, offset } })
      }
      await this.#scrubLog(partition, { offset: name === next.name ? next.offset : 0, pace, onSegment })
    }

    await this.#saveProgress({ startedMs })
  }

  /** A pass aims at half of the interval, which leaves time for the reads themselves and for restarts. */
  #bytesPerSecond(partitions: readonly Partition[]): number {
    const { config, world } = this.#cluster
    // The remote copies of local segments are read too.
    const bytes = partitions.reduce((sum, { log }) => sum + log.sizeInBytes * (log.remote === undefined ? 1 : 2), 0)
    const needed = (1000 * bytes) / this.#intervalMs
    const rate = config.get('odradek.scrub.bytes.per.second')
    if (!config.isSet('odradek.scrub.bytes.per.second')) return Math.max(rate, 2 * needed)
    const advice = `Raise odradek.scrub.bytes.per.second to ${Math.ceil(needed)}, or remove it`
    if (rate < needed)
      world.logger.log('WARN', SCRUB_LOGGER, `The logs cannot be checked within odradek.scrub.interval.ms. ${advice}`)
    return rate
  }

  #pacer(bytesPerSecond: number): (bytes: number) => Promise<void> {
    const { signal } = this.#closing
    let owedMs = 0
    return async (bytes) => {
      signal.throwIfAborted()
      this.#scrubbedBytes += bytes
      owedMs += (1000 * bytes) / bytesPerSecond
      if (owedMs < PAUSE_MS_MIN) return
      await sleep(this.#cluster.world, owedMs, signal)
      owedMs = 0
    }
  }

  /** Reads the segments from `pass.offset` on. A log that is deleted meanwhile counts as checked. */
  async #scrubLog(
    partition: Partition,
    pass: { offset: number; pace: (bytes: number) => Promise<void>; onSegment?: (offset: number) => Promise<void> }
  ): Promise<'checked' | 'unchecked'> {
    const { log } = partition
    const { signal } = this.#closing
    try {
      for (const segment of log.state.segments.slice(Math.max(log.state.segmentIndexFor(pass.offset), 0))) {
        if (signal.aborted || log.directory.isStalled || log.directory.isOffline) return 'unchecked'
        if (segment.isRemoved || log.isClosed) continue
        await pass.onSegment?.(segment.baseOffset)
        const epochMismatches = await scrubSegment(log, segment, pass.pace)
        await this.repairs.correctEpochs(partition, segment, epochMismatches)
      }
      await log.remote?.scrub(pass.pace)
      return 'checked'
    } catch (error) {
      if (!signal.aborted && !log.isClosed)
        this.#cluster.world.logger.log(
          'WARN',
          SCRUB_LOGGER,
          `${log.name} could not be checked in this pass: ${errorText(error)}`
        )
      return log.isClosed ? 'checked' : 'unchecked'
    }
  }

  get #progressPath(): string {
    const directory = this.#logs.liveDirectories.find(({ isStalled }) => !isStalled)
    return `${directory?.path ?? this.#cluster.config.logDirs[0]}/${SCRUB_PROGRESS_FILE}`
  }

  /** Without a readable file a new pass is due. */
  async #readProgress(): Promise<Progress> {
    const text = String(await this.#logs.node.world.disk.readFile(this.#progressPath).catch(() => ''))
    const [, startedMs = -Infinity, name, offset] = /^(\d+)(?: (\S+) (\d+))?\n$/.exec(text) ?? []
    return { startedMs: Number(startedMs), next: name === undefined ? undefined : { name, offset: Number(offset) } }
  }

  /** Write errors are ignored, because they only make the next startup repeat some work. */
  async #saveProgress({ startedMs, next }: Progress): Promise<void> {
    if (this.#closing.signal.aborted) return
    const line = `${Math.floor(startedMs)}${next === undefined ? '' : ` ${next.name} ${next.offset}`}\n`
    await this.#logs.node.world.disk
      .writeFileAtomic(this.#progressPath, Buffer.from(line), { sync: false })
      .catch(() => undefined)
  }
}
