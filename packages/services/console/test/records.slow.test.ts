// Reading records in the console: pages, conditions, bytes without a schema, and live streams of topics that grow.
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Console } from '@odradek/console'
import { Kafka } from '@odradek/queue'
import { clientsOf } from '@odradek/server/console'
import { startConsole } from '@odradek/testkit/console'
import { type EmbeddedKafka, startKafka } from 'odradek'

const patient = { timeout: 60_000 }
let kafka: EmbeddedKafka
let client: Kafka
let shown: Awaited<ReturnType<typeof startConsole>>
before(async () => {
  kafka = await startKafka({
    topics: [{ name: 'paged', partitions: 3 }, 'deep', 'json', 'bytes', 'aborted', 'growing']
  })
  client = new Kafka({ brokers: kafka.bootstrapServers })
  shown = await startConsole(client)
})
after(async () => {
  await shown[Symbol.asyncDispose]()
  await client.close()
  await kafka.close()
})

interface Listed {
  readonly key: { readonly text: string }
  readonly value: { readonly text: string; readonly decoded?: { readonly format: string; readonly text: string } }
}

const read = async (
  topic: string,
  query: Record<string, string>
): Promise<{ records: Listed[]; nextId?: string; message?: string }> =>
  JSON.parse(await shown.page(`/api/topics/${topic}/records?${new URLSearchParams(query)}`))

async function pagesOf(topic: string, query: Record<string, string>): Promise<string[][]> {
  const pages: string[][] = []
  for (let after: string | undefined = ''; after !== undefined;) {
    const { records, nextId }: Awaited<ReturnType<typeof read>> = await read(topic, { ...query, after })
    pages.push(records.map(({ key }) => key.text))
    after = nextId
  }
  return pages
}

test('the pages of a topic have each record once and in the order of time, in both directions', patient, async () => {
  const startMs = Date.now()
  const records = Array.from({ length: 47 }, (_, index) => ({
    key: String(index),
    value: index % 2 === 0 ? 'even' : 'odd',
    partition: index < 20 ? 0 : index % 3,
    timestamp: startMs + index
  }))
  await client.producer().sendBatch('paged', records)
  const keys = records.map(({ key }) => key)
  const oldest = await pagesOf('paged', { from: 'oldest', limit: '20' })
  assert.deepEqual(oldest, [keys.slice(0, 20), keys.slice(20, 40), keys.slice(40)])
  assert.deepEqual((await pagesOf('paged', { limit: '20' })).flat(), keys.toReversed())
  const odd = keys.filter((key) => Number(key) % 2 === 1 && Number(key) >= 10)
  assert.deepEqual((await pagesOf('paged', { from: `@${startMs + 10}`, search: 'odd', limit: '10' })).flat(), odd)
  assert.match(
    await shown.page('/topics/paged/records?limit=46'),
    /href="\?limit=46&amp;after=0%3A1%2C1%3A0%2C2%3A0">Show older records/
  )
})

test('conditions are understood as people write them, or refused with the reason', patient, async () => {
  await client.producer().sendBatch('json', [
    { key: 'a', value: '{"total":3,"lines":[{"item":"tea"},{"item":"salt and pepper"}]}' },
    {
      key: 'b',
      value: '{"total":null}',
      headers: [
        { key: 'via', value: 'web' },
        { key: 'via', value: 'app' }
      ]
    },
    { key: '{"id":7}', value: '{"total":"many","a.b":1}' }
  ])
  const expected = {
    'value.total == 3': 'a',
    'value.total > 2': 'a',
    'value.total = null': 'b',
    '$.lines[0].item = tea': 'a',
    "value.lines[*].item = 'salt and pepper' AND key = a": 'a',
    'key = b or key = a and value.total > 3': 'b',
    'value["a.b"] = 1 and key.id <= 7': '{"id":7}',
    'header.via = app': 'b',
    'key !~ id and header.via != web': 'a',
    'salt and pepper': 'a',
    'value.total => 3': '=> is not a comparison: use =, !=, <, <=, >, >=, ~ (contains) or !~',
    'value ~ salt and pepper':
      '"pepper" is not a condition such as value.total > 3. Put a value that contains "and" or "or" in quotes'
  }
  for (const [search, keys] of Object.entries(expected)) {
    const { records, message } = await read('json', { from: 'oldest', search })
    assert.equal(message ?? records.map(({ key }) => key.text).join(), keys, search)
  }
  assert.match(await shown.page('/topics/json/records?search=key <> 1'), /value="key &lt;&gt; 1".*is not a comparison/s)
})

