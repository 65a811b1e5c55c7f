// What a task of the sink holds, commits, drops and reads again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectValue, RetriableError } from '@odradek/connect'
import { PARTITION } from '@odradek/testkit/connect-records'
import { reply } from './support/fake-lake.ts'
import { isCommit, isUpload, UPSERTS, VirtualLake } from './support/virtual-task.ts'

const OTHER = { ...PARTITION, partition: 1 }
const UNCHANGED = '__debezium_unavailable_value'
const DYNAMIC = { 'iceberg.tables': '', 'iceberg.tables.dynamic-enabled': 'true', 'iceberg.tables.route-field': 'to' }
const open: VirtualLake['open'] = (...given) => new VirtualLake().open(...given)
const row = (id: number, more = {}) => ({ value: { id }, ...more })
const change = (op: string, after: ConnectValue, before: ConnectValue = null) => ({ op, source: {}, before, after })

test('offsets are held from the first record until its commit, whose interval later records do not prolong', async () => {
  const { lake, sink, write } = await open()
  for (const first of [0, 2]) {
    for (const [id, held] of [
      [first, first],
      [first + 1, undefined]
    ] as const) {
      await write(row(id, { topic: 'renamed', originalTopic: 't' }))
      await lake.time.advance(500)
      await sink.flush()
      await sink.tick()
      assert.equal(sink.heldFrom(PARTITION), held)
    }
    assert.equal((await lake.ids()).length, first + 2)
  }
})

test('each partition, topic and topic id of one delivery has its own offsets', async () => {
  const { lake, write, commit } = await open()
  await write(row(0), row(1, OTHER), row(2, { ...OTHER, topic: 'u' }), row(3, { ...OTHER, topic: 'u', topicId: 'B' }))
  await commit()
  assert.deepEqual(JSON.parse(lake.metadata.properties['odradek.offsets.main.c']), {
    version: 1,
    commits: 2,
    topics: [
      { name: 't', id: 'A', offsets: { 0: 1, 1: 2 } },
      { name: 'u', id: 'A', offsets: { 1: 3 } },
      { name: 'u', id: 'B', offsets: { 1: 4 } }
    ]
  })
})

test('held records are committed when their offsets go back, and records that the table has are skipped', async () => {
  const { lake, write, commit } = await open({}, { endOffset: async () => 2 })
  await write(row(0), row(1))
  await write(row(9, { offset: 1 }))
  assert.deepEqual(await lake.ids(), [0, 1])
  await commit()
  assert.equal(lake.metadata.snapshots.length, 1)
  // A partition whose records were all skipped fences nobody.
  await write(row(9, { offset: 1 }), row(3, OTHER))
  await (await lake.open()).commit({ id: 9 }, { id: 9 }, { id: 2 })
  await commit()
  assert.deepEqual(await lake.ids(), [0, 1, 2, 3])
})

test('a lost partition with held records drops all uncommitted ones, even in the middle of a write', async () => {
  const task = await open()
  const { lake, sink } = task
  await task.write(row(0))
  sink.release([OTHER])
  await task.commit()
  await task.write(row(1), row(2, OTHER))
  sink.release([{ ...OTHER, topic: 'idle' }, OTHER])
  assert.deepEqual([task.rewinds, sink.heldFrom(PARTITION)], [1, undefined])
  lake.before(
    () => true,
    () => sink.flush({ isFinal: true }).then(() => sink.release([PARTITION]))
  )
  await task.commit({ id: 3 })
  assert.deepEqual([task.rewinds, await lake.ids()], [2, [0]])
})

test('rows beyond the memory go into files, which a commit uses and a stop removes', async () => {
  for (const ends of ['commit', 'close', 'release']) {
    const task = await open({ 'iceberg.buffer.bytes': '4000', 'iceberg.tables.default-partition-by': 'id' })
    await task.write(row(0), row(1), row(2))
    assert.deepEqual([task.lake.parquetPaths.length > 0, await task.lake.ids()], [true, []])
    if (ends === 'commit') await task.commit()
    if (ends === 'release') task.sink.release([PARTITION])
    await task.sink.close()
    assert.deepEqual(
      [task.lake.parquetPaths.length, await task.lake.ids()],
      ends === 'commit' ? [3, [0, 1, 2]] : [0, []]
    )
  }
})

