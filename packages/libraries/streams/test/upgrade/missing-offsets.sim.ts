// An application's committed offsets last as long as its state. Where they do not, it refuses to start.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JoinGroupRequest } from '@odradek/protocol'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import { KafkaStreams, StreamsBuilder, type StreamsOptions } from '../../src/index.ts'
import { atLeastOnce, text } from '../simulated.ts'

const DAY_MS = 86_400_000
const settings = {
  'offsets.retention.minutes': '10080',
  'offsets.retention.check.interval.ms': '500',
  'log.retention.ms': '-1',
  'group.streams.initial.rebalance.delay.ms': '0'
}
const EXACT = { processingGuarantee: 'exactly_once_v2' } as const

class Shop {
  readonly cluster: SimulatedCluster
  readonly machine
  readonly seen: string[] = []
  total = 0
  /** The name of the repartition topic, if there is one. */
  repartition: string | undefined = 'all'

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.machine = cluster.machine('shop')
  }

  async start(options: StreamsOptions, offsetReset?: 'latest'): Promise<KafkaStreams> {
    const builder = new StreamsBuilder()
    const sales = builder.stream('sales', { ...text, offsetReset }).peek((_, value) => void this.seen.push(value))
    const name = this.repartition
    const grouped = name === undefined ? sales.groupByKey() : sales.groupBy(() => 'all', { name, ...text })
    grouped
      .count({ store: 'sold' })
      .toStream()
      .foreach((_, count) => void Object.assign(this, { total: count }))
    const own = { applicationId: 'shop', brokers: this.cluster.brokers, world: this.machine.world }
    const streams = new KafkaStreams(builder.build(), { ...own, commitIntervalMs: 300, pollMs: 300, ...options })
    await streams.start().catch((error) => streams.close().then(() => Promise.reject(error)))
    return streams
  }

  async run(options: StreamsOptions, offsetReset?: 'latest'): Promise<void> {
    const streams = await this.start(options, offsetReset)
    await this.cluster.sleep(2000)
    await streams.close()
  }

  async sell(partition = 0): Promise<void> {
    await using producer = this.cluster.kafka.producer()
    await producer.send('sales', { partition, key: 'till', value: 'sale' })
  }

  pass(days: number): Promise<void> {
    this.cluster.sim.jumpWallClocks(days * DAY_MS)
    return this.cluster.sleep(1100)
  }

  async recreateInput(): Promise<void> {
    await this.cluster.admin.deleteTopics(['sales'])
    await this.cluster.admin.createTopics([{ name: 'sales', numPartitions: 2 }])
  }

  async committed(key: string): Promise<number | undefined> {
    const [{ offsets }] = (await this.cluster.admin.listConsumerGroupOffsets(['shop'])).values()
    return offsets.get(key)?.offset
  }

  async hasGroup(): Promise<boolean> {
    return (await this.cluster.admin.listGroups()).length > 0
  }
}

function scenario(title: string, run: (shop: Shop) => Promise<void>): void {
  test(title, () => withCluster({ topics: { sales: 2 }, settings }, (cluster) => run(new Shop(cluster))))
}

scenario('a stop of a month counts no record twice, and the group expires after its state', async (shop) => {
  await shop.sell()
  await shop.run(EXACT)
  await shop.pass(30)
  await shop.sell()
  await shop.run(EXACT)
  assert.deepEqual([shop.total, shop.machine.warnings], [2, []])

  await shop.cluster.admin.deleteTopics(['shop-odradek-topology', 'shop-sold-changelog'])
  await shop.pass(8)
  assert.equal(await shop.hasGroup(), false)
})

scenario('a streams group keeps its offsets while a changelog exists, even without a description', async (shop) => {
  await shop.sell()
  await shop.run({ groupProtocol: 'streams' })
  await shop.cluster.admin.deleteTopics(['shop-odradek-topology'])
  await shop.pass(30)
  assert.equal(await shop.hasGroup(), true)

  await shop.cluster.admin.deleteTopics(['shop-sold-changelog'])
  await shop.pass(0)
  assert.equal(await shop.hasGroup(), false)
})

for (const groupProtocol of ['classic', 'streams'] as const) {
  scenario(`a running ${groupProtocol} group loses only the offsets of a topic that it does not read`, async (shop) => {
    const { admin } = shop.cluster
    await admin.createTopics([{ name: 'legacy', numPartitions: 1 }])
    await shop.sell()
    await shop.run({ groupProtocol })
    await admin.alterConsumerGroupOffsets('shop', [{ topic: 'legacy', partition: 0, offset: 0 }])
    await shop.pass(30)
    assert.deepEqual([await shop.committed('legacy-0'), await shop.committed('sales-0')], [0, 1])

    const streams = await shop.start({ groupProtocol })
    await shop.cluster.sleep(3000)
    await shop.pass(8)
    assert.deepEqual([await shop.committed('legacy-0'), await shop.committed('sales-0')], [undefined, 1])
    await streams.close()
  })

  scenario(`a ${groupProtocol} group commits no offset into the successor of its topic`, async (shop) => {
    const { admin } = shop.cluster
    await shop.sell()
    const streams = await shop.start({ groupProtocol })
    await shop.cluster.until(() => shop.total === 1)
    await shop.cluster.sleep(1000)
    await admin.deleteTopics(['sales'])
    await admin.createTopics([{ name: 'sales', numPartitions: 2 }])
    await shop.cluster.sleep(10_000)
    await shop.pass(1 / 24)
    await shop.sell(1)
    await shop.cluster.sleep(2000)
    await streams.close()

    await shop.sell()
    await shop.run({ groupProtocol })
    assert.equal(shop.seen.length, 3)
  })
}

