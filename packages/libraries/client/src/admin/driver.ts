// The shared implementation of admin calls for several items. It routes each item to its broker, sends one request per
// broker, splits the responses by item, and retries transient errors (a coordinator or leader change, an exceeded
// quota) until the deadline.

import { type InMs, OdradekError } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { nameAdminPermission } from '../denials.ts'
import { KafkaError, timedOut, toKafkaError } from '../errors.ts'
import type { Cluster, Target } from '../network/cluster.ts'
import type { CoordinatorKind } from '../network/coordinators.ts'
import { readDuration } from '../options.ts'
import type { CallOptions, TopicPartition } from '../types.ts'
import { KeyedResult, type Outcomes } from './keyed-result.ts'
import { failWrite, isRefusal, notifyOnSend, toWriteError } from './writes.ts'

export interface Batch {
  readonly target: Target
  readonly keys: readonly string[]
}

export interface Routed {
  readonly batches: readonly Batch[]
  readonly errors?: ReadonlyMap<string, KafkaError>
}

export type Router = (keys: readonly string[], signal: AbortSignal) => Routed | Promise<Routed>
export type KeyOutcomes<V> = Iterable<readonly [key: string, outcome: V | KafkaError]>

export interface Plan<V> {
  /** The name of the call, for error messages. */
  readonly what: string
  readonly keys: readonly string[]
  readonly route: Router
  /** Sends one request. The result has a value or an error for every key of the batch; a missing key is an error. */
  send(batch: Batch, signal: AbortSignal, write: Cluster['attempt']): Promise<KeyOutcomes<V>>
  /** Gives the call's errors an `outcome`. `send` must use `write` for the request that changes the cluster. */
  readonly isWrite?: true
  /** The error codes after which an item is retried. Connection failures are always retried. */
  readonly retryOn?: ReadonlySet<number>
  /** Called before an item is retried, to invalidate stale metadata. */
  onRetry?(key: string, error: KafkaError): void
  /** How long to retry an unknown topic, in ms, because a new topic takes time to reach all brokers. */
  readonly unknownTopicMs?: number
}

export function drive<V>(cluster: Cluster, plan: Plan<V>, options: CallOptions = {}): KeyedResult<V> {
  const driver = new Driver(cluster, plan, options)
  return new KeyedResult(plan.isWrite ? driver.write() : driver.run())
}

/** Shares one deadline between the steps of a call. The returned function gives options with the remaining time. */
export function sharedDeadline(cluster: Cluster, { signal, timeoutMs }: CallOptions): () => InMs<CallOptions> {
  const { clock } = cluster.world
  const deadlineMs = clock.monotonicMs() + readDuration('timeoutMs', timeoutMs ?? cluster.apiTimeoutMs)
  return () => ({ signal, timeoutMs: Math.max(0, deadlineMs - clock.monotonicMs()) })
}

class Driver<V> {
  readonly #cluster: Cluster
  readonly #plan: Plan<V>
  readonly #options: CallOptions
  readonly #startMs: number
  readonly #values = new Map<string, V>()
  readonly #errors = new Map<string, KafkaError>()
  /** The remaining items, with their last failure. */
  readonly #pending: Map<string, KafkaError | undefined>
  /** The items of a write that were sent at least once without being refused. */
  readonly #possiblyApplied = new Set<string>()

  constructor(cluster: Cluster, plan: Plan<V>, options: CallOptions) {
    this.#cluster = cluster
    this.#plan = plan
    this.#options = options
    this.#startMs = cluster.world.clock.monotonicMs()
    this.#pending = new Map(plan.keys.map((key) => [key, undefined]))
  }

