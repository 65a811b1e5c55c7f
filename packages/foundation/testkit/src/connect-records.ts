// Records and schemas for the tests of connectors.
import type { GivenRecord, Schema, SinkRecord } from '@odradek/connect'

export const PARTITION = { topic: 't', partition: 0 }

export function toRecords(given: readonly GivenRecord[]): SinkRecord[] {
  const blank = { ...PARTITION, keySchema: null, key: null, valueSchema: null, timestamp: 0, headers: [] }
  return given.map((record, offset) => ({ ...blank, offset, ...record }))
}

export const struct = (fields: Record<string, Schema>, optional = false): Schema => ({
  type: 'STRUCT',
  optional,
  fields: Object.entries(fields).map(([name, schema]) => ({ name, schema }))
})
