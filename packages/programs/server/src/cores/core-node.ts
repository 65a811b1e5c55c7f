// A node that runs one broker per core (odradek.cores). This process only supervises the brokers and serves their
// metrics.
//
// The first broker has the node's id, ports, directories and voter role. The additional brokers start after it has
// registered, so that a duplicate node.id has no side effects. The first broker starts serving last, so a response on
// the node's port means that all brokers are serving. It also stops last, because the others may need its controller.

import { setTimeout } from 'node:timers/promises'
import { getHeapStatistics } from 'node:v8'
import { OdradekError } from '@odradek/base'
import type { AuditEvent } from '@odradek/broker'
import { bindError, serveMetrics } from '@odradek/broker'
import { BrokerConfig } from '@odradek/config'
import { readClusterId } from '@odradek/metadata'
import { coreBrokerId } from '@odradek/placement'
import { exactBackoffMs, type Listener, type LogLevel, type World } from '@odradek/world'
import type { ConsolePlan } from '../console/node-console.ts'
import type { StartTopics } from '../declared/topic-creator.ts'
import { freePort, isInUse } from '../free-port.ts'
import type { BrokerLink } from '../node-services.ts'
import { CORES_LOGGER, CoreBroker } from './core-broker.ts'
import { checkCoreFolders, formatCoreFolders, removeCoreFolders } from './folders.ts'
import { checkCollisions, coreListeners, coreSettings, formatListeners, portConflictError } from './settings.ts'

/** The heap's share of a broker's memory; the rest is for buffers. V8 uses the same ratio in a container. */
const HEAP_SHARE = 0.5
const DRAIN_STEP_MS = 250
const DRAIN_REPORT_MS = 10_000

interface CoreNodeOptions {
  readonly properties: ReadonlyMap<string, string> | Readonly<Record<string, string>>
  readonly overrides?: ReadonlyMap<string, string>
  readonly logLevel?: LogLevel | 'OFF'
  readonly writeLog?: (lines: string) => void
  readonly declaredTopics?: StartTopics | undefined
  readonly world: World
  readonly config: BrokerConfig
  /** The number of cores to keep. */
  readonly count: number
  /** Surplus cores that an earlier run used, and that must be drained. */
  readonly leaving: readonly number[]
  readonly memoryBytes: number
  readonly isEphemeral: boolean
}

export class CoreNode {
  /** The node's settings, with port 0 replaced by a concrete port. */
  readonly config: BrokerConfig
  readonly #options: CoreNodeOptions
  readonly #first: CoreBroker
  /** The additional brokers, by core number. */
  readonly #additional = new Map<number, CoreBroker>()
  readonly #failure = Promise.withResolvers<never>()
  /** Rejects when the node cannot continue. */
  readonly failed = this.#failure.promise
  #plans: ConsolePlan[] = []
  #metrics: Listener | undefined
  #isStopping = false

  /** Rejects any conflict that can be detected on this machine. Writes nothing. */
  static async plan(options: CoreNodeOptions): Promise<CoreNode> {
    const further = [...Array.from({ length: options.count - 1 }, (_, index) => index + 2), ...options.leaving]
    const config = await withFixedPorts(options.config, Math.max(...further))
    checkCollisions(config, further)
    for (const core of [1, ...further]) {
      for (const endpoint of coreListeners(config, core)) {
        if (await isInUse(endpoint)) throw portConflictError(endpoint, core, 'is in use by another process')
      }
    }
    if (!options.isEphemeral) {
      for (const core of further) await checkCoreFolders(options.world.disk, config, core)
    }
    return new CoreNode({ ...options, config }, further)
  }

  private constructor(options: CoreNodeOptions, further: readonly number[]) {
    this.config = options.config
    this.#options = options
    this.#first = this.#createBroker(1)
    for (const core of further) this.#additional.set(core, this.#createBroker(core))
    this.failed.catch(() => {})
  }

  #createBroker(core: number): CoreBroker {
    const { world, config, properties, overrides = [], logLevel, writeLog, isEphemeral, leaving } = this.#options
    const { declaredTopics } = this.#options
    const count = this.#options.count + leaving.length
    const heapBytes = (this.#options.memoryBytes / count) * HEAP_SHARE
    const isHeapChosen = /--max.old.space.size/.test([process.env.NODE_OPTIONS, ...process.execArgv].join(' '))
    return new CoreBroker({
      nodeId: coreBrokerId({ nodeId: config.nodeId, core }),
      task: {
        properties: properties instanceof Map ? Object.fromEntries(properties) : properties,
        overrides: [...overrides, ...coreSettings(config, { core, count, isLeaving: leaving.includes(core) })],
        logLevel,
        isEphemeral,
        brokers: count,
        isCore: true,
        declaredTopics: declaredTopics && { ...declaredTopics, isAdditionalCore: core > 1 }
      },
      heapBytesMax: isHeapChosen || heapBytes > getHeapStatistics().heap_size_limit ? undefined : heapBytes,
      logger: world.logger,
      writeLog,
      onRegistered:
        core === 1
          ? (clusterId, voters) => this.#startAdditional(clusterId, voters).catch(this.#failure.reject)
          : undefined,
      onFailed: (reason) => this.#failure.reject(new OdradekError('BROKER_ENDED', `${reason}, so the node stops`))
    })
  }

