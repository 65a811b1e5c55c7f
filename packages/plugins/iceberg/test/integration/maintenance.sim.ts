// Expiry and merges beside other writers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import type { Settings } from '@odradek/connect'
import { assertFields } from '@odradek/testkit/assert-fields'
import { pass } from '@odradek/testkit/virtual-time'
import type { HttpRequest } from '@odradek/world'
import { expireSnapshots } from '../../src/maintenance/expiry.ts'
import { Maintenance } from '../../src/maintenance/maintenance.ts'
import { readManifestList } from '../../src/table/manifests.ts'
import type { TableMetadata } from '../../src/table/metadata.ts'
import { commitSnapshot } from '../../src/table/snapshots.ts'
import { BUCKET, findTable, readTable, reply } from './support/fake-lake.ts'
import { isCommit, isUpload, UPSERTS, VirtualLake } from './support/virtual-task.ts'

const DAY_MS = 86_400_000
const EMPTY = { branch: 'main', added: [], check: () => ({}) }
const UPDATED = [
  { id: 0, n: 1 },
  { id: 1, n: 0 }
]

/** Commits without maintenance, which leaves the equality deletes for a second task to apply. */
async function openWithDeletes(settings: Settings = {}) {
  const task = await new VirtualLake().open({ ...UPSERTS, ...settings })
  const { commit, write, rejected } = await task.lake.open({ ...UPSERTS, ...settings, 'iceberg.upkeep.tables': 'none' })
  return { ...task, commit, write, rejected }
}

/** A table whose first file has a row that a later commit replaces. */
async function withUpdate(settings = {}) {
  const task = await openWithDeletes(settings)
  await task.commit({ id: 0, n: 0 }, { id: 1, n: 0 })
  await task.commit({ id: 0, n: 1 })
  return task
}

const contents = async (lake: VirtualLake) => (await lake.files()).map(({ content }) => content)

test('snapshots expire by their count or by the age of their successors, unless another reference holds them', async () => {
  const { lake, write } = await new VirtualLake().open()
  await write({ value: { id: 0 } })
  for (let count = 0; count < 4; count++) {
    await commitSnapshot(await lake.table(), EMPTY)
    await lake.time.advance(2 * DAY_MS)
  }
  const [{ metadata }, objects] = [lake, new Map(lake.objects)]
  const { main } = metadata.refs
  const second = { 'snapshot-id': metadata.snapshots[1]['snapshot-id'] }
  const age = (days: number) => ({ 'history.expire.max-snapshot-age-ms': String(days * DAY_MS) })
  for (const [countMax, change, kept, branch = 'main'] of [
    [2, {}, [3, 4]],
    [9, {}, [2, 3, 4]],
    [1, { properties: { 'gc.enabled': 'FALSE' } }, [1, 2, 3, 4]],
    [1, {}, [1, 2, 3, 4], 'unborn'],
    [1, { properties: age(4) }, [2, 3, 4]],
    [9, { properties: { ...age(0), 'history.expire.min-snapshots-to-keep': '0' } }, [4]],
    [1, { properties: age(0), refs: { main: { ...main, 'max-snapshot-age-ms': 3 * DAY_MS } } }, [3, 4]],
    [1, { refs: { main: { ...main, 'min-snapshots-to-keep': 3 } } }, [2, 3, 4]],
    [1, { refs: { main, other: { ...second, type: 'tag' } } }, [2, 4]],
    [1, { refs: { main, other: { ...second, type: 'branch' } } }, [1, 2, 4]]
  ] as const) {
    lake.tables.set('db.t', { metadata: { ...metadata, ...change }, 'metadata-location': '' })
    for (const [path, bytes] of objects) lake.objects.set(path, bytes)
    await expireSnapshots(await lake.table(), branch, countMax)
    const { snapshots } = lake.metadata
    assert.deepEqual(
      snapshots.map((each) => each['sequence-number']),
      kept
    )
    assert.deepEqual(new Set(lake.objects.keys()), new Set(snapshots.map((each) => each['manifest-list'])))
  }
  assert.equal(lake.metadata['snapshot-log']?.length, 1, 'the log has no gap')
})

