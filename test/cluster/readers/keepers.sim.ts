// Readers that keep a topic's contents are suspended and cut off, while the topic is compacted and loses records.
// After each step they must have the topic's entries, and only a fault that loses something may cause a rebuild.
// Every third seed has brokers that report no removals.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import { string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { sweepSeeds } from '@odradek/testkit'
import { CALM } from '@odradek/testkit/cluster'
import { withoutReports } from '../../../packages/libraries/client/test/consumer/resume/without-reports.ts'
import { LogBacking } from '../../../packages/services/connect/src/offsets/log-backing.ts'
import { RETENTION_MS, range, Topic } from './topic.ts'

const HOST = 'reader'

async function startReaders({ name, cluster }: Topic, { world }: ReturnType<Topic['machine']>) {
  const builder = new StreamsBuilder()
  builder.globalTable(name, { key: string(), value: string(), store: 's' })
  const streams = new KafkaStreams(builder.build(), { applicationId: 'app', brokers: cluster.brokers, world })
  await streams.start()
  const backing = new LogBacking({
    world,
    kafka: cluster.connect(world),
    topic: name,
    clientId: 'worker',
    isReadCommitted: true
  })
  const offsets = await backing.load()

  /** Undefined while the store refuses queries. */
  const readGlobal = () => {
    try {
      return new Map(streams.keyValueStore('s').all())
    } catch {
      return undefined
    }
  }
  return () => [readGlobal(), new Map([...offsets].map(([key, value]) => [key, String(value)]))]
}

/** Each step returns the number of rebuilds that it allows per reader. */
function createSteps(
  topic: Topic,
  pick: (count: number) => number,
  hasReports: boolean
): Record<string, () => Promise<number>> {
  const { cluster } = topic
  const someKeys = () => range(1 + pick(10), pick(30))
  const change = () => topic.put(someKeys()).then(() => topic.put(someKeys(), null))
  const away = async (action: () => Promise<unknown>): Promise<void> => {
    const isSuspended = pick(2) === 0
    if (isSuspended) cluster.sim.node(HOST).suspend()
    else cluster.sim.network.isolate(HOST)
    await cluster.sleep(600)
    await action()
    if (isSuspended) cluster.sim.node(HOST).resume()
    else cluster.sim.network.heal(HOST)
  }
  const loseChanges = async (): Promise<void> => {
    await topic.failOver({ isClean: false }, () => change().then(() => cluster.sleep(700)))
    await topic.put(range(pick(40), 100))
  }
  const allow = (count: number) => () => count

  return {
    compaction: () =>
      change()
        .then(() => topic.compact())
        .then(allow(0)),
    'idle topic': () =>
      cluster
        .sleep(2 * RETENTION_MS)
        .then(change)
        .then(allow(0)),
    'short pause': () =>
      away(() =>
        change()
          .then(() => cluster.sleep(1500))
          .then(change)
      ).then(allow(0)),
    'long pause without removals': () =>
      away(() => cluster.sleep(2 * RETENTION_MS).then(() => topic.put(someKeys()))).then(allow(0)),
    'long pause with overwrites': async () => {
      await change().then(() => cluster.sleep(1000))
      await away(() => topic.compact())
      return hasReports ? 0 : 1
    },
    'clean election during a short pause': () =>
      away(async () => {
        for (const _ of range(2)) await change().then(() => cluster.sleep(1100))
        await topic.failOver({ isClean: true }, change)
      }).then(allow(0)),
    'clean election': () => topic.failOver({ isClean: true }, change).then(allow(0)),
    'long pause': () => away(() => change().then(() => topic.compact())).then(allow(1)),
    // The partitions may learn of their new leader one after the other.
    'unclean election': () => loseChanges().then(allow(2)),
    'unclean election during a pause': async () => {
      await topic.failOver({ isClean: false }, async () => {
        await change().then(() => cluster.sleep(700))
        cluster.sim.node(HOST).suspend()
      })
      await topic.put(range(60, 100))
      cluster.sim.node(HOST).resume()
      return 2
    }
  }
}

sweepSeeds(
  'readers end with the entries of their topic, and rebuild only after a loss',
  { seeds: 6, simulation: CALM },
  async (sim, seed) => {
    const hasReports = seed % 3 > 0
    using _ = hasReports ? undefined : withoutReports()
    const run = async (): Promise<void> => {
      const topic = await Topic.start(sim, 'table', 1 + (seed % 2))
      const machine = topic.machine(HOST)
      await topic.put([...range(30), 'permanent'])
      const read = await startReaders(topic, machine)
      const pick = (count: number): number => sim.node('dice').world.random.bytes(1)[0] % count
      const steps = Object.entries(createSteps(topic, pick, hasReports))

      while (steps.length > 0) {
        const [[name, step]] = steps.splice(pick(steps.length), 1)
        const before = machine.rebuilds.length
        const allowed = await step()
        await topic.put(['permanent'])

        const table = await topic.table()
        const isEqual = (): boolean =>
          read().every((entries) => {
            assert.ok(entries?.has('permanent') ?? allowed > 0, `${name}: a reader serves an incomplete state`)
            return isDeepStrictEqual(entries, table)
          })
        await topic.cluster.until(isEqual).catch(() => assert.deepEqual(read(), [table, table], name))
        await topic.cluster.sleep(2500)
        assert.ok(machine.rebuilds.length - before <= 2 * allowed, `${name}: ${machine.rebuilds.slice(before)}`)
      }
      assert.deepEqual(machine.errors, [])
    }
    await sim.complete(run(), { maxVirtualMs: 1_800_000 })
  }
)
