import assert from 'node:assert/strict'
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { SchemaRegistry } from '../src/index.ts'
import { startFakeRegistry } from './fake-registry.ts'
import { scripted, stored } from './scripted-registry.ts'

const schema = '{"type":"record","name":"Order","fields":[{"name":"total","type":"int"}]}'
const other = '{"type":"string"}'

test('a schema is registered once, and found by id, by version, as the latest and by its text', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const id = await registry.register('orders-value', { schema })
  assert.equal(await registry.register('orders-value', { schema }, { normalize: true }), id)
  assert.equal(await registry.register('orders-value', { schema: other }), id + 1)
  const first = { id, subject: 'orders-value', version: 1, schemaType: 'AVRO', schema, references: [] }
  assert.deepEqual(await registry.getById(id), { schemaType: 'AVRO', schema, references: [] })
  assert.deepEqual(await registry.getVersion('orders-value', 1), first)
  assert.deepEqual(await registry.lookup('orders-value', { schema }), first)
  assert.equal((await registry.getLatest('orders-value')).schema, other)
  assert.deepEqual(await registry.versions('orders-value'), [1, 2])
  assert.deepEqual(await registry.subjects(), ['orders-value'])
  assert.deepEqual(await registry.checkCompatibility('orders-value', { schema }), { isCompatible: true, messages: [] })
  fake.isCompatible = false
  assert.deepEqual(await registry.checkCompatibility('orders-value', { schema }), {
    isCompatible: false,
    messages: ['it says no']
  })
  await registry.deleteVersion('orders-value', 2)
  assert.deepEqual(await registry.deleteSubject('orders-value', { permanent: true }), [1])
  assert.deepEqual(await registry.subjects(), [])
  assert.ok(fake.requests.includes('POST /subjects/orders-value/versions?normalize=true'))
  assert.ok(fake.requests.includes('DELETE /subjects/orders-value?permanent=true'))
})

test('names with any character reach the registry unchanged', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: `${fake.url}/` })
  await registry.register('a/b?c=%d', { schema })
  assert.deepEqual(await registry.subjects(), ['a/b?c=%d'])
})

test('a refusal of the registry is an error with its status and code, and is not retried', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const refused = { code: 'REGISTRY_REFUSED', status: 404, errorCode: 40401, retriable: false }
  await assert.rejects(registry.getLatest('no-such-subject'), refused)
  assert.equal(fake.requests.length, 1)
})

test('a server without a registry path is distinguished from a registry without the subject', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  const absent = await registry.getLatest('absent').catch((error) => error)
  assert.equal(absent.errorCode, 40401)
  assert.doesNotMatch(absent.message, /at this path/)
  const elsewhere = {
    status: 404,
    message: /There is no schema registry at this path: Apicurio, for example, uses \/apis\/ccompat\/v7$/
  }
  for (const body of [
    '<html></html>',
    { error_code: 0, message: 'Not Found' },
    { title: 'NotFoundException', status: 404 }
  ]) {
    fake.intercept = () => ({ status: 404, body })
    await assert.rejects(registry.subjects(), elsewhere)
  }
})

test('credentials are sent as basic or bearer, and no message shows them', async () => {
  await using fake = await startFakeRegistry()
  await new SchemaRegistry({ url: fake.url, auth: { username: 'alice', password: 'pässword' } }).subjects()
  assert.equal(fake.headers[0].authorization, `Basic ${Buffer.from('alice:pässword').toString('base64')}`)
  await new SchemaRegistry({
    url: fake.url,
    auth: { bearer: async () => 'token-1' },
    headers: { 'target-sr-cluster': 'lsrc-1' }
  }).subjects()
  assert.equal(fake.headers[1].authorization, 'Bearer token-1')
  assert.equal(fake.headers[1]['target-sr-cluster'], 'lsrc-1')
  fake.intercept = () => ({ status: 401, body: { error_code: 401, message: 'Unauthorized' } })
  const error = await new SchemaRegistry({ url: fake.url, auth: { bearer: 'secret' } }).subjects().catch((each) => each)
  assert.equal(error.status, 401)
  assert.doesNotMatch(`${error.stack}`, /secret/)
  assert.throws(
    () => new SchemaRegistry({ url: 'http://user:secret%@localhost:8081' }),
    (each: Error) => !each.message.includes('secret')
  )
})

