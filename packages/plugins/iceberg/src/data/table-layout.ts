// Maps the schema of a table to Parquet's fields and types. Readers find the columns by their ids.

import {
  annotated,
  BOOLEAN,
  BYTE_ARRAY,
  DOUBLE,
  FLOAT,
  fixed,
  fixedDecimal,
  INT32,
  INT64,
  Layout,
  type ParquetField,
  type Plain
} from '@odradek/connectors/shared'
import { children, decimalDigits, fixedLength, hasAnyId, isStruct, unknownTypeError } from './schema.ts'
import type { NestedField, PrimitiveType, StructType, Type } from './types.ts'

interface StoredColumn {
  readonly id: number
  /** The names in the table, joined with dots. */
  readonly name: string
  readonly type: PrimitiveType
}

export class TableLayout {
  readonly parquet: Layout
  /** In the order of Parquet's columns. */
  readonly columns: StoredColumn[] = []
  readonly #onlyIds: readonly number[] | undefined

  constructor(schema: StructType, onlyIds?: readonly number[]) {
    this.#onlyIds = onlyIds
    this.parquet = new Layout('table', this.#fields(schema, ''))
  }

  #fields(parent: Type, prefix: string): ParquetField[] {
    const stored = [...children(parent).entries()].filter(
      ([, field]) => hasColumns(field) && (!this.#onlyIds || hasAnyId(field, this.#onlyIds))
    )

    const names = new Set<string>()
    return stored.map(([position, field]) => {
      let name = storedName(field.name)
      while (names.has(name)) name += '_'
      names.add(name)
      return { name, id: field.id, position, isOptional: !field.required, type: this.#type(field, prefix + field.name) }
    })
  }

  #type({ id, type }: NestedField, name: string): ParquetField['type'] {
    if (typeof type !== 'string') return { kind: type.type, fields: this.#fields(type, `${name}.`) }

    this.columns.push({ id, name, type })
    return plainEncoding(type)
  }
}

/** Parquet cannot store a struct without fields. */
function hasColumns({ type }: NestedField): boolean {
  return isStruct(type) ? type.fields.some(hasColumns) : children(type).every(hasColumns)
}

/** The name that Java's writer uses. Some readers would take a dot for a path. */
function storedName(name: string): string {
  const escaped = (character: string): string => `_x${character.codePointAt(0)?.toString(16).toUpperCase()}`
  return name.replace(/[^\p{L}\p{Nd}_]/gu, escaped).replace(/^\d/, '_$&')
}

// Spark reads every timestamp of a table as microseconds.
const micros = (type: string, isAdjustedToUTC: boolean): Plain =>
  annotated(INT64, { converted_type: `${type}_MICROS`, logical_type: { type, isAdjustedToUTC, unit: 'MICROS' } })

const PLAIN: Partial<Record<PrimitiveType, Plain>> = {
  boolean: BOOLEAN,
  int: INT32,
  long: INT64,
  float: FLOAT,
  double: DOUBLE,
  date: annotated(INT32, { converted_type: 'DATE', logical_type: { type: 'DATE' } }),
  time: micros('TIME', false),
  timestamp: micros('TIMESTAMP', false),
  timestamptz: micros('TIMESTAMP', true),
  string: annotated(BYTE_ARRAY, { converted_type: 'UTF8', logical_type: { type: 'STRING' } }),
  uuid: annotated(fixed(16), { logical_type: { type: 'UUID' } }),
  binary: BYTE_ARRAY
}

function plainEncoding(type: PrimitiveType): Plain {
  const known = PLAIN[type]
  if (known) return known
  const length = fixedLength(type)
  if (length === undefined) throw unknownTypeError(type)
  const digits = decimalDigits(type)
  if (digits === undefined) return fixed(length)
  const small: Plain = { ...INT32, read: ({ view }, at) => BigInt(view.getInt32(at, true)) }
  const plain = digits.precision <= 9 ? small : digits.precision <= 18 ? INT64 : fixedDecimal(length)
  return annotated(plain, { converted_type: 'DECIMAL', ...digits, logical_type: { type: 'DECIMAL', ...digits } })
}
