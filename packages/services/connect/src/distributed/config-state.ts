// The state stored in the config topic: connectors, their task configs and target states, and the session key that
// signs inter-worker requests. Only `apply` changes it, one record at a time. Task configs take effect at their commit
// record.
//
// Compaction never changes a task config that this state returns. It can only make a connector's task configs unknown
// (`lacksTaskConfigs`), and then they have to be written again.

import type { TargetState } from '../herder/connector-state.ts'
import type { Settings } from '../settings.ts'
import { CONNECTOR, toWork, type Unit, type Work } from './work.ts'

export interface SessionKey {
  readonly key: Buffer
  readonly algorithm: string
  /** Milliseconds. */
  readonly createdMs: number
}

export interface RestartRequest {
  readonly connector: string
  readonly includeTasks: boolean
  readonly onlyFailed: boolean
}

export type ConfigChange =
  | { readonly kind: 'connector' | 'removed' | 'target' | 'tasks'; readonly connector: string }
  | { readonly kind: 'sessionKey' }
  | { readonly kind: 'rebuilt' }
  | { readonly kind: 'restart'; readonly request: RestartRequest }
  | { readonly kind: 'logger'; readonly logger: string; readonly level: string }

interface Committed {
  readonly count: number
  readonly settings: readonly Settings[]
  /** The connector settings from which these task configs were generated, if known. */
  readonly source: Settings | undefined
  /** False when compaction has removed a task config or the connector's record, so that another commit has to follow. */
  readonly isComplete: boolean
  readonly generation: number
}

const PREFIXES = {
  target: 'target-state-',
  connector: 'connector-',
  task: 'task-',
  commit: 'commit-',
  fencing: 'tasks-fencing-',
  restart: 'restart-connector-',
  logger: 'logger-cluster-'
} as const
const SESSION_KEY = 'session-key'

export interface ConfigSnapshot {
  /** The offset after the last record; -1 when there is none. */
  readonly offset: number
  readonly connectors: ReadonlyMap<string, Settings>
  targetState(connector: string): TargetState
  taskConfigs(connector: string): readonly Settings[]
  committedTasks(connector: string): Committed | undefined
  /** True when the connector may have tasks, but the records that compaction has left do not determine them. */
  lacksTaskConfigs(connector: string): boolean
  /** The number of tasks whose producers may still write; undefined when none ran exactly once. */
  taskCountRecord(connector: string): number | undefined
  /** True when task configs were committed after the last fencing. */
  needsFencing(connector: string): boolean
  /** All connectors and tasks that should run. */
  work(): Work
}

export class ConfigState {
  offset = -1
  sessionKey: SessionKey | undefined
  readonly #connectors = new Map<string, Settings>()
  readonly #targets = new Map<string, TargetState>()
  readonly #deferred = new Map<string, Map<number, Settings>>()
  readonly #committed = new Map<string, Committed>()
  readonly #fencingCounts = new Map<string, number>()
  readonly #unfenced = new Set<string>()

  /** A live view, which reflects later records. */
  get view(): ConfigSnapshot {
    return createView(
      this.offset,
      this.#connectors,
      this.#targets,
      this.#committed,
      this.#fencingCounts,
      this.#unfenced
    )
  }

