import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { AwsV4Signer } from 'aws4fetch'
import { isS3Success, type S3Bucket, S3Client, type S3Request } from '../src/s3-client.ts'
import { s3ErrorKind } from '../src/s3-errors.ts'

const credentials = { accessKeyId: 'id', secretAccessKey: 'secret', sessionToken: 'token' }
const region = 'eu-west-1'

async function sign(bucket: S3Bucket, request: Omit<S3Request, 'timeoutMs'>): Promise<HttpRequest> {
  const sent: HttpRequest[] = []
  await new S3Client({
    bucket,
    credentials: { get: async () => credentials, renew: async () => credentials },
    clock: { now: () => 1_700_000_000_000, monotonicMs: () => 0 },
    request: async (given) => {
      sent.push(given)
      return { status: 200, body: Buffer.alloc(0) }
    }
  }).send({ ...request, timeoutMs: 1 })
  return sent[0]
}

test("the default endpoint is in the domain of the region's partition", async () => {
  const domains = {
    'us-gov-west-1': 'amazonaws.com',
    'eu-south-2': 'amazonaws.com',
    'cn-northwest-1': 'amazonaws.com.cn',
    'eusc-de-east-1': 'amazonaws.eu',
    'us-iso-east-1': 'c2s.ic.gov',
    'us-isob-east-1': 'sc2s.sgov.gov',
    'us-isof-south-1': 'csp.hci.ic.gov',
    'eu-isoe-west-1': 'cloud.adc-e.uk'
  }
  for (const [region, domain] of Object.entries(domains)) {
    const { url } = await sign({ name: 'b', region, usesPathStyle: false }, { method: 'GET', key: 'k' })
    assert.equal(url, `https://b.s3.${region}.${domain}/k`)
  }
})

test('requests have the URLs of S3, and the signatures of another signer', async () => {
  const local = { name: 'b', region, endpoint: 'http://127.0.0.1:9000/s3/', usesPathStyle: true }
  const cases: [S3Bucket, Omit<S3Request, 'timeoutMs'>, string][] = [
    [
      { name: 'b', region, usesPathStyle: false },
      { method: 'PUT', key: "a b/ä+(1)*'.log", headers: { 'x-amz-meta-a': ' two  words' }, body: Buffer.from('x') },
      'https://b.s3.eu-west-1.amazonaws.com/a%20b/%C3%A4%2B%281%29%2A%27.log'
    ],
    [
      local,
      { method: 'GET', key: '', query: { uploads: '', prefix: 'a/b c' } },
      'http://127.0.0.1:9000/s3/b?prefix=a%2Fb%20c&uploads='
    ],
    [
      local,
      { method: 'PUT', key: 'k', body: Buffer.from('x'), isPayloadUnsigned: true },
      'http://127.0.0.1:9000/s3/b/k'
    ]
  ]
  for (const [bucket, request, expectedUrl] of cases) {
    const { url, method, headers } = await sign(bucket, request)
    const { authorization, ...others } = headers
    const datetime = '20231114T221320Z'
    const signer = new AwsV4Signer({ ...credentials, service: 's3', region, url, method, headers: others, datetime })
    assert.equal(url, expectedUrl)
    assert.equal(authorization, (await signer.sign()).headers.get('authorization'))
  }
})

const refusal = (status: number, code?: string): HttpResponse => ({
  status,
  body: Buffer.from(code === undefined ? '' : `<Error><Code>${code}</Code></Error>`)
})

function connect(respond: (request: HttpRequest) => HttpResponse) {
  const counts = { requests: 0, renewals: 0 }
  const client = new S3Client({
    bucket: { name: 'b', region, endpoint: 'http://127.0.0.1:1', usesPathStyle: true },
    credentials: {
      get: async () => credentials,
      renew: async () => ({ ...credentials, sessionToken: String(++counts.renewals) })
    },
    clock: { now: () => 1_700_000_000_000, monotonicMs: () => 0 },
    request: async (request) => {
      counts.requests++
      return respond(request)
    }
  })
  return { client, counts }
}

