// The guarded reader and the index of parked jobs, against a broker whose cleaner runs often.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { FULL_COVERAGE } from '../../../src/consumer/resume/decide-removals.ts'
import { readTopicCleanup } from '../../../src/consumer/resume/evidence.ts'
import { GuardedReader } from '../../../src/consumer/resume/guarded-reader.ts'
import { INSPECT } from '../../../src/consumer/resume/inspection.ts'
import { KafkaError } from '../../../src/errors.ts'
import { ParkingLog } from '../../../src/share/worker/apache/parking-log.ts'
import { withoutReports } from './without-reports.ts'

const DAY_MS = 86_400_000
const partition = { topic: 't', partition: 0 }
const settings = {
  'log.cleanup.policy': 'compact',
  'log.cleaner.backoff.ms': '200',
  'log.cleaner.min.cleanable.ratio': '0',
  'log.initial.task.delay.ms': '0',
  'log.roll.ms': '500'
}

/** Writes one key twice in a batch, and waits until the cleaner has removed the first record. */
async function writeGap(cluster: SimulatedCluster): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.sendBatch(
    't',
    [...'aab'].map((key) => ({ key, value: 'v' }))
  )
  await cluster.sleep(1000)
  await producer.send('t', { key: 'c', value: 'v' })
  await cluster.sleep(1000)
}

async function openReader(
  cluster: SimulatedCluster,
  readTombstoneRetentionMs = (): Promise<number> | number => DAY_MS
) {
  const node = cluster.sim.node('reader')
  const consumer = cluster.connect(node.world).consumer({ autoOffsetReset: 'earliest' })
  const reader = new GuardedReader(consumer, { readTombstoneRetentionMs })
  consumer.assign([partition])
  reader.seekToBeginning(partition)
  /** Returns the keys that arrive within a few polls. */
  const read = async (): Promise<string> => {
    let keys = ''
    for (let polls = 0; polls < 5; polls++) {
      for (const { rawKey } of await reader.poll({ timeoutMs: 500 })) keys += rawKey
    }
    return keys
  }
  const missGap = async (awayMs: number): Promise<void> => {
    node.suspend()
    await cluster.sleep(600)
    cluster.sim.jumpWallClocks(awayMs)
    await writeGap(cluster)
    node.resume()
  }

  await cluster.kafka.producer().send('t', { key: 'x', value: 'v' })
  assert.equal(await read(), 'x')
  return { reader, read, missGap }
}

test('without reports, a gap stops a reader only if it was away for as long as tombstones are kept', () =>
  withCluster({ settings, topics: { t: 1 } }, async (cluster) => {
    using _ = withoutReports()
    const { reader, read, missGap } = await openReader(cluster)
    cluster.sim.jumpWallClocks(2 * DAY_MS)
    assert.equal(await read(), '', 'idle time is not age')
    await missGap(DAY_MS / 2)
    assert.deepEqual([await read(), reader.stale], ['abc', []])

    await missGap(DAY_MS)
    assert.deepEqual([await read(), reader.stale], ['', [{ ...partition, reason: 'too-old' }]])
    assert.equal(reader.position(partition).offset, 5)
  }))

test('one missing offset between two batches is a gap', () =>
  withCluster({ settings, topics: { t: 1 } }, async (cluster) => {
    using _ = withoutReports()
    const { reader, read } = await openReader(cluster, () => 0)
    const producer = cluster.kafka.producer()
    cluster.sim.node('reader').suspend()
    for (const key of 'aab') {
      await cluster.sleep(1000)
      await producer.send('t', { key, value: 'v' })
    }
    await cluster.sleep(1000)
    cluster.sim.node('reader').resume()
    assert.deepEqual([await read(), reader.stale], ['', [{ ...partition, reason: 'too-old' }]])
  }))

test('a transaction marker is not a gap', () =>
  withCluster({ topics: { t: 1 } }, async (cluster) => {
    const { reader, read } = await openReader(cluster, () => 0)
    await using producer = cluster.kafka.producer({ transactionalId: 'id' })
    await producer.transaction((tx) => tx.send('t', { key: 'a', value: 'v' }))
    assert.deepEqual([await read(), reader.stale], ['a', []])
  }))

