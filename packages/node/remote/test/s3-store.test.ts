import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { MemoryBucket, s3Error } from './memory-bucket.ts'
import { createSegmentData, openStorage, signal } from './support.ts'

const small = createSegmentData(1, 1000)
const large = createSegmentData(2, 5 * 1024 * 1024 + 1)
const all = { position: 0, length: 2 ** 31 }
const isLog = ({ url }: HttpRequest) => new URL(url).pathname.endsWith('.log')

test('a large segment is uploaded in parts, and a part that is damaged on its way is sent again', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open({ 'storage.s3.storage.class': 'STANDARD_IA' })
  let damaged = 0
  bucket.intercept = (request, serve) =>
    serve(request.url.includes('partNumber=2') && damaged++ === 0 ? { ...request, body: Buffer.from('?') } : request)
  await storage.copySegment(large.segment, large.data, signal)
  assert.equal(damaged, 2)
  assert.equal(bucket.requests[0].headers['x-amz-storage-class'], 'STANDARD_IA')
  assert.ok((await storage.fetchSegment(large.segment, all, signal)).equals(large.log))
  assert.deepEqual(
    [...bucket.objects.keys()],
    ['log', 'indexes', 'rsm-manifest'].map(
      (suffix) => `a&b/ledger-u3Xk0b7rQ_qk1c9Jv2m8Zw/7/00000000000000000100-${large.segment.segmentId}.${suffix}`
    )
  )
})

test('an upload is aborted when a part fails, when its end fails with status 200, and when the copy is cancelled', async () => {
  const cancel = new AbortController()
  const faults: [RegExp, () => HttpResponse, object][] = [
    [
      /^PUT.*partNumber=2/,
      () => s3Error(507, 'QuotaExceeded'),
      { code: 'REMOTE_UNAVAILABLE', message: /QuotaExceeded\)$/ }
    ],
    [/^POST.*uploadId/, () => s3Error(200, 'InternalError'), { code: 'REMOTE_UNAVAILABLE' }],
    [/^PUT.*partNumber=2/, () => assert.fail(`${cancel.abort()}`), { name: 'AbortError' }]
  ]
  for (const [pattern, respond, expected] of faults) {
    const bucket = new MemoryBucket()
    bucket.intercept = (request, serve) =>
      pattern.test(`${request.method} ${request.url}`) ? respond() : serve(request)
    await assert.rejects((await bucket.open()).copySegment(large.segment, large.data, cancel.signal), expected)
    assert.equal(bucket.uploads.size, 0)
    assert.equal(bucket.objects.size, 0)
  }
})

test('deleting a segment aborts the upload that a crash has left, and no other', async () => {
  const bucket = new MemoryBucket()
  const key = `a&b/ledger-u3Xk0b7rQ_qk1c9Jv2m8Zw/7/00000000000000000100-${large.segment.segmentId}.log`
  bucket.uploads.set('left', { key, parts: [] }).set('other', { key: `${key}.copy`, parts: [] })
  const storage = await bucket.open()
  await storage.deleteSegment(large.segment, signal)
  assert.deepEqual([...bucket.uploads.keys()], ['other'])
  bucket.objects.set(key, large.log)
  bucket.intercept = (request, serve) => (request.method === 'GET' ? s3Error(403, 'AccessDenied') : serve(request))
  await storage.deleteSegment(large.segment, signal)
  assert.equal(bucket.objects.size, 0)
})

test('a copy fails when the store accepts an object and does not keep it whole', async () => {
  const bucket = new MemoryBucket()
  for (const keep of [
    (key: string) => bucket.objects.delete(key),
    (key: string) => bucket.objects.set(key, Buffer.alloc(9))
  ]) {
    bucket.intercept = (request, serve) => {
      for (const key of bucket.objects.keys()) keep(key)
      return serve(request)
    }
    await assert.rejects((await bucket.open()).copySegment(small.segment, small.data, signal), {
      code: 'REMOTE_CORRUPT'
    })
  }
})

test('only a missing key is "not found", and a request is tried three times', async () => {
  const refusals: [() => HttpResponse, string, RegExp, number][] = [
    [() => s3Error(404, 'NoSuchKey'), 'REMOTE_NOT_FOUND', /rsm-manifest in the bucket/, 1],
    [() => s3Error(404, 'NoSuchBucket'), 'REMOTE_UNAVAILABLE', /create the bucket/, 1],
    [() => ({ status: 404, body: Buffer.from('a proxy') }), 'REMOTE_UNAVAILABLE', /HTTP 404/, 1],
    [() => s3Error(403, 'AccessDenied'), 'REMOTE_UNAVAILABLE', /^(?!.*secret).*check the credentials/, 1],
    [() => s3Error(503, 'SlowDown'), 'REMOTE_UNAVAILABLE', /SlowDown/, 3],
    [() => assert.fail('ECONNREFUSED'), 'REMOTE_UNAVAILABLE', /cannot be reached: ECONNREFUSED/, 3]
  ]
  for (const [respond, code, message, attempts] of refusals) {
    const bucket = new MemoryBucket()
    const storage = await bucket.open()
    bucket.intercept = respond
    await assert.rejects(storage.fetchIndex(small.segment, 'offset', signal), { code, message })
    assert.equal(bucket.requests.length, attempts)
    const deletion = storage.deleteSegment(small.segment, signal)
    await (code === 'REMOTE_NOT_FOUND' ? deletion : assert.rejects(deletion, { code }))
  }
})

