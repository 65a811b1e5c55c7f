// Assigns and revokes partitions. A revocation waits for the handlers, commits the finished records, and then calls the
// listeners. It runs inside `poll` (membership.ts), or while the consumer leaves its group, in which case all steps
// share one deadline (network/shutdown-deadline.ts).
import { trace } from '../../diagnostics.ts'
import type { KafkaError } from '../../errors.ts'
import type { Cluster } from '../../network/cluster.ts'
import { endsWithin, unlessAborted } from '../../network/retry.ts'
import type { ShutdownDeadline } from '../../network/shutdown-deadline.ts'
import type { TopicPartition } from '../../types.ts'
import type { Assignment } from '../assignment.ts'
import type { PartitionState } from '../fetch/partition-state.ts'
import { type Drain, toListenerError } from '../run/engine.ts'
import type { RebalanceListener } from '../types.ts'
import type { CommitOptions } from './offsets.ts'

/**
 * How long a rebalance waits for unfinished records that precede finished ones. If such a gap remains, the finished
 * records after it are redelivered.
 */
const GAPS_MS = 5_000

export interface HandoverOptions {
  readonly cluster: Cluster
  readonly assignment: Assignment
  /** Commits when commits are automatic, otherwise waits for running commits. */
  readonly commitFinished: (options: CommitOptions, only: readonly TopicPartition[]) => Promise<void>
  readonly maxPollIntervalMs: number
  readonly hasLostPartitions: () => boolean
  readonly onRemoved: () => void
  readonly onAssigned: () => void
  readonly onError: (error: KafkaError) => void
  readonly log: (message: string, error?: unknown) => void
}

export class Handover {
  readonly #options: HandoverOptions
  listener: RebalanceListener = {}
  drain: Drain | undefined
  #revoking: Promise<void> = Promise.resolve()
  /** Aborts when the current poll must stop waiting for the application. */
  #release = new AbortController()

  constructor(options: HandoverOptions) {
    this.#options = options
  }

