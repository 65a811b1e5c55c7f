// Records, lags and listings while partitions are silent, requests fail and the cluster changes.
import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { Console } from '@odradek/console'
import {
  busiestTopics,
  Catalog,
  type Clients,
  createTopic,
  describeGroup,
  exportRecords,
  importRecords,
  type LiveEvent,
  likelyContent,
  listReaders,
  listTopics,
  listTransactions,
  liveRecords,
  readCluster,
  readRecord,
  readRecords,
  readSeries,
  readTopic,
  replayAll,
  Samples,
  sendRecord,
  skipRecord
} from '@odradek/operations'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import {
  denying,
  JOBS,
  OFFLINE,
  refusing,
  SECOND_PARTITION,
  SILENT_FETCHES,
  TILL,
  withOffsets,
  withoutLeader,
  withTopics
} from '../support/setups.ts'
import { createRecords, type NewRecord, type Setup, Shop } from '../support/shop.ts'
import { hideProgress } from '../support/without-progress.ts'

const { signal } = new AbortController()
const MINUTE_MS = 60_000
const FROM_START = { topic: 'orders', from: 'oldest' } as const
const OF_SCHEMA_7 = '\0\0\0\0\x07'

type Scenario = (shop: Shop, clients: Clients) => Promise<void>

async function inShop(setups: Setup[], run: Scenario): Promise<void> {
  const shop = await Shop.open(setups)
  await shop.run(() => run(shop, shop.connect()))
}

function scenario(name: string, setups: Setup[], run: Scenario): void {
  test(name, () => inShop(setups, run))
}

const replay = (clients: Clients) => replayAll(clients, { topic: 'letters', isDryRun: false }, signal)
const lastValue = async ({ cluster }: Shop, topic: string) => (await cluster.values(topic)).at(-1)
const withLetters =
  (letters: NewRecord[]): Setup =>
  async (shop) => {
    await shop.create('letters', [1])
    await shop.send('letters', letters)
  }

const OF_SHARE_GROUP = { '__dlq.errors.topic': 'orders', '__dlq.errors.partition': '0', '__dlq.errors.offset': '3' }

scenario(
  'the letter of a share group stands in for its original if that is gone and it has a value',
  [withLetters([{ value: null, headers: OF_SHARE_GROUP }])],
  async (shop, clients) => {
    await replay(clients)
    assert.equal(await lastValue(shop, 'orders'), 'v3')

    await shop.send('letters', [{ value: 'copy', headers: OF_SHARE_GROUP }])
    await shop.trim('orders', 4)
    await replay(clients)
    assert.equal(await lastValue(shop, 'orders'), 'copy')

    await shop.send('letters', [{ value: null, headers: OF_SHARE_GROUP }])
    await assert.rejects(replay(clients), { code: 'NOT_FOUND' })
  }
)

scenario(
  'the letter of a share group does not stand in for an original that cannot be read',
  [withLetters([{ value: 'copy', headers: OF_SHARE_GROUP }])],
  async (shop, clients) => {
    const endOffset = async () =>
      (await shop.admin.listOffsets([{ topic: 'orders', partition: 0, spec: 'latest' }])).get('orders-0')?.offset

    shop.cluster.sim.network.partition('operator', 'broker-2')
    await assert.rejects(replay(clients), /timed out|TIMED_OUT|within/i)
    shop.cluster.sim.network.heal('operator', 'broker-2')

    await denying('READ', 'TOPIC', 'orders')(shop)
    await shop.cluster.sleep(MINUTE_MS)
    await assert.rejects(replay(clients), { code: 'TOPIC_AUTHORIZATION_FAILED' })
    assert.equal(await endOffset(), 10)
  }
)

scenario(
  'the report of a very large dead letter sends its original back, and never itself',
  [],
  async (shop, clients) => {
    const headers = {
      'dlq.original.topic': 'orders',
      'dlq.original.partition': '0',
      'dlq.original.offset': '3',
      'dlq.report.only': 'true'
    }
    await withLetters([{ value: '', headers }])(shop)
    await replay(clients)
    assert.equal(await lastValue(shop, 'orders'), 'v3')

    await shop.send('letters', [{ value: '', headers }])
    await shop.trim('orders', 4)
    await assert.rejects(replay(clients), { code: 'NOT_FOUND' })
  }
)

