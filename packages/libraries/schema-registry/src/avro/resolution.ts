// Converts a value from the writer's schema to that of the reader, like Apache Avro: an unknown symbol, union branch or
// item is an error only for values that contain it. avsc refuses the whole schema in these cases, and also when
// namespaces differ; this code is used then. The value is already decoded, so no bytes are read here.
import type { Type, types } from 'avsc'

type Convert = (value: unknown) => unknown

/** Thrown when no value at all can be converted. */
export class Irreconcilable extends Error {}

export function createConverter(writer: Type, reader: Type): Convert {
  return convertFrom(writer, reader, new Map())
}

type Known = Map<Type, Map<Type, Convert>>

const typeName = ({ name }: Type): string => name ?? ''
const unqualified = (name: string): string => name.slice(name.lastIndexOf('.') + 1)
const typeKind = ({ typeName }: Type): string =>
  typeName.replace('abstract:', '').replace('error', 'record').split(':')[0]

function refuse(writer: Type, reader: Type): never {
  throw new Irreconcilable(`${describe(writer)} cannot be read as ${describe(reader)}`)
}

function describe(type: Type): string {
  const { name } = type
  return name === undefined ? typeKind(type) : `${typeKind(type)} ${name}`
}

/** A type that cannot be converted only causes an error for values of that type. */
function deferred(make: () => Convert): Convert {
  try {
    return make()
  } catch (error) {
    if (!(error instanceof Irreconcilable)) throw error
    return () => {
      throw error
    }
  }
}

function convertFrom(writer: Type, reader: Type, known: Known): Convert {
  if (typeKind(writer) === 'union') return fromUnion(writer as types.UnwrappedUnionType, reader, known)
  if (typeKind(reader) === 'union') return toUnion(writer, reader as types.UnwrappedUnionType, known)
  if (typeKind(writer) !== typeKind(reader)) return promote(writer, reader)
  switch (typeKind(reader)) {
    case 'record':
      return recursive(writer, reader, known, () =>
        convertRecord(writer as types.RecordType, reader as types.RecordType, known)
      )
    case 'array': {
      const item = deferred(() =>
        convertFrom((writer as types.ArrayType).itemsType, (reader as types.ArrayType).itemsType, known)
      )
      return (value) => (value as unknown[]).map((each) => item(each))
    }
    case 'map': {
      const item = deferred(() =>
        convertFrom((writer as types.MapType).valuesType, (reader as types.MapType).valuesType, known)
      )
      return (value) => Object.fromEntries(Object.entries(value as object).map(([key, each]) => [key, item(each)]))
    }
    case 'enum':
      return convertEnum(writer as types.EnumType, reader as types.EnumType & { readonly default?: string })
    case 'fixed':
      if ((writer as types.FixedType).size !== (reader as types.FixedType).size) return refuse(writer, reader)
      return hasName(reader, writer) ? (value) => value : refuse(writer, reader)
    default:
      return (value) => value
  }
}

/** Records can be recursive: inner ones use the converter that is being created. */
function recursive(writer: Type, reader: Type, known: Known, make: () => Convert): Convert {
  const ofWriter = known.getOrInsert(writer, new Map())
  const found = ofWriter.get(reader)
  if (found !== undefined) return found
  let made: Convert | undefined
  ofWriter.set(reader, (value) => (made as Convert)(value))
  try {
    made = make()
    return made
  } catch (error) {
    // Other references to this pair already use the entry above, and must fail for the values that reach it.
    made = () => {
      throw error
    }
    throw error
  }
}

function convertRecord(writer: types.RecordType, reader: types.RecordType, known: Known): Convert {
  const written = new Map(writer.fields.map((field) => [field.name, field]))
  const fields = reader.fields.map(({ name, aliases, type, defaultValue }, at): [string, Convert] => {
    const source = [name, ...aliases].find((each) => written.has(each))
    if (source !== undefined) {
      const convert = convertFrom((written.get(source) as types.Field).type, type, known)
      return [name, (value) => convert((value as Record<string, unknown>)[source])]
    }
    const field = reader.fields[at]
    if (defaultValue.call(field) === undefined)
      throw new Irreconcilable(`the field ${name} of ${describe(reader)} has no default and was not written`)
    return [name, () => defaultValue.call(field)]
  })
  return (value) => Object.fromEntries(fields.map(([name, convert]) => [name, convert(value)]))
}

