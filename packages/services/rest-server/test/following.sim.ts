// Streams through changes of the topic, of the instance and of the token, and within their limits.
import assert from 'node:assert/strict'
import { posix } from 'node:path'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { Disk } from '@odradek/world'
import type { KafkaHttpError } from 'odradek/http'
import { Instance, keys } from './instance.ts'
import { EVENTS, RECORDS, scenario, summarize, take, values } from './scenario.ts'

const WITH_KEY = { 'token.key.app': keys.publicKey }
const ALL = [{ topic: 'news', verbs: ['read', 'send'] }] as const

scenario('any instance resumes at a cursor, including in a partition that was added since', async (cluster) => {
  const [first, second] = ['one', 'two'].map((name) => new Instance(cluster, {}, name))
  await first.client().send('news', { value: 'old' })
  const { cursor } = await first.client().read('news', { from: 'earliest' })
  first.kill()

  await cluster.admin.createPartitions({ news: { totalCount: 2 } })
  await second.client().send('news', { partition: 1, value: 'added' })
  assert.deepEqual(await take(second.client().follow('news', { cursor }), 1), ['added'])

  // An EventSource repeats its first address.
  const again = await second.ask(`${RECORDS}?from=earliest`, { headers: { 'last-event-id': cursor } })
  assert.deepEqual(again.body.events.map(summarize), ['added'])

  // The header also overrides a cursor in that address.
  await second.client().send('news', { partition: 1, value: 'later' })
  const headers = { 'last-event-id': again.body.cursor }
  const resumed = await second.ask(`${RECORDS}?cursor=${encodeURIComponent(cursor)}`, { headers })
  assert.deepEqual(resumed.body.events.map(summarize), ['later'])
})

scenario('deleted records and a recreated topic are gaps, for a cursor and for an open stream', async (cluster) => {
  const client = new Instance(cluster).client()
  await client.sendBatch('news', values('0', '1', '2'))
  const { cursor } = await client.read('news')
  await client.sendBatch('news', values('3', '4', '5', '6', '7', '8'))
  await cluster.admin.deleteRecords([{ topic: 'news', partition: 0, beforeOffset: 8 }])
  const events = new Instance(cluster, {}, 'other').client().follow('news', { cursor })
  assert.deepEqual(await take(events, 2), ['deleted 3 8', '8'])

  await cluster.admin.deleteTopics(['news'])
  await cluster.createTopics({ news: 1 })
  await client.sendBatch('news', values('a', 'b', 'c', 'd'))
  for (const stream of [events, client.follow('news', { cursor })])
    assert.deepEqual(await take(stream, 5), ['recreated', 'a', 'b', 'c', 'd'])

  await cluster.admin.deleteTopics(['news'])
  await assert.rejects(take(events, 1), { status: 404 })
})

for (const beforeOffset of [2, 4]) {
  scenario(`the cache serves no record right after a deletion before offset ${beforeOffset}`, async (cluster) => {
    const client = new Instance(cluster).client()
    const { cursor } = await client.read('news')
    const live = client.follow('news', { cursor })
    await client.sendBatch('news', values('0', '1', '2', '3'))
    await take(live, 4)
    await client.sendBatch('news', values('4'))
    await take(live, 1)

    await cluster.admin.deleteRecords([{ topic: 'news', partition: 0, beforeOffset }])
    const kept = ['0', '1', '2', '3', '4'].slice(beforeOffset)
    const expected = [`deleted 0 ${beforeOffset}`, ...kept]
    const [page, events] = await Promise.all([
      client.read('news', { cursor }),
      take(client.follow('news', { cursor }), expected.length)
    ])
    assert.deepEqual([page.events.map(summarize), events], [expected, expected])
    assert.deepEqual((await client.read('news', { from: 'earliest' })).events.map(summarize), kept)
  })
}

