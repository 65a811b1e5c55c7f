// Rolls two instances of an application with a punctuator behind a repartition, in virtual time. The input's timestamps
// are out of order and one partition lags, so tasks that sort their records always hold some.
import assert from 'node:assert/strict'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import type * as Odradek from 'odradek'
import type * as Streams from 'odradek/streams'
import { decodeCommit } from '../../../packages/libraries/streams/src/thread/offset-metadata.ts'
import { SimulatedCluster } from '../../../packages/libraries/streams/test/simulated.ts'
import { loadEntryPoint } from '../previous/checkout.ts'

export interface PunctuatorRoll {
  /** The folders of the two releases. */
  readonly older: string
  readonly newer: string
  readonly groupProtocol: 'classic' | 'streams'
  readonly isStatic: boolean
  /** `refused`: an older instance first inherits held records. Both then roll back beside a further older instance. */
  readonly rollback: 'rolling' | 'refused'
}

function build(checkout: string): Streams.Topology {
  const { StreamsBuilder } = loadEntryPoint<typeof Streams>(checkout, 'odradek/streams')
  const { string } = loadEntryPoint<typeof Odradek>(checkout, 'odradek')
  const text = { key: string(), value: string() }
  const createProcessor = () => {
    let context: Streams.ProcessorContext<string, string>
    return {
      init(given: typeof context) {
        context = given
        context.schedule(1000, 'STREAM_TIME', () => {})
      },
      process: (record: Streams.StreamRecord<string, string>) => context.forward(record)
    }
  }
  const builder = new StreamsBuilder()
  builder.stream('in', text).repartition({ name: 'again', partitions: 2 }).process(createProcessor).to('out', text)
  return builder.build()
}

class Deployment {
  readonly #cluster: SimulatedCluster
  readonly #roll: PunctuatorRoll
  readonly #instances = new Map<string, Streams.KafkaStreams>()
  readonly #producer: Odradek.Producer
  readonly sent: string[] = []

  constructor(cluster: SimulatedCluster, roll: PunctuatorRoll) {
    this.#cluster = cluster
    this.#roll = roll
    this.#producer = cluster.kafka.producer()
  }

  stop(node: string): Promise<void> {
    return this.#whileLoading(this.#instances.get(node)?.close())
  }

  /** Resolves after the instance has run a task for some time. */
  async replace(node: string, checkout: string): Promise<void> {
    const streams = await this.#restart(node, checkout)
    await this.#whileLoading(this.#cluster.until(() => streams.threads()[0].activeTasks.length > 0))
    await this.#whileLoading(this.#cluster.sleep(2000))
    assert.equal(streams.error, undefined)
  }

  async expectRefusal(node: string, checkout: string): Promise<void> {
    const streams = await this.#restart(node, checkout)
    await this.#whileLoading(this.#cluster.until(() => streams.state === 'ERROR', 90_000))
    await assert.rejects(streams.closed, { code: 'OFFSET_METADATA_TOO_LARGE' })
    this.#instances.delete(node)
  }

  async #restart(node: string, checkout: string): Promise<Streams.KafkaStreams> {
    const { KafkaStreams } = loadEntryPoint<typeof Streams>(checkout, 'odradek/streams')
    const { groupProtocol, isStatic } = this.#roll
    await this.stop(node)
    const streams = new KafkaStreams(build(checkout), {
      applicationId: 'app',
      ...this.#cluster.login(this.#cluster.sim.node(node).world),
      processingGuarantee: 'exactly_once_v2',
      groupProtocol,
      consumer: isStatic ? { groupInstanceId: node } : {}
    })
    this.#instances.set(node, streams)
    streams.closed.catch(() => {})
    await this.#whileLoading(streams.start())
    return streams
  }

  /** An open transaction in the first partition holds the watermark back until the result is disposed. */
  async holdWatermark(): Promise<AsyncDisposable> {
    const blocker = this.#cluster.kafka.producer({ transactionalId: 'blocker', transactionTimeoutMs: 600_000 })
    await blocker.initTransactions()
    blocker.beginTransaction()
    await blocker.send('in', { partition: 0, key: 'aborted', value: 'aborted' })
    return { [Symbol.asyncDispose]: () => blocker.abortTransaction() }
  }

  async hasHeldRange(): Promise<boolean> {
    await this.#whileLoading(this.#cluster.sleep(7000))
    const [{ offsets }] = (await this.#cluster.admin.listConsumerGroupOffsets(['app'])).values()
    return offsets.values().some((each) => decodeCommit(each ?? undefined).held !== undefined)
  }

  /** The third partition has only late records. They are not held, so they overtake those of the others. */
  async #send(): Promise<void> {
    const nowMs = Math.floor(this.#cluster.sim.node('client').world.clock.now())
    const records = [nowMs, nowMs - 600_000].flatMap((timestamp) =>
      [...'abcdef'].map((key, at) => ({ key, value: `${timestamp}`, timestamp, partition: at % 2 }))
    )
    const timestamp = nowMs - 600_000
    records.push(...[...'uvwxyz'].map((key) => ({ key, value: `${timestamp}`, timestamp, partition: 2 })))
    await this.#producer.sendBatch('in', records)
    this.sent.push(...records.map(({ key, value }) => `${key}=${value}`))
  }

  async #whileLoading(work: Promise<unknown> | undefined): Promise<void> {
    let isDone = false
    const done = Promise.resolve(work).finally(() => {
      isDone = true
    })
    for (; !isDone; await this.#cluster.sleep(500)) await this.#send()
    await done
  }
}

export async function rollPunctuator(roll: PunctuatorRoll): Promise<void> {
  const { older, newer, rollback, isStatic } = roll
  await simulate(CALM, async (sim) => {
    const cluster = await SimulatedCluster.start(sim, { in: 3, out: 1 })
    const run = async (): Promise<void> => {
      const output = cluster.follow('out')
      const deployment = new Deployment(cluster, roll)
      for (const node of 'ab') await deployment.replace(node, older)
      {
        await using _ = await deployment.holdWatermark()
        await deployment.replace('a', newer)
        assert.ok(!(await deployment.hasHeldRange()), 'nothing is held while the group has an older member')
        // The older instance takes the tasks of the upgraded one while that restarts.
        await deployment.replace('a', newer)
        await deployment.replace('b', newer)
        assert.ok(await deployment.hasHeldRange(), 'records are sorted once all members are upgraded')
        if (rollback === 'refused') {
          if (!isStatic) await deployment.stop('b')
          await deployment.expectRefusal('a', older)
          for (const node of 'ab') await deployment.replace(node, newer)
          await deployment.replace('c', older)
        }
        for (const node of 'ab') await deployment.replace(node, older)
      }

      await cluster.sleep(15_000)
      const counts = Map.groupBy(output, (record) => record)
      const wrong = deployment.sent.filter((record) => counts.get(record)?.length !== 1)
      assert.equal(wrong.length, 0, `repeated or lost: ${wrong.slice(0, 5)}`)
      const byKey = (records: string[]) => Map.groupBy(records, (record) => record[0])
      assert.deepEqual(byKey(output), byKey(deployment.sent))
    }
    await sim.complete(run())
  })
}
