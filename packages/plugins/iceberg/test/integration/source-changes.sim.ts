// What a table of upserts does when its source changes: another key, other columns, and tombstones that name no row.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ConnectObject, GivenRecord, Schema, Settings } from '@odradek/connect'
import { TAG } from '../../../connectors/src/converters/protobuf-schema.ts'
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
function event(op: 'c' | 'u' | 'd', keyNames: string[], row: ConnectObject): GivenRecord {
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

test('a primary key that grows stops the sink, which then continues with all rows', async () => {
  const copy = new Copy()
  await copy.run([put('id', { id: 1, tenant: 1, n: 0 })])

  const later = [put('tenant,id', { id: 1, tenant: 2, n: 0 }), put('tenant,id', { id: 1, tenant: 1, n: 1 })]
  await assert.rejects(copy.run(later), /changed from \(id\) to \(tenant, id\).* set iceberg.tables.rekey-enabled=true/)
  await copy.run([], REKEY)

  const { rows } = await copy.run([event('d', ['tenant', 'id'], { id: 1, tenant: 2, n: 0 })])
  assert.deepEqual(rows, [{ id: 1, tenant: 1, n: 1 }])
})

test('a key that the settings name stops the sink too when it was the primary key, or when the source has none left', async () => {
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

test('a table does not follow its records to a key that several of its rows share', async () => {
  const copy = new Copy()
  await copy.run([1, 2].map((id) => ({ key: { id }, value: { id, shop: 1 } })))

  const byShop = { key: { shop: 1 }, value: { id: 3, shop: 1 } }
  await assert.rejects(copy.run([byShop], REKEY), /same values in \(shop\). To keep \(id\), .*default-id-columns=id/)

  const { rows } = await copy.run([], { ...REKEY, 'iceberg.tables.default-id-columns': 'id' })
  assert.equal(rows.length, 3)
})

test('a renamed column of the key keeps its rows', async () => {
  const copy = new Copy()
  await copy.run([put('id', { id: 1, n: 0 })])
  await assert.rejects(copy.run([put('uid', { uid: 1, n: 1 })]), /If id was renamed, set iceberg.tables.rename.id=uid/)

  const { rows, warnings } = await copy.run([], { 'iceberg.tables.rename.id': 'uid' })
  assert.deepEqual(rows, [{ uid: 1, n: 1 }])
  assert.equal(warnings, 'db.t: The column id is renamed to uid')
})

/** A change with its time in the database. */
function withTime(timeMs: number, record: GivenRecord): GivenRecord {
  return { ...record, value: { ...Object(record.value), source: { ts_ms: timeMs } } }
}

function changeAt(timeMs: number, row: ConnectObject, { hasSchema }: { hasSchema: boolean }): GivenRecord {
  const { value, valueSchema, key } = withTime(timeMs, put('id', row))
  return { key, value, ...(hasSchema && { valueSchema }) }
}

for (const hasSchema of [true, false]) {
  const at = (timeMs: number, row: ConnectObject) => changeAt(timeMs, row, { hasSchema })
  const form = hasSchema ? 'with' : 'without'

  test(`a former name means the renamed column only in changes that the source repeats, ${form} a schema`, async () => {
    const copy = new Copy()
    const changes = [at(1, { id: 1, a: 'x' }), at(2, { id: 2, a: 'y' }), at(2, { id: 3, name: 'z' })]
    await copy.run(changes, { 'iceberg.tables.rename.a': 'name' })

    const { rows } = await copy.run([...changes, at(3, { id: 4, a: 'other' })])
    assert.deepEqual(rows, [
      { id: 1, name: 'x' },
      { id: 2, name: 'y' },
      { id: 3, name: 'z' },
      { id: 4, a: 'other' }
    ])
  })

  test(`a column that is added alongside the former name is not a rename, ${form} a schema`, async () => {
    const changes = [at(1, { id: 1, a: 'x' }), at(2, { id: 2, a: 'y', name: 'z' })]
    const { rows, warnings } = await new Copy().run(changes, { 'iceberg.tables.rename.a': 'name' })

    assert.deepEqual(rows, [
      { id: 1, a: 'x' },
      { id: 2, a: 'y', name: 'z' }
    ])
    assert.match(warnings, /the column a is not renamed/)
  })

  test(`one migration may rename a column and give its name to another, ${form} a schema`, async () => {
    const changes = [at(1, { id: 1, a: 'old', a2: 'new' }), at(2, { id: 2, a_old: 'old', a: 'new' })]
    const settings = { 'iceberg.tables.rename.a2': 'a', 'iceberg.tables.rename.a': 'a_old' }
    const { rows, warnings } = await new Copy().run([...changes, ...changes], settings)

    assert.deepEqual(
      rows,
      [1, 2].map((id) => ({ id, a_old: 'old', a: 'new' }))
    )
    assert.doesNotMatch(warnings, /not renamed|no column/)
  })
}

test('a rename that comes after a rollback which the sink has not followed causes a warning', async () => {
  const at = (timeMs: number, row: ConnectObject) => changeAt(timeMs, row, { hasSchema: true })
  const settings = { 'iceberg.tables.rename.a': 'name' }
  const copy = new Copy()
  await copy.run([at(1, { id: 1, a: 'x' }), at(2, { id: 2, name: 'y' })], settings)
  await copy.run([at(3, { id: 3, a: 'z' })])

  const { warnings } = await copy.run([at(4, { id: 4, name: 'w' })], settings)
  assert.match(warnings, /dropped or renamed its column a/)
})

test('the key of plain JSON can be renamed', async () => {
  const copy = new Copy()
  await copy.run([{ value: { id: 1, n: 0 } }], { 'iceberg.tables.default-id-columns': 'id' })

  const { rows } = await copy.run([{ value: { uid: 1, n: 1 } }], { 'iceberg.tables.rename.id': 'uid' })
  assert.deepEqual(rows, [{ uid: 1, n: 1 }])
})

test('a key does not follow its renamed column when another column takes its name', async () => {
  for (const legacy of [1, null]) {
    const copy = new Copy()
    await copy.run([put('id', { id: 1 })])

    const renamed = copy.run([put('id', { legacy, id: 2 })], { 'iceberg.tables.rename.id': 'legacy' })
    await assert.rejects(renamed, /key column id is renamed to legacy, and another column has its name/)
  }
})

test('a later key with the former name of the key is another key, even in a delete', async () => {
  const changes = [withTime(1, put('id', { id: 1 })), withTime(2, put('legacy', { legacy: 2, id: 1 }))]
  const { rows } = await new Copy().run(changes, { 'iceberg.tables.rename.id': 'legacy' })
  assert.deepEqual(rows, [{ legacy: 1 }, { legacy: 2, id: 1 }])

  const renamedOnly = new Copy()
  await renamedOnly.run([changes[0], withTime(2, put('legacy', { legacy: 2 }))], {
    'iceberg.tables.rename.id': 'legacy'
  })
  await assert.rejects(
    renamedOnly.run([withTime(3, event('d', ['id'], { id: 1 }))]),
    /changed from \(legacy\) to \(id\)/
  )
})

test('a source may repeat its records from before the rename of a key', async () => {
  const copy = new Copy()
  const changes = [put('id', { id: 1, n: 0 }), event('d', ['id'], { id: 1, n: 0 }), put('uid', { uid: 2, n: 1 })]
  const records = changes.map((record, timeMs) => withTime(timeMs, record))
  await copy.run(records, { 'iceberg.tables.rename.id': 'uid' })

  assert.deepEqual((await copy.run(records)).rows, [{ uid: 2, n: 1 }])
  await assert.rejects(copy.run([put('uid,n', { uid: 2, n: 2 })]), /changed from \(uid\) to \(uid, n\)/)
})

test('producers with the former and the new name of a key may alternate', async () => {
  const keyed = (name: string, n: number) => ({ key: { [name]: 1 }, value: { [name]: 1, n } })
  const copy = new Copy()
  await copy.run([keyed('id', 0), keyed('uid', 1)], { 'iceberg.tables.rename.id': 'uid' })

  assert.deepEqual((await copy.run([keyed('id', 2)])).rows, [{ uid: 1, n: 2 }])
})

test('a tombstone cannot show that the former name of a key is still that key', async () => {
  const keyed = (name: string, id: number) => ({ key: { [name]: id }, value: { [name]: id } })
  const copy = new Copy()
  await copy.run([keyed('id', 1), keyed('uid', 2)], { 'iceberg.tables.rename.id': 'uid' })

  await assert.rejects(
    copy.run([{ key: { id: 1 }, value: null }]),
    /If uid was renamed, set iceberg.tables.rename.uid=id/
  )
  assert.deepEqual((await copy.run([], { 'iceberg.tables.rename.uid': 'id' })).rows, [{ id: 2 }])
})

test('a key of a map with a schema can be excluded', async () => {
  const text: Schema = { type: 'STRING', optional: true }
  const valueSchema: Schema = {
    type: 'STRUCT',
    fields: [{ name: 'h', schema: { type: 'MAP', keys: text, values: text } }]
  }
  const settings = { 'iceberg.tables.upsert-mode-enabled': 'false', 'iceberg.tables.column.h.auth': 'omit' }
  const { rows, warnings } = await new Copy().run(
    [{ valueSchema, value: { h: { auth: 'secret', host: 'a' } } }],
    settings
  )

  const written = JSON.stringify(rows, (_, value) => (value instanceof Map ? [...value] : value))
  assert.deepEqual(written.match(/secret|host/g), ['host'])
  assert.equal(warnings, '')
})

test('a delete may be the first record with the renamed key', async () => {
  const records = [put('id', { id: 1 }), put('id', { id: 2 }), event('d', ['uid'], { uid: 1 })]
  assert.deepEqual((await new Copy().run(records, { 'iceberg.tables.rename.id': 'uid' })).rows, [{ uid: 2 }])
})

test('each change of the columns is logged once, when it happens', async () => {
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
    /cannot determine its earlier value/
  )
})

test("with another key than the primary one, the tombstone after Debezium's delete is not a bad record", async () => {
  const settings = { 'iceberg.tables.default-id-columns': 'login' }
  const [a, b] = [
    { id: 1, login: 'a' },
    { id: 2, login: 'b' }
  ]
  const tombstone = (id: number) => ({ key: { id }, value: null })
  const copy = new Copy()

  await copy.run([event('c', ['id'], a), event('c', ['id'], b), event('d', ['id'], a)], settings)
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
  await assert.rejects(copy.run([{ key: 'user:7', value: null }], settings), /The tombstone matches no row/)
})

const keyOf = (columns: string) => ({ 'iceberg.tables.default-id-columns': columns })
const plain = (...values: ConnectObject[]) => values.map((value) => ({ value }))

test('a key that the settings extend is remembered, and a shorter one does not merge rows', async () => {
  const copy = new Copy()
  await copy.run(plain({ id: 1, tenant: 1 }), keyOf('id'))
  await copy.run(plain({ id: 1, tenant: 2 }), keyOf('id,tenant'))
  assert.equal((await copy.run(plain({ id: 1, tenant: 3 }))).rows.length, 3)

  await assert.rejects(copy.run(plain({ id: 1, tenant: 4 }), { ...keyOf('id'), ...REKEY }), /several rows.* new table/)
  await assert.rejects(copy.run([], keyOf('tenant')), /has the key \(id, tenant\).* set iceberg.tables.rekey-enabled/)
  await copy.run([], { ...keyOf('tenant'), ...REKEY })
  assert.equal((await copy.run(plain({ id: 2, tenant: 4 }))).rows.length, 4)
})

test('a table of appended rows takes upserts only if it has one row for each key', async () => {
  const upsertAfter = async (appended: GivenRecord[], next: GivenRecord[], settings: Settings) => {
    const copy = new Copy()
    await copy.run(appended, { 'iceberg.tables.upsert-mode-enabled': 'false' })
    return (await copy.run(next, settings)).rows
  }
  const [first, second, other] = plain({ id: 1, n: 1 }, { id: 1, n: 2 }, { id: 2, n: 1 })

  assert.deepEqual(await upsertAfter([first], [second], keyOf('id')), [second.value])
  await assert.rejects(upsertAfter([first, second], [other], keyOf('id')), /several rows.* new table/)
  await assert.rejects(upsertAfter([put('id', { id: 1 })], [put('id', { id: 2 })], {}), /no value in id.* new table/)
})

test('an update without its old row is refused if the key is not the primary one, since it may have changed', async () => {
  const records = [event('c', ['id'], { id: 1, login: 'a' }), put('id', { id: 1, login: 'b' })]
  await assert.rejects(new Copy().run(records, keyOf('login')), /REPLICA IDENTITY FULL/)
})

test('the setting of a field goes with it when a new field takes its name, and not to one that takes its number', async () => {
  const settings = {
    'iceberg.tables.upsert-mode-enabled': 'false',
    'iceberg.tables.column.email': 'omit',
    'iceberg.tables.column.city': 'auto'
  }
  const record = (version: number, ...texts: { name: string; aliases?: string[]; tag?: string }[]): GivenRecord => {
    const declared = texts.map(({ name, aliases, tag }) => {
      const schema: Schema = { type: 'STRING', optional: true, parameters: tag ? { [TAG]: tag } : undefined }
      return { name, aliases, schema }
    })
    const fields = [...(struct({ id: 1 }).fields ?? []), ...declared]
    const value = { id: version, ...Object.fromEntries(texts.map(({ name }) => [name, name])) }
    return { valueSchema: { type: 'STRUCT', name: 'User', version, fields }, value }
  }
  const email = { name: 'email', tag: '2' }
  const aliased = record(2, { name: 'hidden', aliases: ['email'] }, { name: 'email' })
  const cases: [GivenRecord[], last: object][] = [
    [[record(1, { name: 'email' }), aliased], { id: 2 }],
    [[aliased, aliased], { id: 2, hidden: 'hidden' }],
    [[record(1, email), record(2, { name: 'hidden', tag: '2' }, { name: 'email', tag: '3' })], { id: 2 }],
    [
      [record(1, email), record(2), record(3, { name: 'phone', tag: '2' }, { name: 'city', tag: '3' })],
      { id: 3, phone: 'phone', city: 'city' }
    ]
  ]

  for (const [records, last] of cases) {
    assert.deepEqual((await new Copy().run(records, settings)).rows.at(-1), last)

    const copy = new Copy()
    for (const each of records.slice(0, -1)) await copy.run([each], settings)
    assert.deepEqual((await copy.run(records.slice(-1), settings)).rows.at(-1), last, 'with a run for each record')
  }
})

test('a field that is excluded stays excluded when it or its parent is renamed', async () => {
  const appends = { 'iceberg.tables.upsert-mode-enabled': 'false' }
  const omit = (path: string) => ({ ...appends, [`iceberg.tables.column.${path}`]: 'omit' })
  const record = (name: string, { aliases, tag }: { aliases?: string[]; tag?: string }): GivenRecord => {
    const schema: Schema = { type: 'STRING', optional: true, parameters: tag ? { [TAG]: tag } : undefined }
    const fields = [...(struct({ id: 1 }).fields ?? []), { name, aliases, schema }]
    return { valueSchema: { type: 'STRUCT', name: 'User', fields }, value: { id: 1, [name]: 'x' } }
  }

  for (const evidence of [{ aliases: ['password'] }, { tag: '2' }]) {
    const [before, after] = [record('password', { tag: evidence.tag }), record('secret', evidence)]
    assert.deepEqual((await new Copy().run([before, after], omit('password'))).rows, [{ id: 1 }, { id: 1 }])

    const copy = new Copy()
    await copy.run([before], omit('password'))
    const { rows, warnings } = await copy.run([after], appends)
    assert.deepEqual(rows, [{ id: 1 }, { id: 1 }])
    assert.equal(warnings, 'db.t: The field secret was password, and keeps the setting omit')

    await copy.run([after], { ...appends, 'iceberg.tables.column.secret': 'auto' })
    assert.equal((await copy.run([after], appends)).rows.filter(({ secret }) => secret === 'x').length, 2)
  }

  const copy = new Copy()
  const customer = plain({ customer: { id: 1, password: 'x' } })
  await copy.run(plain({ user: { id: 1, password: 'x' } }), omit('user.password'))
  await copy.run(customer, { ...appends, 'iceberg.tables.rename.user': 'customer' })
  assert.deepEqual((await copy.run(customer, appends)).rows, Array(3).fill({ customer: [1] }))
})

test('a field that is excluded under its new name stays excluded when an older producer sends the former one', async () => {
  const [copy, settings] = [new Copy(), keyOf('id')]
  await copy.run(plain({ id: 1, pin: 1 }), settings)
  await copy.run(plain({ id: 1, code: 1 }), { ...settings, 'iceberg.tables.rename.pin': 'code' })

  const { rows } = await copy.run(plain({ id: 2, pin: 2 }), { ...settings, 'iceberg.tables.column.code': 'omit' })
  assert.deepEqual(rows, [{ id: 1, code: 1 }, { id: 2 }])
})

test('no new column takes the place of an excluded field before the user has decided', async () => {
  const rule = (path: string, text: string) => ({ [`iceberg.tables.column.${path}`]: text })
  const withSchema = (row: ConnectObject) => put('id', row)
  const withoutSchema = (row: ConnectObject) => ({ ...put('id', row), valueSchema: null })

  for (const change of [withSchema, withoutSchema]) {
    const copy = new Copy()
    await copy.run([change({ id: 1 })], rule('pw', 'omit'))
    await copy.run([change({ id: 1, a: 1 }), change({ id: 1, a: 1, pw: 'x' })])

    const renamed = change({ id: 1, a: 1, password: 'x' })
    await assert.rejects(
      copy.run([renamed]),
      /excluded field pw may have another name.*: password\. .*column.password=omit/
    )
    await copy.run([], rule('password', 'omit'))
    await copy.run([change({ id: 1, a: 1, password: 'x', b: 1 })])

    await assert.rejects(copy.run([change({ id: 1, a: 1, b: 1, c: 1 })]), /If none has them, .*column.c=auto/)
    await copy.run([], rule('c', 'auto'))
    const { rows } = await copy.run([change({ id: 1, a: 1, b: 1, c: 1, d: 1 })])
    assert.deepEqual(rows, [{ id: 1, a: 1, b: 1, c: 1, d: 1 }])
  }
})

test('the rename of an excluded column is noticed at once after the setting, and alongside other changes', async () => {
  const omit = { 'iceberg.tables.column.pw': 'omit', 'iceberg.tables.column.ssn': 'omit' }
  const first = put('id', { id: 1, pw: 'x', note: 'n' })
  const migrations: [before: Settings, row: ConnectObject][] = [
    [{}, { id: 1, old: 'x', note: 'n' }],
    [omit, { id: 1, old: 'x', note: 'n', pw: 'y' }],
    [omit, { id: 1, old: 'x', note: 'n', ssn: 'y' }]
  ]

  for (const [settings, row] of migrations) {
    const copy = new Copy()
    await copy.run([first], settings)
    await assert.rejects(copy.run([put('id', row)], omit), /excluded field pw .* values: old\. /)

    await copy.run([], { ...omit, 'iceberg.tables.column.old': 'omit' })
    assert.deepEqual((await copy.run([put('id', { ...row, n: 1 })])).rows, [{ id: 1, note: 'n', n: 1 }])
  }
})

test('an excluded column that its database drops stops the sink, since another may have its values', async () => {
  const copy = new Copy()
  await copy.run([put('id', { id: 1, pw: 'x', note: 'n' })], { 'iceberg.tables.column.pw': 'omit' })
  await assert.rejects(
    copy.run([put('id', { id: 1, note: 'x' })]),
    /no longer has the excluded field pw.*column.pw=auto/
  )

  const { rows } = await copy.run([], { 'iceberg.tables.column.note': 'omit', 'iceberg.tables.column.pw': 'auto' })
  assert.deepEqual(rows, [{ id: 1 }])
})

test('a field within a JSON string cannot be excluded', async () => {
  const copy = new Copy()
  await copy.run([put('id', { id: 1, doc: '{"a":1}' })], { 'iceberg.tables.column.doc.pw': 'omit' })
  await assert.rejects(
    copy.run([put('id', { id: 1, doc: '{"pw":"x"}' })]),
    /doc.pw cannot be excluded.*column.doc=omit/
  )

  const { rows } = await copy.run([], { 'iceberg.tables.column.doc': 'omit' })
  assert.deepEqual(rows, [{ id: 1 }])
})

test('an excluded field that moves into a struct, or that older records have under another name, stops the sink', async () => {
  const omit = { 'iceberg.tables.upsert-mode-enabled': 'false', 'iceberg.tables.column.pw': 'omit' }
  const typed = (row: ConnectObject): GivenRecord => ({ valueSchema: struct(row), value: row })
  const auth = { name: 'auth', schema: struct({ token: '', pw: '' }) }
  const moved: GivenRecord = {
    valueSchema: { type: 'STRUCT', fields: [...(struct({ id: 1 }).fields ?? []), auth] },
    value: { id: 1, auth: { token: null, pw: 'x' } }
  }
  const [present, older] = [typed({ id: 1, pw: 'x' }), typed({ id: 1, pass: 'x' })]

  await assert.rejects(new Copy().run([present, moved], omit), /: auth.token, auth.pw\. .*column.auth.pw=omit/)
  await assert.rejects(new Copy().run([older, present], omit), /values: pass\. /)

  const fields = struct({ id: 1, pw: '', pass: '' }).fields?.map((field) =>
    field.name === 'pw' ? { ...field, aliases: ['pass'] } : field
  )
  const passedOn: GivenRecord = { valueSchema: { type: 'STRUCT', fields }, value: { id: 1, pw: 'x', pass: 'y' } }
  await assert.rejects(new Copy().run([older, passedOn], omit), /values: pass\. /)

  const { rows } = await new Copy().run([older, present], { ...omit, 'iceberg.tables.column.pass': 'omit' })
  assert.deepEqual(rows, [{ id: 1 }, { id: 1 }])
})

test("no column gets the name of another column's partition field, since Java could not load the table", async () => {
  const copy = new Copy()
  const settings = { ...keyOf('id'), 'iceberg.tables.default-partition-by': 'bucket(id, 4), region' }
  const rename = (from: string, to: string) => ({ ...settings, [`iceberg.tables.rename.${from}`]: to })
  await copy.run(plain({ id: 1, region: 'a' }), settings)

  await copy.run(plain({ id: 1, zone: 'a', id_bucket: 'b' }), rename('region', 'zone'))
  const { rows } = await copy.run(plain({ id: 1, zone: 'a', id_bucket: 'c' }), settings)
  assert.deepEqual(rows, [{ id: 1, zone: 'a', id_bucket_2: 'c' }])
})

test('a new table takes the settings for the present name of a field, if older records have another', async () => {
  const record = (name: string, aliases: string[]): GivenRecord => ({
    valueSchema: { type: 'STRUCT', fields: [{ name, aliases, schema: { type: 'INT64' } }] },
    value: { [name]: 1_700_000_000_000 }
  })
  const settings: Settings[] = [
    { 'iceberg.tables.column.at': 'timestamptz' },
    { 'iceberg.tables.default-partition-by': 'day(at)' }
  ]

  for (const setting of settings) {
    const appends = { ...setting, 'iceberg.tables.upsert-mode-enabled': 'false' }
    const { rows } = await new Copy().run([record('ts', []), record('at', ['ts'])], appends)
    assert.deepEqual(rows, Array(2).fill({ at: 1_700_000_000_000_000 }))
  }
})

test('a field that is renamed twice keeps its last setting', async () => {
  const appends = { 'iceberg.tables.upsert-mode-enabled': 'false' }
  const rule = (name: string, text: string) => ({ ...appends, [`iceberg.tables.column.${name}`]: text })

  for (const hasNumbers of [true, false]) {
    const record = (name: string, ...aliases: string[]): GivenRecord => {
      const schema: Schema = { type: 'STRING', optional: true, parameters: hasNumbers ? { [TAG]: '2' } : undefined }
      const fields = [...(struct({ id: 1 }).fields ?? []), { name, aliases: hasNumbers ? [] : aliases, schema }]
      return { valueSchema: { type: 'STRUCT', name: 'User', fields }, value: { id: 1, [name]: name } }
    }
    const hasLastValue = async (first: string, second: string) => {
      const copy = new Copy()
      await copy.run([record('a')], rule('a', first))
      await copy.run([record('b', 'a')], appends)
      await copy.run([record('b', 'a'), record('a')], rule('b', second))
      return (await copy.run([record('c', 'a', 'b')], appends)).rows.some(({ c }) => c === 'c')
    }

    assert.deepEqual([await hasLastValue('omit', 'auto'), await hasLastValue('string', 'omit')], [true, false])
  }
})

test('a primary key that is dropped, and added again with more columns, stops the sink at both steps', async () => {
  for (const settings of [{}, keyOf('id')]) {
    const copy = new Copy()
    await copy.run([put('id', { id: 1, tenant: 1 })])
    await assert.rejects(copy.run([put('', { id: 2, tenant: 1 })]), /changed from \(id\) to none/)
    await copy.run([], { ...keyOf('id'), ...REKEY })

    const grown = put('tenant,id', { id: 1, tenant: 2 })
    await assert.rejects(copy.run([grown], settings), /changed from \(id\) to \(tenant, id\)/)
    assert.equal((await copy.run([], keyOf('tenant,id'))).rows.length, 3)
  }
})

test('a primary key that comes back as it was, or alongside a key of the settings, does not stop the sink', async () => {
  const [keyed, keyless] = ['id', ''].map((key) => put(key, { id: 1, login: 'a' }))
  const copy = new Copy()
  await copy.run([keyed, keyless], { ...keyOf('id'), ...REKEY })
  assert.equal((await copy.run([keyed])).rows.length, 1)

  const inserts = ['id', '', 'id'].map((key, id) => event('c', key ? [key] : [], { id, login: `user ${id}` }))
  assert.equal((await new Copy().run(inserts, keyOf('login'))).rows.length, 3)
})

test('no snapshot is advised after a change of a column of the key, since it would leave rows under their old keys', async () => {
  const { warnings } = await new Copy().run([put('id', { id: 'a', n: 1 }), put('id', { id: 1, n: 1 })])
  assert.match(warnings, /changed its column id from string to int.* new table from a new snapshot in a new topic$/)
  assert.doesNotMatch(warnings, /brings them up to date/)
})

test('the consent to continue without a primary key does not cover the next one that the same run reads', async () => {
  const records = [
    put('id', { id: 1, tenant: 1 }),
    put('', { id: 2, tenant: 1 }),
    put('tenant,id', { id: 1, tenant: 2 })
  ]
  const consent = { ...keyOf('id'), ...REKEY }
  const rowsAfter = async (settings: Settings) => {
    const copy = new Copy()
    await assert.rejects(copy.run(records, consent), /to \(tenant, id\).*columns=tenant,id in place of.* start again/)
    return (await copy.run([], settings)).rows.length
  }

  assert.deepEqual([await rowsAfter(keyOf('tenant,id')), await rowsAfter(consent)], [3, 2])
})

test('a key that has lost its bytes in the StringConverter neither replaces nor deletes a row', async () => {
  const settings = { 'iceberg.tables.default-id-columns': 'id' }
  for (const value of [{ n: 2 }, null]) {
    const copy = new Copy()
    await copy.run([{ key: 'a', value: { n: 1 } }], settings)
    await assert.rejects(copy.run([{ key: String(Buffer.of(200)), value }], settings), /not UTF-8/)
  }
})
