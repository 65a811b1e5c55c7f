// One application of each kind, with the client's default timeouts. A workload repeats a round that touches every
// partition, so a round ends only if all of its leaders and coordinators work.
import assert from 'node:assert/strict'
import { string, topic } from '@odradek/client'
import { Kafka } from '@odradek/queue'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { sleep, type World } from '@odradek/world'
import { attempt, readAll } from '../loads/clients.ts'
import { hostOf, PORT, type SimCluster, TOPIC } from '../sim-cluster.ts'
import { findRoles, PARTITIONS } from './cluster.ts'

const OUTPUT = 'output'
/** Keys spread the jobs over the partitions. */
const JOB_KEYS = ['1', '4', '0']
const TEXT = { key: string(), value: string() }

interface Environment {
  readonly kafka: Kafka
  readonly world: World
  readonly brokers: string[]
  /** The name of the group, queue or transactional id. It varies, and the coordinator with it. */
  readonly id: string
  fail(error: unknown): void
}

interface Application {
  /** Rejects with a KafkaError if the outcome is unknown. */
  round(value: string): Promise<unknown>
  /** The topic in which each partition must have the value of every successful round once, and in order. */
  readonly topic?: string
  readonly isAtomic?: boolean
}

const recordsFor = (value: string) => PARTITIONS.map((partition) => ({ partition, key: `${partition}`, value }))

/** Lets a round wait until its value has arrived with each key. */
class Arrivals {
  readonly #missing = new Set<string>()
  #onComplete = () => {}

  add(key: unknown, value: unknown): void {
    if (this.#missing.delete(`${key} ${value}`) && this.#missing.size === 0) this.#onComplete()
  }

  async after(value: string, send: () => Promise<unknown>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#onComplete = resolve
    this.#missing.clear()
    for (const key of PARTITIONS) this.#missing.add(`${key} ${value}`)
    await send()
    await promise
  }
}

async function group({ kafka, id }: Environment, groupProtocol: 'classic' | 'consumer'): Promise<Application> {
  const producer = kafka.producer()
  const consumer = kafka.consumer({ groupId: id, groupProtocol, autoOffsetReset: 'earliest', enableAutoCommit: false })
  consumer.subscribe([TOPIC])
  const round = async (value: string): Promise<void> => {
    await producer.sendBatch(TOPIC, recordsFor(value))
    for (const missing = new Set(PARTITIONS); missing.size > 0;) {
      for (const record of await consumer.poll({ timeoutMs: 1000 })) {
        if (String(record.value) === value) missing.delete(record.partition)
      }
    }
    await consumer.commitSync()
  }
  return { round, topic: TOPIC }
}

const APPLICATIONS = {
  async producer({ kafka }) {
    const producer = kafka.producer()
    return { round: (value) => producer.sendBatch(TOPIC, recordsFor(value)), topic: TOPIC }
  },

  async transactions({ kafka, id }) {
    const producer = kafka.producer({ transactionalId: id })
    const round = (value: string) => producer.transaction((each) => each.sendBatch(TOPIC, recordsFor(value)))
    return { round, topic: TOPIC, isAtomic: true }
  },

  'classic group': (environment) => group(environment, 'classic'),
  'consumer group': (environment) => group(environment, 'consumer'),

  async queue({ kafka, id, fail }) {
    const queue = kafka.queue<{ key: string; value: string }>(id, { partitions: PARTITIONS.length })
    const arrivals = new Arrivals()
    queue.work(async ({ value: job }) => arrivals.add(job.key, job.value), { concurrency: 3 }).catch(fail)
    const add = (value: string) =>
      Promise.all(recordsFor(value).map((job) => queue.add(job, { key: JOB_KEYS[job.partition] })))
    return { round: (value) => arrivals.after(value, () => add(value)) }
  },

  async streams({ kafka, id, world, brokers, fail }) {
    await kafka.admin().createTopics([{ name: OUTPUT, numPartitions: 1, replicationFactor: 3 }])
    const builder = new StreamsBuilder()
    builder.stream(topic(TOPIC, TEXT)).to(topic(OUTPUT, TEXT))
    const options = { applicationId: id, brokers, world, processingGuarantee: 'exactly_once_v2' } as const
    await new KafkaStreams(builder.build(), options).start()

    const arrivals = new Arrivals()
    const consumer = kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
    consumer.assign([{ topic: OUTPUT, partition: 0 }])
    const read = async (): Promise<void> => {
      for (;;) {
        for (const { key, value } of await consumer.poll({ timeoutMs: 5000 })) arrivals.add(key, value)
      }
    }
    read().catch(fail)
    const producer = kafka.producer()
    return {
      round: (value) => arrivals.after(value, () => producer.sendBatch(TOPIC, recordsFor(value))),
      topic: OUTPUT
    }
  },

  async admin({ kafka, id }) {
    const admin = kafka.admin()
    const round = async (value: string): Promise<void> => {
      const ops = [{ name: 'retention.ms', value: 1e9 + Number(value) }]
      await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: TOPIC, ops }])
      await admin.listOffsets(PARTITIONS.map((partition) => ({ topic: TOPIC, partition, spec: 'latest' })))
      await admin.alterConsumerGroupOffsets(id, [{ topic: TOPIC, partition: 0, offset: Number(value) }])
    }
    return { round }
  }
} satisfies Record<string, (environment: Environment) => Promise<Application>>

