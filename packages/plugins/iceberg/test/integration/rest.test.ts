// The client of the REST catalog against what the specification, and public reports on Glue and Polaris, let a catalog
// do.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { AwsCredentialsSource } from '@odradek/aws'
import { RetriableError, type Settings } from '@odradek/connect'
import type { HttpRequest } from '@odradek/world'
import { reply } from './support/fake-lake.ts'
import { isCommit, isUpload, VirtualLake } from './support/virtual-task.ts'

const KEYS = { 's3.access-key-id': 'vended', 's3.secret-access-key': 's' }
const refusal = (status: number, message: string) => reply(status, { error: { message, type: 'T', code: status } })
const isConfig = ({ url }: HttpRequest): boolean => url.endsWith('/config')
const isCreation = ({ url }: HttpRequest): boolean => url.endsWith('/tables')
const isLoad = ({ method, url }: HttpRequest): boolean => method === 'GET' && url.endsWith('/tables/t')
const delegation = ({ headers }: HttpRequest) => headers['x-iceberg-access-delegation']
const lacksKeys = (t: TestContext) =>
  t.mock.method(AwsCredentialsSource.prototype, 'get', () => Promise.reject(new Error('no keys')))

function last(lake: VirtualLake, matches: (request: HttpRequest) => boolean): HttpRequest {
  return lake.requests.findLast(matches) ?? assert.fail('there was no such request')
}

test("the catalog's configuration can add headers and a token, and can omit the creation of namespaces", async () => {
  const { lake, commit } = await new VirtualLake().open({ 'iceberg.catalog.header.X-A': 'given' })
  const overrides = { prefix: 'p', 'header.X-A': 'overridden', token: 'new' }
  const endpoints = ['POST /v1/{prefix}/namespaces/{namespace}/tables']
  lake.intercept = (request) =>
    isConfig(request) ? reply(200, { overrides, endpoints }) : request.url.endsWith('/namespaces') && reply(501)
  await commit({ id: 0 })
  assert.partialDeepStrictEqual(last(lake, isCommit).headers, { 'x-a': 'overridden', authorization: 'Bearer new' })
})

test("a commit has its table's token and headers, and gets a new token when that has expired", async () => {
  const { lake, commit } = await new VirtualLake().open({ 'iceberg.catalog.token': 'catalog' })
  lake.vended = { config: { token: 'first', 'header.X-Table': 't' } }
  lake.intercept = (request) => {
    if (!isCommit(request) || request.headers.authorization === 'Bearer second') return undefined
    assert.partialDeepStrictEqual(request.headers, { authorization: 'Bearer first', 'x-table': 't' })
    lake.vended = { config: { token: 'second' } }
    return reply(419)
  }
  await commit({ id: 0 })
  assert.equal(last(lake, isLoad).headers.authorization, 'Bearer catalog')
  assert.deepEqual(await lake.ids(), [0])
})

test("a table's token of another type is exchanged", async () => {
  const { lake, commit } = await new VirtualLake().open({ 'iceberg.catalog.token': 'catalog' })
  const type = 'urn:ietf:params:oauth:token-type:jwt'
  const isExchange = ({ url }: HttpRequest) => url.endsWith('/oauth/tokens')
  lake.vended = { config: { [type]: 'subject' } }
  lake.intercept = (request) => isExchange(request) && reply(200, { access_token: 'exchanged' })
  await commit({ id: 0 })
  const form = Object.fromEntries(new URLSearchParams(String(last(lake, isExchange).body)))
  assert.partialDeepStrictEqual(form, { subject_token: 'subject', subject_token_type: type, actor_token: 'catalog' })
  assert.equal(last(lake, isCommit).headers.authorization, 'Bearer exchanged')
})

test('an error has the words of the catalog or of the server of tokens', async () => {
  const scope = reply(400, { error: 'invalid_scope', error_description: 'no such role' })
  for (const [settings, response, message] of [
    [{}, refusal(500, 'the database is full'), /HTTP 500: the database is full/],
    [{ 'iceberg.catalog.credential': 'a:b' }, scope, /invalid_scope: no such role; set iceberg.catalog.scope=/]
  ] as const) {
    const { lake, commit } = await new VirtualLake().open(settings)
    lake.intercept = () => response
    await assert.rejects(commit({ id: 0 }), message)
  }
})