test('on a server error the next address is tried, and from then on asked first', async () => {
  await using broken = await startFakeRegistry()
  await using fake = await startFakeRegistry()
  broken.intercept = () => ({ status: 503, body: '<html>no registry here</html>' })
  const registry = new SchemaRegistry({ url: [broken.url, fake.url], retryBackoffMs: 1 })
  await registry.subjects()
  await registry.subjects()
  assert.equal(broken.requests.length, 1)
  assert.equal(fake.requests.length, 2)
  fake.intercept = broken.intercept
  await assert.rejects(registry.subjects(), { code: 'REGISTRY_REFUSED', status: 503, retriable: true })
  // Four rounds over both.
  assert.equal(broken.requests.length, 5)
  assert.equal(fake.requests.length, 6)
})

test('a transient error is retried', async () => {
  await using fake = await startFakeRegistry()
  let failures = 2
  fake.intercept = () =>
    failures-- > 0 ? { status: 500, body: { error_code: 50003, message: 'Error while forwarding' } } : undefined
  const registry = new SchemaRegistry({ url: fake.url, retryBackoffMs: 1 })
  assert.equal(await registry.register('s', { schema }), 1)
  assert.equal(fake.requests.length, 3)
})

test('a deletion is not repeated at an address that confirmed it', async () => {
  await using fake = await startFakeRegistry()
  fake.intercept = () => ({ status: 500, body: {} })
  await assert.rejects(new SchemaRegistry({ url: fake.url, retryBackoffMs: 1 }).deleteSubject('s'), { status: 500 })
  assert.equal(fake.requests.length, 1)
})

test('a registry that is down, or never responds, is an error in bounded time', async (t) => {
  const closed = await startFakeRegistry()
  await closed[Symbol.asyncDispose]()
  const down = new SchemaRegistry({ url: closed.url, retries: 2, retryBackoffMs: 1 })
  await assert.rejects(down.subjects(), {
    code: 'REGISTRY_UNREACHABLE',
    retriable: true,
    message: /127\.0\.0\.1.*ECONNREFUSED/
  })
  await using silent = await startFakeRegistry()
  silent.intercept = () => 'hang'
  // The client's requests are counted, because on a busy machine one may time out before the server has read it.
  const onRequest = t.mock.fn()
  subscribe('http.client.request.created', onRequest)
  t.after(() => unsubscribe('http.client.request.created', onRequest))
  const begin = performance.now()
  const attempts = new SchemaRegistry({ url: silent.url, requestTimeoutMs: 50, retries: 1, retryBackoffMs: 1 })
  await assert.rejects(attempts.subjects(), { code: 'REGISTRY_UNREACHABLE' })
  assert.equal(onRequest.mock.callCount(), 2)
  const whole = new SchemaRegistry({ url: silent.url, timeoutMs: 100, retries: 1_000, retryBackoffMs: 1_000 })
  await assert.rejects(whole.subjects(), { code: 'REGISTRY_UNREACHABLE' })
  assert.ok(performance.now() - begin < 9_000)
})

test('a signal ends a call with its own reason', async () => {
  await using fake = await startFakeRegistry()
  fake.intercept = () => 'hang'
  const registry = new SchemaRegistry({ url: fake.url })
  const reason = new Error('enough')
  for (const call of [
    (signal: AbortSignal) => registry.subjects({ signal }),
    (signal: AbortSignal) => registry.getById(1, { signal })
  ]) {
    const controller = new AbortController()
    const pending = call(controller.signal)
    controller.abort(reason)
    await assert.rejects(pending, reason)
  }
})

