// stored-bytes.json lists values that were sent to Confluent's REST proxy 8.3.1 on Java 25, each with the bytes that it
// stored after the schema id: as text for JSON, and otherwise in hexadecimal.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonEncoder } from '@odradek/schema-registry/json'
import { decodeBase64 } from '../../src/confluent/fields.ts'
import { hasSchema, SCHEMA_TYPES } from '../../src/confluent/formats.ts'
import { parseJson } from '../../src/json/parse.ts'
import { isMembers, JACKSON_STYLE } from '../../src/json/values.ts'
import recorded from './stored-bytes.json' with { type: 'json' }

function createEncoder(format: string, schema = ''): (data: unknown) => string {
  if (format === 'binary') return (data) => decodeBase64(data, 'The value').toString('hex')
  if (!hasSchema(format)) return JACKSON_STYLE.print
  const resolved = { schemaType: SCHEMA_TYPES[format], schema, imports: [] }
  const encode = jsonEncoder(resolved, { id: 1, form: 'java', matchConfluent: true })
  return (data) => encode(JACKSON_STYLE.print(data)).toString(format === 'jsonschema' ? 'utf8' : 'hex', 5)
}

test('match.confluent stores the bytes that Confluent stored', async () => {
  for (const { format, schema, stored } of recorded) {
    const encode = createEncoder(format, schema)
    for (const [value, expected] of stored) {
      const record = await parseJson(`{"value":${value}}`, ['value'], () => undefined, JACKSON_STYLE)
      assert.ok(isMembers(record))
      assert.equal(encode(record.get('value')), expected, `${value} with ${schema}`)
    }
  }
})
