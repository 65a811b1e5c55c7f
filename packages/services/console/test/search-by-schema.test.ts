// Searches in records with a schema, by the names and numbers that the schema has.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compileFilter } from '@odradek/operations'
import { jsonMapping } from '@odradek/schema-registry/json'

function assertSearches(
  schema: { schemaType: 'AVRO' | 'PROTOBUF'; schema: string },
  record: string,
  searches: { found: string[]; missed: string[] }
): void {
  const { encode, print, find } = jsonMapping({ ...schema, imports: [] })
  const payload = Buffer.concat(encode(record))
  const fields = {
    partition: 0,
    offset: 0,
    timestamp: 0,
    headers: [],
    rawKey: null,
    rawValue: Buffer.from(print(payload))
  }
  const byPath = { key: undefined, value: find && ((path: readonly string[]) => find(payload, path)) }
  const all = [...searches.found, ...searches.missed]
  assert.deepEqual(
    all.filter((search) => compileFilter(`value.${search}`)({ ...fields, find: byPath })),
    searches.found
  )
  assert.match(print(payload), /:0\.1[,}]/)
}

test('a Protobuf record is found by the names and numbers of its file, and by those that are shown', () => {
  const schema = `syntax = "proto3";
    import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto"; import "google/protobuf/wrappers.proto";
    message Shipment {
      string order_id = 1; float weight = 2; State order_state = 3; repeated Line order_lines = 4; map<string, Line> by_name = 5;
      string zip_code = 6 [json_name = "postal"]; int64 big_id = 7; google.protobuf.Struct extra_data = 8;
      google.protobuf.Timestamp sent_at = 9; google.protobuf.FloatValue net_weight = 10; optional int32 not_set = 11; int32 zero_count = 12;
      message Line { float unit_price = 1; }
      enum State { NEW = 0; PAID = 5; }
    }`
  const record = `{"orderId":"o-7","weight":0.1,"orderState":"PAID","orderLines":[{"unitPrice":1},{"unitPrice":0.123456789}],
    "byName":{"a_b":{"unitPrice":2}},"postal":"01067","bigId":"9007199254740993","extraData":{"a_b":[1]},
    "sentAt":"1970-01-01T00:01:00Z","netWeight":0.3}`
  assertSearches({ schemaType: 'PROTOBUF', schema }, record, {
    found: [
      ...['order_id = o-7', 'orderId = o-7', '1 = o-7', 'zip_code = 01067', 'postal = 01067', '* = o-7'],
      ...['weight = 0.1', 'weight <= 0.1', 'net_weight = 0.3', 'big_id = 9007199254740993', 'zero_count = 0'],
      ...['order_state = PAID', 'order_state = 5', 'order_state > 4', 'not_set != 0', 'extra_data.a_b[0] = 1'],
      ...['order_lines[1].unitPrice = 0.123456789', 'orderLines[*].unit_price = 1', 'by_name.a_b.unit_price = 2'],
      ...['sent_at > 1970-01-01', 'sent_at.seconds = 60', 'order_lines ~ unitPrice']
    ],
    missed: [
      ...['order_id != o-7', 'weight > 0.1', 'weight != 0.1', 'zip_code = 1067', 'big_id = 9007199254740992'],
      ...[
        'order_state = 1',
        'order_state < B',
        'not_set = 0',
        'by_name.aB.unit_price = 2',
        'order_lines[0].unit_price < 1'
      ],
      ...['order_id.more = o-7', 'extra_data.aB[0] = 1']
    ]
  })
})

test('an Avro record is found by aliases, without the names of branches, and by the numbers of times and decimals', () => {
  const types = {
    weight: 'float',
    amount: ['null', 'int', 'double'],
    price: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 },
    at: { type: 'long', logicalType: 'timestamp-millis' },
    tags: { type: 'map', values: { type: 'array', items: 'float' } },
    zip: 'string'
  }
  const fields = Object.entries(types).map(([name, type]) => ({ name, type, aliases: [`old_${name}`] }))
  const schema = JSON.stringify({ type: 'record', name: 'Order', fields })
  const record = `{"weight":0.1,"amount":{"int":3},"price":"12.30","at":"1970-01-01T00:01:00Z","tags":{"a":[1,0.7]},"zip":"01067"}`
  assertSearches({ schemaType: 'AVRO', schema }, record, {
    found: [
      ...['weight = 0.1', 'old_weight >= 0.1', 'amount = 3', 'amount.int = 3', 'price = 12.3', 'price = 12.30'],
      ...['at = 60000', 'at > 1970-01-01', 'tags.a[1] = 0.7', 'tags.*.* = 1', 'zip = 01067']
    ],
    missed: ['weight > 0.1', 'amount.double = 3', 'price > 12.3', 'at < 1970-01-01', 'tags.a[0] = 0.7', 'zip = 1067']
  })
})
