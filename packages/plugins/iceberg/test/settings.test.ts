import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ConnectValue, DataError, type SinkRecord } from '@odradek/connect'
import { createRouter, toChange } from '../src/changes.ts'
import { readSettings } from '../src/settings.ts'
import { givenProperties } from '../src/sink-environment.ts'

const base = { 'iceberg.catalog.type': 'hadoop', 'iceberg.catalog.warehouse': '/lake', 'iceberg.tables': 'a' }

test('a record that no route matches is skipped with a warning', () => {
  const settings = readSettings({ ...base, 'iceberg.tables.route-field': 'to', 'iceberg.table.a.route-regex': 'x' })
  const warnings: string[] = []
  const router = createRouter(settings, (message) => warnings.push(message))
  const route = (to: string) =>
    router({ value: { to } } as unknown as SinkRecord, { action: 'write', schema: null, value: { to } })
  assert.deepEqual([route('x'), warnings.length], [['a'], 0])
  assert.deepEqual(route('y'), [])
  assert.match(warnings.join(), /field to matches no .*route-regex/)
})

test('a tombstone without a route is rejected, unless it repeats a change event', () => {
  const { 'iceberg.tables': _, ...catalog } = base
  const upserts = { 'iceberg.tables.route-field': 'to', 'iceberg.tables.upsert-mode-enabled': 'true' }
  for (const routing of [
    { ...catalog, 'iceberg.tables.dynamic-enabled': 'true' },
    { ...base, 'iceberg.table.a.route-regex': 'a' }
  ]) {
    const settings = readSettings({ ...routing, ...upserts })
    const router = createRouter(settings, assert.fail)
    const route = (topic: string, key: ConnectValue, value: ConnectValue) => {
      const record = { topic, key, value, keySchema: null, valueSchema: null } as SinkRecord
      return router(record, toChange(record, settings) ?? assert.fail())
    }
    const deletion = { op: 'd', before: { id: 1, to: 'a' }, after: null, source: { table: 't' } }
    assert.deepEqual([route('changes', { id: 1 }, deletion), route('changes', { id: 1 }, null)], [['a'], []])

    assert.deepEqual(route('rows', { id: 1 }, { id: 1, to: 'a' }), ['a'])
    for (const key of [{ id: 1 }, 1]) assert.throws(() => route('rows', key, null), DataError)
    assert.deepEqual(route('rows', { id: 1, to: 'a' }, null), ['a'])
  }
})

test('two renames that exchange names are refused', () => {
  const renames = { 'iceberg.tables.rename.user.a': 'b', 'iceberg.tables.rename.user.b': 'a' }
  assert.throws(() => readSettings({ ...base, ...renames }), /contradict each other/)
})

test("a new table gets the catalog's default and enforced properties", () => {
  const settings = readSettings({
    ...base,
    'iceberg.catalog.table-default.gc.enabled': 'false',
    'iceberg.catalog.table-default.a': 'default',
    'iceberg.tables.auto-create-props.a': 'own',
    'iceberg.tables.auto-create-props.b': 'own',
    'iceberg.catalog.table-override.b': 'enforced'
  })
  assert.deepEqual(givenProperties(settings), { 'gc.enabled': 'false', a: 'own', b: 'enforced' })
})