scenario(
  'a log that has lost its end and grown again is a gap, and its new records are not skipped',
  async (cluster) => {
    const client = new Instance(cluster).client()
    const events = client.follow('news', { from: 'earliest' })
    await client.sendBatch('news', values('lost', 'lost too'))
    assert.deepEqual(await take(events, 2), ['lost', 'lost too'])
    const { cursor } = await client.read('news')

    await cluster.losePower()
    await cluster.kafka.producer().sendBatch('news', values('a', 'b', 'c'))
    assert.deepEqual(await cluster.values('news'), ['a', 'b', 'c'])
    for (const stream of [events, new Instance(cluster, {}, 'other').client().follow('news', { cursor })])
      assert.deepEqual(await take(stream, 4), ['truncated 2 0', 'a', 'b', 'c'])
  },
  { settings: { 'broker.session.timeout.ms': '3000', 'broker.heartbeat.interval.ms': '1000' } }
)

scenario(
  'a replay from a new leader hides no gap from a cursor of the lost end',
  async (cluster) => {
    const client = new Instance(cluster).client()
    const events = client.follow('news', { from: 'earliest' })
    await client.sendBatch('news', values('lost', 'lost too'))
    assert.deepEqual(await take(events, 2), ['lost', 'lost too'])
    const { cursor } = await client.read('news')

    // The shared reader has not checked its position yet when a cursor of the new log comes from another instance.
    const isHeld = Promise.withResolvers<void>()
    void cluster.before('OffsetForLeaderEpoch', () => {
      isHeld.resolve()
      return cluster.sleep(10_000)
    })
    await cluster.losePower()
    await isHeld.promise
    await cluster.kafka.producer().sendBatch('news', values('a', 'b', 'c'))
    const ofNewLog = await new Instance(cluster, {}, 'other').client().read('news', { from: 'earliest', limit: 2 })
    assert.deepEqual((await client.read('news', { cursor: ofNewLog.cursor })).events.map(summarize), ['c'])

    assert.deepEqual((await client.read('news', { cursor })).events.map(summarize), ['truncated 2 0', 'a', 'b', 'c'])
    assert.deepEqual(await take(events, 4), ['truncated 2 0', 'a', 'b', 'c'])
  },
  { settings: { 'broker.session.timeout.ms': '3000', 'broker.heartbeat.interval.ms': '1000' } }
)

scenario(
  'the cursor after a truncation gets the new records from an instance that still caches the lost ones',
  async (cluster) => {
    const stale = new Instance(cluster).client()
    await stale.sendBatch('news', values('lost', 'lost too'))
    assert.deepEqual(await take(stale.follow('news', { from: 'earliest' }), 2), ['lost', 'lost too'])
    const { cursor } = await stale.read('news')

    // Delay the request from which the first instance would learn of the truncation.
    const isHeld = Promise.withResolvers<void>()
    void cluster.before('OffsetForLeaderEpoch', () => {
      isHeld.resolve()
      return cluster.sleep(10_000)
    })
    await cluster.losePower()
    await isHeld.promise
    await cluster.kafka.producer().sendBatch('news', values('a', 'b', 'c'))

    const gap = await new Instance(cluster, {}, 'other').client().read('news', { cursor, limit: 1 })
    assert.deepEqual(gap.events.map(summarize), ['truncated 2 0'])
    assert.deepEqual(await take(stale.follow('news', { cursor: gap.cursor }), 3), ['a', 'b', 'c'])
  },
  { settings: { 'broker.session.timeout.ms': '3000', 'broker.heartbeat.interval.ms': '1000' } }
)

scenario(
  'a log that loses its end while the first stream begins there is a gap',
  async (cluster) => {
    const client = new Instance(cluster).client()
    await client.sendBatch('news', values('lost', 'lost too'))

    // The stream asks for the end first, and then the shared reader does.
    const isHeld = Promise.withResolvers<void>()
    void cluster.before('ListOffsets', () => {
      void cluster.before('ListOffsets', () => {
        isHeld.resolve()
        return cluster.sleep(10_000)
      })
    })
    const taken = take(client.follow('news'), 4)
    await isHeld.promise
    await cluster.losePower()
    await cluster.sleep(10_000)
    await cluster.kafka.producer().sendBatch('news', values('a', 'b', 'c'))

    assert.deepEqual(await taken, ['truncated 2 0', 'a', 'b', 'c'])
  },
  { settings: { 'broker.session.timeout.ms': '3000', 'broker.heartbeat.interval.ms': '1000' } }
)

