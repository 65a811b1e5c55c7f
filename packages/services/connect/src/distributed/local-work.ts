// Runs this worker's connectors and tasks, and writes their states to the status topic.

import { ConnectError } from '../connect-error.ts'
import type { Connector } from '../connector.ts'
import type { SettingsChecks } from '../herder/checks.ts'
import type { State, TargetState } from '../herder/connector-state.ts'
import type { WorkerOptions } from '../herder/herder.ts'
import type { LocalUnits } from '../metrics/worker-metrics.ts'
import type { Settings } from '../settings.ts'
import { createTask } from '../worker/create-task.ts'
import type { ExactlyOnce } from '../worker/exactly-once-task.ts'
import { stackTrace } from '../worker/failures.ts'
import { type RunningTask, stopTaskGracefully, type TaskHost } from '../worker/task.ts'
import { workerFlag } from '../worker-settings.ts'
import type { OffsetTopics } from './source-offsets.ts'
import type { Report, StatusStore } from './status-store.ts'
import { CONNECTOR, type Unit, unitKey, type Work } from './work.ts'

export interface LocalWorkOptions extends WorkerOptions {
  readonly checks: SettingsChecks
  readonly statuses: StatusStore
  readonly offsets: OffsetTopics
  /** Undefined when sources run without transactions. */
  exactlyOnce(unit: Unit, connector: Settings): ExactlyOnce | undefined
}

interface Started {
  readonly unit: Unit
  /** Undefined if the connector class is not installed on this worker, or if the connector failed to start. */
  readonly connector: Connector | undefined
  readonly settings: Settings
  /** Undefined for connectors, and for tasks that have failed. */
  running: RunningTask | undefined
  /** Kept after the task has failed, for its metrics. */
  lastRun?: RunningTask | undefined
  /** The last report of a running task. Its trace describes what the task omits. */
  live?: Report
}

const LOGGER = 'org.apache.kafka.connect.runtime.Worker'

export class LocalWork {
  readonly #options: LocalWorkOptions
  readonly #started = new Map<string, Started>()

  constructor(options: LocalWorkOptions) {
    this.#options = options
  }

