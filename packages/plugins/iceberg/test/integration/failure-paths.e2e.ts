// The Iceberg sink when its catalog, its bucket or a record fails.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectValue, type GivenRecord, RetriableError, type Settings } from '@odradek/connect'
import { followTopic } from '@odradek/iceberg/follow-topic'
import { toRecords } from '@odradek/testkit/connect-records'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { icebergSink } from '../../src/connector.ts'
import type { IcebergSink } from '../../src/sink.ts'
import { DiskFiles } from '../../src/table/disk-files.ts'
import { ignoreMissing } from '../../src/table/files.ts'
import { BUCKET, FakeLake, findTable, REST, readTable, reply, withRequests } from './support/fake-lake.ts'
import { acceptLosses } from './support/fake-topic.ts'

const node = createNodeWorld({ logLevel: 'OFF' })
const UPSERTS = { 'iceberg.tables.upsert-mode-enabled': 'true', 'iceberg.tables.default-id-columns': 'id' }

async function open(given: Settings = {}, { lake = new FakeLake() } = {}) {
  const seen = { rewinds: 0, offset: 0, intercept: (_: HttpRequest): HttpResponse | undefined => undefined }
  const timers = { ...node.timers, schedule: (_: number, call: () => void) => node.timers.schedule(0, call) }
  const world = withRequests({ ...node, timers }, async (request) => seen.intercept(request) ?? lake.handle(request))
  const sink = (await icebergSink(world, '').open({
    settings: { ...REST, name: 'c', 'iceberg.tables': 'db.t', 'iceberg.tables.auto-create-enabled': 'true', ...given },
    signal: new AbortController().signal,
    reject: (_, error) => Promise.reject(error),
    rewind: () => void seen.rewinds++,
    log: () => undefined
  })) as IcebergSink
  const write = (...records: GivenRecord[]) =>
    sink.write(toRecords(records.map((each) => ({ topicId: 'A', offset: seen.offset++, ...each }))))
  const commit = (...values: ConnectValue[]) =>
    write(...values.map((value) => ({ value }))).then(() => sink.flush({ isFinal: true }))
  const reader = withRequests(node, async (request) => lake.handle(request))
  return Object.assign(seen, {
    lake,
    sink,
    write,
    commit,
    rows: () => findTable(reader, { ...REST, ...given }, 'db.t').then(readTable)
  })
}

test('a commit with an unknown outcome keeps its files, even after an attempt that another writer has overtaken', async () => {
  const task = await open()
  await task.commit({ id: 0 })
  let attempts = 0
  task.intercept = (request) => {
    if (new URL(request.url).origin !== REST['iceberg.catalog.uri']) return undefined
    if (request.method !== 'POST') return attempts < 2 ? undefined : reply(503)
    if (++attempts > 1) return { ...task.lake.handle(request), status: 503 }
    const { metadata } = task.lake.tables.get('db.t') ?? assert.fail()
    const other = { ...metadata.snapshots[0], 'snapshot-id': 7, 'sequence-number': 2 }
    Object.assign(metadata, { snapshots: [...metadata.snapshots, other], 'last-sequence-number': 2 })
    return reply(409)
  }
  await assert.rejects(task.commit({ id: 1 }), /503/)
  assert.deepEqual(await task.rows(), [{ id: 0 }, { id: 1 }])
})

test('an upload is repeated after a conflict or a passing failure of the bucket', async () => {
  const task = await open()
  for (const status of [409, 500, 503]) {
    const failures = [reply(status)]
    task.intercept = ({ method }) => (method === 'PUT' ? failures.pop() : undefined)
    await task.commit({ id: status })
    assert.deepEqual([failures, (await task.rows()).at(-1)], [[], { id: status }])
  }
})

test('files for a dropped table do not get into a new table of its name', async () => {
  const task = await open()
  await task.write({ value: { id: 0 } })
  task.lake.tables.clear()
  await (await open({ name: 'other' }, { lake: task.lake })).commit({ price: 9 })
  await task.commit()
  assert.deepEqual([task.rewinds, await task.rows()], [1, [{ price: 9 }]])
})

