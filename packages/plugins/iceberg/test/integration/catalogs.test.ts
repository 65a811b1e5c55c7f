// Commits under races and lost responses, in a REST catalog and in a folder.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RetriableError, type Settings } from '@odradek/connect'
import { assertFields } from '@odradek/testkit/assert-fields'
import { toRecords } from '@odradek/testkit/connect-records'
import { pass } from '@odradek/testkit/virtual-time'
import type { HttpRequest } from '@odradek/world'
import { lockTable } from '../../src/command/writer-lock.ts'
import { addUnpartitionedSpec, loadTable } from '../../src/sink-environment.ts'
import { DiskFiles } from '../../src/table/disk-files.ts'
import { readManifest, readManifestList, writeManifest } from '../../src/table/manifests.ts'
import { applyUpdates } from '../../src/table/metadata.ts'
import { RestSession } from '../../src/table/rest-session.ts'
import { commitSnapshot } from '../../src/table/snapshots.ts'
import { ConflictError } from '../../src/table/table.ts'
import { changeTable } from '../../src/table-changes.ts'
import { BUCKET, NO_SUCH_KEY, readTable, reply } from './support/fake-lake.ts'
import { isCommit, UPSERTS, VirtualLake } from './support/virtual-task.ts'

const FOLDER = 's3://lake/db/t/metadata/'
const PROPERTIES = 'iceberg.tables.auto-create-props.write.metadata'
const FORGETFUL = { ...BUCKET, [`${PROPERTIES}.previous-versions-max`]: '1' }
const EMPTY = { branch: 'main', added: [], check: () => ({}) }
const isAnyCommit = (request: HttpRequest): boolean => isCommit(request) || 'if-none-match' in request.headers

/** An empty table, and a task that holds one row for it. */
async function open(settings: Settings = {}) {
  const task = await new VirtualLake().open(settings)
  await task.write({ value: { id: 0 } })
  const load = async () => (await loadTable(task.sink.environment, 'db.t')) ?? assert.fail()
  const set = async (...names: string[]) => {
    const table = await load()
    for (const name of names) await table.update(() => [{ action: 'set-properties', updates: { [name]: '' } }])
  }
  const versions = () => [...task.lake.objects.keys()].flatMap((path) => /v(\d+)\.metadata/.exec(path)?.[1] ?? [])
  const hint = () => String(task.lake.objects.get(`${FOLDER}version-hint.text`))
  return Object.assign(task, { load, set, versions, hint })
}

test('a commit is applied once after a lost response, a lost request or a race, and keeps only its own manifests', async () => {
  for (const settings of [{}, BUCKET])
    for (const fault of ['response', 'request', 'race']) {
      const task = await open(settings)
      const { lake } = task
      lake.before(isAnyCommit, async (request) => {
        if (fault === 'response') lake.handle(request)
        return fault === 'race' ? commitSnapshot(await task.load(), EMPTY) : reply(503)
      })
      await task.commit()
      const manifests = [...lake.objects.keys()].filter((path) => path.endsWith('.avro'))
      assert.deepEqual(
        [await readTable(await task.load()), task.rewinds, manifests.length],
        [[{ id: 0 }], 0, fault === 'race' ? 3 : 2]
      )
    }
})

test('a commit that the catalog applies after the task has given up still has its files', async () => {
  const { lake, commit, sink } = await open()
  lake.before(isCommit, () => reply(400))
  await assert.rejects(commit())
  await sink.close()
  lake.handle(lake.requests.findLast(isCommit) ?? assert.fail())
  assert.deepEqual(await lake.ids(), [0])
})

test('a refusal is tried again if the table has changed, but a failure to prepare is not', async () => {
  const { lake, commit, set, load } = await open()
  const stale = await load()
  lake.before(isCommit, () => set('other').then(() => reply(400)))
  await commit()
  const failures = [new RetriableError('unprepared')]
  await assert.rejects(
    lake.complete(stale.update(() => (failures.length > 0 ? Promise.reject(failures.pop()) : []))),
    /unprepared/
  )
  assert.deepEqual(await lake.ids(), [0])
})

