// The metrics of a worker. It reports only the connectors and tasks that it runs, so sums over workers are exact.

import type { Connector } from '../connector.ts'
import type { State } from '../herder/connector-state.ts'
import type { RunningTask } from '../worker/task.ts'
import { type Metric, toMetrics, withLabels } from './task-metrics.ts'

interface LocalUnit {
  readonly connector: string
  readonly state: State
}

interface LocalConnector extends LocalUnit {
  /** Undefined if the connector failed to start. */
  readonly plugin: Connector | undefined
}

interface LocalTask extends LocalUnit {
  readonly task: number
  /** The task's latest run, which keeps its counts after a failure. */
  readonly lastRun: RunningTask | undefined
}

export interface LocalUnits {
  readonly connectors: readonly LocalConnector[]
  readonly tasks: readonly LocalTask[]
}

export async function workerMetrics({ connectors, tasks }: LocalUnits): Promise<Metric[]> {
  const byConnector = new Map<string, State[]>(connectors.map(({ connector }) => [connector, []]))
  for (const { connector, state } of tasks) {
    byConnector.getOrInsert(connector, []).push(state)
  }

  return [
    ...toMetrics('kafka_connect_worker_', { connector_count: connectors.length, task_count: tasks.length }),
    ...connectors.flatMap(connectorMetrics),
    ...[...byConnector].flatMap(([connector, states]) => withLabels(countStates(states), { connector })),
    ...(await Promise.all(tasks.map(taskMetrics))).flat()
  ]
}

/** A worker that is cut off stops its tasks, so their series cannot report the outage. */
export function heartbeatAgeMetric(ageMs: number): Metric {
  return { name: 'odradek_connect_heartbeat_age_seconds', value: ageMs / 1000 }
}

/** Only the leader reports this, for the whole cluster, because such tasks are in no worker's other series. */
export function unassignedTasksMetric(connector: string, count: number): Metric {
  return { name: 'odradek_connect_unassigned_tasks', labels: { connector }, value: count }
}

function connectorMetrics({ connector, state, plugin }: LocalConnector): Metric[] {
  const attributes = {
    status: state.toLowerCase(),
    ...(plugin && { connector_class: plugin.name, connector_type: plugin.type, connector_version: plugin.version })
  }
  return Object.entries(attributes).map(([label, text]) => ({
    name: `kafka_connect_connector_${label}`,
    labels: { connector, [label]: text },
    value: 1
  }))
}

function countStates(states: readonly State[]): Metric[] {
  const count = (state: State): number => states.filter((each) => each === state).length
  return toMetrics('kafka_connect_worker_connector_', {
    total_task_count: states.length,
    running_task_count: count('RUNNING'),
    paused_task_count: count('PAUSED'),
    failed_task_count: count('FAILED'),
    unassigned_task_count: count('UNASSIGNED'),
    restarting_task_count: count('RESTARTING'),
    // A deleted task leaves the metrics at once.
    destroyed_task_count: 0
  })
}

async function taskMetrics({ connector, task, state, lastRun }: LocalTask): Promise<Metric[]> {
  const status = { name: 'kafka_connect_connector_task_status', labels: { status: state.toLowerCase() }, value: 1 }
  const counts = (await lastRun?.metrics?.()) ?? []
  return withLabels([status, ...counts], { connector, task: String(task) })
}
