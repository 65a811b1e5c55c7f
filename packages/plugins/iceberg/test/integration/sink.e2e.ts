// The Iceberg sink without a worker, on a catalog and a bucket in memory.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectValue, GivenRecord, Schema, Settings, SinkContext } from '@odradek/connect'
import { toRecords } from '@odradek/testkit/connect-records'
import type { HttpRequest, HttpResponse } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import { AwsV4Signer } from 'aws4fetch'
import { icebergSink } from '../../src/connector.ts'
import type { IcebergSink } from '../../src/sink.ts'
import { listFiles, readManifestList } from '../../src/table/manifests.ts'
import { branchHead, currentSchema } from '../../src/table/metadata.ts'
import { commitSnapshot } from '../../src/table/snapshots.ts'
import { FakeLake, findTable, REST, readTable, reply, withRequests } from './support/fake-lake.ts'

const node = createNodeWorld({ logLevel: 'OFF' })
const BASE = {
  ...REST,
  name: 'c',
  'iceberg.tables': 'db.t',
  'iceberg.tables.auto-create-enabled': 'true',
  'iceberg.tables.evolve-schema-enabled': 'true'
}
const UPSERTS = { 'iceberg.tables.upsert-mode-enabled': 'true', 'iceberg.tables.default-id-columns': 'id' }
const UNCHANGED = '__debezium_unavailable_value'
const change = (op: string, after: ConnectValue, before: ConnectValue = null) => ({ op, source: {}, before, after })

async function open(
  given: Settings = {},
  { lake = new FakeLake(), ...context }: { lake?: FakeLake } & Partial<SinkContext> = {}
) {
  const seen = {
    rejected: [] as string[],
    rewinds: 0,
    offset: 0,
    intercept: (_: HttpRequest): HttpResponse | undefined => undefined
  }
  const timers = { ...node.timers, schedule: (_: number, call: () => void) => node.timers.schedule(0, call) }
  const world = withRequests({ ...node, timers }, async (request) => seen.intercept(request) ?? lake.handle(request))
  const sink = (await icebergSink(world, '').open({
    settings: { ...BASE, ...given },
    signal: new AbortController().signal,
    reject: async (_, { message }) => void seen.rejected.push(message),
    rewind: () => void seen.rewinds++,
    log: () => undefined,
    ...context
  })) as IcebergSink
  const write = (...records: GivenRecord[]) =>
    sink.write(toRecords(records.map((each) => ({ topicId: 'A', offset: seen.offset++, ...each }))))
  const commit = (...values: ConnectValue[]) =>
    write(...values.map((value) => ({ value }))).then(() => sink.flush({ isFinal: true }))
  const table = async (name = 'db.t') =>
    (await findTable(
      withRequests(node, async (request) => lake.handle(request)),
      REST,
      name
    )) ?? assert.fail(name)
  const rows = async (name?: string, branch?: string) => readTable(await table(name), branch)
  const files = () => table().then((found) => listFiles(found, branchHead(found.metadata, 'main')))
  return Object.assign(seen, { lake, sink, write, commit, table, rows, files })
}

test('what the sink cannot do is refused by name', () => {
  for (const [name, value, message] of [
    ['catalog.type', 'hive', /catalog hive is not supported/],
    ['catalog.catalog-impl', 'org.apache.iceberg.aws.glue.GlueCatalog', /GlueCatalog is not supported/],
    ['catalog.io-impl', 'org.apache.iceberg.gcp.gcs.GCSFileIO', /GCSFileIO is not supported/],
    ['tables.auto-create-props.format-version', '3', /format-version/],
    ['tables.upsert-mode', 'true', /no such setting/],
    ['tables', 't', /NAMESPACE.TABLE/]
  ] as const)
    assert.throws(() => icebergSink(node, '').check?.({ ...BASE, [`iceberg.${name}`]: value }), message)
})

