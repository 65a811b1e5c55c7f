// Checks and converts a value for protobufjs, which is less strict: it would drop unknown names, wrap numbers that are
// too large, and write 0 for texts that are not numbers.
import protobuf from 'protobufjs'
import { isFields } from '../fields.ts'
import { orderedObject } from '../ordered-json.ts'

type Message = Record<string, unknown>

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
export function encodableMessage(type: protobuf.Type, value: unknown, path = ''): Message {
  if (!isFields(value)) throw new Error(`${path || type.name} must be an object with the fields of ${type.name}`)
  const message: Message = {}
  for (const [name, given] of Object.entries(value)) {
    const at = path === '' ? name : `${path}.${name}`
    const field = type.fields[name]
    // Values that were read have the name of the selected field under the name of a oneof.
    if (field === undefined && type.oneofs?.[name] === undefined)
      throw new Error(`${at} is not a field of ${type.name}`)
    if (field !== undefined && given !== null && given !== undefined) message[name] = encodableField(field, given, at)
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

function encodableField(field: protobuf.Field, given: unknown, path: string): unknown {
  if (field instanceof protobuf.MapField) {
    if (Array.isArray(given) && given.every(isEntry))
      return encodableField(field, Object.fromEntries(given.map(({ key, value }) => [key, value])), path)
    if (!isFields(given)) throw new Error(`${path} must be an object with the entries of a map`)
    const invalid = Object.keys(given).find((key) => !isMapKey(key, field.keyType))
    if (invalid !== undefined) throw new Error(`the key ${invalid} of ${path} is not a valid ${field.keyType}`)
    return orderedObject(Object.entries(given).map(([key, each]) => [key, encodableOne(field, each, `${path}.${key}`)]))
  }
  if (!field.repeated) return encodableOne(field, given, path)
  if (!Array.isArray(given)) throw new Error(`${path} must be a list`)
  return given.map((each, index) => encodableOne(field, each, `${path}[${index}]`))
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

function encodableOne(field: protobuf.Field, given: unknown, path: string): unknown {
  const { resolvedType, type } = field
  if (resolvedType instanceof protobuf.Type) return encodableMessage(resolvedType, given, path)
  if (resolvedType instanceof protobuf.Enum) return enumNumber(resolvedType, given, path)
  if (type in longs) return long(given, longs[type], path)
  if (type in ranges) {
    const [min, max] = ranges[type]
    if (Number.isInteger(given) && (given as number) >= min && (given as number) <= max) return given
  } else if (type === 'bytes') {
    if (given instanceof Uint8Array) return given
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