test('unexpected responses are typed errors', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  for (const body of ['', 'null', '[]', '{"id":-1}', '{"id":"1"}', '{"id":4294967296}', 'no json']) {
    fake.intercept = () => ({ status: 200, body })
    for (const call of [
      () => registry.register('s', { schema }),
      () => registry.getById(7),
      () => registry.getVersion('s', 1)
    ])
      await assert.rejects(call, { code: /SCHEMA_INVALID|REGISTRY_REFUSED/ }, body)
  }
  fake.intercept = () => ({ status: 200, body: { schema: 'x', schemaType: 'THRIFT' } })
  await assert.rejects(registry.getById(7), { code: 'SCHEMA_INVALID', message: /THRIFT/ })
})

test('an endless response is cut off, and redirects and proxies are followed', async () => {
  const chunk = Buffer.alloc(1024 * 1024, ' ')
  const server = createServer((request, response) => {
    if (request.url === '/elsewhere' || request.url?.startsWith('http:')) return void response.end(`["${request.url}"]`)
    if (request.url === '/subjects?deleted=true') return void response.writeHead(307, { location: '/elsewhere' }).end()
    const more = (): void => {
      while (!response.destroyed && response.write(chunk));
      if (!response.destroyed) response.once('drain', more)
    }
    more()
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const registry = new SchemaRegistry({ url, retries: 0 })
  await assert.rejects(registry.subjects(), { code: 'REGISTRY_UNREACHABLE', message: /longer than 16777216 bytes/ })
  assert.deepEqual(await registry.subjects({ deleted: true }), ['/elsewhere'])
  assert.deepEqual(await new SchemaRegistry({ url: `${url}/a`, proxy: url }).subjects(), [`${url}/a/subjects`])
  const fetching = new SchemaRegistry({ url, retries: 0, fetch })
  await assert.rejects(fetching.subjects(), { code: 'REGISTRY_UNREACHABLE', message: /more than 16777216 bytes/ })
  server.closeAllConnections()
  await new Promise((resolve) => server.close(resolve))
})

test('a schema is fetched once for concurrent callers, and at most cacheSize schemas are kept', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url, cacheSize: 2 })
  for (const name of ['a', 'b', 'c'])
    await registry.register('s', { schema: `{"type":"record","name":"${name}","fields":[]}` })
  const fetched = () =>
    fake.requests.filter((each) => each.startsWith('GET /schemas')).map((each) => each.split('/').at(-1))
  await Promise.all([registry.getById(1), registry.getById(1), registry.getById(2)])
  await registry.getById(1)
  assert.deepEqual(fetched(), ['1', '2'])
  await registry.getById(3)
  await registry.getById(1)
  await registry.getById(2)
  assert.deepEqual(fetched(), ['1', '2', '3', '2'])
})

test('a failure is not cached', async () => {
  await using fake = await startFakeRegistry()
  const registry = new SchemaRegistry({ url: fake.url })
  await assert.rejects(registry.getById(1), { errorCode: 40403 })
  await registry.register('s', { schema })
  assert.equal((await registry.getById(1)).schema, schema)
})

test('invalid settings are refused', () => {
  for (const options of [
    { url: [] },
    { url: 'localhost:8081' },
    { url: 'ftp://x' },
    { url: 'http://x', timeoutMs: 0 },
    { url: 'http://x', cacheSize: 0 },
    { url: 'http://x', retries: -1 }
  ])
    assert.throws(() => new SchemaRegistry(options), { code: 'CONFIG_INVALID' }, JSON.stringify(options))
})

test('only an absence counts as an empty result, and only a lasting refusal lets an id be found without its subject', async () => {
  const calls: [(registry: SchemaRegistry) => Promise<unknown>, tolerated: number[]][] = [
    [(registry) => registry.subjectsById(1), [40403]],
    [(registry) => registry.idsByGuid('g'), [40403]],
    [(registry) => registry.alias('s'), [40403]],
    [(registry) => registry.compatibilityLevel('s'), [40403]],
    [(registry) => registry.clusterId(), [40403, 404]],
    [(registry) => registry.getById(1, { subject: 's' }), [40403, 404, 40301]],
    [(registry) => registry.getById(1, { subject: ':.c:s' }), []],
    [
      (registry) =>
        registry.resolve({ schemaType: 'AVRO', schema: '', references: [{ name: 'r', subject: 's', version: 1 }] }),
      [40403]
    ],
    [(registry) => registry.setCompatibilityLevel('s', { level: 'FULL' }), []],
    [(registry) => registry.deleteVersion('s', 1), []]
  ]
  for (const [call, tolerated] of calls)
    for (const failure of [40403, 404, 40301, 503, new Error('reset')]) {
      const { registry } = scripted((request) =>
        /ids\/1$|versions\/1\?deleted=true$/.test(request) ? stored(1) : failure
      )
      const [{ status }] = await Promise.allSettled([call(registry)])
      assert.equal(status === 'fulfilled', tolerated.includes(failure as number), `${call} after ${failure}`)
    }
})