test('offsets are stored in version 1, and other versions of them or of the table are refused', async () => {
  const task = await open()
  await task.commit({ id: 0 })
  const { metadata } = task.lake.tables.get('db.t') ?? assert.fail()
  const name = 'odradek.offsets.main.c'
  const stored = '{"version":1,"commits":1,"topics":[{"name":"t","id":"A","offsets":{"0":1}}]}'
  assert.equal(metadata.properties[name], stored)
  Object.assign(metadata.properties, { [name]: '{"version":2}' })
  await assert.rejects(task.commit({ id: 1 }), /has version 2/)
  Object.assign(metadata, { 'format-version': 3 })
  await assert.rejects(task.commit({ id: 1 }), /db.t has format version 3/)
})

test('after a rebalance the late task commits nothing, leaves no file, and continues writing', async () => {
  const late = await open()
  await late.write({ value: { id: 0 } }, { value: { id: 1 } })
  await (await open({}, { lake: late.lake })).commit({ id: 0 })
  const objects = late.lake.objects.size
  await late.commit()
  assert.deepEqual([late.rewinds, late.lake.objects.size, await late.rows()], [1, objects, [{ id: 0 }]])
  late.offset = 0
  await late.commit({ id: 0 }, { id: 1 })
  assert.deepEqual(await late.rows(), [{ id: 0 }, { id: 1 }])
})

test('a task that is cancelled during its commit keeps the files of that commit', async () => {
  const task = await open()
  await task.write({ value: { id: 0 } })
  task.intercept = ({ method }) => void (method === 'GET' && task.sink.release([{ topic: 't', partition: 0 }]))
  await task.commit()
  assert.deepEqual(await task.rows(), [{ id: 0 }])
})

test('offsets of an earlier cluster block nothing, and a log that is shorter than the table is refused', async () => {
  const task = await open({}, { endOffset: async () => 1 })
  await task.commit({ id: 0 }, { id: 1 })
  await task.write({ offset: 0, value: { id: 9 } })
  assert.equal(task.rewinds, 1)
  await assert.rejects(task.write({ offset: 0, value: { id: 9 } }), /up to offset 2, but the log ends before/)
  await task.write({ topicId: 'B', offset: 0, value: { id: 2 } })
  await task.commit()
  assert.equal((await task.rows()).length, 3)
})

test('only the first records of a new topic can be restored ones, and the user says whether they are', async () => {
  for (const [choice, times, ids] of [
    ['skip', [7, 5, 6], [0, 1, 12]],
    ['skip', [8, 5], [0, 1, 10, 11]],
    ['write', [7, 5], [0, 1, 10, 11]]
  ] as const) {
    const task = await open({ 'iceberg.restored.records': choice })
    for (const [id, timestamp] of [7, 5].entries()) {
      await task.write({ timestamp, value: { id } })
      await task.commit()
    }
    await task.write(
      ...times.map((timestamp, offset) => ({ topicId: 'B', offset, timestamp, value: { id: 10 + offset } }))
    )
    await task.commit()
    assert.deepEqual(
      (await task.rows()).map(({ id }) => id),
      ids
    )
  }
})

test('an incompatible record is reported, and offsets pass it only when its dead letter is stored', async () => {
  const task = await open(
    { 'iceberg.tables.text-fallback-enabled': 'false' },
    { flushRejected: () => Promise.reject(new Error('no dead letters')) }
  )
  await assert.rejects(task.commit({ id: 0 }, { id: 'x' }, { id: 2 }), /no dead letters/)
  assert.match(task.rejected.join(), /^t-0, offset 1: Field id .*\(table db.t\)$/)
  assert.deepEqual(await task.rows(), [])
})