test('each change requires the table and the part of it that the change was made for', async () => {
  const { lake, sink, load } = await open({
    'iceberg.tables.default-partition-by': 'id',
    'iceberg.tables.evolve-schema-enabled': 'true'
  })
  Object.assign(lake.metadata, { 'last-column-id': 7 })
  const table = await load()
  for (const _ of [1, 2]) {
    const [record] = toRecords([{ value: { more: 1 } }])
    await changeTable(sink.environment, table, {
      record,
      change: { action: 'write', schema: null, value: record.value },
      later: []
    })
    await addUnpartitionedSpec(table)
  }
  await commitSnapshot(table, EMPTY)
  const uuid = { type: 'assert-table-uuid', uuid: 'uuid0' }
  assert.deepEqual(
    lake.requests.filter(isCommit).map(({ body }) => JSON.parse(String(body)).requirements),
    [
      [
        uuid,
        { type: 'assert-last-assigned-field-id', 'last-assigned-field-id': 7 },
        { type: 'assert-current-schema-id', 'current-schema-id': 0 }
      ],
      [uuid, { type: 'assert-last-assigned-partition-id', 'last-assigned-partition-id': 1000 }],
      [uuid, { type: 'assert-ref-snapshot-id', ref: 'main', 'snapshot-id': null }]
    ]
  )
  assert.partialDeepStrictEqual(lake.metadata, {
    'last-column-id': 8,
    'current-schema-id': 1,
    schemas: [{ fields: [{ id: 8, name: 'more' }] }],
    'partition-specs': [{ 'spec-id': 1 }]
  })
  lake.tables.clear()
  await assert.rejects(lake.complete(commitSnapshot(table, EMPTY)), ConflictError)
})

test('a snapshot keeps the options of its branch and the order of time, and moves neither a tag nor another branch', async () => {
  const { lake, commit, load } = await open()
  await commit()
  const { main } = lake.metadata.refs
  const laterMs = lake.time.clock.now() + 1000
  const refs = { dev: { ...main, 'min-snapshots-to-keep': 3 }, v1: { ...main, type: 'tag' } }
  // Other writers may name the head of main only as the current snapshot.
  Object.assign(lake.metadata, { refs, 'last-updated-ms': laterMs })
  const table = await load()
  await assert.rejects(commitSnapshot(table, { ...EMPTY, branch: 'v1' }), /is a tag/)
  for (const branch of ['dev', 'new']) await commitSnapshot(table, { ...EMPTY, branch })
  const snapshot = {
    'timestamp-ms': laterMs,
    'parent-snapshot-id': main['snapshot-id'],
    summary: { 'total-records': '1' }
  }
  assert.partialDeepStrictEqual(table.metadata, {
    refs: { main, dev: { 'min-snapshots-to-keep': 3 } },
    snapshots: [snapshot, snapshot]
  })
})

test('a damaged manifest list is refused, and is not taken for an empty one', async () => {
  const { lake, commit, load } = await open()
  await commit()
  const [table, [snapshot]] = [await load(), lake.metadata.snapshots]
  const text = lake.objects.get(snapshot['manifest-list'])?.toString('latin1') ?? ''
  for (const [damaged, message] of [
    [text.replace('Obj', 'PAR'), /not an Avro file/],
    [text.replace('deflate', 'unknown'), /codec unknown/],
    [text.slice(0, -4) + 'x'.repeat(4), /is damaged/],
    [text.replace('added_rows_count', 'added_rows_other'), /without counts/]
  ] as const) {
    lake.objects.set(snapshot['manifest-list'], Buffer.from(damaged, 'latin1'))
    await assert.rejects(readManifestList(table, snapshot), message)
  }
})

