// Errors for values that do not fit their columns, with advice on how to resume without data loss.

import { hasReason, type ReasonOptions } from '@odradek/base'
import {
  ConfigError,
  DataError,
  Decimal,
  describeKind,
  type SchemaAndValue,
  WrittenNumber,
  withoutMark
} from '@odradek/connect'
import { hasAnyId, typeText } from '../data/schema.ts'
import type { NestedField, Type } from '../data/types.ts'
import { fieldNames } from './bindings.ts'
import { toDecimal } from './casts.ts'
import { type ColumnOptions, mayRetype } from './options.ts'
import { adviseSettings, COLUMN_SETTING, newTableReason, RENAME_SETTING, RETYPE_SETTING } from './rules.ts'
import { isTemporal, sourceName, type TemporalType } from './source-types.ts'
import { unitOf } from './times.ts'
import { findUnit, formatUnits, PLAIN_UNIT } from './units.ts'

/** How to recover, and the reason for the error that reports it. */
type Advice = { readonly text: string; readonly retypePath?: string } & ReasonOptions

interface MisfitFacts {
  readonly problem: string
  readonly advice: Advice | undefined
  readonly replaceableId?: number | undefined
}

/** A value does not fit its column. */
export class Misfit extends DataError {
  readonly problem: string
  /** The field, if retyping it is all the advice. */
  readonly retypePath: string | undefined
  /** The column that must be replaced for the value to fit, if the settings allow that. */
  readonly replaceableId: number | undefined

  constructor({ problem, advice, replaceableId }: MisfitFacts) {
    super(advice === undefined ? problem : `${problem}. ${advice.text}`, advice)
    this.problem = problem
    this.retypePath = advice?.retypePath
    this.replaceableId = replaceableId
  }
}

/** One error for all columns of a record, so that one restart is enough. `first` is the misfit that stopped the row. */
export function combineMisfits(
  first: Misfit,
  found: readonly Misfit[],
  { advise = adviseSettings }: ColumnOptions
): Misfit {
  const unresolved = [first, ...found].filter(({ replaceableId }) => replaceableId === undefined)
  const misfits = [...new Map(unresolved.map((each) => [each.retypePath ?? each.problem, each])).values()]
  if (misfits.length < 2) return first

  const retypes = misfits.flatMap(({ retypePath }) =>
    retypePath === undefined ? [] : [[RETYPE_SETTING + retypePath, 'true'] as const]
  )
  const sentences = misfits.map((each) => (each.retypePath === undefined ? each.message : each.problem))
  if (retypes.length > 0)
    sentences.push(`To keep the old values in separate columns and continue in new ones, ${advise(...retypes)}`)

  const newTables = misfits.flatMap((each: unknown) =>
    hasReason(each, 'NEW_TABLE_ADVISED') ? [each.details.retypedFields] : []
  )
  const reason = newTables.length > 0 ? newTableReason(...newTables.flat()) : {}
  return new Misfit({ problem: sentences[0], advice: { text: sentences.slice(1).join('. '), ...reason } })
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
  const advice = adviseOnValue({ column, path, type }, given, options)
  return new Misfit({ problem, advice, replaceableId })
}

/** For a record with two fields that both belong to the column. */
export function describeSecondValue(
  { column, path }: { column: NestedField; path: string },
  { advise = adviseSettings }: ColumnOptions
): DataError {
  const problem = `Field ${path} is a second value for the column ${column.name}`
  const [name, formerName] = fieldNames(column)
  if (formerName === undefined) return new DataError(problem)

  const formerPath = path.slice(0, -name.length) + formerName
  const setting = advise([RENAME_SETTING + formerPath, formerName])
  return new DataError(`${problem}, which was ${formerName}. To give ${formerName} a column of its own, ${setting}`)
}

/** The table's key would follow the old column, while the keys of the records have the new one under the same name. */
export function describeMovedKey(former: string, name: string): ConfigError {
  return new ConfigError(
    `The key column ${former} is renamed to ${name}, and another column has its name. If the source sends all rows again ` +
      'after a truncate, resume without the rename settings. Otherwise write a new table from a new snapshot in a new topic',
    newTableReason()
  )
}