  get units(): Work {
    return new Map([...this.#started].map(([key, { unit }]) => [key, unit]))
  }

  /** The connectors and tasks of this worker, with the states that the REST API reports. */
  describe(): LocalUnits {
    const all = Array.from(this.#started.values(), ({ unit, connector, lastRun }) => {
      const state: State = this.#options.statuses.state.get(unit)?.state ?? 'UNASSIGNED'
      return { connector: unit.connector, task: unit.task, state, plugin: connector, lastRun }
    })
    return {
      connectors: all.filter(({ task }) => task === CONNECTOR),
      tasks: all.filter(({ task }) => task !== CONNECTOR)
    }
  }

  /** Returns the connector if it runs on this worker with these settings and has not failed. */
  findConnector(name: string, settings: Settings): Connector | undefined {
    const started = this.#started.get(unitKey({ connector: name, task: CONNECTOR }))
    return started?.settings === settings ? started.connector : undefined
  }

  startConnector(name: string, settings: Settings, target: TargetState): void {
    const unit = { connector: name, task: CONNECTOR }
    const { checks, plugins, statuses } = this.#options
    let connector: Connector | undefined
    try {
      const known = plugins.get(settings['connector.class'] ?? '')
      known.check?.(checks.resolved(settings), { isStored: true })
      connector = known
      statuses.report(unit, { state: target, version: known.version })
    } catch (error) {
      this.fail(unit, settings, error as Error)
    }
    this.#started.set(unitKey(unit), { unit, connector, settings, running: undefined })
  }

  startTask(unit: Unit, settings: Settings, connectorSettings: Settings, target: TargetState): void {
    const { plugins, checks } = this.#options
    const started: Started = {
      unit,
      connector: plugins.find(connectorSettings['connector.class'] ?? ''),
      settings,
      running: undefined
    }
    this.#started.set(unitKey(unit), started)

    try {
      const running = this.#run(unit, settings, connectorSettings, (omissions) => {
        const trace = omissions && checks.conceal({ ...settings, ...connectorSettings }, omissions)
        if (started.running !== undefined) this.#reportLive(started, { trace })
      })
      started.running = running
      started.lastRun = running
      running.pause(target === 'PAUSED')
      this.#reportLive(started, { state: stateForTarget(target) })

      void running.ended.then((error) => {
        if (started.running !== running) return
        started.running = undefined
        if (error !== undefined) this.fail(unit, { ...settings, ...connectorSettings }, error)
      })
    } catch (error) {
      this.fail(unit, { ...settings, ...connectorSettings }, error as Error)
    }
  }

  /** Reports an assigned task whose config is unknown. The connector's next commit restarts it, as any other task. */
  failWithoutConfig(unit: Unit): void {
    const { world, statuses } = this.#options
    const error = new ConnectError(
      `Task ${unit.connector}-${unit.task} cannot start, because its config is missing from the compacted config topic. It starts when the connector's task configs have been written again`
    )
    this.#started.set(unitKey(unit), { unit, connector: undefined, settings: {}, running: undefined })
    world.logger.log('ERROR', LOGGER, error.message)
    statuses.reportIfCurrent(unit, { state: 'FAILED', trace: stackTrace(error) })
  }

  /** Resolves when all have stopped, or after the graceful shutdown timeout. */
  async stop(units: Iterable<Unit>): Promise<void> {
    const { statuses } = this.#options
    const stopped = [...units].map(async (unit) => {
      const started = this.#started.get(unitKey(unit))
      if (started === undefined) return
      this.#started.delete(unitKey(unit))
      const { running, connector } = started
      started.running = undefined
      if (running !== undefined) await stopTaskGracefully(this.#options, unit, running)
      else if (unit.task !== CONNECTOR) return
      statuses.reportIfCurrent(unit, { state: 'UNASSIGNED', version: connector?.version })
    })
    await Promise.all(stopped)
    await statuses.flush()
  }

  /** Pauses or resumes the connector and its tasks on this worker. */
  setTarget(name: string, target: TargetState): void {
    const { statuses } = this.#options
    for (const started of this.#started.values()) {
      const { unit, connector, running } = started
      if (unit.connector !== name || connector === undefined) continue
      if (unit.task === CONNECTOR) statuses.report(unit, { state: target, version: connector.version })
      else if (running !== undefined) {
        running.pause(target === 'PAUSED')
        this.#reportLive(started, { state: stateForTarget(target) })
      }
    }
  }

  fail(unit: Unit, settings: Settings, error: Error): void {
    const { checks, statuses, plugins } = this.#options
    const what = unit.task === CONNECTOR ? 'the connector' : `task ${unit.task}`
    checks
      .redactingContext(settings)
      .world.logger.log(
        'ERROR',
        LOGGER,
        `${unit.connector}: ${what} failed, and stays stopped until it is restarted`,
        error
      )
    const trace = checks.conceal(settings, stackTrace(error))
    statuses.reportIfCurrent(unit, {
      state: 'FAILED',
      trace,
      version: plugins.find(settings['connector.class'] ?? '')?.version
    })
  }

  #reportLive(started: Started, change: Partial<Report>): void {
    started.live = { state: 'RUNNING', version: started.connector?.version, ...started.live, ...change }
    this.#options.statuses.report(started.unit, started.live)
  }

  #run(unit: Unit, settings: Settings, connectorSettings: Settings, onOmissions: TaskHost['onOmissions']): RunningTask {
    const { checks, plugins, offsets, statuses, worker, exactlyOnce } = this.#options
    const connector = plugins.get(connectorSettings['connector.class'] ?? '')
    const host: TaskHost = {
      ...this.#options,
      ...checks.redactingContext(connectorSettings),
      offsets: offsets.of(connectorSettings),
      onOmissions,
      resolve: (given) => checks.resolved(given),
      onTopic: !workerFlag(worker, 'topic.tracking.enable')
        ? () => undefined
        : (id, topic) => statuses.addTopic(topic, id)
    }
    // Task configs may omit the settings that the worker reads, such as converters and transforms.
    const whole = checks.resolved({ ...connectorSettings, ...settings })
    const duties = connector.type === 'source' ? exactlyOnce(unit, connectorSettings) : undefined
    return createTask(host, { id: unit, connector, settings: whole, connectorSettings, exactlyOnce: duties })
  }
}

/** Tasks have no STOPPED state: a stopped connector's tasks count as running until they are shut down. */
function stateForTarget(target: TargetState): State {
  return target === 'PAUSED' ? 'PAUSED' : 'RUNNING'
}
