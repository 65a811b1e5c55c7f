// Runs a scenario on a simulated or real cluster, and compares the committed output with the batch computation.
import assert from 'node:assert/strict'
import { type Kafka, type Producer, topic } from '@odradek/client'
import { KafkaStreams, type StreamsOptions } from '@odradek/streams'
import { computeBatch, type Result } from './batch.ts'
import { type Event, isWindowQuery, type Scenario, usedSides } from './scenario.ts'
import { buildTopology, eventSerdes, type Sleep } from './topology.ts'

/** The host of one instance. */
export interface Machine {
  /** How the instance connects, and where it keeps its stores. */
  readonly options: StreamsOptions
  readonly sleep: Sleep
  kill(streams: KafkaStreams): Promise<void> | void
  freeze(ms: number): Promise<void>
}

export interface Stage {
  /** The application id, and the prefix of the topics. */
  readonly name: string
  readonly kafka: Kafka
  readonly sleep: Sleep
  /** An instance that is restarted keeps its `slot`. */
  createMachine(slot: number): Machine
}

/** The default of session.timeout.ms. */
const SESSION_MS_MAX = 45_000
const PROCESSING_MS_MAX = 45_000
const POLL_MS = 200

/**
 * The time limit after the last record and fault. Session timeouts can add up: as in Apache Kafka, a member that is
 * killed while it waits for a rebalance enters the next generation, and its session starts only then.
 */
function computeCompletionMs({ faults }: Scenario): number {
  const killCount = faults.filter(({ action }) => action === 'kill').length
  return Math.max(1, killCount) * SESSION_MS_MAX + PROCESSING_MS_MAX
}

export function topicCounts({ partitions }: Scenario, name: string) {
  return { inputs: { [`${name}.left`]: partitions, [`${name}.right`]: partitions }, outputs: { [`${name}.out`]: 1 } }
}

/** The topics of `topicCounts` must exist. */
export async function play(scenario: Scenario, stage: Stage): Promise<void> {
  const { events, backlog } = scenario
  await using producer = stage.kafka.producer({ batchSize: 1000, lingerMs: 0 })
  await using consumer = stage.kafka.consumer({ isolationLevel: 'read_committed', autoOffsetReset: 'earliest' })
  const out = { topic: `${stage.name}.out`, partition: 0 }
  const output = new Output(scenario)
  const readOutput = async (): Promise<void> => {
    for (const { rawKey, rawValue } of await consumer.poll(POLL_MS)) output.add(String(rawKey), rawValue?.toString())
  }
  consumer.assign([out])

  await prepareUnusedPartitions(scenario, stage)
  await append(producer, stage, events.slice(0, backlog))

  await using application = new Application(scenario, stage)
  await Promise.all([appendLive(producer, stage, events.slice(backlog)), application.runFaults()])
  for (let leftMs = computeCompletionMs(scenario); leftMs > 0 && output.differences().length > 0; leftMs -= POLL_MS) {
    if (application.errors.length > 0 || output.violations.length > 0) break
    await Promise.all([readOutput(), stage.sleep(POLL_MS)])
  }
  const differences = output.differences()

  // A result that is repeated or changed afterwards is wrong too. A table can pass through its final state early.
  if (differences.length === 0 && output.isFinalOnly) {
    await application.close()
    const [end] = (await consumer.endOffsets([out])).values()
    while ((await consumer.position(out)) < end) await readOutput()
  }

  assert.ifError(application.errors[0])
  const problems = [...output.violations, ...differences]
  const setup = JSON.stringify({ ...scenario, events: events.length })
  assert.ok(problems.length === 0, `${problems.length} wrong results: ${problems.slice(0, 4).join('; ')}; in ${setup}`)
}

class Output {
  /** Whether each result is written once. Otherwise the latest value of a key counts. */
  readonly isFinalOnly: boolean
  /** What no later record can correct. */
  readonly violations: string[] = []
  readonly #expected: Map<string, Result>
  readonly #actual = new Map<string, string>()

  constructor(scenario: Scenario) {
    const { query } = scenario
    this.isFinalOnly = isWindowQuery(query) ? query.emit !== 'update' : !query.kind.startsWith('table')
    this.#expected = new Map(computeBatch(scenario).map((result) => [result.key, result]))
  }