test('another range than the requested one is refused, even for a segment without checksums', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  await storage.copySegment(small.segment, small.data, signal)
  for (const [key, bytes] of bucket.objects)
    if (key.endsWith('manifest')) bucket.objects.set(key, Buffer.from(String(bytes).replace('crc32c', 'other')))
  const range = { position: 10, length: 10 }
  assert.deepEqual(await storage.fetchSegment(small.segment, range, signal), small.log.subarray(10, 20))
  const changes: ((response: HttpResponse) => HttpResponse)[] = [
    (response) => ({ ...response, headers: { 'content-range': 'bytes 0-9/1000' } }),
    (response) => ({ ...response, status: 200 }),
    (response) => ({ ...response, body: response.body.subarray(1) })
  ]
  for (const change of changes) {
    bucket.intercept = (request, serve) => (isLog(request) ? change(serve(request)) : serve(request))
    await assert.rejects(storage.fetchSegment(small.segment, range, signal), { code: 'REMOTE_CORRUPT' })
  }
})

test("the bucket's region is used unless the settings name one", async () => {
  const bucket = new MemoryBucket()
  bucket.intercept = (request, serve) =>
    request.headers.authorization.includes('/xx-test-1/')
      ? serve(request)
      : { ...s3Error(301, 'PermanentRedirect'), headers: { 'x-amz-bucket-region': 'xx-test-1' } }
  await (await bucket.open()).copySegment(small.segment, small.data, signal)
  const named = await bucket.open({ 'storage.s3.region': 'us-east-1' })
  await assert.rejects(named.fetchIndex(small.segment, 'offset', signal), /set storage.s3.region=xx-test-1/)
})

test('a file of credentials is read again when its keys are refused', async () => {
  const bucket = new MemoryBucket()
  const write = (text: string) => bucket.world.disk.writeFileAtomic('/keys', Buffer.from(text))
  await write('aws.access.key.id=old\naws.secret.access.key=a')
  const storage = await bucket.open({ 'storage.aws.credentials.file': '/keys' })
  await storage.copySegment(small.segment, small.data, signal)
  await write('rsm.config.storage.aws.access.key.id=new\naws.secret.access.key=b\naws.session.token=c')
  bucket.intercept = (request, serve) =>
    request.headers.authorization.includes('=new/') ? serve(request) : s3Error(403, 'ExpiredToken')
  assert.deepEqual(await storage.fetchIndex(small.segment, 'offset', signal), small.data.indexes.offset)
  assert.equal(bucket.requests.at(-1)?.headers['x-amz-security-token'], 'c')
})

test('segments are found on all pages of a list, and a response that is not a list is refused', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  const copies = [1, 2, 3].map((seed) => createSegmentData(seed, 100))
  for (const { segment, data } of copies) await storage.copySegment(segment, data, signal)
  const find = () => storage.findSegments(small.segment.topicIdPartition, new Set(), signal)
  assert.deepEqual(new Set(await find()), new Set(copies.map(({ segment }) => segment)))
  bucket.intercept = () => ({ status: 200, body: Buffer.from('<ListBucketResult>') })
  await assert.rejects(find(), { code: 'REMOTE_CORRUPT' })
})

test('the check of access leaves nothing, and fails without any of the permissions', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  await storage.checkAccess(1, signal)
  assert.equal(bucket.objects.size, 0)
  for (const method of ['PUT', 'GET', 'DELETE']) {
    bucket.intercept = (request, serve) => (request.method === method ? s3Error(403, 'AccessDenied') : serve(request))
    await assert.rejects(storage.checkAccess(1, signal), /check the credentials/)
  }
})

