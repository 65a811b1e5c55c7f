import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { SinkConnector } from '../../src/connector.ts'
import { NEW_CONNECTOR } from '../../src/settings.ts'
import { converterDefaults } from '../../src/worker/exact-values.ts'

const SINK: SinkConnector = {
  type: 'sink',
  name: 'table',
  version: '1',
  isBuiltIn: true,
  typedTable: ({ keys }) => ({ hasKeysInValue: keys === 'value' }),
  open: () => assert.fail()
}
const transform = (type: string) => ({ transforms: 't', 'transforms.t.type': type })

test('a time that may be in the key of an existing sink keeps its rounding', () => {
  for (const [settings, isKey, expected] of [
    [{}, false, true],
    [{}, true, false],
    [{ keys: 'value' }, false, false],
    [transform('ValueToKey'), false, false],
    [NEW_CONNECTOR, true, true],
    [{ ...NEW_CONNECTOR, ...transform('ValueToKey') }, false, true],
    [{ ...NEW_CONNECTOR, ...transform('TimestampConverter$Value') }, false, false]
  ] as const)
    assert.equal(converterDefaults(SINK, settings, { isKey }).readsMicroseconds, expected, JSON.stringify(settings))
})

test("key converters and other connectors keep Apache Kafka's handling of nulls", () => {
  assert.equal(converterDefaults(SINK, {}, { isKey: false }).keepsNulls, true)
  assert.equal(converterDefaults(SINK, {}, { isKey: true }).keepsNulls, false)
  assert.deepEqual(converterDefaults({ ...SINK, isBuiltIn: false }, NEW_CONNECTOR, { isKey: false }), {})
})
