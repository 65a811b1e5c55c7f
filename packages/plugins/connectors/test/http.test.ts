import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { test } from 'node:test'
import { RetriableError, type Settings, type SinkConnector, writeTo } from '@odradek/connect'
import { ownConnectors } from '@odradek/server/connect/own-connectors'
import { assertFields } from '@odradek/testkit/assert-fields'
import type { HttpRequest } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { openSink, type Response } from './sinks.ts'

const AIVEN = 'io.aiven.kafka.connect.http.HttpSinkConnector'
const tolerant = { 'errors.tolerance': 'all' }
const values = (...given: string[]) => given.map((value) => ({ value }))
const open = (
  settings: Settings,
  respond: (request: HttpRequest) => Response = () => ({ status: 200 }),
  name = 'HttpSink'
) => openSink(name, { 'http.url': 'http://user:secret@127.0.0.1:1/x', ...settings }, respond)

test('values are posted as lists; when a list is refused only its invalid values are rejected', async () => {
  const login = { 'http.authorization.type': 'static', 'http.headers.authorization': 'Bearer x' }
  const run = await open({ ...tolerant, ...login, 'batching.enabled': 'True' }, ({ body }) => ({
    status: String(body).includes('"n":2') ? 422 : 200
  }))
  await run.write([{ value: { n: 1 } }, { value: { n: 2 } }, { value: '1,2' }, { value: null }])
  assert.deepEqual(run.bodies(), ['[{"n":1},{"n":2},"1,2"]', '[{"n":1}]', '[{"n":2}]', '["1,2"]'])
  assert.deepEqual(run.requests[0].headers, { authorization: 'Bearer x', 'content-type': 'application/json' })
  assert.deepEqual(run.rejected, [1])
})

test('a status that does not blame the record stops the task, even when errors are tolerated', async () => {
  for (const name of ['HttpSink', AIVEN])
    for (const status of [302, 401, 402, 404, 410, 415, 431]) {
      const run = await open(tolerant, () => ({ status }), name)
      await assert.rejects(run.write(values('x')), new RegExp(`HTTP ${status}`))
      assert.deepEqual(run.rejected, [])
    }
})

test('a busy server is waited for as long as it asks, and delivered records are not sent again', async () => {
  const responses: Response[] = [
    { status: 200 },
    { status: 429, headers: { 'retry-after': '120' } },
    { status: 503, headers: { 'retry-after': new Date(150_000).toUTCString() } },
    { status: 502 },
    { status: 200 }
  ]
  const run = await open({}, () => responses.shift() as Response)
  await run.write(values('a', 'b'))
  assert.deepEqual(run.waitsMs, [120_000, 30_000, 4000])
  assert.deepEqual(run.bodies(), ['a', 'b', 'b', 'b', 'b'])
})

test('max.retries and errors.retry.timeout end an outage with the task, without skipping or showing secrets', async () => {
  const limits: [Settings, number[]][] = [
    [{ 'max.retries': '2' }, [1000, 2000]],
    [{ 'errors.retry.timeout': '2500' }, [1000, 1500]]
  ]
  for (const [limit, waitsMs] of limits) {
    const run = await open({ ...tolerant, ...limit }, () => ({ status: 503 }))
    await assert.rejects(run.write(values('x')), /^Error: 127.0.0.1:1 responds with HTTP 503; \S+ ends the retries/)
    assert.deepEqual(run.waitsMs, waitsMs)
    assert.deepEqual(run.rejected, [])
  }
})

test('a record that alone keeps getting 500 is rejected, and a server that fails for all stops the task', async () => {
  const settings: Settings[] = [
    { 'max.retries': '1' },
    { 'errors.retry.timeout': '10' },
    { 'batching.enabled': 'true' }
  ]
  for (const limit of settings) {
    const run = await open({ ...tolerant, ...limit }, ({ body }) => ({
      status: String(body).includes('bad') ? 500 : 200
    }))
    await run.write(values('a', 'bad', 'b', 'bad'))
    assert.deepEqual(run.rejected, [1, 3])
  }
  const broken = await open({ ...tolerant, 'max.retries': '0' }, () => ({ status: 500 }))
  await assert.rejects(broken.write(values(...'abcdefghijkl')), /10 records in a row/)
  assert.deepEqual(broken.rejected, [])
})

