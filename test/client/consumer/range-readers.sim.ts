// The parts that read a partition up to an offset follow one rule: a slow read finishes, and a stalled one fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { INSPECT, ParkingLog } from '@odradek/client/internal'
import { surveyTopic } from '@odradek/connect'
import type { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import { ClusterState } from '../../../packages/libraries/streams/src/upgrade/cluster-state.ts'
import { LogReader } from '../../../packages/services/mirror/src/log-reader.ts'
import { ClusterPair } from '../../../packages/services/mirror/src/pair.ts'
import { readAll } from '../../../packages/services/operations/src/records/read.ts'

const ABORTED_COUNT = 20
/** Smaller than an aborted record. */
const SMALL_FETCHES = { settings: { 'fetch.max.bytes': '1024' } }
const { signal } = new AbortController()

interface Reader {
  readonly topic: string
  /** Resolves to the value of the topic's only committed record. */
  read(context: { kafka: Kafka; world: World; topic: string }): Promise<unknown>
  /** Where the reader ignores that record. */
  readonly expected?: string
}

function createPair(world: World): ClusterPair {
  const aliases = { 'source.cluster.alias': 'west', 'target.cluster.alias': 'east' }
  const servers = Object.fromEntries(
    ['source', 'target'].map((side) => [`${side}.cluster.bootstrap.servers`, 'broker-1:9092'])
  )
  return new ClusterPair(world, { ...aliases, ...servers })
}

const READERS: Record<string, Reader> = {
  'an export': {
    topic: 't',
    async read({ kafka, world, topic }) {
      const query = { topic, from: 'oldest', isCommittedOnly: true } as const
      return (await Array.fromAsync(readAll(clientsOf(kafka, {}, world), query, signal)))[0].rawValue
    }
  },
  "MirrorMaker's log reader": {
    topic: 't',
    async read({ kafka, world, topic }) {
      return (await Array.fromAsync(new LogReader(createPair(world), kafka).readTopic(topic)))[0].rawValue
    }
  },
  "MirrorMaker's internal topics": {
    topic: 't',
    async read({ kafka, world, topic }) {
      const values: unknown[] = []
      const consumer = await createPair(world).readInternalTopic(kafka, topic, ({ rawValue }) => values.push(rawValue))
      assert.deepEqual(consumer.paused(), [], 'the consumer can follow the topic')
      return values.join()
    }
  },
  "a sink's survey": {
    topic: 't',
    async read({ kafka, topic }) {
      const consumer = kafka.consumer({ isolationLevel: 'read_committed' })
      return (await surveyTopic(consumer, [{ topic, partition: 0 }], {})).partitions[0].samples?.[0].rawValue
    }
  },
  'the description of a topology': {
    topic: 'app-odradek-topology',
    read({ kafka, world }) {
      const options = { settings: { 'application.id': 'app' } }
      return new ClusterState(partial({ world, kafka, admin: kafka.admin(), options })).readDescription()
    }
  },
  'the parked jobs of a worker': {
    topic: 'jobs.set-aside',
    expected: '0',
    async read({ kafka }) {
      const options = { cluster: kafka.consumer()[INSPECT].cluster, jobsTopic: 'jobs', groupId: 'g' }
      const log = new ParkingLog({ ...options, createReader: (settings) => kafka.consumer(settings) })
      await log.catchUp(signal)
      return log.entries.size
    }
  }
}

/** Writes aborted transactions and then one record, and reads them with one batch in each fetch. */
async function fillAndRead(cluster: SimulatedCluster, { topic, read }: Reader, fault: () => unknown) {
  await cluster.createTopics({ [topic]: 1, jobs: 1 })
  const producer = cluster.kafka.producer({ transactionalId: 'writer' })
  await producer.initTransactions()
  for (let count = 0; count <= ABORTED_COUNT; count++) {
    const isLast = count === ABORTED_COUNT
    producer.beginTransaction()
    await producer.send(topic, { key: 'topology', value: isLast ? 'kept' : 'aborted'.repeat(200) })
    await (isLast ? producer.commitTransaction() : producer.abortTransaction())
  }
  await cluster.sleep(100)

  fault()
  const { world } = cluster.machine('reader')
  return await read({ kafka: cluster.connect(world), world, topic })
}

for (const [name, reader] of Object.entries(READERS)) {
  test(`${name}: a read that takes minutes finishes`, () =>
    withCluster(SMALL_FETCHES, async (cluster) => {
      const value = await fillAndRead(cluster, reader, () => cluster.inject('Fetch', { delayMs: 3000 }))
      assert.equal(String(value), reader.expected ?? 'kept')
      assert.ok(cluster.sim.nowMs > 120_000, `it took only ${cluster.sim.nowMs} ms`)
    }))

  test(`${name}: a stalled read fails within the default timeout of a call`, () =>
    withCluster(SMALL_FETCHES, async (cluster) => {
      const reading = fillAndRead(cluster, reader, () => cluster.inject('Fetch', { error: 'KAFKA_STORAGE_ERROR' }))
      await assert.rejects(Promise.race([reading, cluster.sleep(65_000)]), { retriable: true })
    }))
}
