// Supervises the broker of one core. Once it has served clients, it is restarted whenever it exits.
import type { AuditEvent } from '@odradek/broker'
import { exactBackoffMs, type Logger } from '@odradek/world'
import { type FromBroker, type NodeTask, startBrokerProcess, type ToBroker } from '../broker-process.ts'
import type { ConsolePlan } from '../console/node-console.ts'
import type { BrokerLink } from '../node-services.ts'
import { PlanFeed } from '../services/plan-feed.ts'
import type { Child } from '../services/supervisor.ts'

export const CORES_LOGGER = 'kafka.server.Cores'
const RESTART_BACKOFF = { initialMs: 250, maxMs: 30_000 }

interface CoreBrokerOptions {
  readonly nodeId: number
  readonly task: NodeTask
  readonly heapBytesMax: number | undefined
  readonly logger: Logger
  readonly writeLog: ((lines: string) => void) | undefined
  /** The broker starts serving once the returned promise resolves. Only called before the broker has first served. */
  readonly onRegistered?: (clusterId: string, voters: readonly string[]) => Promise<unknown>
  /** The broker has exited and cannot be restarted. */
  readonly onFailed: (reason: string) => void
}

export class CoreBroker {
  readonly nodeId: number
  isUp = false
  restartCount = 0
  metricsPort: number | undefined
  readonly #link: BrokerLink = {
    plans: new PlanFeed(),
    report: (status) => this.#child?.send({ type: 'services', status } satisfies ToBroker)
  }
  readonly #options: CoreBrokerOptions
  readonly #started = Promise.withResolvers<ConsolePlan>()
  #task: NodeTask
  #hasServed = false
  #isStopped = false
  #child: Child | undefined
  #timer: NodeJS.Timeout | undefined
  /** Restarts since the broker last ran for longer than the longest backoff. */
  #recentRestarts = 0
  #onProgress: ((obstacle?: string) => void) | undefined

  constructor(options: CoreBrokerOptions) {
    this.nodeId = options.nodeId
    this.#options = options
    this.#task = options.task
  }

  get link(): BrokerLink {
    return this.#link
  }

  /**
   * Adds voters to the broker's quorum bootstrap servers, effective at its next startup. Does nothing for a static
   * quorum.
   */
  addVoters(voters: readonly string[] = []): void {
    const name = 'controller.quorum.bootstrap.servers'
    const overrides = new Map(this.#task.overrides)
    const known = overrides.get(name)?.split(',')
    if (known === undefined) return

    overrides.set(name, [...new Set([...known, ...voters])].join())
    this.#task = { ...this.#task, overrides: [...overrides] }
  }

  /** Resolves once the broker first serves clients. An in-memory broker uses `clusterId` to format its directories. */
  start(clusterId?: string): Promise<ConsolePlan> {
    const task = { ...this.#task, clusterId }
    const startedMs = performance.now()
    this.#isStopped = false
    this.#child = startBrokerProcess({ ...this.#options, task, onMessage: (message) => void this.#onMessage(message) })
    void this.#child.ended.then((how) => this.#onExit(how, performance.now() - startedMs))
    return this.#started.promise
  }

  /**
   * Runs one drain step; calls must not overlap. Resolves to a description of the remaining work, or undefined if done.
   */
  request(step: Extract<ToBroker, { brokerIds: unknown }>): Promise<string | undefined> {
    if (!this.isUp) return Promise.resolve(`broker ${this.nodeId} is down`)
    this.#send(step)
    return new Promise((resolve) => {
      this.#onProgress = resolve
    })
  }

  audit(event: AuditEvent): void {
    this.#send({ type: 'audit', event })
  }

  async stop(): Promise<void> {
    if (!this.#isStopped) this.#send({ type: 'stop' })
    this.#isStopped = true
    clearTimeout(this.#timer)
    await this.#child?.ended
  }

  #send(message: ToBroker): void {
    this.#child?.send(message)
  }

  async #onMessage(message: FromBroker): Promise<void> {
    if ('plan' in message) this.#link.plans.publish(message.plan)
    if (message.type === 'metrics') this.metricsPort = message.port
    else if (message.type === 'progress') this.#onProgress?.(message.obstacle)
    else if (message.type === 'registered') {
      if (!this.#hasServed) await this.#options.onRegistered?.(message.clusterId, message.voters)
      this.#send({ type: 'serve' })
    } else if (message.type === 'started') {
      if (this.#hasServed) this.#options.logger.log('INFO', CORES_LOGGER, `Broker ${this.nodeId} is running again`)
      this.#hasServed = true
      this.isUp = true
      this.#started.resolve(message.plan)
    }
  }

  #onExit(how: string, uptimeMs: number): void {
    const { task, logger, onFailed } = this.#options
    const ended = `Broker ${this.nodeId} has exited (${how})`
    this.isUp = false
    this.metricsPort = undefined
    this.#onProgress?.(ended)
    if (this.#isStopped) return
    if (!this.#hasServed) onFailed(`${ended} during startup`)
    else if (task.isEphemeral) onFailed(`${ended}, and its in-memory data is lost`)
    else {
      if (uptimeMs > RESTART_BACKOFF.maxMs) this.#recentRestarts = 0
      const delayMs = exactBackoffMs(RESTART_BACKOFF, this.#recentRestarts++)
      this.restartCount++
      logger.log('ERROR', CORES_LOGGER, `${ended} and is restarted in ${delayMs} ms; the others continue`)
      this.#timer = setTimeout(() => this.start(), delayMs)
    }
  }
}