async function readFiles(disk: Disk, path: string): Promise<[string, Buffer][]> {
  if (!(await disk.stat(path)).isDirectory) return [[path, await disk.readFile(path)]]
  const files: [string, Buffer][] = []
  for (const name of await disk.readdir(path)) files.push(...(await readFiles(disk, `${path}/${name}`)))
  return files
}

/** Copies the files of the only node. The result puts the copy back, and with it the leader epochs. */
async function copyFiles(cluster: SimulatedCluster): Promise<() => Promise<void>> {
  const node = cluster.sim.node(cluster.brokers[0].split(':')[0])
  const whileStopped = async <T>(work: (disk: Disk) => Promise<T>): Promise<T> => {
    await cluster.stopBroker(1)
    const result = await work(node.restart().disk)
    node.kill()
    await cluster.restartBroker(1)
    return result
  }

  const files = await whileStopped((disk) => readFiles(disk, '/data'))
  return () =>
    whileStopped(async (disk) => {
      await disk.removeTree('/data')
      for (const [path, bytes] of files) {
        await disk.mkdir(posix.dirname(path))
        await disk.writeFileAtomic(path, bytes)
      }
    })
}

scenario(
  'a data directory rollback is a gap for a cursor of a leader epoch that has not come again',
  async (cluster) => {
    const client = new Instance(cluster).client()
    await client.send('news', { value: 'kept' })
    const goBack = await copyFiles(cluster)
    await cluster.stopBroker(1)
    await cluster.restartBroker(1)
    await client.sendBatch('news', values('lost', 'lost too'))
    const events = client.follow('news', { from: 'earliest' })
    assert.deepEqual(await take(events, 3), ['kept', 'lost', 'lost too'])
    const { cursor } = await client.read('news')

    await goBack()
    const other = new Instance(cluster, {}, 'other').client()
    await other.sendBatch('news', values('a', 'b', 'c'))
    for (const stream of [other.follow('news', { cursor }), events]) {
      assert.deepEqual(await take(stream, 1), ['truncated 3 0'])
      assert.deepEqual(await take(stream, 4), ['kept', 'a', 'b', 'c'])
    }
  }
)

scenario(
  'a former leader that has not heard of its successor causes no gap',
  async (cluster) => {
    const { admin, sim } = cluster
    await admin.createTopics([{ name: 'moved', replicasAssignments: { 0: [3, 2, 1] } }])
    await cluster.kafka.producer().send('moved', { value: 'old' })
    for (const host of ['broker-1', 'broker-2']) sim.network.partition('broker-3', host)
    await cluster.sleep(10_000)
    const client = new Instance(cluster, {}, 'http', { brokers: ['broker-1:9092'] }).client()
    await client.send('moved', { value: 'new' })
    const { cursor, events } = await client.read('moved', { from: 'earliest', waitMs: 20_000 })
    assert.deepEqual(events.map(summarize), ['old', 'new'])
    await client.send('moved', { value: 'next' })

    // Some clients of the others ask the former leader first, and some its successor.
    const taken = [['broker-3:9092'], ...Array(8).fill(cluster.brokers)].map((brokers, at) =>
      take(new Instance(cluster, {}, `other-${at}`, { brokers }).client().follow('moved', { cursor }), 1)
    )
    await cluster.sleep(5000)
    sim.network.heal()
    assert.deepEqual((await Promise.all(taken)).flat(), Array(9).fill('next'))
  },
  { brokerCount: 3, settings: { 'broker.session.timeout.ms': '3000', 'broker.heartbeat.interval.ms': '1000' } }
)

