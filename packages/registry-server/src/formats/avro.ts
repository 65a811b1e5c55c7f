// Avro schemas as a graph, their text as Apache Avro's Java library prints it, and the resolution rules of the specification.
import { repairWithNames } from '@odradek/schema-registry/avro-repair'
import avsc from 'avsc'
import { digits, isObject, type JsonObject, parseExact, sortKeys } from '../json.ts'
import { type Import, Pairs, type Parsed, type Reason } from './format.ts'

interface Type {
  readonly kind: string
  readonly json: JsonObject
  /** The full name of a record, an enum or a fixed. */
  readonly name?: string
  readonly fields: Field[]
  /** The branches of a union, the items of an array, or the values of a map. */
  readonly children: Type[]
}

interface Field {
  readonly name: string
  readonly type: Type
  readonly json: JsonObject
}

const PRIMITIVES = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string']
const PROMOTIONS: Readonly<Record<string, readonly string[]>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  bytes: ['string'],
  string: ['bytes']
}
const TYPE_KEYS = ['type', 'name', 'namespace', 'doc', 'fields', 'items', 'values', 'symbols', 'size', 'aliases']
const FIELD_KEYS = ['name', 'type', 'doc', 'default', 'order', 'aliases']

const namespacePart = (name: string): string => name.slice(0, Math.max(0, name.lastIndexOf('.')))
const shortName = (name = ''): string => name.slice(name.lastIndexOf('.') + 1)
const fullName = (name: string, { namespace }: { namespace: string }): string =>
  name.includes('.') || namespace === '' ? name.replace(/^\./, '') : `${namespace}.${name}`
const strings = (value: unknown): string[] => (Array.isArray(value) ? value.map(String) : [])
const aliases = ({ json, name = '' }: Type): string[] =>
  strings(json.aliases).map((alias) => fullName(alias, { namespace: namespacePart(name) }))