test('a snapshot to which the table is rolled back during its expiry keeps its files', async () => {
  const { lake } = await withUpdate()
  const { metadata } = lake
  lake.before(isCommit, () =>
    Object.assign(metadata.refs.main, { 'snapshot-id': metadata.snapshots[0]['snapshot-id'] })
  )
  await lake.complete(expireSnapshots(await lake.table(), 'main', 1))
  assert.deepEqual(await lake.rows(), [
    { id: 0, n: 0 },
    { id: 1, n: 0 }
  ])
})

test('deletes are applied in rounds that fit the memory, and only the files of the last snapshot stay', async () => {
  const { lake, commit } = await withUpdate()
  const untouched = (await lake.files()).findLast(({ content }) => content === 0)?.file_path
  await commit({ id: 1, n: 2 })
  const { maintenance } = await lake.open({ 'iceberg.buffer.bytes': '100', 'iceberg.upkeep.snapshots': '1' })
  await maintenance()
  assert.deepEqual([await contents(lake), lake.metadata['last-sequence-number']], [[0, 0], 5])
  await maintenance()
  assert.deepEqual(await lake.rows(), [
    { id: 0, n: 1 },
    { id: 1, n: 2 }
  ])
  assert.deepEqual([lake.parquetPaths.length, lake.objects.has(String(untouched))], [2, true])
  assertFields(lake.metadata.snapshots, [
    { 'sequence-number': 5, summary: { operation: 'replace', 'total-records': '2', 'total-delete-files': '0' } }
  ])
})

test('an update that is committed during a merge still replaces its row', async () => {
  const { lake, commit, maintenance } = await withUpdate()
  lake.before(isCommit, () => commit({ id: 1, n: 2 }))
  await maintenance()
  assert.deepEqual(await lake.rows(), [
    { id: 0, n: 1 },
    { id: 1, n: 2 }
  ])
})

test('a merge that another has overtaken duplicates no row, leaves no file, and begins again', async () => {
  for (const moment of [isCommit, ({ url }: { url: string }) => url.endsWith('.parquet')]) {
    const { lake, maintenance, commit } = await withUpdate()
    const other = await lake.open({ 'iceberg.upkeep.snapshots': '1' })
    lake.before(moment, () =>
      other
        .maintenance()
        .then(other.maintenance)
        .then(() => commit({ id: 2 }))
    )
    await maintenance()
    assert.deepEqual(
      [await lake.rows(), await contents(lake)],
      [
        [...UPDATED, { id: 2 }],
        [0, 0, 0]
      ]
    )
    assert.equal(lake.parquetPaths.length, 3)
  }
})

test("files that another writer's deletes may refer to are not rewritten, even when those come during the merge", async () => {
  for (const foreign of [{ content: 1 }, { file_path: 's3://lake/theirs' }, { equality_ids: [1, 99] }] as const) {
    const { lake, maintenance } = await withUpdate()
    const [table, files, paths] = [await lake.table(), await lake.files(), lake.parquetPaths]
    const added = files
      .slice(0, 2)
      .filter(({ content }) => content === 2)
      .map((file) => ({ ...file, file_path: table.newPath('data'), ...foreign }))
    const data = { ...files[0], content: 0, file_path: 's3://lake/their-data' } as const
    lake.before(isCommit, () => commitSnapshot(table, { ...EMPTY, added: [...added, data] }))
    await maintenance()
    assert.deepEqual([lake.metadata['last-sequence-number'], lake.parquetPaths], [3, paths])
  }
})