for (const [reader, limit] of [
  ['a stream', 0],
  ['pages of 500', 500],
  ['pages of 1', 1]
] as const) {
  scenario(
    `for ${reader}, the backlog of one partition does not hold up the record of another`,
    async (cluster) => {
      const backlog = Array.from({ length: 3000 }, () => ({ partition: 0, value: 'x' }))
      const client = new Instance(cluster).client()
      await client.send('news', { partition: 1, value: 'waiting' })

      // The shared reader of another stream caches the backlog, so only the older record needs a replay.
      await client.follow('news', { key: 'none' }).next()
      await cluster.kafka.producer().sendBatch('news', backlog)
      await cluster.sleep(1000)
      const stream = limit === 0 ? client.follow('news', { from: 'earliest' }) : undefined

      const seen: string[] = []
      let cursor: string | undefined
      for (let round = 0; round < 5; round++) {
        const page = stream
          ? undefined
          : await client.read('news', cursor ? { cursor, limit } : { from: 'earliest', limit })
        seen.push(...(stream ? await take(stream, 500) : (page?.events.map(summarize) ?? [])))
        cursor = page?.cursor
        await cluster.sleep(200)
      }
      assert.ok(seen.includes('waiting'), `it is not among the first ${seen.length} records`)
    },
    { topics: { news: 2 } }
  )
}

scenario('a read that waits ends with its token, and loses nothing by that', async (cluster) => {
  const http = new Instance(cluster, WITH_KEY)
  const token = http.token('ann', ALL, 5000)
  const { events, cursor } = await http.client({ token }).read('news', { waitMs: 20_000 })
  assert.deepEqual(events, [])

  await cluster.kafka.producer().send('news', { value: 'later' })
  await assert.rejects(http.client({ token }).read('news', { cursor }), { code: 'TOKEN_EXPIRED' })
  const renewed = http.client({ token: http.token('ann', ALL) })
  assert.deepEqual((await renewed.read('news', { cursor })).events.map(summarize), ['later'])
})

scenario('a stream ends with its token, and the client continues with a new one', async (cluster) => {
  const http = new Instance(cluster, WITH_KEY)
  const startMs = cluster.sim.nowMs
  const text = await (await http.fetch(`${EVENTS}?token=${http.token('ann', ALL, 5000)}`)).text()
  assert.match(text, /event: end\ndata: .*"TOKEN_EXPIRED".*\n\n$/)
  assert.equal(Math.round((cluster.sim.nowMs - startMs) / 1000), 5)

  let tokens = 0
  const client = http.client({ token: () => http.token(`ann ${tokens++}`, ALL, 5000) })
  const sent = Array.from({ length: 20 }, (_, index) => String(index))
  const taking = take(client.follow('news', { from: 'earliest' }), sent.length)
  for (const value of sent) await cluster.sleep(1000).then(() => client.send('news', { value }))
  assert.deepEqual([await taking, tokens >= 24 && tokens <= 26], [sent, true])

  const fixed = http.client({ token: http.token('ann', ALL, 1000) })
  await assert.rejects(take(fixed.follow('news'), 1), { code: 'TOKEN_EXPIRED' })
  assert.deepEqual([...http.machine.errors, ...http.machine.warnings], [])
})

scenario('the client backs off while nothing works, and gives up a silent connection', async (cluster) => {
  const http = new Instance(cluster)
  const failures: string[] = []
  const onRetry = ({ message }: KafkaHttpError) => void failures.push(message)
  const endMs = cluster.sim.nowMs + 60_000
  const client = http.client({
    fetch(url, { signal }) {
      if (cluster.sim.nowMs < endMs) return Promise.resolve(new Response('<html>', { status: 502 }))
      return failures.includes('The service is silent') ? http.fetch(url, { signal }) : new Promise(() => {})
    }
  })

  await http.client().send('news', { value: 'tea' })
  assert.deepEqual(await take(client.follow('news', { from: 'earliest', onRetry }), 1), ['tea'])
  assert.ok(failures.length > 8 && failures.length < 20, `${failures.length} attempts`)
})

scenario('a slow reader delays nobody, and gets all its records after they have left the cache', async (cluster) => {
  const client = new Instance(cluster, { 'cache.max.bytes': 10_000 }).client()
  const [slow, quick] = [client.follow('news'), client.follow('news')]
  await Promise.all([slow.next(), quick.next()])

  const sent = Array.from({ length: 200 }, (_, index) => String(index).padEnd(2000))
  for (let at = 0; at < sent.length; at += 20) {
    await client.sendBatch('news', values(...sent.slice(at, at + 20)))
    assert.deepEqual(await take(quick, 20), sent.slice(at, at + 20))
  }
  assert.deepEqual(await take(slow, sent.length), sent)
})

