// The stand-alone MirrorMaker 2: `clusters = a, b`, `a->b.enabled = true`. Each pair of clusters has a Connect worker
// that uses the target cluster. Several processes with the same settings share the work. Progress is stored in the same
// topics and formats as in Java's MirrorMaker.
//
// The workers' group, config topic and status topic are separate from Java's, because Java's workers do not understand
// the task configs of these connectors.

import { createHash } from 'node:crypto'
import { isQuoted, QUOTES_HINT } from '@odradek/base'
import { Kafka, KafkaError } from '@odradek/client'
import { adminConfigDefinitions } from '@odradek/config'
import {
  ConfigError,
  type Connector,
  DistributedHerder,
  flag,
  heartbeatAgeMetric,
  list,
  type Metric,
  Plugins,
  type Settings,
  sleep,
  withLabels,
  withPrefix,
  workerNumber
} from '@odradek/connect'
import { endsWithin, type Network, type World } from '@odradek/world'
import { mirrorCheckpoints } from './checkpoints.ts'
import { Lease } from './failover/lease.ts'
import { describeTakeover, type Takeover } from './failover/marker.ts'
import { mirrorHeartbeats } from './heartbeats.ts'
import { LogReader } from './log-reader.ts'
import { ClusterPair, checkPair, clientSettings, type FlowWorld } from './pair.ts'
import { findNewlyReversedTopics, reversalAdvice } from './reversal.ts'
import { isScheduled, isUnavailable } from './schedule.ts'
import { topicSettings } from './settings.ts'
import { mirrorSource } from './source.ts'
import { TaskRestarts } from './task-restarts.ts'
import { findFatalSettings } from './warnings.ts'
import { readWorkerState, summarizeTrace } from './worker-state.ts'

const BYTES = 'org.apache.kafka.connect.converters.ByteArrayConverter'
const WATCH_MS = 1000
const CONFIGURE_ATTEMPTS = 5
const CONFIGURE_RETRY_MS = 3000
const LOGGER = 'org.apache.kafka.connect.mirror.MirrorMaker'
/** The time that a worker gets to store its positions and leave its group. */
const WORKER_STOP_MS = 10_000
const CLOSE_MS = 3000
const START_RETRY_MS = 5000

export interface Route {
  readonly source: string
  readonly target: string
  /** The settings of each connector of the flow. */
  readonly settings: Settings
  /** A disabled flow only transfers heartbeats. */
  readonly isEnabled: boolean
}

/** Registers a client or a lease that has to be closed. */
type Track = (opened: Kafka | Lease) => void

interface FlowWorker {
  readonly route: Route
  readonly herder: DistributedHerder
  readonly kafka: Kafka
}

export function mirrorConnectors(world: FlowWorld, version: string): Connector[] {
  return [mirrorSource(world, version), mirrorCheckpoints(world, version), mirrorHeartbeats(world, version)]
}

/** The flows for records and heartbeats. */
export function parseRoutes(properties: Settings): Route[] {
  if (isQuoted(properties.clusters ?? '')) throw new ConfigError(`clusters: ${QUOTES_HINT}`)
  const clusters = list(properties.clusters)
  if (clusters.length < 2) throw new ConfigError('clusters: list the clusters, separated by commas')
  for (const cluster of clusters) {
    if (properties[`${cluster}.bootstrap.servers`] === undefined) {
      throw new ConfigError(`Missing required configuration "${cluster}.bootstrap.servers" which has no default value.`)
    }
  }
  const routes = clusters.flatMap((source) =>
    clusters.flatMap((target): Route[] => {
      if (source === target) return []
      const { enabled: _, ...settings } = flowSettings(properties, clusters, source, target)
      const name = `${source}->${target}.enabled`
      const isEnabled = isOn(properties, name in properties ? name : 'enabled', false)
      return isEnabled || isOn(settings, 'emit.heartbeats.enabled', true)
        ? [{ source, target, settings, isEnabled }]
        : []
    })
  )
  if (!routes.some(({ isEnabled }) => isEnabled))
    throw new ConfigError(`no replication flow is enabled: set ${clusters[0]}->${clusters[1]}.enabled = true`)
  return routes
}

/**
 * Treats a value such as `false # comment` as false, as Java's MirrorMaker does. Any other invalid value is an error,
 * because it may have been meant to enable the flow.
 */
