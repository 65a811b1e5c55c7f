// A reader asks for the end offset, and an unclean election removes that offset before the reader has fetched a record.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { string } from '@odradek/client'
import { KafkaStreams, StreamsBuilder } from '@odradek/streams'
import { simulate } from '@odradek/testkit'
import { CALM, type SimulatedCluster } from '@odradek/testkit/cluster'
import { LogBacking } from '../../../packages/services/connect/src/offsets/log-backing.ts'
import { Topic } from './topic.ts'

const CHANGELOG = 'app-s-changelog'
const text = { key: string(), value: string() }

/** `load` resolves to the keys that its reader has found. */
async function assertLoadEnds(load: (cluster: SimulatedCluster) => Promise<string[]>): Promise<void> {
  await simulate(CALM, async (sim) => {
    const run = async (): Promise<void> => {
      const topic = await Topic.start(sim, CHANGELOG)
      const { cluster } = topic
      const names = ['in', '__consumer_offsets', 'app-odradek-topology']
      const configs = { 'cleanup.policy': 'compact' }
      await cluster.admin.createTopics(names.map((name) => ({ name, replicasAssignments: { 0: [1] }, configs })))
      await topic.put(['kept'])

      let keys: string[] | undefined
      {
        using _stall = cluster.inject('Fetch', { error: 'NOT_LEADER_OR_FOLLOWER', clientId: 'reader' })
        await topic.failOver({ isClean: false }, async () => {
          await topic.put(['lost'])
          void load(cluster).then((found) => (keys = found))
          await cluster.sleep(5000)
        })
        assert.equal(keys, undefined)
      }
      await cluster.until(() => keys !== undefined, 20_000)
      assert.deepEqual(keys, ['kept'])
    }
    await sim.complete(run(), { maxVirtualMs: 120_000 })
  })
}

async function loadStore(cluster: SimulatedCluster, program: (builder: StreamsBuilder) => unknown): Promise<string[]> {
  const builder = new StreamsBuilder()
  program(builder)
  const streams = new KafkaStreams(builder.build(), {
    applicationId: 'app',
    processingGuarantee: 'at_least_once',
    brokers: cluster.brokers,
    world: cluster.machine('app').world,
    'restore.consumer.client.id': 'reader',
    'global.consumer.client.id': 'reader'
  })
  await streams.start()
  await cluster.until(() => streams.state === 'RUNNING', 120_000)
  return Array.from(streams.keyValueStore('s').all(), ([key]) => String(key))
}

test('a task finishes its restoration although its end offset was truncated', () =>
  assertLoadEnds((cluster) =>
    loadStore(cluster, (builder) => builder.stream('in', text).toTable({ ...text, store: 's' }))
  ))

test('a global table finishes loading although its end offset was truncated', () =>
  assertLoadEnds((cluster) => loadStore(cluster, (builder) => builder.globalTable(CHANGELOG, { ...text, store: 's' }))))

test('a Connect worker finishes reading although its end offset was truncated', () =>
  assertLoadEnds(async (cluster) => {
    const { world } = cluster.machine('worker')
    const kafka = cluster.connect(world)
    const backing = new LogBacking({ world, kafka, topic: CHANGELOG, clientId: 'reader', isReadCommitted: true })
    return [...(await backing.load()).keys()]
  }))