test('the records before an incompatible record that stops the task are committed', async () => {
  const task = await open({ 'iceberg.tables.text-fallback-enabled': 'false' })
  await assert.rejects(task.commit({ id: 0 }, { id: 'x' }, { id: 2 }), /Field id/)
  assert.deepEqual(await task.rows(), [{ id: 0 }])
})

test('invalid metadata is reported with its field, and nothing is committed on top of it', async () => {
  const task = await open()
  await task.commit({ id: 0 })
  const table = task.lake.tables.get('db.t') ?? assert.fail()
  const { metadata } = table
  const numbers = [
    'format-version',
    'last-sequence-number',
    'last-updated-ms',
    'last-column-id',
    'current-schema-id',
    'default-spec-id'
  ]
  for (const field of [...numbers, 'table-uuid', 'location', 'schemas', 'partition-specs', 'snapshots'])
    for (const value of [undefined, [null]]) {
      table.metadata = { ...metadata, [field]: value }
      const named = field === 'snapshots' && !value ? 'the snapshot of main' : field
      await assert.rejects(task.commit({ id: 1 }), new RegExp(`db.t is invalid: ${named} is missing or wrong`))
    }
  table.metadata = { ...metadata, properties: { 'encryption.key-id': 'k' } }
  await assert.rejects(task.commit({ id: 1 }), /is encrypted/)
  task.lake.objects.set('s3://lake/db/t/metadata/v1.metadata.json', Buffer.from('{"format'))
  await assert.rejects((await open(BUCKET, task)).commit({ id: 1 }), /v1.metadata.json is damaged/)
})

test('a refusal of any one request leaves the table whole, and the records can be written again', async () => {
  for (const catalog of [REST, BUCKET])
    for (let step = 0, left = -1; left < 0; step++) {
      const task = await open({ ...catalog, 'iceberg.tables.evolve-schema-enabled': 'true' })
      await task.commit({ id: 0 })
      left = step
      task.intercept = () => (left-- === 0 ? reply(400) : undefined)
      const [{ status }] = await Promise.allSettled([task.commit({ id: 1, more: 1 })])
      task.intercept = () => undefined
      assert.equal(task.rewinds, status === 'rejected' ? 1 : 0)
      task.offset = 1
      if (status === 'rejected') await task.commit({ id: 1, more: 1 })
      assert.deepEqual(await task.rows(), [{ id: 0 }, { id: 1, more: 1 }], `request ${step}`)
    }
})

test('requests are repeated a limited number of times, and only after a temporary failure', async () => {
  const noBucket = { status: 404, body: Buffer.from('<Error><Code>NoSuchBucket</Code></Error>') }
  for (const [method, response, attempts, message] of [
    ['PUT', reply(503), 5, /503/],
    ['PUT', reply(400), 1, /the bucket lake refuses/],
    ['GET', noBucket, 1, /the bucket lake refuses/],
    ['POST', reply(409), 20, /every attempt conflicted with another writer/],
    ['POST', reply(503), 20, /20 times.*503/],
    ['POST', reply(403, { error: { message: 'no rights' } }), 1, /refuses to commit.*no rights/]
  ] as const) {
    const task = await open()
    await task.commit({ id: 0 })
    let count = 0
    task.intercept = (request) =>
      request.method === method && /odradek-/.test(request.url) === (method !== 'POST') && ++count
        ? response
        : undefined
    await assert.rejects(
      task.commit({ id: 1 }),
      (error: Error) => message.test(error.message) && error instanceof RetriableError === attempts > 1
    )
    assert.deepEqual([count, await task.rows()], [attempts, [{ id: 0 }]])
  }
})

test('a task that is closed removes the files that it has not committed', async () => {
  const task = await open()
  await task.commit({ id: 0 })
  const before = [...task.lake.objects.keys()]
  task.intercept = (request) => (request.method === 'PUT' ? { ...task.lake.handle(request), status: 400 } : undefined)
  await assert.rejects(task.commit({ id: 1 }))
  await task.sink.close()
  assert.deepEqual([...task.lake.objects.keys()], before)
})

