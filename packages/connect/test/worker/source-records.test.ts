import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Schema } from '../../src/index.ts'
import { SourceRecords } from '../../src/worker/source-records.ts'
import { FakeHost } from './fakes.ts'

test('the StringConverter writes a struct as JSON, and as Java does for a record that asks for it', async () => {
  const host = await new FakeHost().host({ 'key.converter': 'StringConverter', 'value.converter': 'StringConverter' })
  const records = new SourceRecords(host, { connector: 'c', task: 0 }, { topic: 't' })
  const keySchema: Schema = {
    type: 'STRUCT',
    fields: ['id', 'none'].map((name) => ({ name, schema: { type: 'INT32', optional: true } }))
  }
  const key = async (hasJavaText: boolean): Promise<string> => {
    const record = { keySchema, key: { id: 1, none: null }, value: null, partition: {}, offset: {}, hasJavaText }
    return String((await records.convert(record, new AbortController().signal))?.key)
  }
  assert.deepEqual([await key(false), await key(true)], ['{"id":1,"none":null}', 'Struct{id=1}'])
})