/** Every choice matches up to the end of a text that does not close it, so the time is linear. */
const STRING_OR_COMMENT = /"[^"\\]*(?:\\.[^"\\]*)*"?|\/\/.*|\/\*[\s\S]*?(?:\*\/|$)/g
/** Java's parser allows comments, and many files begin with a licence. */
const parseWithComments = (text: string): unknown =>
  parseExact(text.replace(STRING_OR_COMMENT, (found) => (found.startsWith('"') ? found : ' ')))

export const parse = (schema: string, imports: readonly Import[]): Parsed => new AvroSchema(schema, imports)

class AvroSchema implements Parsed {
  readonly #names = new Map<string, Type>()
  readonly #imported: ReadonlySet<Type>
  readonly #root: Type

  constructor(schema: string, imports: readonly Import[]) {
    for (const text of new Set(imports.map((each) => each.schema))) this.#read(parseWithComments(text), '', true)
    this.#imported = new Set(this.#names.values())
    this.#root = this.#read(parseWithComments(schema), '', false)
  }

  canonical({ normalize }: { normalize: boolean }): string {
    return JSON.stringify(print(this.#root, '', { known: new Set(this.#imported), normalize }))
  }

  formatted(format: string): string | undefined {
    return format === 'resolved' ? JSON.stringify(print(this.#root, '', { known: new Set() })) : undefined
  }

  validate({ isLenient = false } = {}): void {
    // avsc refuses defaults that Java accepts, such as large longs, so it gets none.
    const bare = print(this.#root, '', { known: new Set(), isBare: true })
    avsc.Type.forSchema((isLenient ? repairWithNames(bare) : bare) as avsc.Schema, { wrapUnions: true })
    if (isLenient) return
    const budget = new Pairs()
    for (const { name, fields } of this.#names.values())
      for (const field of fields)
        if ('default' in field.json && !isValue(field.type, field.json.default, budget))
          throw new Error(`the default of ${name}.${field.name} is not a value of its type`)
  }

  reasonsNotToRead(writer: this): Reason[] {
    return compare(this.#root, writer.#root, '', new Pairs())
  }

  #read(json: unknown, namespace: string, isImport: boolean): Type {
    const read = (child: unknown, inner = namespace): Type => this.#read(child, inner, isImport)
    if (Array.isArray(json)) return { kind: 'union', json: {}, fields: [], children: json.map((each) => read(each)) }
    const object = isObject(json) ? json : { type: json }
    const kind = object.type
    if (typeof kind !== 'string') throw new Error(`${JSON.stringify(json)?.slice(0, 100)} has no type`)
    const type: Type = { kind, json: object, fields: [], children: [] }
    if (PRIMITIVES.includes(kind)) return type
    if (isObject(json) && kind === 'array') return { ...type, children: [read(json.items)] }
    if (isObject(json) && kind === 'map') return { ...type, children: [read(json.values)] }
    if (!isObject(json) || !['record', 'error', 'enum', 'fixed'].includes(kind)) {
      const named = this.#names.get(fullName(kind, { namespace })) ?? this.#names.get(kind)
      if (named === undefined) throw new Error(`the type ${kind} is not defined`)
      return named
    }
    if (typeof json.name !== 'string') throw new Error(`a ${kind} has no name`)
    const name = fullName(json.name, { namespace: typeof json.namespace === 'string' ? json.namespace : namespace })
    const earlier = this.#names.get(name)
    if (earlier !== undefined && !isImport && !this.#imported.has(earlier)) throw new Error(`${name} is defined twice`)
    const named = { ...type, name, kind: kind === 'error' ? 'record' : kind }
    this.#names.set(name, named)
    if (named.kind !== 'record') return named
    if (!Array.isArray(json.fields)) throw new Error(`the record ${name} has no fields`)
    for (const field of json.fields) {
      if (!isObject(field) || typeof field.name !== 'string') throw new Error(`a field of ${name} has no name`)
      named.fields.push({ name: field.name, json: field, type: read(field.type, namespacePart(name)) })
    }
    return named
  }
}

interface Printing {
  /** The named types that are printed as their names. */
  readonly known: Set<Type>
  readonly normalize?: boolean
  /** Only the structure, with absolute names. */
  readonly isBare?: boolean
}

function print(type: Type, namespace: string, printing: Printing): unknown {
  const { kind, json, name, children } = type
  const { known, normalize, isBare } = printing
  const others = (object: JsonObject, keys: readonly string[]): JsonObject => {
    const rest = Object.fromEntries(Object.entries(object).filter(([key]) => !isBare && !keys.includes(key)))
    return normalize ? sortKeys(rest) : rest
  }
  const list = (names: string[]) => (names.length === 0 || isBare ? undefined : normalize ? names.sort() : names)
  const inner = children.map((child) => print(child, namespace, printing))
  if (kind === 'union') return inner
  if (name === undefined) {
    const own = { ...(kind === 'array' && { items: inner[0] }), ...(kind === 'map' && { values: inner[0] }) }
    const all = { type: kind, ...own, ...others(json, TYPE_KEYS) }
    return Object.keys(all).length === 1 ? kind : all
  }
  const space = namespacePart(name)
  const relative = (full: string, to: string) => (namespacePart(full) === to ? shortName(full) : full)
  const absolute = space === '' ? `.${name}` : name
  if (known.has(type)) return isBare ? absolute : relative(name, namespace)
  known.add(type)
  const fields = type.fields.map((field) => ({
    name: field.name,
    type: print(field.type, space, printing),
    doc: field.json.doc ?? undefined,
    default: isBare ? undefined : field.json.default,
    order: field.json.order === 'ascending' ? undefined : field.json.order,
    aliases: list(strings(field.json.aliases)),
    ...others(field.json, FIELD_KEYS)
  }))
  return {
    type: json.type,
    name: isBare ? absolute : shortName(name),
    namespace: space === namespace || isBare ? undefined : space,
    doc: json.doc ?? undefined,
    ...(kind === 'record' && { fields }),
    ...(kind === 'enum' && { symbols: json.symbols, default: json.default }),
    ...(kind === 'fixed' && { size: json.size }),
    ...others(json, TYPE_KEYS),
    aliases: list(
      aliases(type).map((alias) => relative(alias.includes('.') || !space ? alias : `.${alias}`, space || '.'))
    )
  }
}

function isValue(type: Type, value: unknown, budget: Pairs<unknown>): boolean {
  budget.step()
  const { kind, children } = type
  const number = digits(value)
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
      return children.some((child) => isValue(child, value, budget))
    case 'array':
      return Array.isArray(value) && value.every((each) => isValue(children[0], each, budget))
    case 'map':
      return isObject(value) && Object.values(value).every((each) => isValue(children[0], each, budget))
    case 'record':
      return (
        isObject(value) &&
        type.fields.every(({ name, type, json }) =>
          Object.hasOwn(value, name) ? isValue(type, value[name], budget) : 'default' in json
        )
      )
    default:
      return typeof value === 'string'
  }
}

function compare(reader: Type, writer: Type, path: string, pairs: Pairs<Type>): Reason[] {
  const reason = (errorType: string, text: string): Reason[] => [
    { errorType, description: `At path '${path || '/'}' ${text}` }
  ]
  const read = reader.name ?? reader.kind
  const written = writer.name ?? writer.kind
  return pairs.compare({ reader, writer }, () => {
    if (writer.kind === 'union') return writer.children.flatMap((branch) => compare(reader, branch, path, pairs))
    if (reader.kind === 'union') {
      const canRead = reader.children.some((branch) => compare(branch, writer, path, pairs).length === 0)
      return canRead ? [] : reason('MISSING_UNION_BRANCH', `no branch of the reader's union reads ${written}`)
    }
    if (reader.kind !== writer.kind)
      return PROMOTIONS[reader.kind]?.includes(writer.kind)
        ? []
        : reason('TYPE_MISMATCH', `${read} cannot read ${written}`)
    if (shortName(read) !== shortName(written) && !aliases(reader).includes(written))
      return reason('NAME_MISMATCH', `the reader's ${read} has neither the name nor the alias ${written}`)
    if (reader.kind === 'fixed' && reader.json.size !== writer.json.size)
      return reason('FIXED_SIZE_MISMATCH', `the size is ${reader.json.size}, and the writer's ${writer.json.size}`)
    if (reader.kind === 'enum') {
      const symbols = new Set<unknown>(strings(reader.json.symbols))
      const missing = strings(writer.json.symbols).filter((symbol) => !symbols.has(symbol))
      if (missing.length === 0 || symbols.has(reader.json.default)) return []
      return reason('MISSING_ENUM_SYMBOLS', `the reader's ${read} has no default and lacks ${missing.join(', ')}`)
    }
    if (reader.kind === 'record') return compareFields(reader, writer, path, pairs)
    const step = reader.kind === 'map' ? 'values' : 'items'
    return reader.children.flatMap((child) => compare(child, writer.children[0], `${path}/${step}`, pairs))
  })
}

function compareFields(reader: Type, writer: Type, path: string, pairs: Pairs<Type>): Reason[] {
  pairs.step(reader.fields.length + writer.fields.length)
  const written = new Map(writer.fields.map((field) => [field.name, field]))
  return reader.fields.flatMap(({ name, type, json }, index) => {
    const at = `${path}/fields/${index}`
    const sources = [...new Set([name, ...strings(json.aliases)])].flatMap((each) => written.get(each) ?? [])
    if (sources.length === 1) return compare(type, sources[0].type, `${at}/type`, pairs)
    const field = `The field '${name}' at path '${at}'`
    if (sources.length > 1)
      return { errorType: 'AMBIGUOUS_ALIAS', description: `${field} matches several fields of the writer` }
    if ('default' in json) return []
    const description = `${field} has no default value, and the writer does not have it`
    return { errorType: 'READER_FIELD_MISSING_DEFAULT_VALUE', description }
  })
}
