// Keeps up to date the settings that a joined node inherits from its cluster. config/src/cluster/inherit.ts has the
// rules.
//
// Static settings change only on restart, and every restart appears in the metadata as a new broker epoch. From then
// until this broker has reread the restarted broker's settings, it deletes no records based on an inherited value.

import { errorText } from '@odradek/base'
import {
  ConfigSource,
  clusterSettingNames,
  findInheritanceProblem,
  INHERITED_SETTING,
  type Inheritance,
  inherit,
  isInheritanceCurrent,
  type SettingsReport,
  toSettingsReport
} from '@odradek/config'
import { CONFIG_RESOURCE_BROKER, type MetadataImage } from '@odradek/metadata'
import { machineId } from '@odradek/placement'
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ErrorCode,
  ExtensionTag,
  extensionField
} from '@odradek/protocol'
import { INHERITED_FILE } from '@odradek/storage'
import { exactBackoffMs, type TimerHandle } from '@odradek/world'
import { BrokerPeers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'

const LOGGER = 'kafka.server.InheritedSettings'
const REQUEST_MS = 5000
const BACKOFF = { initialMs: 250, maxMs: 30_000 }

export class InheritedSettings {
  /**
   * The reason why retention and compaction are paused. Undefined while they run, and during the usual duration of a
   * restart.
   */
  obstacle: string | undefined
  readonly #cluster: ClusterView
  readonly #connections: BrokerPeers
  readonly #onChange: () => void
  #inheritance: Inheritance
  /** The other brokers, sorted by id. Excludes the brokers on a node's additional cores. */
  #peers: readonly { readonly id: number; readonly epoch: number }[] = []
  #brokers: MetadataImage['brokers'] | undefined
  #storedText: string | undefined
  #timer: TimerHandle | undefined
  #retryCount = 0
  /**
   * A node without founders must review its settings at startup, because other nodes may have inherited a value from
   * its previous run.
   */
  #needsFirstReview: boolean
  #isReviewing = false
  #isClosed = false

  /** Undefined unless the node has joined. `onChange` gives the logs their new settings. */
  static open(cluster: ClusterView, onChange: () => void): InheritedSettings | undefined {
    const inheritance = cluster.config.inheritance
    return inheritance && new InheritedSettings(cluster, inheritance, onChange)
  }

  private constructor(cluster: ClusterView, inheritance: Inheritance, onChange: () => void) {
    this.#cluster = cluster
    this.#connections = new BrokerPeers(cluster, nodeClientId(cluster.nodeId, 'settings'))
    this.#inheritance = inheritance
    this.#needsFirstReview = inheritance.founders.length === 0
    this.#onChange = onChange
  }

  onImage({ brokers }: MetadataImage): void {
    if (brokers === this.#brokers) return
    this.#brokers = brokers

    this.#peers = Array.from(brokers.values(), ({ id, epoch }) => ({ id, epoch }))
      .filter(({ id }) => id === machineId(id) && id !== this.#cluster.nodeId)
      .sort((a, b) => a.id - b.id)

    this.#apply()
    this.#retryCount = 0
    if (!this.#isReviewing) this.#reviewUnlessCurrent(0)
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#connections.close()
  }

  get #isCurrent(): boolean {
    return !this.#needsFirstReview && isInheritanceCurrent(this.#inheritance, this.#peers)
  }

  #apply(): void {
    const isCurrent = this.#isCurrent
    if (isCurrent) this.obstacle = undefined

    const hasChanged = this.#cluster.config.inherit(this.#inheritance, { isCurrent })
    if (hasChanged) this.#onChange()
  }

  #reviewUnlessCurrent(delayMs: number): void {
    this.#timer?.cancel()
    if (this.#isClosed || this.#isCurrent) return

    this.#timer = this.#cluster.world.timers.schedule(delayMs, async () => {
      this.#isReviewing = true
      const obstacle = await this.#review().catch(errorText)
      this.#isReviewing = false

      const retryMs = exactBackoffMs(BACKOFF, this.#retryCount++)
      if (obstacle !== undefined && retryMs === BACKOFF.maxMs) this.#report(obstacle)
      this.#reviewUnlessCurrent(retryMs)
    })
  }

  /**
   * Queries the other nodes, and applies the resulting inherited settings. Returns the reason if the settings are still
   * unknown.
   */
  async #review(): Promise<string | undefined> {
    const { config, world } = this.#cluster
    const peers = await Promise.all(this.#peers.map(async (peer) => ({ ...peer, report: await this.#ask(peer.id) })))
    if (this.#isClosed) return undefined

    const { inheritance, unknown } = inherit(this.#inheritance, peers)
    const problem = findInheritanceProblem(config, inheritance)
    if (problem !== undefined) return `the settings of the cluster do not fit its own: ${problem}`

    const [before, after] = [this.#inheritance.settings, inheritance.settings]
    for (const name of Object.keys({ ...before, ...after })) {
      if (before[name] !== after[name])
        world.logger.log('INFO', LOGGER, `The cluster's ${name} is now ${after[name] ?? 'unset'}`)
    }
    this.#inheritance = inheritance
    this.#needsFirstReview = false
    this.#apply()
    await this.#store()

    if (unknown.length === 0) return undefined
    return `it cannot read the settings of node ${unknown.join(', ')}, which must run or be removed`
  }

  /** Undefined when the broker is down, or refuses. */
  async #ask(id: number): Promise<SettingsReport | undefined> {
    const configurationKeys = [...clusterSettingNames(), INHERITED_SETTING]
    const request = {
      resources: [{ resourceType: CONFIG_RESOURCE_BROKER, resourceName: String(id), configurationKeys }],
      includeSynonyms: true,
      unknownTaggedFields: [extensionField(ExtensionTag.SETTINGS_FOR_NODE)]
    }
    const response = await this.#connections
      .get(id)
      ?.request(DescribeConfigsRequest, DescribeConfigsResponse, request, { timeoutMs: REQUEST_MS })
      .catch(() => undefined)

    const result = response?.results.at(0)
    if (result?.errorCode !== ErrorCode.NONE) return undefined
    return toSettingsReport<number>(result.configs, ConfigSource.STATIC_BROKER_CONFIG)
  }

  /** A failure is only logged, because the next startup detects an outdated file from its broker epochs. */
  async #store(): Promise<void> {
    const { config, world, nodeId } = this.#cluster
    const text = JSON.stringify(this.#inheritance, undefined, 2)
    if (text === this.#storedText || machineId(nodeId) !== nodeId) return

    try {
      await world.disk.writeFileAtomic(`${config.metadataLogDir}/${INHERITED_FILE}`, Buffer.from(`${text}\n`))
      this.#storedText = text
    } catch (error) {
      world.logger.log('WARN', LOGGER, `${INHERITED_FILE} cannot be written: ${errorText(error)}`)
    }
  }

  #report(obstacle: string): void {
    if (obstacle === this.obstacle) return
    this.obstacle = obstacle
    this.#cluster.world.logger.log('WARN', LOGGER, `Retention and compaction wait on this broker: ${obstacle}`)
  }
}
