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

function createShop(cluster: SimulatedCluster, options: StreamsOptions = {}, machine = 'shop') {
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
  const { world } = cluster.machine(machine)
  const own = { applicationId: 'shop', brokers: cluster.brokers, world }
  return { seen, node: cluster.sim.node(machine), streams: new KafkaStreams(builder.build(), { ...own, ...options }) }
}

async function sell(cluster: SimulatedCluster, value: string): Promise<void> {
  await using producer = cluster.kafka.producer()
  await producer.send('sales', { key: 'till', value })
  await cluster.sleep(3000)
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
    assert.deepEqual(await cluster.values('totals'), ['1', '2'])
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
    assert.deepEqual(await cluster.values('totals'), ['1', '2'])
  }))

for (const groupProtocol of ['classic', 'streams'] as const)
  test(`an instance that is replaced while it renews its expired id commits nothing (${groupProtocol} protocol)`, () =>
    withCluster(CLUSTER, async (cluster) => {
      const zombie = createShop(cluster, { groupProtocol }, 'zombie')
      const successor = createShop(cluster, { groupProtocol }, 'successor')
      await zombie.streams.start()
      await sell(cluster, 'first')
      await cluster.sleep(5000)
      // After a real expiry, a commit that only renews the offsets could register the id again first.
      cluster.intercept = (request, handle) => {
        if (request.apiKey !== ApiKey.TXN_OFFSET_COMMIT) return handle()
        cluster.intercept = (_, next) => next()
        return request.fail(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
      }

      const replaced = cluster.before('InitProducerId', async () => {
        zombie.node.suspend()
        await successor.streams.start()
        await cluster.until(() => successor.seen.includes('second'), 120_000)
        await cluster.sleep(3000)
        await sell(cluster, 'third')
        // The zombie repeats its request, and its heartbeats can rejoin the group before the response.
        void cluster.before('InitProducerId', () => cluster.sleep(6000))
        zombie.node.resume()
      })
      await sell(cluster, 'second')
      await cluster.until(() => successor.seen.length > 0, 120_000)
      await replaced
      await cluster.sleep(20_000)
      await Promise.all([zombie.streams.close(), successor.streams.close()])

      assert.deepEqual(
        [zombie.seen.slice(0, 2), successor.seen],
        [
          ['first', 'second'],
          ['second', 'third']
        ]
      )
      assert.deepEqual(await cluster.values('totals'), ['1', '2', '3'])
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
