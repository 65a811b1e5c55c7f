// Our Iceberg sink beside Apache's, with Iceberg's REST catalog. Its Java reader and pyiceberg read the tables of both.
import assert from 'node:assert/strict'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { inspect } from 'node:util'
import { Kafka } from '@odradek/client'
import { startKafka } from 'odradek'
import { eventually } from '../../../../../test/client/eventually.ts'
import { repositoryRoot, toolchain } from '../../../../../test/support/toolchains.ts'
import {
  apacheWorker,
  installJudges,
  type JudgedRow,
  readWithPython,
  startCatalog,
  startWorker
} from './judges/judges.ts'
import { GIVEN_SCHEMA, RECORDS, range, TABLES, untyped } from './judges/samples.ts'

interface Metadata {
  readonly schemas: readonly object[]
  readonly 'partition-specs': readonly object[]
  readonly snapshots: readonly { summary: Record<string, string> }[]
}

const NAMES = Object.keys(TABLES)
const SIDES = ['ours', 'apache']
const rowText = (row: JudgedRow) => inspect(row, { sorted: true, depth: null })

/**
 * Apache's sink drops an empty list that has no column yet. Ours has made the column for a later record of the
 * delivery.
 */
const withEmptyList = (row: JudgedRow): JudgedRow => (row.list === null ? { ...row, list: [] } : row)

/** A scan has no order, and the copies of a record differ where a column was added between them. */
const byId = (rows: JudgedRow[]) =>
  rows.map(withEmptyList).sort((a, b) => Number(a.id) - Number(b.id) || rowText(a).localeCompare(rowText(b)))

async function startLake(stack: AsyncDisposableStack) {
  const dir = stack.use(mkdtempDisposableSync(join(tmpdir(), 'odradek-iceberg-'))).path
  const { bootstrapServers: brokers } = stack.use(await startKafka())
  const kafka = stack.use(new Kafka({ brokers }))
  await kafka
    .admin()
    .createTopics(['samples', 'changes', 'control-iceberg'].map((name) => ({ name, numPartitions: 1 })))
  const catalog = stack.use(await startCatalog(dir))
  const apache = stack.use(await startWorker(apacheWorker(dir), { dir, brokers }))
  const command = [process.execPath, join(repositoryRoot, 'packages/programs/cli/bin/connect-standalone.mjs')]
  const ours = stack.use(await startWorker(command, { dir, brokers }))
  const producer = kafka.producer()
  const metadata = async (table: string) =>
    (await catalog.request<{ metadata: Metadata }>(`/v1/namespaces/${table.replace('.', '/tables/')}`)).metadata
  return {
    dir,
    kafka,
    catalog,
    apache,
    ours,
    producer,
    metadata,
    /** Waits for `check`, unless a task of the worker fails first. */
    async until(worker: typeof ours, check: () => Promise<void>): Promise<void> {
      assert.equal(await eventually(async () => (await worker.failure()) ?? (await check()), 120_000), undefined)
    },
    settings: {
      'connector.class': 'org.apache.iceberg.connect.IcebergSinkConnector',
      'iceberg.catalog.type': 'rest',
      'iceberg.catalog.uri': catalog.uri,
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.tables.evolve-schema-enabled': 'true',
      // The defaults of Apache's sink.
      'iceberg.tables.time-types-enabled': 'false',
      'iceberg.tables.text-fallback-enabled': 'false',
      'iceberg.tables.replace-null-with-default': 'true',
      'iceberg.control.commit.interval-ms': '500',
      'iceberg.control.commit.timeout-ms': '2000'
    }
  }
}

type Lake = Awaited<ReturnType<typeof startLake>>

function sampleSettings({ settings }: Lake, namespace: string): Record<string, string> {
  const perTable = Object.entries(TABLES).flatMap(([name, { route, partitionBy = '' }]) => [
    [`iceberg.table.${namespace}.${name}.route-regex`, route],
    [`iceberg.table.${namespace}.${name}.partition-by`, partitionBy]
  ])
  return {
    ...settings,
    ...Object.fromEntries(perTable),
    topics: 'samples',
    'iceberg.tables': NAMES.map((name) => `${namespace}.${name}`).join(),
    'iceberg.tables.route-field': 'to'
  }
}

