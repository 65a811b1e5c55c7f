// The normal operation of a cluster. Each step records its effect in the model.
import assert from 'node:assert/strict'
import type { Prng } from '@odradek/base'
import type { Producer } from '@odradek/client'
import { recoverQuorum } from '@odradek/metadata/recovery'
import { SimulatedCluster } from '@odradek/testkit/cluster'
import type { Simulation } from '@odradek/world/sim'
import { Model, RETENTION_MS, ROLL_MS, type Row } from './model.ts'

const CLEANUP_MS = 1000
const SETTINGS = {
  'auto.create.topics.enable': 'false',
  'log.retention.ms': '-1',
  // Every log rolls often, so that the logs of the coordinators are compacted too.
  'log.roll.ms': String(ROLL_MS),
  'log.cleaner.min.cleanable.ratio': '0',
  'log.cleaner.backoff.ms': String(CLEANUP_MS),
  'log.retention.check.interval.ms': String(CLEANUP_MS),
  'log.initial.task.delay.ms': '0',
  'log.index.size.max.bytes': '1024',
  'metadata.max.idle.interval.ms': '0',
  'offsets.retention.minutes': '5000000',
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.share.min.heartbeat.interval.ms': '100',
  'group.share.heartbeat.interval.ms': '100'
}
const CONFIGS: Record<string, Record<string, string>> = {
  _schemas: { 'cleanup.policy': 'compact' },
  audit: {},
  events: { 'retention.ms': String(RETENTION_MS) },
  ledger: {},
  profiles: { 'cleanup.policy': 'compact' },
  typed: {}
}

export function startCluster(sim: Simulation, name: string): Promise<SimulatedCluster> {
  sim.node(`${name}-1`).clockOffsetMs = sim.node('client').clockOffsetMs
  return SimulatedCluster.create(sim, { name, settings: SETTINGS })
}

export const schemaText = (id: number): string => JSON.stringify({ type: 'fixed', name: `Version${id}`, size: 1 })

/** Writes the record that a schema registry would write. */
export async function registerSchema({ kafka }: SimulatedCluster, id: number, schema: string): Promise<void> {
  const version = { subject: 'typed-value', version: id }
  await using producer = kafka.producer()
  await producer.send('_schemas', {
    key: JSON.stringify({ keytype: 'SCHEMA', ...version, magic: 1 }),
    value: JSON.stringify({ ...version, id, schema, deleted: false })
  })
}

