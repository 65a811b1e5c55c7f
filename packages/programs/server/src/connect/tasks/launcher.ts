// Runs a task in a separate process. A thread is not enough: V8 aborts the whole process on some heap overflows, and a
// thread's resource limits exclude buffers. The task's Kafka clients also run in that process, so the IPC channel
// carries only offsets, fencing and log messages, never records.

import { totalmem } from 'node:os'
import type { Health, HealthOptions } from '@odradek/client'
import {
  formatOffset,
  type Metric,
  parseOffset,
  type RunningTask,
  type Settings,
  type TaskHost,
  type TaskLauncher,
  type TaskSpec,
  taskIsolation,
  taskPluginNames,
  workerNumber
} from '@odradek/connect'
import { endsWithin, type Timers, type World } from '@odradek/world'
import { Child, programPath } from '../../services/supervisor.ts'
import {
  type Assignment,
  Channel,
  errorWithTrace,
  REASON_FD,
  type SerializedOffsets,
  type TaskCalls,
  type TaskConfigsRequest,
  type TaskConfigsResponse,
  type WorkerCalls
} from './channel.ts'

const LOGGER = 'org.apache.kafka.connect.runtime.Worker'
const PING_MS = 1000
/** Half of the default timeout of a Kubernetes probe. */
const HEALTH_MS = 500
/** A standalone worker handles no other change while it waits for task configs. */
const TASK_CONFIGS_MS_MAX = 30_000
const STALL_WARNING_MS = 10_000
/** The heap's share of the task's memory limit. The rest is for buffers, code and the young generation. */
const HEAP_SHARE = 0.75
const MEMORY = 'odradek.task.memory.max.bytes'
const STALL = 'odradek.task.stall.timeout.ms'

interface LauncherOptions {
  readonly worker: Settings
  readonly providers: Settings
  /** The entry files from `plugin.path`, by plug-in name. */
  readonly packageFiles: ReadonlyMap<string, readonly string[]>
}

type Code = Pick<Assignment, 'packageFiles' | 'providers'>

export function createLauncher({ worker, providers, packageFiles }: LauncherOptions): TaskLauncher {
  const isolation = taskIsolation(worker)
  const running = new Set<TaskProcess>()
  const launch: TaskLauncher = (host, spec) => {
    const files = new Set(taskPluginNames(host, spec).flatMap((name) => packageFiles.get(name) ?? []))
    const isIsolated = isolation === 'all' || (isolation === 'packages' && files.size > 0)
    if (!isIsolated) return undefined

    const task = new TaskProcess(host, spec, { packageFiles: [...files], providers })
    running.add(task)
    void task.ended.then(() => running.delete(task))
    return task
  }
  launch.health = async (options) => {
    const reports = await Promise.all(Array.from(running, (task) => task.health(options)))
    return reports.filter((report) => report !== undefined)
  }
  return launch
}

/** The default limit is capped at half of the machine's or container's memory, to leave room for the worker. */
function memoryBytesMax(worker: Settings): number {
  const machineBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
  return Math.min(workerNumber(worker, MEMORY), worker[MEMORY] === undefined ? machineBytes / 2 : Infinity)
}

function startProcess(program: string, heapBytesMax: number): Child {
  return new Child(programPath(`connect/tasks/${program}`), {
    heapBytesMax,
    execArgv: process.execArgv,
    serialization: 'advanced',
    stdio: ['inherit', 'inherit', 'inherit', 'ipc', 'pipe']
  })
}

export async function requestTaskConfigs(
  { timers }: World,
  worker: Settings,
  call: Omit<TaskConfigsRequest, 'workerPid' | 'memoryBytesMax'>
): Promise<readonly Settings[]> {
  const request: TaskConfigsRequest = { ...call, workerPid: process.pid, memoryBytesMax: memoryBytesMax(worker) }
  const child = startProcess('configs-program', request.memoryBytesMax * HEAP_SHARE)
  const timeoutMs = Math.min(workerNumber(worker, STALL), TASK_CONFIGS_MS_MAX)
  let timer: ReturnType<Timers['schedule']> | undefined
  try {
    return await new Promise((resolve, reject) => {
      const fail = (why: string): void => reject(new Error(`${call.name} has generated no task configs: ${why}`))
      void child.ended.then((how) => fail(`its process exited (${how})`))
      // Ignore unrelated messages, which the connector's libraries may send for a process manager.
      child.on('message', (response: TaskConfigsResponse | null) => {
        if (response?.odradek === 'tasks') resolve(response.tasks)
        else if (response?.odradek === 'error') reject(errorWithTrace(response.trace))
      })
      timer = timers.schedule(timeoutMs, () => fail(`it took longer than ${timeoutMs} ms`))
      child.send(request)
    })
  } finally {
    timer?.cancel()
    void child.kill()
  }
}

class TaskProcess implements RunningTask {
  readonly #host: TaskHost
  readonly #spec: TaskSpec
  readonly #memoryBytesMax: number
  readonly #child: Child
  readonly #channel: Channel<WorkerCalls, TaskCalls>
  #timer: ReturnType<Timers['schedule']> | undefined
  /** How long the last ping has gone unanswered. Counts timer ticks, so that a suspended machine is not a stall. */
  #stalledMs = 0
  #isAssigned = false
  #metrics: readonly Metric[] = []
  #outcome: { readonly error: Error | undefined } | undefined
  readonly ended: Promise<Error | undefined>

