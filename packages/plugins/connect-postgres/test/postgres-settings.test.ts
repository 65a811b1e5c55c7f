import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasReason } from '@odradek/base'
import { NEW_CONNECTOR, withDefaults } from '@odradek/connect'
import { createNodeWorld } from '@odradek/world/node'
import { postgresSink } from '../src/sink/sink.ts'
import { readSinkSettings } from '../src/sink/sink-settings.ts'
import { postgresSource } from '../src/source.ts'
import { checkSourceSettings, readSourceSettings } from '../src/source-settings.ts'

const source = {
  'topic.prefix': 'shop ',
  'database.hostname': '127.0.0.1',
  'database.dbname': 'shop',
  'database.user': 'u'
}
const sink = { 'connection.url': 'postgres://u:se%40cret@[::1]/my%20shop?ssl=true ' }

test('patterns of tables match whole names in any case, and may contain commas in braces', () => {
  const { isCaptured } = readSourceSettings({
    ...source,
    'table.include.list': ' public.orders , public.log_\\d{1,2},'
  })
  const names = ['Orders', 'orders_copy', 'log_12', 'log_123']
  assert.deepEqual(
    names.filter((name) => isCaptured({ schema: 'public', name })),
    ['Orders', 'log_12']
  )
})

test('only a new source of tables sends truncates and snapshots by default', () => {
  const defaults = postgresSource(createNodeWorld(), '1').settings
  const read = (given: Record<string, string>): string => {
    const { resendsRows, skipped } = readSourceSettings(withDefaults(defaults, { ...source, ...given }))
    return `${resendsRows ? 'snapshot' : 'warn'} ${[...skipped]}`
  }
  assert.equal(read(NEW_CONNECTOR), 'snapshot none')
  assert.equal(read({}), 'warn t')
  const archives: Record<string, string>[] = [
    { 'connector.class': 'io.debezium.connector.postgresql.PostgresConnector' },
    { 'snapshot.mode': 'no_data' },
    { transforms: 'outbox', 'transforms.outbox.type': 'io.debezium.transforms.outbox.EventRouter' },
    { 'unlogged.changes': 'warn', 'skipped.operations': 't' }
  ]
  for (const given of archives) assert.equal(read({ ...NEW_CONNECTOR, ...given }), 'warn t', JSON.stringify(given))
})

test('a wrong or unsupported setting is refused by its name', () => {
  const wrong = {
    'slot.name': 'my-slot',
    'database.port': '70000',
    'table.include.list': '(',
    'topic.prefix': ' ',
    'skipped.operations': 'r',
    'column.mask.hash.OTHER.with.salt.s': 'a.b.c',
    'signal.data.collection': 'signals',
    'signal.enabled.channels': 'source,kafka',
    'topic.naming.strategy': 'com.example.Names',
    'database.sslpassword': 'secret',
    'flush.lsn.source': 'false',
    'snapshot.mode': 'initial_only',
    'message.key.columns': 'public.items',
    'field.name.adjustment.mode': 'avro'
  }
  for (const [name, value] of Object.entries(wrong))
    assert.throws(() => checkSourceSettings({ ...source, [name]: value }), new RegExp(name))
  for (const [name, value] of Object.entries({
    'insert.mode': 'upsert',
    'delete.enabled': 'true',
    'use.time.zone': 'Asia/Tokyo',
    'db.timezone': 'Asia/Nowhere',
    'table.name.format': `\${other}`
  }))
    assert.throws(() => readSinkSettings({ ...sink, [name]: value }), new RegExp(name))
})

test('a setting that a release has ignored is tolerated only for a connector that may have run with it', () => {
  const settings = { ...source, 'column.propagate.source.type': '.*' }
  assert.throws(() => checkSourceSettings(settings), /propagate/)
  checkSourceSettings(settings, { isStored: true })
  assert.throws(() => readSourceSettings(settings), /propagate/)
  assert.deepEqual(readSourceSettings(settings, 'odradek').unknown, ['column.propagate.source.type'])
  assert.throws(() => checkSourceSettings({ ...source, converters: 'a' }, { isStored: true }), /converters/)
  const times = { ...sink, 'timestamp.fields.list': 'at' }
  assert.throws(() => readSinkSettings(times), /timestamp/)
  assert.deepEqual(readSinkSettings(times, { isStored: true }).unknown, ['timestamp.fields.list'])
})

