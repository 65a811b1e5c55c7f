// The console while its cluster changes or fails, and its responses to mistakes.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { Console } from '@odradek/console'
import { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { startConsole } from '@odradek/testkit/console'
import { type EmbeddedKafka, startKafka } from 'odradek'

const patient = { timeout: 120_000 }
let kafka: EmbeddedKafka
let client: Kafka
let shown: Awaited<ReturnType<typeof startConsole>>
before(async () => {
  kafka = await startKafka({ topics: [{ name: 'two', partitions: 2 }, 'growing', 'edited', 'blank', 'jobs', 'old'] })
  client = new Kafka({ brokers: kafka.bootstrapServers })
  shown = await startConsole(client)
})
after(async () => {
  await shown[Symbol.asyncDispose]()
  await client.close()
  await kafka.close()
})

async function call(method: string, path: string, body?: object) {
  const response = await fetch(`${shown.url}/api${path}`, {
    method,
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body)
  })
  return { status: response.status, ...JSON.parse((await response.text()) || '{}') }
}

test('a record for a missing partition is refused, and no other one', patient, async () => {
  const [bad, good] = await Promise.all(
    [9, 1].map((partition) => call('POST', '/topics/two/records', { value: 'a', partition }))
  )
  assert.deepEqual(bad, { status: 404, code: 'NOT_FOUND', message: 'two has 2 partition(s), and no partition 9' })
  assert.deepEqual(good, { status: 201, partition: 1, offset: 0 })
  assert.match(await shown.submit('/topics/two/records', { value: 'a', partition: '2' }), /^404 .*no partition 2/s)
})

test(
  'pages, resets and sent keys follow the changes of a topic, including those of another tool',
  patient,
  async () => {
    const admin = client.admin()
    const expect = async (count: number): Promise<void> => {
      const { partitions } = await call('GET', '/topics/growing')
      assert.equal(partitions.filter(({ end }: { end?: number }) => end !== undefined).length, count)
      assert.ok(
        count - 1 in (await call('POST', '/groups/none/reset', { topic: 'growing', to: 'end', isDryRun: true }))
      )
      await using producer = client.producer()
      for (const key of 'abcd') {
        const { partition } = await call('POST', '/topics/growing/records', { key, value: '' })
        assert.equal(partition, (await producer.send('growing', { key, value: '' })).partition)
      }
    }
    await expect(1)
    await shown.submit('/topics/growing/partitions', { count: '3' })
    await expect(3)
    await admin.createPartitions({ growing: 5 })
    while ((await admin.describeTopics(['growing'])).get('growing')?.partitions.length !== 5);
    await expect(5)
    await admin.deleteTopics(['growing'])
    while ((await admin.listTopics()).has('growing'));
    for (const rest of ['', '/groups', '/producers'])
      assert.equal((await call('GET', `/topics/growing${rest}`)).status, 404)
    assert.equal((await call('POST', '/topics/growing/records', { value: '' })).status, 404)
    await call('POST', '/topics', { name: 'growing', partitions: 2 })
    await expect(2)
  }
)

test('an edited record keeps the bytes of its untouched fields', patient, async () => {
  const headers = [
    { key: 'none', value: null },
    { key: 'empty', value: '' },
    { key: '', value: 'nameless' }
  ]
  const edit = async (original: string, typed: string) => {
    const { offset } = await client.producer().send('edited', { key: '', value: original, headers })
    const [, path] =
      /Change it first<\/summary><form method="post" action="(.*?)"/.exec(
        await shown.page(`/topics/edited/records/0/${offset}`)
      ) ?? []
    const sent = await shown.submit(path, {
      to: 'edited',
      key: '',
      value: typed,
      headers: 'none: \r\nempty: \r\n: nameless\r\nnew: 1'
    })
    const { key, value, headers: kept } = await call('GET', sent)
    assert.deepEqual(
      [key?.text, kept.map((one: { value: { text: string } | null }) => one.value?.text)],
      ['', [undefined, '', 'nameless', '1']]
    )
    return value.text
  }
  assert.equal(await edit('a\r\nb\nc\rd', 'a\r\nb\r\nc\r\nd'), 'a\r\nb\nc\rd')
  assert.equal(await edit('a\r\nb', 'a\r\nB'), 'a\r\nB')
  assert.equal(await edit('a\nb', 'a\r\nB'), 'a\nB')
})

test('unknown values of parameters are refused', patient, async () => {
  const records = ['committed=1', 'committed=', 'commited=true'].map((query) => `/topics/two/records?${query}`)
  for (const path of [...records, '/topics?internal=yes', '/history?group=g&kind=x', '/history?group=g&kind=latency'])
    assert.equal((await call('GET', path)).status, 400, path)
  assert.equal((await call('GET', '/topics/two/records?committed=false&_=17')).status, 200)
})

test('errors are JSON, with a code that fits their status', patient, async () => {
  const told = async (...args: Parameters<typeof call>) => Object.values(await call(...args)).join(' ')
  assert.match(await told('DELETE', '/transactions/nope'), /^404 TRANSACTIONAL_ID_NOT_FOUND /)
  assert.equal((await call('GET', '/transactions')).total, 0)
  assert.match(await told('GET', '/brokers/9'), /^404 NOT_FOUND /)
  assert.equal(
    await told('POST', '/topics', {}),
    '400 BAD_REQUEST The body lacks the field name: the name of the new topic'
  )
  assert.match(await told('POST', '/users/alice', { password: {} }), /^400 .*single value/)
  assert.match(
    await told('POST', '/topics/two/records', { value: 'x'.repeat(2 * 1024 * 1024) }),
    /^413 CONTENT_TOO_LARGE .*2097152 bytes/
  )
})