test('a reader loses no record if the retention cannot be read', () =>
  withCluster({ settings, topics: { t: 1 } }, async (cluster) => {
    using _ = withoutReports()
    let calls = 0
    const { read, missGap } = await openReader(cluster, () => {
      if (calls++ === 0) throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT)
      return DAY_MS
    })
    await missGap(0)
    assert.deepEqual([await read(), calls], ['abc', 2])
  }))

test('without DescribeConfigs, a reader assumes that tombstones are kept for a day', () =>
  withCluster({ settings, topics: { t: 1 } }, async (cluster) => {
    using _ = withoutReports()
    using _denial = cluster.inject('DescribeConfigs', { error: 'TOPIC_AUTHORIZATION_FAILED' })
    const admin = cluster.connect(cluster.machine('restricted').world).admin()
    const readRetentionMs = async () => (await readTopicCleanup(admin, 't')).tombstoneRetentionMs
    const { reader, read, missGap } = await openReader(cluster, readRetentionMs)
    await missGap(DAY_MS / 2)
    assert.deepEqual([await read(), reader.stale], ['abc', []])

    await missGap(DAY_MS)
    assert.deepEqual([await read(), reader.stale], ['', [{ ...partition, reason: 'too-old' }]])
  }))

test('a topic that keeps no tombstones can be loaded', () =>
  withCluster({ settings, topics: { t: 1 } }, async (cluster) => {
    using _ = withoutReports()
    await cluster.kafka.producer().send('t', { key: 'x', value: 'v' })
    await writeGap(cluster)
    const consumer = cluster.kafka.consumer({ maxPollRecords: 1 })
    const reader = new GuardedReader(consumer, { readTombstoneRetentionMs: () => 0 })
    consumer.assign([partition])
    reader.seekToBeginning(partition)
    for (const key of 'xabc') {
      assert.equal([...(await reader.poll({ timeoutMs: 1000 }))].map(({ rawKey }) => rawKey).join(), key)
      cluster.sim.jumpWallClocks(50_000)
    }
  }))

for (const isLoading of [true, false]) {
  test(`a reader that is behind the end is not up to date (${isLoading ? 'paused load' : 'existing state'})`, () =>
    withCluster({ settings, topics: { t: 1 } }, async (cluster) => {
      using _ = withoutReports()
      const producer = cluster.kafka.producer()
      for (const key of 'xy') await producer.send('t', { key, value: 'v' })
      await writeGap(cluster)
      const { world } = cluster.machine('reader')
      const consumer = cluster.connect(world).consumer({ maxPollRecords: 1 })
      const reader = new GuardedReader(consumer, { readTombstoneRetentionMs: () => DAY_MS })
      consumer.assign([partition])
      const upToDateMs = world.clock.now() - DAY_MS / 2
      if (isLoading) reader.seekToBeginning(partition)
      else reader.seek(partition, { offset: 1, leaderEpoch: -1 }, { upToDateMs, isLoading })

      assert.equal([...(await reader.poll({ timeoutMs: 1000 }))].length, 1)
      cluster.sim.jumpWallClocks(isLoading ? DAY_MS : DAY_MS / 2)
      for (let polls = 0; polls < 3; polls++) await reader.poll({ timeoutMs: 500 })
      assert.deepEqual(reader.stale, [{ ...partition, reason: 'too-old' }])
    }))
}

test('a loaded partition that misses a tombstone while another one loads is stale', () =>
  withCluster(
    { settings: { ...settings, 'log.cleaner.delete.retention.ms': '100' }, topics: { t: 2 } },
    async (cluster) => {
      const producer = cluster.kafka.producer()
      const write = (key: string, value: string | null) => producer.send('t', { partition: 0, key, value })
      await write('deleted', 'v')
      const node = cluster.sim.node('reader')
      const consumer = cluster.connect(node.world).consumer()
      const reader = new GuardedReader(consumer, {
        readTombstoneRetentionMs: () => assert.fail('the age is not needed')
      })
      const loading = { topic: 't', partition: 1 }
      consumer.assign([partition, loading])
      for (const each of [partition, loading]) reader.seekToBeginning(each)
      consumer.pause([loading])
      const read = async (): Promise<string[]> => {
        const keys: string[] = []
        for (let polls = 0; polls < 5; polls++) {
          for (const { rawKey } of await reader.poll({ timeoutMs: 500 })) keys.push(String(rawKey))
        }
        return keys
      }
      assert.deepEqual(await read(), ['deleted'])

      node.suspend()
      await cluster.sleep(600)
      await write('deleted', null)
      for (const key of 'abcde') await cluster.sleep(1000).then(() => write(key, 'v'))
      node.resume()
      assert.deepEqual([await read(), reader.stale], [[], [{ ...partition, reason: 'too-old' }]])
    }
  ))