  snapshot(): ConfigSnapshot {
    return createView(
      this.offset,
      new Map(this.#connectors),
      new Map(this.#targets),
      new Map(this.#committed),
      new Map(this.#fencingCounts),
      new Set(this.#unfenced)
    )
  }

  /** True when compaction can remove a record that the connector's last commit depends on. */
  isCommitExposed(connector: string): boolean {
    return this.#deferred.has(connector) || this.#committed.get(connector)?.source !== this.#connectors.get(connector)
  }

  /** Call at the end of the topic. A commit that still has no connector is that of a deleted one. */
  forgetDeleted(): void {
    for (const connector of this.#committed.keys()) {
      if (!this.#connectors.has(connector)) this.#forget(connector)
    }
  }

  /** Undefined when the record changes nothing. Throws for a record that Connect did not write. */
  apply(key: string, value: Buffer | null, offset: number): ConfigChange | undefined {
    const content = value === null ? undefined : parseContent(key, value)
    this.offset = offset + 1
    const nameAfter = (prefix: string): string => key.slice(prefix.length)
    if (key.startsWith(PREFIXES.target)) return this.#onTarget(nameAfter(PREFIXES.target), content)
    if (key.startsWith(PREFIXES.connector)) return this.#onConnector(nameAfter(PREFIXES.connector), content)
    if (key.startsWith(PREFIXES.fencing)) return this.#onFencing(nameAfter(PREFIXES.fencing), content)
    if (key.startsWith(PREFIXES.task)) return this.#onTask(nameAfter(PREFIXES.task), content)
    if (key.startsWith(PREFIXES.commit)) return this.#onCommit(nameAfter(PREFIXES.commit), content)
    if (content === undefined) return undefined
    if (key === SESSION_KEY) {
      const createdMs = Number(content['creation-timestamp'])
      this.sessionKey = {
        key: Buffer.from(String(content.key), 'base64'),
        algorithm: String(content.algorithm),
        createdMs
      }
      return { kind: 'sessionKey' }
    }
    if (key.startsWith(PREFIXES.restart)) {
      const request = {
        connector: nameAfter(PREFIXES.restart),
        includeTasks: content['include-tasks'] === true,
        onlyFailed: content['only-failed'] === true
      }
      return { kind: 'restart', request }
    }
    if (key.startsWith(PREFIXES.logger))
      return { kind: 'logger', logger: nameAfter(PREFIXES.logger), level: String(content.level) }
    throw new Error('the key is not a Connect key')
  }

  #onTarget(connector: string, content: Content | undefined): ConfigChange | undefined {
    const before = this.#targets.get(connector)
    if (content === undefined) {
      this.#targets.delete(connector)
      return undefined
    }
    // Workers before 3.5 do not know STOPPED, and read `state`.
    const state = content['state.v2'] ?? content.state
    const target = state === 'STARTED' ? 'RUNNING' : state
    if (target !== 'RUNNING' && target !== 'PAUSED' && target !== 'STOPPED')
      throw new Error(`${state} is not a target state`)
    this.#targets.set(connector, target)
    return target === (before ?? 'RUNNING') || !this.#connectors.has(connector)
      ? undefined
      : { kind: 'target', connector }
  }

  #onConnector(connector: string, content: Content | undefined): ConfigChange {
    if (content === undefined) {
      this.#forget(connector)
      return { kind: 'removed', connector }
    }
    this.#connectors.set(connector, parseSettings(content))
    return { kind: 'connector', connector }
  }

  #onTask(name: string, content: Content | undefined): undefined {
    const { connector, task } = /^(?<connector>.+)-(?<task>\d+)$/s.exec(name)?.groups ?? {}
    if (connector === undefined || content === undefined) throw new Error('a task needs a number and a config')
    const tasks = this.#deferred.get(connector) ?? new Map()
    tasks.set(Number(task), parseSettings(content))
    this.#deferred.set(connector, tasks)
  }

  #onCommit(connector: string, content: Content | undefined): ConfigChange | undefined {
    const source = this.#connectors.get(connector)
    const deferred = this.#deferred.get(connector) ?? new Map<number, Settings>()
    this.#deferred.delete(connector)
    const count = Number(content?.tasks)
    if (!Number.isInteger(count)) throw new Error('a commit needs a number of tasks')
    const settings = Array.from({ length: count }, (_, task) => deferred.get(task))
    // Without its connector's record, a commit is ambiguous. The next such record may update the same connector, or
    // create another one with the name of a deleted one.
    const isComplete = count === 0 || (source !== undefined && settings.every((each) => each !== undefined))
    const generation = (this.#committed.get(connector)?.generation ?? -1) + (isComplete ? 1 : 0)
    this.#committed.set(connector, {
      count,
      settings: isComplete ? (settings as Settings[]) : [],
      source,
      isComplete,
      generation
    })
    this.#unfenced.add(connector)
    return source === undefined ? undefined : { kind: 'tasks', connector }
  }

  #onFencing(connector: string, content: Content | undefined): undefined {
    const count = Number(content?.['task-count'])
    if (!Number.isInteger(count)) throw new Error('a fencing record needs a task count')
    this.#fencingCounts.set(connector, count)
    this.#unfenced.delete(connector)
  }