test('the code of an error decides whether keys are renewed and whether a retry can help', async () => {
  const cases: [HttpResponse, string, number][] = [
    [refusal(400, 'RequestTimeout'), 'temporary', 0],
    [refusal(409, 'OperationAborted'), 'temporary', 0],
    [refusal(502), 'temporary', 0],
    [refusal(400, 'InvalidArgument'), 'final', 0],
    [refusal(403, 'InvalidObjectState'), 'final', 0],
    [refusal(501, 'NotImplemented'), 'final', 0],
    [refusal(403, 'RequestTimeTooSkewed'), 'clock', 0],
    [refusal(400, 'ExpiredToken'), 'keys', 1],
    [refusal(400), 'denied', 1],
    [refusal(403), 'denied', 1]
  ]
  for (const [response, kind, renewals] of cases) {
    const { client, counts } = connect(() => response)
    assert.equal(s3ErrorKind(await client.send({ method: 'GET', key: 'k' })), kind)
    assert.deepEqual(counts, { requests: 1 + renewals, renewals })
  }
})

test("requests are signed with the store's time once it has refused this machine's, even without a body", async () => {
  for (const code of ['RequestTimeTooSkewed', undefined]) {
    const { client, counts } = connect(({ headers }) =>
      headers['x-amz-date'] === '20231114T230000Z'
        ? refusal(200)
        : { ...refusal(403, code), headers: { date: 'Tue, 14 Nov 2023 23:00:00 GMT' } }
    )
    for (const key of 'ab') assert.equal((await client.send({ method: 'HEAD', key })).status, 200)
    assert.deepEqual(counts, { requests: 3, renewals: 0 })
  }
})

test('a store that refuses every time gets four requests', async () => {
  const { client, counts } = connect(() => {
    assert.ok(counts.requests <= 4)
    return { ...refusal(403, 'RequestTimeTooSkewed'), headers: { date: 'Tue, 14 Nov 2023 23:00:00 GMT' } }
  })
  assert.equal((await client.send({ method: 'GET', key: 'k' })).status, 403)
  assert.equal(counts.requests, 4)
})

test('a refusal is explained with its remedy', () => {
  const { client } = connect(() => assert.fail())
  const wording = { regionSetting: 'region', bucketSetting: 'bucket', permissions: 'to read' }
  const moved = (to: string) => ({ ...refusal(301), headers: { 'x-amz-bucket-region': to } })
  const rows: [HttpResponse, RegExp][] = [
    [moved('us-west-2'), /set region=us-west-2$/],
    [moved('no.region/'), /^\(HTTP 301\)$/],
    [refusal(307, 'TemporaryRedirect'), /not followed/],
    [refusal(404, 'NoSuchBucket'), /correct bucket$/],
    [refusal(403, 'InvalidObjectState'), /is archived/],
    [refusal(403, 'RequestExpired'), /set the clock/],
    [refusal(400, 'ExpiredToken'), /have expired$/],
    [refusal(403, 'AccessDenied'), /permissions to read$/]
  ]
  for (const [response, remedy] of rows) assert.match(client.explain(response, wording, { method: 'GET' }), remedy)

  const ofSink = { ...wording, encryptionSetting: 'sse', withoutConditionalWrites: 'turn them off' }
  for (const [response, words, headers, remedy] of [
    [refusal(403, 'AccessDenied'), wording, {}, /encryption header, replace that condition/],
    [refusal(403, 'AccessDenied'), ofSink, {}, /encryption header, set sse$/],
    [refusal(403, 'AccessDenied'), ofSink, { 'x-amz-server-side-encryption': 'AES256' }, /permissions to read$/],
    [refusal(501, 'NotImplemented'), ofSink, { 'if-none-match': '*' }, /: turn them off$/],
    [refusal(501, 'NotImplemented'), ofSink, {}, /^\(NotImplemented\)$/]
  ] as const)
    assert.match(client.explain(response, words, { method: 'PUT', headers }), remedy)
  for (const status of [408, 425, 429, 500]) assert.equal(s3ErrorKind(refusal(status)), 'temporary')
  assert.equal(s3ErrorKind(refusal(307, 'TemporaryRedirect')), 'final')
})

/** A client whose store gives these responses, and then accepts. Each request takes a second. */
function scripted(responses: HttpResponse[], { adoptsRegion = true, rotated = {} } = {}) {
  const sent: HttpRequest[] = []
  let current = credentials
  const client = new S3Client({
    bucket: { name: 'b', region, adoptsRegion, usesPathStyle: true },
    credentials: { get: async () => current, renew: async () => (current = { ...credentials, ...rotated }) },
    clock: { now: () => 0, monotonicMs: () => sent.length * 1000 },
    request: async (request) => responses[sent.push(request) - 1] ?? refusal(200)
  })
  return { sent, status: async (more = {}) => (await client.send({ method: 'GET', key: 'k', ...more })).status }
}