test('a merge that is stopped or fails leaves the files as they were, and a lost file is reported', async () => {
  const { lake, sink, maintenance, commit } = await withUpdate()
  const pathsBefore = lake.parquetPaths
  lake.before(isUpload, (request) => ({ ...lake.handle(request), status: 400 }))
  await assert.rejects(maintenance(), /refuses/)
  assert.deepEqual(lake.parquetPaths, pathsBefore)
  await (await lake.open({}, { signal: AbortSignal.abort() })).maintenance()
  await commit({ id: 0, n: 1 })
  const paths = lake.parquetPaths
  sink.maintenance.onCommit(await lake.table())
  lake.requests.length = 0
  await sink.tick()
  await sink.close()
  assert.ok(lake.requests.length > 0, 'maintenance has begun')
  assert.deepEqual([lake.parquetPaths, lake.metadata.snapshots.length], [paths, 3])
  for (const path of paths) lake.objects.delete(path)
  await assert.rejects((await lake.open()).maintenance(), /is missing/)
})

test('five small files of one partition are merged, but not fewer or larger ones', async () => {
  const { lake, commit, maintenance } = await new VirtualLake().open({ 'iceberg.tables.default-partition-by': 'id' })
  await commit({ id: 0 })
  for (let count = 0; count < 4; count++) await commit({ id: 0 }, { id: 1 })
  await (await lake.open({ 'iceberg.tables.write-props.write.target-file-size-bytes': '100' })).maintenance()
  assert.equal(lake.metadata.snapshots.length, 5)
  await maintenance()
  assert.deepEqual((await lake.files()).map((file) => file.record_count).sort(), [1, 1, 1, 1, 5])
})

test('maintenance follows every tenth commit and each that leaves equality deletes, runs alone, and pauses even after a failure', async () => {
  const { lake, sink, commit, warnings } = await openWithDeletes({ 'iceberg.upkeep.commits': '3' })
  const loads: PromiseWithResolvers<undefined>[] = []
  const load = () => loads[loads.push(Promise.withResolvers()) - 1].promise
  const maintenance = new Maintenance({
    ...sink.environment,
    catalog: { load, create: assert.fail, commit: assert.fail }
  })
  const runsAfter = async (ms: number, id?: number) => {
    if (id !== undefined) await commit({ id }).then(async () => maintenance.onCommit(await lake.table()))
    await pass(lake.time, ms, ms)
    maintenance.tick()
    return loads.length
  }
  assert.deepEqual([await runsAfter(0, 1), await runsAfter(0, 2), await runsAfter(0, 3)], [0, 0, 1])
  const startMs = lake.time.clock.monotonicMs()
  assert.equal(await runsAfter(100, 1), 1)
  const workedMs = lake.time.clock.monotonicMs() - startMs
  loads[0].reject(new Error('down'))
  assert.deepEqual([await runsAfter(3 * workedMs - 1), await runsAfter(1), warnings.length], [1, 2, 1])

  // Equality deletes wait for at most a second after a slow run.
  assert.equal(await runsAfter(10_000, 1), 2)
  loads[1].resolve(undefined)
  assert.deepEqual([await runsAfter(999), await runsAfter(1)], [2, 3])
  loads[2].resolve(undefined)
  assert.equal(await runsAfter(5000), 3)
})

test('a file that cannot be discarded hides no error, and a foreign one is never discarded', async () => {
  const { lake } = await withUpdate()
  const table = await lake.table()
  const [own] = lake.parquetPaths
  lake.requests.length = 0
  lake.intercept = () => reply(400)
  await table.discard([own.replace('uuid', 'other'), own.replace(/\w+\.parquet/, ''), own])
  assert.deepEqual(
    lake.requests.map(({ url }) => `s3:/${new URL(url).pathname}`),
    [own]
  )
})

