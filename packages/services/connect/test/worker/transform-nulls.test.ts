import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { World } from '@odradek/world'
import type { Connector } from '../../src/connector.ts'
import type { Schema } from '../../src/data/schema.ts'
import { isObject } from '../../src/data/value.ts'
import { partNames } from '../../src/parts.ts'
import { Plugins } from '../../src/plugins.ts'
import type { ConnectRecord } from '../../src/record.ts'
import type { Settings } from '../../src/settings.ts'
import { runChain, transformChain } from '../../src/worker/chain.ts'

const INVENTED = 'invented'
const HOST = { plugins: new Plugins(), world: { clock: { now: () => 0 } } as World }
const TEXT: Schema = { type: 'STRING', optional: true }
const struct = (fields: Record<string, Schema>): Schema => ({
  type: 'STRUCT',
  optional: true,
  fields: Object.entries(fields).map(([name, schema]) => ({ name, schema }))
})

const ROW_SCHEMA = struct({
  id: TEXT,
  consent: { ...TEXT, default: INVENTED },
  at: { ...TEXT, name: 'io.debezium.time.ZonedTimestamp', default: '1999-01-01T00:00:00Z' },
  stamp: { type: 'INT64', optional: true, default: 915_148_800_000 }
})
const ROW = { id: '1', consent: null, at: null, stamp: null }
const FLAT: ConnectRecord = {
  topic: 't',
  partition: null,
  timestamp: 0,
  headers: [{ name: 'h', schema: TEXT, value: 'x' }],
  keySchema: ROW_SCHEMA,
  key: ROW,
  valueSchema: ROW_SCHEMA,
  value: ROW
}
const EVENT: ConnectRecord = {
  ...FLAT,
  valueSchema: struct({ before: ROW_SCHEMA, after: ROW_SCHEMA, op: TEXT, source: struct({ table: TEXT }) }),
  value: { before: null, after: ROW, op: 'c', source: { table: 't' } }
}

const GROOVY = { language: 'jsr223.groovy' }
const REWRITE = { 'delete.tombstone.handling.mode': 'rewrite' }
const OUTBOX = { 'route.by.field': 'id', 'table.field.event.key': 'id', 'table.field.event.payload': 'consent' }
/** The transforms that put a default into a value, header or topic in Java. */
const INVENTING: Record<string, readonly [ConnectRecord, Settings]> = {
  Cast$Value: [FLAT, { spec: 'id:int32' }],
  ExtractField$Value: [FLAT, { field: 'consent' }],
  Flatten$Value: [EVENT, {}],
  HeaderFrom$Value: [FLAT, { fields: 'consent', headers: 'consent', operation: 'copy' }],
  MaskField$Value: [FLAT, { fields: 'id' }],
  ReplaceField$Value: [FLAT, { exclude: 'id' }],
  TimestampConverter$Value: [FLAT, { field: 'stamp', 'target.type': 'Timestamp' }],
  ContentBasedRouter: [EVENT, { ...GROOVY, 'topic.expression': "value.after.consent ?: 'none'" }],
  'debezium.transforms.Filter': [EVENT, { ...GROOVY, condition: "value.getStruct('after').get('consent') == null" }],
  ExtractNewRecordState: [EVENT, REWRITE],
  UnwrapFromEnvelope: [EVENT, REWRITE],
  TimezoneConverter: [EVENT, { 'converted.timezone': '+01:00' }],
  EventRouter: [EVENT, { ...OUTBOX, 'table.fields.additional.placement': 'at:header' }]
}

function run(record: ConnectRecord, isBuiltIn: boolean, ...chain: (readonly [type: string, own: Settings])[]) {
  const entries = chain.flatMap(([name, own], i) => {
    const type = partNames.transformation.find((full) => full.endsWith(`.${name}`)) ?? assert.fail(name)
    return Object.entries({ ...own, type }).map(([setting, value]) => [`transforms.t${i}.${setting}`, value])
  })
  const settings = { transforms: chain.map((_, i) => `t${i}`).join(), ...Object.fromEntries(entries) }
  const stages = transformChain(HOST, settings, { isBuiltIn } as Connector)
  return runChain(stages, record, { name: 'TRANSFORMATION', type: '' })
}

/** The filter drops the record if it sees the default. */
const hasDefault = (record: ConnectRecord | undefined): boolean =>
  record === undefined ||
  /invented|1999/.test(JSON.stringify([record.topic, record.value, record.headers.map(({ value }) => value)]))

test("no transform of a built-in connector turns a null into its default, and a plug-in's keep Java's meaning", () => {
  for (const [name, [record, own]] of Object.entries(INVENTING)) {
    const found = [true, false].map((isBuiltIn) => hasDefault(run(record, isBuiltIn, [name, own])))
    assert.deepEqual(found, [false, true], name)
  }
})

test('an explicit setting keeps its meaning, and a required field gets its default', () => {
  const replace = (record: ConnectRecord, own = {}) => run(record, true, ['ReplaceField$Value', own])?.value
  assert.ok(hasDefault({ ...FLAT, value: replace(FLAT, { 'replace.null.with.default': 'true' }) ?? null }))

  const valueSchema = struct({ consent: { type: 'STRING', default: INVENTED } })
  assert.deepEqual({ ...(replace({ ...FLAT, valueSchema }) as object) }, { consent: INVENTED })
})

test("keys and partitions are those of Java's transforms, even if they come from the value", () => {
  const mask = ['MaskField$Value', { fields: 'consent', replacement: 'masked' }] as const
  const unwrap = ['ExtractNewRecordState', REWRITE] as const
  const routing = { 'partition.payload.fields': 'change.at', 'partition.topic.num': '1000' }
  for (const [record, ...chain] of [
    [FLAT, ['ReplaceField$Key', { exclude: 'id' }]],
    [FLAT, mask, ['ValueToKey', { fields: 'consent' }], ['ExtractField$Key', { field: 'consent' }]],
    [EVENT, unwrap, ['ValueToKey', { fields: 'consent', 'replace.null.with.default': 'false' }]],
    [EVENT, ['EventRouter', { ...OUTBOX, 'table.field.event.key': 'consent' }]],
    [EVENT, ['TimezoneConverter', { 'converted.timezone': '+01:00' }], ['PartitionRouting', routing]]
  ] as const) {
    const [ours, java] = [true, false].map((isBuiltIn) => run(record, isBuiltIn, ...chain) ?? assert.fail())
    assert.deepEqual([ours.key, ours.keySchema, ours.partition], [java.key, java.keySchema, java.partition])
    assert.ok(!hasDefault(ours) && !(isObject(ours.value) && ours.value.consent), JSON.stringify(chain))
  }
})