test('the memory of upserts counts each key once, and a commit frees it', async () => {
  const { sink, write } = await open({ ...UPSERTS, 'iceberg.buffer.bytes': '4000' })
  const ids = [...Array(20).keys()]
  await write(...ids.map(() => row(0)))
  assert.equal(sink.heldFrom(PARTITION), 0)
  await write(...ids.map((id) => row(id)))
  assert.equal(sink.heldFrom(PARTITION), undefined)
})

test('a failed upload waits for the others, so that none of their files is left', async () => {
  const { lake, sink, commit } = await open({ 'iceberg.tables.default-partition-by': 'id' })
  const failures = [reply(503), reply(400)]
  lake.intercept = (request) => isUpload(request) && failures.shift()
  await assert.rejects(commit({ id: 0 }, { id: 1 }), /refuses/)
  await sink.close()
  assert.deepEqual([lake.objects.size, lake.time.pendingTimers], [0, 0])
})

test('max.retries counts the failures since the last commit, and a worker that cannot rewind gets no retry', async () => {
  let isDown = true
  const flushRejected = async () => (isDown ? Promise.reject(new RetriableError('down')) : undefined)
  const outcome = (work: Promise<void>) => work.catch((error) => error instanceof RetriableError)
  const task = await open({ 'max.retries': '1' }, { flushRejected })
  const outcomes = []
  for (isDown of [true, false, true, true]) outcomes.push(await outcome(task.commit({ id: 0 })))
  assert.deepEqual([outcomes, task.rewinds], [[true, undefined, true, false], 3])
  assert.equal(await outcome((await open({}, { flushRejected, rewind: undefined })).commit({ id: 0 })), false)
})

test("nothing is written before the search for the files of Apache's sink has succeeded once", async (t) => {
  const createConsumer = t.mock.fn(() => undefined as never)
  createConsumer.mock.mockImplementationOnce(() => assert.fail('no consumer'))
  const { lake, commit } = await open({}, { createConsumer })
  await assert.rejects(commit({ id: 0 }), /no consumer/)
  await commit({ id: 1 })
  assert.deepEqual([createConsumer.mock.callCount(), await lake.ids()], [2, [1]])
})

test('a failure between two tables duplicates no row, and an incompatible record of one table still reaches the other', async () => {
  const lake = new VirtualLake()
  await (await lake.open({ name: 'other', 'iceberg.tables': 'db.u' })).commit({ id: '-1' })
  const task = await lake.open({ 'iceberg.tables': 'db.t,db.u' })
  lake.before(
    (request) => isCommit(request) && request.url.endsWith('/u'),
    () => reply(400)
  )
  await assert.rejects(task.commit({ id: 0 }))
  task.offset = 0
  await task.commit({ id: 0 }, { id: 1 }, { id: '2.5' })
  assert.deepEqual([await lake.ids(), await lake.ids('db.u'), task.rejected], [[0, 1], ['-1', '0', '1', '2.5'], [2]])
})

test('a missing table of dynamic routing rejects its rows until it exists, and a row or delete needs a route', async () => {
  const task = await open({ ...DYNAMIC, ...UPSERTS, 'iceberg.tables.auto-create-enabled': 'false' })
  const routed = (id: number) => change('c', { id, to: 'db.t' })
  await task.commit(routed(0))
  await task.commit(routed(1), change('d', null, { id: 1 }))
  assert.deepEqual([task.warnings, task.rejected, task.lake.tables.size], [[], [0, 1, 2], 0])
  await (await task.lake.open({ name: 'other' })).commit({ id: 2 })
  await task.write({ key: { id: 2 }, value: null })
  await task.commit(routed(3), { id: 4 })
  assert.deepEqual(
    [await task.lake.ids(), task.rejected],
    [
      [2, 3],
      [0, 1, 2, 5]
    ]
  )
})

test('a new table gains columns, keeps nulls, and has time types and string fallback', async () => {
  const { lake, write, commit } = await open()
  const fields = [
    { name: 'at', schema: { type: 'INT64', name: 'io.debezium.time.MicroTimestamp', optional: true } },
    { name: 'consent', schema: { type: 'BOOLEAN', optional: true, default: true } }
  ] as const
  await write({ valueSchema: { type: 'STRUCT', fields }, value: { at: 1, consent: null } })
  await commit()
  assert.deepEqual(
    (await lake.rows()).map(({ consent }) => consent === true),
    [false]
  )

  await (await lake.open({ name: 'other' })).commit({ zip: 1067 }, { zip: '01067' })
  const types = lake.metadata.schemas.at(-1)?.fields.map(({ name, type }) => `${name} ${type}`)
  assert.deepEqual(types, ['at timestamp', 'consent boolean', 'zip string'])
})

