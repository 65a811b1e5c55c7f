// `odradek start --brokers N`: a local cluster with one process per broker, so that each broker can use a separate core
// and be killed individually. This process starts the brokers, prints their output, restarts killed brokers, serves the
// console, and stops all brokers when it exits.

import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { randomUuid } from '@odradek/base'
import type { AuditEvent } from '@odradek/broker'
import {
  clusterNodeProperties,
  controllersFor,
  loadBrokerConfig,
  portsFor,
  settingsFromEnvironment
} from '@odradek/config'
import type { LogLevel } from '@odradek/world'
import { atNextSignal, createNodeLogger, createNodeProviderSources, nextSignal } from '@odradek/world/node'
import { type FromBroker, type NodeTask, startBrokerProcess, type ToBroker } from './broker-process.ts'
import { listenAt } from './client-listener.ts'
import { checkClusterData } from './cluster-data.ts'
import { type ConsoleAddress, type ConsolePlan, clientAddressOf } from './console/node-console.ts'
import { type Declared, readDeclared } from './declared/read-declared.ts'
import { freePort } from './free-port.ts'
import { type BrokerLink, type NodeServices, serveNodeServices, stopAfterServices } from './node-services.ts'
import { registerServer } from './running-servers.ts'
import { PlanFeed } from './services/plan-feed.ts'
import type { Child } from './services/supervisor.ts'
import type { Started } from './start-options.ts'

export interface ClusterOptions {
  readonly brokers: number
  readonly port: number
  readonly host: string | undefined
  readonly data: string
  readonly isEphemeral: boolean
  readonly isInsecure?: boolean
  readonly overrides: ReadonlyMap<string, string>
  readonly logLevel: LogLevel | 'OFF'
  readonly defaultConsole: ConsoleAddress
  readonly defaultRegistry?: ConsoleAddress
  /** Called once all brokers are serving clients. */
  readonly onStarted: (started: Started) => void
}

/** A broker that exits sooner than this after startup is not restarted. */
const RESTART_UPTIME_MIN_MS = 10_000
/** Per-node settings. They are passed as overrides, so that they take precedence over environment variables. */
const PER_NODE_SETTINGS = ['process.roles', 'node.id', 'listeners', 'controller.quorum.voters', 'log.dirs']
const METRICS = 'odradek.metrics.listener'

/** Resolves to the exit code when all brokers have stopped. */
export async function startCluster(options: ClusterOptions): Promise<number> {
  const { brokers, data, isEphemeral, overrides, logLevel } = options
  const port = options.port === 0 ? await freePort('127.0.0.1', portsFor(brokers)) : options.port
  const clusterId = (isEphemeral ? undefined : await checkClusterData(data, brokers)) ?? randomUuid(randomBytes)
  const cluster = { brokers, port, controllers: controllersFor(brokers) }
  const metrics = metricsAddresses(options)

  const tasks = Array.from({ length: brokers }, (_, index): NodeTask => {
    const nodeId = index + 1
    const local = clusterNodeProperties(cluster, nodeId, join(data, `node-${nodeId}`))
    const properties = { ...local, ...listenAt(options.host, local.listeners) }
    const own = metrics.length === 0 ? overrides : new Map(overrides).set(METRICS, metrics[index])
    return {
      clusterId,
      properties,
      overrides: [...PER_NODE_SETTINGS.map((name) => [name, properties[name]] as const), ...own],
      logLevel,
      isEphemeral,
      isInsecure: options.isInsecure,
      brokers
    }
  })

  const declared = await readClusterDeclarations(tasks[0])
  const declaredTopics = declared?.forBrokers
  const nodes = tasks.map((task, index) => new NodeProcess(index + 1, { ...task, declaredTopics }))

  // Wait until all brokers serve, one has failed, or a signal arrives.
  const stopped = nextSignal()
  registerServer()
  const plans = await Promise.race([
    Promise.all(nodes.map((node) => node.start())),
    stopped.then(() => false as const),
    ...nodes.map((node) => node.whenFailed)
  ])

  let services: NodeServices | undefined
  try {
    if (plans !== false) {
      const bootstrap = nodes
        .map((_, index) => clientAddressOf({ host: options.host ?? '', port: port + index }))
        .join()
      services = await serveNodeServices(
        plans,
        { console: options.defaultConsole, registry: options.defaultRegistry },
        (event) => nodes.find(({ isUp }) => isUp)?.audit(event),
        nodes[0].link
      )
      const texts = { console: services.console?.text, registry: services.registry?.text, http: services.http?.text }
      const logger = createNodeLogger({ level: logLevel })
      const isReady =
        (await declared?.complete({ plan: plans[0], registry: services.registry, logger, stopped })) ?? true
      if (isReady) options.onStarted({ bootstrap, directories: [data], ...texts, followed: services.followed, metrics })
      await stopped
    }
  } finally {
    atNextSignal(() => {
      for (const node of nodes) node.kill()
    })
    const stopBrokers = () => Promise.all(nodes.map((node) => node.stop()))
    await Promise.all([declared?.close(), stopAfterServices(services, stopBrokers)])
  }

  return nodes.some(({ hasFailed }) => hasFailed) ? 1 : 0
}

