// RPC between a worker and one of its task processes. Calls arrive in order.

import type { Health, HealthOptions } from '@odradek/client'
import { type Metric, type Settings, stackTrace, type TaskId } from '@odradek/connect'
import type { LogLevel } from '@odradek/world'

/** The file descriptor to which a task's watchdog writes its reason for killing the process. */
export const REASON_FD = 4

export interface TaskConfigsRequest {
  /** The package's entry file. */
  readonly entry: string
  readonly name: string
  readonly settings: Settings
  readonly maxTasks: number
  readonly workerPid: number
  readonly memoryBytesMax: number
}

export type TaskConfigsResponse =
  | { readonly odradek: 'tasks'; readonly tasks: readonly Settings[] }
  | { readonly odradek: 'error'; readonly trace: string }

export interface Assignment {
  readonly id: TaskId
  readonly connector: string
  readonly settings: Settings
  readonly connectorSettings: Settings
  readonly worker: Settings
  /** The worker's `config.providers` settings. The task uses them to find the secrets to redact from dead letters. */
  readonly providers: Settings
  readonly packageFiles: readonly string[]
  readonly workerPid: number
  readonly exactlyOnce: { readonly transactionalId: string; readonly offsetsTopic: string } | undefined
  readonly memoryBytesMax: number
  readonly isDebugLogged: boolean
}

/** Pairs of source partition and offset, each encoded as JSON. */
export type SerializedOffsets = readonly (readonly [partition: string, offset: string])[]

export interface WorkerCalls {
  assignment(): Assignment
  log(level: LogLevel, logger: string, message: string, trace: string | undefined): void
  onTopics(topics: readonly string[]): void
  readOffset(partition: string): Promise<string | undefined>
  writeOffsets(offsets: SerializedOffsets): Promise<void>
  copyOffsets(offsets: SerializedOffsets): void
  deleteCopies(offsets: SerializedOffsets): Promise<void>
  fence(): Promise<void>
  verify(): Promise<void>
  onFinalMetrics(metrics: readonly Metric[]): void
  onEnd(trace: string | undefined): void
}

export interface TaskCalls {
  ping(): void
  /** Undefined until the task has started. */
  health(options: HealthOptions): Health | undefined
  metrics(): Promise<readonly Metric[]>
  pause(isPaused: boolean): void
  stop(): void
}

type Calls<T> = { [Name in keyof T]: (...args: never[]) => unknown }

type Message =
  | { readonly odradek: 'call'; readonly id: number | undefined; readonly name: string; readonly args: never[] }
  | { readonly odradek: 'result'; readonly id: number; readonly value: unknown }
  | { readonly odradek: 'error'; readonly id: number; readonly error: SentError }

interface SentError {
  readonly name: string
  readonly message: string
  readonly trace: string
  readonly retriable?: true
}

interface Port {
  send?(message: Message, callback: (error: Error | null) => void): unknown
  on(event: 'message', listener: (message: unknown) => void): unknown
}

export function errorWithTrace(trace: string): Error {
  return Object.assign(new Error(trace.split('\n', 1)[0]), { stack: trace })
}

export class Channel<Local extends Calls<Local>, Remote extends Calls<Remote>> {
  readonly #port: Port
  readonly #handlers: Local
  readonly #pending = new Map<number, PromiseWithResolvers<unknown>>()
  #nextId = 0

  constructor(port: Port, own: Local) {
    this.#port = port
    this.#handlers = own
    port.on('message', (message) => this.#onMessage(message as Message | null))
  }

  /** The promise never settles if the other process has exited. */
  call<Name extends keyof Remote & string>(name: Name, ...args: Parameters<Remote[Name]>) {
    const id = this.#nextId++
    const result = Promise.withResolvers<unknown>()
    this.#pending.set(id, result)
    this.#send({ odradek: 'call', id, name, args })
    return result.promise as Promise<Awaited<ReturnType<Remote[Name]>>>
  }

  notify<Name extends keyof Remote & string>(name: Name, ...args: Parameters<Remote[Name]>): void {
    this.#send({ odradek: 'call', id: undefined, name, args })
  }

  /** Send errors are ignored, because the exit of the other process is detected separately. */
  #send(message: Message): void {
    this.#port.send?.(message, () => undefined)
  }

  /** Ignores unrelated messages, which a connector's libraries may send for a process manager. */
  #onMessage(message: Message | null): void {
    if (message?.odradek === 'call') void this.#serve(message)
    else if (message?.odradek === 'result' || message?.odradek === 'error') {
      const result = this.#pending.get(message.id)
      this.#pending.delete(message.id)
      if (message.odradek === 'result') result?.resolve(message.value)
      else {
        const { message: text, trace, ...fields } = message.error
        result?.reject(Object.assign(new Error(text), { ...fields, stack: trace }))
      }
    }
  }

  async #serve({ id, name, args }: Extract<Message, { odradek: 'call' }>): Promise<void> {
    try {
      const value = await this.#handlers[name as keyof Local](...args)
      if (id !== undefined) this.#send({ odradek: 'result', id, value })
    } catch (thrown) {
      const error = thrown instanceof Error ? thrown : new Error(String(thrown))
      if (id !== undefined)
        this.#send({
          odradek: 'error',
          id,
          error: {
            name: error.name,
            message: error.message,
            trace: stackTrace(error),
            ...('retriable' in error && error.retriable === true && { retriable: true })
          }
        })
    }
  }
}