scenario(
  'a long replay saves its progress on the way, and goes on after the last letter that was sent',
  [],
  async (shop, clients) => {
    const letters = (count: number, topic: string) => createRecords(count, { headers: { 'dlq.original.topic': topic } })
    await withLetters([...letters(120, 'orders'), ...letters(1, 'late')])(shop)
    await shop.commit('odradek-console-replay-letters', { 'orders-0': 9 })
    const commits = shop.cluster.inject('OffsetCommit', {})

    await assert.rejects(replay(clients), { code: 'NOT_FOUND' })
    assert.ok(commits.count > 1, 'a commit precedes the last one')

    await shop.create('late', [1])
    assert.deepEqual(await replay(clients), { letters: 1, others: 0, topics: ['late'] })
  }
)

scenario(
  'a letter that has failed twice returns to where it failed last',
  [withTopics('letters', 'first', 'last')],
  async (shop, clients) => {
    const headers = ['first', 'last'].map((value) => ({ key: 'dlq.original.topic', value }))
    await shop.cluster.kafka.producer().send('letters', { value: 'a', headers })

    assert.deepEqual((await replay(clients)).topics, ['last'])
  }
)

scenario(
  'a skip passes markers and aborted records, and its dead letter keeps the headers',
  [TILL],
  async (shop, clients) => {
    await shop.admin.forceTerminateTransaction('till')
    await shop.send('orders', [{ value: 'bad', headers: { a: '1' } }])
    await shop.commit('billing', { 'orders-0': 10 })

    await skipRecord(
      clients,
      { group: 'billing', topic: 'orders', partition: 0, offset: 12, deadLetterTopic: 'dead' },
      signal
    )

    const letter = (await shop.cluster.read('dead')).at(-1) ?? assert.fail()
    assert.equal(String(letter.rawValue), 'bad')
    assert.deepEqual(
      letter.headers.map(({ key, value }) => `${key}:${value}`),
      [
        'a:1',
        'dlq.original.topic:orders',
        'dlq.original.partition:0',
        'dlq.original.offset:12',
        `dlq.original.timestamp:${(await shop.cluster.read('orders')).at(-1)?.timestamp}`,
        'dlq.group.id:billing',
        'dlq.error.message:Skipped by hand for the group billing'
      ]
    )
    const [{ offsets }] = (await shop.admin.listConsumerGroupOffsets(['billing'])).values()
    assert.equal(offsets.get('orders-0')?.offset, 13)
  }
)

scenario(
  'sent and imported keys go to their partition, although the producer does not know the new partitions yet',
  [withTopics('grown')],
  async (shop, clients) => {
    await clients.producer.partitionsFor('grown')
    await shop.admin.createPartitions({ grown: { totalCount: 3 } })
    await shop.cluster.sleep(50)

    const lines = '{"key":"a","value":"1"}\n{"key":"a","value":"2","partition":0}'
    await sendRecord(clients, 'grown', { key: 'a', value: '0', headers: [] })
    for (const keepsPartitions of [true, false]) {
      await importRecords(clients, { topic: 'grown', lines, firstLine: 1, keepsPartitions })
    }

    const written = (await shop.cluster.read('grown')).map(({ partition, rawValue }) => `${rawValue} in ${partition}`)
    assert.deepEqual(written, ['2 in 0', '0 in 1', '1 in 1', '1 in 1', '2 in 1'])
  }
)

scenario('an offset without a record is not mistaken for the next one', [TILL], async (shop, clients) => {
  await shop.admin.forceTerminateTransaction('till')
  await shop.send('orders', [{ value: 'after the marker' }])

  for (const offset of [1, 11, 13]) {
    await assert.rejects(readRecord(clients, { topic: 'orders', partition: 0, offset }, signal), { code: 'NOT_FOUND' })
  }
})

async function exportOrders(clients: Clients): Promise<string[]> {
  const parts = await Array.fromAsync(exportRecords(clients, FROM_START, { format: 'jsonl', signal }))
  return parts
    .join('')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).value)
}

