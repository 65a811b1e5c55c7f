import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Settings } from '@odradek/connect'
import { partial } from '@odradek/testkit/partial'
import { readSourceSettings } from '../src/source-settings.ts'
import type { TableFacts } from '../src/tables/facts.ts'
import type { Omission } from '../src/tables/findings.ts'
import { describeOmissions, findOmissions, OmissionWatch } from '../src/tables/omissions.ts'
import { TABLES_MAX } from '../src/tables/state.ts'

const SOURCE = { 'topic.prefix': 'shop', 'database.hostname': '127.0.0.1', 'database.dbname': 'shop' }
const OPERATIONS = ['insert', 'update', 'delete', 'truncate']

const createTable = (name: string, id: number, facts: Partial<TableFacts> = {}) =>
  partial<TableFacts>({ schema: 'public', name, id, columns: [], partitions: [], ...facts })

function find(tables: TableFacts[], given: Settings = {}, { serverVersion = 180_000, hasChanges = true } = {}) {
  const settings = readSourceSettings({ ...SOURCE, 'database.user': 'u', 'unlogged.changes': 'snapshot', ...given })
  const database = { query: async () => (hasChanges ? [[]] : []) }
  return findOmissions(partial({ settings, serverVersion, database }), tables)
}

test('a generated column is an omission, unless the settings or a column list exclude it', async () => {
  const columns = partial<TableFacts['columns']>([
    { name: 'id', number: 1 },
    { name: 'stored', number: 3, isGenerated: true },
    { name: 'virtual', number: 4, isGenerated: true, isVirtual: true }
  ])
  const tables = [createTable('a', 7, { columns }), createTable('b', 8, { columns, hasColumnList: true })]
  const summarize = async (settings: Settings, serverVersion: number) =>
    (await find(tables, settings, { serverVersion })).map(({ ids, message }) => [
      ...ids,
      message.includes('publish_generated_columns'),
      /column\.\w+\.list/.exec(message)?.[0]
    ])

  assert.deepEqual(await summarize({}, 180_000), [
    ['public.a.stored', '7.3', true, 'column.exclude.list'],
    ['public.a.virtual', '7.4', false, 'column.exclude.list']
  ])
  assert.deepEqual(await summarize({ 'column.exclude.list': 'public.a.virtual' }, 179_999), [
    ['public.a.stored', '7.3', false, 'column.exclude.list']
  ])
  assert.deepEqual(await summarize({ 'column.include.list': 'public.a.id,public.a.virtual' }, 180_000), [
    ['public.a.virtual', '7.4', false, 'column.include.list']
  ])
})

test('an unlogged partition must be set to logged, and a foreign one must be detached', async () => {
  const unloggedPartitions = [
    { name: 'b1', parent: 'b', isForeign: false },
    { name: 'b2', parent: 'b', isForeign: true }
  ]
  const found = await find([createTable('a', 7), createTable('b', 8, { unloggedPartitions })])
  assert.deepEqual(
    found.map(({ ids }) => ids),
    [['public.b', '8']]
  )
  assert.match(found[0].message, /Run ALTER TABLE b1 SET LOGGED; ALTER TABLE b DETACH PARTITION b2\./)
})

test('an operation that the publication lacks is an omission only if the source needs it', async () => {
  const rows: [published: string[], Settings, expected: string[]][] = [
    [OPERATIONS, { 'skipped.operations': 'none' }, []],
    [[], { 'skipped.operations': 'none' }, OPERATIONS],
    [['insert', 'delete'], { 'skipped.operations': 'none' }, ['update', 'truncate']],
    [[], { 'skipped.operations': 'c,d' }, ['update', 'truncate']],
    [[], { 'skipped.operations': 'u,t' }, ['insert', 'delete']],
    [[], { 'skipped.operations': 'none', 'unlogged.changes': 'warn' }, []]
  ]
  for (const [operations, settings, expected] of rows) {
    for (const hasChanges of [true, false]) {
      const tables = [createTable('a', 7, { publishing: partial({ operations }) })]
      assert.deepEqual(
        (await find(tables, settings, { hasChanges })).map(({ ids, isLatent }) => [...ids, isLatent]),
        expected.map((name) => [name, !hasChanges])
      )
    }
  }
})

test('the tables beyond those whose schema is monitored are an omission', async () => {
  const count = async (length: number) => (await find(Array(length).fill(createTable('a', 7)))).length
  assert.deepEqual([await count(TABLES_MAX), await count(TABLES_MAX + 1)], [0, 1])
})

const omit = (name: string, id = name, isLatent = false): Omission => ({ ids: [name, id], message: name, isLatent })

test('a report lists fifty omissions, and counts the others', () => {
  const describe = (length: number) => describeOmissions(Array(length).fill(omit('a')))
  assert.equal(describe(50), `${'a\n'.repeat(49)}a`)
  assert.equal(describe(51), `${'a\n'.repeat(50)}and 1 more`)
})

/** The first poll finds `initial`. */
function watch(initial: Omission[], stopsForOmissions = true) {
  const reports: (string | undefined)[] = []
  let nowMs = 0
  const watcher = new OmissionWatch(
    partial({ clock: { monotonicMs: () => nowMs } }),
    partial({ reportOmissions: (status?: string) => reports.push(status) }),
    partial({ stopsForOmissions, tablePollMs: 100 })
  )
  const position = watcher.onPoll<{ tolerated?: string }>({}, initial)
  const poll = (timeMs: number, ...found: Omission[]): void => {
    nowMs = timeMs
    assert.equal(watcher.onPoll(position, found), position)
  }
  return { reports, poll }
}

test('a source stops for a new omission once it has lasted three polls without a break', () => {
  const { poll } = watch([omit('old')])
  poll(1000, omit('old'), omit('a'), omit('b'))
  poll(1299, omit('old'), omit('a'))
  poll(1300, omit('old'), omit('b'))
  poll(1599, omit('old'), omit('b'), omit('a'))
  assert.throws(() => poll(1600, omit('old'), omit('b'), omit('a')), { message: /^b\na\nThen restart/ })
})

test('a source tolerates what it has always omitted, under a new name or number too', () => {
  const { poll } = watch([omit('a', '1'), omit('b', '2'), omit('delete', 'delete', true)])
  for (const timeMs of [0, 1e6])
    poll(timeMs, omit('renamed', '1'), omit('b', '3'), omit('delete'), omit('update', 'update', true))
})

test('each change of the omissions is reported once, even by a source that does not stop', () => {
  const { poll, reports } = watch([omit('latent', 'latent', true)], false)
  poll(1e3, omit('a'))
  poll(1e4, omit('a'))
  poll(1e5, omit('a'), omit('b'))
  poll(1e6)
  assert.deepEqual(reports, ['a', 'a\nb', undefined])
})