const EAGER = { ...settings, 'log.cleaner.delete.retention.ms': '100' }

/** Deletes the key x, and waits until the cleaner has removed the tombstone. */
async function removeTombstone(cluster: SimulatedCluster): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.send('t', { key: 'x', value: null })
  for (const key of 'pqrs') await cluster.sleep(1000).then(() => producer.send('t', { key, value: 'v' }))
}

test('a pause of any length does not stop a reader if compaction has removed only values', () =>
  withCluster({ settings, topics: { t: 1 } }, async (cluster) => {
    const { reader, read, missGap } = await openReader(cluster)
    await missGap(30 * DAY_MS)
    assert.deepEqual([await read(), reader.stale], ['abc', []])
  }))

test('a load continues across earlier removals, but not across the tombstone of a key that it has read', () =>
  withCluster({ settings: EAGER, topics: { t: 1 } }, async (cluster) => {
    const producer = cluster.kafka.producer()
    await removeTombstone(cluster)
    for (const key of 'xyz') await producer.send('t', { key, value: 'v' })
    const consumer = cluster.kafka.consumer({ maxPollRecords: 1, maxPartitionFetchBytes: 1, fetchMaxBytes: 1 })
    const reader = new GuardedReader(consumer, { readTombstoneRetentionMs: () => DAY_MS })
    consumer.assign([partition])
    reader.seekToBeginning(partition)
    let keys = ''
    const readUpTo = async (key: string): Promise<void> => {
      for (let polls = 0; polls < 30 && !keys.includes(key); polls++) {
        for (const { rawKey } of await reader.poll({ timeoutMs: 100 })) keys += rawKey
      }
    }
    await readUpTo('x')
    assert.deepEqual([keys, reader.stale], ['pqrsx', []])

    await removeTombstone(cluster)
    await readUpTo('none')
    assert.deepEqual(reader.stale, [{ ...partition, reason: 'too-old' }])
  }))

test('a state that its owner has written to is no longer treated as empty', () =>
  withCluster({ settings: EAGER, topics: { t: 1 } }, async (cluster) => {
    const consumer = cluster.kafka.consumer()
    const reader = new GuardedReader(consumer, { readTombstoneRetentionMs: () => DAY_MS })
    const freshness = { upToDateMs: Number.MAX_SAFE_INTEGER, isLoading: true, coverage: FULL_COVERAGE }
    await cluster.kafka.producer().send('t', { key: 'x', value: 'v' })
    await removeTombstone(cluster)
    consumer.assign([partition])
    for (const offset of [0, 1]) reader.seek(partition, { offset, leaderEpoch: -1 }, freshness)
    await reader.poll({ timeoutMs: 1000 })
    assert.deepEqual(reader.stale, [{ ...partition, reason: 'too-old' }])
  }))

function openParkingLog({ kafka }: Pick<SimulatedCluster, 'kafka'>) {
  const options = { cluster: kafka.consumer()[INSPECT].cluster, jobsTopic: 'jobs', groupId: 'g' }
  const log = new ParkingLog({ ...options, createReader: (settings) => kafka.consumer(settings) })
  const state = {
    owner: '',
    deliveryCount: 1,
    topicId: 'id',
    asideTopicId: undefined,
    partition: 0,
    offset: 0,
    leaderEpoch: 0,
    timestamp: 0,
    timestampType: 'CreateTime'
  } as const
  const producer = kafka.producer()
  const write = async (id: string, isFinished = false): Promise<void> => {
    const { topic, key, value, headers } = log.encode(
      id,
      isFinished ? undefined : { id, state, key: null, value: null, headers: [] }
    )
    await producer.send(topic, { key, value, headers })
  }
  const { signal } = new AbortController()
  return { log, write, signal }
}