scenario('an export has each record once, up to the end at its start', [], async (shop, clients) => {
  await shop.send('orders', createRecords(121, { key: 'k'.repeat(2000) }))
  const values = await shop.cluster.values('orders')
  void shop.cluster.before('Fetch', () => shop.send('orders', [{ value: 'late' }]))

  assert.deepEqual(await exportOrders(clients), values)
})

test('an export fails rather than leave a partition out', async () => {
  for (const setup of [SILENT_FETCHES, OFFLINE]) {
    await inShop([setup], (_, clients) =>
      assert.rejects(exportOrders(clients), /did not succeed within|timed out|no leader/i)
    )
  }
})

scenario(
  'a page names a partition without a leader, and keeps its position for the next page',
  [SECOND_PARTITION, withoutLeader('orders-1')],
  async (_, clients) => {
    const page = await readRecords(clients, { ...FROM_START, limit: 3, after: '0:0,1:7' }, signal)
    assertFields(page, { offline: [1], nextId: '0:5,1:7' })
  }
)

async function nextMatching(
  events: AsyncIterator<LiveEvent>,
  matches: (event: LiveEvent) => unknown
): Promise<LiveEvent> {
  for (let count = 0; count < 30; count++) {
    const { value } = await events.next()
    if (matches(value)) return value
  }
  return assert.fail(`no event has ${matches}`)
}

scenario(
  'a live stream continues at its id, finds new partitions, and names those that are silent',
  [],
  async (shop, clients) => {
    const events = liveRecords(clients, { ...FROM_START, after: '0:7' }, signal)
    assert.match((await events.next()).value.id, /^0:7@[\w-]{22}@/)
    const first = await nextMatching(events, ({ records }) => records.length > 0)
    assert.deepEqual(
      first.records.map(({ offset }) => offset),
      [7, 8, 9]
    )

    await SECOND_PARTITION(shop)
    await nextMatching(events, ({ id }) => id.startsWith('0:10,1:3@'))

    shop.cluster.sim.network.partition('operator', 'broker-2')
    assert.deepEqual((await nextMatching(events, ({ silent }) => silent)).silent, [0])
    shop.cluster.sim.network.heal('operator', 'broker-2')
    assert.deepEqual((await nextMatching(events, ({ silent }) => silent)).silent, [])
  }
)

scenario('a live stream ends with its client, or with a failed poll', [], async (shop, clients) => {
  const user = new AbortController()
  shop.cluster.sim.at(5000, 'the client leaves', () => user.abort())
  await Array.fromAsync(liveRecords(clients, FROM_START, user.signal))

  const events = liveRecords(clients, FROM_START, signal)
  await events.next()
  await denying('READ', 'TOPIC', 'orders')(shop)
  await assert.rejects(Array.fromAsync(events), { code: 'TOPIC_AUTHORIZATION_FAILED' })
})

scenario('reads and streams give their place back, however they end', [], async (shop, clients) => {
  const shown = new Console({ clients })
  const headers = { host: 'localhost', 'last-event-id': '0:2' }

  for (const [path, status, leaves] of [
    ['none/records', 404],
    ['orders/records/0/2', 200],
    ['none/live', 404],
    ['orders/live', 200, 'early'],
    ['orders/live', 200, 'late']
  ]) {
    for (let count = 0; count < 33; count++) {
      const user = new AbortController()
      if (leaves === 'early') user.abort()
      const url = `/api/topics/${path}`
      const response = await shown.answer({ method: 'GET', url, body: '', headers, signal: user.signal })
      for await (const _ of response.body) break
      if (leaves === 'late') user.abort()
      assert.equal(response.status, status, url)
    }
  }
  assert.ok((await shop.operator.openConnections()) < 10, 'the consumers of the reads are closed')
})

scenario(
  'the owner of a topic that the visitor may not read is unknown',
  [withTopics('stored')],
  async (shop, clients) => {
    await shop.configure('stored', { 'cleanup.policy': 'compact' })
    await shop.send('stored', createRecords(3, { key: 'connector-a' }))
    const view = await readTopic(clients, 'stored')
    assert.match(String(await likelyContent(clients, view, signal)), /Connect/)

    await denying('READ', 'TOPIC', 'stored')(shop)
    assert.equal(await likelyContent(clients, view, signal), undefined)
  }
)