/** Without declarations, the settings are not loaded here, and each broker reports invalid settings itself. */
async function readClusterDeclarations(task: NodeTask): Promise<Declared | undefined> {
  const { properties, overrides, brokers, isEphemeral } = task
  const given = new Map([...settingsFromEnvironment(process.env), ...overrides])
  if (!given.has('odradek.apply.files') && !given.has('odradek.apply.topics')) return undefined

  const sources = { properties, env: process.env, overrides: new Map(overrides) }
  const { config } = loadBrokerConfig({ ...sources, providers: createNodeProviderSources() })
  return readDeclared(config, { nodes: brokers, isDevelopment: true, isPersistent: !isEphemeral })
}

/**
 * The nodes share a machine, so they use consecutive metrics ports. Returns no addresses for port 0 or an invalid
 * address, which each node handles itself.
 */
function metricsAddresses({ brokers, overrides }: ClusterOptions): string[] {
  const given = overrides.get(METRICS) ?? settingsFromEnvironment(process.env).get(METRICS) ?? ''
  const [, host, first] = /^(.*):(\d+)$/.exec(given.trim()) ?? []
  return Number(first) > 0 ? Array.from({ length: brokers }, (_, index) => `${host}:${Number(first) + index}`) : []
}

class NodeProcess {
  readonly #nodeId: number
  readonly #task: NodeTask
  #child: Child | undefined
  #startedMs: number | undefined
  #isStopping = false
  #isRestarted = false
  readonly #failure = Promise.withResolvers<false>()
  readonly link: BrokerLink = {
    plans: new PlanFeed(),
    report: (status) => this.#child?.send({ type: 'services', status } satisfies ToBroker)
  }
  isUp = false
  hasFailed = false
  /** Resolves if the broker exits during startup. */
  readonly whenFailed = this.#failure.promise

  constructor(nodeId: number, task: NodeTask) {
    this.#nodeId = nodeId
    this.#task = task
  }

  /** Resolves when the broker serves clients. */
  start(): Promise<ConsolePlan> {
    const task = this.#isRestarted ? { ...this.#task, clusterId: undefined } : this.#task
    this.#startedMs = undefined
    return new Promise((resolve) => {
      const onMessage = (message: FromBroker): void => {
        if ('plan' in message) this.link.plans.publish(message.plan)
        if (message.type !== 'started') return
        this.#startedMs = performance.now()
        this.isUp = true
        if (this.#isRestarted) this.#log('is running again')
        resolve(message.plan)
      }
      this.#child = startBrokerProcess({ nodeId: this.#nodeId, task, onMessage })
      void this.#child.ended.then((how) => this.#onExit(how))
    })
  }

  audit(event: AuditEvent): void {
    this.#child?.send({ type: 'audit', event } satisfies ToBroker)
  }

  async stop(): Promise<void> {
    this.#isStopping = true
    // Send a message, because on Windows a signal would kill the broker immediately.
    this.#child?.send({ type: 'stop' } satisfies ToBroker)
    await this.#child?.ended
  }

  kill(): void {
    this.#isStopping = true
    void this.#child?.kill()
  }

  #onExit(how: string): void {
    this.isUp = false
    if (this.#isStopping) return
    if (this.#startedMs === undefined) {
      // Being killed by a signal during a restart does not count as a failure.
      this.hasFailed = !this.#isRestarted || !how.startsWith('SIG')
      this.#log(
        `has exited (${how}) during its ${this.#isRestarted ? 'restart and stays down: the others continue without it' : 'start'}`
      )
      this.#failure.resolve(false)
    } else if (this.#task.isEphemeral)
      this.#log(`has exited (${how}), and its in-memory data is lost: the others continue without it`)
    else if (performance.now() - this.#startedMs < RESTART_UPTIME_MIN_MS)
      this.#log(`has exited (${how}) right after startup and stays down: the others continue without it`)
    else {
      this.#log(`has exited (${how}) and is restarted; the others continue`)
      this.#isRestarted = true
      void this.start()
    }
  }

  #log(what: string): void {
    process.stderr.write(`Broker ${this.#nodeId} ${what}\n`)
  }
}
