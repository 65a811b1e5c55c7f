import assert from 'node:assert/strict'
import { test } from 'node:test'
import { JsonConverter, type Settings } from '@odradek/connect'
import { type SimulatedCluster, withCluster } from '@odradek/testkit/cluster'
import type { HttpRequest } from '@odradek/world'
import { openSink, type Response } from './sinks.ts'

const URL = 'http://127.0.0.1:1'
const values = (...given: string[]) => given.map((value) => ({ value }))
const open = (settings: Settings, respond: (request: HttpRequest) => Response = () => ({ status: 200 })) =>
  openSink('io.confluent.connect.http.HttpSinkConnector', { 'http.api.url': URL, ...settings }, respond)

test("bodies are Java's text or JSON, alone or in batches", async () => {
  const { schema, value } = new JsonConverter({ 'schemas.enable': 'false' }).toConnect(Buffer.from('{"n":[10.0]}'))
  const json = { 'request.body.format': 'JSON' }
  for (const [settings, bodies] of [
    [{}, ['{n=[10.0]}', 'a']],
    [{ 'batch.max.size': '2', 'batch.prefix': '< ', 'batch.suffix': '>' }, ['< {n=[10.0]},a>']],
    [json, ['[{"n":[10.0]}]', '["a"]']],
    [{ ...json, 'batch.max.size': '9' }, ['[{"n":[10.0]},"a"]']],
    [{ ...json, 'batch.json.as.array': 'false' }, ['{"n":[10.0]}', '"a"']]
  ] as const) {
    const run = await open(settings)
    await run.write([{ valueSchema: schema, value }, { value: null }, { value: 'a' }])
    assert.deepEqual(run.bodies(), bodies)
  }
})

test('a record chooses its URL, and its delete stays in order', async () => {
  const run = await open({
    'http.api.url': `${URL}/\${topic}/\${key}`,
    'request.method': 'put',
    'batch.max.size': '9',
    'behavior.on.null.values': 'delete',
    'behavior.on.error': 'log'
  })
  const keys = ['a/?', 'a/?', 'a/?', '..', null, 'b']
  await run.write(keys.map((key, at) => ({ key, value: at === 2 ? null : at })))
  assert.deepEqual(
    run.requests.map(({ method, url, body }) => `${method} ${url.slice(URL.length)} ${body}`),
    ['PUT /t/a%2F%3F 0,1', 'DELETE /t/a%2F%3F undefined', 'PUT /t/b 5']
  )
  assert.match(run.warnings.join(), /^t-0@3 is skipped.*t-0@4 is skipped/)
  const nested = await open({ 'http.api.url': `${URL}/?id=\${user.id}` })
  await nested.write([{ value: { user: { id: 7 } } }])
  assert.equal(nested.requests[0].url, `${URL}/?id=7`)
})

test("a record's headers are sent, but replace neither those of the settings nor those of the connection", async () => {
  const login = { 'auth.type': 'basic', 'connection.user': 'u', 'connection.password': 'p' }
  const run = await open({ ...login, headers: 'Content-Type: a/b|X-Time:1:2' })
  const header = (name: string, value = 'x') => ({ name, schema: null, value })
  const ofConnection = 'Host Content-Length Transfer-Encoding Connection Keep-Alive Upgrade Expect TE Trailer Proxy-A'
  const names = ['Trace', ...ofConnection.split(' '), 'Authorization', 'content-type']
  await run.write([{ value: 'a', headers: names.map((name) => header(name)) }])
  const expected = { trace: 'x', authorization: 'Basic dTpw', 'content-type': 'a/b', 'x-time': '1:2' }
  assert.deepEqual(run.requests[0].headers, expected)
  await assert.rejects(run.write([{ value: 'a', headers: [header('a', 'x\r\nHost: y')] }]), /DropHeaders/)
})