scenario(
  'a group that is refused or missing is reported as such, also by brokers without streams groups',
  [denying('DESCRIBE', 'GROUP', 'billing'), refusing('StreamsGroupDescribe', 'UNSUPPORTED_VERSION')],
  async (_, { admin }) => {
    await assert.rejects(describeGroup(admin, 'billing'), { code: 'GROUP_AUTHORIZATION_FAILED' })
    await assert.rejects(describeGroup(admin, 'none'), /does not exist|not found/)
  }
)

scenario(
  'a sum with a silent partition is unknown',
  [SECOND_PARTITION, JOBS, withOffsets('ahead', { 'orders-0': 99 }), withoutLeader('orders-1')],
  async (_, clients) => {
    const lags = (groups: { groupId: string; lag: number | undefined }[]) =>
      Object.fromEntries(groups.map(({ groupId, lag }) => [groupId, lag]))
    const expected = { billing: undefined, jobs: 6, ahead: 0 }

    assert.deepEqual(lags(await listReaders(clients, 'orders')), expected)
    const { topics } = await listTopics(clients, {
      search: 'd',
      page: 1,
      hasInternal: false,
      isFresh: true,
      sort: '-records'
    })
    assertFields(topics, [
      { name: 'dead', records: 3, offline: 0 },
      { name: 'orders', records: undefined, offline: 1 }
    ])
    assertFields((await readTopic(clients, 'orders')).partitions, [{ end: 10 }, { end: undefined }])

    assert.deepEqual(lags(await clients.lags.read(clients)), expected)
  }
)

/** Returns a function that commits an offset of `orders` as a running member of `billing`. */
async function joinBilling({ cluster }: Shop): Promise<(offset: number) => Promise<unknown>> {
  const consumer = cluster.kafka.consumer({ groupId: 'billing', enableAutoCommit: false })
  consumer.subscribe('orders')
  await cluster.until(async () => !(await consumer.poll(100)).isEmpty)
  return (offset) => consumer.commitSync([{ topic: 'orders', partition: 0, offset }])
}

scenario(
  'without reports of progress, a group is not called stuck before it had the time to commit, however often its page is loaded',
  [],
  async (shop, clients) => {
    hideProgress(clients)
    const commit = await joinBilling(shop)
    const seen: string[] = []

    for (const offset of [4, 4, 4, 4, 5, 3]) {
      await commit(offset)
      const [{ trend, stuck }] = await clients.lags.read(clients)
      seen.push([trend, ...stuck].join())
      await shop.cluster.sleep(2000)
    }
    assert.deepEqual(seen, ['', '', '', 'steady', 'falling', 'rising'])
  }
)

scenario(
  'without reports of progress, a group is not stuck before a young record, nor when the age of its record is unknown',
  [],
  async (shop, clients) => {
    hideProgress(clients)
    const commit = await joinBilling(shop)
    const isStuckAt = async (offset: number) => {
      await commit(offset)
      await shop.cluster.sleep(6000)
      await clients.lags.read(clients)
      await shop.cluster.sleep(35_000)
      return (await clients.lags.read(clients)).some(({ stuck }) => stuck.length > 0)
    }

    assert.equal(await isStuckAt(5), true)
    assert.equal(await isStuckAt(6), false)
    shop.cluster.inject('ListOffsets', { error: 'POLICY_VIOLATION' })
    assert.equal(await isStuckAt(4), false)
  }
)

/** Gives the clients a catalog to which `orders` seems to have so many partitions that its listing is kept. */
function withLargeCatalog(clients: Clients) {
  let listings = 0
  const listTopics = async () => {
    listings++
    const [partition] = (await clients.metadata.listTopics()).get('orders') ?? []
    return new Map([['orders', Array.from({ length: 5000 }, () => partition)]])
  }
  const catalog = new Catalog(partial({ world: clients.world, admin: clients.admin, metadata: { listTopics } }))
  const isKept = async (query = {}) => (await catalog.read({ isFresh: false, ...query })).listedAtMs !== undefined
  return { catalog, isKept, countListings: () => listings }
}

