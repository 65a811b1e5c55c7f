// A table stops its application if compaction has removed a tombstone that its task had not read.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '../../src/index.ts'
import { text } from '../simulated.ts'

const configs = {
  'cleanup.policy': 'compact',
  'segment.ms': '100',
  'delete.retention.ms': '100',
  'min.cleanable.dirty.ratio': '0.01'
}
const ACCEPTED = { acceptStateLoss: ['users:deleted-records'] }

class Directory {
  readonly cluster: SimulatedCluster
  readonly machine

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.machine = cluster.machine('directory')
  }

  async start(options: StreamsOptions = {}): Promise<KafkaStreams> {
    const builder = new StreamsBuilder()
    const users = builder.table('users', { ...text, store: 'users' })
    builder.stream('visits', text).join(users, (_, user) => user)
    const own = { applicationId: 'app', brokers: this.cluster.brokers, world: this.machine.world }
    const streams = new KafkaStreams(builder.build(), { ...own, pollMs: 300, ...options })
    streams.closed.catch(() => {})
    await streams.start()
    await this.cluster.sleep(2000)
    return streams
  }

  /** Returns the keys of the table, or the reason why the application has stopped. */
  async run(options?: StreamsOptions): Promise<unknown> {
    const streams = await this.start(options)
    const result = (streams.error as { reason?: string } | undefined)?.reason ?? listKeys(streams)
    await streams.close()
    return result
  }

  async send(topic: string, key: string, value: string | null): Promise<void> {
    await using producer = this.cluster.kafka.producer()
    await producer.send(topic, { key, value })
  }

  /** Returns when compaction has removed the tombstones so far. */
  async compact(): Promise<void> {
    for (let round = 0; round < 4; round++) {
      await this.cluster.sleep(600)
      await this.send('users', 'last', 'user')
    }
    await this.cluster.sleep(600)
  }
}

const listKeys = (streams: KafkaStreams) => Array.from(streams.keyValueStore('users').all(), ([key]) => key)

function scenario(title: string, run: (directory: Directory) => Promise<void>): void {
  test(title, () =>
    withCluster({ topics: { visits: 1 }, settings: { 'log.cleaner.backoff.ms': '200' } }, async (cluster) => {
      await cluster.admin.createTopics([{ name: 'users', numPartitions: 1, configs }])
      const directory = new Directory(cluster)
      await directory.send('users', 'ann', 'user')
      await run(directory)
    })
  )
}

scenario('a tombstone that was removed during a stop is refused until the loss is accepted', async (directory) => {
  assert.deepEqual(await directory.run(), ['ann'])
  await directory.send('users', 'ann', null)
  await directory.compact()

  assert.equal(await directory.run(), 'STATE_RECORDS_DELETED')
  assert.equal(await directory.run(), 'STATE_RECORDS_DELETED')
  assert.deepEqual(await directory.run(ACCEPTED), ['ann', 'last'])
  assert.deepEqual(await directory.run(), ['ann', 'last'])
})

scenario('a table that lags behind a removed tombstone stops', async (directory) => {
  const streams = await directory.start()
  const fetches = Promise.withResolvers<void>()
  directory.cluster.before('Fetch', () => fetches.promise)
  await directory.cluster.sleep(1000)
  await directory.send('users', 'ann', null)
  await directory.compact()
  fetches.resolve()

  await directory.cluster.until(() => streams.state === 'ERROR')
  await assert.rejects(streams.closed, { reason: 'STATE_RECORDS_DELETED' })
})

scenario('a table passes the removals that precede its load or a reset, or that it has read', async (directory) => {
  await directory.send('users', 'bob', 'user')
  await directory.send('users', 'bob', null)
  await directory.compact()
  const streams = await directory.start()
  await directory.send('users', 'ann', null)
  await directory.send('visits', 'last', 'visit')
  await directory.compact()
  assert.deepEqual(listKeys(streams), ['last'])
  await streams.close()

  // Only overwritten values are removed during this stop.
  await directory.compact()
  assert.deepEqual(await directory.run(), ['last'])

  await directory.cluster.admin.alterConsumerGroupOffsets('app', [{ topic: 'users', partition: 0, offset: 0 }])
  assert.deepEqual([await directory.run(), directory.machine.warnings], [['last'], []])
})

scenario('a table passes the transaction markers that were removed during a stop', async (directory) => {
  assert.deepEqual(await directory.run(), ['ann'])
  await using producer = directory.cluster.kafka.producer({ transactionalId: 'writer' })
  for (const value of ['first', 'second', 'third'])
    await producer.transaction((tx) => tx.send('users', { key: 'bob', value }))
  await directory.compact()

  assert.deepEqual(await directory.run(), ['ann', 'bob', 'last'])
})

scenario('a table passes the first compaction of a log whose broker has restarted during a stop', async (directory) => {
  const { cluster } = directory
  const setSegmentMs = (value: string) =>
    cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'users', ops: [{ name: 'segment.ms', value }] }])
  await setSegmentMs('86400000')
  assert.deepEqual(await directory.run(), ['ann'])
  for (const value of ['first', 'second', 'third']) await directory.send('users', 'bob', value)
  await cluster.stopBroker(1)
  await cluster.restartBroker(1)
  await setSegmentMs(configs['segment.ms'])
  await directory.compact()

  assert.deepEqual(await directory.run(), ['ann', 'bob', 'last'])
})