test('the options of a call reach the registry, and a check without a verdict is not an approval', async () => {
  const { registry, requests } = scripted((request) => (/DELETE|ids/.test(request) ? [] : stored(2)))
  const schema = { schema: '"int"' }
  await registry.deleteSubject('s')
  await registry.deleteSubject('s', { permanent: true })
  await registry.deleteVersion('s', 'latest', { permanent: true })
  await registry.lookup('s', schema, { normalize: true, deleted: true })
  await registry.subjectsById(1, { subject: ':.c:s' })
  assert.equal((await registry.checkCompatibility('s', schema, { version: 'all' })).isCompatible, false)
  assert.deepEqual(requests, [
    'DELETE /subjects/s',
    'DELETE /subjects/s?permanent=true',
    'DELETE /subjects/s/versions/latest?permanent=true',
    'POST /subjects/s?normalize=true&deleted=true',
    'GET /schemas/ids/1/subjects?deleted=true&subject=:.c:s',
    'POST /compatibility/subjects/s/versions?verbose=true'
  ])
})

test('a caller that gives up leaves a shared request to the others', async () => {
  const { registry, requests } = scripted(() => stored(1))
  const abort = new AbortController()
  const waits = [abort, { signal: AbortSignal.abort() }, {}].map((options) => registry.getById(1, options))
  abort.abort()
  const outcomes = (await Promise.allSettled(waits)).map(({ status }) => status)
  assert.deepEqual(outcomes, ['rejected', 'rejected', 'fulfilled'])
  assert.equal(requests.length, 1)
})

test('a version with a wrong field is refused, and references have their own versions and contexts, and a limit', async () => {
  for (const wrong of [
    { id: -1 },
    { id: 2 ** 31 },
    { id: '1' },
    { subject: 1 },
    { version: '1' },
    { schema: 1 },
    { references: [{}] }
  ])
    await assert.rejects(scripted(() => stored(1, wrong)).registry.getLatest('s'), { code: 'SCHEMA_INVALID' })
  const reference = (subject: string, version: number, name = subject + version) => ({ name, subject, version })
  const { registry } = scripted((schema) =>
    stored(1, { schema, references: schema.includes('outer') ? [reference('r', 1, 'inner')] : [] })
  )
  const resolve = (...references: ReturnType<typeof reference>[]) =>
    registry.resolve({ schemaType: 'AVRO', schema: '', references })
  const { imports } = await resolve(reference('r', 1), reference('r', 2), reference(':.c:outer', 1))
  assert.deepEqual(
    imports.map(({ schema }) => schema.replace(/GET .subjects.|versions./g, '')),
    ['r/1', 'r/2', ':.c:r/1', ':.c:outer/1']
  )
  await assert.rejects(
    resolve(...Array.from({ length: 1001 }, (_, at) => reference('r', 1, String(at)))),
    /more than 1000/
  )
})

test('each GUID has its own cached schema', async () => {
  const { registry, requests } = scripted((request) => ({ schema: request.at(-1) }))
  for (const guid of 'abab') assert.equal((await registry.getById(guid)).schema, guid)
  assert.equal(requests.length, 2)
})

test('a list with one wrong entry is refused, and so is a response that is not a list', async () => {
  for (const response of [[1, 'two'], {}])
    await assert.rejects(scripted(() => response).registry.versions('s'), { code: 'SCHEMA_INVALID' })
})
