import assert from 'node:assert/strict'
import { test } from 'node:test'
import { partial } from '@odradek/testkit/partial'
import type { SinkConnector } from '../src/connector.ts'
import { readRepeat, repeatHeader, requestedHeader } from '../src/keyed/generations/headers.ts'
import { Plugins } from '../src/plugins.ts'
import type { ConnectHeader } from '../src/record.ts'
import type { Settings } from '../src/settings.ts'
import { type PartHost, runChain, transformChain } from '../src/worker/chain.ts'

const TRUNCATE = {
  topic: 'orders',
  partition: 0,
  timestamp: 0,
  headers: [],
  keySchema: null,
  key: null,
  valueSchema: null,
  value: { op: 't', source: {}, before: null, after: null }
}
const MODE = 'transforms.flat.delete.tombstone.handling.mode'

function flatten(
  settings: Settings,
  { needsTruncates = true, record = TRUNCATE as Parameters<typeof runChain>[1] } = {}
) {
  const warnings: string[] = []
  const world = partial<PartHost['world']>({ logger: { log: (...[, , text]: string[]) => warnings.push(text) } })
  const sink = partial<SinkConnector>({ type: 'sink', isBuiltIn: true, needsTruncates: () => needsTruncates })
  const all = {
    transforms: 'flat',
    'transforms.flat.type': 'io.debezium.transforms.ExtractNewRecordState',
    ...settings
  }
  const stages = transformChain({ plugins: new Plugins(), world }, all, sink)
  return { record: runChain(stages, record, { name: 'TRANSFORMATION', type: '' }), warnings }
}

test('ExtractNewRecordState passes a truncate to a sink that needs it, if the deletes reach that sink', () => {
  for (const settings of [{}, { [MODE]: 'rewrite-with-tombstone' }, { 'transforms.flat.drop.tombstones': 'false' }])
    assert.deepEqual(flatten(settings as Settings), { record: { ...TRUNCATE, isFlattened: true }, warnings: [] })

  assert.deepEqual(flatten({ [MODE]: 'drop' }), { record: undefined, warnings: [] })
  const filter = {
    transforms: 'flat,filter',
    'transforms.filter.type': 'Filter',
    'transforms.filter.predicate': 'deleted',
    predicates: 'deleted',
    'predicates.deleted.type': 'RecordIsTombstone'
  }
  assert.deepEqual(flatten(filter), { record: undefined, warnings: [] })
})

test('ExtractNewRecordState warns when it drops a truncate but no deletes', () => {
  for (const { record, warnings } of [flatten({ [MODE]: 'rewrite' }), flatten({}, { needsTruncates: false })]) {
    assert.equal(record, undefined)
    assert.match(warnings.join(), /drops a truncate of orders/)
  }
})

test('ExtractNewRecordState rejects a truncate that it would have to route by a field', () => {
  assert.throws(() => flatten({ 'transforms.flat.route.by.field': 'region' }), /cannot route/)
})

test('a repeated row no longer replaces the table of a sink whose truncate ExtractNewRecordState has dropped', () => {
  const flattenRow = (settings: Settings, headers: ConnectHeader[]) => {
    const record = { ...TRUNCATE, headers, value: { ...TRUNCATE.value, op: 'r', after: { id: 1 } } }
    return flatten(settings, { record }).record?.headers ?? assert.fail()
  }
  const [table, rows] = [true, false].map((replacesTable) => repeatHeader({ publishedIn: 7, replacesTable }))
  const other = requestedHeader()

  assert.deepEqual(flattenRow({ [MODE]: 'drop' }, [table, other]), [other, rows])
  assert.deepEqual(flattenRow({ [MODE]: 'drop' }, [other]), [other])
  assert.deepEqual(readRepeat({ headers: flattenRow({}, [table, other]) }), { publishedIn: 7, replacesTable: true })
})