export class Workload {
  readonly model = new Model()
  readonly cluster: SimulatedCluster
  readonly random: Prng
  readonly #producer: Producer
  #schemaCount = 0
  #recoveryCount = 0

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.#producer = cluster.kafka.producer()
    this.random = cluster.sim.prng.fork('workload')
  }

  get now(): number {
    return Math.floor(this.cluster.sim.node('client').world.clock.now())
  }

  async setUp({ hasOldTransactions }: { hasOldTransactions: boolean }): Promise<void> {
    const { admin } = this.cluster
    await admin.createTopics(Object.entries(CONFIGS).map(([name, configs]) => ({ name, configs, numPartitions: 1 })))
    if (hasOldTransactions) {
      await admin.updateFeatures({ 'transaction.version': { maxVersionLevel: 0, upgradeType: 'SAFE_DOWNGRADE' } })
    }
    await this.addJob()
    await this.evolveSchema()
    await this.produce()
  }

  /** Records a moment that is clearly after the previous step and before the next one. */
  addMoment(): void {
    this.#jump(4000)
    this.model.moments.push(this.now - 2000)
  }

  async passTime(ms: number): Promise<void> {
    this.#jump(ms)
    await this.produce()
    await this.cluster.sleep(CLEANUP_MS)
  }

  async produce(): Promise<void> {
    const producer = this.#producer
    const send = async (topic: string): Promise<void> => {
      const record = { key: `key${this.random.below(4)}`, value: `value${this.random.uint32()}` }
      this.#record(topic, record, await producer.send(topic, record))
    }
    await Promise.all(['events', 'profiles'].map(send))
  }

  async evolveSchema(): Promise<void> {
    const id = ++this.#schemaCount
    await registerSchema(this.cluster, id, schemaText(id))
    const producer = this.#producer
    const record = { key: String(id), value: `\0\0\0\0${String.fromCharCode(id)}x` }
    this.#record('typed', record, await producer.send('typed', record))
  }

  /** Several transactions of one producer, which share an epoch in the old protocol. */
  async transact(whileOpen: () => Promise<void>): Promise<void> {
    await using producer = this.cluster.kafka.producer({ transactionalId: 'writer' })
    await producer.initTransactions()
    for (let left = 1 + this.random.below(3); left > 0; left--) {
      producer.beginTransaction()
      const record = { key: 'entry', value: `value${this.random.uint32()}` }
      const send = async (topic: string) => this.#record(topic, record, await producer.send(topic, record), Infinity)
      const rows = await Promise.all(['ledger', 'audit'].map(send))
      const { offset } = rows[0]
      await producer.sendOffsetsToTransaction([{ topic: 'ledger', partition: 0, offset }], 'billing')
      this.addMoment()
      await whileOpen()

      if (this.random.chance(0.75)) {
        await producer.commitTransaction()
        for (const row of rows) row.committedMs = this.now
        this.model.commits.push({ timeMs: this.now, offset })
      } else {
        await producer.abortTransaction()
      }
      // The markers follow the response.
      await this.cluster.sleep(100)
      this.addMoment()
    }
  }

  async addJob(): Promise<void> {
    await using queue = this.cluster.kafka.queue<number>('mail')
    const value = this.random.uint32()
    await queue.add(value, { key: 'job' })
    const stored = (await this.cluster.read('mail.jobs')).find((record) => String(record.value) === String(value))
    this.#record('mail.jobs', { key: 'job', value: String(value) }, stored!)
  }

  async drainQueue(): Promise<void> {
    const { cluster, model } = this
    const waiting = model.requiredRows('mail.jobs', this.now)
    if (waiting.length === 0) return

    const seen = new Set<string>()
    const queue = cluster.kafka.queue<number>('mail')
    const working = queue.work(({ value }) => void seen.add(String(value)))
    await cluster.until(() => waiting.every(({ value }) => seen.has(value)))
    await queue.close()
    await working
    for (const row of waiting) row.finishedMs = this.now
    // A worker that keeps running does this every 30 seconds.
    await cluster.admin.deleteRecords([{ topic: 'mail.jobs', partition: 0, beforeOffset: -1 }])
  }

  /** A clean restart, which may include a lossless quorum recovery. */
  async restart({ isRecovery = this.random.chance(0.5) } = {}): Promise<void> {
    const { cluster } = this
    const config = cluster.servers.get(1)?.config
    await cluster.stopBroker(1)
    if (isRecovery && this.#recoveryCount++ < 5) {
      const node = cluster.sim.node('source-1')
      const outcome = await recoverQuorum(node.restart(), { directories: ['/data'], lost: [], isAgain: true, config })
      assert.equal(outcome.state, 'recovered')
      node.kill()
    }
    await cluster.restartBroker(1)
  }

  /** The rows that the cluster no longer has. */
  async findRemoved(): Promise<Set<Row>> {
    const { cluster, model } = this
    const starts = await cluster.admin.listOffsets(
      ['events', 'mail.jobs'].map((topic) => ({ topic, partition: 0, spec: 'earliest' }))
    )
    const profiles = (await cluster.read('profiles')).map(({ offset }) => offset)
    const isRemoved = ({ topic, offset }: Row): boolean =>
      topic === 'profiles' ? !profiles.includes(offset) : offset < (starts.get(`${topic}-0`)?.offset ?? 0)
    return new Set(model.rows.filter(isRemoved))
  }

  #record(
    topic: string,
    record: Pick<Row, 'key' | 'value'>,
    { offset }: { offset: number },
    committedMs = this.now
  ): Row {
    const row = { topic, ...record, offset, writtenMs: this.now, committedMs }
    this.model.rows.push(row)
    return row
  }

  #jump(ms: number): void {
    for (const node of this.cluster.sim.nodes()) node.clockOffsetMs += ms
  }
}
