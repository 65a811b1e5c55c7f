// Checks and converts a value for protobufjs, which is less strict: it would drop unknown names, wrap numbers that are
// too large, and write 0 for texts that are not numbers.
import protobuf from 'protobufjs'
import { isBytes, isFields, isUnlistedField, readKind, unlistedKeyField } from '../fields.ts'
import { orderedObject } from '../ordered-json.ts'
import { instantNanos } from '../times.ts'

type Message = Record<string, unknown>

const NANOS_PER_SECOND = 1_000_000_000n
const KEY_TYPES = ['string', 'number', 'bigint', 'boolean']
const int32 = [-(2 ** 31), 2 ** 31 - 1] as const
const ranges: Readonly<Record<string, readonly [number, number]>> = {
  int32,
  sint32: int32,
  sfixed32: int32,
  uint32: [0, 2 ** 32 - 1],
  fixed32: [0, 2 ** 32 - 1]
}
const longs: Readonly<Record<string, boolean>> = {
  int64: false,
  sint64: false,
  sfixed64: false,
  uint64: true,
  fixed64: true
}

/** Throws for an invalid value, with its path. */
export function encodableMessage(type: protobuf.Type, value: unknown, path: string, isKey: boolean): Message {
  const message: Message = {}
  const isPlain = (value as object | undefined)?.constructor === Object
  for (const [name, given] of isPlain ? Object.entries(value as object) : instanceEntries(type, value, path, isKey)) {
    if (given === undefined) continue
    const at = path === '' ? name : `${path}.${name}`
    const field = type.fields[name]
    // Values that were read have the name of the selected field under the name of a oneof.
    if (field === undefined && type.oneofs?.[name] === undefined)
      throw new Error(`${at} is not a field of ${type.name}`)
    if (field !== undefined && given !== null) message[name] = encodableField(field, given, at, isKey)
  }
  for (const field of type.fieldsArray) {
    if (field.required && message[field.name] === undefined) {
      throw new Error(`${field.name} of ${type.name} is required`)
    }
  }
  for (const { name, oneof } of type.oneofsArray) {
    if (oneof.filter((each) => Object.hasOwn(message, each)).length > 1) {
      throw new Error(`only one of ${oneof.join(', ')} may be set, because they are in the oneof ${name}`)
    }
  }
  return message
}

/** The fields of anything but a plain object: a time, or an instance with the getters that the message names. */
function instanceEntries(type: protobuf.Type, value: unknown, path: string, isKey: boolean): [string, unknown][] {
  const time = timeFields(type, value)
  if (time !== undefined) return Object.entries(time)

  const names = type.fieldsArray.map(({ name }) => name)
  if (!isFields(value, names)) throw new Error(`${path || type.name} must be an object with the fields of ${type.name}`)
  const unlisted = names.filter((name) => isUnlistedField(value, name) && value[name] !== undefined)
  if (isKey && unlisted.length > 0) throw unlistedKeyField(path === '' ? unlisted[0] : `${path}.${unlisted[0]}`)
  return [...Object.entries(value), ...unlisted.map((name): [string, unknown] => [name, value[name]])]
}

/** Like other writers, this omits a field that is 0. */
function timeFields({ fullName }: protobuf.Type, value: unknown): Message | undefined {
  const isDuration = fullName === '.google.protobuf.Duration' && readKind(value) === 'Temporal.Duration'
  const total = isDuration
    ? durationNanos(value as Temporal.Duration)
    : fullName === '.google.protobuf.Timestamp'
      ? instantNanos(value)
      : undefined
  if (total === undefined) return undefined

  // The nanos of a duration have its sign, and those of a timestamp count forward.
  const rest = total % NANOS_PER_SECOND
  const nanos = rest < 0n && !isDuration ? rest + NANOS_PER_SECOND : rest
  return { seconds: (total - nanos) / NANOS_PER_SECOND || undefined, nanos: Number(nanos) || undefined }
}

