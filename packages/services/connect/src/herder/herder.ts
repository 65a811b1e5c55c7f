// The interface through which the REST API controls a standalone or distributed worker.

import type { Kafka } from '@odradek/client'
import type { TlsOptions, World } from '@odradek/world'
import { ConnectError } from '../connect-error.ts'
import type { ConnectorOffset } from '../offsets/offset-store.ts'
import type { Plugins } from '../plugins.ts'
import type { Settings } from '../settings.ts'
import type { TaskLauncher } from '../worker/create-task.ts'
import type { SettingsChecks } from './checks.ts'
import type { State, TargetState } from './connector-state.ts'
import type { LoggerLevels, Loggers } from './loggers.ts'

export interface WorkerOptions {
  readonly world: World
  readonly kafka: Kafka
  readonly worker: Settings
  readonly plugins: Plugins
  /** The `host:port` of the worker's REST API. */
  readonly workerId: string
  /** Replaces references to secrets in a connector's settings. The secrets are never shown. */
  readonly resolve?: (settings: Settings) => Settings
  readonly launch?: TaskLauncher
  /** The levels of the world's logger, if they can be changed. */
  readonly levels?: LoggerLevels
  /** TLS options for requests to other workers over HTTPS. Default: the CAs that the runtime trusts. */
  readonly forwardingTls?: () => Promise<TlsOptions>
  /** Whether the REST API has a listener beyond loopback. */
  readonly isExposed?: boolean
}

export interface ConnectorInfo {
  readonly name: string
  readonly config: Settings
  readonly tasks: readonly { readonly connector: string; readonly task: number }[]
  readonly type: 'source' | 'sink' | 'unknown'
}

export interface StateInfo {
  readonly state: State
  readonly worker_id: string
  readonly version?: string
  readonly trace?: string
}

export interface TaskStateInfo extends StateInfo {
  readonly id: number
}

export interface ConnectorStatus {
  readonly name: string
  readonly connector: StateInfo
  readonly tasks: readonly TaskStateInfo[]
  readonly type: ConnectorInfo['type']
}

export interface RestartOptions {
  readonly includeTasks: boolean
  readonly onlyFailed: boolean
}

/** A request from another worker, with the signature that proves its membership in the cluster. */
export interface Signed {
  readonly body: string
  readonly signature: string | undefined
  readonly algorithm: string | undefined
}

/** Methods throw a RestError with the status of the response, or a ForwardRequestError. */
export interface Herder {
  readonly options: WorkerOptions
  readonly checks: SettingsChecks
  readonly loggers: Loggers
  readonly names: readonly string[]
  connectorInfo(name: string): ConnectorInfo
  connectorStatus(name: string): ConnectorStatus
  taskConfigs(name: string): readonly Settings[]
  create(settings: Settings, target: TargetState): Promise<ConnectorInfo>
  configure(settings: Settings): Promise<{ readonly info: ConnectorInfo; readonly isNew: boolean }>
  /** A null value removes the setting. */
  patch(name: string, changes: Readonly<Record<string, string | null>>): Promise<ConnectorInfo>
  delete(name: string): Promise<void>
  setTarget(name: string, target: TargetState): Promise<void>
  /** Resolves to the new status if `includeTasks` or `onlyFailed` is set. */
  restart(name: string, options: RestartOptions): Promise<ConnectorStatus | undefined>
  restartTask(name: string, task: number): Promise<void>
  activeTopics(name: string): readonly string[]
  resetTopics(name: string): void | Promise<void>
  connectorOffsets(name: string): Promise<readonly ConnectorOffset[]>
  /** Null offsets are deleted; without `offsets` all are deleted. */
  alterOffsets(name: string, offsets?: readonly ConnectorOffset[]): Promise<void>
  /** Resolves when the worker can handle requests. */
  health(): Promise<void>
  /** Only distributed workers have these methods. */
  readonly cluster?: ClusterOperations
}

export interface ClusterOperations {
  setLevel(logger: string, level: string): Promise<void>
  /** Throws for a request that does not come from a worker of the cluster. */
  verify(request: Signed): void
  /** On the leader: stores the task configs that the connector's worker has generated. */
  putTasks(name: string, tasks: readonly Settings[]): Promise<void>
  /** On the leader: fences the connector's earlier tasks before an exactly-once task starts. */
  fence(name: string): Promise<void>
}

/** The request must be forwarded to another worker. */
export class ForwardRequestError extends ConnectError {
  override readonly name = 'RequestTargetException'
  /** Undefined while the group rebalances. */
  readonly url: string | undefined

  constructor(message: string, url: string | undefined) {
    super(message)
    this.url = url
  }
}