test('a queue worker forgets a parked job that an unclean election has lost', () =>
  withCluster({ brokerCount: 3 }, async (cluster) => {
    const topic = 'jobs.set-aside'
    await cluster.admin.createTopics([
      { name: 'jobs', replicasAssignments: { 0: [1] } },
      { name: topic, replicasAssignments: { 0: [2, 3] } }
    ])
    const { log, write, signal } = openParkingLog(cluster)
    await write('a')
    await cluster.stopBroker(3)
    await write('lost')
    await log.catchUp(signal)
    assert.ok(log.entries.has('lost'))

    await cluster.stopBroker(2)
    await cluster.restartBroker(3)
    await cluster.admin.electLeaders('UNCLEAN', [{ topic, partition: 0 }])
    for (const id of 'bc') await write(id)
    await log.catchUp(signal)
    assert.deepEqual([...log.entries.keys()], [...'abc'])
  }))

test('a queue worker forgets a parked job whose tombstone it has missed', () =>
  withCluster({ settings, topics: { jobs: 1, 'jobs.set-aside': 1 } }, async (cluster) => {
    const { log, write, signal } = openParkingLog(cluster)
    await write('finished')
    await log.catchUp(signal)
    await write('finished', true)
    for (const id of 'abc') {
      cluster.sim.jumpWallClocks(2 * DAY_MS)
      await write(id)
      await cluster.sleep(1000)
    }
    await log.catchUp(signal)
    assert.deepEqual([...log.entries.keys()], [...'abc'])
  }))

test('a queue worker warns of reloads that repeat within an hour, but not of daily ones', () =>
  withCluster({ settings, topics: { jobs: 1, 'jobs.set-aside': 1 } }, async (cluster) => {
    using _ = withoutReports()
    const ops = [{ op: 'SET', name: 'delete.retention.ms', value: '1000' }] as const
    await cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'jobs.set-aside', ops }])
    const { world, warnings } = cluster.machine('worker')
    const { log, write, signal } = openParkingLog({ kafka: cluster.connect(world) })
    const warningCounts: number[] = []
    for (const pauseMs of [0, DAY_MS, DAY_MS, 0]) {
      cluster.sim.jumpWallClocks(pauseMs)
      for (const id of 'aaab') await write(id).then(() => cluster.sleep(1000))
      await log.catchUp(signal)
      warningCounts.push(warnings.filter((each) => each.includes('is rebuilt again')).length)
    }
    assert.deepEqual(warningCounts, [0, 0, 0, 1])
  }))

test('a reader notices an election that returns to an earlier history of the same length', () =>
  withCluster({ brokerCount: 3 }, async (cluster) => {
    await cluster.admin.createTopics([{ name: 't', replicasAssignments: { 0: [2, 3] } }])
    const { reader, read } = await openReader(cluster)
    const producer = cluster.kafka.producer()
    const elect = async (from: number, to: number): Promise<void> => {
      await cluster.stopBroker(from)
      await cluster.restartBroker(to)
      await cluster.admin.electLeaders('UNCLEAN', [partition]).outcomes()
      await cluster.sleep(2000)
    }

    await cluster.stopBroker(3)
    cluster.sim.node('reader').suspend()
    await producer.send('t', { key: 'a', value: 'v' })
    await elect(2, 3)
    cluster.sim.node('reader').resume()
    await producer.send('t', { key: 'b', value: 'v' })
    assert.deepEqual([await read(), reader.stale], ['b', []])

    await elect(3, 2)
    assert.deepEqual([await read(), reader.stale], ['', [{ ...partition, reason: 'truncated' }]])
  }))

test('a reader stops waiting for an end offset that the log does not have', () =>
  withCluster({ settings, topics: { t: 1 } }, async (cluster) => {
    const { reader, read } = await openReader(cluster)
    const readFor = async (ms: number): Promise<void> => {
      for (const endMs = cluster.sim.nowMs + ms; cluster.sim.nowMs < endMs && reader.stale.length === 0;) await read()
    }
    reader.expect(partition, 1)
    await readFor(15_000)
    reader.expect(partition, 2)
    await readFor(5000)
    assert.deepEqual(reader.stale, [])

    await readFor(10_000)
    assert.deepEqual(reader.stale, [{ ...partition, reason: 'reset' }])
  }))