export type WorkloadName = keyof typeof APPLICATIONS
export const WORKLOADS = Object.keys(APPLICATIONS) as WorkloadName[]
export const CLIENT_HOST = 'application'

export class Workload {
  /** The successful rounds, in the time of the simulation. */
  readonly rounds: { value: string; startMs: number; endMs: number }[] = []
  pauseMs = 1000
  readonly #cluster: SimCluster
  readonly #environment: Environment
  #application: Application | undefined

  constructor(cluster: SimCluster, name: WorkloadName) {
    const { sim } = cluster
    const { world } = sim.node(CLIENT_HOST)
    const brokers = cluster.brokers.map(({ id }) => `${hostOf(id)}:${PORT}`)
    const fail = (error: unknown): void => sim.fail(error)
    this.#cluster = cluster
    this.#environment = { kafka: new Kafka({ brokers, world }), world, brokers, id: `app${sim.prng.below(9)}`, fail }
    this.#run(name).catch(fail)
  }

  async #run(name: WorkloadName): Promise<void> {
    const { sim } = this.#cluster
    const application: Application = await APPLICATIONS[name](this.#environment)
    this.#application = application
    for (let count = 0; ; count++) {
      const round = { value: String(count), startMs: sim.nowMs }
      await attempt(application.round(round.value).then(() => this.rounds.push({ ...round, endMs: sim.nowMs })))
      await sleep(this.#environment.world, this.pauseMs)
    }
  }

  /** Checks D1, P1 and T1. The reader starts at the controller, because a replaced leader has outdated end offsets. */
  async checkRecords(): Promise<void> {
    const { topic: name, isAtomic } = this.#application ?? {}
    if (name === undefined) return
    // The markers of the last transaction may still be in flight.
    const expected = this.rounds.slice(0, -1).map(({ value }) => value)
    const brokers = `${findRoles(this.#cluster).controller.node.name}:${PORT}`
    const reading = readAll(
      new Kafka({ brokers, world: this.#environment.world }),
      name,
      name === OUTPUT ? 1 : PARTITIONS.length
    )
    const found = await this.#cluster.sim.complete(reading, { maxVirtualMs: 15_000 })

    const settled = found.filter(({ value }) => Number(value) <= Number(expected.at(-1)))
    const logs = PARTITIONS.map((at) => settled.filter(({ key }) => key === `${at}`).map(({ value }) => String(value)))
    for (const log of logs) {
      assert.deepEqual(
        log.filter((value) => expected.includes(value)),
        expected
      )
      if (isAtomic) assert.deepEqual(log, logs[0])
    }
  }
}
