// What an application does when the cluster has changed while it was idle or stopped.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ApiKey, ErrorCode } from '@odradek/protocol'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '../../src/index.ts'
import { text } from '../simulated.ts'

const DAY_MS = 86_400_000
const CLUSTER = {
  topics: { sales: 1, totals: 1 },
  settings: { 'transaction.remove.expired.transaction.cleanup.interval.ms': '500', 'log.retention.ms': '-1' }
}

function createShop(cluster: SimulatedCluster, options: StreamsOptions = {}) {
  const seen: string[] = []
  const builder = new StreamsBuilder()
  builder
    .stream('sales', text)
    .peek((_, value) => void seen.push(value))
    .groupByKey()
    .count({ store: 'sold' })
    .toStream()
    .mapValues((_, count) => String(count))
    .to('totals', text)
  const { world } = cluster.machine('shop')
  const own = { applicationId: 'shop', brokers: cluster.brokers, world }
  return { seen, streams: new KafkaStreams(builder.build(), { ...own, ...options }) }
}

async function sell(cluster: SimulatedCluster, value: string): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.send('sales', { key: 'till', value })
  await cluster.sleep(3000)
}

async function readTotals(cluster: SimulatedCluster): Promise<string[]> {
  await using consumer = cluster.kafka.consumer({ autoOffsetReset: 'earliest' })
  consumer.assign([{ topic: 'totals', partition: 0 }])
  return (await consumer.poll({ timeoutMs: 1000 })).toArray().map(({ value }) => String(value))
}

test('the first commit after the transactional id has expired repeats no record and restores no store', () =>
  withCluster(CLUSTER, async (cluster) => {
    let restoreCount = 0
    const { seen, streams } = createShop(cluster, { stateRestoreListener: { onRestoreStart: () => restoreCount++ } })
    await streams.start()
    await sell(cluster, 'first')
    cluster.sim.jumpWallClocks(8 * DAY_MS)
    await cluster.sleep(2000)
    const registrations = cluster.inject('InitProducerId', {})
    await sell(cluster, 'second')
    await streams.close()

    assert.ok(registrations.count > 0, 'the id has expired')
    assert.deepEqual([seen, restoreCount], [['first', 'second'], 0])
    assert.deepEqual(await readTotals(cluster), ['1', '2'])
  }))

test('a transaction is not repeated if its id expires after the commit was requested', () =>
  withCluster(CLUSTER, async (cluster) => {
    const { streams } = createShop(cluster)
    await streams.start()
    let hasAnswered = false
    cluster.intercept = async (request, handle) => {
      if (request.apiKey !== ApiKey.END_TXN || hasAnswered) return handle()
      hasAnswered = true
      await handle()
      return request.fail(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    }
    await sell(cluster, 'first')
    await sell(cluster, 'second')
    await streams.close()
    assert.deepEqual(await readTotals(cluster), ['1', '2'])
  }))

test('a static member that has stopped for a missing input starts once the topic exists', () =>
  withCluster(CLUSTER, async (cluster) => {
    const options = { consumer: { groupInstanceId: 'one', metadataMaxAgeMs: 1000 } }
    const first = createShop(cluster, options).streams
    first.closed.catch(() => {})
    await first.start()
    await cluster.admin.deleteTopics(['sales'])
    await cluster.until(() => first.state === 'ERROR')
    assert.match(String(first.error), /A topic that the application reads is missing/)
    await first.close()

    await cluster.admin.createTopics([{ name: 'sales', numPartitions: 1 }])
    const { seen, streams } = createShop(cluster, options)
    await streams.start()
    await sell(cluster, 'first')
    await streams.close()
    assert.deepEqual(seen, ['first'])
  }))