test('the listed statuses are retried, and behavior.on.error skips only a record that is at fault', async () => {
  const respond = ({ body }: HttpRequest): Response => ({ status: Number(body) })
  const strict = await open({ 'errors.tolerance': 'all' }, respond)
  await assert.rejects(strict.write(values('400')), /HTTP 400/)
  assert.equal(strict.requests.length, 6)
  const run = await open(
    { 'behavior.on.error': 'log', 'retry.on.status.codes': '409,502-', 'max.retries': '1' },
    respond
  )
  await run.write(values('400', '409', '500', '200'))
  assert.deepEqual(run.bodies(), ['400', '409', '409', '500', '200'])
  assert.equal(run.warnings.length, 3)
  for (const status of ['401', '404', '503']) await assert.rejects(run.write(values(status)), new RegExp(status))
})

test('a token is requested with the names of Confluent', async () => {
  const client = { 'oauth2.client.id': 'i', 'oauth2.client.secret': 's', 'oauth2.client.auth.mode': 'URL' }
  const settings = { ...client, 'auth.type': 'OAUTH2', 'oauth2.token.url': URL, 'oauth2.token.property': 'own' }
  const run = await open(settings, () => ({ status: 200, body: { own: 'x' } }))
  await run.write(values('a'))
  assert.equal(run.bodies()[0], 'grant_type=client_credentials&scope=any&client_id=i&client_secret=s')
  assert.deepEqual(
    run.requests.map(({ headers }) => headers.authorization),
    [undefined, 'Bearer x']
  )
})

test('settings that are invalid or not served are refused by name', async () => {
  for (const [name, value] of Object.entries({
    'http.api.url': `http://\${key}/`,
    headers: 'secret',
    'regex.patterns': 'a',
    'batch.key.pattern': `\${key}`,
    'oauth2.jwt.enabled': 'true',
    'connection.disallow.local.ips': 'true',
    'retry.on.status.codes': '4xx'
  }))
    await assert.rejects(open({ [name]: value }), ({ message }: Error) => message.includes(`configuration ${name}:`))
  await assert.rejects(open({ 'reporter.error.topic.name': 'errors' }), /reporter.bootstrap.servers/)
})

test('a delete names its key even when the URL has none, and never goes to the whole collection', async () => {
  for (const [path, deleted] of [
    ['/all', '/all/a%2F'],
    ['/all/?v=1', '/all/a%2F?v=1'],
    [`/\${topic}`, '/t/a%2F']
  ]) {
    const run = await open({ 'http.api.url': URL + path, 'behavior.on.null.values': 'delete' })
    await run.write([{ key: 'a/', value: null }])
    await assert.rejects(run.write([{ key: null, value: null }]), /no value for/)
    assert.deepEqual(
      run.requests.map(({ url }) => url),
      [URL + deleted]
    )
  }
})

test('a 404 blames a record that chooses its URL, and a failure stops the records for other URLs', async () => {
  const settings = {
    'http.api.url': `${URL}/\${key}`,
    'behavior.on.error': 'log',
    'max.retries': '0',
    'batch.max.size': '9'
  }
  const run = await open(settings, ({ body }) => ({ status: Number(body) }))
  await assert.rejects(run.write(['404', '401', '200'].map((key) => ({ key, value: key }))), /401/)
  assert.deepEqual(run.bodies(), ['404', '401'])
  assert.equal(run.warnings.length, 1)
  const strict = await open({ 'behavior.on.null.values': 'fail' })
  await assert.rejects(strict.write([{ value: 'a' }, { value: null }]), /has no value/)
  await assert.rejects(
    strict.write([{ value: 'b', headers: [{ name: 'a b', schema: null, value: '' }] }]),
    /DropHeaders/
  )
  assert.deepEqual(strict.bodies(), ['a'])
})

/** The body of a request is the status of its response. */
async function openWithReports(cluster: SimulatedCluster, settings: Settings = {}) {
  const all = {
    name: 'c',
    'http.api.url': 'http://user:secret@127.0.0.1:1',
    'reporter.bootstrap.servers': cluster.brokers.join(),
    'behavior.on.error': 'log',
    'retry.on.status.codes': '503',
    'max.retries': '1',
    'batch.max.size': '2',
    ...settings
  }
  const respond = ({ body }: HttpRequest) => ({ status: Number.parseInt(String(body), 10), body: 7 })
  return openSink('io.confluent.connect.http.HttpSinkConnector', all, respond, cluster.machine('worker'))
}

