// A worker in distributed mode. Configs, offsets and statuses are stored in topics, and a group assigns connectors and
// tasks to workers. Only the group's leader writes configs, so other workers forward such requests to it.
//
// Config changes, rebalances and mutating requests are handled serially. Running connectors and read-only requests do
// not wait for them.

import type { AdminOptions } from '@odradek/client'
import { SettingsChecks } from '../herder/checks.ts'
import type { TargetState } from '../herder/connector-state.ts'
import { exactlyOnceSupport } from '../herder/exactly-once-checks.ts'
import { ConnectorFormats } from '../herder/formats.ts'
import {
  type ClusterOperations,
  type ConnectorInfo,
  type ConnectorStatus,
  ForwardRequestError,
  type Herder,
  type RestartOptions,
  type WorkerOptions
} from '../herder/herder.ts'
import { type LoggerLevel, Loggers } from '../herder/loggers.ts'
import { checkNewFile } from '../herder/new-files.ts'
import { notStopped, patched } from '../herder/standalone.ts'
import { type Metric, toMetrics, withLabels } from '../metrics/task-metrics.ts'
import { heartbeatAgeMetric, unassignedTasksMetric, workerMetrics } from '../metrics/worker-metrics.ts'
import type { ConnectorOffset } from '../offsets/offset-store.ts'
import { alterSinkOffsets, listSinkOffsets } from '../offsets/sink-offsets.ts'
import { RestError } from '../plugins.ts'
import type { Settings } from '../settings.ts'
import { required } from '../settings.ts'
import { CONVERTERS, checkConverter } from '../worker/converters.ts'
import { sleep } from '../worker/waiting.ts'
import { workerNumber } from '../worker-settings.ts'
import { Changes } from './changes.ts'
import { type ConfigChange, type ConfigSnapshot, configRecords } from './config-state.ts'
import { ConfigStore } from './config-store.ts'
import { Fencing } from './fencing.ts'
import type { Assignment } from './group-protocol.ts'
import { ensureWorkerTopics } from './internal-topics.ts'
import { LocalWork } from './local-work.ts'
import { buildStatus, countUnassignedTasks, restartPlan } from './reports.ts'
import { REBALANCING, RequestQueue } from './request-queue.ts'
import { SessionKeys } from './session.ts'
import { OffsetTopics } from './source-offsets.ts'
import { StatusStore } from './status-store.ts'
import { isSame, TaskConfigs } from './task-configs.ts'
import { CONNECTOR, type Unit, unitKey, without } from './work.ts'
import { WorkerGroup } from './worker-group.ts'

export interface DistributedOptions extends WorkerOptions {
  /** The client settings of `kafka`, for the worker's membership in the group. */
  readonly clients: AdminOptions
  /**
   * The URL at which other workers reach this worker's REST API: `http://host:port/`. If undefined, the leader
   * generates all task configs and fences tasks without being asked.
   */
  readonly url: string | undefined
  /** Called when this worker becomes the group's leader. */
  readonly onLead?: () => void
}

const RETRY_MS = 1000
const ALTER_MS = 10_000
const LOGGER = 'org.apache.kafka.connect.runtime.distributed.DistributedHerder'

export class DistributedHerder implements Herder {
  readonly options: DistributedOptions
  readonly checks: SettingsChecks
  readonly loggers: Loggers
  readonly cluster: ClusterOperations
  readonly #clientId: string
  readonly #configs: ConfigStore
  readonly #statuses: StatusStore
  readonly #offsets: OffsetTopics
  readonly #formats: ConnectorFormats
  readonly #group: WorkerGroup
  readonly #work: LocalWork
  readonly #keys: SessionKeys
  readonly #taskConfigs: TaskConfigs
  readonly #fencing: Fencing
  readonly #requests: RequestQueue
  readonly #changes = new Changes()
  readonly #stopping = new AbortController()
  readonly #isReady = Promise.withResolvers<void>()
  /** The config snapshot of the last tick. */
  #snapshot: ConfigSnapshot
  /** The latest assignment, until it has been applied. */
  #assignment: Assignment | undefined
  /** When to trigger the scheduled rebalance, such as for work that is reserved for a departed worker. */
  #rejoinAtMs = Infinity
  #wasLeader = false
  #rebalanceCount = 0
  #sleeping = new AbortController()
  #running: Promise<Error | undefined> = Promise.resolve(undefined)

