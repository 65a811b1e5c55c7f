import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SinkRecord } from '@odradek/connect'
import { createRouter } from '../src/changes.ts'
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
