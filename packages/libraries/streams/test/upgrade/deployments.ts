// A model-based test of upgrades. An application counts the records of several topics, and is deployed again and again
// with one random edit. The model is a map of counts: every output must be the next count of its key, exactly once.
import assert from 'node:assert/strict'
import { createPrng, OdradekError } from '@odradek/base'
import { type Kafka, number } from '@odradek/client'
import {
  type KafkaStreams,
  StreamsBuilder,
  type StreamsOptions,
  TimeWindows,
  type Topology,
  type UpgradeProblem
} from '../../src/index.ts'
import { text } from '../simulated.ts'

export interface Environment {
  readonly kafka: Kafka
  /** The timestamp of all records, so that each key has one window. */
  readonly timestamp: number
  /** A new instance on one of three machines. */
  instance(machine: number, topology: Topology, options: StreamsOptions): KafkaStreams
  until(isDone: () => Promise<boolean>): Promise<void>
}

interface Counter {
  readonly input: string
  store?: string
  previousStore?: string
  filters: number
  /** It merges a second, empty topic, which changes the sources of its tasks. */
  isMerged: boolean
  isRegrouped: boolean
  isDouble: boolean
  windowMs?: number
  graceMs: number
}

const INPUTS = ['a', 'b', 'c']
const KEYS = ['k1', 'k2', 'k3', 'k4']
const HOUR_MS = 3_600_000
const HARMLESS = ['filter', 'merge', 'reorder', 'grace', 'add'] as const
const HARMFUL = ['serde', 'window', 'rename', 'remove'] as const
type Edit = (typeof HARMLESS | typeof HARMFUL)[number]

function build(counters: readonly Counter[]): Topology {
  const builder = new StreamsBuilder()
  for (const { input, store, filters, isMerged, isRegrouped, isDouble, windowMs, graceMs } of counters) {
    let stream = builder.stream(input, text)
    if (isMerged) stream = stream.merge(builder.stream(`${input}-more`, text))
    for (let count = 0; count < filters; count++) stream = stream.filter(() => true)
    const grouped = isRegrouped
      ? stream.groupBy((key) => key, { ...text, name: `by-${input}` })
      : stream.groupByKey(text)
    const options = { store, caching: false, value: number(isDouble ? 'double' : 'long') }
    const counts =
      windowMs === undefined
        ? grouped.count(options).toStream()
        : grouped
            .windowedBy(new TimeWindows(windowMs, { graceMs }))
            .count(options)
            .toStream()
            .selectKey(({ key }) => key)
    counts.mapValues((key, count) => `${input} ${key} ${count}`).to('out', text)
  }
  const topology = builder.build()
  for (const { store, previousStore } of counters) {
    if (store !== undefined && previousStore !== undefined) topology.reuseChangelog({ store, previousStore })
  }
  return topology
}

/** Starts an instance, and returns the problems for which it was refused. */
export async function tryStart(streams: KafkaStreams): Promise<readonly UpgradeProblem[]> {
  try {
    await streams.start()
    return []
  } catch (error) {
    if (!(error instanceof OdradekError) || error.reason !== 'TOPOLOGY_INCOMPATIBLE') throw error
    return error.details?.problems as UpgradeProblem[]
  }
}

export class Deployments {
  readonly #environment: Environment
  readonly #random: ReturnType<typeof createPrng>
  readonly #isNamed: boolean
  readonly #counts = new Map<string, number>()
  readonly #expected: string[] = []
  readonly #running = new Map<number, KafkaStreams>()
  readonly #steps: string[] = []
  #counters: Counter[] = []
  /** Stays set in later deployments, as if it had been forgotten. */
  #acceptStateLoss: string[] = []

  constructor(environment: Environment, seed: number) {
    this.#environment = environment
    this.#random = createPrng(seed)
    this.#isNamed = seed % 2 === 1
  }

