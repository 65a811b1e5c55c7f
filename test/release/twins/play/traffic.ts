// Creates the scenario's topics, and writes the input of its program.
import type { Admin, Producer } from '@odradek/client'
import type { Kafka } from '@odradek/queue'
import { toJsonValue } from '../programs/connect.ts'
import { openResultQueue } from '../programs/queue.ts'
import { isCompacted, range, type Scenario } from '../scenario.ts'
import type { Cluster } from './cluster.ts'
import { type Ledger, parseId, type SentRecord } from './ledger.ts'
import type { Recorder } from './recorder.ts'

/** A step starts without input, so that a slightly later start at the end of a topic does not skip records. */
const QUIET_MS = 6000
const TRAFFIC_END_MS = 11_000
const STEP_MS = 12_000
const TRANSACTION_TIMEOUT_MS = 30_000
/** How often a broker looks for transactions that have timed out. */
const TIMEOUT_CHECK_MS = 10_000

/** An occasion with this suffix gives its jobs the ids of the occasion without it. */
export const SAME_JOB_ID = '+again'

interface Context {
  readonly scenario: Scenario
  readonly cluster: Cluster
  readonly recorder: Recorder
  readonly ledger: Ledger
  readonly admin: Admin
}

interface Input {
  readonly id: string
  readonly record: { key: string; value: string | null; partition?: number; timestamp?: number }
}

export class Traffic {
  readonly partitionCounts: Record<string, number> = {}
  readonly #context: Context
  readonly #latestIds = new Map<string, string>()
  readonly #transactions: Promise<void>[] = []
  readonly #clients = new Map<string, { kafka: Kafka; producer: Producer; now(): number }>()

  constructor(context: Context) {
    this.#context = context
  }

  listPartitions(topic: string): { topic: string; partition: number }[] {
    return range(this.partitionCounts[topic] ?? 0).map((partition) => ({ topic, partition }))
  }

  async createTopic(name: string): Promise<void> {
    const { scenario, admin } = this.#context
    // A join needs the same number of partitions on both sides.
    const numPartitions = scenario.topics[scenario.program.kind === 'streams' ? 'a' : name].partitions ?? 1
    const configs = { ...scenario.topics[name].configs } as Record<string, string | number>
    await admin.createTopics([{ name, numPartitions, configs }])
    this.partitionCounts[name] = numPartitions
  }

  /** Writes the records of one step to every topic. The table is updated all the time, and the others after a pause. */
  async flow(stepNumber: number): Promise<void> {
    const { scenario, cluster } = this.#context
    const flows = Object.entries(scenario.topics).map(async ([topic, { recordsPerStep = 0 }]) => {
      const quietMs = topic === 'ref' ? 0 : QUIET_MS
      await cluster.sleep(quietMs)
      for (const index of range(recordsPerStep)) {
        await cluster.sleep((TRAFFIC_END_MS - quietMs) / recordsPerStep)
        // Every second record updates the same key.
        void this.write(topic, `step${stepNumber}`, [index % 2 === 0 ? index + stepNumber * 2 : index * 7000])
      }
    })
    await Promise.all([...flows, cluster.sleep(STEP_MS)])
  }

  /** Never rejects. */
  async write(topic: string, occasion: string, numbers: readonly number[]): Promise<void> {
    const { scenario, cluster, recorder, ledger } = this.#context
    if (numbers.length === 0 || scenario.topics[topic] === undefined) return

    const inputs = numbers.map((number) => this.#createInput(topic, occasion, number))
    const startMs = cluster.awakeMs
    try {
      const positions = await this.#send(topic, inputs)
      recorder.raise('ms of the longest send', cluster.awakeMs - startMs)
      for (const [index, { id, record }] of inputs.entries()) {
        if (topic === 'ref') ledger.setRow(record.key, record.value === null ? undefined : id, cluster.awakeMs)
        else if (record.value !== null)
          ledger.sent.set(id, { topic, sentAtMs: cluster.awakeMs, position: positions[index] })
        if (positions[index] !== undefined && isCompacted(scenario, topic))
          this.#supersede(`${topic}-${positions[index].partition}/${record.key}`, id)
      }
    } catch (error) {
      recorder.countError('producer')(error)
      if (Object(error).outcome === 'not-done') for (const { id } of inputs) ledger.withdrawn.add(id)
    }
  }

  /** Writes a transaction in the background. It ends with `commit`, `abort`, or a `crash` of its producer. */
  beginTransaction(topic: string, occasion: string, plan: { ending: string; openMs: number }): void {
    this.#transactions.push(
      this.#transact(topic, occasion, plan).catch(this.#context.recorder.countError('transaction'))
    )
  }