scenario(
  'a client that only asks for a member id does not make the offsets of a stopped application expire',
  async (shop) => {
    await shop.sell()
    await shop.run({})
    await shop.pass(30)
    // The second JoinGroup has the member id.
    let joinCount = 0
    shop.cluster.intercept = async (request, handle) => {
      if (request.apiKey === JoinGroupRequest.apiKey && ++joinCount === 2) await shop.cluster.sleep(2000)
      return handle()
    }
    const streams = await shop.start({})
    await shop.cluster.sleep(5000)
    await streams.close()
    assert.deepEqual([joinCount >= 2, shop.seen], [true, ['sale']])
  }
)

for (const options of [{}, atLeastOnce])
  scenario(`state without offsets is refused before any record is read: ${JSON.stringify(options)}`, async (shop) => {
    await shop.sell()
    await shop.run(options)
    const { admin } = shop.cluster
    const [{ offsets }] = (await admin.listConsumerGroupOffsets(['shop'])).values()
    await admin.deleteConsumerGroups(['shop'])
    await shop.pass(8)

    await assert.rejects(shop.start(options), { reason: 'STATE_WITHOUT_OFFSETS' })
    assert.deepEqual(shop.seen, ['sale'])

    await admin.alterConsumerGroupOffsets(
      'shop',
      [...offsets.values()].flatMap((each) => (each === null ? [] : { ...each, metadata: '' }))
    )
    await shop.sell()
    await shop.run(options)
    assert.equal(shop.total, 2)
  })

scenario('the refusal lists the repartition topics, whose offsets must be set too', async (shop) => {
  const { admin } = shop.cluster
  await shop.sell()
  await shop.run(EXACT)
  await admin.deleteConsumerGroups(['shop'])
  await shop.pass(8)

  /** Follows the advice. No record has arrived since the stop, so its time is the end of each partition. */
  async function setToStop(topics: readonly string[]): Promise<void> {
    const partitions = topics.flatMap((topic) => [0, 1].map((partition) => ({ topic, partition })))
    const ends = await admin.listOffsets(partitions.map((each) => ({ ...each, spec: 'latest' as const })))
    const offsets = partitions.map((each) => ({
      ...each,
      offset: ends.get(`${each.topic}-${each.partition}`)?.offset ?? 0
    }))
    await admin.alterConsumerGroupOffsets('shop', offsets)
  }
  const message = /each input topic, including shop-all-repartition,/
  await assert.rejects(shop.start(EXACT), { message })
  await setToStop(['sales'])
  await assert.rejects(shop.start(EXACT), { message })

  await setToStop(['shop-all-repartition'])
  await shop.sell()
  await shop.run(EXACT)
  assert.equal(shop.total, 2)
})

scenario('state that is older than a day continues with a renamed repartition topic', async (shop) => {
  await shop.sell()
  await shop.run({})
  await shop.pass(1)
  await shop.sell()
  await shop.pass(2)
  shop.repartition = 'everything'
  const streams = await shop.start({})
  await shop.cluster.sleep(3000)
  assert.deepEqual([streams.state, shop.total], ['RUNNING', 2])
  await streams.close()
})

scenario('state continues with a recreated input that is empty, or has only later records', async (shop) => {
  shop.repartition = undefined
  await shop.sell()
  await shop.run({})
  await shop.recreateInput()
  await shop.run({})
  await shop.pass(2)
  await shop.sell()
  await shop.run({})
  assert.deepEqual([shop.total, shop.machine.warnings], [2, []])
})

scenario('a recreated input is refused if the state may contain its records', async (shop) => {
  shop.repartition = undefined
  const timestamp = shop.machine.world.clock.now()
  await shop.sell()
  await shop.run({})
  await shop.recreateInput()
  await shop.sell()
  await assert.rejects(shop.start({ timestampExtractor: () => 1 }), { reason: 'STATE_WITHOUT_OFFSETS' })

  await using producer = shop.cluster.kafka.producer()
  await producer.send('sales', { partition: 1, key: 'till', value: 'restored', timestamp })
  await assert.rejects(shop.start({}), { reason: 'STATE_WITHOUT_OFFSETS' })
})

scenario('an idle member of a streams group commits its offsets again every hour', async (shop) => {
  await shop.sell()
  const streams = await shop.start({ groupProtocol: 'streams' })
  await shop.cluster.sleep(3000)
  await shop.pass(2 / 24 / 60)
  const commits = shop.cluster.inject('TxnOffsetCommit', {})
  await shop.pass(0.5 / 24)
  assert.equal(commits.count, 0)
  await shop.pass(0.5 / 24)
  await shop.cluster.sleep(2000)
  assert.equal(commits.count, 1)
  await streams.close()
})

scenario('a source that starts at the end misses no record of a partition that was quiet', async (shop) => {
  // A task that feeds a repartition topic commits its positions anyway.
  shop.repartition = undefined
  await shop.sell(1)
  await shop.run({}, 'latest')
  await shop.sell(1)
  await shop.run({}, 'latest')
  assert.deepEqual([shop.total, shop.machine.warnings], [1, []])

  await shop.cluster.admin.deleteConsumerGroupOffsets('shop', [{ topic: 'sales', partition: 1 }])
  await shop.run({}, 'latest')
  assert.match(shop.machine.warnings.join(), /^The group shop may skip records of sales-1: /)
})