  async run(count: number): Promise<void> {
    const topics = ['out', ...INPUTS, ...INPUTS.map((input) => `${input}-more`)]
    await this.#environment.kafka
      .admin()
      .createTopics(topics.map((name) => ({ name, numPartitions: name === 'out' ? 1 : 2 })))
    this.#counters = INPUTS.slice(0, 2).map((input) => this.#newCounter(input))
    try {
      for (let step = 0; step <= count; step++) {
        if (step > 0) await this.#deploy()
        await Promise.all(Array.from({ length: 2 - this.#running.size }, () => this.#mustStart(this.#counters)))
        await this.#send(this.#counters)
        await this.#verify()
      }
    } catch (cause) {
      throw new Error(`Failed after: ${this.#steps.join(', ')}`, { cause })
    } finally {
      await this.#stopAll()
    }
  }

  #flip(): boolean {
    return this.#random.below(2) === 0
  }

  #newCounter(input: string): Counter {
    return {
      input,
      store: this.#isNamed ? `count-${input}` : undefined,
      filters: this.#random.below(2),
      isMerged: false,
      isRegrouped: this.#flip(),
      isDouble: false,
      windowMs: this.#flip() ? HOUR_MS : undefined,
      graceMs: 0
    }
  }

  #edit(edit: Edit, next: Counter[], target: Counter): void {
    const unread = INPUTS.find((input) => next.every((counter) => counter.input !== input))
    if (edit === 'filter') target.filters = (target.filters + 1) % 3
    if (edit === 'merge') target.isMerged = !target.isMerged
    if (edit === 'reorder') next.reverse()
    if (edit === 'grace') target.graceMs += HOUR_MS
    if (edit === 'add' && unread !== undefined) next.splice(next.indexOf(target), 0, this.#newCounter(unread))
    if (edit === 'serde') target.isDouble = !target.isDouble
    if (edit === 'window') target.windowMs = (target.windowMs ?? 0) + HOUR_MS
    if (edit === 'rename') Object.assign(target, { store: `renamed-${this.#steps.length}`, previousStore: undefined })
    if (edit === 'remove') next.splice(next.indexOf(target), 1)
  }

  async #deploy(): Promise<void> {
    const next = structuredClone(this.#counters)
    const target = next[this.#random.below(next.length)]
    const isHarmless = this.#random.below(3) > 0
    const edits = isHarmless ? HARMLESS : HARMFUL.filter((edit) => edit !== 'remove' || next.length > 1)
    const edit = edits[this.#random.below(edits.length)]
    const isRolling = this.#flip()
    this.#steps.push(`${isRolling ? 'rolling ' : ''}${edit} ${target.input}`)
    this.#edit(edit, next, target)

    if (!isRolling) await this.#stopAll()
    const old = [...this.#running.keys()]
    const topics = await this.#listTopics()
    const problems = await this.#start(next)

    if (problems.length > 0) {
      assert.ok(!isHarmless || !this.#isNamed, `a harmless edit was refused: ${problems[0].message}`)
      assert.deepEqual(await this.#listTopics(), topics, 'a refusal changes no topic')
      if (this.#isNamed || edit === 'serde' || edit === 'window') await this.#resolve(problems, next, target)
      return
    }

    // Only the removal of a store that a recent version did not have either passes, as a rollback.
    assert.ok(isHarmless || edit === 'remove', 'a harmful edit was accepted')
    const shared = next.filter(({ input }) => this.#counters.some((counter) => counter.input === input))
    if (isRolling && this.#flip()) {
      await this.#stop(old[0])
      await this.#mustStart(this.#counters, old[0])
    }
    for (const machine of old) {
      await this.#send(shared)
      await this.#stop(machine)
    }
    this.#counters = next
    if (edit === 'remove') await this.#deleteUnused(target)
  }

  /** Follows the advice for a renamed store, and accepts the loss otherwise. */
  async #resolve(problems: readonly UpgradeProblem[], next: Counter[], target: Counter): Promise<void> {
    const [first] = problems
    // A changed window also renumbers the generated names after it.
    if (!this.#isNamed && problems.some(({ kind }) => kind !== 'store-changed')) return
    await this.#stopAll()
    if (first.kind === 'store-renamed') target.previousStore = first.previousStore
    else {
      this.#acceptStateLoss = (await this.#start(next)).flatMap(({ id }) => id ?? [])
      this.#forget(target)
    }
    this.#counters = next
  }

  /** An operator deletes the topics that a rollback has left behind. */
  async #deleteUnused(removed: Counter): Promise<void> {
    await this.#stopAll()
    const { stores, previousStoreNames } = build(this.#counters).builder
    const used = [...stores.keys()].map((name) => `app-${previousStoreNames.get(name) ?? name}-changelog`)
    const unused = (await this.#listTopics()).filter((topic) => topic.endsWith('-changelog') && !used.includes(topic))
    await this.#environment.kafka.admin().deleteTopics(unused)
    this.#forget(removed)
  }

  #forget({ input }: Counter): void {
    for (const key of KEYS) this.#counts.delete(`${input} ${key}`)
  }

  async #listTopics(): Promise<string[]> {
    await using admin = this.#environment.kafka.admin()
    return [...(await admin.listTopics()).keys()].sort()
  }

  async #start(counters: readonly Counter[], machine = [0, 1, 2].findIndex((each) => !this.#running.has(each))) {
    const streams = this.#environment.instance(machine, build(counters), {
      applicationId: 'app',
      processingGuarantee: 'exactly_once_v2',
      numStandbyReplicas: 1,
      acceptStateLoss: this.#acceptStateLoss,
      consumer: { heartbeatIntervalMs: 200 }
    })
    this.#running.set(machine, streams)
    const problems = await tryStart(streams)
    if (problems.length > 0) this.#running.delete(machine)
    return problems
  }

  async #mustStart(counters: readonly Counter[], machine?: number): Promise<void> {
    assert.deepEqual(await this.#start(counters, machine), [])
  }

  async #stop(machine: number): Promise<void> {
    const streams = this.#running.get(machine)
    this.#running.delete(machine)
    await streams?.close()
    assert.ifError(streams?.error)
  }

  async #stopAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((machine) => this.#stop(machine)))
  }

  async #send(counters: readonly Counter[]): Promise<void> {
    const { kafka, timestamp } = this.#environment
    await using producer = kafka.producer()
    for (const { input } of counters) {
      await producer.sendBatch(
        input,
        KEYS.map((key) => ({ key, value: 'x', timestamp }))
      )
      for (const name of KEYS.map((key) => `${input} ${key}`)) {
        this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1)
        this.#expected.push(`${name} ${this.#counts.get(name)}`)
      }
    }
  }

  async #verify(): Promise<void> {
    await using consumer = this.#environment.kafka.consumer({
      isolationLevel: 'read_committed',
      autoOffsetReset: 'earliest'
    })
    consumer.assign([{ topic: 'out', partition: 0 }])
    const actual: string[] = []
    await this.#environment.until(async () => {
      for (const streams of this.#running.values()) assert.ifError(streams.error)
      for (const { rawValue } of await consumer.poll({ timeoutMs: 100 })) actual.push(String(rawValue))
      return actual.length >= this.#expected.length
    })
    assert.deepEqual(actual.sort(), this.#expected.toSorted())
  }
}