function declaredText(schema: NonNullable<SchemaAndValue['schema']>): string {
  const scale = schema.parameters?.scale
  return scale === undefined ? sourceName(schema) : `${sourceName(schema)} with the scale ${scale}`
}

function adviseOnValue(
  { column, path, type }: { column: NestedField; path: string; type: Type },
  { schema, value }: SchemaAndValue,
  options: ColumnOptions
): Advice | undefined {
  const { advise = adviseSettings, evolves, rules } = options
  const declare = (text: string) => [COLUMN_SETTING + path, text] as const
  const retype = [RETYPE_SETTING + path, 'true'] as const
  const isPlain =
    withoutMark(schema) === null || sourceName(schema as NonNullable<typeof schema>) === column.origin?.source

  // A number of another declared type may be no time at all, so a column that can be replaced is advised that.
  const isFixed = hasAnyId(column, options.fixedIds ?? [])
  const mayBeTime = isTemporal(type) && type !== 'date' && (isPlain || isFixed || rules?.has(path))
  const timeAdvice = mayBeTime ? adviseOnTime({ path, type }, { schema, value }, options) : undefined
  if (timeAdvice !== undefined) return { text: timeAdvice }

  if (!evolves) return undefined
  if (isFixed) return adviseNewTable(options, [path])
  // JSON has an escape for half of a surrogate pair.
  if (type === 'string' && typeof value === 'string')
    return { text: `To keep it as JSON, ${advise(retype, declare('json'))}` }
  // For a list or a map, `string` would be the type of its items.
  const textType = typeof column.type === 'string' ? 'string' : 'json'
  if (rules?.has(path)) return { text: `To keep it in a new string column, ${advise(retype, declare(textType))}` }
  if (mayRetype(options, path)) return undefined

  const isLongFraction = type === 'double' && value instanceof WrittenNumber && value.isFloat && value.toNumber() !== 0
  const rounding =
    isLongFraction && Number.isFinite(value.toNumber()) ? `To round such numbers, ${advise(declare(type))}. ` : ''
  const advice = adviseRetype(column, path, options)
  return rounding === '' ? advice : { text: rounding + advice.text }
}

function adviseOnTime(
  { path, type }: { path: string; type: TemporalType },
  { schema, value }: SchemaAndValue,
  { advise = adviseSettings, rules }: ColumnOptions
): string | undefined {
  const declare = (text: string) => advise([COLUMN_SETTING + path, text])
  if (typeof value === 'string') {
    return /\.\d{7}/.test(value) ? `To round times down to microseconds, ${declare(type)}` : undefined
  }

  const count = toDecimal(value, null)
  if (count === undefined || unitOf(schema) !== undefined) return undefined

  const rule = rules?.get(path)
  const declared = rule?.kind === 'type' ? rule.units : undefined
  if (type === 'time')
    return declared ? undefined : `If it counts seconds, ${declare('time:s')}; other units are ms, us and ns`

  // The earlier units stay, since other partitions may still have such records.
  const earlier = declared ?? [PLAIN_UNIT]
  const unit = findUnit(count)
  if (unit === undefined || declared?.includes(unit)) return undefined
  return `If it counts ${unit}, ${declare(`${type}:${formatUnits([...earlier, unit])}`)}`
}

export function adviseRetype(column: NestedField, path: string, options: ColumnOptions): Advice {
  const { advise = adviseSettings, fixedIds = [] } = options
  if (!hasAnyId(column, fixedIds))
    return {
      retypePath: path,
      text: `To keep the old values in a separate column and continue in a new one, ${advise([RETYPE_SETTING + path, 'true'])}`
    }

  return adviseNewTable(options, options.rules?.has(path) ? [] : [path])
}

function adviseNewTable({ advise = adviseSettings }: ColumnOptions, retypedFields: readonly string[]): Advice {
  const types = retypedFields.map((path) => [COLUMN_SETTING + path, 'string'] as const)
  const settings = advise(['iceberg.tables', 'NEW_TABLE'], ...types)
  return {
    text: `The table's key or partitions need this column. To read the topic into a new table, ${settings}`,
    ...newTableReason(...retypedFields)
  }
}