test("expiry keeps a file that has moved to another manifest, and another writer's file that no snapshot uses", async () => {
  const { lake, commit } = await new VirtualLake().open({ 'iceberg.tables.default-partition-by': 'id' })
  await commit({ id: 0 }, { id: 1 })
  const [table, [kept, removed]] = [await lake.table(), await lake.files()]
  const foreign = 's3://lake/theirs.parquet'
  lake.objects.set(foreign, Buffer.of())
  await commitSnapshot(table, { ...EMPTY, added: [{ ...kept, file_path: foreign }] })
  await commitSnapshot(table, { ...EMPTY, replaces: { paths: new Set([foreign, removed.file_path]), sequence: 2 } })
  await expireSnapshots(table, 'main', 1)
  assert.deepEqual([lake.parquetPaths, await lake.files()], [[kept.file_path, foreign], [kept]])
  assertFields(await readManifestList(table, table.metadata.snapshots[0]), [
    { min_sequence_number: 3, existing_files_count: 0, deleted_files_count: 1 },
    { min_sequence_number: 1, existing_files_count: 1, deleted_files_count: 1, added_files_count: 0 }
  ])
})

test("alongside another writer's data small files are merged, but that data and the deletes for it stay", async () => {
  const { lake, commit, maintenance } = await new VirtualLake().open(UPSERTS)
  await commit({ id: 0 })
  const [table, files] = [await lake.table(), await lake.files()]
  const own = files.find(({ content }) => content === 0) ?? assert.fail()
  const foreign = { ...own, file_path: 's3://lake/theirs' }
  await table.files.write(foreign.file_path, await table.files.read(own.file_path))
  await commitSnapshot(table, { ...EMPTY, added: [foreign] })
  for (const id of [0, 1, 1, 2]) await commit({ id })
  await maintenance()
  const data = (await lake.files()).filter(({ content }) => content === 0)
  assert.deepEqual([await lake.ids(), data.length, data[0].file_path], [[0, 1, 2], 2, foreign.file_path])
})

test('a merge whose early upload fails commits nothing, and reports that although the table has changed', async () => {
  const { lake, commit } = await withUpdate()
  lake.before(isUpload, () => commit({ id: 2 }).then(() => reply(400)))
  await assert.rejects((await lake.open({ 'iceberg.buffer.bytes': '1000' })).maintenance(), /refuses/)
  assert.deepEqual(await lake.rows(), [...UPDATED, { id: 2 }])
})

test('a file is not rewritten when its own commit has deletes of positions, which are not read for omitted values', async () => {
  const { lake, commit, maintenance, rejected } = await new VirtualLake().open(UPSERTS)
  await commit({ id: 0, text: 'long' })
  const [table, files] = [await lake.table(), await lake.files()]
  const added = [{ ...files[0], content: 1, file_path: 's3://lake/positions' } as const]
  await commitSnapshot(table, { ...EMPTY, added, replaces: { paths: new Set(), sequence: 1 } })
  await commit(...[0, 1].map((id) => ({ id, text: '__debezium_unavailable_value' })))
  await maintenance()
  assert.deepEqual([lake.metadata.snapshots.length, rejected], [3, [2]])
})

test('small files stay out of a merge while later deletes for them are not applied, or are foreign', async () => {
  const { lake, commit } = await openWithDeletes()
  await commit(...Array.from({ length: 60 }, (_, id) => ({ id, n: 0 })))
  for (const n of [1, 2, 3, 4, 5]) await commit({ id: 0, n })
  const [rows, files, version] = [await lake.rows(), await lake.files(), lake.tables.get('db.t')]
  const { maintenance } = await lake.open({ 'iceberg.buffer.bytes': '10000' })
  await maintenance()
  assert.deepEqual(await lake.rows(), rows)
  lake.tables.set('db.t', version ?? assert.fail())
  for (const sequence of [1, 6]) {
    const added = [{ ...files[0], content: 1, file_path: `s3://lake/positions-${sequence}` } as const]
    await commitSnapshot(await lake.table(), { ...EMPTY, added, replaces: { paths: new Set(), sequence } })
  }
  await maintenance()
  assert.equal(lake.metadata.snapshots.length, 8)
})

