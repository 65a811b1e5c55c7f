// Zombie fencing (KIP-618). Before an exactly-once source task starts, the producers of the connector's earlier tasks
// are fenced, because an isolated worker may still be running them. The leader does this once per generation of task
// configs.

import { ForwardRequestError } from '../herder/herder.ts'
import { RestError } from '../plugins.ts'
import { sendToWorker } from '../rest/forward.ts'
import type { Settings } from '../settings.ts'
import type { ExactlyOnce } from '../worker/exactly-once-task.ts'
import { sleep } from '../worker/waiting.ts'
import { type ConfigSnapshot, configRecords } from './config-state.ts'
import type { OffsetTopics } from './source-offsets.ts'
import type { ClusterAccess } from './task-configs.ts'
import { type Unit, unitKey } from './work.ts'

export interface FencingOptions extends ClusterAccess {
  readonly offsets: OffsetTopics
  readonly groupId: string
  /** True for exactly.once.source.support=enabled. */
  readonly isEnabled: boolean
  /**
   * True if the workers cannot send requests to each other. The leader then fences on its own initiative, and the other
   * workers wait for its task count record.
   */
  readonly isLeaderDriven: boolean
  /** Aborted when the worker stops. */
  readonly signal: AbortSignal
}

const LOGGER = 'org.apache.kafka.connect.runtime.distributed.DistributedHerder'
const REFRESH_MS = 30_000
/** How long to wait for a leader to be known and for a rebalance to finish. */
const WAIT_MS = 60_000
const RETRY_MS = 500

export class Fencing {
  readonly #options: FencingOptions
  /** Fencing operations in progress, by connector. */
  readonly #running = new Map<string, Promise<void>>()

  constructor(options: FencingOptions) {
    this.#options = options
  }

  createExactlyOnce(unit: Unit, connector: Settings): ExactlyOnce | undefined {
    const { configs, group, requests, offsets, groupId, isEnabled } = this.#options
    if (!isEnabled) return undefined

    const name = unit.connector
    const generation = configs.view.committedTasks(name)?.generation
    const store = offsets.of(connector)
    return {
      transactionalId: `${groupId}-${name}-${unit.task}`,
      offsetsTopic: offsets.offsetsTopic(connector),
      offsets: store,
      copy: (entries) => {
        if (store !== offsets.shared) void offsets.copy(name, entries)
      },
      deleteCopies: async (entries) => {
        if (store !== offsets.shared) await offsets.shared.put(name, entries)
      },
      fence: () => this.#requestFencing(name),
      verify: async () => {
        // Create and check the connector's own topic. The task's producer could let the broker create it, without
        // compaction.
        if (store !== offsets.shared) await store.refresh()

        await this.#refresh()
        await requests.run(() => {
          if (configs.view.committedTasks(name)?.generation !== generation)
            throw new Error(
              `Cannot start source task ${name}-${unit.task} because newer task configs have replaced its own`
            )
          if (!group.running.has(unitKey(unit)))
            throw new Error(
              `Cannot start source task ${name}-${unit.task} as it has already been revoked from this worker`
            )
        })
      }
    }
  }

  /** Runs on the leader. */
  async fence(name: string): Promise<void> {
    const { group, requests, configs, isEnabled } = this.#options
    if (!isEnabled) return
    const found = await requests.run(async () => {
      if (!group.isLeader) throw new ForwardRequestError('Only the leader may perform zombie fencing.', group.leaderUrl)
      if (!configs.view.connectors.has(name)) throw new RestError(404, `Connector ${name} not found`)
      const running = this.#running.get(name)
      // Not awaited here, because it needs the request queue itself.
      if (running !== undefined) return { fencing: running }
      await this.#refresh()
      if (!configs.view.needsFencing(name)) return undefined
      const fencing = this.#fence(name).finally(() => this.#running.delete(name))
      this.#running.set(name, fencing)
      fencing.catch(() => undefined)
      return { fencing }
    })
    await found?.fencing
  }

  /** Called after each rebalance, when all members have stopped the tasks of earlier configs. */
  fenceAsLeader(seen: ConfigSnapshot): void {
    const { options, group, isEnabled, isLeaderDriven } = this.#options
    if (!isEnabled || !isLeaderDriven || !group.isLeader) return
    for (const name of seen.connectors.keys()) {
      if (seen.needsFencing(name)) {
        this.#requestFencing(name).catch((error) =>
          options.world.logger.log('ERROR', LOGGER, `${name}: its earlier tasks could not be fenced`, error)
        )
      }
    }
  }

  async #fence(name: string): Promise<void> {
    const { options, requests, configs, groupId } = this.#options
    const before = configs.view.taskCountRecord(name)
    const generation = configs.view.committedTasks(name)?.generation
    // Other workers may run tasks whose configs this worker lacks.
    const count = configs.view.committedTasks(name)?.count ?? 0

    // A single old task and a single new one share their transactional.id, so the new producer fences the old one by
    // itself.
    if (before !== undefined && !(before === 1 && count === 1)) {
      await using admin = options.kafka.admin()
      await admin.fenceProducers(Array.from({ length: before }, (_, task) => `${groupId}-${name}-${task}`))
    }

    // The task count record is valid only for the generation of task configs that was read above.
    await requests.run(async () => {
      await this.#refresh()
      if (configs.view.committedTasks(name)?.generation !== generation)
        throw new RestError(409, 'Fencing failed because the task configs changed in the meantime')
      await configs.write([configRecords.fencing(name, count)])
    })
  }

  /**
   * Asks the leader, which may be this worker, to fence. Retries temporary errors, such as those during a rebalance.
   */
  async #requestFencing(name: string): Promise<void> {
    const { signal } = this.#options
    const { world } = this.#options.options
    const endMs = world.clock.monotonicMs() + WAIT_MS
    for (;;) {
      try {
        return await this.#requestFencingOnce(name)
      } catch (error) {
        const isFinal = error instanceof RestError && error.status < 500 && error.status !== 409 && error.status !== 403
        if (isFinal || signal.aborted || world.clock.monotonicMs() > endMs)
          throw new Error(`Failed to perform round of zombie fencing: ${(error as Error).message}`, { cause: error })
        await sleep(world, RETRY_MS, signal)
      }
    }
  }

  async #requestFencingOnce(name: string): Promise<void> {
    const { options, group, keys, configs, isLeaderDriven } = this.#options
    if (group.isLeader) return this.fence(name)
    if (isLeaderDriven) {
      await this.#refresh()
      if (configs.view.needsFencing(name)) throw new RestError(409, 'the leader has not fenced the earlier tasks yet')
      return
    }
    const { leaderUrl } = group
    if (leaderUrl === undefined) throw new RestError(409, 'no leader is known')
    const key = configs.sessionKey
    const url = `${leaderUrl.replace(/\/$/, '')}/connectors/${encodeURIComponent(name)}/fence`
    const headers = key === undefined ? {} : keys.sign(key, '')
    const { status, body } = await sendToWorker(options, { method: 'PUT', url, headers, body: '' })
    if (status >= 400) throw new RestError(status, String((body as { message?: string })?.message))
  }

  async #refresh(): Promise<void> {
    if (!(await this.#options.configs.refresh(REFRESH_MS)))
      throw new RestError(500, 'Failed to read to end of config topic')
  }
}