  #forget(connector: string): void {
    this.#connectors.delete(connector)
    this.#committed.delete(connector)
    this.#deferred.delete(connector)
  }
}

function createView(
  offset: number,
  connectors: ReadonlyMap<string, Settings>,
  targets: ReadonlyMap<string, TargetState>,
  committed: ReadonlyMap<string, Committed>,
  fencingCounts: ReadonlyMap<string, number>,
  unfenced: ReadonlySet<string>
): ConfigSnapshot {
  const taskConfigs = (connector: string): readonly Settings[] => committed.get(connector)?.settings ?? []
  return {
    offset,
    connectors,
    targetState: (connector) => targets.get(connector) ?? 'RUNNING',
    taskConfigs,
    committedTasks: (connector) => committed.get(connector),
    lacksTaskConfigs: (connector) =>
      connectors.has(connector) &&
      targets.get(connector) !== 'STOPPED' &&
      committed.get(connector)?.isComplete === false,
    taskCountRecord: (connector) => fencingCounts.get(connector),
    needsFencing: (connector) => unfenced.has(connector),
    work: () =>
      toWork(
        [...connectors.keys()].flatMap((connector): Unit[] => [
          { connector, task: CONNECTOR },
          ...taskConfigs(connector).map((_, task) => ({ connector, task }))
        ])
      )
  }
}

type Content = Readonly<Record<string, unknown>>

function parseContent(key: string, value: Buffer): Content {
  const content: unknown = JSON.parse(value.toString())
  if (typeof content !== 'object' || content === null || Array.isArray(content))
    throw new Error(`the value of ${key} is not an object`)
  return content as Content
}

function parseSettings({ properties }: Content): Settings {
  if (typeof properties !== 'object' || properties === null) throw new Error('the value has no properties')
  return Object.fromEntries(
    Object.entries(properties).flatMap(([name, value]) => (value === null ? [] : [[name, String(value)]]))
  )
}

export interface ConfigRecord {
  readonly key: string
  readonly value: Buffer | null
}

const record = (key: string, value: object | null): ConfigRecord => ({
  key,
  value: value === null ? null : Buffer.from(JSON.stringify(value))
})

/** The records of the config topic, in the format of Apache Kafka. */
export const configRecords = {
  connector: (name: string, properties: Settings | null) =>
    record(PREFIXES.connector + name, properties && { properties }),
  target: (name: string, target: TargetState | null) => {
    if (target === null) return record(PREFIXES.target + name, null)
    const state = target === 'RUNNING' ? 'STARTED' : target
    return record(PREFIXES.target + name, { state: state === 'STOPPED' ? 'PAUSED' : state, 'state.v2': state })
  },
  task: (connector: string, task: number, properties: Settings) =>
    record(`${PREFIXES.task}${connector}-${task}`, { properties }),
  commit: (connector: string, tasks: number) => record(PREFIXES.commit + connector, { tasks }),
  fencing: (connector: string, tasks: number) => record(PREFIXES.fencing + connector, { 'task-count': tasks }),
  sessionKey: ({ key, algorithm, createdMs }: SessionKey) =>
    record(SESSION_KEY, { key: key.toString('base64'), algorithm, 'creation-timestamp': createdMs }),
  restart: ({ connector, includeTasks, onlyFailed }: RestartRequest) =>
    record(PREFIXES.restart + connector, { 'include-tasks': includeTasks, 'only-failed': onlyFailed }),
  logger: (logger: string, level: string) => record(PREFIXES.logger + logger, { level })
} as const
