// Reports the native consumer's heartbeats, from which the runner emits HEARTBEAT events, and withholds those that kafkajs
// would not have sent. With `exactFailures`, it also reports when kafkajs would have lost its session or crashed.
import type { KafkaError, Consumer as NativeConsumer } from '@odradek/client'
import { findSupervision } from '@odradek/client/internal'
import type { Clock } from '@odradek/world'
import { type Retries, retryBudgetMs, TIMER_MAX_MS } from './config.ts'
import { type Layout, Liveness } from './liveness.ts'
import type { PartitionWork } from './partition-work.ts'
import type { ConsumerRunConfig, Logger } from './types.ts'

export interface HeartbeatsInit {
  readonly native: NativeConsumer
  readonly clock: Clock
  readonly groupId: string
  readonly config: ConsumerRunConfig
  readonly retries: Retries
  readonly heartbeatIntervalMs: number
  readonly exactFailures?: { readonly sessionTimeoutMs: number }
  readonly logger: Logger
  readonly isPaused: (topic: string, partition: number) => boolean
}

export interface HeartbeatsHost {
  /** The assigned partitions, and lost ones whose handler is still running. */
  works(): readonly PartitionWork[]
  onHeartbeat(): void
  /** Called when no broker has responded within the retry budget. */
  onOutage(cause: KafkaError | undefined): void
  onExpired(): void
}

export class Heartbeats {
  /** True from the time at which kafkajs would have lost its session until the runner joins again. */
  isExpired = false
  readonly #init: HeartbeatsInit
  readonly #host: HeartbeatsHost
  readonly #liveness = new Liveness()
  #timer: ReturnType<typeof setInterval> | undefined

  constructor(init: HeartbeatsInit, host: HeartbeatsHost) {
    this.#init = init
    this.#host = host
  }

  start(): void {
    let total = this.#countHeartbeats()
    const sample = (): void => {
      const before = total
      total = this.#countHeartbeats()
      const hasResponse = total > before
      if (this.#checkLiveness(hasResponse) && hasResponse) this.#host.onHeartbeat()
    }
    this.#timer = setInterval(sample, Math.min(TIMER_MAX_MS, this.#init.heartbeatIntervalMs))
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Returns false if kafkajs would not have sent a heartbeat since the last check. */
  #checkLiveness(hasResponse: boolean): boolean {
    const { native, clock, exactFailures, retries, logger, groupId } = this.#init
    if (this.isExpired) return false

    const nowMs = clock.monotonicMs()
    const silence = this.#liveness.findSilence(this.#host.works(), this.#layout(), nowMs)
    if (exactFailures === undefined) return silence === undefined

    const obstacle = findSupervision(native)?.obstacle
    if (this.#liveness.measureOutageMs(obstacle !== undefined && !hasResponse, nowMs) >= retryBudgetMs(retries))
      this.#host.onOutage(obstacle)

    if (silence !== undefined && silence.silentMs >= exactFailures.sessionTimeoutMs) {
      const { topic, partition, handling: offset } = silence.work
      const message = `A handler has neither returned nor called heartbeat() within sessionTimeout (${exactFailures.sessionTimeoutMs} ms). The consumer leaves its group until the handler returns`
      logger.error(message, { groupId, topic, partition, offset })
      this.isExpired = true
      this.#host.onExpired()
    }
    return silence === undefined
  }

  #layout(): Layout {
    const { native, config, isPaused } = this.#init
    const cluster = findSupervision(native)
    return {
      brokerIds: [...(cluster?.current.nodes.keys() ?? [])],
      findLeader: ({ topic, partition }) => cluster?.findLeader(topic, partition)?.nodeId,
      isPaused: ({ topic, partition }) => isPaused(topic, partition),
      concurrency: config.partitionsConsumedConcurrently ?? 1
    }
  }

  #countHeartbeats(): number {
    const found = [...this.#init.native.metrics()].find(({ name }) => name === 'heartbeat-total')
    return Number(found?.value ?? 0)
  }
}
