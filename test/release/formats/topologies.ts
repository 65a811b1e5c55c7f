// A stopped Streams application: its topology description, changelogs, repartition topics and committed offsets.
// Most stores have generated names and inherited serdes, which a release could change by accident.
import assert from 'node:assert/strict'
import { eventually } from '@odradek/testkit'
import { json, string, topic } from 'odradek'
import { JoinWindows, KafkaStreams, StreamsBuilder, TimeWindows } from 'odradek/streams'
import { archived, setClock } from './archive.ts'
import { readJson, writeJson } from './format.ts'
import { startNode, type TestNode } from './test-node.ts'

const MINUTE_MS = 60_000
const TEXT = { key: string(), value: string() }
const INPUTS = ['users', 'cities', 'owners', 'orders', 'payments']
const BEFORE_UPGRADE = {
  greeted: ['ANN orders tea', 'ANN orders milk', 'BOB orders tea'],
  located: ['ANN in Oslo'],
  owned: ['cat of Ann'],
  paid: [],
  settled: [],
  totals: []
}
const AFTER_UPGRADE = {
  greeted: [...BEFORE_UPGRADE.greeted, 'BOB orders tea', 'BOB orders cocoa'],
  located: [...BEFORE_UPGRADE.located, 'ANNA in Oslo', 'BOB in Rome'],
  owned: [...BEFORE_UPGRADE.owned, 'cat of Anna'],
  paid: ['tea by card', 'milk by card', 'tea by nobody', 'tea by nobody'],
  settled: ['Oslo'],
  totals: ['milk 1', 'tea 3']
}

export const topologies = archived({
  name: 'topologies',
  title: 'an unchanged application continues its joins, tables and suppressed results, and a changed one is refused',

  async record() {
    await using node = await startNode({ dataDir: 'data', topics: [...INPUTS, ...Object.keys(BEFORE_UPGRADE)] })
    const startMs = Date.now() - (Date.now() % MINUTE_MS)
    writeJson('start.json', startMs)
    await send(node, startMs, ['users 1 Ann', 'users 2 Bob'])
    await send(node, startMs + 1, ['cities 1 Oslo', 'owners cat 1', 'orders 1 tea', 'orders 1 milk', 'orders 2 tea'])

    await using streams = createApplication(node)
    await streams.start()
    await assertOutputs(node, BEFORE_UPGRADE)
    await eventually(async () => assert.ok((await node.read('shop-final-store-changelog')).length >= 2), 60_000)
  },

  async verify() {
    // The records that close the windows must not be from the future.
    using _later = setClock(Date.now() + 5 * MINUTE_MS)
    await using node = await startNode({ dataDir: 'data' })
    // Only the stored description can reveal this change, because all topics keep their names.
    await using changed = createApplication(node, { windowMs: 2 * MINUTE_MS })
    await assert.rejects(changed.start(), { reason: 'TOPOLOGY_INCOMPATIBLE' })

    const startMs = readJson<number>('start.json')
    await send(node, startMs + 2, ['payments 1 card', 'orders 2 tea', 'users 1 Anna'])
    await send(node, startMs + 5 * MINUTE_MS, ['cities 2 Rome', 'orders 2 cocoa'])
    await using streams = createApplication(node)
    await streams.start()
    // A left join emits its unmatched records at most once a second, and only when another record arrives.
    await eventually(async () => {
      await send(node, startMs + 5 * MINUTE_MS, ['payments 9 cash'])
      assert.ok((await node.read('paid')).length >= AFTER_UPGRADE.paid.length)
    }, 60_000)
    await assertOutputs(node, AFTER_UPGRADE)
  }
})

function createApplication({ broker }: TestNode, { windowMs = MINUTE_MS } = {}): KafkaStreams {
  const builder = new StreamsBuilder()
  const [users, cities, owners] = ['users', 'cities', 'owners'].map((name) => builder.table(topic(name, TEXT)))
  const [orders, payments] = ['orders', 'payments'].map((name) => builder.stream(topic(name, TEXT)))
  const badges = users.mapValues((_, name) => ({ label: name.toUpperCase() }), {
    store: 'badges',
    value: json<{ label: string }>()
  })

  orders.join(badges, (item, { label }) => `${label} orders ${item}`).to(topic('greeted', TEXT))
  orders
    .leftJoin(
      payments,
      (item, method) => `${item} by ${method ?? 'nobody'}`,
      new JoinWindows(MINUTE_MS, { graceMs: 0 })
    )
    .to(topic('paid', TEXT))
  badges
    .join(cities, ({ label }, city) => `${label} in ${city}`)
    .toStream()
    .to(topic('located', TEXT))
  owners
    .join(
      users,
      (_, owner) => owner,
      (_, name) => name
    )
    .toStream()
    .mapValues((pet, name) => `${pet} of ${name}`)
    .to(topic('owned', TEXT))
  cities.suppress({ untilTimeLimitMs: MINUTE_MS }).toStream().to(topic('settled', TEXT))
  orders
    .groupBy((_, item) => item, TEXT)
    .windowedBy(new TimeWindows(windowMs, { graceMs: 0 }))
    .count()
    .suppress({ untilWindowCloses: true, name: 'final' })
    .toStream()
    .map(({ key }, count) => [key, `${key} ${count}`])
    .to(topic('totals', TEXT))

  return new KafkaStreams(builder.build(), {
    applicationId: 'shop',
    brokers: broker.bootstrapServers,
    logger: {},
    commitIntervalMs: 100,
    statestoreCacheMaxBytes: 0
  })
}

/** Each line has a topic, a key and a value. */
async function send({ producer }: TestNode, timestamp: number, lines: readonly string[]): Promise<void> {
  for (const [name, key, value] of lines.map((line) => line.split(' ')))
    await producer.send(name, { key, value, timestamp })
}

async function assertOutputs(node: TestNode, outputs: Record<string, readonly string[]>): Promise<void> {
  for (const [name, expected] of Object.entries(outputs)) {
    const read = async () => (await node.read(name)).map(({ value }) => String(value)).sort()
    await eventually(async () => assert.deepEqual(await read(), expected.toSorted()), 60_000)
  }
}