test('an older table keeps its types, and a field without a column stops the sink until the user has chosen', async () => {
  const micros = { type: 'INT64', name: 'io.debezium.time.MicroTimestamp' } as const
  const typed = { valueSchema: { type: 'STRUCT', fields: [{ name: 'at', schema: micros }] }, value: { at: 1 } } as const
  for (const [choice, types] of [
    ['true', ['long', 'long']],
    ['false', ['long']]
  ] as const) {
    const { lake, commit } = await open()
    await commit({ id: 0 })
    Reflect.deleteProperty(lake.metadata.properties, 'odradek.features')

    const undecided = await lake.open({ name: 'other' })
    await undecided.commit({ id: 1, at: null })
    for (const record of [typed, { value: { at: [] } }])
      await assert.rejects(undecided.write(record), /field at has no column.*enabled=true.*enabled=false/)
    assert.deepEqual(undecided.rejected, [])

    const decided = await lake.open({ name: 'third', 'iceberg.tables.evolve-schema-enabled': choice })
    await decided.write(typed)
    await decided.commit()
    assert.deepEqual(
      lake.metadata.schemas.at(-1)?.fields.map(({ type }) => type),
      types
    )
    assert.equal((await lake.rows()).length, 3)
  }
})

test('a catalog that loses a new table or a new column is tried again, and no record is skipped', async () => {
  const { lake, commit, rejected } = await open({ ...DYNAMIC, 'iceberg.tables.evolve-schema-enabled': 'true' })
  lake.before(
    ({ url }) => url.endsWith('/tables'),
    () => reply(409)
  )
  await assert.rejects(commit({ to: 'db.t' }), /Retriable.*was created, but/)
  await commit({ to: 'db.t' })
  lake.before(isCommit, () => reply(200, lake.tables.get('db.t')))
  await assert.rejects(commit({ to: 'db.t', more: 1 }), /Retriable.*schema of db.t back/)
  assert.deepEqual(rejected, [])
})

test('a topic that looks restored stops the task, but another topic with old times does not', async () => {
  const { write, commit } = await open()
  await write(row(0, { timestamp: 7 }), row(1, { timestamp: 5 }))
  await commit()
  await write(row(2, { topic: 'u', topicId: 'C', offset: 0, timestamp: 7 }))
  await assert.rejects(write(row(3, { topicId: 'B', offset: 1, timestamp: 7 })), /iceberg.restored.records=skip/)
})

test('a truncate is refused for a table of two topics, and is not applied again after a restart', async () => {
  for (const isCommitted of [true, false]) {
    const task = await open(UPSERTS)
    await task.write(row(0, { topic: 'u' }))
    if (isCommitted) await task.commit()
    await task.commit(change('t', null))
    assert.deepEqual([task.rejected, await task.lake.ids()], [[1], [0]])
  }
  const { lake, commit } = await open(UPSERTS)
  await commit({ id: 0 })
  await commit(change('t', null))
  await (await lake.open({ name: 'other' })).commit({ id: 1 })
  await (await lake.open(UPSERTS)).commit({ id: 0 }, change('t', null))
  assert.deepEqual(await lake.ids(), [1])
})

test('the key of upserts is that of the settings, the table or the record, and a delete creates no table', async () => {
  const { lake, write, commit, rejected } = await open({ 'iceberg.tables.upsert-mode-enabled': 'true' })
  await write({ key: { id: 0 }, value: null })
  for (const key of [0, {}]) await assert.rejects(write(row(0, { key })), /Upserts need/)
  assert.equal(lake.tables.size, 0)
  await write({ key: { id: 0 }, value: { id: 0, n: 0 } })
  await commit()
  await write({ value: { id: 1, n: 1 } }, { key: { id: 0 }, value: change('d', null) })
  await commit(null)
  await (await lake.open({ ...UPSERTS, name: 'other', 'iceberg.tables.default-id-columns': 'n' })).commit({
    id: 2,
    n: 1
  })
  assert.deepEqual([await lake.rows(), rejected], [[{ id: 2, n: 1 }], []])
})

