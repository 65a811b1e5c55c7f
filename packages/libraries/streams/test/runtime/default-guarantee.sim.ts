// An application with a store and without a stated guarantee.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { KafkaStreams, KeyQuery, StreamsBuilder, type StreamsOptions } from '../../src/index.ts'
import { atLeastOnce, text } from '../simulated.ts'

const topics = { in: 1, out: 1 }

/** Copies its input through a table, and counts it. */
function create(cluster: SimulatedCluster, options: StreamsOptions = {}, name = 'a'): KafkaStreams {
  const builder = new StreamsBuilder()
  const input = builder.stream('in', text)
  input
    .toTable({ ...text, store: 'latest' })
    .toStream()
    .to('out', text)
  input.groupBy(() => 'all', { ...text, name: 'all' }).count({ store: 'count' })
  const { world } = cluster.machine(name)
  const consumer = { sessionTimeoutMs: 6000, heartbeatIntervalMs: 1000 }
  const own = { applicationId: 'app', clientId: 'app', brokers: cluster.brokers, world, consumer }
  return new KafkaStreams(builder.build(), { ...own, ...options })
}

async function send(cluster: SimulatedCluster, count: number, value = 'v'): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.sendBatch(
    'in',
    Array.from({ length: count }, (_, at) => ({ key: `k${at}`, value }))
  )
}

const readCount = (streams: KafkaStreams): unknown =>
  streams.state === 'RUNNING' ? streams.keyValueStore('count').get('all') : undefined

test('a crash counts no record twice', () =>
  withCluster({ topics }, async (cluster) => {
    await create(cluster).start()
    await send(cluster, 100)
    await cluster.sleep(10_000)
    cluster.sim.node('a').kill()

    await using next = create(cluster, {}, 'b')
    await next.start()
    await cluster.sleep(5000)
    assert.equal(readCount(next), 100)
  }))

test('a backlog is committed at the rate of a quota', () =>
  withCluster({ topics }, async (cluster) => {
    await send(cluster, 500, 'v'.repeat(4096))
    await cluster.admin.alterClientQuotas([{ entity: { 'client-id': 'app' }, ops: { producer_byte_rate: 51_200 } }])
    await using streams = create(cluster, { pollMs: 500 })
    await streams.start()

    // Each record is written three times, which the quota allows in 120 s.
    await cluster.sleep(190_000)
    assert.equal(readCount(streams), 500)
    const ends = await cluster.admin.listOffsets([{ topic: 'out', partition: 0, spec: 'latest' }])
    assert.ok(Number(ends.get('out-0')?.offset) < 1000, 'most records are written once')
  }))

test('a denied transactional id fails startup with both remedies, and creates no topic', () =>
  withCluster({ topics }, async (cluster) => {
    cluster.inject('FindCoordinator', { error: 'TRANSACTIONAL_ID_AUTHORIZATION_FAILED' })
    const message = /Grant Write on all transactional ids.*'at_least_once'/
    await assert.rejects(create(cluster).start(), { reason: 'TRANSACTIONS_UNAVAILABLE', message })
    assert.ok((await cluster.admin.describeTopics(['app-odradek-topology']).outcomes()).values.size === 0)
  }))

test('a cluster that cannot create its transaction log fails startup within seconds, with both remedies', () =>
  withCluster({ topics, settings: { 'transaction.state.log.replication.factor': '3' } }, async (cluster) => {
    const startMs = cluster.sim.nowMs
    const message = /transaction\.state\.log\.replication\.factor.*'at_least_once'/
    await assert.rejects(create(cluster).start(), { reason: 'TRANSACTIONS_UNAVAILABLE', message })
    assert.ok(cluster.sim.nowMs - startMs < 15_000)

    await using streams = create(cluster, atLeastOnce, 'b')
    await streams.start()
  }))

test('a query reports no existing key as missing during startup, or after close', () =>
  withCluster({ topics }, async (cluster) => {
    const find = (streams: KafkaStreams, key: string) =>
      streams.query({ store: 'count', query: KeyQuery.withKey(key) }).onlyPartitionResult
    const first = create(cluster)
    await send(cluster, 1)
    await first.start()
    await cluster.sleep(5000)
    await first.close()
    assert.throws(() => find(first, 'all'), { code: 'STORE_UNAVAILABLE' })

    await using next = create(cluster, {}, 'b')
    const starting = next.start()
    const outcomes = new Set<unknown>()
    for (; !outcomes.has(1); await cluster.sleep(5)) {
      try {
        outcomes.add(find(next, 'all'))
      } catch (error) {
        outcomes.add(Object(error).code)
      }
    }
    await starting
    assert.deepEqual([...outcomes], ['STORE_UNAVAILABLE', 1])
    assert.equal(find(next, 'absent'), undefined)
  }))

test('rejected results go to the dead letter topic, and all other records count once', () =>
  withCluster({ topics: { in: 1, failed: 1 } }, async (cluster) => {
    const configs = { 'max.message.bytes': '1000', 'cleanup.policy': 'compact' }
    await cluster.admin.createTopics([{ name: 'out', numPartitions: 1, configs }])
    const builder = new StreamsBuilder()
    const input = builder.stream('in', text)
    input.to('out', text)
    input.groupBy(() => 'all', { ...text, name: 'all' }).count({ store: 'count' })

    const large = 'x'.repeat(2000)
    const values = ['a', large, 'b', 'keyless', 'c', large, 'd']
    await cluster.kafka.producer().sendBatch(
      'in',
      values.map((value) => ({ key: value === 'keyless' ? null : 'k', value }))
    )
    const own = { applicationId: 'app', brokers: cluster.brokers, world: cluster.machine('a').world }
    await using streams = new KafkaStreams(builder.build(), { ...own, errorsDeadLetterQueueTopicName: 'failed' })
    await streams.start()
    await cluster.sleep(10_000)

    assert.equal(readCount(streams), values.length)
    assert.deepEqual(await cluster.values('out'), ['a', 'b', 'c', 'd'])
    assert.deepEqual((await cluster.values('failed')).sort(), ['keyless', large, large])
  }))

test('an at-least-once backfill resumes after a crash before its first commit', () =>
  withCluster({ topics, settings: { 'log.retention.ms': '-1' } }, async (cluster) => {
    await cluster.kafka.producer().send('in', { key: 'k', value: 'v', timestamp: 1000 })
    const options = { ...atLeastOnce, statestoreCacheMaxBytes: 0 }
    await create(cluster, options).start()
    await cluster.sleep(3000)
    cluster.sim.node('a').kill()
    await cluster.sleep(10_000)

    await using next = create(cluster, options, 'b')
    await next.start()
    await cluster.sleep(3000)
    assert.ok(Number(readCount(next)) >= 1)
  }))
