// A connector and its tasks on a standalone worker, with their target and current states.

import { isDeepStrictEqual } from 'node:util'
import { endsWithin } from '@odradek/world'
import type { Connector } from '../connector.ts'
import type { Settings } from '../settings.ts'
import { createTask } from '../worker/create-task.ts'
import { type RunningTask, stopTaskGracefully, type TaskHost } from '../worker/task.ts'
import { taskConfigs } from '../worker/task-configs.ts'
import type { ConnectorFormats } from './formats.ts'

export type TargetState = 'RUNNING' | 'PAUSED' | 'STOPPED'
export type State = 'UNASSIGNED' | 'RUNNING' | 'PAUSED' | 'FAILED' | 'RESTARTING' | 'STOPPED'

type Host = TaskHost & { readonly formats: ConnectorFormats }

interface Task {
  readonly settings: Settings
  /** The settings of its last start, with secrets resolved. */
  resolved?: Settings
  running: RunningTask | undefined
  /** Kept after the task has failed, for its metrics. */
  lastRun?: RunningTask | undefined
  error: Error | undefined
  /** What the running task omits. */
  omissions?: string | undefined
}

/** Time limit for generating task configs, which blocks all other changes on a standalone worker. */
const TASK_CONFIGS_MS_MAX = 30_000
const LOGGER = 'org.apache.kafka.connect.runtime.Worker'

export class ConnectorState {
  readonly name: string
  readonly connector: Connector
  readonly settings: Settings
  target: TargetState
  error: Error | undefined
  #tasks: Task[] = []
  readonly #host: Host

  constructor(host: Host, connector: Connector, settings: Settings, target: TargetState) {
    this.#host = host
    this.name = settings.name
    this.connector = connector
    this.settings = settings
    this.target = target
  }

  get tasks(): readonly Readonly<Omit<Task, 'running'>>[] {
    return this.#tasks
  }

  get state(): State {
    return this.error === undefined ? this.target : 'FAILED'
  }

  taskState(task: number): State {
    if (this.#tasks[task].error !== undefined) return 'FAILED'
    return this.target === 'PAUSED' ? 'PAUSED' : 'RUNNING'
  }

  /**
   * Creates the task configs and starts the tasks if the target state requires it. An error becomes the connector's
   * state and is not thrown.
   */
  async start(): Promise<void> {
    this.error = undefined
    if (this.target === 'STOPPED') return
    try {
      this.#startTasks(await this.#generateTaskConfigs())
    } catch (error) {
      this.error = error as Error
      this.#log('the connector failed', this.error)
    }
  }

  /**
   * Generates the task configs again, and replaces the tasks if their configs or secrets have changed. Returns whether
   * it has replaced them. After an error, the tasks keep running.
   */
  async reconfigure(): Promise<boolean> {
    if (this.target === 'STOPPED') return false
    try {
      const configs = await this.#generateTaskConfigs()
      const wanted = configs.map((settings) => this.#resolve(settings))
      const running = this.#tasks.map(({ resolved }) => resolved)
      if (isDeepStrictEqual(wanted, running)) return false

      await this.stop()
      this.#startTasks(configs)
      return true
    } catch (error) {
      this.#log('its task configs could not be generated, so its tasks are unchanged', error as Error)
      return false
    }
  }

  async #generateTaskConfigs(): Promise<Settings[]> {
    const { formats } = this.#host
    await formats.record(this.connector, this.#host.resolve(this.settings))
    const settings = await formats.addTo(this.connector, this.settings)

    const configs = taskConfigs(this.connector, settings, (given) => this.#host.resolve(given))
    if (!(await endsWithin(this.#host.world, configs, TASK_CONFIGS_MS_MAX)))
      throw new Error(`the connector did not generate its task configs within ${TASK_CONFIGS_MS_MAX} ms`)
    return await configs
  }

  /** Task configs may omit the settings that the worker reads, such as converters and transforms. */
  #resolve(taskSettings: Settings): Settings {
    return this.#host.resolve({ ...this.settings, ...taskSettings })
  }

  #startTasks(configs: readonly Settings[]): void {
    this.#tasks = configs.map((settings) => ({ settings, running: undefined, error: undefined }))
    for (const id of this.#tasks.keys()) this.#startTask(id)
  }

  #startTask(id: number): void {
    const task = this.#tasks[id]
    const { connector, name } = this
    const taskId = { connector: name, task: id }
    task.error = undefined
    task.omissions = undefined
    const onOmissions = (description: string | undefined): void => {
      task.omissions = description
    }
    try {
      const settings = this.#resolve(task.settings)
      task.resolved = settings
      const running = createTask(
        { ...this.#host, onOmissions },
        { id: taskId, connector, settings, connectorSettings: this.settings }
      )
      task.running = running
      task.lastRun = running
      running.pause(this.target === 'PAUSED')
      void running.ended.then((error) => {
        if (task.running !== running) return
        task.running = undefined
        task.error = error
        if (error !== undefined) this.#log(`task ${id} failed, and stays stopped until it is restarted`, error)
      })
    } catch (error) {
      task.error = error as Error
      this.#log(`task ${id} could not be started`, task.error)
    }
  }

  /** Stops all tasks. */
  async stop(): Promise<void> {
    await Promise.all(this.#tasks.map((_, id) => this.#stopTask(id)))
    this.#tasks = []
  }

  async setTarget(target: TargetState): Promise<void> {
    const before = this.target
    this.target = target
    if (target === 'STOPPED') {
      await this.stop()
    } else if (before === 'STOPPED') {
      await this.start()
    } else {
      for (const { running } of this.#tasks) running?.pause(target === 'PAUSED')
    }
  }

  async restartTask(id: number): Promise<void> {
    await this.#stopTask(id)
    this.#startTask(id)
  }

  async #stopTask(id: number): Promise<void> {
    const { running } = this.#tasks[id]
    this.#tasks[id].running = undefined
    if (running !== undefined) await stopTaskGracefully(this.#host, { connector: this.name, task: id }, running)
  }

  #log(message: string, error: Error): void {
    this.#host.world.logger.log('ERROR', LOGGER, `${this.name}: ${message}`, error)
  }
}
