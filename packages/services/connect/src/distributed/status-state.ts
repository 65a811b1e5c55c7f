// The status topic: the states of connectors and tasks on all workers, and the topics that they use.

import type { State } from '../herder/connector-state.ts'
import { CONNECTOR, type Unit, unitKey } from './work.ts'

export interface Status {
  readonly state: State
  readonly trace: string | null
  /** The `host:port` of the worker's REST API. */
  readonly workerId: string
  /** The group generation in which the status was written. */
  readonly generation: number
  /** The version of the connector. */
  readonly version: string | null
}

const PREFIXES = { connector: 'status-connector-', task: 'status-task-', topic: 'status-topic-' } as const
const TOPIC_SEPARATOR = ':connector-'

export interface StatusRecord {
  readonly key: string
  readonly value: Buffer | null
}

export const statusRecords = {
  unit: ({ connector, task }: Unit, status: Status | null): StatusRecord => ({
    key: task === CONNECTOR ? PREFIXES.connector + connector : `${PREFIXES.task}${connector}-${task}`,
    value:
      status &&
      Buffer.from(
        JSON.stringify({
          state: status.state,
          trace: status.trace,
          worker_id: status.workerId,
          generation: status.generation,
          version: status.version
        })
      )
  }),
  topic: (topic: string, { connector, task }: Unit, discoveredMs: number | null): StatusRecord => ({
    key: `${PREFIXES.topic}${topic}${TOPIC_SEPARATOR}${connector}`,
    value:
      discoveredMs === null
        ? null
        : Buffer.from(JSON.stringify({ topic: { name: topic, connector, task, discoverTimestamp: discoveredMs } }))
  })
} as const

export class StatusState {
  readonly #units = new Map<string, { readonly unit: Unit; readonly status: Status }>()
  readonly #topics = new Map<string, Set<string>>()

  get(unit: Unit): Status | undefined {
    return this.#units.get(unitKey(unit))?.status
  }

  /** Returns the statuses of a connector's tasks, ordered by task id. */
  taskConfigs(connector: string): { readonly task: number; readonly status: Status }[] {
    return [...this.#units.values()]
      .filter(({ unit }) => unit.connector === connector && unit.task !== CONNECTOR)
      .map(({ unit, status }) => ({ task: unit.task, status }))
      .sort((a, b) => a.task - b.task)
  }

  units(): Unit[] {
    return [...this.#units.values()].map(({ unit }) => unit)
  }

  activeTopics(connector: string): string[] {
    return [...(this.#topics.get(connector) ?? [])]
  }

  hasTopic(connector: string, topic: string): boolean {
    return this.#topics.get(connector)?.has(topic) === true
  }

  /** Returns the status that stays if the record is ignored as late. Throws for a record that Connect did not write. */
  apply(key: string, value: Buffer | null): Status | undefined {
    if (key.startsWith(PREFIXES.topic)) {
      const at = key.indexOf(TOPIC_SEPARATOR)
      if (at < 0) throw new Error('the key has no connector name')
      const topic = key.slice(PREFIXES.topic.length, at)
      const connector = key.slice(at + TOPIC_SEPARATOR.length)
      const topics = this.#topics.get(connector) ?? new Set()
      if (value === null) topics.delete(topic)
      else topics.add(topic)
      this.#topics.set(connector, topics)
      return undefined
    }
    const unit = parseStatusKey(key)
    if (value === null) {
      this.#units.delete(unitKey(unit))
      return undefined
    }
    const status = parseStatus(value)
    const before = this.get(unit)
    // A late UNASSIGNED from the task's previous worker must not overwrite RUNNING from its new worker.
    const isLate =
      status.state === 'UNASSIGNED' && before?.state === 'RUNNING' && before.generation >= status.generation
    if (isLate && unit.task !== CONNECTOR && before.workerId !== status.workerId) return before
    this.#units.set(unitKey(unit), { unit, status })
    return undefined
  }
}

function parseStatusKey(key: string): Unit {
  if (key.startsWith(PREFIXES.connector)) return { connector: key.slice(PREFIXES.connector.length), task: CONNECTOR }
  const { connector, task } = /^status-task-(?<connector>.+)-(?<task>\d+)$/s.exec(key)?.groups ?? {}
  if (connector === undefined) throw new Error('the key is not a Connect key')
  return { connector, task: Number(task) }
}

function parseStatus(value: Buffer): Status {
  const {
    state,
    trace,
    worker_id: workerId,
    generation,
    version
  } = JSON.parse(value.toString()) as Record<string, unknown>
  const stringOrNull = (given: unknown): string | null => (typeof given === 'string' ? given : null)
  return {
    state: String(state) as State,
    trace: stringOrNull(trace),
    workerId: String(workerId),
    generation: Number(generation),
    version: stringOrNull(version)
  }
}
