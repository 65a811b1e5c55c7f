// Workers whose topics have changed in ways that following them does not show.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { statusRecords } from '../../src/distributed/status-state.ts'
import { StatusStore } from '../../src/distributed/status-store.ts'
import { TopicLog } from '../../src/distributed/topic-log.ts'
import { LogBacking } from '../../src/offsets/log-backing.ts'
import { ALL_RUNNING, SOURCE, Workers } from './workers.ts'

const settings = {
  'log.cleaner.backoff.ms': '200',
  'log.cleaner.min.cleanable.ratio': '0',
  'log.initial.task.delay.ms': '0',
  'log.roll.ms': '500',
  'log.cleaner.delete.retention.ms': '2000'
}

for (const isAlone of [false, true]) {
  test(`a deleted connector never runs on a worker that missed its tombstone (${isAlone ? 'returns alone' : 'returns to its group'})`, () =>
    withCluster({ settings }, async (cluster) => {
      const workers = new Workers(cluster)
      const [first, second] = [await workers.start('first'), await workers.start('second')]
      await first.put()
      await cluster.until(() => second.states() === ALL_RUNNING)

      const cut = cluster.cutOff('second')
      await cluster.sleep(8000)
      await first.ask('DELETE /connectors/c')
      for (let round = 0; (await workers.configKeys()).includes('connector-c'); round++) {
        assert.ok(round < 30, 'the tombstone is removed')
        await first.ask('PUT /connectors/other/config', { ...SOURCE, name: 'other', round: String(round) })
      }
      if (isAlone) await first.herder.stop()
      workers.takeEvents()

      // The worker rejoins its group before it has read the config topic.
      using _slow = cluster.inject('Fetch', { delayMs: 2000 })
      cut[Symbol.dispose]()
      await cluster.sleep(45_000)
      if (!isAlone) await first.herder.stop()
      await cluster.sleep(15_000)

      assert.deepEqual(workers.takeEvents('c-'), [])
      assert.equal(await second.request('GET /connectors/c'), 404)
      assert.deepEqual([...workers.tasks.keys()].sort(), ['other-0', 'other-1'])
    }))
}

async function openOffsets(cluster: SimulatedCluster) {
  const { world } = cluster.machine('worker')
  const backing = new LogBacking({
    world,
    kafka: cluster.connect(world),
    topic: 't',
    clientId: 'w',
    isReadCommitted: true
  })
  const entries = await backing.load()
  const write = async (key: string, partition: number): Promise<void> => {
    await using producer = cluster.kafka.producer()
    await producer.send('t', { key, value: 'v', partition })
  }
  return { backing, write, keys: () => [...entries.keys()].sort().join('') }
}

test('a worker reads the partitions that are added to its topic', () =>
  withCluster({ topics: { t: 1 } }, async (cluster) => {
    const { backing, write, keys } = await openOffsets(cluster)
    await cluster.admin.createPartitions({ t: { totalCount: 2 } })
    await write('a', 1)
    await backing.refresh()
    assert.equal(keys(), 'a')

    await cluster.admin.createPartitions({ t: { totalCount: 3 } })
    await write('b', 2)
    await cluster.until(() => keys() === 'ab', 35_000)
  }))

test('a worker reads a partition that is added to its status topic', () =>
  withCluster({ topics: { t: 1 } }, async (cluster) => {
    const { world } = cluster.machine('worker')
    const worker = { 'status.storage.topic': 't' }
    const store = new StatusStore({ world, kafka: cluster.connect(world), worker, clientId: 'w', workerId: 'w' })
    await store.start()

    await cluster.admin.createPartitions({ t: { totalCount: 2 } })
    const record = statusRecords.topic('orders', { connector: 'c', task: 0 }, 1)
    await cluster.kafka.producer().send('t', { ...record, partition: 1 })
    await cluster.until(() => store.state.hasTopic('c', 'orders'), 35_000)
  }))

test('a worker keeps its state until a rebuild that takes several polls is complete', () =>
  withCluster({ topics: { t: 1 } }, async (cluster) => {
    const { world } = cluster.machine('worker')
    const kafka = cluster.connect(world)
    let keys: string[] = []
    const swappedSizes: number[] = []
    const log = new TopicLog({
      ...{ world, kafka, topic: 't', clientId: 'w', isReadCommitted: true },
      onRecord: ({ key }) => keys.push(key),
      beginRebuild() {
        const next: string[] = []
        const finish = (): void => {
          keys = next
          swappedSizes.push(next.length)
        }
        return { onRecord: ({ key }) => next.push(key), finish }
      }
    })
    await cluster.kafka.producer().send('t', { key: 'old', value: 'v' })
    await log.start()

    cluster.sim.node('worker').suspend()
    await cluster.admin.deleteTopics(['t'])
    await cluster.createTopics({ t: 1 })
    // A poll returns at most 500 records.
    const records = Array.from({ length: 1600 }, (_, at) => ({ key: `k${at}`, value: 'v' }))
    await cluster.connect(cluster.machine('writer').world).producer().sendBatch('t', records)
    cluster.sim.node('worker').resume()

    await cluster.until(() => keys.length === records.length)
    assert.deepEqual(swappedSizes, [records.length])
    await log.stop()
  }))

test('a worker forgets the entries of a topic that was recreated with fewer partitions', () =>
  withCluster({ topics: { t: 2 } }, async (cluster) => {
    const { backing, write, keys } = await openOffsets(cluster)
    await write('a', 0)
    await write('b', 1)
    await backing.refresh()

    await cluster.admin.deleteTopics(['t'])
    await cluster.createTopics({ t: 1 })
    for (const key of 'cd') await write(key, 0)
    await cluster.until(() => keys() === 'cd')
    await backing.refresh()
  }))