test('old versions in a folder are removed only as the table says, and the hint follows the highest', async () => {
  const kept = await open({ ...FORGETFUL, [`${PROPERTIES}.delete-after-commit.enabled`]: 'false' })
  await kept.set(...'abcdefghi')
  assert.deepEqual([kept.versions().length, kept.hint()], [10, '10'])
  kept.lake.objects.delete(`${FOLDER}version-hint.text`)
  assert.deepEqual([(await kept.load()).metadata['metadata-log']?.length, kept.hint()], [1, '10'])
  const { set, versions } = await open(FORGETFUL)
  await set(...'abc')
  assert.deepEqual(versions(), ['3', '4'])
})

test('a version that cannot be removed does not fail the commit, and goes with a later one', async () => {
  const { lake, set, versions } = await open(FORGETFUL)
  lake.intercept = ({ method }) => method === 'DELETE' && reply(400)
  await set(...'abc')
  assert.equal(versions().length, 4)
  lake.intercept = () => undefined
  await set('d')
  assert.deepEqual(versions(), ['4', '5'])
})

test('a writer that is late for a version that was removed since commits again on the newest', async () => {
  const late = await open(FORGETFUL)
  late.lake.before(isAnyCommit, () => late.set(...'abc'))
  await late.lake.complete(late.set('late'))
  assertFields((await late.load()).metadata.properties, { c: '', late: '' })
  const { lake, load, set, versions } = await open(FORGETFUL)
  const stale = await load()
  await set(...'abc')
  await lake.complete(commitSnapshot(stale, EMPTY))
  assert.deepEqual(versions(), ['4', '5'])
})

test('a load that commits overtake gives the newest version, or a retriable error', async () => {
  const isRead = ({ method, url }: HttpRequest) => method === 'GET' && url.endsWith('.json')
  const { lake, load, set, hint } = await open(FORGETFUL)
  for (const [names, version] of [
    ['a', '2'],
    ['bc', '4']
  ]) {
    lake.before(isRead, () => set(...names))
    assert.deepEqual([names.slice(-1) in (await load()).metadata.properties, hint()], [true, version])
  }
  lake.intercept = (request) => isRead(request) && NO_SUCH_KEY
  await assert.rejects(load(), RetriableError)
})

test('a copy of a folder is refused, but another name for the same folder is not', async () => {
  const { lake, sink } = await open(BUCKET)
  for (const [path, bytes] of [...lake.objects]) lake.objects.set(path.replace('/db/', '/copy/'), bytes)
  await assert.rejects(loadTable(sink.environment, 'copy.t'), /was copied or moved/)
  assert.equal(lake.objects.size, 4)
  lake.intercept = (request) => lake.handle({ ...request, url: request.url.replace('/db/', '/copy/') })
  assert.ok(await loadTable(sink.environment, 'copy.t'))
})

test('a bucket is tried again after growing waits, and encrypts as asked', async () => {
  const { lake, load } = await open({ 'iceberg.catalog.s3.sse.type': 'kms', 'iceberg.catalog.s3.sse.key': 'k' })
  const { files } = await load()
  const timesMs: number[] = []
  lake.intercept = () => timesMs.push(lake.time.clock.monotonicMs()) < 5 && reply(503)
  await lake.complete(files.write('s3://lake/a', Buffer.of()))
  assert.deepEqual(timesMs, [0, 200, 600, 1400, 3000])
  assertFields(lake.requests.at(-1)?.headers, {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': 'k',
    'content-md5': '1B2M2Y8AsgTpgAmY7PhCfg=='
  })
  lake.before(
    () => true,
    () => NO_SUCH_KEY
  )
  await files.remove('s3://lake/gone')
  await assert.rejects(files.read('/t/a'), /not in S3/)
})