test('maintenance reports a refusal of any one request, and loses no row', async () => {
  for (let step = 0, left = -1; left < 0; step++) {
    const task = await open({ ...UPSERTS, 'iceberg.upkeep.snapshots': '1' })
    await task.commit({ id: 0, n: 0 }, { id: 1, n: 0 })
    await task.commit({ id: 0, n: 1 })
    left = step
    task.intercept = () => (left-- === 0 ? reply(400) : undefined)
    const [{ status }] = await Promise.allSettled([task.sink.maintenance.run('db.t')])
    assert.equal(status, left < 0 ? 'rejected' : 'fulfilled', `request ${step}`)
    assert.deepEqual(await task.rows(), [
      { id: 0, n: 1 },
      { id: 1, n: 0 }
    ])
  }
})

test('maintenance removes no file where a setting or a property forbids it', async () => {
  for (const [name, value] of [
    ['upkeep.tables', 'all'],
    ['upkeep.tables', 'none'],
    ['tables.auto-create-props.odradek.created', 'false'],
    ['tables.auto-create-props.gc.enabled', 'FALSE'],
    ['tables.auto-create-props.history.expire.min-snapshots-to-keep', '2'],
    ['tables.auto-create-props.history.expire.max-snapshot-age-ms', '86400000']
  ]) {
    const task = await open({ [`iceberg.${name}`]: value, 'iceberg.upkeep.snapshots': '1' })
    for (const id of [0, 1]) await task.commit({ id })
    const before = task.lake.objects.size
    await task.sink.maintenance.run('db.t')
    assert.equal(task.lake.objects.size < before, value === 'all', name)
  }
})

test('a missing table, a key without a column and a refused credential end the task', async () => {
  await assert.rejects(
    (await open({ 'iceberg.tables.auto-create-enabled': 'false' })).commit({ id: 0 }),
    /there is no table/
  )
  const task = await open({ 'iceberg.catalog.credential': 'a:b' })
  task.intercept = () => reply(401, { access_token: 't' })
  await assert.rejects(task.commit({ id: 0 }), /rejects iceberg.catalog.credential/)
  await (await open({ name: 'other' }, task)).commit({ price: 1 })
  await assert.rejects((await open(UPSERTS, task)).commit({ price: 2 }), /no plain column id/)
})

test('a file on a disk is created once, under a lock that a failure releases, and only an absent one is missing', async () => {
  const failure = (code: string) => () => Promise.reject(Object.assign(new Error(code), { code }))
  let locks = 0
  const lock = async () => ++locks && { release: async () => void locks-- }
  const timers = {
    ...node.timers,
    schedule: (_: number, call: () => void) => ({ cancel() {}, handle: setImmediate(call) })
  }
  const files = (disk: object) =>
    new DiskFiles({
      ...node,
      timers,
      disk: { lock, exists: async (path: string) => path !== '/t/new', ...disk }
    } as never)
  const full = files({ writeFileAtomic: failure('ENOSPC') })
  assert.equal(await full.create('/t/old', Buffer.of()), false)
  await assert.rejects(full.create('/t/new', Buffer.of()), /ENOSPC/)
  assert.equal(locks, 0)
  await assert.rejects(files({ lock: failure('EBUSY') }).create('/t/new', Buffer.of()), RetriableError)
  const broken = files(
    Object.fromEntries(['lock', 'open', 'readFile', 'readdir', 'unlink'].map((call) => [call, failure('EIO')]))
  )
  await assert.rejects(broken.read('/t/new', { start: 0, end: 1 }).catch(ignoreMissing), /EIO/)
  await assert.rejects(broken.read('/t/new').catch(ignoreMissing), /EIO/)
  for (const call of ['list', 'remove', 'create'] as const)
    await assert.rejects(broken[call]('/t/new', Buffer.of()).catch(ignoreMissing), /EIO/)
})

/**
 * Runs the command's loop over the values. The registry has `schema`, or throws it. Polls throw the `failures` first.
 */
