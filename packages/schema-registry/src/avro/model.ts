// An Avro schema as a graph with its names resolved, and its text as Apache Avro's Java library prints it. The
// registry, the serdes, the commands and Connect all read schemas through this file.

import { isJsonObject, type JsonObject, numberDigits } from '@odradek/base'
import { inReference } from '../errors.ts'
import { parseSchemaJson, withCanonicalNumbers } from '../schema-json.ts'
import type { SchemaTexts } from '../types.ts'

export interface AvroType {
  /** A primitive, `record`, `enum`, `fixed`, `array`, `map` or `union`. */
  readonly kind: string
  /** The properties as written. Empty for a union and for a bare primitive name. */
  readonly properties: JsonObject
  readonly fullName?: string
  readonly fields: AvroField[]
  /** The branches of a union, the items of an array, or the values of a map. */
  readonly inner: AvroType[]
}

export interface AvroField {
  readonly name: string
  readonly type: AvroType
  readonly properties: JsonObject
}

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']
const TYPE_KEYS = ['type', 'name', 'namespace', 'doc', 'fields', 'items', 'values', 'symbols', 'size', 'aliases']
const FIELD_KEYS = ['name', 'type', 'doc', 'default', 'order', 'aliases']
const DEFAULT_STEPS_MAX = 1_000_000
/** Each alternative matches to the end of the input if it is unterminated, so matching takes linear time. */
const STRING_OR_COMMENT = /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/.*|\/\*[\s\S]*?(?:\*\/|$)/g
const STRING_OR_ZERO_FRACTION = /("[^"\\]*(?:\\.[^"\\]*)*"?)|(?<=\d)\.0+(?![\deE])/g

const namespacePart = (name: string): string => name.slice(0, Math.max(0, name.lastIndexOf('.')))
const qualify = (name: string, { namespace }: { namespace: string }): string =>
  name.includes('.') || namespace === '' ? name.replace(/^\./, '') : `${namespace}.${name}`
export const shortName = (name: string): string => name.slice(name.lastIndexOf('.') + 1)
export const strings = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : [])
export const aliases = ({ properties, fullName = '' }: AvroType): string[] =>
  strings(properties.aliases).map((alias) => qualify(alias, { namespace: namespacePart(fullName) }))

/** Java's parser allows comments, and many files begin with a licence. */
const parseWithComments = (text: string, isLenient: boolean): unknown => {
  const json = text.replace(STRING_OR_COMMENT, (found) => (found.startsWith('"') ? found : ' '))
  return parseSchemaJson(isLenient ? json.replace(STRING_OR_ZERO_FRACTION, '$1') : json)
}

export class AvroModel {
  readonly root: AvroType
  readonly named = new Map<string, AvroType>()
  /** The named types of the references. */
  readonly imported: ReadonlySet<AvroType>
  /** True if two different types share a name, so that equal schema strings no longer imply equal types. */
  #hasConflict = false
  readonly #isLenient: boolean

