import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { AvroOptions } from '@odradek/connectors/shared'
import { ConnectSchemaBuilder } from '@odradek/connectors/shared'
import { AvroModel } from '@odradek/schema-registry/avro-model'
import { struct } from '@odradek/testkit/connect-records'
import { createCast } from '../../src/columns/casts.ts'
import { formatMoment } from '../../src/columns/times.ts'
import { MemoryTable } from './tables.ts'

const MICROS = 1_700_000_000_123_456

function avro(logicalType: string) {
  const { root } = new AvroModel({ schema: JSON.stringify(['null', { type: 'long', logicalType }]), imports: [] })
  return new ConnectSchemaBuilder({} as AvroOptions).schema(root)
}

test("Avro's times keep their unit", () => {
  assert.equal(createCast('timestamptz')(MICROS, avro('timestamp-micros')), MICROS)
  assert.equal(createCast('timestamp')(BigInt(MICROS) * 1000n, avro('local-timestamp-nanos')), MICROS)
  assert.equal(createCast('timestamp')(7, avro('local-timestamp-millis')), 7000)
  assert.equal(createCast('time')(7, avro('time-micros')), 7)
})

test("Avro's microseconds get a column of timestamps, unless the types must be those of Apache's sink", () => {
  const record = { schema: struct({ c: avro('timestamp-micros') }), value: { c: MICROS } }
  for (const [hasLogicalTypes, c] of [
    [true, 'timestamptz'],
    [false, 'long']
  ] as const) {
    const table = new MemoryTable({ evolves: true, hasLogicalTypes })
    assert.deepEqual(table.write(record), [{ c: MICROS }])
    assert.deepEqual(table.columns, { c })
  }
})

test('microseconds without a unit are not taken for milliseconds', () => {
  const cast = createCast('timestamptz')
  for (const schema of [null, { type: 'INT64' } as const])
    for (const value of [MICROS, -MICROS]) assert.equal(cast(value, schema), undefined)
  assert.equal(cast(Date.UTC(9999, 11, 31), null), 253_402_214_400_000_000n)
  assert.equal(cast(new Date(MICROS), null), BigInt(MICROS) * 1000n)
})

test('a negative time, as MySQL has, keeps its sign and its digits', () => {
  assert.equal(formatMoment(-3_723_500_000_001n, 'time'), '-01:02:03.500000001')
})
