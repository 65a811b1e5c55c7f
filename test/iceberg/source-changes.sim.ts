// What a table of upserts does when its source changes: another key, other columns, and tombstones that name no row.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectObject, GivenRecord, Schema, Settings } from '@odradek/connect'
import { VirtualLake } from './support/virtual-task.ts'

const UNCHANGED = '__debezium_unavailable_value'
const COPY = { 'iceberg.tables.upsert-mode-enabled': 'true', 'iceberg.tables.evolve-schema-enabled': 'true' }
const REKEY = { 'iceberg.tables.rekey-enabled': 'true' }

const struct = (row: ConnectObject): Schema => ({
  type: 'STRUCT',
  optional: true,
  fields: Object.entries(row).map(([name, value]) => ({
    name,
    schema: { type: typeof value === 'number' ? 'INT32' : 'STRING', optional: true }
  }))
})

/** A record of Debezium, whose key has the named fields of the row. */
function event(op: 'u' | 'd', keyNames: string[], row: ConnectObject): GivenRecord {
  const fields = ['before', 'after'].map((name) => ({ name, schema: struct(row) }))
  return {
    key: keyNames.length === 0 ? null : Object.fromEntries(keyNames.map((name) => [name, row[name]])),
    valueSchema: { type: 'STRUCT', fields },
    value: { op, source: {}, before: op === 'd' ? row : null, after: op === 'd' ? null : row }
  }
}
const put = (keyNames: string, row: ConnectObject) => event('u', keyNames.split(',').filter(Boolean), row)

/** A topic of one partition. Each run is a new task that reads it from the start. */
class Copy {
  readonly lake = new VirtualLake()
  readonly records: GivenRecord[] = []

  async run(records: GivenRecord[], settings: Settings = {}) {
    this.records.push(...records)
    const task = await this.lake.open({ ...COPY, ...settings }, { reject: (_, error) => Promise.reject(error) })
    await task.write(...this.records)
    await task.commit()
    return { rows: await this.lake.rows(), warnings: task.warnings.join('\n') }
  }
}

test('a primary key that grows stops the copy, which then goes on with all rows', async () => {
  const copy = new Copy()
  await copy.run([put('id', { id: 1, tenant: 1, n: 0 })])

  const later = [put('tenant,id', { id: 1, tenant: 2, n: 0 }), put('tenant,id', { id: 1, tenant: 1, n: 1 })]
  await assert.rejects(copy.run(later), /changed from \(id\) to \(tenant, id\).* set iceberg.tables.rekey-enabled=true/)
  await copy.run([], REKEY)

  const { rows } = await copy.run([event('d', ['tenant', 'id'], { id: 1, tenant: 2, n: 0 })])
  assert.deepEqual(rows, [{ id: 1, tenant: 1, n: 1 }])
})

test('a key that the settings name stops the copy too when it was the primary key, or when the source has none left', async () => {
  const settings = { 'iceberg.tables.default-id-columns': 'id' }
  const copy = new Copy()
  await copy.run([put('id', { id: 1, tenant: 1 })], settings)
  await assert.rejects(
    copy.run([put('tenant,id', { id: 1, tenant: 2 })], settings),
    /default-id-columns=tenant,id in place of/
  )
  assert.equal((await copy.run([], { 'iceberg.tables.default-id-columns': 'tenant,id' })).rows.length, 2)

  await assert.rejects(copy.run([put('', { id: 1, tenant: 2 })]), /changed from \(id, tenant\) to none/)
})

test('no new key is taken while a row has no value for it, but a replaced version of that row does not count', async () => {
  const before = [put('id', { id: 1 }), put('id', { id: 2 })]
  const filled = (id: number) => put('id', { id, tenant: 7 })
  const rekeyed = put('tenant,id', { id: 1, tenant: 8 })

  const lacking = new Copy()
  await assert.rejects(lacking.run([...before, filled(1), rekeyed], REKEY), /have no value in tenant.* new table/)
  const { rows } = await new Copy().run([...before, filled(1), filled(2), rekeyed], REKEY)
  assert.equal(rows.length, 3)
})

