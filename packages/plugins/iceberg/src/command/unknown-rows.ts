// Detects a change topic that starts later than its source table although it has lost no records: it was recreated
// while the source was running, or the source took no snapshot.

import { formatValue, isChangeEvent, isObject } from '@odradek/connect'
import type { TableRecord } from '../changes.ts'

/** The first update or delete of a row that these records do not insert, unless they contain a snapshot or truncate. */
export function findUnknownRow(records: readonly TableRecord[]): TableRecord | undefined {
  const changes = records.flatMap((record) => (isChangeEvent(record.value) ? [{ record, op: record.value.op }] : []))
  if (changes.length === 0 || changes.some(({ op }) => op === 'r' || op === 't')) return undefined

  // Keys with other fields than the first cannot be compared.
  const fields = keyFields(changes[0].record)
  const comparable = changes.filter(({ record }) => record.key !== null && keyFields(record) === fields)
  const inserted = new Set(comparable.filter(({ op }) => op === 'c').map(({ record }) => keyText(record)))
  return comparable.find(({ record }) => !inserted.has(keyText(record)))?.record
}

const keyText = ({ key }: TableRecord): string => formatValue(null, key)
const keyFields = ({ key }: TableRecord): string => (isObject(key) ? Object.keys(key).join() : '')