test("half a listing or a proxy's page passes for no empty folder, written file, missing file or range", async () => {
  const { lake, load } = await open()
  const { files } = await load()
  const respondWith = (status: number, text: string) => {
    lake.intercept = () => ({ status, body: Buffer.from(text) })
  }

  respondWith(200, '<ListBucketResult><Contents><Key>a1</Key></Contents><Cont')
  await assert.rejects(files.list('s3://lake/a'), /does not list its objects/)

  respondWith(200, '<!DOCTYPE html><html>Please sign in</html>')
  await assert.rejects(files.list('s3://lake/a'), /does not list its objects/)
  await assert.rejects(files.write('s3://lake/a', Buffer.of(1)), /web page/)

  respondWith(404, '<html>No such route</html>')
  await assert.rejects(files.read('s3://lake/a'), /refuses a request \(HTTP 404\)/)

  respondWith(206, 'ab')
  await assert.rejects(files.read('s3://lake/a', { start: 5, end: 9 }), /does not return the bytes 5-8/)
})

test("a table's files get the catalog's keys for the longest fitting prefix, and unknown stores are refused", async () => {
  const { lake, load } = await open()
  const keys = ['s3://', 's3://lake/db.t/', 's3://lake/db.t-other'].map((prefix, id) => ({
    prefix,
    config: { 's3.access-key-id': `key${id}`, 's3.secret-access-key': 's' }
  }))
  lake.vended = { 'storage-credentials': keys }
  const { files } = await load()
  const findKey = async (path: string) => {
    await files.write(path, Buffer.of())
    return /=(key\d)\//.exec(String(lake.requests.at(-1)?.headers.authorization))?.[1]
  }
  const paths = ['s3://lake/db.t/a', 's3://lake/a', 's3a://lake/db.t-other/a']
  assert.deepEqual(await Array.fromAsync(paths, findKey), ['key1', 'key0', 'key2'])
  lake.vended = { config: { 's3.sse.type': 'custom' } }
  await assert.rejects(load(), /custom is not supported/)
  Object.assign(lake.metadata, { location: 'gs://lake' })
  await assert.rejects(load(), /only S3 and folders/)
})

test('a refusal of the catalog is neither kept nor taken for a missing table', async () => {
  for (const [path, response, message] of [
    ['/config', reply(403), /return its configuration/],
    ['/tables/t', reply(403), /load the table/],
    ['/tables/t', reply(200, '<html>'), /load the table/],
    ['/tables', reply(403), /create the table/],
    ['/namespaces', reply(403), /written/],
    ['/config', reply(503), /written/]
  ] as const) {
    const { lake, write } = await new VirtualLake().open()
    lake.before(
      ({ url }) => url.endsWith(path),
      () => response
    )
    assert.match(await write({ value: { id: 0 } }).then(() => 'written', String), message)
    await write({ value: { id: 0 } })
    assert.ok(lake.requests.some(({ body }) => body === '{"namespace":["db"],"properties":{}}'))
  }
})

test('a token is renewed shortly before its end and once after a refusal, if there is a credential', async () => {
  const lake = new VirtualLake()
  const uri = 'http://127.0.0.1:2'
  let tokens = 0
  const send = async (session: RestSession, status: number, waitMs = 0) => {
    await lake.time.advance(waitMs)
    lake.intercept = ({ url }) =>
      url === uri ? reply(status) : reply(200, { access_token: `${++tokens}`, expires_in: 10 })
    assert.equal((await session.send(uri)).status, status)
    return lake.requests
      .splice(0)
      .flatMap(({ headers }) => headers.authorization?.slice('Bearer '.length) ?? [])
      .join()
  }
  const session = new RestSession(lake.world, { uri, credential: 'a:b' })
  lake.intercept = () => reply(200)
  await assert.rejects(session.send(uri), /rejects iceberg.catalog.credential/)
  for (const [status, waitMs, used] of [
    [200, 0, '1'],
    [403, 8999, '1'],
    [200, 1, '2'],
    [401, 0, '2,3'],
    [419, 0, '3,4']
  ] as const)
    assert.equal(await send(session, status, waitMs), used)
  assert.equal(await send(new RestSession(lake.world, { uri, token: 'given' }), 401), 'given')
})

