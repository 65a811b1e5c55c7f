// Maintains a running broker's znodes: its claim, its entry under /brokers/ids, and the metadata view while it is the
// active controller. The node never waits for any of this, and serves clients even without ZooKeeper. Each iteration
// reads the latest image, so changes never queue up.
import type { MetadataNode } from '@odradek/metadata'
import { sleep, type TimerHandle, type World } from '@odradek/world'
import { BrokerRegistry, LOGGER } from './broker-registry.ts'
import type { ZooKeeperBrokerSettings } from './broker-settings.ts'
import { ControllerView } from './controller-view.ts'
import { type DiscoveredCluster, EXPLAIN_AFTER_MS, RETRY_MS } from './discovery.ts'
import { brokerText } from './kafka-znodes.ts'
import { reconcileVoter } from './voters.ts'

const SYNC_INTERVAL_MS = 100
/** The interval between checks that this broker's znodes still exist. */
const CHECK_MS = 2_000
/** How long startup waits for the znodes and the voter set. */
const SETTLE_MS = 10_000
/** How long shutdown waits for the session to close. */
const CLOSE_MS = 2_000

export class Presence {
  readonly #world: World
  readonly #settings: ZooKeeperBrokerSettings
  readonly #cluster: DiscoveredCluster
  readonly #startedMs: number
  readonly #explanation: TimerHandle
  readonly #firstSync = Promise.withResolvers<void>()
  #registry: BrokerRegistry
  #node: MetadataNode | undefined
  #view: ControllerView | undefined
  #checkAtMs = 0
  #isClosed = false

  constructor(world: World, settings: ZooKeeperBrokerSettings, meeting: DiscoveredCluster) {
    this.#world = world
    this.#settings = settings
    this.#cluster = meeting
    this.#registry = meeting.registry
    this.#startedMs = world.clock.now()
    const advice =
      'The broker is still starting. It needs a majority of the brokers that vote (two of three): start them if they are down.'
    this.#explanation = world.timers.schedule(EXPLAIN_AFTER_MS, () => world.logger.log('INFO', LOGGER, advice))
    void this.#repeat('The znodes', () => this.#syncZnodes())
  }

  /**
   * Resolves when the node's znodes are written and the voter set is complete, or after SETTLE_MS. Resolves to false if
   * `close` was called in the meantime.
   */
  async attach(node: MetadataNode): Promise<boolean> {
    const { claim, clusterId, directoryId } = this.#cluster
    this.#explanation.cancel()
    this.#node = node
    const voted = Promise.withResolvers<void>()
    void this.#repeat('The voters', async () => {
      if (await reconcileVoter(node, { nodeId: claim.nodeId, clusterId, directoryId })) voted.resolve()
    }).then(voted.resolve)
    await this.#within(SETTLE_MS, Promise.all([this.#firstSync.promise, voted.promise]))
    return !this.#isClosed
  }

  /** Closes the session, which deletes this broker's ephemeral znodes. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#explanation.cancel()
    this.#firstSync.resolve()
    await this.#within(CLOSE_MS, this.#registry.client.close())
    this.#registry.client.abandon()
  }

  #within(limitMs: number, work: Promise<unknown>): Promise<unknown> {
    const late = Promise.withResolvers<void>()
    const timer = this.#world.timers.schedule(limitMs, late.resolve)
    return Promise.race([work, late.promise]).finally(() => timer.cancel())
  }

  /** Calls `round` in a loop until `close`. A repeated failure is logged only once. */
  async #repeat(subject: string, round: () => Promise<void>): Promise<void> {
    const { logger } = this.#world
    let failure: string | undefined
    while (!this.#isClosed) {
      try {
        await round()
        if (failure !== undefined) logger.log('INFO', LOGGER, `${subject} are up to date again`)
        failure = undefined
      } catch (error) {
        const { message } = error as Error
        if (message !== failure && !this.#isClosed)
          logger.log('WARN', LOGGER, `${subject} are out of date, but the broker keeps running: ${message}`)
        failure = message
      }
      await sleep(this.#world, failure === undefined ? SYNC_INTERVAL_MS : RETRY_MS)
    }
  }

  async #syncZnodes(): Promise<void> {
    const node = this.#node
    if (this.#registry.client.isClosed) {
      this.#resetView()
      this.#registry = await BrokerRegistry.open(this.#world, this.#settings)
      if (this.#isClosed) return await this.#registry.client.close()
    }
    try {
      // A new view deletes the topics that are not in the image, so verify the cluster id immediately before creating
      // one.
      if (this.#world.clock.monotonicMs() >= this.#checkAtMs || (node?.isLeader && this.#view === undefined))
        await this.#register(node)
      if (node === undefined) return
      await this.#syncControllerView(node)
      this.#firstSync.resolve()
    } catch (error) {
      this.#resetView()
      throw error
    }
  }

  #resetView(): void {
    this.#view = undefined
    this.#checkAtMs = 0
  }

  async #register(node: MetadataNode | undefined): Promise<void> {
    const registry = this.#registry
    const { clusterId, claim } = this.#cluster
    if ((await registry.clusterId(clusterId)) === undefined) {
      this.#resetView()
      await registry.propose(clusterId)
      await registry.clusterId(clusterId)
    }
    await registry.claim(claim)
    const registration = node?.image.brokers.get(claim.nodeId)
    if (registration === undefined) return
    await registry.hold(`/brokers/ids/${claim.nodeId}`, brokerText(registration, this.#startedMs))
    if ((await this.#view?.isInPlace()) === false) this.#view = undefined
    this.#checkAtMs = this.#world.clock.monotonicMs() + CHECK_MS
  }

  async #syncControllerView(node: MetadataNode): Promise<void> {
    const { isLeader, leaderEpoch: epoch } = node
    if (this.#view !== undefined && (!isLeader || this.#view.epoch !== epoch)) {
      await this.#view.end()
      this.#view = undefined
    } else if (isLeader) {
      const self = { nodeId: this.#cluster.claim.nodeId, epoch, electedMs: this.#world.clock.now() }
      this.#view ??= await ControllerView.begin(this.#registry.client, self)
      await this.#view.show(node.image)
    }
  }
}
