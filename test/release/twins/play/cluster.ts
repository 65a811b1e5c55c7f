// Real brokers and client machines in virtual time, which record their warnings and their traffic.
import type { BrokerServer } from '@odradek/broker'
import type { Logger, Network, World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { range, type Scenario } from '../scenario.ts'
import { type Recorder, toPattern } from './recorder.ts'
import type { Release } from './release.ts'
import { type LinkSpeed, type Receiver, SlowLink } from './slow-link.ts'

const CLUSTER_ID = 'c2ltdWxhdGVkLWNsdXN0ZQ'
const SHUTDOWN_MS_MAX = 60_000

export interface Machine {
  readonly node: SimNode
  readonly options: { readonly brokers: string[]; readonly world: World }
  sleep(ms: number): Promise<void>
}

export class Cluster {
  readonly brokerIds: readonly number[]
  /** The release with which a broker starts. */
  release: Release
  /** The chance that a client's connection is reset while a request is in flight. */
  resetChance = 0
  /** The speed of the clients' links, if they are slow. */
  linkSpeed: LinkSpeed | undefined
  readonly #sim: Simulation
  readonly #scenario: Scenario
  readonly #recorder: Recorder
  readonly #servers = new Map<number, BrokerServer>()
  #machineCount = 0
  #frozenMs = 0

  constructor(sim: Simulation, scenario: Scenario, recorder: Recorder, release: Release) {
    this.#sim = sim
    this.#scenario = scenario
    this.#recorder = recorder
    this.release = release
    this.brokerIds = range(scenario.brokers ?? 1).map((index) => index + 1)
  }

  /** The virtual time in which the machines were running. */
  get awakeMs(): number {
    return this.#sim.nowMs - this.#frozenMs
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.#sim.at(ms, 'sleep', resolve))
  }

  freeze(ms: number): void {
    this.#frozenMs += ms
    this.#sim.skip(ms)
  }

  async start(): Promise<void> {
    for (const id of this.brokerIds) {
      const options = { config: this.#loadConfig(id), clusterId: CLUSTER_ID }
      await this.release.metadata().formatStorage(this.#sim.node(`broker${id}`).world, options)
    }
    await Promise.all(this.brokerIds.map((id) => this.#startBroker(id)))
  }

  async restartBroker(id: number, { downMs, isClean }: { downMs: number; isClean: boolean }): Promise<void> {
    const node = this.#sim.node(`broker${id}`)
    if (isClean) await Promise.race([this.#servers.get(id)?.shutdown(), this.sleep(SHUTDOWN_MS_MAX)])
    node.kill()
    await this.sleep(downMs)
    node.restart()
    await this.#startBroker(id)
  }

  createMachine(role: 'program' | 'producer' | 'operator'): Machine {
    const node = this.#sim.node(`${role}${++this.#machineCount}`)
    const { timers } = node.world
    const network = role === 'operator' ? node.world.network : this.#watchNetwork(node, role)
    const addresses = this.brokerIds.map((id) => `broker${id}:9092`)
    return {
      node,
      options: {
        brokers: this.#scenario.hasOneBootstrapAddress ? addresses.slice(-1) : addresses,
        world: { ...node.world, logger: this.#createLogger(role), network }
      },
      sleep: (ms) => new Promise((resolve) => void timers.schedule(ms, resolve))
    }
  }

  async #startBroker(id: number): Promise<void> {
    const world = { ...this.#sim.node(`broker${id}`).world, logger: this.#createLogger('broker') }
    this.#servers.set(id, await this.release.broker().BrokerServer.start({ world, config: this.#loadConfig(id) }))
  }

  #loadConfig(id: number) {
    const replicas = Math.min(this.brokerIds.length, 2)
    const settings = {
      'node.id': id,
      'log.dirs': '/data',
      'process.roles': id === 1 ? 'broker,controller' : 'broker',
      listeners: `PLAINTEXT://broker${id}:9092${id === 1 ? ',CONTROLLER://broker1:9093' : ''}`,
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': '1@broker1:9093',
      'auto.create.topics.enable': false,
      'default.replication.factor': replicas,
      'offsets.topic.replication.factor': replicas,
      'offsets.topic.num.partitions': 1,
      'transaction.state.log.replication.factor': replicas,
      'transaction.state.log.num.partitions': 1,
      'transaction.state.log.min.isr': 1,
      'share.coordinator.state.topic.replication.factor': replicas,
      'share.coordinator.state.topic.num.partitions': 1,
      'share.coordinator.state.topic.min.isr': 1,
      'group.initial.rebalance.delay.ms': 0,
      // An idle cluster is most of the cost of a play.
      'metadata.max.idle.interval.ms': 0,
      'replica.fetch.wait.max.ms': 5000,
      // With frequent checks, a few seconds after a jump of the clocks stand for the time in between.
      'log.flush.offset.checkpoint.interval.ms': 5000,
      'log.retention.check.interval.ms': 5000,
      'offsets.retention.check.interval.ms': 5000,
      'producer.id.expiration.check.interval.ms': 5000,
      'transaction.remove.expired.transaction.cleanup.interval.ms': 5000,
      ...this.#scenario.brokerSettings
    }
    const properties = Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, String(value)]))
    return this.release.config().loadBrokerConfig({ properties }).config
  }

  #createLogger(role: string): Logger {
    const isWarning = (level: string) => level === 'WARN' || level === 'ERROR' || level === 'FATAL'
    return {
      isEnabled: isWarning,
      log: (level, _, message, error) => {
        if (!isWarning(level)) return
        this.#recorder.add(`warning of ${role}: ${toPattern(message)}`)
        this.#recorder.warnings.push(message)
        this.#recorder.trace?.(`${role} logs: ${message}${error === undefined ? '' : ` (${error})`}`)
      }
    }
  }

  #watchNetwork(node: SimNode, role: string): Network {
    const { network } = node.world
    const prng = this.#sim.prng.fork(`resets/${node.name}`)
    const [downlink, uplink] = range(2).map(() => new SlowLink(this.#sim, () => this.linkSpeed))
    const connect: Network['connect'] = async (options) => {
      const socket = await network.connect(options)
      const simulated = socket as typeof socket & Receiver & { peer: Receiver }
      downlink.carry(simulated)
      uplink.carry(simulated.peer)
      const [receive, write] = [simulated.onSegment.bind(socket), socket.write.bind(socket)]
      simulated.onSegment = (data) => {
        this.#recorder.add(`bytes received by ${role}`, data.length)
        receive(data)
      }
      socket.write = (...args) => {
        this.#recorder.add(`requests of ${role}`)
        if (this.resetChance > 0 && prng.chance(this.resetChance))
          this.#sim.at(prng.float() * 2, 'reset', () => this.#sim.network.resetConnections(node.name, options.host))
        return write(...args)
      }
      return socket
    }
    return { ...network, connect }
  }
}
