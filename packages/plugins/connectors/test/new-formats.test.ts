// The formats that the HTTP and S3 sinks choose for a new connector.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DECIMAL, Decimal, type Settings } from '@odradek/connect'
import { openSink } from './sinks.ts'

const NEW = { 'odradek.formats': '0.12' }

test('HttpSink sends decimals as numbers only if it is new', async () => {
  const valueSchema = { type: 'BYTES', name: DECIMAL, parameters: { scale: '2' } } as const
  for (const [formats, expected] of [
    [NEW, '9.90'],
    [{ 'odradek.formats': '0.11' }, '"A94="']
  ] as const) {
    const run = await openSink('HttpSink', { 'http.url': 'http://127.0.0.1:1/', ...formats }, () => ({ status: 200 }))
    await run.write([{ valueSchema, value: new Decimal(990n, 2) }])
    assert.deepEqual([run.bodies(), run.warnings, run.sink.takesMicroseconds], [[expected], [], true])
  }
})

test('S3Sink takes microseconds only in empty folders, and only if nothing takes them for milliseconds', async () => {
  const bucket = { 's3.bucket.name': 'b', 'flush.size': '1', 'aws.access.key.id': 'a', 'aws.secret.access.key': 's' }
  const takesMicroseconds = async (settings: Settings, contents = '') => {
    const body = `<ListBucketResult>${contents}</ListBucketResult>`
    const { sink } = await openSink('S3Sink', { ...bucket, ...settings }, () => ({ status: 200, body }))
    return sink.takesMicroseconds
  }
  assert.equal(await takesMicroseconds(NEW), true)
  assert.equal(await takesMicroseconds({}), false)
  assert.equal(await takesMicroseconds(NEW, '<Contents><Key>topics/t/a</Key></Contents>'), false)
  assert.equal(await takesMicroseconds({ ...NEW, 'timestamp.extractor': 'RecordField' }), false)
  assert.equal(await takesMicroseconds({ ...NEW, 'odradek.time.types.enabled': 'false' }), false)
})