  /** `isLenient` accepts unnamed types, and 1.0 as an integer, as avsc does. */
  constructor({ schema, imports }: SchemaTexts, { isLenient = false } = {}) {
    this.#isLenient = isLenient
    for (const [text, name] of new Map(imports.map((each) => [each.schema, each.name])))
      inReference(name, () => this.#read(parseWithComments(text, isLenient), '', true))
    this.imported = new Set(this.named.values())
    this.root = this.#read(parseWithComments(schema, isLenient), '', false)
  }

  #read(json: unknown, namespace: string, isImport: boolean): AvroType {
    const read = (child: unknown, space = namespace): AvroType => this.#read(child, space, isImport)
    if (Array.isArray(json)) return { kind: 'union', properties: {}, fields: [], inner: json.map((each) => read(each)) }
    const kind = isJsonObject(json) ? json.type : json
    if (typeof kind !== 'string') throw new Error(`${JSON.stringify(json)?.slice(0, 100)} has no type`)
    const type: AvroType = { kind, properties: isJsonObject(json) ? json : {}, fields: [], inner: [] }
    if (PRIMITIVES.includes(kind)) return type
    if (isJsonObject(json) && kind === 'array') return { ...type, inner: [read(json.items)] }
    if (isJsonObject(json) && kind === 'map') return { ...type, inner: [read(json.values)] }
    if (!isJsonObject(json) || !['record', 'error', 'enum', 'fixed'].includes(kind)) {
      const named = this.named.get(qualify(kind, { namespace })) ?? this.named.get(kind)
      if (named === undefined) throw new Error(`the type ${kind} is not defined`)
      return named
    }
    const space = typeof json.namespace === 'string' ? json.namespace : namespace
    const fullName = typeof json.name === 'string' ? qualify(json.name, { namespace: space }) : undefined
    if (fullName === undefined && !this.#isLenient) throw new Error(`a ${kind} has no name`)
    const earlier = fullName === undefined ? undefined : this.named.get(fullName)
    if (earlier !== undefined && !isImport && !this.imported.has(earlier))
      throw new Error(`${fullName} is defined twice`)
    const named = { ...type, fullName, kind: kind === 'error' ? 'record' : kind }
    if (fullName !== undefined) this.named.set(fullName, named)
    const fields = named.kind === 'record' ? json.fields : []
    if (!Array.isArray(fields)) throw new Error(`the record ${fullName ?? 'without a name'} has no fields`)
    for (const field of fields) {
      if (!isJsonObject(field) || typeof field.name !== 'string')
        throw new Error(`a field of ${fullName ?? 'a record'} has no name`)
      named.fields.push({
        name: field.name,
        properties: field,
        type: read(field.type, fullName ? namespacePart(fullName) : space)
      })
    }
    if (fullName === undefined || earlier === undefined) return named
    // Files that are made from IDL each contain the types that they share.
    this.#hasConflict ||= ownText(earlier) !== ownText(named)
    if (this.#hasConflict) return named
    this.named.set(fullName, earlier)
    return earlier
  }
}

interface Printing {
  /** Whether a named type is printed as its name. */
  readonly isKnown: (type: AvroType) => boolean
  /** Puts properties and aliases in order. */
  readonly sortKeys?: (properties: JsonObject) => JsonObject
  /** Normalizes each default value. */
  readonly spellDefault?: (type: AvroType, value: unknown) => unknown
}

/** The types in `known` are printed as their names. */
export function printAvro(root: AvroType, known: Iterable<AvroType>, sortKeys?: Printing['sortKeys']): string {
  const seen = new Set(known)
  return JSON.stringify(print(root, '', { isKnown: (type) => seen.has(type) || !seen.add(type), sortKeys }))
}

/**
 * A canonical string that equivalent schemas share. Numbers are normalized, because libraries format them differently.
 */
export function avroIdentity(root: AvroType, sortKeys?: Printing['sortKeys']): string {
  const seen = new Set<AvroType>()
  return printIdentity(root, { isKnown: (type) => seen.has(type) || !seen.add(type), sortKeys })
}

/** The definition of one type, with nested named types printed as their names. */
function ownText(type: AvroType): string {
  let count = 0
  return printIdentity(type, { isKnown: () => count++ > 0 })
}

/** As in Java, a number with a fraction or an exponent is a double. */
function printIdentity(root: AvroType, printing: Printing): string {
  const budget = { steps: 0 }
  const json = print(root, '', { ...printing, spellDefault: (type, value) => canonicalDefault(type, value, budget) })
  const round = (digits: string) => (/^-?\d+$/.test(digits) ? digits : String(Number(digits)))
  return JSON.stringify(withCanonicalNumbers(json, round))
}

/**
 * Rounds a floating-point default, even a quoted one, to the precision of its type, and ignores the order of an
 * object's entries.
 */
function canonicalDefault(type: AvroType | undefined, value: unknown, budget: { steps: number }): unknown {
  if (type?.kind === 'union') {
    const branch = type.inner.find((each) => budget.steps < DEFAULT_STEPS_MAX / 2 && isDefault(each, value, budget))
    return canonicalDefault(branch, value, budget)
  }
  if ((type?.kind === 'float' || type?.kind === 'double') && isDefault(type, value)) {
    const number = Number(numberDigits(value) ?? value)
    return { [type.kind]: Object.is(number, -0) ? '-0' : String(type.kind === 'float' ? Math.fround(number) : number) }
  }
  if (Array.isArray(value)) return value.map((item) => canonicalDefault(type?.inner[0], item, budget))
  if (!isJsonObject(value)) return value
  const fieldTypes = new Map(type?.fields.map((field) => [field.name, field.type]))
  const keys = Object.keys(value).sort()
  return Object.fromEntries(
    keys.map((key) => [key, canonicalDefault(fieldTypes.get(key) ?? type?.inner[0], value[key], budget)])
  )
}

function print(type: AvroType, namespace: string, printing: Printing): unknown {
  const { kind, properties, fullName } = type
  const { isKnown, sortKeys, spellDefault } = printing
  const others = (object: JsonObject, keys: readonly string[]): JsonObject => {
    const rest = Object.fromEntries(Object.entries(object).filter(([key]) => !keys.includes(key)))
    return sortKeys?.(rest) ?? rest
  }
  const list = (names: string[]) => (names.length === 0 ? undefined : sortKeys ? names.sort() : names)
  const inner = type.inner.map((child) => print(child, namespace, printing))
  if (kind === 'union') return inner
  if (fullName === undefined) {
    const own = { ...(kind === 'array' && { items: inner[0] }), ...(kind === 'map' && { values: inner[0] }) }
    const all = { type: kind, ...own, ...others(properties, TYPE_KEYS) }
    return Object.keys(all).length === 1 ? kind : all
  }
  const space = namespacePart(fullName)
  const relative = (full: string, to: string) => (namespacePart(full) === to ? shortName(full) : full)
  if (isKnown(type)) return relative(fullName, namespace)
  const fields = type.fields.map(({ name, type, properties: given }) => ({
    name,
    type: print(type, space, printing),
    doc: given.doc ?? undefined,
    default: spellDefault && 'default' in given ? spellDefault(type, given.default) : given.default,
    order:
      String(given.order ?? '')
        .toLowerCase()
        .replace(/^ascending$/, '') || undefined,
    aliases: list(strings(given.aliases)),
    ...others(given, FIELD_KEYS)
  }))
  return {
    type: properties.type,
    name: shortName(fullName),
    namespace: space === namespace ? undefined : space,
    doc: properties.doc ?? undefined,
    ...(kind === 'record' && { fields }),
    ...(kind === 'enum' && { symbols: properties.symbols, default: properties.default }),
    ...(kind === 'fixed' && { size: properties.size }),
    ...others(properties, TYPE_KEYS),
    aliases: list(
      aliases(type).map((alias) => relative(alias.includes('.') || !space ? alias : `.${alias}`, space || '.'))
    )
  }
}

/** Whether Java accepts the JSON value as a default for the type. */
export function isDefault(type: AvroType, value: unknown, budget = { steps: 0 }): boolean {
  if (++budget.steps > DEFAULT_STEPS_MAX) throw new Error('its defaults are too complex')
  const { kind, inner } = type
  const number = numberDigits(value)
  const isWhole = (bits: number) =>
    number !== undefined && /^-?\d{1,19}$/.test(number) && BigInt.asIntN(bits, BigInt(number)) === BigInt(number)
  switch (kind) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'int':
    case 'long':
      return isWhole(kind === 'int' ? 32 : 64)
    case 'float':
    case 'double':
      return number !== undefined || (typeof value === 'string' && /^(NaN|-?Infinity|-?\d+(\.\d+)?)$/.test(value))
    case 'union':
      return inner.some((child) => isDefault(child, value, budget))
    case 'array':
      return Array.isArray(value) && value.every((each) => isDefault(inner[0], each, budget))
    case 'map':
      return isJsonObject(value) && Object.values(value).every((each) => isDefault(inner[0], each, budget))
    case 'record':
      return (
        isJsonObject(value) &&
        type.fields.every(({ name, type, properties }) =>
          Object.hasOwn(value, name) ? isDefault(type, value[name], budget) : 'default' in properties
        )
      )
    default:
      return typeof value === 'string'
  }
}