  constructor(host: TaskHost, spec: TaskSpec, code: Code) {
    this.#host = host
    this.#spec = spec
    this.#memoryBytesMax = memoryBytesMax(host.worker)
    this.#child = startProcess('program', this.#memoryBytesMax * HEAP_SHARE)
    this.#channel = new Channel(this.#child, this.#calls(code))
    this.ended = this.#awaitExit()
  }

  pause(isPaused: boolean): void {
    this.#channel.notify('pause', isPaused)
  }

  async stop(): Promise<void> {
    if (this.#isAssigned) this.#channel.notify('stop')
    else this.#kill(undefined)
    await this.ended
  }

  cancel(): void {
    this.#kill(new Error('the task did not stop in time, and was cancelled'))
  }

  /** Undefined if the process does not respond. `#watch` handles a blocked event loop. */
  async health(options: HealthOptions): Promise<Health | undefined> {
    if (!this.#isAssigned || this.#stalledMs > PING_MS) return undefined
    const { promise, resolve } = Promise.withResolvers<Health | undefined>()
    const timer = this.#host.world.timers.schedule(HEALTH_MS, () => resolve(undefined))
    this.#channel.call('health', options).then(resolve, () => resolve(undefined))
    return promise.finally(() => timer.cancel())
  }

  /** Returns the last known metrics if the process has exited or does not respond. */
  async metrics(): Promise<readonly Metric[]> {
    if (!this.#isAssigned || this.#outcome !== undefined || this.#stalledMs > PING_MS) return this.#metrics
    const updated = this.#channel.call('metrics').then(
      (metrics) => {
        this.#metrics = metrics
      },
      () => undefined
    )
    await endsWithin(this.#host.world, updated, HEALTH_MS)
    return this.#metrics
  }

  #kill(error: Error | undefined): void {
    this.#outcome ??= { error }
    void this.#child.kill()
  }

  async #awaitExit(): Promise<Error | undefined> {
    let reason = ''
    this.#child.output(REASON_FD)?.on('data', (text) => {
      reason = `${reason}${text}`.slice(0, 200)
    })
    const how = await this.#child.ended
    this.#timer?.cancel()
    const limit = `${MEMORY} (${Math.floor(this.#memoryBytesMax)})`
    const isAborted = how === 'SIGABRT' || how === 'SIGTRAP' || how === 'exit code 134'
    const message =
      reason === ''
        ? `the task's process exited (${how})${isAborted ? `; its heap may have outgrown ${limit}` : ''}`
        : `the task used ${reason} bytes of memory, which is more than ${limit}`
    this.#outcome ??= { error: new Error(message) }
    return this.#outcome.error
  }

  #watch(): void {
    const { world, worker } = this.#host
    const { connector, task } = this.#spec.id
    const timeoutMs = workerNumber(worker, STALL)
    if (this.#stalledMs === 0)
      void this.#channel.call('ping').then(() => {
        this.#stalledMs = 0
      })
    else if (this.#stalledMs === STALL_WARNING_MS)
      world.logger.log(
        'WARN',
        LOGGER,
        `${connector}: task ${task} has blocked the event loop for ${STALL_WARNING_MS} ms`
      )
    if (this.#stalledMs >= Math.max(timeoutMs, PING_MS))
      this.#kill(new Error(`the task blocked the event loop for longer than ${STALL} (${timeoutMs})`))
    this.#stalledMs += PING_MS
    this.#timer = world.timers.schedule(PING_MS, () => this.#watch())
  }

  #calls(code: Code): WorkerCalls {
    const { world, worker, onTopic } = this.#host
    const { id, connector, settings, connectorSettings, exactlyOnce } = this.#spec
    const offsets = exactlyOnce?.offsets ?? this.#host.offsets
    return {
      assignment: () => {
        this.#isAssigned = true
        if (this.#outcome === undefined) this.#watch()
        return {
          id: { connector: id.connector, task: id.task },
          connector: connector.name,
          settings,
          worker,
          ...code,
          connectorSettings,
          workerPid: process.pid,
          exactlyOnce: exactlyOnce && {
            transactionalId: exactlyOnce.transactionalId,
            offsetsTopic: exactlyOnce.offsetsTopic
          },
          memoryBytesMax: this.#memoryBytesMax,
          isDebugLogged: world.logger.isEnabled('DEBUG', LOGGER)
        }
      },
      log: (level, logger, message, trace) =>
        world.logger.log(level, logger, message, trace === undefined ? undefined : errorWithTrace(trace)),
      onTopics: (topics) => {
        for (const topic of topics) onTopic(id, topic)
      },
      readOffset: async (partition) => {
        await offsets.refresh()
        const offset = await offsets.get(id.connector, parseOffset(partition))
        return offset && formatOffset(offset)
      },
      writeOffsets: async (texts) => {
        // Drop the offsets of a cancelled task, which could overwrite those of its replacement.
        if (this.#outcome === undefined) await offsets.put(id.connector, parseOffsets(texts))
      },
      copyOffsets: (texts) => exactlyOnce?.copy(parseOffsets(texts)),
      deleteCopies: async (texts) => exactlyOnce?.deleteCopies(parseOffsets(texts)),
      fence: async () => exactlyOnce?.fence(),
      verify: async () => exactlyOnce?.verify(),
      onFinalMetrics: (metrics) => {
        this.#metrics = metrics
      },
      onEnd: (trace) => {
        this.#outcome ??= { error: trace === undefined ? undefined : errorWithTrace(trace) }
      }
    }
  }
}

const parseOffsets = (texts: SerializedOffsets) =>
  texts.map(([partition, offset]) => ({ partition: parseOffset(partition), offset: parseOffset(offset) }))
