import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Schema } from '../../src/index.ts'
import { committedObjects, recordOffsets, type SourceOffset, SourceRecords } from '../../src/worker/source-records.ts'
import { createIdleHost } from './host.ts'

test('the StringConverter writes a struct as JSON, and as Java does for a record that asks for it', async () => {
  const host = createIdleHost({ 'key.converter': 'StringConverter', 'value.converter': 'StringConverter' })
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

test('a record keeps its headers, its partition 0 and its time 0', async () => {
  const host = createIdleHost({ 'key.converter': 'StringConverter', 'value.converter': 'StringConverter' })
  const records = new SourceRecords(host, { connector: 'c', task: 0 }, { topic: 'default' })
  const common = { topic: 'own', key: null, value: null, timestamp: 0 }
  const record = {
    ...common,
    topicPartition: 0,
    headers: [{ name: 'h', schema: null, value: 'v' }],
    partition: {},
    offset: {}
  }
  assert.deepEqual(await records.convert(record, new AbortController().signal), {
    ...common,
    partition: 0,
    headers: [{ key: 'h', value: Buffer.from('v') }]
  })
})

test('a listener gets the last offset of each partition as it was sent, even when the source has advanced one field since', () => {
  const [a, b] = [{ table: 'a' }, { table: 'b' }]
  const records = [a, b, a, a].map((partition, line) => ({ partition, offset: { file: 'f', line }, value: null }))
  const offsets = new Map<string, SourceOffset>()
  recordOffsets(offsets, records)
  records[3].offset.line++
  assert.deepEqual([...offsets.values()].map(committedObjects), [
    [a, { file: 'f', line: 3 }],
    [b, { file: 'f', line: 1 }]
  ])
})
