// An Avro schema as a graph with its names resolved, and its text as Apache Avro's Java library prints it. The
// registry, the serdes, the commands and Connect all read schemas through this file.

import { isJsonObject, type JsonObject, numberDigits, rawJson } from '@odradek/base'
import { doubleToString, floatToString } from '@odradek/java'
import { type Fidelity, withJavaDoubles } from '../confluent-form.ts'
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
const NAMED_KINDS = ['record', 'error', 'enum', 'fixed']
const NESTING_MAX = 200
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

interface Definition {
  readonly json: JsonObject
  /** The enclosing namespace. */
  readonly namespace: string
}

/** One schema text that is being read. */
interface Source {
  readonly isImport: boolean
  /** The first definition of each full name, because a name may be used before it. */
  readonly definitions: ReadonlyMap<string, Definition>
  readonly types: Map<JsonObject, AvroType>
  /** The types whose fields are being read. */
  readonly open: Set<AvroType>
}

/** A type without a name passes its own namespace on to its fields. */
function definedName({ json, namespace }: Definition): { fullName?: string; space: string } {
  const space = typeof json.namespace === 'string' ? json.namespace : namespace
  if (typeof json.name !== 'string') return { space }
  const fullName = qualify(json.name, { namespace: space })
  return { fullName, space: namespacePart(fullName) }
}

function findDefinitions(root: unknown): Map<string, Definition> {
  const definitions = new Map<string, Definition>()
  const visit = (json: unknown, namespace: string): void => {
    for (const branch of Array.isArray(json) ? json : []) visit(branch, namespace)
    if (!isJsonObject(json)) return
    if (json.type === 'array' || json.type === 'map') visit(json.type === 'map' ? json.values : json.items, namespace)
    if (!NAMED_KINDS.includes(json.type as string)) return
    const { fullName, space } = definedName({ json, namespace })
    if (fullName !== undefined && !definitions.has(fullName)) definitions.set(fullName, { json, namespace })
    for (const field of Array.isArray(json.fields) ? json.fields : []) visit(field?.type, space)
  }
  visit(root, '')
  return definitions
}

export class AvroModel {
  readonly root: AvroType
  readonly named = new Map<string, AvroType>()
  /** The named types of the references. */
  readonly imported: ReadonlySet<AvroType>
  /** True if two different types share a name, so that equal schema strings no longer imply equal types. */
  #hasConflict = false
  readonly #isLenient: boolean

  /** `isLenient` accepts unnamed types, and 1.0 as an integer. */
  constructor({ schema, imports }: SchemaTexts, { isLenient = false } = {}) {
    this.#isLenient = isLenient
    for (const [text, name] of new Map(imports.map((each) => [each.schema, each.name])))
      inReference(name, () => this.#readText(text, { isImport: true }))
    this.imported = new Set(this.named.values())
    this.root = this.#readText(schema, { isImport: false })
  }

  #readText(text: string, { isImport }: { isImport: boolean }): AvroType {
    const json = parseWithComments(text, this.#isLenient)
    return this.#read(json, '', { isImport, definitions: findDefinitions(json), types: new Map(), open: new Set() })
  }

  #read(json: unknown, namespace: string, source: Source): AvroType {
    const read = (child: unknown): AvroType => this.#read(child, namespace, source)
    if (Array.isArray(json)) {
      const inner = json.map(read)
      const seen = new Set<AvroType>()
      for (const [at, branch] of inner.entries()) {
        if (seen.has(branch) && NAMED_KINDS.includes(json[at].type) && !source.isImport)
          throw new Error(`${branch.fullName} is defined twice in a union`)
        seen.add(branch)
      }
      return { kind: 'union', properties: {}, fields: [], inner }
    }
    const kind = isJsonObject(json) ? json.type : json
    if (typeof kind !== 'string') throw new Error(`${JSON.stringify(json)?.slice(0, 100)} has no type`)
    const type: AvroType = { kind, properties: isJsonObject(json) ? json : {}, fields: [], inner: [] }
    if (PRIMITIVES.includes(kind)) return type
    if (isJsonObject(json) && kind === 'array') return { ...type, inner: [read(json.items)] }
    if (isJsonObject(json) && kind === 'map') return { ...type, inner: [read(json.values)] }
    if (isJsonObject(json) && NAMED_KINDS.includes(kind))
      return source.types.get(json) ?? this.#define({ json, namespace }, source)
    const qualified = qualify(kind, { namespace })
    const named = this.named.get(qualified) ?? this.named.get(kind)
    if (named !== undefined) return named
    const later = source.definitions.get(qualified) ?? source.definitions.get(kind)
    if (later === undefined) throw new Error(`the type ${kind} is not defined`)
    return this.#define(later, source)
  }

