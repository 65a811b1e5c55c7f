// Finds the brokers that join a cluster of one. A client that knows several brokers asks another when one fails. A
// client that knows only one has nobody to ask, so it must learn of new brokers while that one still runs.
//
// The check uses a connection that is already open, has no retries, and changes nothing unless a broker has joined.
import { MetadataRequest, MetadataResponse } from '@odradek/protocol'
import type { TimerHandle, World } from '@odradek/world'
import type { ConnectionPool } from './connection-pool.ts'
import { type ClusterMetadata, mergeMetadata } from './metadata.ts'

interface DiscoveryOptions {
  readonly world: World
  readonly pool: ConnectionPool
  readonly known: () => ClusterMetadata
  /** True while the client refreshes its metadata without being called, as producers and consumers do. */
  readonly isRunning: () => boolean
  readonly onFound: (metadata: ClusterMetadata) => void
}

/** Shorter than the time in which a new broker starts and takes over replicas. */
const INTERVAL_MS = 2_000

export class BrokerDiscovery {
  readonly #options: DiscoveryOptions
  #timer: TimerHandle | undefined
  #checkedAtMs = -Infinity
  #isChecking = false

  constructor(options: DiscoveryOptions) {
    this.#options = options
  }

  /** Starts or stops the periodic check. Call it when the known brokers or `isRunning` have changed. */
  update(): void {
    const { world, known, isRunning } = this.#options
    if (known().nodes.size !== 1 || !isRunning()) {
      this.#timer?.cancel()
      this.#timer = undefined
      return
    }

    this.#timer ??= world.timers.schedule(INTERVAL_MS, () => {
      this.#timer = undefined
      this.#check()
      this.update()
    })
  }

  /** An admin client has no timers, so its calls start the check. */
  onCall(): void {
    const { world, known } = this.#options
    if (known().nodes.size !== 1 || this.#timer !== undefined) return
    const lastMs = Math.max(this.#checkedAtMs, known().nodesFetchedAtMs)
    if (world.clock.monotonicMs() - lastMs >= INTERVAL_MS) this.#check()
  }

  #check(): void {
    const { world, pool, known, onFound } = this.#options
    const [broker] = known().nodes.values()
    const connection = broker && (pool.peek(broker) ?? pool.anyOpen())
    // Services that hide their brokers behind one address report no features. They would be asked forever in vain.
    if (this.#isChecking || !connection?.apiVersions.finalizedFeatures.length) return

    this.#isChecking = true
    this.#checkedAtMs = world.clock.monotonicMs()
    const onResponse = (response: MetadataResponse): void => {
      this.#isChecking = false
      if (response.brokers.length <= 1 || known().nodes.size !== 1) return
      onFound(mergeMetadata(known(), response, { isAll: false, now: world.clock.monotonicMs() }))
    }
    // The pool reports a failed connection, and the next check follows anyway.
    connection.send(MetadataRequest, MetadataResponse, { topics: [] }).then(onResponse, () => {
      this.#isChecking = false
    })
  }
}