test("the lease in a bucket refuses a second command, outlasts a failed renewal, and takes over a dead one's", async () => {
  const { lake, load } = await open()
  const { files } = await load()
  const lock = () => lake.complete(lockTable(lake.world, files, 's3://lake/t'))
  const first = await lock()
  assert.equal(lake.time.clock.monotonicMs(), 0)
  lake.before(
    ({ method }) => method === 'PUT',
    () => reply(400)
  )
  await pass(lake.time, 4000)
  await assert.rejects(lock(), /another odradek table/)
  await first[Symbol.asyncDispose]()
  assert.deepEqual([lake.objects.size, lake.time.pendingTimers], [0, 0])
  lake.objects.set('s3://lake/t/.writer', Buffer.of(1))
  const second = await lock()
  lake.intercept = ({ method }) => method === 'DELETE' && reply(400)
  await second[Symbol.asyncDispose]()
})

test('on a disk each new folder is synced before it is used, and a failed step is the last but for the unlock', async () => {
  const lake = new VirtualLake()
  const run = async (failing: string, code: string, use: (files: DiskFiles, world: never) => PromiseLike<unknown>) => {
    const calls: string[] = []
    const step =
      (name: string) =>
      async (path = ''): Promise<object> => {
        const call = `${name} ${path}`.trim()
        await pass(lake.time, 0)
        if (calls.push(call) === calls.indexOf(failing) + 1) throw Object.assign(new Error(code), { code })
        return { release: step('release') }
      }
    const steps = ['mkdir', 'syncDir', 'lock', 'unlink', 'writeFileAtomic'].map((name) => [name, step(name)])
    const world = { ...lake.world, disk: { ...Object.fromEntries(steps), exists: async () => false } } as never
    await lake.complete(Promise.resolve(use(new DiskFiles(world), world))).catch(({ message }) => calls.push(message))
    return calls
  }
  const folders = ['mkdir /a', 'syncDir /', 'mkdir /a/b', 'syncDir /a']
  const [lock, write] = ['lock /a/b/.lock', 'writeFileAtomic /a/b/f']
  for (const [method, steps] of [
    ['write', [...folders, write]],
    ['create', [...folders, lock, write]],
    ['replace', [...folders, lock, 'unlink /a/b/.f.crc', write]]
  ] as const)
    for (const [at, failing] of steps.entries()) {
      const calls = await run(failing, 'EIO', (files) => files[method]('file:///a/b/f', Buffer.of()))
      assert.deepEqual(calls, [...steps.slice(0, at + 1), ...(at > 4 ? ['release'] : []), 'EIO'])
    }
  assert.deepEqual(await run(lock, 'EBUSY', (files) => files.create('/a/b/f', Buffer.of())), [
    ...folders,
    lock,
    lock,
    write,
    'release'
  ])
  for (const [code, last] of [
    ['', 'release'],
    ['EIO', 'EIO'],
    ['EBUSY', 'another odradek table is writing to /a/b']
  ]) {
    const calls = await run(code && lock, code, async (files, world) =>
      (await lockTable(world, files, '/a/b'))[Symbol.asyncDispose]()
    )
    assert.deepEqual(calls, [...folders, lock, last])
  }
  assert.match(String(await run('', '', (files) => files.remove('s3://lake/f'))), /not on the disk/)
})

test("eight small manifests are merged with all their files, unless they are another writer's or the table forbids it", async () => {
  const { lake, commit, load } = await open()
  await commit()
  const [table, [file]] = [await load(), await lake.files()]
  for (const name of 'abcdefg') await commitSnapshot(table, { ...EMPTY, added: [{ ...file, file_path: name }] })
  const [{ metadata }, files] = [lake, await lake.files()]
  for (const [change, count] of [
    [{ 'table-uuid': 'other' }, 8],
    [{ properties: { 'commit.manifest-merge.enabled': 'false' } }, 8],
    [{}, 1]
  ] as const) {
    lake.tables.set('db.t', { metadata: { ...metadata, ...change }, 'metadata-location': '' })
    await commitSnapshot(await load(), EMPTY)
    assert.equal((await readManifestList(table, lake.metadata.snapshots.at(-1))).length, count)
  }
  assert.deepEqual(await lake.files(), files)
})