test('an endpoint of the environment that is not a URL is reported, and gets no request', async (t) => {
  const before = process.env
  t.after(() => {
    process.env = before
  })
  for (const endpoint of ['127.0.0.1:1', 'localhost:1']) {
    process.env = { AWS_ENDPOINT_URL: endpoint }
    const bucket = new MemoryBucket()
    const storage = await openStorage(bucket.world, 'odradek', {
      url: 's3://bucket',
      'storage.aws.access.key.id': 'id',
      'storage.aws.secret.access.key': 'secret'
    })
    await assert.rejects(storage.checkAccess(1, signal), /AWS_ENDPOINT_URL .*http:\/\/ or https:\/\//)
    assert.deepEqual(bucket.requests, [])
  }
})

test('time limits follow the real sizes, and consecutive short reads download each block once', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  await storage.copySegment(large.segment, large.data, signal)
  bucket.requests.length = 0
  for (const position of [0, 250_000])
    assert.ok(
      (await storage.fetchSegment(large.segment, { position, length: 250_000 }, signal)).equals(
        large.log.subarray(position, position + 250_000)
      )
    )
  assert.deepEqual(
    bucket.requests.map(({ timeoutMs, headers }) => [timeoutMs, headers.range]),
    [
      [30_000, undefined],
      [31_049, 'bytes=0-262143'],
      [31_049, 'bytes=262144-524287']
    ]
  )
})

test('a cached manifest hides no loss from a check', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  await storage.copySegment(small.segment, small.data, signal)
  await storage.fetchSegment(small.segment, all, signal)
  for (const key of bucket.objects.keys()) if (key.endsWith('manifest')) bucket.objects.delete(key)
  storage.forget(small.segment)
  await assert.rejects(storage.fetchSegment(small.segment, all, signal), { code: 'REMOTE_NOT_FOUND' })
})

test('a cached compressed chunk hides no loss from a check', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open({ 'compression.enabled': 'true' })
  await storage.copySegment(small.segment, small.data, signal)
  // A read of a part leaves the chunk in the cache for the next one.
  const read = () => storage.fetchSegment(small.segment, { position: 0, length: 100 }, signal)
  await read()
  for (const key of bucket.objects.keys()) if (key.endsWith('.log')) bucket.objects.delete(key)
  await assert.doesNotReject(read(), 'the chunk is cached')

  storage.forget(small.segment)
  await assert.rejects(read(), { code: 'REMOTE_NOT_FOUND' })
})

test('reads that run at the same time download a compressed chunk once', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open({ 'compression.enabled': 'true', 'chunk.size': '400' })
  await storage.copySegment(small.segment, small.data, signal)
  await storage.fetchIndex(small.segment, 'offset', signal)
  bucket.requests.length = 0
  const read = await Promise.all(
    [0, 500].map((position) => storage.fetchSegment(small.segment, { position, length: 500 }, signal))
  )
  const ranges = bucket.requests.map(({ headers }) => headers.range)
  assert.deepEqual(Buffer.concat(read), small.log)
  assert.deepEqual(ranges, [...new Set(ranges)])
})

test('a request is not repeated after storage.s3.api.call.timeout', async (t) => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open({ 'storage.s3.api.call.timeout': '5000' })
  let attempts = 0
  t.mock.method(bucket.world.clock, 'monotonicMs', () => attempts * 5000)
  bucket.intercept = () => {
    attempts++
    return s3Error(503, 'SlowDown')
  }
  await assert.rejects(storage.fetchSegment(small.segment, all, signal), /SlowDown/)
  assert.equal(attempts, 1)
})

test('a listing without its next page, an upload without an id and bytes that differ from those written count as corruption', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  const list = () => storage.findSegments(small.segment.topicIdPartition, new Set(), signal)
  const truncated = '<IsTruncated>true</IsTruncated></ListBucketResult>'
  const rows: [string, () => Promise<unknown>, RegExp][] = [
    [truncated, list, /does not return the next page/],
    [`<NextContinuationToken>same</NextContinuationToken>${truncated}`, list, /does not return the next page/],
    ['', () => storage.copySegment(large.segment, large.data, signal), /without an id/],
    ['other', () => storage.checkAccess(1, signal), /bytes that differ/]
  ]
  for (const [text, call, message] of rows) {
    bucket.intercept = (request, serve) =>
      /GET|POST/.test(request.method) && bucket.requests.length < 50
        ? { status: 200, body: Buffer.from(text) }
        : serve(request)
    await assert.rejects(call(), { code: 'REMOTE_CORRUPT', message })
  }
})

test('an abort that fails does not hide why the upload has failed', async () => {
  const bucket = new MemoryBucket()
  bucket.intercept = (request, serve) => (request.method === 'POST' ? serve(request) : s3Error(400, 'InvalidArgument'))
  await assert.rejects((await bucket.open()).copySegment(large.segment, large.data, signal), /refuses PUT/)
})

test('a mark that cannot be read is not a missing one, and foreign custom metadata deletes nothing', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  for (const mark of ['a', undefined, '']) {
    await storage.writeMark('mark', mark, signal)
    assert.equal(await storage.readMark('mark', signal), mark || undefined)
  }
  await assert.rejects(
    storage.deleteSegment({ ...small.segment, customMetadata: Buffer.of(1, 0, 9) }, signal),
    /another storage manager/
  )
  bucket.intercept = () => s3Error(403, 'AccessDenied')
  await assert.rejects(storage.readMark('mark', signal), { code: 'REMOTE_UNAVAILABLE' })
})