function isOn(settings: Settings, name: string, byDefault: boolean): boolean {
  return !/^(false\b|$)/i.test(settings[name]?.trim() ?? '-') && flag(settings, name, byDefault)
}

/** A flow's settings override the global settings. */
function flowSettings(properties: Settings, clusters: readonly string[], source: string, target: string): Settings {
  // Each process may have its own metrics listener, which must not count as a change of the flow.
  const general = Object.entries(properties).filter(
    ([name]) =>
      name !== 'odradek.metrics.listener' &&
      !name.includes('->') &&
      !clusters.some((cluster) => name.startsWith(`${cluster}.`))
  )
  const under = (prefix: string, to: string): [string, string][] =>
    Object.entries(withPrefix(properties, prefix)).map(([name, value]) => [to + name, value])
  const shared = general.filter(([name]) => /^(security|ssl|sasl)\./.test(name))
  return {
    // A cluster may be called `source`, so that these names also look like settings of that cluster.
    'source.cluster.alias': properties['source.cluster.alias'] ?? source,
    'target.cluster.alias': properties['target.cluster.alias'] ?? target,
    ...Object.fromEntries(general),
    ...Object.fromEntries(
      ['source', 'target'].flatMap((side) => shared.map(([name, value]) => [`${side}.cluster.${name}`, value]))
    ),
    ...Object.fromEntries(under(`${source}.`, 'source.cluster.')),
    ...Object.fromEntries(under(`${target}.`, 'target.cluster.')),
    ...withPrefix(properties, `${source}->${target}.`)
  }
}

/** The target cluster's settings also configure the flow's worker, for example `east.producer.compression.type`. */
export function workerSettings(source: string, settings: Settings): Settings {
  const given = { ...settings, ...withPrefix(settings, 'target.cluster.') }
  return {
    'offset.flush.interval.ms': '10000',
    // The target topic's max.message.bytes should be the only size limit. This value is the default of buffer.memory.
    'producer.max.request.size': '33554432',
    ...given,
    'key.converter': BYTES,
    'value.converter': BYTES,
    'header.converter': BYTES,
    'group.id': `${source}-mm2-odradek`,
    'offset.storage.topic': given['offset.storage.topic']?.trim() ?? `mm2-offsets.${source}.internal`,
    'config.storage.topic': `mm2-odradek-configs.${source}.internal`,
    'status.storage.topic': `mm2-odradek-status.${source}.internal`
  }
}

export class MirrorMaker {
  readonly #world: World
  readonly #version: string
  readonly #routes: readonly Route[]
  readonly #resolve: (settings: Settings) => Settings
  readonly #workers: FlowWorker[] = []
  /** The clients and leases to close at shutdown. */
  readonly #open = new Set<Kafka | Lease>()
  /** The flows that a failover has stopped, each with the shutdown of its worker. */
  readonly #takenOver = new Map<Route, Promise<void> | undefined>()
  /** The flows that have not started yet, each with the monotonic time of its first attempt. */
  readonly #starting = new Map<Route, number>()
  readonly #stopping = new AbortController()
  readonly #failed = Promise.withResolvers<Error | undefined>()

  /** `resolve` replaces references to secrets. */
  constructor(
    world: World,
    version: string,
    routes: readonly Route[],
    resolve = (settings: Settings): Settings => settings
  ) {
    this.#world = world
    this.#version = version
    this.#routes = routes
    this.#resolve = resolve
  }