  #define(definition: Definition, source: Source): AvroType {
    const { json } = definition
    const { fullName, space } = definedName(definition)
    if (fullName === undefined && !this.#isLenient) throw new Error(`a ${json.type} has no name`)
    if (source.open.size >= NESTING_MAX) throw new Error(`its types are nested deeper than ${NESTING_MAX} levels`)
    const earlier = fullName === undefined ? undefined : this.named.get(fullName)
    const kind = json.type === 'error' ? 'record' : String(json.type)
    const named: AvroType = { kind, fullName, properties: json, fields: [], inner: [] }
    if (fullName !== undefined) this.named.set(fullName, named)
    const fields = kind === 'record' ? json.fields : []
    if (!Array.isArray(fields)) throw new Error(`the record ${fullName ?? 'without a name'} has no fields`)
    source.types.set(json, named)
    source.open.add(named)
    for (const field of fields) {
      if (!isJsonObject(field) || typeof field.name !== 'string')
        throw new Error(`a field of ${fullName ?? 'a record'} has no name`)
      named.fields.push({ name: field.name, properties: field, type: this.#read(field.type, space, source) })
    }
    source.open.delete(named)
    if (fullName === undefined || earlier === undefined) return named

    if (source.isImport || this.imported.has(earlier)) {
      // Files that are made from IDL each contain the types that they share.
      this.#hasConflict ||= ownText(earlier) !== ownText(named)
      if (this.#hasConflict) return named
    } else if (source.open.has(earlier) || ownText(earlier, BARE) !== ownText(named, BARE)) {
      throw new Error(`${fullName} is defined twice, with different content`)
    }
    this.named.set(fullName, earlier)
    source.types.set(json, earlier)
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
  /** Omits docs and aliases. */
  readonly isBare?: boolean
  /** Prints Confluent's text. Its normal form orders aliases by their full names, and omits a type's empty doc. */
  readonly fidelity?: Fidelity
}

const sortEntries = (object: JsonObject): JsonObject =>
  Object.fromEntries(Object.entries(object).sort(([a], [b]) => (a < b ? -1 : 1)))

/** What a repeated definition must share with the first one. */
const BARE = { isBare: true, sortKeys: sortEntries }

/** The types in `known` are printed as their names. */
export function printAvro(root: AvroType, known: Iterable<AvroType>, sortKeys?: Printing['sortKeys']): string {
  const seen = new Set(known)
  return JSON.stringify(print(root, '', { isKnown: (type) => seen.has(type) || !seen.add(type), sortKeys }))
}

/** The text that Confluent's registry stores. With `sortKeys`, it is the normal form. */
export function printConfluentAvro(model: AvroModel, fidelity: Fidelity, sortKeys?: Printing['sortKeys']): string {
  const seen = new Set(model.imported)
  const isKnown = (type: AvroType) => seen.has(type) || !seen.add(type)
  const budget = { steps: 0 }
  const spellDefault = (type: AvroType, value: unknown) => {
    if (sortKeys === undefined)
      return isFloating(type) && typeof value === 'string' ? javaDefault(DOUBLE, value) : value
    const isDropped = type.kind === 'union' && value !== null && !isFirstBranch(type, value, budget)
    return isDropped && fidelity === 'exact' ? undefined : javaDefault(type, value)
  }
  const printing = { isKnown, sortKeys, spellDefault, fidelity }
  return withJavaDoubles(JSON.stringify(print(model.root, '', printing)))
}

const DOUBLE: AvroType = { kind: 'double', properties: {}, fields: [], inner: [] }
const isFloating = (type: AvroType | undefined): boolean => type?.kind === 'float' || type?.kind === 'double'
const isFirstBranch = ({ inner: [first] }: AvroType, value: unknown, budget: { steps: number }): boolean =>
  first !== undefined && !(isFloating(first) && typeof value === 'string') && isDefault(first, value, budget)

/** Spells numbers as Java does for their types, and sorts the entries of objects. */
function javaDefault(type: AvroType | undefined, value: unknown): unknown {
  if (type?.kind === 'union') return typeof value === 'string' ? value : javaDefault(type.inner[0], value)
  if (type !== undefined && isFloating(type) && isDefault(type, value)) {
    const text = (type.kind === 'float' ? floatToString : doubleToString)(Number(numberDigits(value) ?? value))
    return Number.isFinite(Number(text)) ? rawJson(text) : value
  }
  if (Array.isArray(value)) return value.map((item) => javaDefault(type?.inner[0], item))
  if (!isJsonObject(value)) return value
  const fieldTypes = new Map(type?.fields.map((field) => [field.name, field.type]))
  const keys = Object.keys(value).sort()
  return Object.fromEntries(keys.map((key) => [key, javaDefault(fieldTypes.get(key) ?? type?.inner[0], value[key])]))
}

/**
 * A canonical string that equivalent schemas share. Numbers are normalized, because libraries format them differently.
 */
export function avroIdentity(root: AvroType, sortKeys?: Printing['sortKeys']): string {
  const seen = new Set<AvroType>()
  return printIdentity(root, { isKnown: (type) => seen.has(type) || !seen.add(type), sortKeys })
}

/** The definition of one type, with nested named types printed as their names. */
function ownText(type: AvroType, printing: Partial<Printing> = {}): string {
  let count = 0
  return printIdentity(type, { ...printing, isKnown: () => count++ > 0 })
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
  const { isKnown, sortKeys, spellDefault, isBare, fidelity } = printing
  const others = (object: JsonObject, keys: readonly string[]): JsonObject => {
    const rest = Object.fromEntries(Object.entries(object).filter(([key]) => !keys.includes(key)))
    return sortKeys?.(rest) ?? rest
  }
  const list = (given: string[]) => {
    const names = fidelity ? [...new Set(given)] : given
    return names.length === 0 || isBare ? undefined : sortKeys ? names.sort() : names
  }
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
  const relativeAlias = (alias: string) => relative(alias.includes('.') || !space ? alias : `.${alias}`, space || '.')
  const fields = type.fields.map(({ name, type, properties: given }) => ({
    name,
    type: print(type, space, printing),
    doc: isBare ? undefined : (given.doc ?? undefined),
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
    namespace: space === namespace || (fidelity === 'exact' && sortKeys && space === '') ? undefined : space,
    doc: isBare || (fidelity && sortKeys && properties.doc === '') ? undefined : (properties.doc ?? undefined),
    ...(kind === 'record' && { fields }),
    ...(kind === 'enum' && { symbols: properties.symbols, default: properties.default }),
    ...(kind === 'fixed' && { size: properties.size }),
    ...others(properties, TYPE_KEYS),
    aliases: fidelity ? list(aliases(type))?.map(relativeAlias) : list(aliases(type).map(relativeAlias))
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