test("Aiven's class has Aiven's defaults: lines, no content type, one retry after any error, and no tombstones", async () => {
  const statuses = [404, 200]
  const settings = { 'batching.enabled': 'true', 'http.headers.additional': 'X-Shop:a, X-Url:http://b' }
  const run = await open(settings, () => ({ status: statuses.shift() ?? 200 }), AIVEN)
  await run.write([{ value: 'a b' }, { value: { n: 1 } }])
  assert.equal(run.bodies()[1], 'a b\n{"n":1}\n')
  assert.deepEqual(run.waitsMs, [3000])
  assert.deepEqual(run.requests[0].headers, { 'x-shop': 'a', 'x-url': 'http://b' })
  await assert.rejects(run.write([{ value: null }]), /no value/)
  const framed = await open({ ...settings, 'batch.prefix': '<', 'batch.separator': ' ', 'batch.suffix': '' })
  await framed.write(values('a', 'b'))
  assert.deepEqual(framed.bodies(), ['<a b'])
})

test('a token is kept until it expires, and a failing token server blames no record', async () => {
  const settings = {
    ...tolerant,
    'max.retries': '0',
    'http.authorization.type': 'oauth2',
    'oauth2.access.token.url': 'http://127.0.0.1:1/token',
    'oauth2.client.id': 'id',
    'oauth2.client.secret': 'secret',
    'oauth2.client.scope': 'a b'
  }
  let tokens = 0
  const run = await open(settings, ({ url, headers, body }) => {
    if (url.endsWith('token')) return { status: 200, body: { access_token: `t${++tokens}` } }
    return { status: body === 'c' && headers.authorization === 'Bearer t1' ? 401 : 200 }
  })
  await run.write(values('a', 'b', 'c'))
  const form = 'grant_type=client_credentials&scope=a+b'
  assert.deepEqual(run.bodies(), [form, 'a', 'b', 'c', form, 'c'])
  assert.equal(run.requests[0].headers.authorization, `Basic ${btoa('id:secret')}`)
  await assert.rejects((await open(settings, () => ({ status: 500 }))).write(values('a')), /no token/)
})

test('wrong, unsupported and misspelled settings are refused by name, and other unknown ones reported', async () => {
  const wrong = {
    'batch.max.size': '0',
    'http.proxy.host': 'a b',
    'http.header.additional': 'a:b',
    'http.headers.additional': 'a'
  }
  for (const [name, value] of Object.entries(wrong))
    await assert.rejects(open({ [name]: value }), new RegExp(`configuration ${name}:`))
  assert.deepEqual((await open({ colour: 'red', 'tasks.max': '1' })).warnings, [
    'these settings are unknown and have no effect: colour'
  ])
})

test('requests go through the proxy of the settings', async () => {
  const run = await open({ 'http.proxy.host': 'p', 'http.proxy.port': '3128' })
  await run.write(values('a'))
  assert.equal(run.requests[0].proxy, 'http://p:3128/')
})

