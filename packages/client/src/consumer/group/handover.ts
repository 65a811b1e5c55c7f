// Assigns and revokes partitions. A revocation waits for the handlers, commits the finished records, and then calls the
// listeners. It runs inside `poll` (membership.ts), or while the consumer leaves its group, in which case all steps
// share one deadline (network/shutdown-deadline.ts).
import { publish } from '../../diagnostics.ts'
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

  constructor(options: HandoverOptions) {
    this.#options = options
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
    await this.finish(states, shutdown?.workMs ?? maxPollIntervalMs)
    const timeoutMs = shutdown?.leftMs ?? Math.min(cluster.apiTimeoutMs, maxPollIntervalMs)
    const committed = commitFinished({ timeoutMs, signal: shutdown?.signal, isAutomatic: true }, partitions)
    await unlessAborted(committed, shutdown?.signal).catch((error) => {
      if (!shutdown?.signal.aborted) log('The last commit of revoked partitions failed', error)
    })
    try {
      const reported = Promise.resolve(this.listener.onRevoked?.(partitions))
      const listenerTimeoutMs = shutdown?.leftMs ?? maxPollIntervalMs
      if (!(await endsWithin(cluster.world, reported, listenerTimeoutMs)))
        log(`onRevoked did not finish within ${Math.round(listenerTimeoutMs)} ms`)
    } catch (error) {
      if (shutdown === undefined) onError(toListenerError(error))
      else log('A rebalance listener threw while the consumer left its group', error)
    }
    assignment.remove(partitions)
    onRemoved()
  }

  /**
   * Stops delivering records of these partitions, and waits up to `timeoutMs` for their handlers. The records of a
   * handler that hangs remain unfinished.
   */
  async finish(states: readonly PartitionState[], timeoutMs: number): Promise<void> {
    for (const state of states) state.isLeaving = true
    const drained = this.drain?.(states, Math.min(GAPS_MS, timeoutMs))
    if (drained === undefined || (await endsWithin(this.#options.cluster.world, drained, timeoutMs))) return
    this.#options.log(`Handlers still run after ${Math.round(timeoutMs)} ms: their partitions are revoked anyway`)
  }

  async lose(partitions: readonly TopicPartition[]): Promise<void> {
    const { assignment, onError, onRemoved } = this.#options
    const states = assignment.pick(partitions)
    if (states.length === 0) return
    this.#report('consumer:lose', partitions)
    for (const state of states) state.isLeaving = true
    assignment.remove(partitions)
    onRemoved()
    try {
      await (this.listener.onLost ?? this.listener.onRevoked)?.call(this.listener, partitions)
    } catch (error) {
      onError(toListenerError(error))
    }
  }

  async assign(partitions: readonly TopicPartition[]): Promise<void> {
    const states = this.#options.assignment.add(partitions)
    this.#report('consumer:assign', partitions)
    // Nothing is read before the listener has returned, because it may seek.
    for (const state of states) state.isLeaving = true
    try {
      await this.listener.onAssigned?.(partitions)
    } catch (error) {
      this.#options.onError(toListenerError(error))
    }
    for (const state of states) state.isLeaving = false
    this.#options.onAssigned()
  }

  #report(event: 'consumer:assign' | 'consumer:revoke' | 'consumer:lose', partitions: readonly TopicPartition[]): void {
    publish(event, () => ({ clientId: this.#options.cluster.metrics.clientId, partitions }))
  }
}