test('a commit that keeps losing and a folder that stays locked are given up only after waits', async () => {
  const { lake, set } = await open()
  const busy = Object.assign(new Error(), { code: 'EBUSY' })
  const disk = { exists: () => true, lock: () => Promise.reject(busy) }
  lake.intercept = (request) => isCommit(request) && reply(409)
  for (const attempt of [
    () => set('a'),
    () => new DiskFiles({ ...lake.world, disk } as never).replace('/a/f', Buffer.of())
  ]) {
    const startMs = lake.time.clock.monotonicMs()
    await assert.rejects(lake.complete(attempt()), RetriableError)
    assert.deepEqual([lake.time.clock.monotonicMs() - startMs > 5000, lake.time.pendingTimers], [true, 0])
  }
})

test('a lease is removed only after its last renewal', async () => {
  const { lake, load } = await open()
  const lock = await lockTable(lake.world, (await load()).files, 's3://lake/t')
  lake.before(
    ({ method }) => method === 'PUT',
    () => reply(503)
  )
  await lake.complete(Promise.resolve(lock[Symbol.asyncDispose]()))
  await pass(lake.time, 500)
  assert.equal(lake.objects.size, 0)
})

test("entries without numbers inherit their manifest's, and partitions outlast their column with their bounds", async () => {
  const { lake, commit, load } = await open({ 'iceberg.tables.default-partition-by': 'id' })
  await commit({ id: null }, { id: -1 })
  const [schema] = lake.metadata.schemas
  Object.assign(lake.metadata, { schemas: [schema, { ...schema, 'schema-id': 1, fields: [] }], 'current-schema-id': 1 })
  const table = await load()
  const entries = (await lake.files()).map((file) => ({ status: 1, data_file: file }))
  const manifest = await writeManifest(table, entries as never, { path: 's3://lake/m', id: 7, sequence: 5 })
  assert.partialDeepStrictEqual(await readManifest(table, manifest), [
    { status: 0, snapshot_id: 7, sequence_number: 5, file_sequence_number: 5 }
  ])
  const bounds = { lower_bound: Buffer.alloc(8, 255), upper_bound: Buffer.alloc(8) }
  assert.deepEqual(manifest.partitions, [{ contains_null: true, contains_nan: false, ...bounds }])
})

test('the next version keeps unknown fields and the order of time, and loses the statistics of removed snapshots', () => {
  const lists = (...ids: number[]) => {
    const list = ids.map((id) => ({ 'snapshot-id': id }))
    return {
      snapshots: list,
      statistics: list,
      'partition-statistics': list,
      'snapshot-log': list,
      'last-updated-ms': 9,
      unknown: 1
    }
  }
  assert.deepEqual(
    applyUpdates(lists(1, 2) as never, [{ action: 'remove-snapshots', 'snapshot-ids': [1] }], 5),
    lists(2)
  )
})

test("a commit reads its offsets again, since the catalog's requirements do not cover properties", async () => {
  const task = await open()
  const offsets = { version: 1, commits: 1, topics: [{ name: 't', id: 'A', offsets: { 0: 1 } }] }
  Object.assign(task.lake.metadata.properties, { 'odradek.offsets.main.c': JSON.stringify(offsets) })
  await task.commit()
  assert.deepEqual([task.rewinds, task.lake.objects.size], [1, 0])
})

test('keys that expire are fetched again each time, and each bucket gets its own requests', async () => {
  const { lake, load } = await open()
  const rotate = (id: string) => {
    lake.vended = { config: { 's3.access-key-id': id, 's3.secret-access-key': 's', 's3.session-token': id } }
    lake.intercept = ({ method, headers }) => method === 'PUT' && headers['x-amz-security-token'] !== id && reply(403)
  }
  rotate('first')
  const { files } = await load()
  for (const id of ['second', 'third']) {
    rotate(id)
    await lake.time.advance(3_600_000)
    await lake.complete(files.write(`s3://${id}/a`, Buffer.of()))
  }
  assert.deepEqual([...lake.objects.keys()], ['s3://second/a', 's3://third/a'])
})