async function lastErrorHeaders(cluster: SimulatedCluster): Promise<string[]> {
  return (await cluster.read('c-error')).at(-1)?.headers.map(({ key, value }) => `${key}=${value}`) ?? []
}

test('the last response to each record is reported once, without the login in the URL', () =>
  withCluster({}, async (cluster) => {
    const run = await openWithReports(cluster)
    await run.write(values('400', '200'))
    for (const status of ['401', '503']) await assert.rejects(run.write(values(status, status)))
    await run.sink.flush?.()

    const error = (status: number) => `"${URL}/ responds with HTTP ${status}: 7"`
    assert.deepEqual(await cluster.values('c-error'), [400, 401, 401, 503, 503].map(error))
    assert.deepEqual(await cluster.values('c-success'), ['"7"'])
    const headers = ['input_record_offset=1', 'status_code=503', `url=${URL}/`]
    assert.partialDeepStrictEqual(await lastErrorHeaders(cluster), headers)

    const bareSettings = { name: 'bare', 'report.errors.as': 'http_response', 'reporter.result.topic.name': '' }
    const bare = await openWithReports(cluster, bareSettings)
    await bare.write(values('400', '200'))
    await bare.sink.close?.()
    assert.deepEqual(await cluster.values('bare-error'), ['"7"'], 'the close waits for the report')
    assert.deepEqual(await cluster.values('bare-success'), [])
  }))

test('writes wait for room in the producer of reports, and a lost report fails every flush', () =>
  withCluster({}, async (cluster) => {
    const small = { 'reporter.producer.buffer.memory': '4096', 'reporter.producer.batch.size': '512' }
    const { write, sink } = await openWithReports(cluster, small)
    let isWritten = false
    const held = cluster.before('Produce', () => cluster.sleep(1000).then(() => assert.equal(isWritten, false)))
    await write(values(...Array(100).fill('200')))
    isWritten = true
    await held
    await sink.flush?.()
    assert.equal((await cluster.values('c-success')).length, 100)

    cluster.inject('Produce', { error: 'TOPIC_AUTHORIZATION_FAILED', times: 1 })
    await write(values('200'))
    for (const _ of ['first', 'second']) await assert.rejects(async () => sink.flush?.(), /not written to c-success/)
  }))

test('a refused topic of reports leaves no client, and one that another task has just created is used', () =>
  withCluster({}, async (cluster) => {
    cluster.inject('CreateTopics', { error: 'POLICY_VIOLATION', times: 1 })
    await assert.rejects(openWithReports(cluster), { code: 'POLICY_VIOLATION' })
    assert.equal(await cluster.machine('worker').openConnections(), 0)

    void cluster.before('CreateTopics', () => cluster.createTopics({ 'c-success': 1 }))
    // The producer would refuse this provider, if it got it.
    const { write, sink } = await openWithReports(cluster, { 'reporter.producer.config.providers': 'unknown' })
    await write(values('200'))
    await sink.flush?.()
    assert.deepEqual(await cluster.values('c-success'), ['"7"'])
  }))

test('the report of a large record fits into a record, and names the topic that it was read from', () =>
  withCluster({}, async (cluster) => {
    const { write, sink } = await openWithReports(cluster)
    await write([{ value: '400'.padEnd(1 << 20), topic: 'routed', originalTopic: 't' }])
    await sink.flush?.()
    assert.ok((await lastErrorHeaders(cluster)).includes('input_record_topic=t'))
  }))

test('a header of a record does not replace the token', async () => {
  const settings = {
    'auth.type': 'OAUTH2',
    'oauth2.token.url': URL,
    'oauth2.client.id': 'i',
    'oauth2.client.secret': 's'
  }
  const run = await open(settings, () => ({ status: 200, body: { access_token: 't' } }))
  await run.write([{ value: 'a', headers: [{ name: 'Authorization', schema: null, value: 'other' }] }])
  assert.equal(run.requests[1].headers.authorization, 'Bearer t')
})
