// An application on a real broker in virtual time. Its processor appends each value to those before it in the store
// `s`, and forwards the result, so that a record that counts twice or never shows in every later one.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { simulate } from '@odradek/testkit'
import { CALM, type Machine } from '@odradek/testkit/cluster'
import {
  KafkaStreams,
  type KeyValueStore,
  keyValueStore,
  type ProcessorContext,
  type StreamRecord,
  type StreamsOptions,
  Topology
} from '../../src/index.ts'
import { MapStore } from '../map-store.ts'
import { SESSION_MS, SimulatedCluster, text } from '../simulated.ts'

export const CHANGELOG = 'app-s-changelog'
export const CLASSIC = { groupProtocol: 'classic' } as const
export const TIMESTAMP = 5

/** The steps of the user's code, which a test can make fail or wait. */
type Step = 'init' | 'process' | 'processor.close' | 'store.commit' | 'store.close'

class WatchedStore extends MapStore {
  readonly #onStep: (step: Step) => void

  constructor(onStep: (step: Step) => void) {
    super()
    this.#onStep = onStep
  }

  override commit(checkpoint: string): void {
    this.#onStep('store.commit')
    super.commit(checkpoint)
  }

  override close(): void {
    super.close()
    this.#onStep('store.close')
  }
}

/** The application on one machine. Its stores outlive each start, as files do. */
export class App {
  readonly cluster: SimulatedCluster
  readonly machine: Machine
  /** By task. */
  readonly stores = new Map<string, MapStore>()
  readonly contexts: ProcessorContext<string, string>[] = []
  readonly processed: string[] = []
  readonly steps: Step[] = []
  readonly #failures = new Map<Step, Error>()

  constructor(cluster: SimulatedCluster, name = 'a') {
    this.cluster = cluster
    this.machine = cluster.machine(name)
  }

  failOnce(step: Step, error = new Error(`${step} fails`)): void {
    this.#failures.set(step, error)
  }

  /** The content of a store, as `values@checkpoint`. */
  stored(taskId = '0_0'): string {
    const store = this.stores.get(taskId)
    return `${[...(store?.entries.values() ?? [])]}@${store?.checkpoint() ?? ''}`
  }

  readonly storeSupplier = ({ taskId }: { taskId: string }): MapStore => {
    const known = this.stores.get(taskId)
    assert.ok(known?.isClosed ?? true, `the store of ${taskId} is opened only when it is closed`)
    const store = known ?? new WatchedStore((step) => this.#step(step))
    store.isClosed = false
    this.stores.set(taskId, store)
    return store
  }

  readonly appender = () => {
    let context: ProcessorContext<string, string>
    return {
      init: (given: typeof context) => {
        context = given
        this.contexts.push(context)
        this.#step('init')
      },
      process: (record: StreamRecord<string, string>) => {
        const store = context.getStateStore<KeyValueStore<string, string>>('s')
        const value = (store.get('k') ?? '') + record.value
        store.put('k', value)
        this.processed.push(String(record.value))
        this.#step('process')
        context.forward(record.withValue(value))
      },
      close: () => this.#step('processor.close')
    }
  }

  topology(source: string | string[] | RegExp = 'in', options: object = {}): Topology {
    return new Topology()
      .addSource('source', source, { ...text, ...options })
      .addProcessor('p', this.appender, 'source')
      .addSink('sink', 'out', 'p', text)
      .addStateStore(keyValueStore('s', { ...text, storeSupplier: this.storeSupplier }), 'p')
  }

  /** The consumer of changelogs has the client id `restore`. Scenarios with transactions set the guarantee. */
  create(options: StreamsOptions = {}, topology = this.topology()): KafkaStreams {
    const streams = new KafkaStreams(topology, {
      applicationId: 'app',
      brokers: this.cluster.brokers,
      world: this.machine.world,
      groupProtocol: 'streams',
      commitIntervalMs: 1000,
      processingGuarantee: 'at_least_once',
      'restore.consumer.client.id': 'restore',
      ...options,
      consumer: { sessionTimeoutMs: SESSION_MS, heartbeatIntervalMs: 500, ...options.consumer }
    })
    // Scenarios read `state` and `error`.
    streams.closed.catch(() => {})
    return streams
  }

  /** Resolves when the instance runs and has a task, unless its topology has only global stores. */
  async start(options?: StreamsOptions, topology?: Topology): Promise<KafkaStreams> {
    const streams = this.create(options, topology)
    await streams.start()
    const hasTask = () => streams.threads().every((each) => each.activeTasks.length + each.standbyTasks.length > 0)
    await this.cluster.until(() => streams.state === 'RUNNING' && hasTask())
    return streams
  }

  /** Each letter becomes a record with the key `k`. */
  async send(letters: string, topic = 'in', partition = 0): Promise<void> {
    await this.sendValues(topic, [...letters], partition)
  }

  async sendValues(topic: string, values: string[], partition = 0): Promise<void> {
    await using producer = this.cluster.kafka.producer()
    await producer.sendBatch(
      topic,
      values.map((value) => ({ key: 'k', value, partition, timestamp: TIMESTAMP }))
    )
  }

  /** Sends records to `in`, and waits until they are processed. */
  async process(letters: string, partition = 0): Promise<void> {
    const count = this.processed.length + letters.length
    await this.send(letters, 'in', partition)
    await this.cluster.until(() => this.processed.length >= count)
  }

  /** An application refuses state without committed offsets. */
  async commitStartOffsets(): Promise<void> {
    const { admin } = this.cluster
    const [{ partitions }] = (await admin.describeTopics(['in'])).values()
    const offsets = partitions.map((_, partition) => ({ topic: 'in', partition, offset: 0 }))
    await admin.alterConsumerGroupOffsets('app', offsets)
  }

  untilCommitted(offset: number, topic = 'in', partition = 0): Promise<void> {
    return this.cluster.until(async () => (await this.cluster.committed(topic, partition)) === offset)
  }

  #step(step: Step): void {
    const failure = this.#failures.get(step)
    this.steps.push(step)
    this.#failures.delete(step)
    if (failure !== undefined) throw failure
  }
}

/** The cluster has the topics `in` and `out` with one partition, unless `topics` differs. */
export function scenario(
  name: string,
  run: (app: App, cluster: SimulatedCluster) => Promise<void>,
  { topics = {}, settings = {} }: { topics?: Record<string, number>; settings?: Record<string, string> } = {}
): void {
  test(name, async () => {
    await simulate(CALM, async (sim) => {
      const all = { 'auto.create.topics.enable': 'false', ...settings }
      const cluster = await SimulatedCluster.start(sim, { in: 1, out: 1, ...topics }, 1, all)
      await sim.complete(run(new App(cluster), cluster), { maxVirtualMs: 300_000 })
    })
  })
}

export async function failureOf({ cluster }: App, streams: KafkaStreams): Promise<string> {
  await cluster.until(() => streams.state === 'ERROR')
  return String(streams.error)
}