test('deletes by two different keys are both applied', async () => {
  const { lake, maintenance } = await withUpdate()
  await (await lake.open({ ...UPSERTS, name: 'other', 'iceberg.tables.default-id-columns': 'n' })).commit({
    id: 2,
    n: 1
  })
  await maintenance()
  assert.deepEqual(
    [await lake.ids(), await contents(lake)],
    [
      [1, 2],
      [0, 0]
    ]
  )
})

test('omitted values, merges and expiry are those of the branch that is written', async () => {
  const { lake } = await withUpdate()
  const { commit, maintenance } = await lake.open({
    ...UPSERTS,
    'iceberg.tables.default-commit-branch': 'dev',
    'iceberg.tables.evolve-schema-enabled': 'true',
    'iceberg.upkeep.snapshots': '1'
  })
  for (const text of ['long', '__debezium_unavailable_value']) await commit({ id: 0, n: text.length, text })
  await maintenance()
  assert.deepEqual(
    [await lake.rows(), await readTable(await lake.table(), 'dev')],
    [UPDATED, [{ id: 0, n: 28, text: 'long' }, UPDATED[1]]]
  )
  assert.deepEqual(
    lake.metadata.snapshots.map((each) => each['sequence-number']),
    [1, 2, 4]
  )
  assert.equal(lake.metadata.snapshots.at(-1)?.summary?.['total-delete-files'], '0')
})

test('a manifest has files of one content and one partition spec, even after a merge', async () => {
  const { lake } = await withUpdate({ 'iceberg.tables.default-partition-by': 'id' })
  const [table, [file]] = [await lake.table(), await lake.files()]
  const kinds = [
    { content: 0, specId: 0, partition: [1] },
    { content: 0, specId: 1, partition: [] },
    { content: 2, specId: 1, partition: [] }
  ] as const
  for (let count = 0; count < 9; count++) {
    const added = kinds.map((kind) => ({ ...file, ...kind, file_path: table.newPath('data') }))
    await commitSnapshot(table, { ...EMPTY, added, truncates: count === 0 })
  }
  const manifests = await readManifestList(table, table.metadata.snapshots.at(-1))
  assert.deepEqual(
    manifests.map((each) => [each.content, each.partition_spec_id, each.existing_files_count].join()).sort(),
    ['0,0,0', '0,0,8', '0,1,0', '0,1,8', '1,1,0', '1,1,8']
  )
})

const range = (from: number, count: number): number[] => Array.from({ length: count }, (_, i) => from + i)
const parquetReads = (lake: VirtualLake) =>
  lake.requests.filter(({ method, url }) => method === 'GET' && url.endsWith('.parquet'))

/** A table with the rows 0 to 9 in one file. */
async function withTenRows(settings: Settings = {}) {
  const task = await openWithDeletes(settings)
  await task.commit(...range(0, 10).map((id) => ({ id, n: 0 })))
  const [{ file_path: path }] = await task.lake.files()
  const hasFirstFile = async () => (await task.lake.files()).some((file) => file.file_path === path)
  const changed = async () => (await task.lake.rows()).map(({ n }) => n).join('')
  return Object.assign(task, { hasFirstFile, changed })
}

test('a file gets one file of position deletes, and is written again only when 30 percent of it are deleted', async () => {
  const { lake, commit, maintenance, hasFirstFile, changed } = await withTenRows()
  const states: unknown[] = []
  for (const id of [7, 2, 4]) {
    await commit({ id, n: 1 })
    await maintenance()
    const { operation, 'total-position-deletes': positions } = lake.metadata.snapshots.at(-1)?.summary ?? {}
    states.push([await changed(), await hasFirstFile(), (await contents(lake)).sort().join(''), positions, operation])
  }
  assert.deepEqual(states, [
    ['0000000100', true, '001', '1', 'delete'],
    ['0010000100', true, '0001', '2', 'delete'],
    ['0010100100', false, '0000', '0', 'replace']
  ])
})