scenario('many streams share one reader and one replay, and leave nothing open', async (cluster) => {
  await cluster.kafka.producer().sendBatch(
    'news',
    Array.from({ length: 50 }, (_, key) => ({ key: `${key}`, value: `old ${key}` }))
  )
  const http = new Instance(cluster, { 'replays.max': 1 })
  const fetches = cluster.inject('Fetch', {})
  const streams = Array.from({ length: 50 }, (_, key) =>
    http.client().follow('news', { from: 'earliest', key: `${key}` })
  )

  const got = await Promise.all(streams.map((stream) => take(stream, 1)))
  assert.deepEqual(
    got.flat(),
    streams.map((_, key) => `old ${key}`)
  )
  assert.ok(fetches.count < 10, `${fetches.count} fetches`)

  await Promise.all(streams.map((stream) => stream.return()))
  await cluster.sleep(130_000)
  assert.equal(await http.machine.openConnections(), 0)
})

scenario('streams are limited for the service and for a subject, and a slot is released', async (cluster) => {
  const http = new Instance(cluster, { ...WITH_KEY, 'streams.max': 3, 'streams.per.subject.max': 2 })
  const open = (subject: string, headers = {}) => http.fetch(`${EVENTS}?token=${http.token(subject, ALL)}`, { headers })

  const responses = [await open('ann'), await open('ann'), await open('ann'), await open('bob'), await open('cy')]
  assert.deepEqual(
    responses.map(({ status }) => status),
    [200, 200, 429, 200, 503]
  )

  // An EventSource would give up on another status.
  const { cursor } = await new Instance(cluster, {}, 'other').client().read('news')
  assert.match(await (await open('cy', { 'last-event-id': cursor })).text(), /^event: end\ndata: .*streams.max/)

  await responses[0].body?.cancel()
  assert.equal((await open('ann')).status, 200)
})

scenario('unread responses have a budget, within which small events still flow', async (cluster) => {
  const http = new Instance(cluster)
  await http.client().sendBatch('news', [{ value: 'x'.repeat(1_000_000) }, { key: 'small', value: 'tea' }])
  const stalled: ReadableStreamDefaultReader[] = []
  for (let text = ''; !text.includes('Slow readers');) {
    const reader = (await http.fetch(`${EVENTS}?from=earliest`)).body?.getReader() ?? assert.fail()
    await reader.read()
    text = Buffer.from((await reader.read()).value.subarray(0, 200)).toString()
    assert.ok(stalled.push(reader) < 70)
  }

  await assert.rejects(http.client().read('news', { from: 'earliest' }), { status: 503 })
  assert.deepEqual(await take(http.client().follow('news', { from: 'earliest', key: 'small' }), 1), ['tea'])
  await stalled[0].cancel()
  assert.equal((await http.client().read('news', { from: 'earliest' })).events.length, 2)
})

scenario('a service that stops ends its streams, and finishes the sends that are under way', async (cluster) => {
  const http = new Instance(cluster)
  await http.client().send('news', { value: 'first' })
  const streamed = (await http.fetch(EVENTS)).text()

  cluster.inject('Produce', { error: 'NOT_ENOUGH_REPLICAS', times: 3 })
  const sent = http.client().send('news', { value: 'late' })
  await cluster.sleep(20)
  await http.service.close()
  assert.equal((await sent).offset, 1)
  assert.match(await streamed, /event: end\ndata: .*"status":503/)
})

scenario('a misspelt, repeated or invalid parameter is refused', async (cluster) => {
  await cluster.createTopics({ other: 1 })
  const http = new Instance(cluster)
  const { cursor } = await http.client().read('other')
  const queries = [
    'Key=a',
    'key=a&key=b',
    'key=a&keyPrefix=a',
    'from=5',
    'limit=0',
    'waitMs=1e3',
    'isolation=none',
    'cursor=',
    `cursor=${cursor}`
  ]
  for (const query of queries) assert.equal((await http.ask(`${RECORDS}?${query}`)).status, 400, query)
})