  /** A flow whose target is unavailable starts later. The startup fails only if that leaves no enabled flow. */
  async start(): Promise<void> {
    for (const { settings } of this.#routes) checkPair(this.#resolve(settings))
    const errors = await Promise.all(this.#routes.map((route) => this.#tryRoute(route)))
    const enabled = errors.filter((_, at) => this.#routes[at].isEnabled)
    const needed = enabled.length > 0 ? enabled : errors
    if (needed.length > 0 && !needed.includes(undefined)) throw needed[0]

    for (const [at, route] of this.#routes.entries())
      void this.#retryRoute(route, errors[at]).catch((error) => this.#failed.resolve(error))
  }

  /** Returns the error if the target is unavailable, after closing what the attempt has opened. */
  async #tryRoute(route: Route): Promise<Error | undefined> {
    const opened: (Kafka | Lease)[] = []
    if (!this.#starting.has(route)) this.#starting.set(route, this.#world.clock.monotonicMs())
    try {
      await this.#startRoute(route, (each) => {
        opened.push(each)
        this.#open.add(each)
      })
      this.#starting.delete(route)
      return undefined
    } catch (error) {
      if (!isUnavailable(error)) throw error
      const at = this.#workers.findIndex((each) => each.route === route)
      if (at >= 0) await stopWithin(this.#world, this.#workers.splice(at, 1)[0], WORKER_STOP_MS)
      await endsWithin(this.#world, Promise.allSettled(opened.map((each) => each.close())), CLOSE_MS)
      for (const each of opened) this.#open.delete(each)
      return error
    }
  }

  async #retryRoute(route: Route, firstError: Error | undefined): Promise<void> {
    const { signal } = this.#stopping
    for (let error = firstError; error !== undefined && !signal.aborted;) {
      const message = `${route.source}->${route.target} could not start, and will be retried: ${error.message}`
      this.#world.logger.log('WARN', LOGGER, message)
      await sleep(this.#world, START_RETRY_MS, signal)
      if (!signal.aborted) error = await this.#tryRoute(route)
    }
  }

  /**
   * Resolves with the reason when a worker can no longer be a member of its group, or when a task of this process has
   * failed permanently, or when every enabled flow has been taken over.
   */
  failure(): Promise<Error | undefined> {
    return this.#failed.promise
  }

  /** The state of each connector, by flow. */
  status(): { route: string; connector: string; state: string; error?: string }[] {
    return this.#activeWorkers().flatMap(({ route: { source, target }, herder }) =>
      herder.names.map((name) => {
        const route = `${source}->${target}`
        const { connector, tasks } = herder.statusReport(name) ?? {
          connector: { state: 'UNASSIGNED' as const },
          tasks: []
        }
        const failed = [connector, ...tasks].find(({ state }) => state === 'FAILED')
        const { state, trace } = failed ?? connector
        return { route, connector: name, state, ...(trace === undefined ? {} : { error: trace.split('\n')[0] }) }
      })
    )
  }

  /** Each flow has its own worker with the same connector names, so the label `flow` tells them apart. */
  async metrics(): Promise<Metric[]> {
    const flows = this.#routes.map(async (route) => {
      // A flow that carries only heartbeats endangers no data, and its outage is also that of the opposite flow.
      const metrics = (await this.#flowMetrics(route)).filter(
        ({ name }) => route.isEnabled || !name.startsWith('odradek_')
      )
      return withLabels(metrics, { flow: `${route.source}->${route.target}` })
    })
    return (await Promise.all(flows)).flat()
  }

  async #flowMetrics(route: Route): Promise<Metric[]> {
    const sinceMs = this.#starting.get(route)
    if (sinceMs !== undefined) return [heartbeatAgeMetric(this.#world.clock.monotonicMs() - sinceMs)]
    const worker = this.#activeWorkers().find((each) => each.route === route)
    return (await worker?.herder.metrics()) ?? []
  }

  #activeWorkers(): FlowWorker[] {
    return this.#workers.filter(({ route }) => !this.#takenOver.has(route))
  }

  async #startRoute(route: Route, track: Track): Promise<void> {
    const { source } = route
    const settings = this.#resolve(route.settings)
    const clients = clientSettings(settings, 'target.cluster.', adminConfigDefinitions)
    const kafka = new Kafka({ ...clients, world: this.#world })
    track(kafka)
    const worker = workerSettings(source, settings)
    const pair = new ClusterPair(this.#world, worker)
    try {
      if (route.isEnabled) await rejectIfNew(kafka, route, worker['config.storage.topic'])
      if (route.isEnabled) await rejectIfReversed(this.#world, source, settings)
      await Promise.all([
        pair.createInternalTopic(
          kafka,
          worker['offset.storage.topic'],
          'offset.storage.replication.factor',
          topicSettings.get(worker, 'offset.storage.partitions')
        ),
        pair.createInternalTopic(kafka, worker['config.storage.topic'], 'config.storage.replication.factor'),
        pair.createInternalTopic(
          kafka,
          worker['status.storage.topic'],
          'status.storage.replication.factor',
          topicSettings.get(worker, 'status.storage.partitions')
        )
      ])
    } finally {
      await pair.close()
    }
    if (this.#stopping.signal.aborted) return
    if (!route.isEnabled) return await this.#startWorker(route, settings, this.#world.network, track)

    const lease = new Lease(this.#world, pair, worker)
    track(lease)
    const takeover = await lease.renew().catch((error) => {
      if (!this.#stopping.signal.aborted) throw error
    })
    if (this.#stopping.signal.aborted) return
    if (takeover !== undefined) {
      const failure = this.#onTakeover(route, takeover)
      if (failure !== undefined) throw failure
      return
    }

    void lease.keep().then((later) => later && this.#onTakeover(route, later))
    await this.#startWorker(route, settings, lease.network, track)
  }

  /**
   * Stops one flow. Its worker uses the rest of the lease to store its positions. Returns the failure of the process if
   * no enabled flow remains.
   */
  #onTakeover(route: Route, takeover: Takeover): Error | undefined {
    if (this.#stopping.signal.aborted) return undefined
    const message = `${route.source}->${route.target}: ${describeTakeover(takeover).join(' ')}`
    this.#world.logger.log('WARN', LOGGER, message)
    const worker = this.#workers.find((each) => each.route === route)
    this.#takenOver.set(route, worker && stopWithin(this.#world, worker, WORKER_STOP_MS))
    if (this.#routes.some((each) => each.isEnabled && !this.#takenOver.has(each))) return undefined

    const failure = new ConfigError(message)
    this.#failed.resolve(failure)
    return failure
  }

  async #startWorker(route: Route, settings: Settings, targetNetwork: Network, track: Track): Promise<void> {
    const { source, target } = route
    // After a takeover, the flow's requests time out on purpose. Logging that would suggest an outage of the target.
    const logger: World['logger'] = {
      log: (...args) => (this.#takenOver.has(route) ? undefined : this.#world.logger.log(...args)),
      isEnabled: (...args) => this.#world.logger.isEnabled(...args)
    }
    const world = { ...this.#world, logger, network: targetNetwork }
    const clients = clientSettings(settings, 'target.cluster.', adminConfigDefinitions)
    const kafka = new Kafka({ ...clients, world })
    track(kafka)

    const plugins = new Plugins()
    for (const connector of mirrorConnectors({ ...this.#world, logger, targetNetwork }, this.#version))
      plugins.add(connector)
    // Each process uses its local settings. The connector configs hold only a hash, so that changes are detected.
    const resolve = (given: Settings): Settings => ({ ...settings, enabled: String(route.isEnabled), ...given })
    const workerId = `${source}->${target}/${this.#world.random.bytes(4).toString('hex')}`
    const herder = new DistributedHerder({
      world,
      kafka,
      clients,
      worker: workerSettings(source, settings),
      plugins,
      workerId,
      url: undefined,
      resolve,
      onLead: () => void this.#configure(herder, route)
    })
    this.#workers.push({ route, herder, kafka })
    await herder.start()
    void herder.ended.then((error) => this.#takenOver.has(route) || this.#failed.resolve(error))
    void this.#watch(herder, route, workerId)
  }

  /**
   * Restarts failed tasks, and fails the process if they keep failing. There is no REST API to restart a task, and a
   * process that stays up without its task would go unnoticed.
   */
  async #watch(herder: DistributedHerder, route: Route, workerId: string): Promise<void> {
    const flow = `${route.source}->${route.target}`
    const { clock, logger } = this.#world
    const { signal } = this.#stopping
    const restarts = new TaskRestarts()
    for (; !signal.aborted && !this.#takenOver.has(route); await sleep(this.#world, WATCH_MS, signal)) {
      for (const name of herder.names) {
        for (const { id, state, worker_id: owner, trace } of herder.statusReport(name)?.tasks ?? []) {
          if (state !== 'FAILED' || owner !== workerId || signal.aborted) continue
          const task = `${flow}: task ${id} of ${name}`
          const step = restarts.onFailed(task, clock.monotonicMs())
          if (step === 'give up')
            return this.#failed.resolve(new Error(`${task} keeps failing: ${summarizeTrace(trace)}`))
          if (step === 'wait') continue
          logger.log('WARN', LOGGER, `${task} has failed, and is being restarted`)
          await herder
            .restartTask(name, id)
            .catch((error) => logger.log('WARN', LOGGER, `${task} did not start`, error))
        }
      }
    }
  }

  /**
   * The leader of a flow writes the connector configs when the settings have changed, and removes disabled connectors.
   */
  async #configure(herder: DistributedHerder, { source, target, settings, isEnabled }: Route): Promise<void> {
    const resolved = this.#resolve(settings)
    const wanted = {
      MirrorSourceConnector: isEnabled,
      MirrorCheckpointConnector: isEnabled && isScheduled(resolved, 'emit.checkpoints'),
      MirrorHeartbeatConnector: isScheduled(resolved, 'emit.heartbeats')
    }
    const { signal } = this.#stopping
    for (const [name, isWanted] of Object.entries(wanted)) {
      const connector = { name, 'connector.class': name, 'odradek.settings': digestSettings(settings) }
      for (let attempt = 1; !signal.aborted; attempt++) {
        try {
          if (!isWanted && herder.names.includes(name)) await herder.delete(name)
          if (isWanted && !herder.hasConnector(connector)) await herder.configure(connector)
          break
        } catch (error) {
          if (signal.aborted) return
          const message = `${source}->${target}: ${name} could not be configured: ${(error as Error).message}`
          this.#world.logger.log('ERROR', LOGGER, message)
          if (attempt === CONFIGURE_ATTEMPTS) return this.#failed.resolve(new Error(message, { cause: error }))
          await sleep(this.#world, CONFIGURE_RETRY_MS, signal)
        }
      }
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    const stopping = this.#activeWorkers().map((worker) => {
      const tasksMs = workerNumber(worker.herder.options.worker, 'task.shutdown.graceful.timeout.ms')
      return stopWithin(this.#world, worker, tasksMs + WORKER_STOP_MS)
    })
    await Promise.all([...stopping, ...this.#takenOver.values()])
    await endsWithin(this.#world, Promise.all(Array.from(this.#open, (each) => each.close())), CLOSE_MS)
  }
}

/** A graceful shutdown would wait minutes for a lost target, or for requests that an expired lease holds back. */
async function stopWithin(world: World, { herder, kafka }: FlowWorker, timeoutMs: number): Promise<void> {
  await endsWithin(world, Promise.allSettled([herder.stop()]), timeoutMs)
  await endsWithin(world, Promise.allSettled([kafka.close({ timeoutMs: 0 })]), CLOSE_MS)
}

/** Rejects a new flow whose settings cannot be ignored safely. A flow that has already run continues, with warnings. */
async function rejectIfNew(kafka: Kafka, { source, target, settings }: Route, configTopic: string): Promise<void> {
  const refusals = findFatalSettings(settings)
  if (refusals.length === 0) return
  await using admin = kafka.admin()
  if (!(await admin.listTopics()).has(configTopic))
    throw new ConfigError(`${source}->${target}: ${refusals.join('; ')}`)
}

/** Rejects a flow that would append replicated records to the topics that they originally came from. */
async function rejectIfReversed(world: World, source: string, settings: Settings): Promise<void> {
  const pair = new ClusterPair(world, { 'admin.timeout.ms': '15000', ...settings })
  const flow = `${pair.source}->${pair.target}`
  try {
    const keepsNames = pair.copyName('topic') === 'topic'
    if (!keepsNames) return

    const reader = new LogReader(pair, pair.targetKafka, 'read_committed')
    const { offsets } = await readWorkerState(pair, workerSettings(source, settings), reader)
    const reversed = await findNewlyReversedTopics(pair, offsets)
    if (reversed.length === 0) return

    const problem = `${flow} would append copies to their originals in ${reversed.join(', ')}`
    throw new ConfigError(`${problem}. ${reversalAdvice(source)}`)
  } catch (error) {
    // MirrorMaker has to start while its source is unavailable.
    if (!(error instanceof KafkaError)) throw error
    world.logger.log('WARN', LOGGER, `Could not check whether ${flow} reverses an earlier flow: ${error.message}`)
  } finally {
    await pair.close()
  }
}

/** A hash of the settings. Secrets are excluded, because they could be guessed from the hash. */
function digestSettings(settings: Settings): string {
  const open = Object.entries(settings).filter(([name]) => !/password|jaas|secret|token|key/i.test(name))
  return createHash('sha256').update(JSON.stringify(open.sort())).digest('hex').slice(0, 16)
}
