// The worker that runs a connector generates its task configs. The leader writes them to the config topic, and the next
// rebalance starts the tasks. A worker that cannot determine them from the compacted topic generates them too.

import { exactBackoffMs } from '@odradek/world'
import type { Connector } from '../connector.ts'
import type { SettingsChecks } from '../herder/checks.ts'
import type { ConnectorFormats } from '../herder/formats.ts'
import { ForwardRequestError, type WorkerOptions } from '../herder/herder.ts'
import { RestError } from '../plugins.ts'
import { sendToWorker } from '../rest/forward.ts'
import type { Settings } from '../settings.ts'
import { TooManyTasksError, taskConfigs } from '../worker/task-configs.ts'
import { sleep } from '../worker/waiting.ts'
import { type ConfigSnapshot, configRecords } from './config-state.ts'
import type { ConfigStore } from './config-store.ts'
import type { LocalWork } from './local-work.ts'
import type { RequestQueue } from './request-queue.ts'
import type { SessionKeys } from './session.ts'
import { CONNECTOR } from './work.ts'
import type { WorkerGroup } from './worker-group.ts'

/** The herder's components that are needed to act as the leader or to send requests to the leader. */
export interface ClusterAccess {
  readonly options: WorkerOptions
  readonly configs: ConfigStore
  readonly group: WorkerGroup
  readonly keys: SessionKeys
  readonly requests: RequestQueue
}

export interface TaskConfigsOptions extends ClusterAccess {
  readonly checks: SettingsChecks
  readonly formats: ConnectorFormats
  readonly work: LocalWork
  readonly signal: AbortSignal
  /**
   * True when the workers cannot send requests to each other, so that the leader creates the task configs of all
   * connectors.
   */
  readonly isLeaderDriven: boolean
}

const RETRY_MS = 250
const RETRY_MAX_MS = 60_000
const REFRESH_MS = 30_000
const LOGGER = 'org.apache.kafka.connect.runtime.distributed.DistributedHerder'

export class TaskConfigs {
  readonly #options: TaskConfigsOptions
  /** The connectors with a repair in progress. */
  readonly #repairing = new Set<string>()

  constructor(options: TaskConfigsOptions) {
    this.#options = options
  }

  /**
   * Generates the task configs in the background if the connector runs on this worker. Retries until it succeeds or the
   * connector's settings change.
   */
  generate(name: string, seen: ConfigSnapshot): void {
    const settings = seen.connectors.get(name)
    if (settings === undefined || seen.targetState(name) !== 'RUNNING') return
    void this.#generate(name, settings)
  }

  generateAsLeader(seen: ConfigSnapshot): void {
    const { isLeaderDriven, group } = this.#options
    if (isLeaderDriven && group.isLeader) {
      for (const name of seen.connectors.keys()) this.generate(name, seen)
    }
  }

  /**
   * Has the task configs that this worker lacks written again, in the background. The worker that runs the connector
   * would not do that if it read the topic before the compaction.
   */
  repair(): void {
    const { configs, isLeaderDriven } = this.#options
    if (isLeaderDriven) return
    for (const name of configs.view.connectors.keys()) {
      if (this.#repairing.has(name) || !this.#needsRepair(name)) continue
      this.#repairing.add(name)
      void this.#repair(name).finally(() => this.#repairing.delete(name))
    }
  }

  #needsRepair(name: string): boolean {
    const { configs, work } = this.#options
    const { connectors, lacksTaskConfigs, targetState } = configs.view
    const settings = connectors.get(name)
    if (settings === undefined || !lacksTaskConfigs(name)) return false
    const isGeneratedHere = targetState(name) === 'RUNNING' && work.findConnector(name, settings) !== undefined
    return !isGeneratedHere
  }

  async #repair(name: string): Promise<void> {
    const { options, checks, configs, signal } = this.#options
    /** The settings of the last write. If they were replaced meanwhile, it may have overwritten newer task configs. */
    let written: Settings | undefined
    const isDue = (settings: Settings): boolean =>
      configs.view.targetState(name) !== 'STOPPED' &&
      (this.#needsRepair(name) || (written !== undefined && !isSame(written, settings)))

    for (let attempt = 0; !signal.aborted; attempt++) {
      const settings = configs.view.connectors.get(name)
      if (settings === undefined || !isDue(settings)) return
      try {
        const connector = options.plugins.get(settings['connector.class'] ?? '')
        connector.check?.(checks.resolved(settings), { isStored: true })
        const tasks = await this.#createTasks(connector, settings)
        await this.#refresh()
        if (configs.view.connectors.get(name) !== settings || !isDue(settings)) continue

        options.world.logger.log('INFO', LOGGER, `${name}: writing its task configs again after a compaction`)
        written = settings
        await this.#publish(name, settings, tasks)
        await this.#refresh({ awaitsTransactions: true })
        if (configs.view.lacksTaskConfigs(name)) throw new Error('the leader has not written the task configs')
      } catch (error) {
        if (!signal.aborted) await this.#backOff(name, settings, attempt, error)
      }
    }
  }