scenario(
  'a kept listing is renewed once in the background, and dropped when that fails',
  [],
  async ({ cluster }, clients) => {
    const { isKept, countListings } = withLargeCatalog(clients)
    assert.equal(await isKept(), false)
    assert.equal(await isKept(), true)
    assert.equal(await isKept({ isFresh: true }), false)

    await cluster.sleep(31_000)
    const before = countListings()
    assert.deepEqual([await isKept(), await isKept()], [true, true])
    await cluster.sleep(2000)
    assert.equal(countListings(), before + 1)

    await cluster.sleep(31_000)
    {
      using _ = cluster.cutOff('operator')
      assert.equal(await isKept(), true)
      await cluster.sleep(70_000)
    }
    assert.equal(await isKept(), false)
  }
)

scenario('a listing from before a change is not kept, and an old one is marked', [], async ({ cluster }, clients) => {
  const { catalog, isKept } = withLargeCatalog(clients)
  await Promise.all([isKept(), catalog.forget()])
  assert.equal(await isKept(), false)
  await createTopic({ ...clients, catalog }, { name: 'b' })
  assert.equal(await isKept(), false)

  await cluster.sleep(6 * MINUTE_MS)
  assert.equal((await catalog.read({ isFresh: false, mayBeOutdated: true })).isOutdated, true)
  assert.equal(await isKept(), false)
})

scenario('the overview lists again only if its kept listing hides a problem', [], async (shop, clients) => {
  const { catalog, isKept, countListings } = withLargeCatalog(clients)
  const findProblems = async () =>
    (await readCluster({ ...clients, catalog }, { isFresh: false })).problems.map(({ check }) => check)
  assert.deepEqual([await isKept(), await findProblems(), countListings()], [false, [], 1])

  await OFFLINE(shop)
  for (const view of ['first', 'second']) {
    assert.ok((await findProblems()).includes('partitions-without-leader'), view)
    assert.equal(countListings(), 2, view)
  }
})

scenario('samples count neither a silent partition nor a recreated topic as progress', [], async (shop, clients) => {
  const samples = new Samples(clients)
  const sampleLater = async () => {
    await shop.cluster.sleep(MINUTE_MS)
    await samples.sample()
    return { lag: samples.read('lag', 'billing').values.at(-1), rate: Math.round(samples.rates().get('orders') ?? 0) }
  }

  assert.deepEqual(await sampleLater(), { lag: 6, rate: 0 })
  await shop.send('orders', createRecords(60))
  assert.deepEqual(await sampleLater(), { lag: 66, rate: 1 })

  await shop.admin.deleteTopics(['orders'])
  await shop.create('orders', [3])
  await shop.send('orders', createRecords(3))
  await shop.commit('billing', { 'orders-0': 3 })
  assert.deepEqual(await sampleLater(), { lag: 0, rate: 0 })

  await shop.cluster.stopBroker(3)
  assert.deepEqual(await sampleLater(), { lag: null, rate: 0 })
})

/** Without the metrics of the brokers, the console takes its own samples. */
const WITHOUT_METRICS = refusing('DescribeConfigs', 'CLUSTER_AUTHORIZATION_FAILED')

scenario(
  'samples go on after a failure, and end for good when they are closed',
  [WITHOUT_METRICS],
  async ({ cluster }, clients) => {
    const samples = new Samples(clients)
    const failure = cluster.inject('DescribeCluster', { error: 'POLICY_VIOLATION' })
    samples.start()
    samples.start()
    await cluster.sleep(1000)
    failure.remove()

    const listings = cluster.inject('ListOffsets', {})
    await cluster.sleep(MINUTE_MS)
    assert.equal(samples.read('lag', 'billing').values.at(-1), 6)

    samples.close()
    samples.start()
    const count = listings.count
    await cluster.sleep(2 * MINUTE_MS)
    assert.equal(listings.count, count)
    assert.equal(samples.isRunning, false)
  }
)