test('records are routed to tables and branches, and a route is never a path', async () => {
  const route = { 'iceberg.tables.route-field': 'to' }
  const fixed = await open({
    ...route,
    'iceberg.tables': 'db.a,db.b',
    'iceberg.table.db.a.route-regex': 'a|all',
    'iceberg.table.db.b.route-regex': 'all',
    'iceberg.table.db.b.commit-branch': 'dev'
  })
  await fixed.commit({ to: 'a' }, { to: 'all' }, { to: 'ab' }, {}, null)
  assert.deepEqual(await Promise.all([fixed.rows('db.a'), fixed.rows('db.b'), fixed.rows('db.b', 'dev')]), [
    [{ to: 'a' }, { to: 'all' }],
    [],
    [{ to: 'all' }]
  ])
  const dynamic = await open({ ...route, 'iceberg.tables': '', 'iceberg.tables.dynamic-enabled': 'true' })
  await dynamic.commit(...['DB.X', 'db.../x', 'db.a/b', 'db.%2f', 'db.'].map((to) => ({ to })))
  assert.deepEqual([[...dynamic.lake.tables.keys()], dynamic.rejected.length], [['db.x'], 4])
})

test('schemas evolve under two tasks at once, even for a nested field that is still null', async () => {
  const first = await open()
  await first.write({ value: { id: 0, at: { x: 1 } } })
  const struct = (name: string, schema: Schema): Schema => ({
    type: 'STRUCT',
    optional: true,
    fields: [{ name, schema }]
  })
  const second = await open({}, { lake: first.lake })
  await second.write({ partition: 1, valueSchema: struct('at', struct('y', { type: 'STRING' })), value: { at: null } })
  await Promise.all([first.commit({ id: 1, more: true }), second.commit()])
  assert.match(JSON.stringify(currentSchema((await first.table()).metadata)), /"x".*"y".*"more"/)
  assert.deepEqual([(await first.rows()).length, first.rewinds + second.rewinds], [3, 0])
})

test('a task commits by size, and when many partitions of a table fill its memory', async () => {
  for (const limit of ['iceberg.control.commit.bytes', 'iceberg.buffer.bytes']) {
    const task = await open({ [limit]: '20000', 'iceberg.tables.default-partition-by': 'id' })
    do await task.write({ value: { id: task.offset } })
    while (task.sink.heldFrom({ topic: 't', partition: 0 }) === 0 && task.offset < 200)
    assert.equal((await task.rows()).length, task.offset)
  }
})

test('upserts follow tombstones, moved rows, changed keys and omitted values', async () => {
  const task = await open({ ...UPSERTS, 'iceberg.tables.default-partition-by': 'region' })
  await task.commit(...[1, 2, 3, 4].map((id) => change('r', { id, region: 'x', text: `long ${id}` })))
  await task.write({ key: 2, value: null })
  await task.commit(
    ...['y', 'z'].map((region) => change('u', { id: 1, region, text: UNCHANGED })),
    change('d', null, { id: 3 }),
    change('u', { id: 5, region: 'x' }, { id: 4 }),
    change('u', { id: 6, text: UNCHANGED })
  )
  const expected = [
    { id: 1, region: 'z', text: 'long 1' },
    { id: 5, region: 'x' }
  ]
  await task.commit(change('u', { id: 3, text: UNCHANGED }))
  assert.deepEqual(await task.rows(), expected)
  assert.match(task.rejected.join(), /offset 9: Field text is omitted/)
  await task.sink.maintenance.run('db.t')
  assert.deepEqual([await task.rows(), (await task.files()).map(({ content }) => content)], [expected, [0, 0]])
})

test('a truncate empties the table, unless several partitions leave its order open', async () => {
  for (const partitions of [1, 2]) {
    const task = await open(UPSERTS, { countPartitions: async () => partitions })
    await task.commit({ id: 1 })
    await task.commit({ id: 2 }, change('t', null), { id: 3 })
    assert.deepEqual([(await task.rows()).length, task.rejected.length], partitions === 1 ? [1, 0] : [3, 1])
  }
})