  async write(): Promise<Outcomes<V>> {
    const applied = this.#possiblyApplied
    const { values, errors } = await this.run().catch((error) =>
      failWrite(error, applied.size > 0, this.#options.signal)
    )
    return { values, errors: new Map([...errors].map(([key, error]) => [key, toWriteError(error, applied.has(key))])) }
  }

  async run(): Promise<Outcomes<V>> {
    const { what, keys } = this.#plan
    try {
      if (keys.length > 0) await this.#cluster.retry(what, this.#options, (signal) => this.#round(signal))
    } catch (error) {
      // The retries ended because of the deadline, the `retries` limit or a final error (closed, aborted, a bug).
      if (!(error instanceof KafkaError) || !error.retriable) throw error
      for (const [key, last] of this.#pending) this.#errors.set(key, this.#final(error, last))
    }
    return { values: inOrder(keys, this.#values), errors: inOrder(keys, this.#errors) }
  }

  #final(error: KafkaError, last: KafkaError | undefined): KafkaError {
    const timeoutMs = readDuration('timeoutMs', this.#options.timeoutMs ?? this.#cluster.apiTimeoutMs)
    const isDeadline = this.#cluster.world.clock.monotonicMs() - this.#startMs >= timeoutMs
    return isDeadline ? timedOut(this.#plan.what, timeoutMs, last ?? error.cause) : (last ?? error)
  }

  async #round(signal: AbortSignal): Promise<void> {
    const keys = [...this.#pending.keys()]
    let routed: Routed
    try {
      routed = await this.#plan.route(keys, signal)
    } catch (error) {
      this.#failAll(keys, error, signal)
      routed = { batches: [] }
    }
    for (const [key, error] of routed.errors ?? []) this.#settle(key, error, false)
    await Promise.all(routed.batches.map((batch) => this.#sendBatch(batch, signal)))
    const [waiting] = this.#pending
    if (waiting === undefined) return
    const [key, last] = waiting
    throw new KafkaError(last?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR, {
      message: last?.message ?? `${key} has no broker`,
      cause: last,
      retriable: true
    })
  }

  async #sendBatch(batch: Batch, signal: AbortSignal): Promise<void> {
    const unapplied = batch.keys.filter((key) => !this.#possiblyApplied.has(key))
    const onSend = (): void => {
      for (const key of unapplied) this.#possiblyApplied.add(key)
    }
    const write: Cluster['attempt'] = (target, request, response, body, options) =>
      this.#cluster.attempt(target, request, response, notifyOnSend(body, onSend), options)

    try {
      const outcomes = new Map(await this.#plan.send(batch, signal, write))
      for (const key of unapplied) {
        if (isRefusal(outcomes.get(key))) this.#possiblyApplied.delete(key)
      }
      for (const key of batch.keys) {
        const missing = `The broker's response does not mention ${key}`
        this.#settle(
          key,
          outcomes.has(key)
            ? (outcomes.get(key) as V | KafkaError)
            : new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, { message: missing }),
          false
        )
      }
    } catch (error) {
      this.#failAll(batch.keys, error, signal)
    }
  }

  #failAll(keys: readonly string[], error: unknown, signal: AbortSignal): void {
    if (signal.aborted || !(error instanceof OdradekError)) throw error
    const failure = toKafkaError(error)
    if (failure.code === 'CLIENT_CLOSED') throw failure
    for (const key of keys) this.#settle(key, failure, true)
  }

  #settle(key: string, outcome: V | KafkaError, isConnectionFailure: boolean): void {
    if (!this.#pending.has(key)) return
    if (!(outcome instanceof KafkaError)) {
      this.#pending.delete(key)
      this.#values.set(key, outcome)
      return
    }
    if (isConnectionFailure ? outcome.retriable : this.#isRetriable(outcome)) {
      this.#plan.onRetry?.(key, outcome)
      this.#pending.set(key, outcome)
      return
    }
    this.#pending.delete(key)
    this.#errors.set(key, nameAdminPermission(outcome, { call: this.#plan.what, key }))
  }

  #isRetriable(error: KafkaError): boolean {
    if (this.#plan.retryOn?.has(error.errorCode) !== true) return false
    if (error.errorCode !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return true
    return this.#cluster.world.clock.monotonicMs() - this.#startMs < (this.#plan.unknownTopicMs ?? Infinity)
  }
}

function inOrder<V>(keys: readonly string[], found: ReadonlyMap<string, V>): ReadonlyMap<string, V> {
  return new Map(keys.filter((key) => found.has(key)).map((key) => [key, found.get(key) as V]))
}

// ---- routes

export const toController: Router = (keys) => ({ batches: [{ target: { controller: true }, keys }] })
export const toAnyNode: Router = (keys) => ({ batches: [{ target: { anyNode: true }, keys }] })
/** Keys are node ids. */
export const toNodes: Router = (keys) => ({
  batches: keys.map((key) => ({ target: { node: Number(key) }, keys: [key] }))
})

export function toCoordinators(cluster: Cluster, type: CoordinatorKind): Router {
  return async (keys, signal) => {
    const errors = new Map<string, KafkaError>()
    const byNode = new Map<number, string[]>()
    for (const [key, found] of await cluster.findCoordinators(type, keys, signal)) {
      if (found instanceof KafkaError) errors.set(key, found)
      else byNode.getOrInsert(found.id, []).push(key)
    }
    return {
      batches: [...byNode.values()].map((own) => ({ target: { coordinator: own[0], type }, keys: own })),
      errors
    }
  }
}

/** Routes each key to its partition's leader. `partitions` maps keys to partitions. */
export function toLeaders(cluster: Cluster, partitions: ReadonlyMap<string, TopicPartition>): Router {
  return async (keys, signal) => {
    const topics = new Set(keys.map((key) => (partitions.get(key) as TopicPartition).topic))
    await cluster.metadata([...topics], { signal })
    const errors = new Map<string, KafkaError>()
    const byNode = new Map<number, string[]>()
    for (const key of keys) {
      const { topic, partition } = partitions.get(key) as TopicPartition
      const found = cluster.findLeader(topic, partition)
      if (found !== undefined) byNode.getOrInsert(found.nodeId, []).push(key)
      else errors.set(key, noLeader(cluster, topic, partition))
    }
    return { batches: [...byNode].map(([node, own]) => ({ target: { node }, keys: own })), errors }
  }
}

function noLeader(cluster: Cluster, topic: string, partition: number): KafkaError {
  const found = cluster.current.topics.get(topic)
  if (found !== undefined && found.errorCode !== ErrorCode.NONE)
    return new KafkaError(found.errorCode, { message: `Topic ${topic}: ${new KafkaError(found.errorCode).message}` })
  const known = cluster.findPartition(topic, partition)
  if (known === undefined)
    return new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, {
      message: `Topic ${topic} has no partition ${partition}`
    })
  return new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, {
    message: `Partition ${topic}-${partition} has no leader now`
  })
}

// ---- retries

export const controllerRetries: ReadonlySet<number> = new Set([
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.THROTTLING_QUOTA_EXCEEDED
])
export const coordinatorRetries: ReadonlySet<number> = new Set([
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR
])
export const leaderRetries: ReadonlySet<number> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.REPLICA_NOT_AVAILABLE,
  ErrorCode.BROKER_NOT_AVAILABLE,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.OFFSET_NOT_AVAILABLE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
])
/** How long a new topic may be unknown to some brokers. */
export const UNKNOWN_TOPIC_MS = 5_000
