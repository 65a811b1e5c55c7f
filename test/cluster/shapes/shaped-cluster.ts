// Starts the cluster of a scenario with default timeouts, and checks its logs after every event.
import assert from 'node:assert/strict'
import { Kafka } from '@odradek/client'
import { placeNode, SimNodes } from '@odradek/testkit/broker'
import type { World } from '@odradek/world'
import type { Simulation } from '@odradek/world/sim'
import { LogOracle, type WatchedReplica } from '../log-oracle.ts'
import { hostOf, PORT, SimServer } from '../sim-cluster.ts'
import { listNodes, rackOf, range, type Scenario } from './scenario.ts'

export const RULES_SETTING = 'odradek.failover.rules.enable'
export const CLIENT_HOST = 'clients'
const HEARTBEAT_MS = 2000

interface WatchedPartition {
  readonly topic: string
  readonly partition: number
  readonly oracle: LogOracle
  readonly servers: readonly SimServer[]
  /** Changes with every offset and role that the oracle looks at. */
  signature: number
}

/** A node of an earlier release, which its first restart upgrades. */
class ReleasedServer extends SimServer {
  override boot(world?: World): void {
    if (world !== undefined) this.release = undefined
    super.boot(world)
  }
}

export class ShapedCluster extends SimNodes<SimServer> {
  readonly scenario: Scenario
  readonly servers: readonly SimServer[]
  readonly brokers: string[]
  readonly #watched: WatchedPartition[] = []

  constructor(sim: Simulation, scenario: Scenario) {
    super(sim)
    this.scenario = scenario
    const { released } = scenario
    this.servers = listNodes(scenario).map((id) =>
      released?.nodes.includes(id)
        ? Object.assign(new ReleasedServer(sim, id, nodeSettings(scenario, id)), { release: released.code })
        : new SimServer(sim, id, nodeSettings(scenario, id))
    )
    this.brokers = range(scenario.brokers).map((id) => `${hostOf(id)}:${PORT}`)
  }

  async start(): Promise<void> {
    const { sim, scenario } = this
    // Voters start first. The other nodes start at different times, so that their sessions do not expire together.
    await this.startNodes((server) => {
      const delayMs = scenario.voters.includes(server.id) ? 0 : sim.prng.below(2 * HEARTBEAT_MS)
      sim.at(delayMs, 'start a node', () => server.boot())
    })

    const topics = scenario.topics.map(({ minIsr, replicas }, index) => ({
      name: `t${index}`,
      replicasAssignments: replicas.map((ids) => [...ids]),
      configs: { 'min.insync.replicas': String(minIsr) }
    }))
    await sim.complete(this.#administer((admin) => admin.createTopics(topics)))
    const isReassigned = [scenario.fault, ...(scenario.later ?? [])].some(({ kind }) => kind === 'reassignment')
    for (const [index, { minIsr, replicas }] of scenario.topics.entries()) {
      for (const [partition, ids] of replicas.entries()) {
        const servers = (isReassigned ? range(scenario.brokers) : ids).map((id) => this.server(id))
        this.#watched.push({ topic: `t${index}`, partition, oracle: new LogOracle(minIsr), servers, signature: 0 })
      }
    }
    sim.addInvariant('committed records stay on all replicas', () => this.#checkLogs())
  }

  /** Both runs of a scenario write a setting, so that they do the same until a rule acts. */
  async selectRules(rules: 'odradek' | 'plain'): Promise<void> {
    const name = rules === 'plain' ? RULES_SETTING : 'odradek.acks.one.without.quorum.enable'
    const change = { type: 'BROKER' as const, name: '', ops: [{ name, value: 'false' }] }
    await this.sim.complete(this.#administer((admin) => admin.incrementalAlterConfigs([change])))
  }

  /** Bypasses the controller, which a fault may have stopped. A node that is starting needs another call. */
  switchRulesOff(): void {
    for (const { properties, server } of this.servers) {
      properties[RULES_SETTING] = 'false'
      if (!server?.config.get(RULES_SETTING)) continue
      server.config.reconfigure({ ...server.config.dynamic, perBroker: new Map([[RULES_SETTING, 'false']]) })
    }
  }

  reassign(): Promise<void> {
    const { topics, brokers } = this.scenario
    const moves = topics.flatMap(({ replicas }, index) =>
      replicas.map((ids, partition) => ({
        topic: `t${index}`,
        partition,
        targetReplicas: ids.map((id) => (id % brokers) + 1)
      }))
    )
    return this.#administer((admin) => admin.alterPartitionReassignments(moves))
  }

  async #administer(work: (admin: ReturnType<Kafka['admin']>) => PromiseLike<unknown>): Promise<void> {
    const kafka = new Kafka({ brokers: this.brokers, world: this.sim.node(CLIENT_HOST).world })
    await work(kafka.admin())
    await kafka.close()
  }

  server(id: number): SimServer {
    return this.servers.find((server) => server.id === id) ?? assert.fail(`no node has the id ${id}`)
  }

  oracle(topic: string, partition: number): LogOracle {
    return (this.#watched.find((each) => each.topic === topic && each.partition === partition) ?? assert.fail()).oracle
  }

  #checkLogs(): void {
    const { image } = this
    for (const watched of this.#watched) {
      const { topic, partition, oracle, servers } = watched
      const replicas: WatchedReplica[] = []
      let signature = image.provenance.offset
      for (const { id, node, server } of servers) {
        const replica = node.isAlive ? server?.replicas.get(topic, partition) : undefined
        if (replica === undefined) continue
        replicas.push({ id, partition: replica, storage: node.storage })
        const { log, partitionEpoch, isLeader } = replica
        const state =
          log.state.writtenOffset + 251 * log.highWatermark + 65_521 * (2 * partitionEpoch + Number(isLeader))
        signature = (Math.imul(signature, 31) + state) | 0
      }
      if (signature !== watched.signature) oracle.check(replicas, image.partition(topic, partition) ?? assert.fail())
      watched.signature = signature
    }
  }
}

function nodeSettings({ brokers, voters, racks, plainNodes }: Scenario, id: number): Record<string, string> {
  const internalReplicas = String(Math.min(3, brokers))
  return {
    ...placeNode({ brokers: range(brokers), voters, hostOf }, id),
    ...(racks !== undefined && { 'broker.rack': `rack${rackOf(id, racks)}` }),
    ...(plainNodes?.includes(id) && { [RULES_SETTING]: 'false' }),
    'offsets.topic.num.partitions': '1',
    'offsets.topic.replication.factor': internalReplicas,
    'transaction.state.log.num.partitions': '1',
    'transaction.state.log.replication.factor': internalReplicas,
    'transaction.state.log.min.isr': String(Math.min(2, brokers)),
    'group.initial.rebalance.delay.ms': '0',
    // A broker that restarts behind a lasting fault would exit.
    'initial.broker.registration.timeout.ms': '600000',
    // No rule depends on these records, and they would take a third of the time.
    'metadata.max.idle.interval.ms': '0'
  }
}