test("maintenance merges small files and removes its old ones, but neither a tag's nor another writer's", async () => {
  const task = await open({ ...UPSERTS, 'iceberg.upkeep.snapshots': '1' })
  await task.commit({ id: 0 })
  const [table, [own], { objects }] = [await task.table(), await task.files(), task.lake]
  await table.update(() => [{ ...table.metadata.refs.main, action: 'set-snapshot-ref', 'ref-name': 'v1', type: 'tag' }])
  const foreign = own.file_path.replace('uuid', 'other')
  await table.files.write(foreign, await table.files.read(own.file_path))
  await commitSnapshot(table, { branch: 'main', added: [{ ...own, file_path: foreign }], check: () => ({}) })
  for (let id = 0; id < 5; id++) await task.commit({ id })
  await task.sink.maintenance.run('db.t')
  assert.deepEqual(
    [(await task.files()).filter(({ content }) => content === 0).length, (await task.rows()).length],
    [2, 5]
  )
  await task.commit(change('t', null))
  await task.sink.maintenance.run('db.t')
  assert.deepEqual(await task.rows('db.t', 'v1'), [{ id: 0 }])
  assert.deepEqual(
    [objects.has(foreign), [...objects.keys()].filter((name) => name.endsWith('.parquet')).length],
    [true, 2]
  )
})

test('the manifests of 100 commits are merged into few, even without maintenance', async () => {
  const task = await open()
  for (let id = 0; id < 100; id++) await task.commit({ id })
  const table = await task.table()
  const manifests = await readManifestList(table, branchHead(table.metadata, 'main'))
  assert.deepEqual([manifests.length, (await task.files()).length], [9, 100])
})

test('a refused token and refused keys of the catalog are renewed', async () => {
  const task = await open({ 'iceberg.catalog.credential': 'me:a:b' })
  const valid = { token: 't1', key: 'k1' }
  task.intercept = ({ url, headers, body }) => {
    const config = { 's3.access-key-id': valid.key, 's3.secret-access-key': 's' }
    task.lake.vended = { 'storage-credentials': [{ prefix: 's3://lake', config }] }
    if (url.includes(':1/')) return headers.authorization.includes(`=${valid.key}/`) ? undefined : reply(403)
    if (body === 'grant_type=client_credentials&client_id=me&client_secret=a%3Ab&scope=catalog')
      return reply(200, { access_token: valid.token })
    return headers.authorization === `Bearer ${valid.token}` ? undefined : reply(401)
  }
  await task.write({ value: { id: 0 } })
  Object.assign(valid, { token: 't2', key: 'k2' })
  await task.commit()
  assert.deepEqual(await task.rows(), [{ id: 0 }])
})

test('requests to the catalog have the signature that another implementation of SigV4 gives', async () => {
  const rest = {
    'sigv4-enabled': 'true',
    'signing-name': 'glue',
    'signing-region': 'eu-west-1',
    'access-key-id': 'a',
    'secret-access-key': 's'
  }
  const settings = Object.fromEntries(
    Object.entries(rest).map(([name, value]) => [`iceberg.catalog.rest.${name}`, value])
  )
  const task = await open({
    ...settings,
    'iceberg.tables': 'a.b.t',
    'iceberg.catalog.warehouse': 'arn:x/y',
    'iceberg.catalog.token': 't'
  })
  const requests: HttpRequest[] = []
  task.intercept = (request) => void (request.url.includes(':2/') && requests.push(request))
  await task.commit({ id: 0 })
  assert.equal(requests[0].headers['original-authorization'], 'Bearer t')
  for (const {
    url,
    method,
    headers: { authorization, ...headers }
  } of requests) {
    const keys = { accessKeyId: 'a', secretAccessKey: 's', service: 'glue', region: 'eu-west-1' }
    const signer = new AwsV4Signer({ ...keys, url, method, headers, datetime: headers['x-amz-date'], allHeaders: true })
    assert.equal(authorization, await signer.authHeader())
  }
})