  onPoll(): void {
    if (this.#release.signal.aborted) this.#release = new AbortController()
  }

  /** Ends the current poll's waits for listeners and handlers, because a shutdown has reached its deadline. */
  release(): void {
    this.#release.abort()
  }

  /** `shutdown` is set when the consumer leaves its group. */
  async revoke(partitions: readonly TopicPartition[], shutdown?: ShutdownDeadline): Promise<void> {
    // A poll that the shutdown has interrupted may still be revoking partitions, and must finish first.
    if (shutdown !== undefined) await unlessAborted(this.#revoking, shutdown.signal).catch(() => {})
    const revoked = this.#revoke(partitions, shutdown)
    this.#revoking = revoked.catch(() => {})
    await revoked
  }

  async #revoke(partitions: readonly TopicPartition[], shutdown: ShutdownDeadline | undefined): Promise<void> {
    const { assignment, cluster, maxPollIntervalMs, commitFinished, log, onError, onRemoved } = this.#options
    const states = assignment.pick(partitions)
    if (states.length === 0) return
    this.#report('consumer:revoke', partitions)
    await this.finish(states, shutdown)
    const timeoutMs = shutdown?.leftMs ?? Math.min(cluster.apiTimeoutMs, maxPollIntervalMs)
    const committed = commitFinished({ timeoutMs, signal: shutdown?.signal, isAutomatic: true }, partitions)
    const { signal } = shutdown ?? this.#release
    await unlessAborted(committed, signal).catch((error) => {
      if (!signal.aborted) log('The last commit of revoked partitions failed', error)
    })
    const listenerMs = shutdown?.leftMs ?? maxPollIntervalMs
    // A member that leaves will not poll again, so this is its only chance to learn of a loss.
    const isLost = shutdown !== undefined && this.#options.hasLostPartitions()
    const name = isLost && this.listener.onLost ? 'onLost' : 'onRevoked'
    const end = this.#track(name, partitions)
    try {
      const reported = Promise.resolve(this.listener[name]?.(partitions))
      await this.#await(reported, listenerMs, shutdown, `${name} did not finish within ${listenerMs} ms`)
    } catch (error) {
      if (shutdown === undefined) onError(toListenerError(error))
      else log('A rebalance listener threw while the consumer left its group', error)
    }
    end()
    assignment.remove(partitions)
    onRemoved()
  }

  /**
   * Stops delivering records of these partitions, and waits a limited time for their handlers. The records of a
   * handler that hangs remain unfinished.
   */
  async finish(states: readonly PartitionState[], shutdown: ShutdownDeadline | undefined): Promise<void> {
    const timeoutMs = shutdown?.workMs ?? this.#options.maxPollIntervalMs
    for (const state of states) state.isLeaving = true
    const drained = this.drain?.(states, Math.min(GAPS_MS, timeoutMs))
    const warning = `Handlers still run after ${timeoutMs} ms: their partitions are revoked anyway`
    if (drained !== undefined) await this.#await(drained, timeoutMs, shutdown, warning)
  }

  async lose(partitions: readonly TopicPartition[]): Promise<void> {
    const { assignment, onRemoved } = this.#options
    const states = assignment.pick(partitions)
    if (states.length === 0) return
    this.#report('consumer:lose', partitions)
    for (const state of states) state.isLeaving = true
    assignment.remove(partitions)
    onRemoved()
    await this.#notify(this.listener.onLost ? 'onLost' : 'onRevoked', partitions)
  }

  async assign(partitions: readonly TopicPartition[]): Promise<void> {
    const states = this.#options.assignment.add(partitions)
    this.#report('consumer:assign', partitions)
    // Nothing is read before the listener has returned, because it may seek.
    for (const state of states) state.isLeaving = true
    await this.#notify('onAssigned', partitions, () => {
      for (const state of states) state.isLeaving = false
      this.#options.onAssigned()
    })
  }

  /** Calls a listener without a time limit. `after` runs when it has finished, even if the poll no longer waits. */
  async #notify(
    name: keyof RebalanceListener,
    partitions: readonly TopicPartition[],
    after?: () => void
  ): Promise<void> {
    const { listener } = this
    const { signal } = this.#release
    const call = async (): Promise<void> => {
      try {
        await listener[name]?.(partitions)
      } catch (error) {
        if (signal.aborted) this.#options.log(`An abandoned ${name} listener threw`, error)
        else this.#options.onError(toListenerError(error))
      }
      after?.()
    }
    const end = this.#track(name, partitions)
    await this.#unlessReleased(call()).finally(end)
  }

  #track(name: keyof RebalanceListener, partitions: readonly TopicPartition[]): () => void {
    if (this.listener[name] === undefined) return () => {}
    const { topic, partition } = partitions.at(0) ?? {}
    return this.#options.cluster.work.begin({ kind: `${name} listener`, topic, partition })
  }

  /** After the timeout, a rebalance logs `warning`, and a shutdown lists the work that it abandons. */
  async #await(
    work: Promise<unknown>,
    timeoutMs: number,
    shutdown: ShutdownDeadline | undefined,
    warning: string
  ): Promise<void> {
    const { cluster, log } = this.#options
    if (await endsWithin(cluster.world, shutdown === undefined ? this.#unlessReleased(work) : work, timeoutMs)) return
    if (shutdown === undefined) log(warning)
    else cluster.work.abandon('Stopping the consumer')
  }

  #unlessReleased(work: Promise<unknown>): Promise<unknown> {
    const { signal } = this.#release
    return unlessAborted(work, signal).catch((error) => {
      if (!signal.aborted) throw error
    })
  }

  #report(event: 'consumer:assign' | 'consumer:revoke' | 'consumer:lose', partitions: readonly TopicPartition[]): void {
    const { world, metrics } = this.#options.cluster
    trace(world, event, { clientId: metrics.clientId, partitions })
  }
}