  add(key: string, value: string | undefined): void {
    const expected = this.#expected.get(key)?.value
    if (this.isFinalOnly && this.#actual.has(key)) this.violations.push(`${key} is repeated as ${value}`)
    else if (this.isFinalOnly && value !== expected) this.violations.push(`${key} is ${value}, not ${expected}`)

    if (value === undefined) this.#actual.delete(key)
    else this.#actual.set(key, value)
  }

  differences(): string[] {
    const required = [...this.#expected.values()].filter(({ isOptional }) => !isOptional).map(({ key }) => key)
    return [...new Set([...required, ...this.#actual.keys()])].flatMap((key) => {
      const [actual, expected] = [this.#actual.get(key), this.#expected.get(key)?.value]
      return actual === expected ? [] : [`${key} ends as ${actual}, not ${expected}`]
    })
  }
}

interface Instance {
  readonly slot: number
  readonly machine: Machine
  readonly streams: KafkaStreams
}

class Application {
  readonly errors: unknown[] = []
  readonly #scenario: Scenario
  readonly #stage: Stage
  readonly #running: Instance[] = []
  #slotCount = 0

  constructor(scenario: Scenario, stage: Stage) {
    this.#scenario = scenario
    this.#stage = stage
    while (this.#slotCount < scenario.instances) this.#start(this.#slotCount++)
  }

  async runFaults(): Promise<void> {
    const { sleep } = this.#stage
    for (const { afterMs, action, downMs, instance } of this.#scenario.faults) {
      await sleep(afterMs)
      const index = instance % this.#running.length
      const { slot, machine, streams } = this.#running[index]
      if (action === 'add') this.#start(this.#slotCount++)
      else if (action === 'freeze') await machine.freeze(downMs)
      else {
        this.#running.splice(index, 1)
        await (action === 'kill' ? machine.kill(streams) : streams.close())
        await sleep(downMs)
        if (action !== 'remove' || this.#running.length === 0) this.#start(slot)
      }
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#running.splice(0).map(({ streams }) => streams.close()))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #start(slot: number): void {
    const { name } = this.#stage
    const { options } = this.#scenario
    const machine = this.#stage.createMachine(slot)
    const streams = new KafkaStreams(buildTopology(this.#scenario, name, machine.sleep), {
      applicationId: name,
      ...options,
      ...machine.options,
      consumer: { ...options.consumer, ...machine.options.consumer }
    })
    const instance = { slot, machine, streams }
    this.#running.push(instance)

    // `start()` rejects if the instance is closed meanwhile.
    streams.start().catch((error) => this.#running.includes(instance) && this.errors.push(error))
    streams.onStateChange((state) => state === 'PENDING_ERROR' && this.errors.push(streams.error))
  }
}

async function append(producer: Producer, { name }: Stage, events: readonly Event[]): Promise<void> {
  for (const [side, own] of Map.groupBy(events, ({ side }) => side)) {
    const records = own.map((event) => ({ key: event.key, value: event, timestamp: event.timestamp }))
    await producer.sendBatch(topic(`${name}.${side}`, eventSerdes), records)
  }
}

/** Event time advances no faster than the clock. */
async function appendLive(producer: Producer, stage: Stage, events: readonly Event[]): Promise<void> {
  let previous = events[0]?.sentAt
  for (const [sentAt, due] of Map.groupBy(events, (event) => event.sentAt)) {
    await stage.sleep(sentAt - previous)
    await append(producer, stage, due)
    previous = sentAt
  }
}

async function prepareUnusedPartitions({ query, routes }: Scenario, { kafka, name }: Stage): Promise<void> {
  for (const side of usedSides(query)) {
    const { partition = 0, history = 'none' } = routes[side].unused ?? {}
    if (history === 'none') continue

    const input = `${name}.${side}`
    await using producer = kafka.producer(history === 'aborted' ? { transactionalId: `loader-${input}` } : {})
    if (history === 'aborted') {
      await producer.initTransactions()
      producer.beginTransaction()
    }
    await producer.send(input, { value: 'not an event', partition })
    if (history === 'aborted') await producer.abortTransaction()
    else await kafka.admin().deleteRecords([{ topic: input, partition, beforeOffset: -1 }])
  }
}