const MOVED = { status: 400, body: Buffer.from('<Code>AuthorizationHeaderMalformed</Code><Region>cn-north-1</Region>') }
const at = (minutes: number, response: HttpResponse) => ({
  ...response,
  headers: { date: new Date(minutes * 60_000).toUTCString() }
})

test('one request is cured of its region, time and keys within its deadline, and later ones keep all three', async () => {
  const skewed = {
    status: 403,
    body: Buffer.from('<Code>RequestTimeTooSkewed</Code><ServerTime>1970-01-01T01:00:00Z<')
  }
  const { sent, status } = scripted([MOVED, at(9, skewed), at(60, refusal(400, 'ExpiredToken'))], {
    rotated: { accessKeyId: 'new', sessionToken: 'next' }
  })
  assert.deepEqual(
    [
      await status({ deadlineMs: 2_500 }),
      await status({ expectedBytes: 2_500 }),
      await status({ body: Buffer.alloc(500) })
    ],
    [200, 200, 200]
  )
  assert.deepEqual(
    sent.map(({ timeoutMs }) => timeoutMs),
    [2_500, 1_500, 500, 1, 30_010, 30_002]
  )
  for (const { url, headers } of sent.slice(3)) {
    assert.equal(url, 'https://s3.cn-north-1.amazonaws.com.cn/b/k')
    assert.equal(headers['x-amz-date'], '19700101T010000Z')
    assert.equal(headers['x-amz-security-token'], 'next')
    assert.match(headers.authorization, /Credential=new\/19700101\/cn-north-1\//)
  }
})

test('requests that are refused together are all sent again, although the first has corrected the client', async () => {
  const denied = refusal(403, 'AccessDenied')
  for (const [response, rotated] of [
    [MOVED, {}],
    [at(60, denied), {}],
    [at(-60, denied), {}],
    ...Object.keys(credentials).map((part) => [denied, { [part]: 'new' }] as const)
  ] as const) {
    const { status } = scripted([response, response], { rotated })
    assert.deepEqual(await Promise.all([status(), status()]), [200, 200])
  }
})

test('a second correction of the time replaces the first', async () => {
  const { sent, status } = scripted([at(60, refusal(403)), at(0, refusal(403))])
  assert.equal(await status(), 200)
  assert.equal(sent[2].headers['x-amz-date'], '19700101T000000Z')
})

test('a request is not sent again to a region that was not asked for, with the same keys, or for a harmless time', async () => {
  for (const response of [
    MOVED,
    at(3, refusal(403)),
    at(60, refusal(503)),
    at(60, refusal(404)),
    refusal(200, 'RequestExpired')
  ]) {
    const { sent, status } = scripted([response], { adoptsRegion: false })
    assert.deepEqual(await status(), response.status)
    assert.equal(sent.length, 1)
  }
})

test('an error in the body outweighs a success status, except for the content of an object', () => {
  const withBody = (text: string) => ({ status: 200, body: Buffer.from(text) })
  const errors = [
    refusal(200, 'InternalError'),
    withBody('<Error xmlns="a"><Message>no code</Message></Error>'),
    withBody(`<?xml version="1.0"?>${' '.repeat(5000)}<Error><Code>SlowDown</Code></Error>`)
  ]
  const results = [refusal(200), refusal(204), withBody('<Result><Key>&lt;Error&gt;</Key></Result>')]
  for (const method of ['GET', 'PUT', 'POST', 'DELETE'] as const) {
    for (const response of errors) assert.equal(isS3Success({ method }, response), method === 'GET', method)
    for (const response of results) assert.ok(isS3Success({ method }, response), method)
    assert.ok(!isS3Success({ method }, refusal(300)), method)
  }
})

test('each code of throttling, a damaged transfer, the time or the keys counts whatever its status', () => {
  const codes = {
    temporary: `BadDigest BandwidthLimitExceeded ConditionalRequestConflict IncompleteBody InternalError KMS.ThrottlingException
      PriorRequestNotComplete RequestLimitExceeded RequestThrottled ServiceUnavailable SlowDown Throttling
      ThrottlingException XAmzContentSHA256Mismatch`,
    clock: 'RequestExpired RequestInTheFuture',
    keys: 'InvalidAccessKeyId InvalidToken SignatureDoesNotMatch TokenRefreshRequired'
  }
  for (const [kind, text] of Object.entries(codes))
    for (const code of text.split(/\s+/)) assert.equal(s3ErrorKind(refusal(200, code)), kind, code)
})