test('an omitted value is the newest of its key, in the batch or in the table, and none after a delete', async () => {
  const { lake, commit, rejected } = await open(UPSERTS)
  await commit(...[1, 2, 3, 4].map((id) => ({ id, a: 'old', b: 'old' })))
  await commit({ id: 1, a: 'new', b: 'new' }, change('d', null, { id: 3 }))
  await commit(
    { id: 2, a: 'batch', b: UNCHANGED },
    change('d', null, { id: 4 }),
    ...[1, 2, 3, 4].map((id) => ({ id, a: UNCHANGED, b: UNCHANGED }))
  )
  assert.deepEqual(await lake.rows(), [
    { id: 1, a: 'new', b: 'new' },
    { id: 2, a: 'batch', b: 'old' }
  ])
  assert.deepEqual(rejected, [11, 10])
})

test('an update with an omitted value may be repeated after the delete of its row', async () => {
  const task = await open(UPSERTS, { reject: (_, error) => Promise.reject(error) })
  const [update, deletion] = [{ id: 1, a: UNCHANGED }, change('d', null, { id: 1 })]
  await task.commit({ id: 1, a: 'old' }, { id: 2, a: 'old' })
  await task.commit(update, deletion, update, update, deletion)
  assert.deepEqual(await task.lake.rows(), [{ id: 2, a: 'old' }])
})

test('an omitted value without a row stops the commit, unless another task has taken the partition', async () => {
  const task = await open(UPSERTS, { reject: (_, error) => Promise.reject(error) })
  const { lake } = task
  await task.commit({ id: 0, a: 'old' })
  await assert.rejects(task.commit({ id: 1, a: UNCHANGED }, { id: 2 }), /no earlier row/)
  await task.write({ value: { id: 0, a: UNCHANGED } })
  const next = Object.assign(await lake.open({ ...UPSERTS, 'iceberg.upkeep.snapshots': '1' }), { offset: 4 })
  await next.commit(change('d', null, { id: 0 }))
  await next.maintenance()
  await task.commit()
  assert.deepEqual([task.rewinds, await lake.rows()], [2, []])
})

test('a refusal of any one change to the lake fails the write, whose repetition completes the table', async () => {
  const settings = {
    ...UPSERTS,
    'iceberg.tables.default-partition-by': 'id',
    'iceberg.tables.evolve-schema-enabled': 'true'
  }
  const rows: ConnectValue[] = [{ id: 0 }, { id: 1, more: 1 }]
  // These are the changes up to the new column.
  for (let step = 0; step < 8; step++) {
    const task = await open(settings)
    let left = step
    task.lake.intercept = ({ method, url }) =>
      /PUT|POST/.test(method) && !url.endsWith('namespaces') && left-- === 0 && reply(400)
    await assert.rejects(task.commit(...rows), /refuses/)
    task.offset = 0
    await task.commit(...rows)
    assert.deepEqual([await task.lake.rows(), task.rejected], [rows, []])
  }
})

test('only records within both the offsets and the times of their earlier partition count as restored', async () => {
  for (const [choice, more, ids] of [
    ['skip', {}, [0, 1]],
    ['write', {}, [0, 1, 2]],
    ['fail', { offset: 2 }, [0, 1, 2]],
    ['fail', { timestamp: 8 }, [0, 1, 2]],
    ['fail', OTHER, [0, 1, 2]]
  ] as const) {
    const { lake, write, commit } = await open({ 'iceberg.restored.records': choice })
    for (const record of [
      row(0, { timestamp: 7 }),
      row(1, { timestamp: 5 }),
      row(2, { topicId: 'B', offset: 1, timestamp: 7, ...more })
    ]) {
      await write(record)
      await commit()
    }
    assert.deepEqual(await lake.ids(), ids)
  }
})

test('an update of the key removes the old row, a deleted key may return, and two partitions take no truncate', async () => {
  const { lake, commit, rejected } = await open(UPSERTS, { countPartitions: async () => 2 })
  await commit({ id: 0 }, { id: 1 })
  await commit(change('u', { id: 2 }, { id: 0 }), change('d', null, { id: 1 }), { id: 1 }, change('t', null))
  assert.deepEqual([await lake.ids(), rejected], [[1, 2], [5]])
})

test('rows beyond iceberg.control.commit.bytes are committed before their interval ends', async () => {
  const { lake, write } = await open({ 'iceberg.control.commit.bytes': '1' })
  await write(row(0))
  assert.deepEqual(await lake.ids(), [0])
})

test('a truncate removes the rows before it in its own delivery, and keeps those after it', async () => {
  const task = await open(UPSERTS)
  await task.commit({ id: 0 }, change('t', null), { id: 1 })
  assert.deepEqual([await task.lake.ids(), task.rewinds], [[1], 0])
})