test("the catalog's overrides win over the settings, and those over its defaults", async () => {
  const { lake, commit } = await new VirtualLake().open({
    'iceberg.catalog.prefix': 'own',
    'iceberg.catalog.header.X-A': 'a'
  })
  const config = { defaults: { 's3.access-key-id': 'default' }, overrides: { prefix: 'p' } }
  lake.before(
    () => true,
    () => reply(200, config)
  )
  await commit({ id: 0 })
  assert.match(String(lake.requests.find(({ method }) => method === 'PUT')?.headers.authorization), /=own\//)
  assert.equal(lake.requests.find(isCommit)?.headers['x-a'], 'a')
})

test('each branch has its own offsets, and a snapshot with deletes is not an append', async () => {
  const lake = new VirtualLake()
  for (const branch of ['main', 'dev'])
    await (await lake.open({ ...UPSERTS, 'iceberg.tables.default-commit-branch': branch })).commit({ id: 0 })
  assert.deepEqual(
    lake.metadata.snapshots.map(({ summary }) => summary?.operation),
    ['append', 'overwrite']
  )
})

test('a lost response is recognized among older snapshots, even for a change without offsets', async () => {
  const { lake, commit, load } = await open()
  await commit()
  lake.before(isCommit, (request) => ({ ...lake.handle(request), status: 503 }))
  await lake.complete(commitSnapshot(await load(), EMPTY))
  assert.equal(lake.metadata.snapshots.length, 2)
})

test('a commit that fails while it writes its manifests or their list leaves no file', async () => {
  for (const step of [0, 1, 2]) {
    const { lake, commit } = await open(UPSERTS)
    await commit()
    const paths = [...lake.objects.keys()]
    let left = step
    lake.before(
      ({ url }) => url.endsWith('.avro') && left-- === 0,
      (request) => ({ ...lake.handle(request), status: 400 })
    )
    await assert.rejects(commit({ id: 0 }), /refuses/)
    assert.deepEqual([...lake.objects.keys()], paths)
  }
})

test('files stay for an attempt that may still be applied, although an earlier attempt has lost its race', async () => {
  const { lake, commit, load } = await open()
  lake.before(isCommit, async () => {
    await commitSnapshot(await load(), EMPTY)
    lake.before(isCommit, () => reply(400))
  })
  await assert.rejects(commit(), /refuses/)
  lake.handle(lake.requests.findLast(isCommit) ?? assert.fail())
  assert.deepEqual(await lake.ids(), [0])
})

test('a missing bucket is not a missing file, and offsets of a later version are not overwritten', async () => {
  const { lake, commit, load } = await open()
  const { files } = await load()
  lake.before(
    () => true,
    () => ({ status: 404, body: Buffer.from('<Error><Code>NoSuchBucket</Code></Error>') })
  )
  await assert.rejects(files.read('s3://lake/a'), /the bucket lake refuses/)
  Object.assign(lake.metadata.properties, { 'odradek.offsets.main.c': '{"version":2,"topics":[]}' })
  await assert.rejects(commit(), /upgrade Odradek/)
})

test('rows for a table that was dropped and created again are read again, and their files are not committed', async () => {
  const task = await open()
  task.lake.tables.clear()
  await (await task.lake.open({ name: 'other' })).commit({ id: 1 })
  await task.commit()
  assert.deepEqual([await task.lake.ids(), task.rewinds], [[1], 1])
})

test('the removal of snapshots requires every branch to be where it was', async () => {
  const { lake, load } = await open()
  const table = await load()
  for (const branch of ['main', 'dev']) await commitSnapshot(table, { ...EMPTY, branch })
  await table.update(() => [{ action: 'remove-snapshots', 'snapshot-ids': [1] }])
  assert.partialDeepStrictEqual(JSON.parse(String(lake.requests.at(-1)?.body)).requirements, [
    { ref: 'main' },
    { ref: 'dev' }
  ])
})
