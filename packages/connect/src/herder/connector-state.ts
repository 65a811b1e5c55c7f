// A connector and its tasks on a standalone worker, with their target and current states.

import { endsWithin } from '@odradek/world'
import type { Connector } from '../connector.ts'
import type { Settings } from '../settings.ts'
import { createTask } from '../worker/create-task.ts'
import { type RunningTask, stopTaskGracefully, type TaskHost } from '../worker/task.ts'
import { taskConfigs } from '../worker/task-configs.ts'

export type TargetState = 'RUNNING' | 'PAUSED' | 'STOPPED'
export type State = 'UNASSIGNED' | 'RUNNING' | 'PAUSED' | 'FAILED' | 'RESTARTING' | 'STOPPED'

interface Task {
  readonly settings: Settings
  running: RunningTask | undefined
  /** Kept after the task has failed, for its metrics. */
  lastRun?: RunningTask | undefined
  error: Error | undefined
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
  readonly #host: TaskHost

  constructor(host: TaskHost, connector: Connector, settings: Settings, target: TargetState) {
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
      const configs = taskConfigs(this.connector, this.settings, (given) => this.#host.resolve(given))
      if (!(await endsWithin(this.#host.world, configs, TASK_CONFIGS_MS_MAX)))
        throw new Error(`the connector did not generate its task configs within ${TASK_CONFIGS_MS_MAX} ms`)
      this.#tasks = (await configs).map((settings) => ({ settings, running: undefined, error: undefined }))
    } catch (error) {
      this.error = error as Error
      this.#log('the connector failed', this.error)
      return
    }
    this.#tasks.forEach((_, id) => {
      this.#startTask(id)
    })
  }

  #startTask(id: number): void {
    const task = this.#tasks[id]
    const { connector, name } = this
    const taskId = { connector: name, task: id }
    task.error = undefined
    try {
      // Task configs may omit the settings that the worker reads, such as converters and transforms.
      const settings = this.#host.resolve({ ...this.settings, ...task.settings })
      const running = createTask(this.#host, { id: taskId, connector, settings, connectorSettings: this.settings })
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