test('choices may be in capitals', () => {
  assert.deepEqual(readSinkSettings({ ...sink, 'insert.mode': 'UPSERT', 'pk.mode': 'Kafka' }).mode, 'upsert')
})

test('a URL gives the address and the login, and a wrong one is not shown', () => {
  const { sslFiles: _, ...address } = readSinkSettings(sink).address
  assert.deepEqual(address, {
    host: '::1',
    port: 5432,
    database: 'my shop',
    user: 'u',
    password: 'se@cret',
    sslMode: 'verify-full'
  })
  for (const url of [
    'jdbc:mysql://u:secret@127.0.0.1/a',
    'postgres://u:secret%@127.0.0.1/a',
    'postgres://127.0.0.1/a?password=secret#1'
  ])
    assert.throws(() => readSinkSettings({ 'connection.url': url }), /^(?!.*secret).*connection.url/)
})

test("the names of Debezium's sink have the same effect", () => {
  const { keyMode, canCreate, canEvolve, address, unknown } = readSinkSettings({
    ...sink,
    'primary.key.mode': 'record_key',
    'schema.evolution': 'basic',
    'connection.username': 'v',
    'batch.sizes': '1'
  })
  assert.equal(keyMode, 'record_key')
  assert.equal(canCreate, true)
  assert.equal(canEvolve, true)
  assert.equal(address.user, 'v')
  assert.deepEqual(unknown, ['batch.sizes'])
})

const debezium = { ...source, 'connector.class': 'io.debezium.connector.postgresql.PostgresConnector' }

test('the class name chooses the format and the defaults, unless the topics are begun', () => {
  const chosen = (...args: Parameters<typeof readSourceSettings>): string => {
    const { format, publicationMode, isViaRoot } = readSourceSettings(...args)
    return `${format} ${publicationMode} ${isViaRoot}`
  }
  assert.equal(chosen(debezium), 'debezium all_tables false')
  assert.equal(chosen({ ...source, 'connector.class': 'PostgresSource' }), 'odradek filtered true')
  assert.equal(chosen(debezium, 'odradek'), 'odradek filtered true')
  assert.equal(chosen({ ...debezium, 'record.format': 'debezium' }, 'odradek'), 'debezium all_tables false')
})

test('the names of Debezium 1 work, and yield to the newer ones', () => {
  const old = { ...debezium, 'database.server.name': 'my-shop', 'table.whitelist': 'public.a' }
  const { prefix, isCaptured, schemaName } = readSourceSettings({ ...old, 'topic.prefix': '' })
  assert.equal(prefix, 'my-shop')
  assert.equal(schemaName(prefix), 'my_shop')
  assert.deepEqual(
    ['a', 'b'].map((name) => isCaptured({ schema: 'public', name })),
    [true, false]
  )
  assert.equal(readSourceSettings({ 'database.server.name': 'other', ...debezium }).prefix, 'shop')
  assert.equal(readSourceSettings(old).prefix, 'shop')
})

test('the defaults that a worker fills in hide no other name of a setting', () => {
  const world = createNodeWorld()
  const given = { ...sink, 'primary.key.mode': 'record_key', 'schema.evolution': 'basic' }
  const { keyMode, canCreate } = readSinkSettings(withDefaults(postgresSink(world, '1').settings, given))
  assert.equal(keyMode, 'record_key')
  assert.equal(canCreate, true)
  const filled = withDefaults(postgresSource(world, '1').settings, { ...source, 'truncate.handling.mode': 'include' })
  checkSourceSettings(filled)
  assert.deepEqual([...readSourceSettings(filled).skipped], ['none'])
})

test('an invalid key mode or URL is reported under the name of its setting', () => {
  const cases: [setting: string, given: Record<string, string>][] = [
    ['primary.key.mode', { 'insert.mode': 'upsert', 'primary.key.mode': 'none' }],
    ['connection.url', { 'connection.url': 'mysql://127.0.0.1/shop' }]
  ]
  for (const [setting, given] of cases) {
    assert.throws(
      () => readSinkSettings({ ...sink, ...given }),
      (error) => hasReason(error, 'SETTING_INVALID') && error.details.setting === setting
    )
  }
})