test('invisible texts are marked, and internal topics have no form to send', patient, async () => {
  await client.producer().send('blank', { key: '', value: ' \n' })
  for (const rest of ['', '/0/0'])
    assert.match(
      await shown.page(`/topics/blank/records${rest}`),
      /<em>empty<\/em>.*<em>white space: &quot; \\n&quot;<\/em>/s
    )
  await client.admin().alterConsumerGroupOffsets('any', [{ topic: 'blank', partition: 0, offset: 1 }])
  assert.doesNotMatch(await shown.page('/topics/__consumer_offsets/records?partition=0'), /Send a record/)
  assert.match(await shown.page('/topics/blank/records'), /Send a record/)
})

test('the checkup reports a share group without consumers', patient, async () => {
  await client.producer().sendBatch(
    'jobs',
    [...'abc'].map((value) => ({ value }))
  )
  await client.admin().alterShareGroupOffsets('workers', [{ topic: 'jobs', partition: 0, offset: 1 }])
  assert.match(await shown.page('/checkup'), /without a running consumer.*workers \(2 records\)/s)
})

test('the page of a group does not take old timestamps for a long wait', patient, async () => {
  await client.producer().sendBatch(
    'old',
    [...'abc'].map((value) => ({ value, timestamp: Date.now() - 3_600_000 }))
  )
  await using consumer = client.consumer({ groupId: 'stuck', autoOffsetReset: 'earliest', enableAutoCommit: false })
  consumer.subscribe(['old'])
  while ((await consumer.poll({ timeoutMs: 100 })).isEmpty);
  await consumer.commitSync([{ topic: 'old', partition: 0, offset: 0 }])
  const page = await shown.page('/groups/stuck')
  assert.match(page, /topics\/old\/records/)
  assert.doesNotMatch(page, /have waited/)
})

test(
  'the overview marks a killed broker and its controller, and shows no total without its part',
  patient,
  async () => {
    const [admin, { world, openAdmin }] = [client.admin({ clientId: 'killed' }), clientsOf(client, {})]
    const [cluster, quorum] = [await admin.describeCluster(), await admin.describeMetadataQuorum()]
    const [leader] = quorum.voters
    const seenMs = Number(leader.lastCaughtUpTimestamp) - 60_000
    const gone = { ...leader, replicaId: 2, lastFetchTimestamp: seenMs, lastCaughtUpTimestamp: seenMs }
    Object.assign(admin, {
      describeCluster: async () => ({
        ...cluster,
        nodes: [...cluster.nodes, { id: 2, host: 'killed', port: 1, rack: null }]
      }),
      describeMetadataQuorum: async () => ({ ...quorum, voters: [leader, gone] })
    })
    const connect: typeof world.network.connect = (to) =>
      to.host === 'killed' ? Promise.reject(new Error('ECONNREFUSED')) : world.network.connect(to)
    const { describeMetadataQuorum } = admin
    await using own = await startConsole(client, {
      admin,
      openAdmin: (address) => Object.assign(openAdmin(address), { describeMetadataQuorum }),
      world: { ...world, network: { ...world.network, connect } }
    })
    const page = await own.page('/')
    for (const expected of [
      /1 broker does not respond.*?<small>broker 2</,
      /is unreachable.*?<small>controller 2</,
      /Lag of all groups: <strong>unknown<\/strong> while broker 2 does not respond/,
      /killed:1 <span class="tag error">does not respond/,
      /"tag error">away</
    ])
      assert.match(page, expected)
  }
)

test('a slow overview is dated when it began to read', patient, async () => {
  const admin = client.admin({ clientId: 'slow' })
  const listGroups = admin.listGroups.bind(admin)
  let slowSinceMs = Infinity
  admin.listGroups = async (options) => {
    slowSinceMs = Math.min(slowSinceMs, Date.now())
    await sleep(100)
    return await listGroups(options)
  }
  await using own = await startConsole(client, { admin })

  const [, time = ''] = /as of <time datetime="(.*?)"/.exec(await own.page('/')) ?? []
  assert.ok(Date.parse(time) < slowSinceMs + 50, time)
})

test('the overview has no good verdict while the groups cannot be listed', patient, async () => {
  const admin = Object.assign(client.admin({ clientId: 'loading' }), {
    listGroups: () => Promise.reject(new Error('timed out'))
  })
  await using own = await startConsole(client, { admin })
  assert.deepEqual((await own.page('/')).match(/note good|The groups cannot be listed/g), [
    'The groups cannot be listed'
  ])
})

test('a live stream reports when its broker has gone, and when it is back', { timeout: 60_000 }, async () => {
  const request = {
    method: 'GET',
    url: '/api/topics/two/live',
    body: '',
    headers: { host: 'localhost' },
    signal: new AbortController().signal
  }
  const { body } = await new Console({ clients: clientsOf(client, {}) }).answer(request)
  await kafka.stop()
  const told: string[] = []
  for await (const event of body) {
    const [, silent] = /^event: silent\ndata: (.*)/.exec(String(event)) ?? []
    if (silent === undefined) continue
    if (told.push(silent) === 1) await kafka.start()
    if (silent === '[]') break
  }
  assert.equal(told[0], '[0,1]')
})