  /** Throws a ConfigError for missing or invalid settings. */
  constructor(options: DistributedOptions) {
    const { world, kafka, worker, workerId, url, clients } = options
    const wake = (): void => this.#sleeping.abort()
    const groupId = required(worker, 'group.id')
    for (const warning of CONVERTERS.flatMap((setting) => checkConverter(options, {}, setting)))
      world.logger.log('WARN', LOGGER, warning)

    const clientId = worker['client.id'] || `connect-${workerId}`
    const support = exactlyOnceSupport(worker)
    const base = {
      world,
      kafka,
      worker,
      clientId: `${worker['client.id'] || groupId}-`,
      isReadCommitted: support === 'enabled'
    }

    this.options = options
    this.#clientId = clientId
    this.checks = new SettingsChecks(options)
    this.loggers = new Loggers(world, options.levels)
    this.#requests = new RequestQueue(world, wake)
    this.#keys = new SessionKeys(world.random, worker)

    this.#configs = new ConfigStore({
      ...base,
      transactionalId: support === 'disabled' ? undefined : `connect-cluster-${groupId}`,
      stopping: this.#stopping.signal,
      onChange: (change) => this.#onChange(change)
    })
    this.#statuses = new StatusStore({ ...base, workerId, stopping: this.#stopping.signal })
    this.#offsets = new OffsetTopics(base)
    this.#formats = new ConnectorFormats(options, this.#offsets.shared)

    this.#group = new WorkerGroup({
      world,
      clients,
      worker,
      url: url ?? NO_URL,
      clientId,
      wake,
      snapshot: () => this.#takeSnapshot()
    })

    const shared = {
      options,
      configs: this.#configs,
      group: this.#group,
      keys: this.#keys,
      requests: this.#requests,
      offsets: this.#offsets
    }
    const { signal } = this.#stopping
    this.#fencing = new Fencing({
      ...shared,
      groupId,
      isEnabled: support === 'enabled',
      isLeaderDriven: url === undefined,
      signal
    })
    this.#work = new LocalWork({
      ...options,
      checks: this.checks,
      statuses: this.#statuses,
      offsets: this.#offsets,
      exactlyOnce: (unit, settings) => this.#fencing.createExactlyOnce(unit, settings)
    })
    this.#taskConfigs = new TaskConfigs({
      ...shared,
      checks: this.checks,
      formats: this.#formats,
      work: this.#work,
      signal,
      isLeaderDriven: url === undefined
    })

    this.#snapshot = this.#configs.snapshot()
    this.cluster = {
      setLevel: (logger, level) => this.#configs.report(configRecords.logger(logger, level)),
      verify: (request) => {
        if (this.#group.isSigned) this.#keys.verify(this.#configs.sessionKey, request)
      },
      putTasks: (name, tasks) => this.#requests.run(() => this.#taskConfigs.write(name, tasks)),
      fence: (name) => this.#fencing.fence(name)
    }
  }

  /** Resolves when the worker has joined the group. */
  async start(): Promise<void> {
    const { world, kafka, worker } = this.options
    const admin = kafka.admin()
    try {
      await ensureWorkerTopics(admin, worker, { world, signal: this.#stopping.signal })
    } finally {
      await admin.close()
    }
    await Promise.all([this.#configs.start(), this.#statuses.start(), this.#offsets.start()])
    this.#running = this.#run()
    const failure = await Promise.race([this.#isReady.promise, this.#running])
    if (failure !== undefined) throw failure
  }

  /** Resolves to the error if the group rejects the worker permanently, or to undefined after `stop`. */
  get ended(): Promise<Error | undefined> {
    return this.#running
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new Error('the worker stops'))
    this.#sleeping.abort()
    await this.#running
    this.#requests.close()
    await this.#work.stop(this.#work.units.values())
    await this.#group.leave()
    await Promise.all([this.#configs.stop(), this.#statuses.stop(), this.#offsets.stop()])
  }

  async metrics(): Promise<Metric[]> {
    const rebalances = toMetrics('kafka_connect_worker_rebalance_', {
      completed_rebalances_total: this.#rebalanceCount,
      rebalancing: Number(this.#requests.stage === REBALANCING)
    })
    const units = this.#work.describe()
    const assigned = toMetrics('kafka_connect_coordinator_assigned_', {
      connectors: units.connectors.length,
      tasks: units.tasks.length
    })
    return [
      ...rebalances,
      ...withLabels(assigned, { clientid: this.#clientId }),
      heartbeatAgeMetric(this.#group.silentMs),
      ...(this.#group.isLeader ? this.#unassignedMetrics() : []),
      ...(await workerMetrics(units))
    ]
  }

  #unassignedMetrics(): Metric[] {
    // Until a scheduled rebalance, tasks are unassigned on purpose.
    const isDelayed = this.options.world.clock.monotonicMs() < this.#rejoinAtMs && this.#rejoinAtMs !== Infinity
    const { view } = this.#configs
    return this.names.map((name) =>
      unassignedTasksMetric(name, isDelayed ? 0 : countUnassignedTasks(view, this.#statuses.state, name))
    )
  }

  // ---- ticks

  async #run(): Promise<Error | undefined> {
    const { world } = this.options
    const { signal } = this.#stopping
    while (!signal.aborted) {
      try {
        await this.#tick()
      } catch (error) {
        if (signal.aborted) break
        if (error instanceof GroupError) return error.cause as Error
        world.logger.log('ERROR', LOGGER, 'A herder tick failed and will be retried', error)
        await sleep(world, RETRY_MS, signal)
      }
    }
    return undefined
  }

  async #tick(): Promise<void> {
    this.#sleeping = new AbortController()
    this.#requests.stage = 'carrying out changes of the configuration'
    await this.#applyChanges()

    if (this.#group.needsJoin) await this.#join()
    if (this.#assignment !== undefined) await this.#applyAssignment(this.#assignment)
    if (this.#group.needsJoin) return

    this.#isReady.resolve()
    if (this.#group.isLeader && !this.#wasLeader) {
      // The former leader may have left before it wrote the task configs.
      this.#taskConfigs.generateAsLeader(this.#snapshot)
      this.options.onLead?.()
    }
    this.#wasLeader = this.#group.isLeader
    this.#taskConfigs.repair()

    // Only a new rebalance can show whether this worker is still the leader.
    if (this.#group.isLeader && !this.#configs.canLead)
      return this.#group.requestJoin('the config topic could not be written')
    if (this.#group.isLeader) await this.#renewKey()

    this.#requests.stage = 'handling another request'
    await this.#requests.runNext()
    if (!this.#requests.isEmpty || !this.#changes.isEmpty) return

    // Sleep until a request or config change arrives, the session key expires, or a scheduled rebalance is due.
    this.#requests.stage = 'waiting for requests'
    const { clock } = this.options.world
    const keyMs =
      this.#group.isLeader && this.#group.isSigned ? this.#keys.keyExpiry(this.#configs.sessionKey) : Infinity
    const leftMs = Math.min(this.#rejoinAtMs - clock.monotonicMs(), keyMs - clock.now())
    await sleep(this.options.world, Math.min(Math.max(leftMs, 0), MAX_SLEEP_MS), this.#sleeping.signal)

    if (clock.monotonicMs() < this.#rejoinAtMs) return
    this.#rejoinAtMs = Infinity
    this.#group.requestJoin('the wait for a missing worker has timed out')
  }

  #onChange(change: ConfigChange): void {
    if (change.kind === 'logger') this.loggers.set(change.logger, change.level as LoggerLevel['level'])
    this.#changes.add(change, this.#snapshot)
    this.#sleeping.abort()
  }

  /**
   * Takes a config snapshot. The worker reports its offset to the group, and applies the assignment to the same
   * snapshot.
   */
  #takeSnapshot(): ConfigSnapshot {
    this.#snapshot = this.#configs.snapshot()
    return this.#snapshot
  }

  /** Stops reconfigured tasks before the rebalance, so that old and new tasks never run at the same time. */
  async #applyChanges(): Promise<void> {
    if (this.#changes.isEmpty) return
    const { connectors, targets, tasks, restarts, needsRebalance } = this.#changes.take()
    this.#takeSnapshot()
    const running = this.#work.units
    await this.#work.stop(
      [...running.values()].filter(({ connector, task }) => (task === CONNECTOR ? connectors : tasks).has(connector))
    )
    for (const connector of connectors) {
      if (running.has(unitKey({ connector, task: CONNECTOR }))) this.#startConnector(connector)
    }
    for (const connector of targets) {
      this.#work.setTarget(connector, this.#snapshot.targetState(connector))
      this.#taskConfigs.generate(connector, this.#snapshot)
    }
    this.#taskConfigs.generateAsLeader(this.#snapshot)
    for (const request of restarts) await this.#restartLocally(request.connector, request)
    if (needsRebalance) this.#group.requestJoin('connectors or tasks have changed')
  }

  async #join(): Promise<void> {
    const { world } = this.options
    this.#requests.stage = REBALANCING
    if (this.#group.isEager) await this.#work.stop(this.#work.units.values())

    const assignment = await this.#group.join(this.#stopping.signal).catch((error) => {
      throw this.#stopping.signal.aborted ? error : new GroupError('the group rejected this worker', { cause: error })
    })
    if (assignment === undefined) {
      world.logger.log(
        'WARN',
        LOGGER,
        'The group coordinator is not responding. Stopping all connectors and tasks, because other workers may take them over'
      )
      await this.#work.stop(this.#work.units.values())
      this.#group.forget()
      return
    }

    this.#assignment = assignment
    this.#rebalanceCount++
    this.#statuses.generation = this.#group.generationId
    this.#rejoinAtMs = assignment.delayMs > 0 ? world.clock.monotonicMs() + assignment.delayMs : Infinity
    await this.#work.stop(assignment.revoked.values())

    if (!this.#group.isLeader) return this.#configs.resign()
    this.#deleteStaleStatuses()
    await this.#configs.claim()
  }

  async #applyAssignment({ error, configOffset, revoked }: Assignment): Promise<void> {
    const { worker, world } = this.options
    // Read the config topic at least as far as the leader had when it made the assignment.
    if (error !== 0 || this.#snapshot.offset < configOffset || !this.#configs.isCurrent) {
      const syncMs = workerNumber(worker, 'worker.sync.timeout.ms')
      while (!(await this.#configs.refresh(syncMs))) {
        this.#stopping.signal.throwIfAborted()
        world.logger.log(
          'WARN',
          LOGGER,
          `The config topic could not be read to its end within ${syncMs} ms; new work waits for it`
        )
      }
      this.#takeSnapshot()
    }

    this.#assignment = undefined
    if (error !== 0 || this.#snapshot.offset !== configOffset) {
      this.#group.requestJoin('this worker has read other configs than the leader')
      return
    }

    const started = this.#work.units
    for (const unit of without(this.#group.running, started).values()) {
      if (unit.task === CONNECTOR) this.#startConnector(unit.connector)
      else this.#startTask(unit)
    }

    this.#fencing.fenceAsLeader(this.#snapshot)
    if (revoked.size > 0) this.#group.requestJoin('connectors or tasks were revoked for other workers')
  }

  async #renewKey(): Promise<void> {
    const nowMs = this.options.world.clock.now()
    if (!this.#group.isSigned || this.#keys.keyExpiry(this.#configs.sessionKey) > nowMs) return
    await this.#configs.write([configRecords.sessionKey(this.#keys.make(nowMs))])
  }

  #deleteStaleStatuses(): void {
    const wanted = this.#configs.view.work()
    for (const unit of this.#statuses.state.units()) {
      if (!wanted.has(unitKey(unit))) this.#statuses.forget(unit)
    }
  }

  #startConnector(name: string): void {
    const settings = this.#snapshot.connectors.get(name)
    if (settings === undefined) return
    this.#work.startConnector(name, settings, this.#snapshot.targetState(name))
    this.#taskConfigs.generate(name, this.#snapshot)
  }

  #startTask(unit: Unit): void {
    const settings = this.#snapshot.taskConfigs(unit.connector)[unit.task]
    const connector = this.#snapshot.connectors.get(unit.connector)
    if (settings === undefined || connector === undefined) this.#work.failWithoutConfig(unit)
    else this.#work.startTask(unit, settings, connector, this.#snapshot.targetState(unit.connector))
  }

  async #restartLocally(name: string, options: RestartOptions): Promise<void> {
    const { restarted } = restartPlan(this.#statuses.state, name, options)
    const known = this.#snapshot.work()
    const here = restarted.filter((unit) => this.#group.running.has(unitKey(unit)) && known.has(unitKey(unit)))
    await this.#work.stop(here)
    for (const unit of here) {
      this.#statuses.report(unit, { state: 'RESTARTING' })
      if (unit.task === CONNECTOR) this.#startConnector(name)
      else this.#startTask(unit)
    }
  }

  // ---- requests

  get names(): readonly string[] {
    return [...this.#configs.view.connectors.keys()]
  }

  connectorInfo(name: string): ConnectorInfo {
    const { connectors, taskConfigs } = this.#configs.view
    const config = connectors.get(name)
    if (config === undefined) throw new RestError(404, `Connector ${name} not found`)
    const type = this.options.plugins.find(config['connector.class'] ?? '')?.type ?? 'unknown'
    return { name, config, tasks: taskConfigs(name).map((_, task) => ({ connector: name, task })), type }
  }

  /** Returns whether the cluster has the connector with exactly these settings. */
  hasConnector(settings: Settings): boolean {
    const known = this.#configs.view.connectors.get(settings.name)
    return known !== undefined && isSame(known, settings)
  }

  /** Returns undefined until a worker has reported the connector's status. */
  statusReport(name: string): Pick<ConnectorStatus, 'connector' | 'tasks'> | undefined {
    return buildStatus(this.#statuses.state, name)
  }

  connectorStatus(name: string): ConnectorStatus {
    const status = buildStatus(this.#statuses.state, name)
    if (status === undefined) throw new RestError(404, `No status found for connector ${name}`)
    return { ...status, type: this.connectorInfo(name).type }
  }

  taskConfigs(name: string): readonly Settings[] {
    this.connectorInfo(name)
    return this.#configs.view.taskConfigs(name)
  }

  create(settings: Settings, target: TargetState): Promise<ConnectorInfo> {
    return this.#runAsLeader('Only the leader can set connector configs.', async () => {
      const { name } = settings
      if (this.#configs.view.connectors.has(name)) throw new RestError(409, `Connector ${name} already exists`)
      await this.#formats.record(this.checks.validated(settings), this.checks.resolved(settings))
      const targets = target === 'RUNNING' ? [] : [configRecords.target(name, target)]
      await this.#configs.write([...targets, configRecords.connector(name, settings)])
      return { ...this.connectorInfo(name), config: settings }
    })
  }

  configure(settings: Settings): Promise<{ info: ConnectorInfo; isNew: boolean }> {
    return this.#runAsLeader('Only the leader can set connector configs.', () => this.#configure(settings))
  }

  patch(name: string, changes: Readonly<Record<string, string | null>>): Promise<ConnectorInfo> {
    return this.#runAsLeader(
      'Only the leader can set connector configs.',
      async () => (await this.#configure(checkNewFile(this, patched(this.connectorInfo(name).config, changes)))).info
    )
  }

  async #configure(settings: Settings): Promise<{ info: ConnectorInfo; isNew: boolean }> {
    const { name } = settings
    const connector = this.checks.validated(settings)
    const isNew = !this.#configs.view.connectors.has(name)
    if (isNew) await this.#formats.record(connector, this.checks.resolved(settings))
    await this.#configs.write([configRecords.connector(name, settings)])
    return { info: { ...this.connectorInfo(name), config: settings }, isNew }
  }

  delete(name: string): Promise<void> {
    return this.#runAsLeader('Only the leader can delete connector configs.', async () => {
      const { config } = this.connectorInfo(name)
      const connector = this.options.plugins.find(config['connector.class'] ?? '')
      await this.#formats.record(connector, config, { hasRun: true })
      await this.#configs.write([configRecords.connector(name, null), configRecords.target(name, null)])
    })
  }

  async setTarget(name: string, target: TargetState): Promise<void> {
    const check = (): void => {
      if (!this.#configs.view.connectors.has(name)) throw new RestError(404, `Unknown connector ${name}`)
    }
    check()
    if (target !== 'STOPPED') return this.#configs.report(configRecords.target(name, target))
    await this.#runAsLeader('Only the leader can stop a connector.', async () => {
      check()
      await this.#configs.write([configRecords.commit(name, 0), configRecords.target(name, target)])
    })
  }

  async restart(name: string, options: RestartOptions): Promise<ConnectorStatus | undefined> {
    const { includeTasks, onlyFailed } = options
    if (!includeTasks && !onlyFailed) {
      await this.#restartOne({ connector: name, task: CONNECTOR })
      return undefined
    }
    return this.#runAsLeader('Only the leader can process restart requests.', async () => {
      if (!this.#configs.view.connectors.has(name)) throw new RestError(404, `Unknown connector: ${name}`)
      const { status } = restartPlan(this.#statuses.state, name, options)
      if (status === undefined) throw new RestError(404, `Status for connector ${name} not found`)
      const { type } = this.connectorInfo(name)
      await this.#configs.write([configRecords.restart({ connector: name, ...options })])
      return { ...status, type }
    })
  }

  restartTask(name: string, task: number): Promise<void> {
    return this.#restartOne({ connector: name, task })
  }

  #restartOne(unit: Unit): Promise<void> {
    const { connector, task } = unit
    return this.#requests.run(async () => {
      if (!this.#configs.view.connectors.has(connector)) throw new RestError(404, `Unknown connector: ${connector}`)
      if (task !== CONNECTOR && this.#configs.view.taskConfigs(connector)[task] === undefined)
        throw new RestError(404, `Unknown task: ${connector}-${task}`)
      if (!this.#group.running.has(unitKey(unit))) {
        const url = this.#group.isLeader ? this.#group.findOwner(unit) : this.#group.leaderUrl
        throw new ForwardRequestError('Cannot restart what is not assigned to this member', url)
      }
      await this.#work.stop([unit])
      if (task === CONNECTOR) this.#startConnector(connector)
      else this.#startTask(unit)
    })
  }

  activeTopics(name: string): readonly string[] {
    return this.#statuses.state.activeTopics(name)
  }

  resetTopics(name: string): Promise<void> {
    return this.#statuses.forgetTopics(name)
  }

  async connectorOffsets(name: string): Promise<readonly ConnectorOffset[]> {
    const { type, config } = this.connectorInfo(name)
    if (type === 'sink') return listSinkOffsets(this.options, this.checks.resolved(config))
    const offsets = this.#offsets.of(config)
    await offsets.refresh()
    return offsets.offsetEntries(name)
  }

  async alterOffsets(name: string, given?: readonly ConnectorOffset[]): Promise<void> {
    const check = (): ConnectorInfo => {
      const info = this.connectorInfo(name)
      if (this.#configs.view.targetState(name) !== 'STOPPED' || info.tasks.length > 0) throw notStopped(name)
      return info
    }
    const message = 'Only the leader can process external offsets modification requests'
    const { type } = await this.#runAsLeader(message, check)
    if (type === 'source') await this.#fencing.fence(name)
    await this.#runAsLeader(message, async () => {
      const { config } = check()
      const changes = given ?? (await this.connectorOffsets(name)).map(({ partition }) => ({ partition, offset: null }))
      const connector = this.options.plugins.get(config['connector.class'])
      if (connector.type === 'sink') return this.#alterSink(config, changes)
      connector.checkOffsets?.(config, changes)
      await this.#offsets.of(config).put(name, changes)
    })
  }

  /** Retries, because tasks on other workers may still be leaving the sink's consumer group. */
  async #alterSink(settings: Settings, changes: readonly ConnectorOffset[]): Promise<void> {
    const { world } = this.options
    const endMs = world.clock.monotonicMs() + ALTER_MS
    for (;;) {
      try {
        return await alterSinkOffsets(this.options, this.checks.resolved(settings), changes)
      } catch (error) {
        if (error instanceof RestError || this.#stopping.signal.aborted || world.clock.monotonicMs() > endMs)
          throw error
        await sleep(world, RETRY_MS / 5, this.#stopping.signal)
      }
    }
  }

  health(): Promise<void> {
    return this.#requests.run(() => undefined)
  }

  #runAsLeader<T>(message: string, work: () => T | Promise<T>): Promise<T> {
    return this.#requests.run(() => {
      if (!this.#group.isLeader) throw new ForwardRequestError(message, this.#group.leaderUrl)
      return work()
    })
  }
}

/** Apache Kafka's workers send this URL too when they have no REST interface. */
const NO_URL = 'NOTUSED'
const MAX_SLEEP_MS = 2 ** 31 - 1

/** The group has permanently rejected this worker. */
class GroupError extends Error {}
