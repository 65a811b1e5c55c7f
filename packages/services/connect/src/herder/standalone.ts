// A standalone worker: its connectors are in memory, their offsets in a file.

import { SerialQueue } from '@odradek/base'
import type { Connector, SettingsOrigin } from '../connector.ts'
import type { Metric } from '../metrics/task-metrics.ts'
import { workerMetrics } from '../metrics/worker-metrics.ts'
import type { ConnectorOffset, OffsetStore } from '../offsets/offset-store.ts'
import { alterSinkOffsets, listSinkOffsets } from '../offsets/sink-offsets.ts'
import { RestError } from '../plugins.ts'
import type { Settings } from '../settings.ts'
import { stackTrace } from '../worker/failures.ts'
import { SettingsChecks } from './checks.ts'
import { ConnectorState, type TargetState } from './connector-state.ts'
import { ConnectorFormats } from './formats.ts'
import type { ConnectorInfo, ConnectorStatus, Herder, RestartOptions, StateInfo, WorkerOptions } from './herder.ts'
import { Loggers } from './loggers.ts'
import { checkNewFile } from './new-files.ts'

export interface HerderOptions extends WorkerOptions {
  readonly offsets: OffsetStore
}

export class StandaloneHerder implements Herder {
  readonly options: HerderOptions
  readonly checks: SettingsChecks
  readonly loggers: Loggers
  readonly #formats: ConnectorFormats
  readonly #connectors = new Map<string, ConnectorState>()
  /** The names of connectors whose creation is still queued. */
  readonly #creating = new Set<string>()
  readonly #topics = new Map<string, Set<string>>()
  /**
   * Connector changes run serially. Each change looks up its connector only when it runs, because an earlier change may
   * replace it.
   */
  readonly #changes = new SerialQueue()

  constructor(options: HerderOptions) {
    this.options = options
    this.checks = new SettingsChecks(options)
    this.#formats = new ConnectorFormats(options, options.offsets)
    this.loggers = new Loggers(options.world, options.levels)
  }

  async start(): Promise<void> {
    await this.options.offsets.start()
  }

  async stop(): Promise<void> {
    await this.#changes.run(() => Promise.all([...this.#connectors.values()].map((state) => state.stop())))
  }

  async health(): Promise<void> {}

  metrics(): Promise<Metric[]> {
    const all = [...this.#connectors.values()]
    return workerMetrics({
      connectors: all.map(({ name, state, connector }) => ({ connector: name, state, plugin: connector })),
      tasks: all.flatMap((each) =>
        each.tasks.map(({ lastRun }, task) => ({ connector: each.name, task, state: each.taskState(task), lastRun }))
      )
    })
  }

  get names(): string[] {
    return [...this.#connectors.keys()]
  }

  get(name: string, message = `Connector ${name} not found`): ConnectorState {
    const state = this.#connectors.get(name)
    if (state === undefined) throw new RestError(404, message)
    return state
  }

  connectorInfo(name: string): ConnectorInfo {
    const { settings, tasks, connector } = this.get(name)
    return { name, config: settings, tasks: tasks.map((_, task) => ({ connector: name, task })), type: connector.type }
  }

  connectorStatus(name: string): ConnectorStatus {
    const state = this.get(name, `No status found for connector ${name}`)
    const { connector, settings } = state
    const toStateInfo = (of: StateInfo['state'], error: Error | undefined, omissions?: string): StateInfo => ({
      state: of,
      worker_id: this.options.workerId,
      version: connector.version,
      ...(omissions === undefined ? {} : { trace: this.checks.conceal(settings, omissions) }),
      ...(error === undefined ? {} : { trace: this.checks.conceal(settings, stackTrace(error)) })
    })
    return {
      name,
      connector: toStateInfo(state.state, state.error),
      tasks: state.tasks.map(({ error, omissions }, id) => ({
        id,
        ...toStateInfo(state.taskState(id), error, omissions)
      })),
      type: connector.type
    }
  }

  taskConfigs(name: string): Settings[] {
    return this.get(name).tasks.map(({ settings }) => settings)
  }

  async create(settings: Settings, target: TargetState, origin?: SettingsOrigin): Promise<ConnectorInfo> {
    const { name } = settings
    if (this.#connectors.has(name) || this.#creating.has(name))
      throw new RestError(409, `Connector ${name} already exists`)
    this.#creating.add(name)
    try {
      await this.put(settings, target, origin)
    } finally {
      this.#creating.delete(name)
    }
    return this.connectorInfo(settings.name)
  }

  async configure(settings: Settings): Promise<{ info: ConnectorInfo; isNew: boolean }> {
    const { isNew } = await this.put(settings)
    return { info: this.connectorInfo(settings.name), isNew }
  }

  async patch(name: string, changes: Readonly<Record<string, string | null>>): Promise<ConnectorInfo> {
    return await this.#changes.run(async () => {
      const settings = checkNewFile(this, patched(this.get(name).settings, changes))
      await this.#replace(this.checks.validated(settings), settings)
      return this.connectorInfo(name)
    })
  }

  /** Creates or replaces a connector. */
  put(
    settings: Settings,
    target?: TargetState,
    origin?: SettingsOrigin
  ): Promise<{ state: ConnectorState; isNew: boolean }> {
    const connector = this.checks.validated(settings, origin)
    return this.#changes.run(() => this.#replace(connector, settings, target))
  }

  async #replace(connector: Connector, settings: Settings, target?: TargetState) {
    const before = this.#connectors.get(settings.name)
    await before?.stop()
    const host = {
      ...this.options,
      ...this.checks.redactingContext(settings),
      formats: this.#formats,
      resolve: (given: Settings) => this.checks.resolved(given),
      onTopic: ({ connector: of }: { connector: string }, topic: string) => this.#addTopic(of, topic)
    }
    const state = new ConnectorState(host, connector, settings, target ?? before?.target ?? 'RUNNING')
    this.#connectors.set(settings.name, state)
    await state.start()
    return { state, isNew: before === undefined }
  }

