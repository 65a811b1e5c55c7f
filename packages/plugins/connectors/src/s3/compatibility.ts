// Implements `schema.compatibility`. A record whose schema version differs from the open file's is either converted to
// the file's schema or starts a new file. As in Confluent's sink, a conversion drops the fields that are not in the
// file's schema, but a renamed field is kept.

import { isDeepStrictEqual } from 'node:util'
import { type ConnectValue, DataError, type Field, findField, isObject, ownField, type Schema } from '@odradek/connect'
import { TAG } from '../converters/protobuf-schema.ts'

type Part = Schema | null | undefined
type Convert = (value: ConnectValue) => ConnectValue

export interface Conversion {
  readonly convert: Convert
  /** The paths of the fields that the conversion drops. */
  readonly droppedFields: readonly string[]
}

/** Lossless type promotions. Confluent's sink also converts large integers to floats, which rounds them. */
const WIDER: Readonly<Record<string, readonly string[]>> = {
  INT8: ['INT16', 'INT32', 'INT64', 'FLOAT32', 'FLOAT64'],
  INT16: ['INT32', 'INT64', 'FLOAT32', 'FLOAT64'],
  INT32: ['INT64', 'FLOAT64'],
  FLOAT32: ['FLOAT64']
}

const known = new WeakMap<Schema, WeakMap<Schema, Conversion | undefined>>()

/** BACKWARD and FULL convert older versions, and FORWARD newer ones. Without versions the order is unknown. */
export function findConversion(compatibility: string, { from, to }: { from: Part; to: Part }): Conversion | undefined {
  if (compatibility === 'NONE' || from?.version === undefined || to?.version === undefined) return undefined
  const isOnConvertedSide = compatibility === 'FORWARD' ? from.version > to.version : from.version < to.version
  if (!isOnConvertedSide) return undefined

  const byTarget = known.get(from) ?? new WeakMap<Schema, Conversion | undefined>()
  known.set(from, byTarget)
  if (!byTarget.has(to)) {
    const compiler = new Compiler()
    const convert = compiler.compile(from, to, '')
    byTarget.set(to, convert && { convert, droppedFields: compiler.droppedFields })
  }
  return byTarget.get(to)
}

class Compiler {
  readonly droppedFields: string[] = []
  /** The field lists of the enclosing structs, to detect recursion. */
  readonly #ancestors = new Set<Schema['fields']>()

  /** Returns undefined unless every value of `from` can be represented in `to`. */
  compile(from: Part, to: Part, path: string): Convert | undefined {
    if (!from || !to) return !from && !to ? (value) => value : undefined
    if (from.type !== to.type && !WIDER[from.type]?.includes(to.type)) return undefined
    if (from.name !== to.name || from.avroType !== to.avroType) return undefined
    if (from.optional && !canBeMissing(to)) return undefined

    const convert = to.type === 'STRUCT' ? this.#struct(from, to, path) : this.#other(from, to, path)
    return convert && ((value) => (value !== null ? convert(value) : to.optional ? null : (to.default ?? null)))
  }

  #other(from: Schema, to: Schema, path: string): Convert | undefined {
    const convertKey = this.compile(from.keys, to.keys, path)
    const convertItem = this.compile(from.values, to.values, path)
    if (!convertKey || !convertItem || !isDeepStrictEqual(from.parameters, to.parameters)) return undefined

    return (value) => {
      if (to.type.startsWith('FLOAT')) return Number(value)
      if (Array.isArray(value)) return value.map(convertItem)
      if (value instanceof Map) return new Map([...value].map(([key, item]) => [convertKey(key), convertItem(item)]))
      if (to.type !== 'MAP') return value
      if (!isObject(value)) throw new DataError('Invalid type for MAP')
      return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, convertItem(item)]))
    }
  }

  /** A recursive type is not converted. */
  #struct(from: Schema, to: Schema, path: string): Convert | undefined {
    const sources = findSources(from, to)
    if (sources === undefined || this.#ancestors.has(to.fields)) return undefined

    const pathOf = ({ name }: Field): string => (path === '' ? name : `${path}.${name}`)
    this.droppedFields.push(...(from.fields ?? []).filter((field) => !sources.includes(field)).map(pathOf))

    this.#ancestors.add(to.fields)
    const members: { name: string; source: Field | undefined; convert: Convert }[] = []
    for (const [at, { name, schema }] of (to.fields ?? []).entries()) {
      const source = sources[at]
      const toDefault = canBeMissing(schema) ? () => schema.default ?? null : undefined
      const convert = source === undefined ? toDefault : this.compile(source.schema, schema, pathOf(source))
      if (convert === undefined) return undefined
      members.push({ name, source, convert })
    }
    this.#ancestors.delete(to.fields)

    return (value) => {
      if (!isObject(value)) throw new DataError('Invalid type for STRUCT')
      return Object.fromEntries(
        members.map(({ name, source, convert }) => [name, convert(source ? ownField(value, source.name) : null)])
      )
    }
  }
}

function canBeMissing(schema: Schema): boolean {
  return schema.optional === true || (schema.default ?? null) !== null
}

/**
 * For each field of `to`, finds the field of `from` with the same name or an alias. Returns undefined if a match is
 * ambiguous, or if a Protobuf field number has two names, because it may have been reused for a new field.
 */
function findSources(from: Schema, to: Schema): (Field | undefined)[] | undefined {
  const { fields: given = [] } = from
  const sources: (Field | undefined)[] = []
  for (const field of to.fields ?? []) {
    const number = field.schema.parameters?.[TAG]
    const hasOtherName = ({ name, schema }: Field) => schema.parameters?.[TAG] === number && name !== field.name
    if (number !== undefined && given.some(hasOtherName)) return undefined

    const named = findField(from, field.name)
    const isAlias = ({ name, aliases }: Field) => field.aliases?.includes(name) || aliases?.includes(field.name)
    const found = named === undefined ? given.filter(isAlias) : [named]
    if (found.length > 1 || (found.length === 1 && sources.includes(found[0]))) return undefined
    sources.push(found[0])
  }
  return sources
}