test('for readers without deletes, maintenance also applies the position deletes of earlier runs', async () => {
  const { lake, commit, maintenance, changed } = await withTenRows()
  await commit({ id: 3, n: 1 })
  await maintenance()
  await (await lake.open({ 'iceberg.upkeep.deleted-percent': '0' })).maintenance()
  assert.deepEqual([await changed(), await contents(lake)], ['0001000000', [0, 0]])
})

test('maintenance fetches only the key column, and only of the files whose bounds have a changed key', async () => {
  const { lake, commit, maintenance } = await openWithDeletes()
  const random = createPrng('texts')
  const text = () =>
    range(0, 2000)
      .map(() => random.uint32().toString(36))
      .join('')
  for (const from of [0, 100, 200]) await commit(...range(from, 50).map((id) => ({ id, text: text() })))
  const [first, , last] = await lake.files()
  await commit({ id: 5 }, { id: 205 })
  const deletes = (await lake.files()).find(({ content }) => content === 2) ?? assert.fail()

  lake.requests.length = 0
  await maintenance()
  const reads = parquetReads(lake)
  assert.deepEqual(
    new Set(reads.map(({ url }) => `s3:/${new URL(url).pathname}`)),
    new Set([first, last, deletes].map((file) => file.file_path))
  )
  const fetchedBytes = reads.reduce((sum, request) => sum + lake.handle(request).body.length, 0)
  assert.ok(fetchedBytes < first.file_size_in_bytes / 2, `${fetchedBytes} bytes`)
  assert.equal((await lake.ids()).length, 150)
})

test('the bounds of any type of key hide no row from its delete', async () => {
  const long = 'a key that is longer than a bound '
  for (const keys of [
    [-(2n ** 63n), -1, 2n ** 53n + 1n],
    [`${long}a`, `${long}b`, `${long}c`],
    ['z', '\uffff', '🧵'],
    [false, true]
  ])
    for (const id of keys) {
      const { lake, commit, maintenance } = await new VirtualLake().open(UPSERTS)
      await commit(...keys.map((id) => ({ id, n: 0 })))
      await commit({ id, n: 1 })
      await maintenance()
      assert.equal((await lake.rows()).length, keys.length, String(id))
    }
})

test('inserts beyond the keys of the table leave no deletes, unless another writer adds such a key during the commit', async () => {
  const { lake, commit, changed } = await withTenRows()
  await commit({ id: 10, n: 0 })
  assert.deepEqual([await contents(lake), lake.parquetPaths.length], [[0, 0], 2])

  const other = await lake.open({ ...UPSERTS, name: 'other' })
  lake.before(isCommit, () => other.commit({ id: 11, n: 1 }))
  await commit({ id: 11, n: 2 })
  assert.equal(await changed(), '000000000002')
})

test('a merge begins again when one of its files has got position deletes meanwhile', async () => {
  const { lake, commit, maintenance } = await new VirtualLake().open(UPSERTS)
  for (const from of range(0, 5)) await commit(...range(10 * from, 10).map((id) => ({ id, n: 0 })))
  const other = await lake.open({ 'iceberg.tables.write-props.write.target-file-size-bytes': '100' })
  lake.before(isCommit, () => commit({ id: 0, n: 1 }).then(other.maintenance))
  await maintenance()
  assert.deepEqual([await lake.ids(), (await lake.rows())[0]], [range(0, 50), { id: 0, n: 1 }])
})

test('an omitted value is not taken from a row that a position delete has removed', async () => {
  const { lake, commit, write, maintenance, rejected } = await new VirtualLake().open(UPSERTS)
  await commit(...range(0, 10).map((id) => ({ id, text: 'long' })))
  await write({ key: 3, value: null })
  await commit()
  await maintenance()
  await commit(...[3, 4].map((id) => ({ id, text: '__debezium_unavailable_value' })))
  assert.deepEqual([(await lake.rows())[3], rejected], [{ id: 4, text: 'long' }, [11]])
})