async function untilCopies({ until, ours, catalog }: Lake, namespace: string, copies: number, worker = ours) {
  for (const [name, { route }] of Object.entries(TABLES)) {
    const wanted = copies * RECORDS.filter((text) => JSON.parse(text).payload.to === route).length
    await until(worker, async () => assert.ok((await catalog.read(`${namespace}.${name}`)).length >= wanted, name))
  }
}

const sendSamples = ({ producer }: Lake) =>
  producer.sendBatch(
    'samples',
    RECORDS.map((value) => ({ value }))
  )

/** Apache's sink orders the columns of JSON by the hashes of their names; ours keeps the order of the record. */
function unordered(schema: unknown): unknown {
  return JSON.parse(JSON.stringify(schema), (key, value) => {
    if (key === 'fields') return Object.fromEntries(value.map((field: { name: string }) => [field.name, field]))
    return key.endsWith('id') ? undefined : value
  })
}

async function compareInJava({ catalog, metadata }: Lake, name: string): Promise<void> {
  const [ours, apache] = await Array.fromAsync(SIDES, async (side) => {
    const table = `${side}.${name}`
    const { schemas, 'partition-specs': specs } = await metadata(table)
    const rows = byId(await catalog.read(table))
    if (name === 'json') return { rows, schema: unordered(schemas.at(-1)) }
    // Apache's sink ends a file at each change of the schema, and ours plans one change for a whole delivery.
    if (name === 'evolved') return { rows, schema: { ...schemas.at(-1), 'schema-id': undefined }, specs }
    const files = (await catalog.files(table)).sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1))
    return { rows, schema: schemas.at(-1), specs, files }
  })
  assert.deepEqual(ours, apache)
  assert.deepEqual(await catalog.wrongFilters(`ours.${name}`), [])
}

async function compareInPython({ catalog }: Lake): Promise<void> {
  const filters = [
    'small < 0',
    'large > 4294967296',
    "text > '🧵 is longer than a'",
    'price < 0.00',
    'paid IS NULL',
    "born < '1970-01-01'",
    "at = '2024-02-29T23:59:59.999+00:00'"
  ]
  const scans = [
    ...NAMES.map((name) => ({ name, filter: 'true' })),
    ...['types', 'identity', 'buckets', 'truncated'].flatMap((name) => filters.map((filter) => ({ name, filter })))
  ]
  const results = await readWithPython(
    catalog.uri,
    scans.flatMap(({ name, filter }) => SIDES.map((side) => ({ table: `${side}.${name}`, filter })))
  )
  for (const [at, scan] of scans.entries()) {
    const [ours, apache] = results
      .slice(2 * at, 2 * at + 2)
      // Arrow has another string type for a column that a file lacks.
      .map(({ types, rows }) => ({
        scan,
        types: JSON.parse(JSON.stringify(types).replaceAll('large_', '')),
        rows: byId(rows)
      }))
    assert.deepEqual(ours, apache)
    assert.notEqual(ours.rows.length, 0, JSON.stringify(scan))
  }
}

/**
 * Apache's sink stops with files that its task has announced, and its coordinator has committed to only some tables.
 */
async function continueApache(lake: Lake): Promise<void> {
  // Java cannot append to a table with this property.
  const updates = [{ action: 'set-properties', updates: { 'commit.manifest.target-size-bytes': 'unreadable' } }]
  for (const name of ['identity', 'truncated', 'given'])
    await lake.catalog.request(`/v1/namespaces/apache/tables/${name}`, { requirements: [], updates })
  await sendSamples(lake)
  const group = lake.kafka.consumer({ 'group.id': 'connect-apache' })
  await eventually(async () => {
    const offsets = await group.committed([{ topic: 'samples', partition: 0 }])
    assert.equal(offsets.get('samples-0')?.offset, 2 * RECORDS.length)
  })
  await eventually(async () => assert.match(lake.apache.output() + (await lake.apache.failure()), /unreadable/))
  await lake.apache.remove('apache')
  assert.equal((await lake.catalog.read('apache.identity')).length, 4)
  await sendSamples(lake)
  await lake.ours.create('apache', sampleSettings(lake, 'apache'))
  for (const side of SIDES) await untilCopies(lake, side, 3)
  assert.deepEqual(await lake.catalog.wrongFilters('apache.identity'), [])
  for (const name of NAMES) {
    const rows = byId(await lake.catalog.read(`apache.${name}`))
    assert.deepEqual(rows, byId(await lake.catalog.read(`ours.${name}`)))
    assert.equal(rows.length, 3 * new Set(rows.map(({ id }) => id)).size)
  }
}

