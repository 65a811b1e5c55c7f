// The effect of a record on its table. A record is a flat row, a tombstone, or a change in Debezium's envelope.

import type { SinkRecord } from '@odradek/connect'
import {
  type ConnectObject,
  type ConnectValue,
  DataError,
  describeKind,
  findField,
  isChangeEvent,
  isObject,
  ownField,
  type Schema
} from '@odradek/connect'
import { checkTextKey } from '@odradek/connectors/shared'
import { JULIAN_HEADER } from '../calendar.ts'
import { checkedName, type TableNames, tableNames } from './sink-dialect.ts'
import type { SinkSettings } from './sink-settings.ts'

export interface Cell {
  readonly name: string
  /** The name in the record, before case folding. */
  readonly field?: string
  readonly schema: Schema | null
  readonly value: ConnectValue
}

export interface Row {
  /** A patch is an upsert without the values that the source could not deliver. */
  readonly action: SinkSettings['mode'] | 'patch' | 'delete' | 'truncate'
  readonly table: TableNames
  /** Whether the record had an envelope. */
  readonly isChange?: boolean
  /** Whether the record's headers describe its columns. */
  readonly isDescribed?: boolean
  /** Whether `table` is a staging table. */
  readonly isStaged?: boolean | undefined
  readonly hasJulianDates?: boolean
  readonly key: readonly Cell[]
  readonly others: readonly Cell[]
  /** The fields that have a placeholder. */
  readonly omitted?: readonly Cell[]
}

/** Undefined for a record that the settings ignore. Throws a DataError for a record that is not a row. */
export function toRow(record: SinkRecord, settings: SinkSettings): Row | undefined {
  const event = isChangeEvent(record.value) ? record.value : undefined
  const table = (): TableNames => tableNames(record.topic, (name) => sourceVariable(event?.source, name), settings)
  if (event?.op === 't')
    return settings.canTruncate ? { action: 'truncate', table: table(), key: [], others: [] } : undefined
  // A tombstone does not identify its source table, and the preceding delete has already removed the row.
  const needsValue = (): boolean =>
    settings.keyMode === 'record_value' || settings.nameParts.some((part) => part.includes('{source.'))
  if (record.value === null && needsValue()) return undefined
  const named = (cell: Cell): Cell => {
    const name = checkedName(settings.isFolding ? cell.name.toLowerCase() : cell.name)
    return name === cell.field ? cell : { name, field: cell.name, schema: cell.schema, value: cell.value }
  }
  const { valueSchema } = record
  const hasJulianDates = isJulian(record, settings)
  const rowSchema = event && valueSchema ? (findField(valueSchema, 'after')?.schema ?? null) : valueSchema
  if (record.value === null || event?.op === 'd') {
    if (!settings.canDelete) return undefined
    const before = event !== undefined && isObject(event.before) ? toCells(rowSchema, event.before) : []
    const key = primaryKeyCells(record, before, settings).map(named)
    return { action: 'delete', table: table(), hasJulianDates, key, others: [] }
  }
  const value = event === undefined ? record.value : (event.after ?? null)
  if (!isObject(value))
    throw new DataError(
      `a row must be an object, not ${describeKind(value)}: use the JsonConverter, or the transform HoistField`
    )
  const { hasField, mode, isPlaceholder, usesDefaults } = settings
  const cells = usesDefaults ? toCells(rowSchema, value).map(withDefault) : toCells(rowSchema, value)
  const key = primaryKeyCells(record, cells, settings).map(named)
  const keyNames = key.map(({ name }) => name)
  const others: Cell[] = []
  const placeholders: Cell[] = []
  for (const given of cells) {
    if (!hasField(record.topic, given.name)) continue
    const cell = named(given)
    if (keyNames.includes(cell.name)) continue
    if (isPlaceholder(cell.value)) placeholders.push(cell)
    else others.push(cell)
  }
  const omitted = placeholders.length > 0 ? placeholders : undefined
  const action = mode === 'upsert' && omitted !== undefined ? 'patch' : mode
  return { action, table: table(), isChange: event !== undefined, hasJulianDates, key, others, omitted }
}

/**
 * Call it for a record that `toRow` ignores. Throws unless the user has chosen that. The error is not a DataError,
 * because skipping the record would make the choice.
 */
export function checkIgnored({ topic, value }: SinkRecord, { stopsAt, keyMode }: SinkSettings): void {
  const event = isChangeEvent(value) && value.op === 't' ? 'truncate' : 'delete'
  if (!stopsAt[event]) return

  const key = event === 'delete' && keyMode !== 'record_key' ? ' and pk.mode=record_key' : ''
  throw new Error(
    `the topic ${topic} has a ${event}. To remove the rows from the table too, set ${event}.enabled=true${key}. To keep them, as in an archive, set ${event}.enabled=false`
  )
}

/** Change events are always Gregorian, whatever the setting. */
function isJulian({ value, headers }: SinkRecord, settings: SinkSettings): boolean {
  if (settings.hasJulianDates) return !isChangeEvent(value)
  return headers.some((header) => header.name === JULIAN_HEADER.name && header.value === JULIAN_HEADER.value)
}

/** The table of a record that `toRow` ignores. Undefined if the name depends on the record's value. */
export function ignoredRecordTable({ topic }: SinkRecord, settings: SinkSettings): TableNames | undefined {
  if (settings.nameParts.some((part) => part.includes('{source.'))) return undefined
  return tableNames(topic, (name) => sourceVariable(undefined, name), settings)
}

function toCells(schema: Schema | null, object: ConnectObject): Cell[] {
  if (schema?.fields !== undefined)
    return schema.fields.map(({ name, schema }) => ({ name, field: name, schema, value: ownField(object, name) }))
  return Object.entries(object).map(([name, value]) => ({ name, field: name, schema: schema?.values ?? null, value }))
}

function withDefault(cell: Cell): Cell {
  return cell.value === null ? { ...cell, value: cell.schema?.default ?? null } : cell
}

function primaryKeyCells(record: SinkRecord, values: readonly Cell[], { keyMode, keyFields }: SinkSettings): Cell[] {
  const { key, keySchema, topic, partition, offset } = record
  if (keyMode === 'none') return []
  if (keyMode === 'kafka') {
    const types = ['STRING', 'INT32', 'INT64'] as const
    return [topic, partition, offset].map((value, i) => ({ name: keyFields[i], schema: { type: types[i] }, value }))
  }
  let cells = values
  if (keyMode === 'record_key') {
    if (key === null) throw new DataError('the record has no key, which pk.mode=record_key needs')
    if (!isObject(key) && keyFields.length !== 1)
      throw new DataError(`the key is ${describeKind(key)}, so pk.fields must name its one column`)
    checkTextKey(key)
    cells = isObject(key) ? toCells(keySchema, key) : [{ name: keyFields[0], schema: keySchema, value: key }]
  }
  const names = keyFields.length > 0 ? keyFields : cells.map(({ name }) => name)
  if (names.length === 0) throw new DataError('the key has no fields')
  return names.map((name) => {
    const found = cells.find((cell) => cell.name === name)
    if (found === undefined || found.value === null)
      throw new DataError(`the field ${name} of the primary key is missing or null`)
    return found
  })
}

function sourceVariable(source: ConnectObject | undefined, variable: string): string {
  const value = source?.[variable.slice('source.'.length)]
  if (typeof value !== 'string')
    throw new DataError(`table.name.format uses ${variable}, which the record does not have`)
  return value
}
