// Starts a task of any kind, in this process or through the worker's launcher.

import type { Health, HealthOptions } from '@odradek/client'
import type { Connector } from '../connector.ts'
import { list, type Settings } from '../settings.ts'
import { CONVERTERS } from './converters.ts'
import { type ExactlyOnce, ExactlyOnceTask } from './exactly-once-task.ts'
import { RenewedTask } from './renewed-task.ts'
import { SinkTask } from './sink-task.ts'
import { SourceTask } from './source-task.ts'
import type { RunningTask, TaskHost, TaskId } from './task.ts'

export interface TaskSpec {
  readonly id: TaskId
  readonly connector: Connector
  /** The task's settings, with secrets resolved. */
  readonly settings: Settings
  /** The connector's settings, with secret references unresolved. */
  readonly connectorSettings: Settings
  readonly exactlyOnce?: ExactlyOnce | undefined
}

/** Runs a task outside the worker's process. Returns undefined if the task should run in-process. */
export interface TaskLauncher {
  (host: TaskHost, spec: TaskSpec): RunningTask | undefined
  /** Returns the health of the launched tasks. */
  health?(options: HealthOptions): Promise<readonly Health[]>
}

export function createTask(host: TaskHost & { readonly launch?: TaskLauncher }, spec: TaskSpec): RunningTask {
  const { id, connector, settings, exactlyOnce } = spec
  const launched = host.launch?.(host, spec)
  if (launched !== undefined) return launched
  if (connector.type === 'sink') return new SinkTask(host, id, connector, settings)
  return exactlyOnce === undefined
    ? new SourceTask(host, id, connector, settings)
    : new RenewedTask(host.world, id, () => new ExactlyOnceTask(host, id, connector, settings, exactlyOnce))
}

/** The names of the connector, converters, transforms and predicates whose code the task runs. */
export function taskPluginNames({ plugins, worker }: TaskHost, { connector, settings }: TaskSpec): string[] {
  const types = (setting: string): string[] =>
    list(settings[setting]).map((alias) => settings[`${setting}.${alias}.type`] ?? '')
  return [
    connector,
    ...CONVERTERS.map((setting) => plugins.findPart('converter', settings[setting] ?? worker[setting] ?? '')),
    ...types('transforms').map((type) => plugins.findPart('transformation', type)),
    ...types('predicates').map((type) => plugins.findPart('predicate', type))
  ].flatMap((plugin) => plugin?.name ?? [])
}