async function follow(values: (string | Buffer)[], schema?: object, failures: Error[] = []) {
  const task = await open()
  const source = { topic: 't', partition: 0 }
  const records = values.map((value, offset) => ({
    ...source,
    offset,
    headers: [],
    rawValue: Buffer.concat([Buffer.from(schema ? [0, 0, 0, 0, 1] : []), Buffer.from(value)])
  }))
  let position = 0
  const consumer = {
    partitionsFor: async () => [source],
    assignment: () => [source],
    beginningOffsets: async () => new Map([['t-0', 0]]),
    endOffsets: async () => new Map([['t-0', values.length]]),
    position: async () => position,
    consumedOffsets: () => [],
    seek: (_: unknown, offset: number) => (position = offset),
    seekToBeginning: () => (position = 0),
    async poll() {
      const polled = records.slice(position, ++position)
      if (failures.length > 0) throw failures.shift()
      return { toArray: () => polled }
    }
  }
  const registry = {
    getById: async () => (schema instanceof Error ? Promise.reject(schema) : schema),
    lookup: async () => schema,
    resolve: async () => ({ ...schema, imports: [] })
  }
  const warnings: string[] = []
  const flags = ['evolve-schema-enabled', 'schema-force-optional', 'time-types-enabled'].map((name) => [
    `iceberg.tables.${name}`,
    'true'
  ])
  const counts = await followTopic(task.sink.environment.world, {
    topic: 't',
    settings: { ...task.sink.environment.context.settings, ...Object.fromEntries(flags), 'max.retries': '2' },
    consumer: consumer as never,
    losses: acceptLosses(() => ({ partitions: [0] })),
    signal: new AbortController().signal,
    stopsAtEnd: true,
    skipsMisfits: true,
    reporter: { warn: (message) => warnings.push(message), progress() {} },
    openRegistry: async () => registry as never,
    onReadable() {}
  })
  const types = task.lake.tables
    .get('db.t')
    ?.metadata.schemas.at(-1)
    ?.fields.map(({ type }) => type)
  return { ...counts, warnings, types, rows: await task.rows() }
}

test("the command keeps Protobuf's microseconds and unsigned numbers", async () => {
  const schema =
    'syntax="proto3"; import "google/protobuf/timestamp.proto"; message A { uint64 n=1; google.protobuf.Timestamp at=2; }'
  const bytes = Buffer.from('0008ffffffffffffffffff011205080110e807', 'hex')
  const { rows, types } = await follow([bytes], { schemaType: 'PROTOBUF', schema })
  assert.deepEqual(types, ['decimal(38, 0)', 'timestamptz'])
  assert.deepEqual(rows, [{ n: 2n ** 64n - 1n, at: 1_000_001 }])
})

test('the command keeps undeclared properties, and refuses an integer that would overflow', async () => {
  const schema = JSON.stringify({ properties: { id: { type: 'integer' }, free: { type: 'object' } } })
  const values = ['{"id":0}', '{"id":18446744073709551615}', '{"id":9223372036854775807,"free":{"a":1},"price":2.0}']
  const { rows, warnings, types } = await follow(values, { schemaType: 'JSON', schema })
  assert.deepEqual(rows, [{ id: 0 }, { id: 2n ** 63n - 1n, free: [1], price: 2 }])
  assert.match(warnings.join('\n'), /^t-0, offset 1: Field id is not of type INT64[^\n]*$/)
  assert.equal(types?.[2], 'double')

  const untyped = await follow(values, undefined)
  assert.deepEqual(untyped.rows, [{ id: 0n }, { id: 2n ** 63n - 1n, free: [1], price: 2 }, { id: 2n ** 64n - 1n }])
})

test('the command reads again after a few temporary failures, and skips no record for a fault of the registry', async () => {
  const away = new RetriableError('away')
  const values = ['{"id":0}', '{"id":1}']
  assert.partialDeepStrictEqual(await follow(values, undefined, [away, away]), {
    read: 2,
    rows: [{ id: 0 }, { id: 1 }]
  })
  await assert.rejects(follow(values, undefined, [away, away, away]), /away/)
  await assert.rejects(follow(values, undefined, [new Error('denied')]), /denied/)
  await assert.rejects(follow(values, new Error('denied')), /denied/)
  await assert.rejects(follow(values, away), /away/)
  assert.equal((await follow(values, Object.assign(new Error(), { errorCode: 40403 }))).skipped, 2)
})