function convertEnum(writer: types.EnumType, reader: types.EnumType & { readonly default?: string }): Convert {
  if (!hasName(reader, writer)) return refuse(writer, reader)
  const symbols = new Set(reader.symbols)
  return (value) => {
    if (symbols.has(value as string)) return value
    if (reader.default !== undefined) return reader.default
    throw new Error(`${describe(reader)} has no symbol ${value}`)
  }
}

function hasName(reader: Type, writer: Type): boolean {
  const names = [typeName(reader), ...((reader as { aliases?: readonly string[] }).aliases ?? [])]
  return names.some((name) => unqualified(name) === unqualified(typeName(writer)))
}

const numbers = ['int', 'long', 'float', 'double']

function promote(writer: Type, reader: Type): Convert {
  const from = typeKind(writer)
  const to = typeKind(reader)
  if (from === 'string' && to === 'bytes') return (value) => Buffer.from(value as string)
  if (from === 'bytes' && to === 'string') return (value) => (value as Buffer).toString()
  if (!numbers.includes(from) || numbers.indexOf(from) > numbers.indexOf(to)) return refuse(writer, reader)
  // With `longs: 'bigint'`.
  if (reader.typeName === 'abstract:long') return (value) => BigInt(value as number)
  return (value) => (to === 'long' && !Number.isSafeInteger(Number(value)) ? value : Number(value))
}

// ---- unions: a plain value, or { branch: value } when the type of the value does not determine the branch

const isWrapped = (union: Type): boolean => union.typeName === 'union:wrapped'

function fromUnion(writer: types.UnwrappedUnionType, reader: Type, known: Known): Convert {
  const branches = new Map(writer.types.map((type) => [isWrapped(writer) ? type.branchName : unionBucket(type), type]))
  const converters = new Map(
    [...branches].map(([key, type]) => [key, deferred(() => convertFrom(type, reader, known))])
  )
  return (value) => {
    if (value === null) return converters.get('null')?.(null)
    if (!isWrapped(writer)) return converters.get(bucketOfValue(value))?.(value)
    const [[name, inner]] = Object.entries(value as object)
    return converters.get(name)?.(inner)
  }
}

function toUnion(writer: Type, reader: types.UnwrappedUnionType, known: Known): Convert {
  const isAlike = (type: Type): boolean => typeKind(type) === typeKind(writer)
  const ranked = [
    ...reader.types.filter((type) => isAlike(type) && typeName(type) === typeName(writer)),
    ...reader.types.filter((type) => isAlike(type) && hasName(type, writer)),
    ...reader.types
  ]
  for (const branch of ranked) {
    try {
      const convert = convertFrom(writer, branch, known)
      const name = branch.branchName as string
      return isWrapped(reader) && typeKind(branch) !== 'null' ? (value) => ({ [name]: convert(value) }) : convert
    } catch (error) {
      if (!(error instanceof Irreconcilable)) throw error
    }
  }
  return refuse(writer, reader)
}

const buckets: Readonly<Record<string, string>> = {
  int: 'number',
  long: 'number',
  float: 'number',
  double: 'number',
  enum: 'string',
  fixed: 'bytes',
  map: 'object',
  record: 'object'
}

function unionBucket(type: Type): string {
  return buckets[typeKind(type)] ?? typeKind(type)
}

function bucketOfValue(value: unknown): string {
  if (typeof value === 'bigint') return 'number'
  if (typeof value !== 'object') return typeof value
  return Array.isArray(value) ? 'array' : value instanceof Uint8Array ? 'bytes' : 'object'
}
