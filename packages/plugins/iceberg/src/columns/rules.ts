// Parses a user's column rules. A rule refers to a field by its dotted path, in which lists and maps add no segment.

import type { ReasonOptions } from '@odradek/base'
import { ConfigError, type Settings } from '@odradek/connect'
import { decimalDigits, fixedLength, isStruct, typeText } from '../data/schema.ts'
import type { NestedField, PrimitiveType, Type } from '../data/types.ts'
import type { Unit } from './source-types.ts'
import { formatUnits, PLAIN_UNIT, parseUnits } from './units.ts'

export type ColumnRule =
  /** Of a list or a map, it is the type of the items. */
  | { readonly kind: 'type'; readonly type: PrimitiveType; readonly units?: readonly Unit[] }
  /** `record` is for the columns of record-columns.ts. */
  | { readonly kind: 'json' | 'map' | 'struct' | 'omit' | 'record' }

export type ColumnRules = ReadonlyMap<string, ColumnRule>

/** Removes the rule that a table has stored. */
export const NO_RULE = 'auto'
export const EVOLVE_SETTING = 'iceberg.tables.evolve-schema-enabled'
export const PRECISION_MAX = 38

/** Each has a column of its name after `_`. */
export const RECORD_COLUMNS = ['time', 'key', 'topic', 'partition', 'offset', 'headers'] as const
export type RecordColumn = (typeof RECORD_COLUMNS)[number]

const KINDS = ['json', 'map', 'struct', 'omit', 'record'] as const
const TYPES = 'boolean int long float double date time timestamp timestamptz string uuid binary'.split(' ')

export function parseRules(texts: Settings): ColumnRules {
  const given = Object.entries(texts).filter(([, text]) => text !== NO_RULE)
  return new Map(given.map(([path, text]) => [path, parseRule(text) ?? refuseRule(path, text)]))
}

function parseRule(text: string): ColumnRule | undefined {
  const kind = KINDS.find((each) => each === text)
  if (kind !== undefined) return { kind }

  const [, timeType, unitNames = ''] = /^(time|timestamp|timestamptz):(.+)$/.exec(text) ?? []
  const units = parseUnits(unitNames)
  if (units !== undefined) {
    // The size of a time of day does not tell its unit.
    const isValid = units.length === 1 || timeType !== 'time'
    return isValid ? { kind: 'type', type: timeType as PrimitiveType, units } : undefined
  }

  const type = text as PrimitiveType
  const digits = decimalDigits(type)
  if (digits !== undefined) {
    const { precision, scale } = digits
    const isValid = precision > 0 && precision <= PRECISION_MAX && scale <= precision
    return isValid ? { kind: 'type', type: `decimal(${precision}, ${scale})` } : undefined
  }
  const isFixed = /^fixed\[\d{1,6}\]$/.test(text) && fixedLength(type) !== 0
  return isFixed || TYPES.includes(text) ? { kind: 'type', type } : undefined
}

/** The rule by which a column has read its field. A column of timestamps has a unit even if no rule names one. */
export function effectiveRule(text: string | undefined, type: Type | undefined): string | undefined {
  const hasPlainUnit = (type === 'timestamp' || type === 'timestamptz') && text !== 'omit' && !text?.includes(':')
  return hasPlainUnit ? `${type}:${formatUnits([PLAIN_UNIT])}` : text
}

/** The rule with the units of the earlier rules for its field too, so that it reads all records of the topic. */
export function withAllUnits(text: string, earlierTexts: readonly string[]): string {
  const rule = parseRule(text)
  if (rule?.kind !== 'type' || rule.units === undefined || rule.type === 'time') return text

  const earlier = earlierTexts.map(parseRule).flatMap((each) => (each?.kind === 'type' ? (each.units ?? []) : []))
  return `${rule.type}:${formatUnits([...rule.units, ...earlier])}`
}

function refuseRule(path: string, text: string): never {
  throw new ConfigError(
    `${text} is not a valid type for the field ${path}. The types are ${TYPES.join(', ')}, decimal(PRECISION,SCALE) with up to ` +
      `${PRECISION_MAX} digits, json, map and struct. A time type accepts a unit, as in timestamptz:s`
  )
}

/** The sentence that tells a user to give a setting. A command names its own options instead. */
export type Advise = (...settings: readonly (readonly [name: string, value: string])[]) => string

export const adviseSettings: Advise = (...settings) => `set ${settings.map((pair) => pair.join('=')).join(' and ')}`

/** Every error that recommends a new table needs these options, so that the command adds the remembered settings. */
export const newTableReason = (...retypedFields: string[]): ReasonOptions => ({
  reason: 'NEW_TABLE_ADVISED',
  details: { retypedFields }
})

export const COLUMN_SETTING = 'iceberg.tables.column.'
export const RENAME_SETTING = 'iceberg.tables.rename.'
export const RETYPE_SETTING = 'iceberg.tables.retype.'
export const REKEY_SETTING = 'iceberg.tables.rekey-enabled'

/**
 * Whether a column is as the rule asks. In a table that a user created, any column of text may be meant for JSON.
 */
export function satisfiesRule({ type, origin }: NestedField, rule: ColumnRule, { isHandMade = false }): boolean {
  if (rule.kind === 'omit' || rule.kind === 'record') return true
  if (rule.kind === 'json') return type === 'string' && (isHandMade || origin?.role === 'json')
  if (rule.kind === 'map') return typeof type !== 'string' && type.type === 'map'

  const leaf = leafType(type)
  return rule.kind === 'type' ? typeText(leaf) === typeText(rule.type) && origin?.role !== 'json' : isStruct(leaf)
}

/** The type within all lists and maps. */
export function leafType(type: Type): Type {
  if (typeof type === 'string' || type.type === 'struct') return type
  return leafType(type.type === 'list' ? type.element : type.value)
}
