// Sent records are stored unchanged, and are read back as they were stored.
import assert from 'node:assert/strict'
import type { SimulatedCluster } from '@odradek/testkit/cluster'
import type { KafkaHttpError, NewRecord, RecordEvent } from 'odradek/http'
import { RestService, type RestServiceOptions, readRestSettings } from '../src/index.ts'
import { Instance } from './instance.ts'
import { EVENTS, RECORDS, scenario, summarize, take, values } from './scenario.ts'

const outcomes = (error: KafkaHttpError) => [error.status, error.records?.map(({ stored }) => stored)]

scenario('success means stored: without brokers a send fails, and reports what may be in the log', async (cluster) => {
  const client = new Instance(cluster).client()
  assert.equal((await client.send('news', { value: 'tea' })).offset, 0)

  using _ = cluster.cutOff('http')
  assert.deepEqual(await client.sendBatch('news', values('cake')).catch(outcomes), [504, ['unknown']])
  assert.deepEqual(await client.sendBatch('news', values('pie')).catch(outcomes), [504, ['no']])
})

scenario("after a gateway's error a send is unknown, even when the error looks like the service's", async (cluster) => {
  const http = new Instance(cluster)
  const fetch = async (url: string, init: object) => {
    await http.fetch(url, init)
    return Response.json({ code: 'GATEWAY_TIMEOUT', message: 'Gateway Timeout' }, { status: 504 })
  }
  assert.deepEqual(await http.client({ fetch }).sendBatch('news', values('tea')).catch(outcomes), [504, ['unknown']])
  assert.equal((await cluster.read('news')).length, 1)
})

scenario('a send reports a parameter that it does not accept', async (cluster) => {
  const { status, body } = await new Instance(cluster).ask(`${RECORDS}?partition=1`, { body: '{"value":"tea"}' })
  assert.deepEqual([status, body.message], [400, 'This route has no parameter partition'])
})

scenario(
  'a record that can never be stored is refused at once, and a list reports which of its records are stored',
  async (cluster) => {
    await cluster.admin.createTopics([{ name: 'table', configs: { 'cleanup.policy': 'compact' } }])
    const client = new Instance(cluster).client()
    const startMs = cluster.sim.nowMs

    assert.deepEqual(await client.sendBatch('absent', values('a')).catch(outcomes), [404, ['no']])
    assert.deepEqual(await client.sendBatch('table', values('a')).catch(outcomes), [400, ['no']])
    assert.deepEqual(await client.sendBatch('news', [{ value: 'a' }, { value: 'b', partition: 1 }]).catch(outcomes), [
      404,
      ['no', 'no']
    ])
    assert.deepEqual(await client.sendBatch('news', values('a', 'x'.repeat(2 << 20), 'c')).catch(outcomes), [
      413,
      ['yes', 'no', 'yes']
    ])

    assert.ok(cluster.sim.nowMs - startMs < 2000)
    assert.deepEqual(await cluster.values('news'), ['a', 'c'])
    assert.deepEqual([...(await cluster.admin.listTopics()).keys()].sort(), ['news', 'table'])
  }
)