test('a busy catalog is asked again only after the time that it names', async () => {
  for (const matches of [isLoad, isCommit]) {
    const { lake, commit } = await new VirtualLake().open()
    lake.before(matches, () => ({ ...reply(503), headers: { 'retry-after': '3' } }))
    await commit({ id: 0 })
    assert.ok(lake.time.clock.monotonicMs() >= 3000)
  }
})

test("a catalog that wants a table's location gets it from the namespace or the settings, or the setting is reported", async () => {
  const create = async (properties: Settings, settings: Settings = {}) => {
    const { lake, commit } = await new VirtualLake().open(settings)
    const location = () => JSON.parse(String(last(lake, isCreation).body)).location
    lake.intercept = (request) => {
      if (request.url.endsWith('/namespaces/db')) return reply(200, { properties })
      return isCreation(request) && location() === undefined && refusal(400, 'Location information cannot be null')
    }
    return await commit({ id: 0 }).then(location, String)
  }
  assert.equal(await create({ location: 's3://lake/db/' }), 's3://lake/db/t')
  assert.equal(await create({}, { 'iceberg.catalog.new-tables.location': 's3://lake/all' }), 's3://lake/all/db/t')
  assert.match(await create({}), /cannot be null; .* set iceberg.catalog.new-tables.location=/)
})

test('the catalog is asked for keys only when the sink has none, and the header is reported when that is refused', async (t) => {
  const own = await new VirtualLake().open()
  await own.commit({ id: 0 })
  assert.deepEqual(own.lake.requests.filter(delegation), [])
  own.lake.intercept = (request) => isUpload(request) && reply(403)
  await assert.rejects(own.commit({ id: 1 }), /header.X-Iceberg-Access-Delegation=vended-credentials/)

  lacksKeys(t)
  const { lake, commit } = await new VirtualLake().open()
  lake.intercept = (request) => delegation(request) !== undefined && refusal(400, 'cannot vend')
  await assert.rejects(commit({ id: 0 }), /no keys; .*header.X-Iceberg-Access-Delegation=vended-credentials/)
  lake.intercept = (request) => {
    lake.vended = delegation(request) === 'vended-credentials' ? { config: KEYS } : {}
    return undefined
  }
  await commit({ id: 0 })
  assert.match(String(last(lake, isUpload).headers.authorization), /=vended\//)
})

test('the catalog signs for a sink without keys, at the address that it names last', async (t) => {
  lacksKeys(t)
  const { lake, commit } = await new VirtualLake().open()
  const offer = (config: Settings) => {
    const signing = { properties: { a: 'b' }, headers: { 'X-Signer': ['s'] } }
    lake.vended = { config: { 's3.remote-signing-enabled': 'true', ...config }, 'remote-signing-config': signing }
  }
  offer({ 's3.signer.endpoint': 'v1/expired/sign' })
  lake.intercept = ({ url, body, headers }) => {
    if (!url.endsWith('/sign')) return undefined
    offer({})
    if (!url.endsWith('/tables/t/sign')) return reply(403)
    const { uri, method, properties } = JSON.parse(String(body))
    return reply(200, { uri, headers: { Authorization: [`${method} ${properties.a} ${headers['x-signer']}`] } })
  }
  await commit({ id: 0 })
  assert.partialDeepStrictEqual(last(lake, isUpload).headers, { authorization: 'PUT b s' })
  assert.ok('content-md5' in last(lake, isUpload).headers)
})

test('keys that cannot be renewed make the task wait', async (t) => {
  const { commit } = await new VirtualLake().open()
  await commit({ id: 0 })
  lacksKeys(t)
  await assert.rejects(commit({ id: 1 }), RetriableError)
})

test('no file is removed where the catalog forbids deletes, and a bucket at an IP address is in the path', async () => {
  const { lake, commit, maintenance } = await new VirtualLake().open({ 'iceberg.upkeep.snapshots': '1' })
  lake.vended = { config: { 's3.delete-enabled': 'false', 's3.path-style-access': 'false' } }
  for (const id of [0, 1]) await commit({ id })
  await maintenance()
  assert.deepEqual([lake.metadata.snapshots.length, await lake.ids()], [1, [0, 1]])
  assert.ok(lake.requests.every(({ method }) => method !== 'DELETE'))
})