  async delete(name: string): Promise<void> {
    await this.#changes.run(async () => {
      await this.get(name).stop()
      this.#connectors.delete(name)
      this.#topics.delete(name)
    })
  }

  async setTarget(name: string, target: TargetState): Promise<void> {
    await this.#changes.run(() => this.get(name, `Unknown connector ${name}`).setTarget(target))
  }

  async restart(name: string, { includeTasks, onlyFailed }: RestartOptions): Promise<ConnectorStatus | undefined> {
    await this.#changes.run(async () => {
      const state = this.get(name, `Unknown connector: ${name}`)
      const failed = state.tasks.flatMap(({ error }, id) => (error !== undefined || !onlyFailed ? [id] : []))
      if (state.error !== undefined) {
        await state.start()
        return
      }

      const isReplaced = !onlyFailed && (await state.reconfigure())
      if (includeTasks && !isReplaced) {
        for (const id of failed) await state.restartTask(id)
      }
    })
    return includeTasks || onlyFailed ? this.connectorStatus(name) : undefined
  }

  async restartTask(name: string, id: number): Promise<void> {
    await this.#changes.run(() => {
      const state = this.get(name, `Unknown connector: ${name}`)
      if (state.tasks[id] === undefined) throw new RestError(404, `Unknown task: ${name}-${id}`)
      return state.restartTask(id)
    })
  }

  activeTopics(name: string): string[] {
    return [...(this.#topics.get(this.get(name).name) ?? [])]
  }

  resetTopics(name: string): void {
    this.#topics.delete(this.get(name).name)
  }

  #addTopic(connector: string, topic: string): void {
    this.#topics.getOrInsert(connector, new Set()).add(topic)
  }

  // ---- offsets

  async connectorOffsets(name: string): Promise<ConnectorOffset[]> {
    const { connector, settings } = this.get(name)
    return connector.type === 'source'
      ? this.options.offsets.offsetEntries(name)
      : listSinkOffsets(this.options, this.checks.resolved(settings))
  }

  async alterOffsets(name: string, offsets?: readonly ConnectorOffset[]): Promise<void> {
    await this.#changes.run(async () => {
      const { target, connector, settings } = this.get(name)
      if (target !== 'STOPPED') throw notStopped(name)
      await this.#formats.record(connector, this.checks.resolved(settings))
      const changes =
        offsets ?? (await this.connectorOffsets(name)).map(({ partition }) => ({ partition, offset: null }))
      if (connector.type === 'sink') return alterSinkOffsets(this.options, this.checks.resolved(settings), changes)
      connector.checkOffsets?.(settings, changes)
      await this.options.offsets.put(name, changes)
    })
  }
}

export function patched(settings: Settings, changes: Readonly<Record<string, string | null>>): Settings {
  const merged: Record<string, string | null> = { ...settings, ...changes }
  return Object.fromEntries(Object.entries(merged).filter((entry): entry is [string, string] => entry[1] !== null))
}

export function notStopped(name: string): RestError {
  const how = `This can be done for the specified connector by issuing a 'PUT' request to the '/connectors/${name}/stop' endpoint`
  return new RestError(400, `Connectors must be in the STOPPED state before their offsets can be modified. ${how}`)
}
