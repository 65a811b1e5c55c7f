// The connections that all queues of one `Kafka` object share, so that `kafka.queue()` in a request handler opens no
// sockets. A queue takes a lease at its first use, and the connections close with the last lease. The pool references
// only busy queues, so an idle one that is never closed is garbage collected.

import type { Producer } from '@odradek/client'
import { type Cluster, closedError, createSeparation, forCopies, SHARING } from '@odradek/client/internal'
import type { World } from '@odradek/world'
import { CommandOrder } from './commands.ts'
import { ANY_SIZE, type QueueContext } from './context.ts'
import type { ResultReader } from './results/reader.ts'

interface PoolOptions {
  readonly world: World
  readonly clients: QueueContext['clients']
  readonly openCluster: () => Cluster
}

interface Closeable {
  close(options: { timeoutMs: number }): Promise<void>
}

export class QueueConnections {
  readonly cluster: Cluster
  /** The readers of results, by queue name. */
  readonly readers = new Map<string, ResultReader>()
  readonly #options: PoolOptions
  #trimCluster: Cluster | undefined
  #producer: Producer | undefined

  constructor(options: PoolOptions) {
    this.#options = options
    this.cluster = options.openCluster()
  }

  get trimCluster(): Cluster {
    if (this.cluster.isClosed) throw closedError()
    this.#trimCluster ??= this.#options.openCluster()
    return this.#trimCluster
  }

  get producer(): Producer {
    if (this.cluster.isClosed) throw closedError()
    if (this.#producer === undefined) {
      // A batch has the jobs of unrelated calls, so a rejected job must neither fail nor reorder the others.
      const separate = createSeparation(this.#options.world.clock)
      this.#producer = forCopies(this.#options.clients.producer(ANY_SIZE))
      Object.assign(this.#producer[SHARING], { separate, isPipelined: true })
    }
    return this.#producer
  }

  async close(timeoutMs: number): Promise<void> {
    for (const reader of this.readers.values()) reader.close()
    this.cluster.close()
    this.#trimCluster?.close()
    await this.#producer?.close({ timeoutMs })
  }
}

export class QueuePool {
  readonly options: PoolOptions
  /** The queues with a running `add` or `work`. */
  readonly busy = new Set<Closeable>()
  /** For each queue, the partition to use for delayed jobs after another partition was full. */
  readonly fallbackPartitions = new Map<string, { readonly partition: number; readonly untilMs: number }>()
  readonly commandOrder = new CommandOrder()
  /** Concurrent calls that retry or remove a queue's failed jobs would fence each other. */
  readonly resolutionOrder = new CommandOrder()
  #connections: QueueConnections | undefined
  #leaseCount = 0
  #isClosed = false
  #lineagePrefix: string | undefined
  #lineageCount = 0

  constructor(options: PoolOptions) {
    this.options = options
  }

  /** Random bytes for each job would take a tenth of an `add`. */
  nextLineageId(): string {
    this.#lineagePrefix ??= this.options.world.random.bytes(12).toString('base64url')
    return this.#lineagePrefix + (this.#lineageCount++).toString(36)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  lease(): QueueConnections {
    if (this.#isClosed) throw closedError()
    this.#connections ??= new QueueConnections(this.options)
    this.#leaseCount++
    return this.#connections
  }

  async release(timeoutMs: number): Promise<void> {
    if (--this.#leaseCount === 0) await this.#disconnect(timeoutMs)
  }

  async close(timeoutMs: number): Promise<void> {
    const { clock } = this.options.world
    const deadlineMs = clock.monotonicMs() + timeoutMs
    try {
      await Promise.all([...this.busy].map((queue) => queue.close({ timeoutMs })))
    } finally {
      this.#isClosed = true
      await this.#disconnect(Math.max(0, deadlineMs - clock.monotonicMs()))
    }
  }

  async #disconnect(timeoutMs: number): Promise<void> {
    const connections = this.#connections
    this.#connections = undefined
    await connections?.close(timeoutMs)
  }
}
