// Patches avsc types that would silently corrupt a value. avsc's floating-point arithmetic turns a long below -2^52
// into a positive number, and it writes any object without own properties, such as a Map, as an empty map or a record
// of defaults. It also ignores the properties that a record's schema does not have.

import { closest } from '@odradek/base'
import { isFields } from '../fields.ts'
import { avsc } from './avsc.ts'
import { restoreFullName, restoreName } from './names.ts'

/** avsc's position in a buffer. */
interface Tap {
  readonly buf: Buffer
  pos: number
  readLong(): number
}

type Read = (tap: Tap) => unknown

/** The private members of a type of avsc, whose version is pinned. */
interface Internals {
  _read: Read
  _write(tap: Tap, value: unknown): void
  _check(value: unknown, ...rest: unknown[]): boolean
  _update(resolver: { _read?: Read }, written: avsc.Type): void
  _getIndex(value: unknown): number | undefined
  _bucketIndices: Record<string, number>
}

/** avsc is exact below this magnitude. */
const EXACT_MAX = 2 ** 52
const LONG_BYTES_MAX = 10

/** The logical types that accept a `Date`. Local timestamps and dates do not, because they depend on a time zone. */
const TICKS_PER_MS: ReadonlyMap<unknown, bigint> = new Map([
  ['timestamp-millis', 1n],
  ['timestamp-micros', 1_000n],
  ['timestamp-nanos', 1_000_000n]
])
const timestamps = new WeakSet<avsc.Type>()

/** avsc freezes its types, so the hook returns objects that inherit from them. */
export function createTypeHook(longs: 'number' | 'bigint'): avsc.ForSchemaOptions['typeHook'] {
  const mended = new Map<avsc.Type, avsc.Type>()
  let isOwnCall = false
  return (schema, options) => {
    isOwnCall = !isOwnCall
    if (!isOwnCall) return undefined
    const type = avsc.Type.forSchema(schema, options)
    if (!mended.has(type)) mended.set(type, acceptDates(mendType(type, longs === 'bigint'), Object(schema).logicalType))
    return mended.get(type)
  }
}

function mendType(type: avsc.Type, allowsBigint: boolean): avsc.Type {
  const internals = type as unknown as Internals
  const { typeName } = type
  const inherit = (methods: Partial<Internals>): avsc.Type => Object.setPrototypeOf(methods, type)
  if (typeName === 'long') return inherit(longMethods(internals, allowsBigint))
  if (typeName === 'float' || typeName === 'double') return inherit(promotionMethods(internals))
  if (typeName === 'map' || typeName === 'record' || typeName === 'error')
    return inherit(
      fieldsMethods(internals, restoreFullName(type.name ?? typeName), (type as Partial<avsc.types.RecordType>).fields)
    )
  if (typeName === 'union:unwrapped' && allowsBigint) {
    const index = (type as avsc.types.UnwrappedUnionType).types.findIndex((branch) => branch.typeName === 'long')
    if (index >= 0) internals._bucketIndices.bigint = index
  }
  return type
}

/** Lets a timestamp, or a union with one, write a `Date`. */
function acceptDates(type: avsc.Type, logicalType: unknown): avsc.Type {
  const internals = type as unknown as Internals
  const inherit = (methods: Partial<Internals>): avsc.Type => Object.setPrototypeOf(methods, type)
  if (type.typeName === 'union:unwrapped') {
    const index = (type as avsc.types.UnwrappedUnionType).types.findIndex((branch) => timestamps.has(branch))
    if (index < 0) return type
    return inherit({ _getIndex: (value) => (value instanceof Date ? index : internals._getIndex(value)) })
  }

  const ticksPerMs = TICKS_PER_MS.get(logicalType)
  if (ticksPerMs === undefined) return type
  const timestamp = inherit({
    _write(tap, value) {
      if (!(value instanceof Date)) return internals._write(tap, value)
      if (Number.isNaN(value.getTime())) throw new Error(`an invalid Date cannot be a ${logicalType}`)
      const ticks = BigInt(value.getTime()) * ticksPerMs
      if (BigInt.asIntN(64, ticks) !== ticks) throw new Error(`${value.toJSON()} is beyond the range of ${logicalType}`)
      writeLong(tap, ticks)
    }
  })
  timestamps.add(timestamp)
  return timestamp
}

