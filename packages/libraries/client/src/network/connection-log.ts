// Decides which failed connection attempts deserve a warning. One failure proves nothing, because a broker that
// restarts refuses connections while the others take over its work. A failure is logged if a retry cannot help, if no
// broker responds, if the cluster keeps listing the broker, or if the broker has left partitions without a leader.
// After a warning, an address must reach twice as many failures for the next one.
import type { World } from '@odradek/world'
import type { KafkaError } from '../errors.ts'
import { type Endpoint, isSameAddress, isUnknownHost } from './bootstrap.ts'
import type { ClusterMetadata } from './metadata.ts'

/** The consecutive failures of one address. Times are monotonic. */
interface Outage {
  readonly endpoint: Endpoint
  readonly startMs: number
  lastFailureMs: number
  message: string
  failures: number
  loggedFailures: number
}

/** How long the metadata may still list a broker that has shut down. */
const METADATA_LAG_MS = 2000
/** After this long without an attempt, the broker may have been up in between. */
const IDLE_MS = 10_000

export class ConnectionLog {
  readonly #world: World
  readonly #known: () => ClusterMetadata
  readonly #outages = new Map<string, Outage>()

  constructor(world: World, known: () => ClusterMetadata) {
    this.#world = world
    this.#known = known
  }

  onConnected({ host, port }: Endpoint): void {
    this.#outages.delete(`${host}:${port}`)
  }

  /** `startMs` is the time at which the connection was requested. */
  onFailure(endpoint: Endpoint, error: KafkaError, startMs: number): void {
    const address = `${endpoint.host}:${endpoint.port}`
    let outage = this.#outages.get(address)
    if (outage === undefined || (outage.loggedFailures === 0 && startMs - outage.lastFailureMs > IDLE_MS)) {
      outage = { endpoint, startMs, lastFailureMs: 0, message: '', failures: 0, loggedFailures: 0 }
      this.#outages.set(address, outage)
    }
    outage.lastFailureMs = this.#world.clock.monotonicMs()
    outage.message = error.message
    outage.failures++

    const isStillListed = outage.lastFailureMs - outage.startMs >= METADATA_LAG_MS && this.#isListed(endpoint)
    const isUnknownBootstrapHost = this.#known().nodes.size === 0 && isUnknownHost(error)
    if (!error.retriable || isStillListed || isUnknownBootstrapHost) this.#warn(outage)
  }

  /** Called when all brokers were tried and none has responded. */
  onSilence(): void {
    for (const outage of this.#outages.values()) this.#warn(outage)
  }

  /** Forgets the addresses that the cluster no longer uses. */
  onMetadata(): void {
    for (const [address, outage] of this.#outages) {
      if (this.#isListed(outage.endpoint)) continue
      if (this.#hasLeaderlessPartition()) this.#warn(outage)
      // The list of brokers may be newer than the leaders, so the outage is kept until those are refreshed too.
      else if (this.#world.clock.monotonicMs() - outage.lastFailureMs > METADATA_LAG_MS) this.#outages.delete(address)
    }
  }

  #isListed(endpoint: Endpoint): boolean {
    const { nodes } = this.#known()
    return nodes.values().some((node) => isSameAddress(node, endpoint))
  }

  #hasLeaderlessPartition(): boolean {
    const { topics } = this.#known()
    return topics.values().some(({ partitions }) => partitions.some(({ leaderId }) => leaderId < 0))
  }

  #warn(outage: Outage): void {
    const { message, failures, loggedFailures } = outage
    if (failures < 2 * loggedFailures) return
    outage.loggedFailures = failures
    this.#world.logger.log('WARN', 'odradek.client.Connection', `${message} (failures in a row: ${failures})`)
  }
}
