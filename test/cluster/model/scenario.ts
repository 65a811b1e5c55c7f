// What the steps of a scenario work with: the cluster, the operator's clients, and the model.
import { type Job, openArchive } from '@odradek/backup'
import type { Prng } from '@odradek/base'
import { Admin, Cluster } from '@odradek/client/internal'
import { Kafka } from '@odradek/queue'
import { sleep } from '@odradek/world'
import type { SimNode } from '@odradek/world/sim'
import { type Backup, GROUP, type Moment, type Row, type Settings, type State, type Topic } from './model.ts'
import type { Nodes } from './nodes.ts'

/** A step is skipped when it has nothing to work on, and refused when the product declines with a cause. */
export type Outcome = 'done' | 'refused' | 'skipped'

export interface Step {
  readonly name: string
  /** How often it is drawn, relative to the others. */
  readonly weight: number
  /** Changes the cluster and the model alike, and leaves all of `nodes.brokers` running. */
  run(scenario: Scenario): Promise<Outcome>
}

/** A value for each option, so that a new option does not compile until a scenario draws it. */
export type Drawn<Options> = { [Name in keyof Required<Options>]: Options[Name] }

/** A topic as clients see it. `effective` has the inherited settings too. */
export type Observed = Topic & { readonly effective: Settings }

export class Scenario {
  readonly random: Prng
  /** The machine of the clients, which also has the backups. */
  readonly operator: SimNode
  nodes: Nodes
  state: State = { topics: new Map(), inherited: {}, users: new Set() }
  /** The state after each step. */
  moments: Moment[] = []
  backups: Backup[] = []
  /** The steps and their choices, for the message of a failure. */
  readonly story: string[] = []
  #clients: { kafka: Kafka; admin: Admin } | undefined

  constructor(operator: SimNode, nodes: Nodes) {
    this.random = operator.simulation.prng.fork('life')
    this.operator = operator
    this.nodes = nodes
  }

  get kafka(): Kafka {
    return this.#connect().kafka
  }

  get admin(): Admin {
    return this.#connect().admin
  }

  get now(): number {
    return Math.floor(this.operator.world.clock.now())
  }

  get location(): string {
    return `/backups/${this.nodes.clusterId}`
  }

  /** Closes the clients. The next ones know nothing of the cluster's past. */
  async disconnect(): Promise<void> {
    await this.#clients?.kafka.close()
    this.#clients = undefined
  }

  note(what: unknown): void {
    this.story.push(`    ${typeof what === 'string' ? what : JSON.stringify(what)}`)
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.operator.world, ms)
  }

  /** Moves the wall clocks of all machines. Timers do not notice. */
  jump(ms: number): void {
    for (const node of this.operator.simulation.nodes()) node.clockOffsetMs += ms
  }

  moment(): Moment {
    return { timeMs: this.now, state: structuredClone(this.state) }
  }

  pickTopic(isWanted: (topic: Topic) => boolean = () => true): { name: string; topic: Topic } | undefined {
    const wanted = [...this.state.topics].flatMap(([name, topic]) => (isWanted(topic) ? [{ name, topic }] : []))
    return wanted.length === 0 ? undefined : this.random.pick(wanted)
  }

  async configure(resource: { type: 'TOPIC' | 'BROKER'; name: string }, settings: Settings): Promise<void> {
    const ops = Object.entries(settings).map(([name, value]) => ({ name, value }))
    await this.admin.incrementalAlterConfigs([{ ...resource, ops }])
    await this.nodes.settle()
  }

  /** Runs a backup or a restore with its own connections, as the commands do. */
  async runJob<T>(work: (job: Job) => Promise<T>, location = this.location): Promise<T> {
    const { world } = this.operator
    const cluster = new Cluster({ world, brokers: this.nodes.addresses })
    await using admin = new Admin(cluster)

    const archive = openArchive(world, location, new AbortController().signal)
    const reporter = { warn: (text: string) => this.note(text), progress: () => {} }
    return await work({ cluster, admin, archive, reporter })
  }

  async listTopics(): Promise<string[]> {
    return [...(await this.admin.listTopics()).keys()].filter((name) => !name.startsWith('__')).sort()
  }

  async observe(name: string): Promise<Observed> {
    const [{ topicId, partitions }] = (await this.admin.describeTopics([name])).values()
    const [{ entries }] = (await this.admin.describeConfigs([{ type: 'TOPIC', name }])).values()
    const [{ offsets }] = (await this.admin.listConsumerGroupOffsets([GROUP])).values()

    const observed: Observed = {
      id: topicId,
      replicationFactor: partitions[0].replicas.length,
      partitions: await this.#read(name, partitions.length),
      settings: {},
      effective: {},
      positions: {}
    }
    for (const [setting, { value, source }] of entries) {
      observed.effective[setting] = String(value)
      if (source === 'DYNAMIC_TOPIC_CONFIG') observed.settings[setting] = String(value)
    }
    for (const { partition } of partitions) {
      const offset = offsets.get(`${name}-${partition}`)?.offset
      if (offset !== undefined) observed.positions[partition] = offset
    }
    return observed
  }

  async #read(topic: string, count: number): Promise<Row[][]> {
    const partitions = Array.from({ length: count }, (_, partition) => ({ topic, partition }))
    const ends = await this.admin.listOffsets(partitions.map((at) => ({ ...at, spec: 'latest' })))
    await using consumer = this.kafka.consumer({ autoOffsetReset: 'earliest', fetchMaxWaitMs: 50 })
    consumer.assign(partitions)

    const rows = partitions.map((): Row[] => [])
    for (const at of partitions) {
      const endOffset = ends.get(`${topic}-${at.partition}`)!.offset
      while ((await consumer.position(at)) < endOffset) {
        for (const { partition, offset, key, value } of await consumer.poll(50)) {
          rows[partition].push({ offset, key: String(key), value: value === null ? null : String(value) })
        }
      }
    }
    return rows
  }

  #connect(): { kafka: Kafka; admin: Admin } {
    if (this.#clients === undefined) {
      const kafka = new Kafka({ brokers: this.nodes.addresses, world: this.operator.world })
      this.#clients = { kafka, admin: kafka.admin() }
    }
    return this.#clients
  }
}
