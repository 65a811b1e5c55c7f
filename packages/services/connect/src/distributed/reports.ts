// Builds the status of a connector and its tasks in the REST API's format.

import type { ConnectorStatus, RestartOptions, StateInfo } from '../herder/herder.ts'
import type { ConfigSnapshot } from './config-state.ts'
import type { Status, StatusState } from './status-state.ts'
import { CONNECTOR, type Unit } from './work.ts'

type Report = Omit<ConnectorStatus, 'type'>

function toStateInfo({ state, workerId, version, trace }: Status): StateInfo {
  return { state, worker_id: workerId, ...(version === null ? {} : { version }), ...(trace === null ? {} : { trace }) }
}

/** Undefined when no worker has reported the connector. */
export function buildStatus(statuses: StatusState, name: string): Report | undefined {
  const connector = statuses.get({ connector: name, task: CONNECTOR })
  if (connector === undefined) return undefined
  return {
    name,
    connector: toStateInfo(connector),
    tasks: statuses.taskConfigs(name).map(({ task, status }) => ({ id: task, ...toStateInfo(status) }))
  }
}

/** Counts the tasks that should run, but that no worker has started or reported as failed. */
export function countUnassignedTasks(configs: ConfigSnapshot, statuses: StatusState, connector: string): number {
  if (configs.targetState(connector) !== 'RUNNING') return 0
  if (configs.lacksTaskConfigs(connector)) return configs.committedTasks(connector)?.count ?? 0
  const states = configs.taskConfigs(connector).map((_, task) => statuses.get({ connector, task })?.state)
  return states.filter((state) => state === undefined || state === 'UNASSIGNED').length
}

/** Returns the connector and tasks to restart, and the status to send in the response. */
export function restartPlan(
  statuses: StatusState,
  name: string,
  { includeTasks, onlyFailed }: RestartOptions
): { readonly restarted: readonly Unit[]; readonly status: Report | undefined } {
  const status = buildStatus(statuses, name)
  if (status === undefined) return { restarted: [], status }
  const begun = <I extends StateInfo>(info: I): I =>
    !onlyFailed || info.state === 'FAILED' ? { ...info, state: 'RESTARTING' } : info
  const planned = {
    ...status,
    connector: begun(status.connector),
    tasks: includeTasks ? status.tasks.map(begun) : status.tasks
  }
  const units = [{ ...planned.connector, id: CONNECTOR }, ...planned.tasks]
  const restarted = units.flatMap(({ id, state }) => (state === 'RESTARTING' ? [{ connector: name, task: id }] : []))
  return { restarted, status: planned }
}