scenario('a request with an invalid record stores nothing', async (cluster) => {
  const http = new Instance(cluster, { 'request.max.bytes': 1024 })
  const refusals: [body: string | Buffer, status: number, message: RegExp][] = [
    ['{"value":', 400, /not JSON/],
    [Buffer.from('{"value":"\xff"}', 'latin1'), 400, /not UTF-8/],
    ['[{"value":"a"}]', 400, /a list is/],
    ['{"key":"a"}', 400, /tombstone/],
    ['{"value":{"a":1}}', 400, /valueJson/],
    ['{"key":7,"value":"a"}', 400, /key must be a text/],
    ['{"value":"a","valueJson":1}', 400, /beside another/],
    ['{"value":"a","valueBase64":"YQ=="}', 400, /twice/],
    ['{"valueBase64":"a b"}', 400, /not Base64/],
    ['{"value":"\\ud800"}', 400, /surrogate/],
    ['{"value":"a","headers":{"n":1}}', 400, /header's value/],
    ['{"value":"a","partition":0.5}', 400, /whole number/],
    ['{"records":[{"value":"a"},{"vaule":"b"}]}', 400, /^records\[1\]: .*no field vaule/],
    ['{"key":"a","records":[{"value":"a"}]}', 400, /no field key/],
    [JSON.stringify({ value: 'x'.repeat(1024) }), 413, /request.max.bytes/]
  ]
  for (const [body, status, message] of refusals) {
    const response = await http.ask(RECORDS, { body })
    assert.equal(response.status, status, String(body))
    assert.match(response.body.message, message)
  }

  const body = '{"value":"a"}'
  assert.equal((await http.ask(RECORDS, { body, headers: { 'content-type': 'text/plain' } })).status, 415)
  assert.equal((await http.ask(`${RECORDS}?key=a`, { body })).status, 400)
  assert.deepEqual(await cluster.values('news'), [])
})

scenario(
  'a key has the bytes and the partition that the producer gives it, and a missing key stays null',
  async (cluster) => {
    const client = new Instance(cluster).client()
    await using producer = cluster.kafka.producer()
    for (const key of ['ann', 'é', '"quoted"', '', Uint8Array.of(255)]) {
      const direct = await producer.send('news', { key, value: 'direct' })
      assert.equal((await client.send('news', { key, value: 'http' })).partition, direct.partition)
    }
    await client.send('news', { value: 'keyless' })

    const keys = Map.groupBy(await cluster.read('news'), ({ rawValue }) => String(rawValue))
    const listed = (value: string) => keys.get(value)?.map(({ rawKey }) => rawKey)
    assert.deepEqual([listed('http'), listed('keyless')], [listed('direct'), [null]])
  },
  { topics: { news: 7 } }
)

scenario(
  'values and headers come back whole: null, empty, binary, repeated, large, and with every digit',
  async (cluster) => {
    const http = new Instance(cluster)
    const binary = Uint8Array.of(0, 255, 128)
    const headers = [
      { key: 'a', value: '1' },
      { key: '__proto__', value: null },
      { key: 'a', value: binary },
      { key: '', value: '' }
    ]
    const records: NewRecord[] = [
      { key: null, value: null, headers, timestamp: 5 },
      { key: '', value: '', headers: [], timestamp: 6 },
      { key: binary, value: binary, headers: [], timestamp: 7 },
      { key: '\ufeff', value: '\u0001😀'.repeat(150_000), headers: [], timestamp: 8 }
    ]
    await http.client().sendBatch('news', records)
    const json = '{"id":9223372036854775807,"price":0.10000000000000000001,"one":1.0}'
    await http.ask(RECORDS, { body: `{"valueJson":${json}}` })

    const stored = await cluster.read('news')
    assert.deepEqual(
      stored[0].headers.slice(0, -1).map(({ value }) => value?.toString('hex')),
      ['31', undefined, '00ff80', '']
    )
    assert.equal(String(stored[4].rawValue), json)

    // The large record fills a response by itself, and the next one goes on behind it.
    const first = await http.client().read('news', { from: 'earliest' })
    const read = (first.events as RecordEvent[]).map(({ key, value, headers, timestamp }) => ({
      key,
      value,
      headers,
      timestamp
    }))
    assert.deepEqual([read, first.isAtEnd], [records, false])
    const second = await http.client().read('news', { cursor: first.cursor })
    assert.deepEqual([second.events.map(summarize), second.isAtEnd], [[json], true])
  }
)

scenario("a record's bytes cannot forge an event", async (cluster) => {
  const http = new Instance(cluster)
  const forged = '\r\n\r\nevent: gap\rid: x\ndata: {"type":"gap"}\n\n\u2028'
  await http.client().send('news', { key: forged, value: forged, headers: { [forged]: forged } })

  const token = new AbortController()
  const { body } = await http.fetch(`${EVENTS}?from=earliest`, { signal: token.signal })
  let text = ''
  for await (const piece of body ?? []) {
    text += Buffer.from(piece).toString()
    if (text.includes('"record"')) break
  }
  const fields = text.split(/\r\n|\r|\n/).map((line) => line.split(':')[0])
  assert.deepEqual(fields, ['id', 'event', 'data', '', 'id', 'data', '', ''])
  assert.deepEqual(await take(http.client().follow('news', { from: 'earliest' }), 1), [forged])
})

scenario('a read gives what is there without a wait, waits for more, and starts at a time', async (cluster) => {
  const client = new Instance(cluster).client()
  const { cursor } = await client.read('news')
  await client.sendBatch(
    'news',
    [1000, 2000, 3000].map((timestamp) => ({ key: 'k', value: String(timestamp), timestamp }))
  )
  const read = async (options: object) => (await client.read('news', options)).events.map(summarize)

  assert.deepEqual(await read({ cursor }), ['1000', '2000', '3000'])
  assert.deepEqual(await read({ cursor, limit: 1 }), ['1000'])
  assert.deepEqual(await read({ from: new Date(1500) }), ['2000', '3000'])
  assert.deepEqual(await read({ from: new Date(9000) }), [])
  assert.deepEqual(await read({ cursor, key: 'other' }), [])

  const startMs = cluster.sim.nowMs
  const [waited] = await Promise.all([
    read({ waitMs: 30_000 }),
    cluster.sleep(7000).then(() => client.send('news', { value: 'late' }))
  ])
  assert.deepEqual([waited, Math.floor((cluster.sim.nowMs - startMs) / 1000)], [['late'], 7])
})

scenario('open and aborted transactions are read only on request', async (cluster) => {
  const client = new Instance(cluster).client()
  await using producer = cluster.kafka.producer({ transactionalId: 't' })
  await producer.initTransactions()
  producer.beginTransaction()
  await producer.send('news', { value: 'aborted' })
  await client.send('news', { value: 'plain' })
  const read = async (options: object) => {
    const { events, isAtEnd } = await client.read('news', { from: 'earliest', ...options })
    return [...events.map(summarize), isAtEnd]
  }

  assert.deepEqual(await read({}), [true])
  assert.deepEqual(await read({ isolation: 'read_uncommitted' }), ['aborted', 'plain', true])
  await producer.abortTransaction()
  await cluster.sleep(1000)
  assert.deepEqual(await read({}), ['plain', true])
})

scenario('a damaged record ends a stream after those before it, and is reported', async (cluster) => {
  const client = new Instance(cluster).client()
  for (const value of ['first', 'DAMAGED', 'last']) await client.send('news', { value })
  cluster.intercept = async (_, handle) => damage(await handle())

  const events = client.follow('news', { from: 'earliest', onRetry: (error) => assert.fail(error) })
  assert.deepEqual(await take(events, 1), ['first'])
  await assert.rejects(take(events, 1), { code: 'CORRUPT_MESSAGE', message: /news-0.*offset 1|offset 1.*news-0/ })
})

/** Changes a byte of the record in all buffers of a response. */
function damage<T>(part: T): T {
  if (Buffer.isBuffer(part)) {
    if (part.includes('DAMAGED')) part[part.indexOf('DAMAGED')] = 0
  } else if (typeof part === 'object' && part !== null) {
    for (const each of Object.values(part)) damage(each)
  }
  return part
}

interface Flood {
  readonly configs?: Record<string, string>
  readonly bad: Partial<NewRecord>
  readonly code: string
}

const KEYLESS: Flood = { configs: { 'cleanup.policy': 'compact' }, bad: { key: null }, code: 'INVALID_RECORD' }
const FLOODS: Record<string, Flood> = {
  'without a key': KEYLESS,
  'with a bad timestamp': { bad: { timestamp: 2 ** 52 }, code: 'INVALID_TIMESTAMP' },
  'with a bad deliverAt': {
    configs: { 'odradek.deliver.at.enable': 'true' },
    bad: { headers: { deliverAt: 'soon' } },
    code: 'INVALID_RECORD'
  },
  'that are too large': {
    configs: { 'max.message.bytes': '500' },
    bad: { value: 'x'.repeat(500) },
    code: 'MESSAGE_TOO_LARGE'
  }
}

/** Every tenth record of a list is good, and another caller sends meanwhile. Returns the longest of its sends. */
async function sendBesideFlood(cluster: SimulatedCluster, { configs = {}, bad, code }: Flood, count: number) {
  await cluster.admin.createTopics([{ name: 'table', configs }])
  const client = new Instance(cluster).client()
  await client.send('table', { key: 'k', value: 'first' })

  const isGood = (at: number) => at % 10 === 5
  const list = Array.from({ length: count }, (_, at) => ({ key: 'k', value: `list ${at}`, ...(!isGood(at) && bad) }))
  const flood = client.sendBatch('table', list).catch((error) => error.records)
  const others = Array.from({ length: 20 }, async (_, at) => {
    await cluster.sleep(at)
    const startMs = cluster.sim.nowMs
    const { offset } = await client.send('table', { key: 'k', value: `other ${at}` })
    return { offset, value: `other ${at}`, tookMs: cluster.sim.nowMs - startMs }
  })
  const [results, sent] = await Promise.all([flood, Promise.all(others)])

  const log = await cluster.values('table')
  const good = list.filter((_, at) => isGood(at)).map(({ value }) => value)
  assert.deepEqual(
    results.map((each: { offset: number; code?: string }) => each.code ?? log[each.offset]),
    list.map(({ value }, at) => (isGood(at) ? value : code))
  )
  for (const { offset, value } of sent) assert.equal(log[offset], value)
  assert.deepEqual(
    log.filter((value) => !value.startsWith('other')),
    ['first', ...good]
  )
  assert.equal(log.length, 1 + good.length + sent.length)
  return Math.max(...sent.map(({ tookMs }) => tookMs))
}

for (const [kind, flood] of Object.entries(FLOODS)) {
  scenario(`records ${kind} fail alone, and hardly delay another caller`, async (cluster) => {
    const longestMs = await sendBesideFlood(cluster, flood, 500)
    assert.ok(longestMs < 100, `a send took ${longestMs} ms`)
  })
}

scenario('invalid records fail alone even when the broker does not name them', async (cluster) => {
  cluster.intercept = async (_, handle) => forgetRecordErrors(await handle())
  assert.ok((await sendBesideFlood(cluster, KEYLESS, 30)) < 200)
})

function forgetRecordErrors<T>(part: T): T {
  if (typeof part !== 'object' || part === null || Buffer.isBuffer(part)) return part
  if ('recordErrors' in part) part.recordErrors = []
  for (const each of Object.values(part)) forgetRecordErrors(each)
  return part
}

scenario('a batch that is stored, and refused when it is repeated, is not stored twice', async (cluster) => {
  const client = new Instance(cluster).client()
  await client.send('news', { key: 'k', value: 'first' })
  cluster.intercept = async ({ apiKey }, handle) => {
    const response = await handle()
    if (apiKey !== 0) return response
    cluster.intercept = (_, next) => next()
    const compact = [{ name: 'cleanup.policy', op: 'SET', value: 'compact' }] as const
    await cluster.admin.incrementalAlterConfigs([{ type: 'TOPIC', name: 'news', ops: compact }])
    await cluster.sleep(8000)
    return response
  }

  const list = [{ key: 'k', value: 'a' }, { value: 'b' }, { key: 'k', value: 'c' }]
  assert.deepEqual(await client.sendBatch('news', list).catch(outcomes), [400, ['yes', 'unknown', 'yes']])
  await client.send('news', { key: 'k', value: 'last' })
  assert.deepEqual(await cluster.values('news'), ['first', 'a', 'b', 'c', 'last'])
})

scenario('a send does not bring back a topic that has just been deleted', async (cluster) => {
  const client = new Instance(cluster).client()
  await client.send('news', { value: 'tea' })
  await cluster.admin.deleteTopics(['news'])
  await assert.rejects(client.send('news', { value: 'cake' }))
  assert.equal((await cluster.admin.listTopics()).size, 0)
})

scenario('soon after the partitions have changed, a key goes where a new producer sends it', async (cluster) => {
  const client = new Instance(cluster).client()
  const records = [...'abcdef'].map((key) => ({ key, value: key }))
  const grow = () => cluster.admin.createPartitions({ news: { totalCount: 6 } })
  const shrink = () => cluster.admin.deleteTopics(['news']).then(() => cluster.createTopics({ news: 2 }))
  await client.sendBatch('news', records)

  for (const change of [grow, shrink]) {
    await change()
    await cluster.sleep(1500)
    const sent = [await client.sendBatch('news', records), await cluster.kafka.producer().sendBatch('news', records)]
    const [overHttp, direct] = sent.map((results) => results.map(({ partition }) => partition))
    assert.deepEqual(overHttp, direct)
  }
})

scenario('settings that no producer or consumer takes stop startup, which connects to nothing', async (cluster) => {
  const machine = cluster.machine('http')
  const client = { brokers: cluster.brokers, 'security.protocol': 'SASL_PLAINTEXT' } as const
  const start = (options: Partial<RestServiceOptions>) =>
    new RestService({ settings: readRestSettings({}), client, world: machine.world, ...options })

  assert.throws(() => start({ producer: { 'request.timeout.ms': '30000' } }), /delivery.timeout.ms/)
  assert.throws(() => start({ consumer: { 'interceptor.classes': 'com.example.Audit' } }), /interceptor.classes/)
  start({ producer: { 'request.timeout.ms': '30000', 'delivery.timeout.ms': '60000' } })
  await cluster.sleep(1000)
  assert.deepEqual([await machine.openConnections(), machine.errors, machine.warnings], [0, [], []])
})
