// Broker 1 is paused, and finds requests in its sockets when it resumes. Meanwhile other brokers may have taken over
// its partitions and written other records at the same offsets, and a topic may have been created whose logs open
// slowly. Every request that the cluster confirms must have taken effect.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import { Kafka } from '@odradek/client'
import { sleep } from '@odradek/world'
import type { CpuCost, Simulation } from '@odradek/world/sim'
import { loadSettings } from '../loads/all.ts'
import { hostOf, PORT, SimCluster } from '../sim-cluster.ts'
import { type Write, type WriteKind, writes } from './writes.ts'

export interface Plan {
  readonly kinds: readonly WriteKind[]
  readonly isCombined: boolean
  readonly cpuCost: CpuCost | undefined
  /** The chance that broker 1 leads a topic. */
  readonly leadChance: number
  /** Without it, the pause lasts until other brokers have taken over and served requests of the same kinds. */
  readonly pauseMs: number | undefined
  /** The clients share the broker's machine, so they cannot notice that it has been replaced. */
  readonly pausesClients: boolean
  /** The chance that a request is sent when the pause begins, instead of just before it ends. */
  readonly earlyChance: number
  /** The chance that other clients work against the waiting requests. */
  readonly competeChance: number
  /** How long broker 1 cannot create logs after the pause. With 0, no topic is created. */
  readonly logCreationMs: number
}

const PAUSED = 1
const STATE_TOPICS = {
  __consumer_offsets: { 'cleanup.policy': 'compact' },
  __transaction_state: { 'cleanup.policy': 'compact' },
  __share_group_state: { 'retention.ms': '-1' }
}
const SETTINGS = {
  ...loadSettings,
  'offsets.topic.num.partitions': '1',
  'transaction.state.log.num.partitions': '1',
  'share.coordinator.state.topic.num.partitions': '1',
  'log.cleaner.backoff.ms': '15000'
}

export function drawCpuCost(random: Prng): CpuCost | undefined {
  if (random.chance(0.25)) return undefined
  return { stepMs: random.pick([0.002, 0.02]), slowChance: random.pick([0.002, 0.02]), slowStepMs: 20 }
}

export function drawPlan(random: Prng): Plan {
  const kinds = (['offset', 'transaction', 'share', 'deletion', 'produce'] as const).filter(() => random.chance(0.6))
  return {
    kinds: kinds.length > 0 ? kinds : ['deletion'],
    isCombined: random.chance(0.5),
    cpuCost: drawCpuCost(random),
    leadChance: random.pick([0.6, 1]),
    // Around the session timeout, the broker resumes while it is being fenced.
    pauseMs: random.chance(0.3) ? 2_000 + random.below(2_000) : undefined,
    earlyChance: random.pick([0, 0.5, 1]),
    pausesClients: random.chance(0.4),
    competeChance: 0.5,
    logCreationMs: random.pick([0, random.below(300), random.below(4_000), random.below(4_000)])
  }
}

/** Returns the number of confirmed requests. */
export async function pauseLeader(sim: Simulation, plan: Plan): Promise<number> {
  const cluster = await SimCluster.start(sim, { brokers: 3, isCombined: plan.isCombined, settings: SETTINGS })
  for (const { node } of cluster.servers) node.cpuCost = plan.cpuCost
  return sim.complete(new Scenario(cluster, plan).run(), { maxVirtualMs: 240_000 })
}

class Scenario {
  readonly #cluster: SimCluster
  readonly #plan: Plan
  readonly #random: Prng

  constructor(cluster: SimCluster, plan: Plan) {
    this.#cluster = cluster
    this.#plan = plan
    this.#random = cluster.sim.prng.fork('paused leader')
  }

  async run(): Promise<number> {
    const { kinds, pauseMs, earlyChance, logCreationMs } = this.#plan
    const { node } = this.#cluster.brokers[PAUSED - 1]
    const operator = this.#connect('operator')
    await Promise.all(
      Object.entries(STATE_TOPICS).map(([name, configs]) => this.#createTopic(operator, name, 1, configs))
    )
    const prepared = await Promise.all(kinds.map((kind) => this.#prepare(kind, kind)))

    const clients = this.#plan.pausesClients ? kinds.map((kind) => this.#cluster.sim.node(kind)) : []
    for (const paused of [node, ...clients]) paused.suspend()
    const early = prepared.map((write) => (this.#random.chance(earlyChance) ? write.send() : undefined))
    if (pauseMs === undefined) await this.#takeOver(prepared)
    else await this.#sleep(pauseMs)

    // The broker gets the new topic and the new leaders in one batch of metadata. Unless it is fenced, the creation
    // may wait for it.
    const creation = logCreationMs > 0 ? this.#createTopic(this.#connect('creator'), 'created', 1) : undefined
    if (pauseMs === undefined) await creation
    const results = prepared.map((write, index) => early[index] ?? write.send())
    await this.#sleep(this.#random.below(200))
    node.storage.stallMkdir(logCreationMs)
    for (const paused of [node, ...clients]) paused.resume()

    const isConfirmed = await Promise.all(results)
    await creation
    await this.#until(() => this.#cluster.isInSync)
    const confirmed = prepared.filter((_, index) => isConfirmed[index])
    const reader = this.#connect('reader')
    await Promise.all(confirmed.map((write) => write.check(reader)))
    return confirmed.length
  }

  /** The new leaders' high watermarks pass the offsets at which the paused broker will append. */
  async #takeOver(prepared: readonly Write[]): Promise<void> {
    await this.#until(() => this.#cluster.image.brokers.get(PAUSED)?.fenced === true)
    await this.#sleep(500)
    const serve = async (kind: WriteKind) => {
      const write = await this.#prepare(kind, `other-${kind}`)
      assert.ok(await write.send(), `X3: the new leaders do not serve a request of the kind "${kind}"`)
    }
    await Promise.all(this.#plan.kinds.map(serve))
    if (this.#random.chance(this.#plan.competeChance)) {
      for (const write of prepared) await write.compete?.(this.#connect('competitor'))
    }
  }

  #prepare(kind: WriteKind, name: string): Promise<Write> {
    const kafka = this.#connect(name)
    const { world } = this.#cluster.sim.node(name)
    const createTopic = (partitions: number, configs = {}) => this.#createTopic(kafka, name, partitions, configs)
    return writes[kind]({ kafka, world, name, createTopic })
  }

  async #createTopic(kafka: Kafka, name: string, partitions: number, configs = {}): Promise<void> {
    const replicas = this.#random.chance(this.#plan.leadChance) ? [1, 2, 3] : [2, 3, 1]
    const replicasAssignments = Object.fromEntries(Array.from({ length: partitions }, (_, index) => [index, replicas]))
    await kafka.admin().createTopics([{ name, replicasAssignments, configs }])
  }

  #connect(name: string): Kafka {
    return new Kafka({
      brokers: [2, 3].map((id) => `${hostOf(id)}:${PORT}`),
      world: this.#cluster.sim.node(name).world
    })
  }

  #sleep(ms: number): Promise<void> {
    return sleep(this.#cluster.sim.node('operator').world, ms)
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.#sleep(50)
  }
}