/** Rows move between partitions, and a column is added on the way. */
async function readUpserts({ dir, catalog, ours, producer, settings, until, metadata }: Lake): Promise<void> {
  const upserts = {
    ...settings,
    topics: 'changes',
    'iceberg.tables.upsert-mode-enabled': 'true',
    'iceberg.tables.default-id-columns': 'id',
    'iceberg.tables.default-partition-by': 'region',
    'iceberg.control.commit.interval-ms': '100',
    'iceberg.upkeep.commits': '3',
    'iceberg.upkeep.snapshots': '4'
  }
  const inFolder = { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': dir }
  await ours.create('deletes', { ...upserts, 'iceberg.tables': 'ours.deletes', 'iceberg.upkeep.tables': 'none' })
  const percent = 'iceberg.upkeep.deleted-percent'
  await ours.create('merged', { ...upserts, 'iceberg.tables': 'ours.merged', [percent]: '100' })
  await ours.create('folder', { ...upserts, 'iceberg.tables': 'folder', ...inFolder })
  const merged = ['ours.merged', join(dir, 'folder')]
  const model = new Map<number, JudgedRow>()
  const assertCurrent = (rows: JudgedRow[]) => assert.deepEqual(byId(rows), byId([...model.values()]))
  const isCurrent = async () => {
    for (const table of ['ours.deletes', ...merged]) assertCurrent(await catalog.read(table))
  }
  for (const round of range(6)) {
    if (round === 2) for (const row of model.values()) row.note = null
    const records = range(12).map((at) => {
      const id = (round * 5 + at * at) % 17
      const row = { id, region: `r${(round + at) % 3}`, steps: [round, at], ...(round >= 2 && { note: `n${at}` }) }
      if (at % 4 === 3) model.delete(id)
      else model.set(id, row)
      return { key: String(id), value: model.has(id) ? untyped(row) : null }
    })
    await producer.sendBatch('changes', records)
    await until(ours, isCurrent)
  }
  const count = async (table: string, what: string) =>
    Number((await metadata(table)).snapshots.at(-1)?.summary[`total-${what}-deletes`])
  assert.ok((await count('ours.deletes', 'equality')) > 0)
  assert.deepEqual(await catalog.wrongFilters('ours.deletes'), [])

  await until(ours, async () => {
    assert.equal(await count('ours.merged', 'equality'), 0)

    // A merge of small files leaves no deletes at all. One more delete is then applied by its position.
    if ((await count('ours.merged', 'position')) === 0) {
      const [id] = model.keys()
      model.delete(id)
      await producer.sendBatch('changes', [{ key: String(id), value: null }])
      await until(ours, isCurrent)
      assert.fail('the table has no position deletes yet')
    }
    const scans = merged.map((table) => ({ table }))
    for (const { rows } of await readWithPython(catalog.uri, scans)) assertCurrent(rows)
  })
  await isCurrent()
  assert.deepEqual(await catalog.wrongFilters('ours.merged'), [])
}

test("the Iceberg sink compared with Apache's", { timeout: 480_000 }, async (t) => {
  if (!toolchain(t, 'Apache Iceberg', installJudges)) return
  await using stack = new AsyncDisposableStack()
  const lake = await startLake(stack)
  await sendSamples(lake)
  for (const side of ['apache', 'ours'] as const) {
    await lake.catalog.request('/v1/namespaces', { namespace: [side] })
    await lake.catalog.request(`/v1/namespaces/${side}/tables`, { name: 'given', schema: GIVEN_SCHEMA })
    await lake[side].create(side, sampleSettings(lake, side))
    await untilCopies(lake, side, 1, lake[side])
  }
  for (const name of NAMES)
    await t.test(`Java finds the same schema, rows, partitions and bounds in ${name}`, () => compareInJava(lake, name))
  await t.test('pyiceberg reads the same types and rows, with and without filters', () => compareInPython(lake))
  await t.test("our sink continues the tables of Apache's", () => continueApache(lake))
  await t.test('Java reads upserts and deletes, and pyiceberg too after their merge', () => readUpserts(lake))
})