test('integers and Protobuf are read without a schema, and other bytes are marked', patient, async () => {
  // The message is { 1: "tea", 2: 300, 3: { 1: -1 }, 4: 2.5 as a double, 5: ["a", "b"] }.
  const message = `0a03746561 10ac02 1a0b08${'ff'.repeat(9)}01 210000000000000440 2a0161 2a0162`
  const values = ['000000000000012c', 'fffffffe', message, '0a037465611003', '89504e47ff', '00000000070674656106']
  await client.producer().sendBatch(
    'bytes',
    values.map((hex) => ({ value: Buffer.from(hex.replaceAll(' ', ''), 'hex') }))
  )
  const { records } = await read('bytes', { from: 'oldest' })
  assert.deepEqual(
    records.map(({ value }) => value.decoded && `${value.decoded.format}: ${value.decoded.text}`),
    [
      'probably an int64: 300',
      'probably an int32: -2',
      'probably Protobuf: {"1":"tea","2":300,"3":{"1":-1},"4":2.5,"5":["a","b"]}',
      'probably Protobuf: {"1":"tea","2":3}',
      undefined,
      undefined
    ]
  )
  assert.equal((await read('bytes', { search: 'value.2 > 100 or value = 300' })).records.length, 2)
  assert.match(
    await shown.page('/topics/bytes/records'),
    /schema 7, but the console runs without --schema-registry.*iVBOR\/8= <small class="tag">base64/s
  )
  assert.match(await shown.page('/topics/bytes/records/0/4'), /0000 {2}89 50 4e 47 ff +\.PNG\./)
})

test('records of aborted and open transactions can be omitted', patient, async () => {
  await using producer = client.producer({ transactionalId: 'undecided' })
  await producer.initTransactions()
  for (const key of ['committed', 'aborted', 'open']) {
    producer.beginTransaction()
    await producer.send('aborted', { key, value: '' })
    if (key !== 'open') await (key === 'aborted' ? producer.abortTransaction() : producer.commitTransaction())
  }
  assert.deepEqual(await pagesOf('aborted', {}), [['open', 'aborted', 'committed']])
  assert.deepEqual(await pagesOf('aborted', { committed: 'true' }), [['committed']])
  await producer.abortTransaction()
})

test(
  'a live stream has the records of a partition that was added, even while its client was away',
  patient,
  async () => {
    const console = new Console({ clients: clientsOf(client, {}) })
    const open = async (headers: Record<string, string>) => {
      const request = { method: 'GET', url: '/api/topics/growing/live', body: '', signal: new AbortController().signal }
      return (await console.answer({ ...request, headers: { host: 'localhost', ...headers } }))
        .body as AsyncIterable<string>
    }
    const connected = await open({})
    assert.equal(await shown.submit('/topics/growing/partitions', { count: '2' }), '/topics/growing')
    await using producer = client.producer()
    await producer.send('growing', { partition: 1, value: 'added' })
    for (const events of [connected, await open({ 'last-event-id': '0:0' })])
      for await (const event of events) if (event.includes('added')) break
  }
)

test('behind a proxy the pages have its path, and their forms are accepted', patient, async () => {
  const console = new Console({ clients: clientsOf(client, {}), basePath: '/kafka' })
  const headers = { host: '127.0.0.1:9080', origin: 'https://tools.example', 'sec-fetch-site': 'same-origin' }
  const ask = (method: string, url: string, body = '') =>
    console.answer({ method, url, body, headers, signal: new AbortController().signal })
  assert.equal((await ask('POST', '/kafka/topics', 'name=proxied')).headers.location, '/kafka/topics/proxied')
  await client.producer().send('proxied', { value: ' href="/text' })
  for (const url of ['/kafka', '/kafka/topics/proxied/records', '/topics/proxied/records']) {
    const { status, body } = await ask('GET', url)
    assert.deepEqual([status, String(body).match(/="\/(?!kafka\/)[^"]*/g)], [200, null], url)
    assert.equal(String(body).includes(' href=&quot;/text'), url.endsWith('records'))
  }
  await client.admin().alterConsumerGroupOffsets('proxied', [{ topic: 'proxied', partition: 0, offset: 0 }])
  const linked = new Set(['/kafka/', '/kafka/topics/%3Cbase-path%3E'])
  for (const url of linked) {
    const page = String((await ask('GET', url)).body)
    assert.equal(page.match(/="\/(?!kafka\/)[^"]*|<base-path>/g), null, url)
    for (const [, to] of page.matchAll(/<a [^>]*href="(\/kafka\/(?!api)[^"?#]*)"/g))
      if (to.includes('proxied') || !/\/(topics|groups)\//.test(to)) linked.add(to)
  }
  assert.ok(linked.size > 15)
})