/**
 * With `longs: 'bigint'` these are the longs with attributes, such as a logical type. Programs expect numbers for their
 * usual values.
 */
function longMethods(type: Internals, allowsBigint: boolean): Partial<Internals> {
  const isWide = (value: unknown): value is number | bigint =>
    typeof value === 'bigint'
      ? allowsBigint && BigInt.asIntN(64, value) === value
      : Number.isSafeInteger(value) && Math.abs(value as number) >= EXACT_MAX
  return {
    _check: (value, ...rest) => isWide(value) || type._check(value, ...rest),
    _write(tap, value) {
      if (isWide(value)) writeLong(tap, BigInt(value))
      else if (typeof value !== 'bigint') type._write(tap, value)
      else throw new Error(allowsBigint ? `${value} is too large for a long` : "a bigint needs longs: 'bigint'")
    },
    _read(tap) {
      const value = readLong(tap)
      if (typeof value === 'number' || allowsBigint) return value
      throw new Error(`potential precision loss: the long ${value} needs longs: 'bigint'`)
    }
  }
}

function promotionMethods(type: Internals): Partial<Internals> {
  return {
    _update(resolver, written) {
      if (written.typeName.endsWith('long')) resolver._read = (tap) => Number(readLong(tap))
      else type._update(resolver, written)
    }
  }
}

/** A map has no `fields`. */
function fieldsMethods(
  type: Internals,
  name: string,
  fields: readonly { name: string }[] | undefined
): Partial<Internals> {
  const names = fields?.map((field) => field.name)
  const known = new Set(names)
  return {
    _write(tap, value) {
      if (!isFields(value)) throw new Error(`invalid ${name}: it must be an object with properties`)

      if (names !== undefined) {
        let at = 0
        for (const key in value) {
          // Most values have the schema's order, and comparing is faster than the lookup.
          if (key === names[at++] || known.has(key)) continue
          if (value[key] !== undefined && typeof value[key] !== 'function') throw unknownField(name, key, names)
        }
      }
      type._write(tap, value)
    }
  }
}

function unknownField(record: string, key: string, names: readonly string[]): Error {
  const field = restoreName(key)
  const meant = closest(field, names.map(restoreName))
  const advice = meant === undefined ? 'Remove it from the value, or add it to the schema' : `Did you mean ${meant}?`
  return new Error(`${record} has no field ${JSON.stringify(field)}. ${advice}`)
}

/** Returns a number if the value fits exactly, and otherwise a bigint. */
function readLong(tap: Tap): number | bigint {
  const start = tap.pos
  const rounded = tap.readLong()
  if (Math.abs(rounded) < EXACT_MAX) return rounded
  if (tap.pos - start > LONG_BYTES_MAX) throw new Error(`a long has more than ${LONG_BYTES_MAX} bytes`)
  const zigzag = tap.buf.subarray(start, tap.pos).reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n)
  const value = BigInt.asIntN(64, (zigzag >> 1n) ^ -(zigzag & 1n))
  return Number.isSafeInteger(Number(value)) ? Number(value) : value
}

/** As in avsc, a write beyond the buffer only moves the position. */
function writeLong(tap: Tap, value: bigint): void {
  let rest = (value << 1n) ^ (value >> 63n)
  for (; rest > 0x7fn; rest >>= 7n) tap.buf[tap.pos++] = Number(rest & 0x7fn) | 0x80
  tap.buf[tap.pos++] = Number(rest)
}