function durationNanos(duration: Temporal.Duration): bigint {
  if (duration.years !== 0 || duration.months !== 0 || duration.weeks !== 0)
    throw new Error(`${duration} has no fixed length. Pass days or smaller units`)
  const exact = duration.round({ largestUnit: 'second' })
  const nanos = (exact.milliseconds * 1000 + exact.microseconds) * 1000 + exact.nanoseconds
  return BigInt(exact.seconds) * NANOS_PER_SECOND + BigInt(nanos)
}

function encodableField(field: protobuf.Field, given: unknown, path: string, isKey: boolean): unknown {
  if (field instanceof protobuf.MapField) {
    if (Array.isArray(given) && given.every(isEntry))
      return encodableField(field, Object.fromEntries(given.map(({ key, value }) => [key, value])), path, isKey)
    if (!isFields(given)) throw new Error(`${path} must be an object with the entries of a map`)
    const invalid = Object.keys(given).find((key) => !isMapKey(key, field.keyType))
    if (invalid !== undefined) throw new Error(`the key ${invalid} of ${path} is not a valid ${field.keyType}`)
    return orderedObject(
      Object.entries(given).map(([key, each]) => [key, encodableOne(field, each, `${path}.${key}`, isKey)])
    )
  }
  if (!field.repeated) return encodableOne(field, given, path, isKey)
  if (!Array.isArray(given)) throw new Error(`${path} must be a list`)
  // `map` would skip the holes of a sparse array, which protobufjs writes as zeros.
  return Array.from(given, (each, index) => encodableOne(field, each, `${path}[${index}]`, isKey))
}

/** Java registers a map as a list of such key-value entries. */
function isEntry(item: unknown): boolean {
  return isFields(item) && Object.keys(item).length === 2 && 'value' in item && KEY_TYPES.includes(typeof item.key)
}

function isMapKey(key: string, type: string): boolean {
  if (type === 'string') return key.isWellFormed()
  if (type === 'bool') return /^(true|false|0|1)$/.test(key)
  if (!/^-?\d+$/.test(key)) return false
  const value = BigInt(key)
  return type in longs ? fitsLong(value, longs[type]) : value >= ranges[type][0] && value <= ranges[type][1]
}

function fitsLong(value: bigint, isUnsigned: boolean): boolean {
  return (isUnsigned ? BigInt.asUintN(64, value) : BigInt.asIntN(64, value)) === value
}

function encodableOne(field: protobuf.Field, given: unknown, path: string, isKey: boolean): unknown {
  const { resolvedType, type } = field
  if (resolvedType instanceof protobuf.Type) return encodableMessage(resolvedType, given, path, isKey)
  if (resolvedType instanceof protobuf.Enum) return enumNumber(resolvedType, given, path)
  if (type in longs) return long(given, longs[type], path)
  if (type in ranges) {
    const [min, max] = ranges[type]
    const number = typeof given === 'bigint' ? Number(given) : (given as number)
    if (Number.isInteger(number) && number >= min && number <= max) return number
  } else if (type === 'float') {
    if (typeof given === 'number' && Number.isFinite(Math.fround(given)) === Number.isFinite(given)) return given
  } else if (type === 'bytes') {
    if (isBytes(given)) return given
  } else if (type === 'string') {
    // Half of a surrogate pair would be written as invalid UTF-8, which readers refuse.
    if (typeof given === 'string' && given.isWellFormed()) return given
  } else if (typeof given === (type === 'bool' ? 'boolean' : 'number')) return given
  throw new Error(`${path} is not a valid ${type}`)
}

function enumNumber({ values, name }: protobuf.Enum, given: unknown, path: string): number {
  const found = typeof given === 'string' && Object.hasOwn(values, given) ? values[given] : given
  if (typeof found !== 'number' || found !== (found | 0)) throw new Error(`${path} is not a value of ${name}`)
  return found
}

function long(given: unknown, isUnsigned: boolean, path: string): string {
  const value = Number.isSafeInteger(given) ? BigInt(given as number) : given
  if (typeof value !== 'bigint' || !fitsLong(value, isUnsigned))
    throw new Error(`${path} must be a bigint or a safe integer that fits 64 bits`)
  return value.toString()
}
