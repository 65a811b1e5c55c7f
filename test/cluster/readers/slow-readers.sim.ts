// Readers that are slower than their topic's cleanup. They must never keep a deleted key, rebuild only after a loss,
// and warn if that repeats.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isDeepStrictEqual } from 'node:util'
import { string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { simulate } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { LogBacking } from '../../../packages/services/connect/src/offsets/log-backing.ts'
import { range, Topic } from './topic.ts'

const NAME = 'app-s-changelog'
const text = { key: string(), value: string() }
const EAGER = { 'delete.retention.ms': '100', 'segment.ms': '100' }
/** Each fetch returns one batch. */
const SLOW = { maxPartitionFetchBytes: 1 }

type Machine = ReturnType<Topic['machine']>
type Entries = () => Map<string, string>

async function withTopic(configs: Record<string, string>, scenario: (topic: Topic) => Promise<void>): Promise<void> {
  await simulate(CALM, async (sim) => {
    const run = async (): Promise<void> => {
      const topic = await Topic.start(sim, NAME)
      const ops = Object.entries(configs).map(([name, value]) => ({ op: 'SET', name, value }) as const)
      await topic.cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: NAME, ops }])
      await scenario(topic)
    }
    await sim.complete(run(), { maxVirtualMs: 3_600_000 })
  })
}

/** Delays the responses to the reader alone, by suspending its machine for most of each period. */
function slowDown({ cluster }: Topic, periodMs: number) {
  const node = cluster.sim.node('reader')
  return repeat(async () => {
    node.suspend()
    await cluster.sleep(periodMs)
    node.resume()
    await cluster.sleep(1)
  })
}

function repeat(step: (round: number) => Promise<unknown>): () => Promise<void> {
  let isStopped = false
  const loop = (async () => {
    for (let round = 0; !isStopped; round++) await step(round)
  })()
  return () => {
    isStopped = true
    return loop
  }
}

/** Each batch has a record that the cleaner removes, and one that keeps the batch. */
function keepWriting(topic: Topic, intervalMs: number) {
  return repeat(async (round) => {
    await topic.put(['hot', `k${round}`])
    await topic.cluster.sleep(intervalMs)
  })
}

async function startGlobal({ cluster }: Topic, { world }: Machine): Promise<Entries> {
  const builder = new StreamsBuilder()
  builder.globalTable(NAME, { ...text, store: 's' })
  const streams = new KafkaStreams(builder.build(), {
    applicationId: 'app',
    brokers: cluster.brokers,
    world,
    consumer: SLOW
  })
  await streams.start()
  return () => new Map(streams.keyValueStore<string, string>('s', { staleStores: true }).all())
}

async function startWorker({ cluster }: Topic, { world }: Machine): Promise<Entries> {
  const kafka = cluster.connect(world)
  const entries = await new LogBacking({ world, kafka, topic: NAME, clientId: 'w', isReadCommitted: true }).load()
  return () => new Map([...entries].map(([key, value]) => [key, String(value)]))
}

async function expectEntries(topic: Topic, entries: Entries): Promise<void> {
  const table = await topic.table()
  await topic.cluster.until(() => isDeepStrictEqual(entries(), table), 200_000)
}

const countWarnings = ({ warnings }: Machine, pattern: RegExp): number =>
  warnings.filter((warning) => pattern.test(warning)).length

test('a global table that stays behind the cleaner is rebuilt only if it misses a tombstone', () =>
  withTopic(EAGER, async (topic) => {
    const machine = topic.machine('reader')
    await topic.put(['deleted'])
    const stopWriting = keepWriting(topic, 250)
    await topic.cluster.sleep(3000)
    const speedUp = slowDown(topic, 300)
    const entries = await startGlobal(topic, machine)
    await topic.cluster.sleep(8000)
    assert.deepEqual([machine.rebuilds, machine.warnings], [[], []])

    await topic.put(['deleted'], null)
    await topic.cluster.until(() => machine.rebuilds.length > 0, 30_000)
    await Promise.all([stopWriting(), speedUp()])
    await expectEntries(topic, entries)
    assert.equal(machine.rebuilds.length, 1)
  }))

test('a load continues on a new leader', () =>
  withTopic(EAGER, async (topic) => {
    const machine = topic.machine('reader')
    for (const key of range(60)) await topic.put([key])
    await topic.put(range(5, 55), null)
    await topic.compact()
    const speedUp = slowDown(topic, 300)
    const starting = startGlobal(topic, machine)
    await topic.cluster.sleep(8000)
    await topic.failOver({ isClean: true }, async () => {})
    await speedUp()
    await expectEntries(topic, await starting)
    assert.deepEqual(machine.rebuilds, [])
  }))

for (const [kind, start] of Object.entries({ 'global table': startGlobal, 'Connect worker': startWorker })) {
  test(`a ${kind} that misses tombstones again and again is rebuilt each time, and warns`, () =>
    withTopic(EAGER, async (topic) => {
      const { cluster } = topic
      const machine = topic.machine('reader')
      await topic.put(range(8))
      const entries = await start(topic, machine)
      const stopWriting = repeat(() => topic.put(['hot']).then(() => cluster.sleep(1000)))
      for (const key of range(5)) {
        await cluster.sleep(1500)
        cluster.sim.node('reader').suspend()
        await cluster.sleep(1100)
        await topic.put([key], null)
        await cluster.sleep(5000)
        cluster.sim.node('reader').resume()
        await cluster.sleep(2000)
        assert.equal(entries().has(key), false)
      }
      assert.deepEqual([machine.rebuilds.length, countWarnings(machine, /is rebuilt again/)], [5, 4])
      await stopWriting()
      await expectEntries(topic, entries)
    }))
}

test('a global table warns while retention keeps passing its reader, and starts once it keeps up', () =>
  withTopic({ 'cleanup.policy': 'delete', 'retention.ms': '2000', 'segment.ms': '100' }, async (topic) => {
    const machine = topic.machine('reader')
    const stopWriting = keepWriting(topic, 200)
    await topic.cluster.sleep(3000)
    const speedUp = slowDown(topic, 1000)
    const starting = startGlobal(topic, machine)
    await topic.cluster.until(() => countWarnings(machine, /retention\.bytes/) > 0, 120_000)
    await speedUp()
    await starting
    await stopWriting()
  }))
