// Simulated machines that run what `odradek start --host NAME [--join …]` runs.
import { BrokerServer } from '@odradek/broker'
import { type Admin, Kafka } from '@odradek/client'
import { type BrokerConfig, developmentProperties } from '@odradek/config'
import { formatStorage } from '@odradek/metadata'
import { planRemoval, readMembership, runTask } from '@odradek/operations/tasks'
import { sweepSeeds } from '@odradek/testkit'
import { sleep, type World } from '@odradek/world'
import type { SimNode, Simulation } from '@odradek/world/sim'
import { listenAt, openController } from '../../src/client-listener.ts'
import { coreSettings } from '../../src/cores/settings.ts'
import { finishJoin, prepareJoin } from '../../src/join/join.ts'
import type { JoinCommand, NodeSettings } from '../../src/join/node-settings.ts'
import { loadConfig } from '../../src/run-server.ts'

export type Texts = Readonly<Record<string, string>>

export interface Start {
  readonly join?: Machine
  readonly isVoter?: boolean
  readonly replaced?: number
  readonly isDryRun?: boolean
  readonly host?: string
  readonly settings?: Texts
  /** The content of the file in --config. */
  readonly file?: Texts
  /** Ends the wait for a vote, as a stop of the process does. */
  readonly signal?: AbortSignal
  /** For a first node. */
  readonly clusterId?: string
}

/** For the first node; the others inherit them. */
const QUICK = {
  'log.retention.check.interval.ms': '500',
  'log.initial.task.delay.ms': '0',
  'log.cleaner.backoff.ms': '500',
  'broker.session.timeout.ms': '3000',
  'broker.heartbeat.interval.ms': '500'
}

export class Machine {
  readonly node: SimNode
  readonly printed: string[] = []
  /** One for each core; empty while the machine is down. */
  brokers: BrokerServer[] = []

  constructor(node: SimNode) {
    this.node = node
  }

  get config(): BrokerConfig {
    return this.brokers[0].config
  }

  async start(start: Start = {}): Promise<void> {
    const { join, host = this.node.name, file, clusterId = 'Z29sZGVuLWNsdXN0ZXItMQ' } = start
    const { world } = this.node
    const development = developmentProperties({ port: 9092, dataDir: '/data' })
    const listeners = file === undefined ? openController(listenAt(host, development.listeners)) : {}
    const overrides = new Map(Object.entries({ ...listeners, ...start.settings }))

    if (join === undefined) {
      const quorum = { 'controller.quorum.bootstrap.servers': `${host}:9093` }
      const settings = { properties: new Map(Object.entries({ ...development, ...quorum, ...QUICK })), overrides }
      const { config } = loadConfig(settings)
      const standalone = config.quorumVoters.length === 0
      await formatStorage(world, { config, clusterId, standalone, ignoreFormatted: true })
      return await this.#serve(settings)
    }

    const command: JoinCommand = {
      world,
      overrides,
      given: new Map(Object.entries(file ?? development)),
      config: file && 'server.properties',
      isVoter: start.isVoter,
      hostToCheck: host,
      join: {
        address: `${join.node.name}:9092`,
        replaced: start.replaced,
        isDryRun: start.isDryRun,
        clientFile: undefined
      },
      print: (line) => this.printed.push(line)
    }
    const settings = await prepareJoin(command)
    if (settings === undefined) return
    await this.#serve(settings)
    await finishJoin(command, this.config, start.signal ?? new AbortController().signal)
  }

  /** The brokers of further cores share the process, which a real node's do not. */
  async #serve({ properties, overrides }: NodeSettings): Promise<void> {
    const { world } = this.node
    const { config } = loadConfig({ properties, overrides })
    const brokers = [await BrokerServer.start({ world, config })]

    const count = Number(config.get('odradek.cores') ?? 1)
    for (let core = 2; core <= count; core++) {
      const own = coreSettings(config, { core, count, isLeaving: false })
      const further = loadConfig({ properties, overrides: new Map([...overrides, ...own]) }).config
      await formatStorage(world, { config: further, clusterId: brokers[0].clusterId, ignoreFormatted: true })
      brokers.push(await BrokerServer.start({ world, config: further }))
    }
    this.brokers = brokers
  }

  async stop(): Promise<void> {
    for (const broker of this.brokers.toReversed()) await broker.shutdown({ patienceMs: 1000 })
    this.crash()
  }

  crash(): void {
    this.brokers = []
    this.node.kill()
    this.node.restart()
  }

  async restart(start?: Start): Promise<void> {
    await this.stop()
    await this.start(start)
  }
}

/** The machines kafka-1 to kafka-5, and their operator. */
export class Operator {
  readonly machines: readonly Machine[]
  readonly world: World
  readonly kafka: Kafka
  readonly admin: Admin

  constructor(sim: Simulation) {
    this.machines = [1, 2, 3, 4, 5].map((number) => new Machine(sim.node(`kafka-${number}`)))
    this.world = sim.node('laptop').world
    this.kafka = new Kafka({ world: this.world, brokers: this.machines.map(({ node }) => `${node.name}:9092`).join() })
    this.admin = this.kafka.admin()
  }

  pass(ms: number): Promise<void> {
    return sleep(this.world, ms)
  }

  async voters(): Promise<number[]> {
    const { nodes } = await readMembership(this)
    return nodes.filter(({ vote }) => vote !== undefined).map(({ id }) => id)
  }

  /** Runs `odradek node remove`, and stops the machine when it says so. */
  async remove(machine: Machine): Promise<void> {
    let stopped: Promise<void> | undefined
    await runTask(await planRemoval(this, { id: machine.config.nodeId }), {
      signal: new AbortController().signal,
      onProgress({ obstacle }) {
        if (obstacle?.includes('stop it now')) stopped ??= machine.stop()
      }
    })
    await stopped
  }

  /** Writes three versions of a key, each in a segment of its own, to a new topic that only this broker has. */
  async write(topic: string, { brokerId, ageMs, policy }: { brokerId: number; ageMs: number; policy?: string }) {
    // The cleaner may run between two of the versions, and must then run again.
    const configs = { 'segment.ms': 1, 'min.cleanable.dirty.ratio': 0.01, ...(policy && { 'cleanup.policy': policy }) }
    await this.admin.createTopics([{ name: topic, replicasAssignments: { 0: [brokerId] }, configs }])

    await using producer = this.kafka.producer()
    for (const value of ['a', 'b', 'c']) {
      await producer.send(topic, { key: 'ann', value, timestamp: this.world.clock.now() - ageMs })
      await this.pass(10)
    }
  }

  /** Whether the first version that `write` has written can still be read. */
  async hasFirstRecord(topic: string): Promise<boolean> {
    const [first] = (await this.admin.listOffsets([{ topic, partition: 0, spec: { timestamp: 0 } }])).values()
    return first.offset === 0
  }
}

export function scenario(name: string, run: (operator: Operator, sim: Simulation) => Promise<void>, seeds = 1): void {
  sweepSeeds(name, { seeds }, async (sim) => {
    sim.network.conditions.slowChance = 0
    await sim.complete(run(new Operator(sim), sim), { maxVirtualMs: 900_000 })
  })
}