scenario(
  "a user without the right to the metrics of the brokers gets none of the console's samples",
  [WITHOUT_METRICS],
  async (shop, clients) => {
    const samples = new Samples(clients)
    await samples.sample()
    await shop.send('orders', createRecords(60))
    await shop.cluster.sleep(MINUTE_MS)
    await samples.sample()
    const seenBy = async (user?: string) => ({
      source: (await readSeries({ ...clients, samples, user }, { kind: 'lag' }))?.source,
      knowsTopics: (await busiestTopics({ ...clients, samples, user }, [1])).length > 0
    })

    assert.deepEqual(await seenBy('ann'), { source: undefined, knowsTopics: false })
    assert.deepEqual(await seenBy(), { source: 'samples', knowsTopics: true })
  }
)

scenario(
  'the last minute of a chart is unknown while a broker that runs does not respond',
  [],
  async ({ cluster }, clients) => {
    await cluster.sleep(3 * MINUTE_MS)
    // An old broker refuses the question for fenced brokers.
    cluster.inject('DescribeCluster', { error: 'UNSUPPORTED_VERSION', times: 1 })

    const withSilent = await readSeries(clients, { kind: 'records', silent: [3] })
    assertFields(withSilent, { missingBrokers: [3], silentBrokers: [3] })
    assert.deepEqual(withSilent?.values.slice(-2), [0, null])

    await cluster.stopBroker(3)
    const withStopped = await readSeries(clients, { kind: 'records' })
    assertFields(withStopped, { missingBrokers: [3], silentBrokers: [] })
    assert.deepEqual(withStopped?.values.slice(-2), [0, 0])
  }
)

scenario('a record whose schema cannot be read is shown with the reason', [], async (shop, clients) => {
  await shop.send('orders', [{ value: `${OF_SCHEMA_7}value` }])
  const decoder = () => Promise.reject(new Error('the registry is away'))

  const { value } = await readRecord({ ...clients, decoder }, { topic: 'orders', partition: 0, offset: 10 }, signal)
  assert.match(String(value?.problem), /schema 7, but the registry is away/)
})

scenario('a slow search ends early when its client has left', [withTopics('slow')], async (shop, clients) => {
  await shop.send('slow', createRecords(9, { value: OF_SCHEMA_7.padEnd(5000) }))
  const user = new AbortController()
  let decodedCount = 0
  const decoder = async () => {
    decodedCount++
    await shop.cluster.sleep(50)
    clients.world.timers.defer(() => user.abort())
    return undefined
  }

  const query = { topic: 'slow', from: 'oldest', limit: 9 } as const
  await assert.rejects(readRecords({ ...clients, decoder }, query, user.signal), { name: 'AbortError' })
  assert.equal(decodedCount, 1)
})

scenario(
  'an open transaction is listed before any number of ended ones, also without its description',
  [TILL, refusing('DescribeTransactions')],
  async ({ admin }, clients) => {
    await admin.fenceProducers(Array.from({ length: 200 }, (_, id) => `a${id}`))

    const { transactions, total } = await listTransactions(clients)
    assert.equal(transactions[0].transactionalId, 'till')
    assert.equal(transactions.length, 200)
    assert.equal(total, 201)
  }
)

scenario(
  'only a browser that reconnects gets an empty stream for a passing error, and another site gets nothing',
  [denying('DESCRIBE', 'TOPIC', 'dead')],
  async ({ cluster }, clients) => {
    const shown = new Console({ clients })
    const follow = async (topic: string, headers: Record<string, string>) => {
      const url = `/api/topics/${topic}/live`
      return (await shown.answer({ method: 'GET', url, body: '', headers: { host: 'localhost', ...headers }, signal }))
        .status
    }
    const reconnecting = { 'last-event-id': '0:2' }

    assert.equal(await follow('dead', reconnecting), 403)
    assert.equal(await follow('orders', { origin: 'http://other.test' }), 403)

    using _ = cluster.cutOff('operator')
    assert.equal(await follow('orders', {}), 504)
    assert.equal(await follow('orders', reconnecting), 200)
  }
)

scenario('only the list of groups asks for the progress of all offsets', [], async (_, clients) => {
  const { mock: listing } = mock.method(clients.admin, 'listConsumerGroupOffsets')
  await listReaders(clients, 'orders')
  await new Samples(clients).sample()
  await clients.lags.read(clients)

  assert.deepEqual(
    listing.calls.map((call) => call.arguments[1]?.includeProgress === true),
    [false, false, true]
  )
})