  /** Resolves when all brokers are serving, to the console plans of the brokers that are not being drained. */
  async start(): Promise<ConsolePlan[]> {
    const { world, config, count, leaving } = this.#options
    const clusterId = await readClusterId(world.disk, config)
    await this.#serveMetrics()
    if (this.#isStopping) return []
    const plan = await this.#first.start(clusterId)
    this.#log('INFO', `Node ${config.nodeId} runs the brokers ${this.#brokers.map(({ nodeId }) => nodeId).join(', ')}`)
    if (leaving.length > 0) this.#retire().catch(this.#failure.reject)
    return [plan, ...this.#plans].slice(0, count)
  }

  get link(): BrokerLink {
    return this.#first.link
  }

  audit(event: AuditEvent): void {
    this.#brokers.find(({ isUp }) => isUp)?.audit(event)
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    await Promise.all(this.#additional.values().map((broker) => broker.stop()))
    await this.#first.stop()
    await this.#metrics?.close()
  }

  get #brokers(): CoreBroker[] {
    return [this.#first, ...this.#additional.values()]
  }

  async #startAdditional(clusterId: string, voters: readonly string[]): Promise<void> {
    // A new core has no metadata log that lists the voters, and the configured voters may all have left the quorum.
    for (const broker of this.#additional.values()) broker.addVoters(voters)

    const { world, config, isEphemeral } = this.#options
    if (!isEphemeral) {
      for (const core of this.#additional.keys()) await formatCoreFolders(world, config, core)
    }
    if (!this.#isStopping)
      this.#plans = await Promise.all(this.#additional.values().map((broker) => broker.start(clusterId)))
  }

  async #serveMetrics(): Promise<void> {
    const address = this.config.metricsListener
    if (address === undefined) return
    const { collectMetrics, collectReadiness } = await import('./metrics.ts')
    const pages = { collect: () => collectMetrics(this.#brokers), checkReady: () => collectReadiness(this.#brokers) }
    this.#metrics = await serveMetrics(this.#options.world, address, pages).catch((error) => {
      throw bindError('odradek.metrics.listener', address, error)
    })
    if (this.#isStopping) await this.#metrics.close()
    else this.#log('INFO', `Metrics at http://${address.host}:${this.#metrics.port}/metrics`)
  }

  /** Removes the surplus brokers. They keep serving until their last partition has moved, with no time limit. */
  async #retire(): Promise<void> {
    const { world, config, leaving } = this.#options
    const brokers = leaving.flatMap((core) => this.#additional.get(core) ?? [])
    const brokerIds = brokers.map(({ nodeId }) => nodeId)
    const names = `broker ${brokerIds.join(', ')}`
    const report = (obstacle: string) =>
      this.#log('WARN', `The node is configured with fewer cores, but still runs ${names}: ${obstacle}`)
    const backoff = { initialMs: DRAIN_REPORT_MS, maxMs: 360 * DRAIN_REPORT_MS }
    for (let failures = 0; ; failures++) {
      if (!(await this.#drain(brokerIds, report))) return
      await Promise.all(brokers.map((broker) => broker.stop()))
      const obstacle = await this.#first.request({ type: 'unregister', brokerIds })
      if (obstacle === undefined) break
      if (this.#isStopping) return
      report(obstacle)
      for (const broker of brokers) void broker.start()
      await setTimeout(exactBackoffMs(backoff, failures), undefined, { ref: false })
    }
    for (const core of leaving) {
      this.#additional.delete(core)
      for (const path of await removeCoreFolders(world.disk, config, core))
        this.#log('WARN', `${path} is no longer used. It has stray logs or cannot be removed: remove it yourself`)
    }
    this.#log('WARN', `All partitions have left ${names}, which the node no longer runs`)
  }

  /** Resolves to false if the node stops before the drain completes. */
  async #drain(brokerIds: readonly number[], report: (obstacle: string) => void): Promise<boolean> {
    for (let step = 0; !this.#isStopping; step++) {
      const obstacle = await this.#first.request({ type: 'drain', brokerIds })
      if (obstacle === undefined) return !this.#isStopping
      if (step % (DRAIN_REPORT_MS / DRAIN_STEP_MS) === 0) report(obstacle)
      await setTimeout(DRAIN_STEP_MS)
    }
    return false
  }

  #log(level: LogLevel, message: string): void {
    this.#options.world.logger.log(level, CORES_LOGGER, message)
  }
}

/**
 * Replaces port 0 with a free port, because the other cores' ports are derived from it and must survive a broker
 * restart.
 */
async function withFixedPorts(config: BrokerConfig, cores: number): Promise<BrokerConfig> {
  const open = config.listeners.filter(({ port }) => port === 0)
  if (open.length === 0) return config
  const span = cores * config.get('odradek.cores.port.step')
  const first = await freePort(open[0].host || '0.0.0.0', Math.min(span * open.length, 10_000))
  const fixed = config.listeners.map((each) => ({ ...each, port: each.port || first + open.indexOf(each) * span }))
  return new BrokerConfig(new Map(config.staticTexts).set('listeners', formatListeners(fixed)))
}
