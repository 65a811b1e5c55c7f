// Converts a model to a schema for avsc. Registries accept schemas that avsc rejects: a default for any branch of a
// union, and names that are not identifiers. Such a schema is rewritten to one with the same binary encoding.
import { isJsonObject, numberDigits } from '@odradek/base'
import { type AvroField, type AvroType, aliases, isDefault, strings } from './model.ts'
import { escapeName, isAvroName } from './names.ts'

/**
 * `written`: a record was written with the schema. `reader`: values are converted to it. `writer`: values are encoded
 * with it. `checked`: avsc rejects the names that Java's Avro rejects.
 */
export type SchemaRole = 'written' | 'reader' | 'writer' | 'checked'

export class LibrarySchema {
  readonly json: unknown
  /** Values need `translateNames`. */
  hasEscaped = false
  readonly #role: SchemaRole
  readonly #defined = new Set<AvroType>()

  constructor(root: AvroType, role: SchemaRole) {
    this.#role = role
    this.json = this.#type(root)
  }

  #type(type: AvroType): unknown {
    const { kind, properties, fullName } = type
    const inner = type.inner.map((each) => this.#type(each))
    if (kind === 'union') return inner
    if (kind === 'long' && this.#role === 'writer' && 'logicalType' in properties)
      return { type: kind, logicalType: String(properties.logicalType) }
    if (!['record', 'enum', 'fixed'].includes(kind))
      return 'type' in properties ? { type: kind, items: inner[0], values: inner[0] } : kind
    const name = fullName && this.#typeName(fullName)
    if (this.#defined.has(type)) return name
    this.#defined.add(type)
    return {
      type: kind,
      name,
      aliases: this.#role === 'reader' ? aliases(type).map((alias) => this.#typeName(alias)) : undefined,
      size: properties.size,
      symbols: Array.isArray(properties.symbols) ? properties.symbols.map((each) => this.#name(each)) : undefined,
      default: this.#role === 'written' ? undefined : this.#name(properties.default),
      fields: type.fields.map((field) => this.#field(field))
    }
  }

  #field({ name, type, properties }: AvroField): unknown {
    let given = this.#role === 'reader' || this.#role === 'writer' ? properties.default : undefined
    let ordered = type
    const at = type.kind === 'union' && given !== undefined ? type.inner.findIndex((each) => isDefault(each, given)) : 0
    // The order of branches affects a writer's encoding, but does not matter to a reader.
    if (at > 0 && this.#role === 'writer') given = undefined
    else if (at > 0) ordered = { ...type, inner: [type.inner[at], ...type.inner.toSpliced(at, 1)] }
    return {
      name: this.#name(name),
      type: this.#type(ordered),
      aliases: strings(properties.aliases).map(escapeName),
      order: this.#role === 'checked' ? String(properties.order ?? 'ascending').toLowerCase() : undefined,
      default: libraryDefault(ordered, given)
    }
  }

  #typeName(fullName: string): string {
    const repair = (part: string) => (this.#role === 'checked' ? part : part.replace(/\W|^(?=\d)/g, '_'))
    const parts = fullName.split('.').map((part) => (isAvroName(part) ? this.#name(part) : repair(part)))
    const name = parts.join('.')
    return name.includes('.') ? name : `.${name}`
  }

  #name(name: unknown): unknown {
    const escaped = this.#role === 'checked' && !isAvroName(name) ? name : escapeName(name)
    this.hasEscaped ||= escaped !== name
    return escaped
  }
}

function libraryDefault({ kind, fields, inner: [first] }: AvroType, value: unknown): unknown {
  if (kind === 'union' && first !== undefined) return libraryDefault(first, value)
  if (kind === 'enum') return escapeName(value)
  if (kind === 'array' && Array.isArray(value)) return value.map((item) => libraryDefault(first, item))
  if (kind === 'map' && isJsonObject(value))
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, libraryDefault(first, item)]))
  if (kind === 'record' && isJsonObject(value))
    return Object.fromEntries(fields.map(({ name, type }) => [escapeName(name), libraryDefault(type, value[name])]))
  if ((kind === 'float' || kind === 'double') && typeof value === 'string') return Number(value)
  const digits = numberDigits(value)
  if (digits === undefined) return value
  // A bigint long needs its default as a string of digits.
  return kind === 'long' && !Number.isSafeInteger(Number(digits)) ? digits : Number(digits)
}