test('position deletes go when another writer has removed their data file', async () => {
  const { lake, commit, maintenance } = await withTenRows()
  await commit({ id: 3, n: 1 })
  await maintenance()
  const paths = new Set([(await lake.files())[0].file_path])
  await commitSnapshot(await lake.table(), { ...EMPTY, replaces: { paths, sequence: 3 } })
  await maintenance()
  assert.deepEqual(await contents(lake), [0])
})

test('deletes are applied although snapshots cannot expire or files cannot be removed', async () => {
  for (const [isRefused, status] of [
    [({ body }: HttpRequest) => String(body).includes('remove-snapshots'), 500],
    [({ method }: HttpRequest) => method === 'DELETE', 403]
  ] as const) {
    const { lake, maintenance } = await withUpdate({ 'iceberg.upkeep.snapshots': '1' })
    lake.intercept = (request) => isRefused(request) && reply(status)
    await assert.rejects(maintenance(), /could not remove old snapshots or their files/)
    assert.deepEqual([await lake.rows(), await contents(lake)], [UPDATED, [0, 0]])
  }
})

test('snapshots expire with one id in each update, and a table without a rule for its metadata files gets one', async () => {
  const { lake, commit, maintenance } = await withUpdate({ 'iceberg.upkeep.snapshots': '1' })
  await commit({ id: 2 })
  const property = 'write.metadata.delete-after-commit.enabled'
  Reflect.deleteProperty(lake.metadata.properties, property)
  lake.intercept = ({ body }) => /"snapshot-ids":\[\d+,/.test(String(body)) && reply(500)
  await maintenance()
  assert.deepEqual([lake.metadata.snapshots.length, lake.metadata.properties[property]], [2, 'true'])
})

/** Each of four commits has a schema of its own. */
async function withSchemas(settings: Settings = {}) {
  const evolving = { 'iceberg.tables.evolve-schema-enabled': 'true', 'iceberg.upkeep.snapshots': '2' }
  const task = await new VirtualLake().open({ ...evolving, ...settings })
  for (const id of range(0, 4)) await task.commit({ id, [`c${id}`]: id })
  return task
}

const schemaIds = ({ schemas }: TableMetadata): number[] => schemas.map((schema) => schema['schema-id'])

test('schemas go with their snapshots, but for the last one of a dropped column', async () => {
  const { lake, maintenance } = await withSchemas(BUCKET)
  await maintenance()
  const table = (await findTable(lake.world, BUCKET, 'db.t')) ?? assert.fail()
  assert.deepEqual([schemaIds(table.metadata), (await readTable(table)).length], [[2, 3], 4])

  const dropped = await withSchemas()
  for (const schema of dropped.lake.metadata.schemas.slice(2))
    Object.assign(schema, { fields: schema.fields.filter(({ name }) => name !== 'c0') })
  await dropped.maintenance()
  assert.deepEqual(schemaIds(dropped.lake.metadata), [1, 2, 3])
})

test('a schema that came after the head stays, because a commit on its way may name it', async () => {
  const { lake, maintenance } = await withSchemas()
  const { schemas } = lake.metadata
  const later = [4, 5].map((id) => ({ ...schemas[3], 'schema-id': id }))
  Object.assign(lake.metadata, { schemas: [...schemas, ...later], 'current-schema-id': 5 })
  await maintenance()
  assert.deepEqual(schemaIds(lake.metadata), [2, 3, 4, 5])
})

test('a catalog that cannot remove schemas is asked once, and its snapshots still expire', async () => {
  const { lake, maintenance, warnings } = await withSchemas()
  lake.intercept = ({ body }) => String(body).includes('remove-schemas') && reply(400)
  for (const _ of [1, 2]) await maintenance()
  assert.deepEqual([lake.metadata.snapshots.length, schemaIds(lake.metadata).length, warnings.length], [2, 4, 1])
})
