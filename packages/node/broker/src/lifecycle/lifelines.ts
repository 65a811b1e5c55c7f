// Keeps an idle connection to each voter. When the connection closes, the voter knows that this process may have died
// (see ProcessWatch). The broker identifies itself in a tagged field of ApiVersions, which Apache Kafka's controller
// ignores.
import { isWildcard } from '@odradek/base'
import type { BrokerConfig, HostPort } from '@odradek/config'
import { encodeBrokerProcess, type MetadataNode, type MetadataPublisher } from '@odradek/metadata'
import { ApiVersionsRequest, ApiVersionsResponse } from '@odradek/protocol'
import { type ClientSecurity, PeerConnection } from '@odradek/transport'
import type { TimerHandle, World } from '@odradek/world'
import { nodeClientId } from '../cluster/node-client-id.ts'

interface LifelinesOptions {
  readonly world: World
  readonly config: BrokerConfig
  readonly metadata: Pick<MetadataNode, 'membership'>
  readonly security: ClientSecurity | undefined
  /** The bound address of the inter-broker listener. */
  readonly listener: HostPort
  readonly brokerEpoch: () => number
}

interface Lifeline {
  readonly connection: PeerConnection
  isBusy: boolean
  introduced?: { readonly brokerEpoch: number; readonly atMs: number }
}

/** Firewalls and controllers close connections that are idle for minutes. */
const REPEAT_MS = 30_000
const SOFTWARE = { clientSoftwareName: 'odradek', clientSoftwareVersion: '1' }

export class Lifelines implements MetadataPublisher {
  readonly name = 'lifelines'
  readonly #options: LifelinesOptions
  #lines = new Map<string, Lifeline>()
  #brokerEpoch = -1
  #timer: TimerHandle | undefined
  #isClosed = false

  constructor(options: LifelinesOptions) {
    this.#options = options
  }

  onImage(): void {
    if (!this.#isClosed && this.#options.brokerEpoch() !== this.#brokerEpoch) this.#renew()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const { connection } of this.#lines.values()) connection.close()
  }

  #renew(): void {
    const { world, config, metadata, security, brokerEpoch } = this.#options
    const clientId = nodeClientId(config.nodeId, 'lifeline')
    const before = this.#lines
    this.#lines = new Map()
    this.#brokerEpoch = brokerEpoch()
    const voters = config.get('odradek.failover.rules.enable') ? metadata.membership.voters : []
    for (const { id, endpoints } of voters) {
      if (id === config.nodeId || endpoints.length === 0) continue
      const { host, port } = endpoints.find(({ name }) => name === config.controllerListenerNames[0]) ?? endpoints[0]
      const key = `${id}@${host}:${port}`
      const line = before.get(key) ?? {
        connection: new PeerConnection({ world, host, port, clientId, security }),
        isBusy: false
      }
      before.delete(key)
      this.#lines.set(key, line)
      if (this.#isDue(line)) void this.#introduce(line)
    }
    for (const { connection } of before.values()) connection.close()
    this.#timer?.cancel()
    this.#timer = world.timers.schedule(config.get('broker.heartbeat.interval.ms'), () => this.#renew())
  }

  #isDue({ isBusy, connection, introduced }: Lifeline): boolean {
    if (isBusy) return false
    if (!connection.isConnected || introduced?.brokerEpoch !== this.#brokerEpoch) return true
    return this.#options.world.clock.monotonicMs() - introduced.atMs >= REPEAT_MS
  }

  async #introduce(line: Lifeline): Promise<void> {
    const { world, config, listener } = this.#options
    const brokerEpoch = this.#brokerEpoch
    line.isBusy = true
    try {
      const host = isWildcard(listener.host) ? await line.connection.localAddress() : listener.host
      const unknownTaggedFields = encodeBrokerProcess({
        brokerId: config.nodeId,
        brokerEpoch,
        host,
        port: listener.port
      })
      await line.connection.request(ApiVersionsRequest, ApiVersionsResponse, { ...SOFTWARE, unknownTaggedFields })
      line.introduced = { brokerEpoch, atMs: world.clock.monotonicMs() }
    } catch {
      // The quorum logs unreachable voters, and the broker's session needs no lifeline.
      line.introduced = undefined
    }
    line.isBusy = false
  }
}
