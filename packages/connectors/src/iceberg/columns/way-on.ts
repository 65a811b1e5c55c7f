// The error for a value that its column cannot hold, and the advice on how to go on without a loss.

import { DataError, Decimal, describeKind, type SchemaAndValue, WrittenNumber, withoutMark } from '@odradek/connect'
import { hasAnyId, typeText } from '../data/schema.ts'
import type { NestedField, Type } from '../data/types.ts'
import { type ColumnOptions, mayRetype } from './options.ts'
import { adviseSettings, COLUMN_SETTING, RETYPE_SETTING } from './rules.ts'
import { isTemporal, sourceName } from './source-types.ts'

export class Misfit extends DataError {
  /** The column that must be replaced for the value to fit, if the settings allow that. */
  readonly replaceableId: number | undefined

  constructor(message: string, replaceableId?: number) {
    super(message)
    this.replaceableId = replaceableId
  }
}

/** `type` is that of the column, or that of its items. */
export function describeMisfit(
  { column, path, type }: { column: NestedField; path: string; type: Type },
  given: SchemaAndValue,
  options: ColumnOptions
): Misfit {
  const schema = withoutMark(given.schema)
  const kind = given.value instanceof Decimal ? 'a number' : describeKind(given.value)
  const what = schema === null ? kind : `a value of the type ${declaredText(schema)}`
  const madeFor = column.origin?.source
  const wasMadeForOther = schema !== null && madeFor !== undefined && madeFor !== sourceName(schema)
  const history = wasMadeForOther && !typeText(type).startsWith(madeFor) ? `, which holds ${madeFor}` : ''
  const problem = `Field ${path} is ${what} that does not fit the column's type ${typeText(type)}${history}`

  const isFree = !hasAnyId(column, options.fixedIds ?? []) && !options.rules?.has(path)
  const replaceableId = isFree && mayRetype(options, path) ? column.id : undefined
  const wayOn = adviseOnValue({ column, path, type }, given, options)
  return new Misfit(wayOn === undefined ? problem : `${problem}. ${wayOn}`, replaceableId)
}

function declaredText(schema: NonNullable<SchemaAndValue['schema']>): string {
  const scale = schema.parameters?.scale
  return scale === undefined ? sourceName(schema) : `${sourceName(schema)} with the scale ${scale}`
}

function adviseOnValue(
  { column, path, type }: { column: NestedField; path: string; type: Type },
  { schema, value }: SchemaAndValue,
  options: ColumnOptions
): string | undefined {
  const { advise = adviseSettings, evolves, rules } = options
  const declare = (text: string) => [COLUMN_SETTING + path, text] as const
  const retype = [RETYPE_SETTING + path, 'true'] as const
  const isPlain =
    withoutMark(schema) === null || sourceName(schema as NonNullable<typeof schema>) === column.origin?.source

  if (isTemporal(type) && type !== 'date' && isPlain) {
    if (typeof value === 'string' && /\.\d{7}/.test(value))
      return `To round times down to microseconds, ${advise(declare(type))}`
    const isNumber = typeof value === 'number' || typeof value === 'bigint' || value instanceof Decimal
    const hasUnit = column.origin?.source?.includes(' in ')
    const rule = rules?.get(path)
    const hasOtherUnit = rule?.kind === 'type' && rule.unit === 'seconds'
    if (isNumber && hasOtherUnit)
      return `If it counts milliseconds, ${advise(declare(`${type}:ms`))}; other units are us and ns`
    if (isNumber && !hasUnit)
      return `If it counts seconds, ${advise(declare(`${type}:s`))}; other units are ms, us and ns`
  }

  if (!evolves) return undefined
  if (hasAnyId(column, options.fixedIds ?? [])) return adviseNewTable(options, declare('string'))
  // JSON has an escape for half of a surrogate pair.
  if (type === 'string' && typeof value === 'string') return `To keep it as JSON, ${advise(retype, declare('json'))}`
  if (rules?.has(path)) return `To keep it in a new column of text, ${advise(retype, declare('string'))}`
  if (mayRetype(options, path)) return undefined

  const isLongFraction = type === 'double' && value instanceof WrittenNumber && value.isFloat && value.toNumber() !== 0
  const rounding =
    isLongFraction && Number.isFinite(value.toNumber()) ? `To round such numbers, ${advise(declare(type))}. ` : ''
  return rounding + adviseRetype(column, path, options)
}

export function adviseRetype(column: NestedField, path: string, options: ColumnOptions): string {
  const { advise = adviseSettings, fixedIds = [] } = options
  if (!hasAnyId(column, fixedIds))
    return `To keep the old values in a column of their own, and go on in a new one, ${advise([RETYPE_SETTING + path, 'true'])}`

  const type = options.rules?.has(path) ? [] : [[COLUMN_SETTING + path, 'string'] as const]
  return adviseNewTable(options, ...type)
}

function adviseNewTable({ advise = adviseSettings }: ColumnOptions, ...type: (readonly [string, string])[]): string {
  const settings = advise(['iceberg.tables', 'NEW_TABLE'], ...type)
  return `The table's key or partitions need this column. To read the topic into a new table, ${settings}`
}