  async #createTasks(connector: Connector, settings: Settings): Promise<Settings[]> {
    const { formats, checks } = this.#options
    return await taskConfigs(connector, await formats.addTo(connector, settings), (given) => checks.resolved(given))
  }

  async #refresh(options?: { awaitsTransactions: boolean }): Promise<void> {
    if (!(await this.#options.configs.refresh(REFRESH_MS, options)))
      throw new Error('the config topic could not be read to its end')
  }

  /** Undefined when another worker is responsible, or when the settings have changed. */
  #createConnector(name: string, settings: Settings): Connector | undefined {
    const { isLeaderDriven, group, configs, options, work } = this.#options
    if (!isLeaderDriven) return work.findConnector(name, settings)
    const isCurrent = group.isLeader && configs.view.connectors.get(name) === settings
    return isCurrent ? options.plugins.find(settings['connector.class'] ?? '') : undefined
  }

  async #generate(name: string, settings: Settings): Promise<void> {
    const { work, configs, signal } = this.#options
    for (let attempt = 0; !signal.aborted; attempt++) {
      const connector = this.#createConnector(name, settings)
      if (connector === undefined || configs.view.targetState(name) !== 'RUNNING') return
      try {
        const tasks = await this.#createTasks(connector, settings)
        if (this.#createConnector(name, settings) === undefined) return
        if (this.#isNew(name, settings, tasks)) await this.#publish(name, settings, tasks)
        return
      } catch (error) {
        if (signal.aborted) return
        if (error instanceof TooManyTasksError) return work.fail({ connector: name, task: CONNECTOR }, settings, error)
        await this.#backOff(name, settings, attempt, error)
      }
    }
  }

  async #backOff(name: string, settings: Settings, attempt: number, error: unknown): Promise<void> {
    const { options, checks, signal } = this.#options
    const delayMs = exactBackoffMs({ initialMs: RETRY_MS, maxMs: RETRY_MAX_MS }, attempt)
    const { logger } = checks.redactingContext(settings).world
    logger.log(
      'WARN',
      LOGGER,
      `${name}: its task configs could not be generated; the next attempt is in ${delayMs} ms`,
      error
    )
    await sleep(options.world, delayMs, signal)
  }

  /** Called on the leader, from the request queue. */
  async write(name: string, tasks: readonly Settings[]): Promise<void> {
    const { configs, group } = this.#options
    if (!group.isLeader)
      throw new ForwardRequestError('Only the leader may write task configurations.', group.leaderUrl)
    if (!configs.view.connectors.has(name)) throw new RestError(404, `Connector ${name} not found`)
    if (tasks.length > 0 && configs.view.targetState(name) === 'STOPPED')
      throw new RestError(400, `The stopped connector ${name} cannot have task configs`)
    await configs.write([
      ...tasks.map((task, id) => configRecords.task(name, id, task)),
      configRecords.commit(name, tasks.length)
    ])
  }

  #isNew(name: string, settings: Settings, tasks: readonly Settings[]): boolean {
    const { configs, isLeaderDriven } = this.#options
    // A follower without REST could not request a repair, so the leader acts before the compaction.
    if (isLeaderDriven && configs.isCommitExposed(name)) return true
    const known = configs.view.committedTasks(name)
    if (known === undefined || !known.isComplete || known.settings.length !== tasks.length) return true
    // After a restart the settings of the running tasks are unknown, so the task configs are compared.
    return !tasks.every((task, id) => isSame(task, known.settings[id])) || !isSame(known.source ?? settings, settings)
  }

  async #publish(name: string, settings: Settings, tasks: readonly Settings[]): Promise<void> {
    const { options, configs, group, keys, requests } = this.#options
    if (group.isLeader) {
      // Compare again in the queue. An earlier request may have written the same configs, and each write restarts the
      // tasks.
      return requests.run(() => (this.#isNew(name, settings, tasks) ? this.write(name, tasks) : undefined))
    }

    const { leaderUrl } = group
    if (leaderUrl === undefined) throw new Error('no leader is known')
    const body = JSON.stringify(tasks)
    const key = configs.sessionKey
    const url = `${leaderUrl.replace(/\/$/, '')}/connectors/${encodeURIComponent(name)}/tasks`
    const headers = key === undefined ? {} : keys.sign(key, body)
    const { status, body: response } = await sendToWorker(options, { method: 'POST', url, headers, body })
    if (status >= 400)
      throw new Error(
        `the leader rejected the task configs (HTTP ${status}): ${(response as { message?: string })?.message}`
      )
  }
}

export function isSame(a: Settings, b: Settings): boolean {
  const names = Object.keys(a)
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name])
}