test('a record with the old key does not overwrite what another partition has brought after the change', async () => {
  const copy = new Copy()
  const [first, rekeyed] = [put('id', { id: 1, tenant: 1 }), put('tenant,id', { id: 1, tenant: 1 })]
  await copy.run(
    [
      { ...first, timestamp: 1 },
      { ...rekeyed, timestamp: 3 }
    ],
    REKEY
  )
  await assert.rejects(
    copy.run([{ ...first, partition: 1, timestamp: 2 }], REKEY),
    /has later records of other partitions/
  )
})

test('a renamed column of the key keeps its rows', async () => {
  const copy = new Copy()
  await copy.run([put('id', { id: 1, n: 0 })])
  await assert.rejects(copy.run([put('uid', { uid: 1, n: 1 })]), /If id was renamed, set iceberg.tables.rename.id=uid/)

  const { rows, warnings } = await copy.run([], { 'iceberg.tables.rename.id': 'uid' })
  assert.deepEqual(rows, [{ uid: 1, n: 1 }])
  assert.equal(warnings, 'db.t: The column id is renamed to uid')
})

test('a delete may be the first record with the renamed key', async () => {
  const records = [put('id', { id: 1 }), put('id', { id: 2 }), event('d', ['uid'], { uid: 1 })]
  assert.deepEqual((await new Copy().run(records, { 'iceberg.tables.rename.id': 'uid' })).rows, [{ uid: 2 }])
})

test('each change of the columns is said once, when it happens', async () => {
  const copy = new Copy()
  const said = async (row: ConnectObject) => (await copy.run([put('id', row), put('id', row)])).warnings

  assert.equal(await said({ id: 1, a: 'x', b: 'x' }), '')
  assert.match(await said({ id: 1, a: 'x', b: 'x', c: 'x' }), /^db.t: the source has the new column c\.[^\n]*$/)
  assert.match(await said({ id: 1, b: 'x', c: 'x' }), /^db.t: the source has dropped or renamed its column a\.[^\n]*$/)
  assert.equal(await said({ id: 1, b: 'x', c: 'x' }), '')
  assert.match(await said({ id: 1, b: 5, c: 'x' }), /changed its column b from string to int/)
  assert.match(await said({ id: 1, c: 'x', b: 5 }), /moved its column b/)
})

test('an unchanged large value follows its renamed column, and never becomes null', async () => {
  const renamed = put('id', { id: 1, content: UNCHANGED })
  const { rows } = await new Copy().run([put('id', { id: 1, body: 'long' }), renamed])
  assert.deepEqual(rows, [{ id: 1, content: 'long' }])

  await assert.rejects(
    new Copy().run([put('id', { id: 1, a: 'long', b: 'long' }), renamed]),
    /cannot tell its earlier value/
  )
})

test("with another key than the primary one, the tombstone after Debezium's delete is no bad record", async () => {
  const settings = { 'iceberg.tables.default-id-columns': 'login' }
  const [a, b] = [
    { id: 1, login: 'a' },
    { id: 2, login: 'b' }
  ]
  const tombstone = (id: number) => ({ key: { id }, value: null })
  const copy = new Copy()

  await copy.run([put('id', a), put('id', b), event('d', ['id'], a)], settings)
  assert.deepEqual((await copy.run([tombstone(1)], settings)).rows, [b])
  // Compaction has removed the delete before this one.
  await assert.rejects(copy.run([{ ...tombstone(2), offset: 9 }], settings), /Field login is required/)
})

test("a key that only the record's key has becomes a column, and a tombstone that would miss its row is refused", async () => {
  const inKey = await new Copy().run([1, 2, 1].map((id, n) => ({ key: { id }, value: { n } })))
  assert.deepEqual(inKey.rows, [
    { n: 2, id: 1 },
    { n: 1, id: 2 }
  ])

  const [copy, settings] = [new Copy(), { 'iceberg.tables.default-id-columns': 'id' }]
  await copy.run([{ key: 'user:7', value: { id: '7' } }], settings)
  await assert.rejects(copy.run([{ key: 'user:7', value: null }], settings), /The tombstone names no row/)
})