test('requests share a connection, and one that the server has dropped is not a failure', async () => {
  const ports: unknown[] = []
  await using server = createServer((request, response) => {
    if (ports.push(request.socket.remotePort) === 3) request.socket.destroy()
    else request.resume().on('end', () => response.end())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const sink = ownConnectors(createNodeWorld(), '1').find(({ name }) => name === 'odradek.HttpSink') as SinkConnector
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  await writeTo(sink, { 'http.url': url, 'max.retries': '0' }, values('a', 'b', 'c'))
  assert.equal(ports.length, 4)
  assert.equal(new Set(ports).size, 2)
})

test('a RetriableError from another installation is recognized', async () => {
  const copy = await import(new URL('connector.ts?copy', import.meta.resolve('@odradek/connect')).href)
  assert.notEqual(copy.RetriableError, RetriableError)
  assert.ok(new copy.RetriableError() instanceof RetriableError)
  assert.ok(!(new Error() instanceof RetriableError))
  assert.ok(!(new RetriableError() instanceof class extends RetriableError {}))
})

test('the certificate of a server is checked unless the settings say otherwise', async () => {
  const isChecked = async (settings: Settings) => {
    const { write, requests } = await open({ 'http.url': 'https://127.0.0.1:1/x', ...settings })
    await write(values('a'))
    return requests[0].tls?.rejectUnauthorized ?? true
  }
  assert.deepEqual([await isChecked({}), await isChecked({ 'http.ssl.trust.all.certs': 'true' })], [true, false])
})

const oauth = {
  'http.authorization.type': 'oauth2',
  'oauth2.access.token.url': 'http://127.0.0.1:1/token',
  'oauth2.client.id': 'id',
  'oauth2.client.secret': 'secret'
}

test('a refused client, a broken token and a refused new token end the task, and no message shows a token', async () => {
  for (const [token, error] of [
    [{ status: 401, body: { access_token: 'secret' } }, /rejects the client \(HTTP 401\)$/],
    [{ status: 200, body: { token: 'secret' } }, /has no field access_token$/],
    [{ status: 200, body: { access_token: 'secret' } }, /refuses the request \(HTTP 401\)/]
  ] as const) {
    let requests = 0
    const run = await open({ ...tolerant, ...oauth }, ({ url }) => {
      if (++requests > 2) return { status: 200, body: { access_token: 'other' } }
      return url.endsWith('token') ? token : { status: 401 }
    })
    await assert.rejects(run.write(values('a')), error)
    assert.deepEqual(run.rejected, [])
  }
})

test('a header with a line break is refused without its value', async () => {
  const login = { 'http.authorization.type': 'static', 'http.headers.authorization': 'secret\r\nx: y' }
  await assert.rejects(open(login), /^(?!.*secret).*http.headers.authorization: a header cannot/s)
})

const echo = ({ body }: HttpRequest): Response => ({ status: Number(/\d+/.exec(String(body))) })

test('a record is given up after five retries only for a 500, when errors are tolerated and no limit is set', async () => {
  const cases: [Settings, string, requests: number, RegExp][] = [
    [tolerant, '500', 6, /^0$/],
    [{ ...tolerant, 'max.retries': '7' }, '500', 8, /^0$/],
    [{ ...tolerant, 'errors.retry.timeout': '63000' }, '500', 7, /^0$/],
    [tolerant, '503', 100, /still wait/],
    [tolerant, '408', 100, /still wait/],
    [{}, '500', 100, /still wait/],
    [tolerant, '302', 1, /redirects/]
  ]
  for (const [settings, status, requests, outcome] of cases) {
    const run = await open(settings, echo)
    assert.match(await run.write(values(status)).then(() => run.rejected.join(), String), outcome)
    assert.equal(run.requests.length, requests)
  }
  const strict = await open({ 'max.retries': '0' }, echo)
  await assert.rejects(strict.write(values('500', '200')), /refuses the record/)
  assert.deepEqual(strict.bodies(), ['500'])
})

test('each record has its own retries, and only records with 500 in a row blame the server', async () => {
  const run = await open({ ...tolerant, 'max.retries': '1' }, echo)
  await run.write(values(...Array(9).fill('500'), '200', '500', ...Array(10).fill('400')))
  assert.equal(new Set(run.rejected).size, 20)
  assert.equal(run.rejected.length, 20)
  assert.deepEqual(run.waitsMs, Array(10).fill(1000))
})

test('a refused batch is not sent as a whole again when one of its records has to wait', async () => {
  const statuses = [400, 200, 503]
  const run = await open({ 'batching.enabled': 'true' }, () => ({ status: statuses.shift() ?? 200 }))
  await run.write(values('1', '2', '3'))
  assert.deepEqual(run.bodies(), ['[1,2,3]', '[1]', '[2]', '[2]', '[3]'])
})

test('a suspected poison record waits for its dead letter, and is forgotten with its partition', async () => {
  const run = await open({ ...tolerant, 'max.retries': '0' }, echo)
  await assert.rejects(run.write(values('500', '503')), /503/)
  run.sink.release?.([])
  await run.write(values('200'))
  assert.deepEqual(run.rejected, [])
  run.rejected.push = () => assert.fail('no dead letter')
  await assert.rejects(run.write(values('500')), /no dead letter/)
})

test('a task that is stopped sends no further record', async () => {
  const run = await open({}, () => {
    run.abort.abort()
    return { status: 200 }
  })
  await assert.rejects(run.write(values('a', 'b')), { name: 'AbortError' })
  assert.deepEqual(run.bodies(), ['a'])
})

test('four statuses blame a record, three others and a lost connection are waited for, and no redirect is followed', async () => {
  const run = await open({ ...tolerant, 'max.retries': '0' }, (request) =>
    String(request.body) ? echo(request) : assert.fail('lost')
  )
  await run.write(values('400', '409', '413', '422', '299'))
  for (const status of ['408', '425', '429', ''])
    await assert.rejects(run.write(values(status)), /^(?!.*secret).*max.retries ends/)
  const [{ followsRedirects, timeoutMs, bodyBytesMax }] = run.requests
  assert.deepEqual(run.rejected, [0, 1, 2, 3])
  assert.equal(followsRedirects, undefined)
  assert.equal(timeoutMs, 30_000)
  assert.deepEqual(bodyBytesMax, 64 << 20)
})

test('a busy server of tokens gets its time, and a 500 of it blames no record', async () => {
  const run = await open({ ...tolerant, ...oauth, 'max.retries': '1' }, () => ({
    status: 500,
    headers: { 'retry-after': '9' }
  }))
  await assert.rejects(run.write(values('a')), /no token/)
  assert.deepEqual(run.waitsMs, [9000])
  assert.deepEqual(run.rejected, [])
})

test('no record of a delivered batch is sent again when the next batch has to wait', async () => {
  const statuses = [200, 503]
  const run = await open({ 'batching.enabled': 'true', 'batch.max.size': '2' }, () => ({
    status: statuses.shift() ?? 200
  }))
  await run.write(values('1', '2', '3'))
  assert.deepEqual(run.bodies(), ['[1,2]', '[3]', '[3]'])
})

test('the request for a token has the proxy and the trust of the sink', async () => {
  const settings = {
    ...oauth,
    'http.proxy.host': '127.0.0.1',
    'http.proxy.port': '2',
    'http.ssl.trust.all.certs': 'true'
  }
  const run = await open(settings, () => ({ status: 200, body: { access_token: 't' } }))
  await run.write(values('a'))
  assertFields(run.requests[0], { proxy: 'http://127.0.0.1:2/', tls: { rejectUnauthorized: false } })
})

test('a secret reaches servers that decode it and servers that do not, and the scheme is spelled Bearer', async () => {
  for (const [accepted, tokenRequests] of [
    ['id:a+b c', 2],
    ['id:a%2Bb+c', 3]
  ] as const) {
    let tokens = 0
    const run = await open({ ...oauth, 'oauth2.client.secret': 'a+b c' }, ({ url, headers, body }) => {
      if (!url.endsWith('token')) return { status: headers.authorization === `Bearer ${body}` ? 200 : 401 }
      if (headers.authorization !== `Basic ${btoa(accepted)}`) return { status: 401 }
      return { status: 200, body: { access_token: `t${++tokens}`, token_type: 'bearer' } }
    })
    await run.write(values('t1', 't2'))
    assert.equal(run.requests.filter(({ url }) => url.endsWith('token')).length, tokenRequests)
  }
})

test("a refusal shows the token endpoint's error code, but not its description", async () => {
  const run = await open(oauth, () => ({ status: 400, body: { error: 'invalid_scope', error_description: 'secret' } }))
  await assert.rejects(run.write(values('a')), /\(HTTP 400, invalid_scope\)$/)
})

test('a 413 with Retry-After is retried five times', async () => {
  const run = await open(tolerant, (request) => ({ ...echo(request), headers: { 'retry-after': '100' } }))
  await run.write(values('413', '200'))
  assert.deepEqual([run.waitsMs, run.rejected], [Array(5).fill(100_000), [0]])
})

test('a Retry-After in asctime form is in GMT, whatever the time zone', async (t) => {
  const { TZ } = process.env
  t.after(() => (TZ === undefined ? delete process.env.TZ : Object.assign(process.env, { TZ })))
  process.env.TZ = 'Asia/Tokyo'
  const responses: Response[] = [{ status: 503, headers: { 'retry-after': 'Thu Jan  1 00:02:00 1970' } }]
  const run = await open({}, () => responses.shift() ?? { status: 200 })
  await run.write(values('a'))
  assert.deepEqual(run.waitsMs, [120_000])
})
