// Confluent's readers accept any text as the name of a field or as a symbol, and avsc only identifiers, because it generates code with
// them. Such names are escaped in the schema, and values are translated between both spellings.
import type { Type, types } from 'avsc'
import { isFields } from './fields.ts'

type Json = Record<string, unknown>

const PREFIX = '_0x'
const isObject = (value: unknown): value is Json => typeof value === 'object' && value !== null && !Array.isArray(value)
const shortName = (name: unknown): string => String(name).split('.').at(-1) as string

function escapeName<T>(name: T): T | string {
  if (typeof name !== 'string' || (/^[A-Za-z_]\w*$/.test(name) && !name.startsWith(PREFIX))) return name
  return PREFIX + Buffer.from(name, 'utf16le').toString('hex')
}

function restoreName(name: string): string {
  return name.startsWith(PREFIX) ? Buffer.from(name.slice(PREFIX.length), 'hex').toString('utf16le') : name
}

/** Escapes the names of a schema and of its imports, which come first. */
export class NameEscaper {
  hasEscaped = false
  /** The named types as they were written. Only defaults need them. */
  readonly #definitions = new Map<string, Json>()

  escape(schema: unknown): unknown {
    if (Array.isArray(schema)) return schema.map((branch) => this.escape(branch))
    if (!isObject(schema)) return schema
    if (schema.name !== undefined) this.#definitions.set(shortName(schema.name), schema)
    const escaped = { ...schema }
    for (const key of ['type', 'items', 'values']) if (key in schema) escaped[key] = this.escape(schema[key])
    if (Array.isArray(schema.fields)) escaped.fields = schema.fields.map((field) => this.#escapeField(field))
    if (!Array.isArray(schema.symbols)) return escaped
    return { ...escaped, symbols: schema.symbols.map((each) => this.#name(each)), default: escapeName(schema.default) }
  }

  #escapeField(field: Json): Json {
    return {
      ...field,
      name: this.#name(field.name),
      type: this.escape(field.type),
      aliases: Array.isArray(field.aliases) ? field.aliases.map(escapeName) : field.aliases,
      default: this.#escapeDefault(field.type, field.default)
    }
  }

  #escapeDefault(schema: unknown, value: unknown): unknown {
    if (Array.isArray(schema)) return this.#escapeDefault(schema[0], value)
    const type = typeof schema === 'string' ? this.#definitions.get(shortName(schema)) : schema
    if (!this.hasEscaped || !isObject(type)) return value
    if (type.type === 'enum') return escapeName(value)
    if (Array.isArray(value)) return value.map((item) => this.#escapeDefault(type.items, item))
    if (!isObject(value)) return value
    const fields = Array.isArray(type.fields) ? new Map(type.fields.map((each) => [each.name, each.type])) : undefined
    const entries = Object.entries(value).map(([key, inner]) =>
      fields === undefined
        ? [key, this.#escapeDefault(type.values, inner)]
        : [escapeName(key), this.#escapeDefault(fields.get(key), inner)]
    )
    return Object.fromEntries(entries)
  }

  #name(name: unknown): unknown {
    const escaped = escapeName(name)
    if (escaped !== name) this.hasEscaped = true
    return escaped
  }
}

/** `type` has escaped names. A value that does not fit is left as it is, for avsc to refuse. */
export function translateNames(type: Type, value: unknown, to: 'escaped' | 'original'): unknown {
  const { typeName, fields, types: branches, itemsType, valuesType } = type as Composite
  const translate = (inner: unknown, innerValue: unknown) => translateNames(inner as Type, innerValue, to)
  if (typeName === 'enum' && typeof value === 'string') return to === 'escaped' ? escapeName(value) : restoreName(value)
  if (typeName === 'union:unwrapped') {
    const kinds = Array.isArray(value) ? ['array'] : isFields(value) ? ['record', 'error', 'map'] : ['enum']
    const branch = branches.find((each) => kinds.includes(each.typeName))
    return branch === undefined ? value : translate(branch, value)
  }
  if (typeName === 'array' && Array.isArray(value)) return value.map((item) => translate(itemsType, item))
  if (!isFields(value)) return value
  if (typeName === 'record' || typeName === 'error') {
    const entries = fields.map(({ name, type: inner }) => {
      const [from, into] = to === 'escaped' ? [restoreName(name), name] : [name, restoreName(name)]
      return [into, translate(inner, value[from])]
    })
    return Object.fromEntries(entries)
  }
  if (typeName !== 'map' && typeName !== 'union:wrapped') return value
  const entries = Object.entries(value).map(([key, inner]) => {
    const innerType = typeName === 'map' ? valuesType : branches.find((each) => each.branchName === key)
    return [key, innerType === undefined ? inner : translate(innerType, inner)]
  })
  return Object.fromEntries(entries)
}

type Composite = types.RecordType & types.WrappedUnionType & types.ArrayType & types.MapType