test('a refused step of a deletion fails it, and a cancelled one sends nothing', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  await assert.rejects(storage.deleteSegment(large.segment, AbortSignal.abort()), { name: 'AbortError' })
  assert.deepEqual(bucket.requests, [])
  const key = `a&b/ledger-u3Xk0b7rQ_qk1c9Jv2m8Zw/7/00000000000000000100-${large.segment.segmentId}.log`
  bucket.uploads.set('left', { key, parts: [] })
  for (const pattern of [/manifest$/, /indexes$/, /uploads=/, /uploadId=/, /log$/]) {
    bucket.intercept = (request, serve) => (pattern.test(request.url) ? s3Error(400, 'Refused') : serve(request))
    await assert.rejects(storage.deleteSegment(large.segment, signal), /Refused/)
  }
})

test('an upload is aborted after its last part has arrived, and before its copy fails', async () => {
  const bucket = new MemoryBucket()
  const served: string[] = []
  const { network } = bucket.world
  const { request } = network
  const refused = Promise.withResolvers<void>()
  network.request = async (given) => {
    if (given.url.includes('partNumber=2')) {
      refused.resolve()
      return s3Error(400, 'Refused')
    }
    if (given.method === 'PUT') await refused.promise.then(() => setImmediate()).then(() => setImmediate())
    await setImmediate()
    served.push(given.method)
    return request(given)
  }
  await assert.rejects((await bucket.open()).copySegment(large.segment, large.data, signal), /Refused/)
  assert.deepEqual(served, ['POST', 'PUT', 'DELETE'])
})

test('a failed download of a compressed chunk is not kept', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open({ 'compression.enabled': 'true' })
  await storage.copySegment(small.segment, small.data, signal)
  let refusals = 1
  bucket.intercept = (request, serve) => (isLog(request) && refusals-- > 0 ? s3Error(400, 'Refused') : serve(request))
  await assert.rejects(storage.fetchSegment(small.segment, all, signal), /Refused/)
  assert.deepEqual(await storage.fetchSegment(small.segment, all, signal), small.log)
})

test('a file of credentials that is in use is read again after ten seconds, and a half-written one is not used', async (t) => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open({ 'storage.aws.credentials.file': '/keys' })
  let nowMs = 0
  t.mock.method(bucket.world.clock, 'monotonicMs', () => nowMs)
  const readWith = async (text: string) => {
    nowMs += 6000
    await bucket.world.disk.writeFileAtomic('/keys', Buffer.from(text))
    await storage.readMark('mark', signal)
  }
  for (const text of ['aws.access.key.id=a', 'aws.secret.access.key=s'])
    await assert.rejects(readWith(text), /\/keys lacks/)
  for (const id of 'abc') await readWith(`aws.access.key.id=${id}\naws.secret.access.key=s`)
  assert.deepEqual(
    bucket.requests.map(({ headers }) => /=(\w)\//.exec(headers.authorization)?.[1]),
    ['a', 'a', 'c']
  )
})

test('attempts wait longer each time, a lost response ends an upload once, and small objects have their class', async (t) => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open({ 'storage.s3.storage.class': 'STANDARD_IA' })
  const { schedule } = bucket.world.timers
  const steps: unknown[] = []
  t.mock.method(bucket.world.timers, 'schedule', (ms: number, run: () => void) =>
    schedule(ms, () => {
      steps.push(Math.floor(ms / 100))
      run()
    })
  )
  bucket.intercept = (request, serve) => {
    const response = serve(request)
    const isEnd = request.method === 'POST' && request.url.includes('uploadId')
    return isEnd && steps.push('end') < 5 ? s3Error(503, 'SlowDown') : response
  }
  await storage.copySegment(large.segment, large.data, signal)
  assert.deepEqual(
    [steps, bucket.requests.at(-2)?.headers['x-amz-storage-class']],
    [['end', 1, 'end', 2, 'end'], 'STANDARD_IA']
  )
})

test('an object that has lost its end is corrupt, and a store that cannot list uploads still deletes it', async () => {
  const bucket = new MemoryBucket()
  const storage = await bucket.open()
  await storage.copySegment(small.segment, small.data, signal)
  bucket.objects.set([...bucket.objects.keys()][0], Buffer.alloc(0))
  await assert.rejects(storage.fetchSegment(small.segment, all, signal), { code: 'REMOTE_CORRUPT' })
  for (const status of [405, 501]) {
    bucket.intercept = (request, serve) =>
      request.method === 'GET' ? s3Error(status, 'NotImplemented') : serve(request)
    await storage.deleteSegment(large.segment, signal)
  }
})
