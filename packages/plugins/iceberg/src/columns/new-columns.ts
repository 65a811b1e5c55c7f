// Chooses the type of a new primitive column, from a field's schema and its first values.

import {
  type ConnectValue,
  DataError,
  Decimal,
  isLong,
  type Schema,
  type SchemaAndValue,
  WrittenNumber
} from '@odradek/connect'
import { isUnsigned } from '@odradek/connectors/shared'
import type { PrimitiveType } from '../data/types.ts'
import { createCast, toDecimal } from './casts.ts'
import { PRECISION_MAX } from './rules.ts'
import { connectType, logicalType, sourceType } from './source-types.ts'

/** A decimal without a declared scale gets this one, if its first values fit. */
const VARIABLE_SCALE = 18

export interface FirstValues {
  readonly path: string
  readonly schema: Schema | null
  /** None is null. */
  readonly samples: readonly SchemaAndValue[]
  /** False in Apache-compatible mode, where each fraction makes a double. */
  readonly fallsBackToText: boolean
}

export function holdsAll(type: PrimitiveType, samples: readonly SchemaAndValue[]): boolean {
  const cast = createCast(type)
  return samples.every(({ schema, value }) => cast(value, schema) !== undefined)
}

/** The types that the values could get, the best first. None while a field without a schema has no value. */
export function candidateTypes(field: FirstValues, { hasLogicalTypes = false }): PrimitiveType[] {
  const { schema, samples, fallsBackToText } = field
  if (schema === null) return samples.length === 0 ? [] : inferredTypes(field)

  const type = hasLogicalTypes ? sourceType(schema) : connectType(schema)
  if (type === 'decimal') return decimalTypes(field, schema)
  if (isUnsigned(schema) || (type === 'double' && fallsBackToText && samples.some(needsDecimal)))
    return numberTypes(samples, type as PrimitiveType)
  if (type === 'duration') return ['long']
  // Format 2 has no nanoseconds, so such times stay counts.
  return logicalType(schema).unit === 'nanoseconds' ? [type as PrimitiveType, 'long'] : [type as PrimitiveType]
}

function decimalTypes({ samples, path }: FirstValues, { parameters }: Schema): PrimitiveType[] {
  const declared = parameters?.scale === undefined ? VARIABLE_SCALE : Number(parameters.scale)
  if (!Number.isInteger(declared)) throw new DataError(`Field ${path} is a decimal without a valid scale`)

  const usable = [declared, greatestScale(samples)].filter((scale) => scale <= PRECISION_MAX)
  return usable.length === 0 ? ['string'] : usable.map((scale) => decimalType(PRECISION_MAX, scale))
}

const decimalType = (precision: number, scale: number): PrimitiveType => `decimal(${precision}, ${Math.max(scale, 0)})`

/** JSON writes the price 12.0 as 12, so a fraction in any of the first values makes a double. */
function inferredTypes({ samples, path, fallsBackToText }: FirstValues): PrimitiveType[] {
  const first = inferredType(samples[0], path)
  if (first !== 'long' && first !== 'double') return [first]

  const numbers = samples.filter(({ value }) => isNumber(value))
  const hasFraction = numbers.some((sample) => inferredType(sample, path) === 'double')
  if (hasFraction && !fallsBackToText) return ['double']
  return numberTypes(numbers, hasFraction ? 'double' : 'long')
}

/** Numbers with more digits than the usual type has make a decimal, or else text. */
function numberTypes(numbers: readonly SchemaAndValue[], usual: PrimitiveType): PrimitiveType[] {
  const isEnough = usual === 'long' ? holdsAll(usual, numbers) : !numbers.some(needsDecimal)
  if (isEnough) return [usual]

  const scales = usual === 'long' ? [0] : [VARIABLE_SCALE, greatestScale(numbers)]
  const decimals = scales.filter((scale) => scale <= PRECISION_MAX).map((scale) => decimalType(PRECISION_MAX, scale))
  const found = decimals.find((type) => holdsAll(type, numbers))
  return found === undefined ? ['string'] : [found]
}

const needsDecimal = ({ value }: SchemaAndValue): boolean => value instanceof WrittenNumber && value.needsDecimal

function greatestScale(samples: readonly SchemaAndValue[]): number {
  return samples.reduce((greatest, { schema, value }) => Math.max(greatest, toDecimal(value, schema)?.scale ?? 0), 0)
}

const isNumber = (value: ConnectValue): boolean =>
  typeof value === 'number' || typeof value === 'bigint' || value instanceof WrittenNumber

function inferredType({ schema: mark, value }: SchemaAndValue, path: string): PrimitiveType {
  if (typeof value === 'boolean') return 'boolean'
  if (typeof value === 'bigint') return 'long'
  if (typeof value === 'number') return mark === null && isLong(value) ? 'long' : 'double'
  if (value instanceof WrittenNumber) return value.isFloat ? 'double' : 'long'
  if (value instanceof Date) return 'timestamptz'
  if (value instanceof Uint8Array) return 'binary'
  if (!(value instanceof Decimal)) return 'string'

  const digits = String(value.unscaled).replace('-', '').length
  const precision = Math.max(digits, digits - value.scale, value.scale)
  if (precision > PRECISION_MAX)
    throw new DataError(`Field ${path} is a decimal with more than ${PRECISION_MAX} digits`)
  return decimalType(precision, value.scale)
}

/** JSON's types. A field with several of them has no better column than text. */
export function jsonType(value: ConnectValue): string {
  if (Array.isArray(value)) return 'array'
  return isNumber(value) ? 'number' : typeof value
}
