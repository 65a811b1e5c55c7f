// The conversion matrix from declared types to column types. A missing pair is rejected. Schemaless values have no
// declared type, so casts.ts checks them individually.

import type { Schema } from '@odradek/connect'
import type { Type } from '../data/types.ts'
import { type SourceType, sourceName, sourceType, typeOfSourceName } from './source-types.ts'

export type ColumnKind = Exclude<SourceType, 'duration' | 'empty' | 'union'> | 'fixed'

export type Conversion =
  /** The column takes each value that it can hold exactly. */
  | 'kept'
  /** The column becomes `long` or `double`. Without evolution, it takes the values that it can hold exactly. */
  | 'widened'
  /** The value gets another meaning, which the column's maker must have wanted: see `findConversion`. */
  | 'parsed'
  /** The column holds the wrapper, such as a count of microseconds. It cannot hold a second type beside it. */
  | 'wrapped'
  | 'refused'

type Row = Partial<Record<ColumnKind, Conversion>>

const NUMBER: Row = { int: 'kept', long: 'kept', float: 'kept', double: 'kept', decimal: 'kept', string: 'kept' }
const AS_TIME: Row = { date: 'parsed', time: 'parsed', timestamp: 'parsed', timestamptz: 'parsed' }
const AS_NUMBER: Row = { int: 'parsed', long: 'parsed', float: 'parsed', double: 'parsed', decimal: 'parsed' }
const AS_COUNT: Row = { int: 'wrapped', long: 'wrapped', double: 'wrapped', decimal: 'wrapped' }
const MEMBERS: Row = { struct: 'kept', map: 'kept', string: 'kept' }

export const CONVERSIONS: Readonly<Record<SourceType, Row>> = {
  boolean: { boolean: 'kept', string: 'kept' },
  int: { ...NUMBER, ...AS_TIME },
  long: { ...NUMBER, ...AS_TIME, int: 'widened' },
  float: NUMBER,
  double: { ...NUMBER, float: 'widened' },
  decimal: { ...NUMBER, float: 'parsed', struct: 'wrapped' },
  string: {
    ...AS_NUMBER,
    ...AS_TIME,
    string: 'kept',
    binary: 'kept',
    boolean: 'parsed',
    uuid: 'parsed',
    fixed: 'parsed'
  },
  binary: { binary: 'kept', fixed: 'kept', string: 'kept', uuid: 'parsed' },
  uuid: { uuid: 'kept', string: 'kept', binary: 'wrapped', fixed: 'wrapped' },
  date: { ...AS_COUNT, date: 'kept', timestamp: 'kept', timestamptz: 'parsed', string: 'kept' },
  time: { ...AS_COUNT, time: 'kept', string: 'kept' },
  timestamp: { ...AS_COUNT, timestamp: 'kept', timestamptz: 'parsed', date: 'parsed', string: 'kept' },
  timestamptz: { ...AS_COUNT, ...AS_TIME, timestamptz: 'kept', string: 'kept' },
  duration: AS_COUNT,
  struct: MEMBERS,
  empty: { ...MEMBERS, boolean: 'wrapped' },
  // In other columns, rows.ts converts the chosen branch by its own type.
  union: { struct: 'wrapped' },
  list: { list: 'kept', string: 'kept' },
  map: MEMBERS
}

export function columnKind(type: Type): ColumnKind {
  return typeof type === 'string' ? (type.replace(/[([].*/, '') as ColumnKind) : type.type
}

/** What a table knows of the choice of a column's type. */
export interface Choice {
  /** The `sourceName` of the first field that the column has had. */
  readonly firstSource: string | undefined
  /** Whether a setting names the column's type. */
  readonly isDeclared: boolean
}

/** A column parses and wraps only the type that it was first used with. A later type is a change at the source. */
export function findConversion(schema: Schema, column: Type, { firstSource, isDeclared }: Choice): Conversion {
  const kind = columnKind(column)
  const conversion = CONVERSIONS[sourceType(schema)][kind] ?? 'refused'
  const isTooNarrow = conversion === 'wrapped' && kind === 'int' && schema.type === 'INT64'
  if (isTooNarrow) return 'refused'
  if (firstSource === undefined || firstSource === sourceName(schema)) return conversion

  const holdsWrappers = CONVERSIONS[typeOfSourceName(firstSource)]?.[kind] === 'wrapped'
  const isUnwanted = conversion === 'wrapped' || (conversion === 'parsed' && !isDeclared)
  return holdsWrappers || isUnwanted ? 'refused' : conversion
}
