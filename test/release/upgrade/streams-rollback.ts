// Rolls two instances of a Streams application to another release and back, under load and in virtual time. Each
// release runs its own library against the same simulated broker.
import assert from 'node:assert/strict'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import type * as Odradek from 'odradek'
import type * as Streams from 'odradek/streams'
import { SimulatedCluster } from '../../../packages/libraries/streams/test/simulated.ts'
import { loadEntryPoint } from '../previous/checkout.ts'

export interface Rollback {
  /** The folders of the two releases. */
  readonly older: string
  readonly newer: string
  readonly seed: number
  readonly isRepartitioned: boolean
}

const WINDOW_MS = 1000
const GRACE_MS = 2000
const OUTPUTS = ['closed', 'suppressed', 'updated'] as const
const PARTITIONS = 2

function build(checkout: string, isRepartitioned: boolean): Streams.Topology {
  const { StreamsBuilder, TimeWindows } = loadEntryPoint<typeof Streams>(checkout, 'odradek/streams')
  const { string } = loadEntryPoint<typeof Odradek>(checkout, 'odradek')
  const text = { key: string(), value: string() }
  const builder = new StreamsBuilder()
  const input = builder.stream('in', text)
  const grouped = (isRepartitioned ? input.repartition({ name: 'again' }) : input).groupByKey()
  const explicit = new TimeWindows(WINDOW_MS, { graceMs: GRACE_MS })
  const tables = {
    closed: grouped.windowedBy(explicit).emitStrategy('onWindowClose').count({ store: 'closed' }),
    suppressed: grouped.windowedBy(explicit).count({ store: 'held' }).suppress({ untilWindowCloses: true }),
    updated: grouped.windowedBy(new TimeWindows(WINDOW_MS)).count({ store: 'updated' })
  }
  for (const name of OUTPUTS) {
    const counts = tables[name].toStream()
    counts.map(({ key, window }, count) => [`${key} ${window.start}`, String(count)]).to(name, text)
  }
  return builder.build()
}

class Deployment {
  readonly #cluster: SimulatedCluster
  readonly #isRepartitioned: boolean
  readonly #instances = new Map<string, Streams.KafkaStreams>()
  readonly #producer: Odradek.Producer
  /** The batch computation, by key and window. */
  readonly counts = new Map<string, number>()

  constructor(cluster: SimulatedCluster, isRepartitioned: boolean) {
    this.#cluster = cluster
    this.#isRepartitioned = isRepartitioned
    this.#producer = cluster.kafka.producer()
  }

  get nowMs(): number {
    return Math.floor(this.#cluster.sim.node('client').world.clock.now())
  }

  /** Replaces one instance after the other, while records arrive. */
  async roll(checkout: string): Promise<void> {
    const { KafkaStreams } = loadEntryPoint<typeof Streams>(checkout, 'odradek/streams')
    for (const node of ['a', 'b']) {
      await this.#whileLoading(this.#instances.get(node)?.close())
      const streams = new KafkaStreams(build(checkout, this.#isRepartitioned), {
        applicationId: 'app',
        ...this.#cluster.login(this.#cluster.sim.node(node).world),
        processingGuarantee: 'exactly_once_v2',
        commitIntervalMs: 500
      })
      this.#instances.set(node, streams)
      await this.#whileLoading(streams.start())
      await this.load(3000)
    }
  }

  load(ms: number): Promise<void> {
    return this.#whileLoading(this.#cluster.sleep(ms))
  }

  /** Sends one record for each of six keys, which reach all partitions. */
  async send(timestamp: number, { isCounted = true } = {}): Promise<void> {
    const keys = [...'abcdef']
    await this.#producer.sendBatch(
      'in',
      keys.map((key) => ({ key, value: 'v', timestamp }))
    )
    for (const key of isCounted ? keys : []) {
      const window = `${key} ${timestamp - (timestamp % WINDOW_MS)}`
      this.counts.set(window, (this.counts.get(window) ?? 0) + 1)
    }
  }

  async #whileLoading(work: Promise<unknown> | undefined): Promise<void> {
    let isDone = false
    const done = Promise.resolve(work).finally(() => {
      isDone = true
    })
    for (; !isDone; await this.#cluster.sleep(300)) await this.send(this.nowMs)
    await done
  }
}

/** Returns the results that differ from the batch computation, for each output. */
export async function rollBack({ older, newer, seed, isRepartitioned }: Rollback): Promise<Record<string, string[]>> {
  const wrong: Record<string, string[]> = {}
  await simulate({ ...CALM, seed }, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { in: PARTITIONS, closed: 1, suppressed: 1, updated: 1 })
    const run = async (): Promise<void> => {
      const outputs = OUTPUTS.map((name) => cluster.follow(name))
      const deployment = new Deployment(cluster, isRepartitioned)
      await deployment.roll(older)

      // The second upgrade finds the offset metadata that the older release has carried along since the first.
      for (let round = 0; round < 2; round++) {
        const closedMs = deployment.nowMs
        await deployment.load(5000)
        await deployment.roll(newer)
        await deployment.send(closedMs, { isCounted: false })

        // An open transaction holds the watermark back, so finished windows wait in the stores during the rollback.
        const blocker = cluster.kafka.producer({ transactionalId: 'blocker', transactionTimeoutMs: 600_000 })
        await blocker.initTransactions()
        blocker.beginTransaction()
        await blocker.send('in', { partition: seed % PARTITIONS, key: 'aborted', value: 'v' })
        await deployment.load(8000)
        await deployment.roll(older)
        await blocker.abortTransaction()
        await deployment.load(5000)
      }

      const expected = [...deployment.counts].map(([window, count]) => `${window}=${count}`)
      assert.ok(expected.length > 300)
      await deployment.load(10_000)
      for (const [at, name] of OUTPUTS.entries()) wrong[name] = compare(name, outputs[at], expected.slice(0, -6))
    }
    await sim.complete(run())
  })
  return wrong
}

/** A final result must appear once. Of the updates of a window, the last one counts. */
function compare(name: string, output: readonly string[], expected: readonly string[]): string[] {
  const windowOf = (result: string): string => result.split('=')[0]
  const byWindow = Map.groupBy(output, windowOf)
  return expected.flatMap((result) => {
    const found = byWindow.get(windowOf(result))?.slice(name === 'updated' ? -1 : 0) ?? []
    return String(found) === result ? [] : [`${result}, but found [${found}]`]
  })
}