  async endTransactions(): Promise<void> {
    await Promise.all(this.#transactions)
  }

  async #transact(topic: string, occasion: string, plan: { ending: string; openMs: number }): Promise<void> {
    const { cluster, ledger } = this.#context
    const { node, options } = cluster.createMachine('producer')
    const kafka = new (cluster.release.client().Kafka)(options)
    const producer = kafka.producer({ transactionalId: occasion, transactionTimeoutMs: TRANSACTION_TIMEOUT_MS })
    const inputs = range(4).map((number) => this.#createInput(topic, occasion, number))
    if (plan.ending !== 'commit') for (const { id } of inputs) ledger.aborted.add(id)

    await cluster.sleep(QUIET_MS)
    await producer.initTransactions()
    producer.beginTransaction()
    // With keys of their own, these records supersede no others.
    const positions = await producer.sendBatch(
      topic,
      inputs.map(({ id, record }) => ({ ...record, key: id }))
    )
    await cluster.sleep(plan.openMs)

    if (plan.ending === 'abort') await producer.abortTransaction()
    if (plan.ending === 'commit') {
      await producer.commitTransaction()
      for (const [index, { id }] of inputs.entries())
        ledger.sent.set(id, { topic, sentAtMs: cluster.awakeMs, position: positions[index] })
    }
    node.kill()
    if (plan.ending === 'crash') await cluster.sleep(TRANSACTION_TIMEOUT_MS + TIMEOUT_CHECK_MS - plan.openMs)
  }

  #supersede(key: string, id: string): void {
    const previous = this.#context.ledger.sent.get(this.#latestIds.get(key) ?? '')
    if (previous !== undefined) previous.isSuperseded = true
    this.#latestIds.set(key, id)
  }

  #createInput(topic: string, occasion: string, number: number): Input {
    const { program, topics } = this.#context.scenario
    const { keys = 7, valueBytes = 0, ageMs = 0, hasTombstones, isSkewed, lacksTimestamps } = topics[topic]
    const id = `${topic}/${occasion}/${number}`
    const slot = isSkewed && occasion.startsWith('step') ? 0 : number
    const text = program.kind === 'sink' && program.usesJson ? toJsonValue(id, number) : id
    const record = {
      key: `k${slot % keys}`,
      value: hasTombstones && occasion !== 'last' && number % 5 === 4 ? null : text.padEnd(valueBytes),
      partition: program.kind === 'streams' ? undefined : slot % this.partitionCounts[topic],
      timestamp: lacksTimestamps ? undefined : this.#connect(topic).now() - ageMs
    }
    return { id, record }
  }

  async #send(topic: string, inputs: readonly Input[]): Promise<readonly SentRecord['position'][]> {
    const { scenario, ledger } = this.#context
    const { program } = scenario
    const { kafka, producer } = this.#connect(topic)
    const records = inputs.map(({ record }) => record)
    const ids = records.flatMap(({ value }) => (value === null ? [] : parseId(value)))

    if (program.kind === 'source') {
      ledger.sourceLines.push(...ids)
      return []
    }
    if (program.kind === 'queue') {
      const jobs = ids.map((id, index) => ({
        value: id,
        delayMs: (id.length + index) % 2 === 0 ? program.delayMs : undefined,
        // With `keep`, jobs with and without ids compete.
        ...(program.ifPending &&
          (program.ifPending !== 'keep' || index % 3 !== 1) && {
            id: id.replace(SAME_JOB_ID, ''),
            ifPending: program.ifPending
          })
      }))
      for (const { value, ...options } of jobs.splice(0, program.hasResults ? 3 : 0)) {
        const ticket = await openResultQueue(kafka).submit(value, options)
        // A deduplicated job shares the ticket of the one that runs.
        if (!ledger.tickets.values().some((each) => each === ticket)) ledger.tickets.set(value, ticket)
      }
      if (jobs.length > 0) await kafka.queue('jobs').addMany(jobs)
      return []
    }
    if (!scenario.topics[topic].isTransactional) return producer.sendBatch(topic, records)

    const transact = () => producer.transaction((tx) => Promise.all(records.map((record) => tx.send(topic, record))))
    return transact().catch((error) => (error.outcome === 'not-done' ? transact() : Promise.reject(error)))
  }

  #connect(topic: string) {
    const known = this.#clients.get(topic)
    if (known !== undefined) return known

    const { scenario, cluster } = this.#context
    const { isTransactional, lacksTimestamps } = scenario.topics[topic]
    const { brokers, world } = cluster.createMachine('producer').options
    // The client refuses the timestamp -1, which other clients send, but takes it from its clock.
    const clock = lacksTimestamps && scenario.program.kind !== 'queue' ? { ...world.clock, now: () => -1 } : world.clock
    const kafka = new (cluster.release.client().Kafka)({ brokers, world: { ...world, clock } })
    const producer = kafka.producer({
      ...scenario.producerSettings,
      ...(isTransactional && { transactionalId: topic })
    })
    const client = { kafka, producer, now: () => world.clock.now() }
    this.#clients.set(topic, client)
    return client
  }
}
