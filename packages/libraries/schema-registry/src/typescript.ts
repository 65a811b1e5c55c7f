// Generates TypeScript types for the values that the serdes read. Strings from a schema appear in the generated source
// only as quoted literals.

import protobufjs from 'protobufjs'
import { type AvroType, shortName, strings } from './avro/model.ts'
import { parseAvro } from './avro/serde.ts'
import { branchKey, isWrapped } from './avro/value-types.ts'
import { JsonSchemaModel } from './json-schema/model.ts'
import { CompiledFile } from './protobuf/serde.ts'
import type { ResolvedSchema } from './types.ts'

type Json = Record<string, unknown>

const TAKEN = ['Buffer', 'Record']
const quoted = (value: unknown): string => JSON.stringify(value)
const union = (types: readonly string[]): string => [...new Set(types)].join(' | ') || 'never'
const list = (item: string): string => (/^[\w.]+$/.test(item) ? `${item}[]` : `(${item})[]`)
const property = (name: string): string => (/^[A-Za-z_$][\w$]*$/.test(name) ? name : quoted(name))
const members = (lines: readonly string[]): string =>
  lines.length === 0 ? 'Record<string, never>' : `{\n${lines.map((line) => `${line.replace(/^/gm, '  ')}\n`).join('')}}`

/** The types of one file. A type that several schemas declare alike is declared once. */
export class TypeScriptFile {
  readonly #declarations = new Map<string, string>()
  readonly #names = new Map<unknown, string>()

  /** Declares the type of a schema under a name that is made from `subject`. */
  add(subject: string, schema: ResolvedSchema, message?: string): void {
    this.#declare(Symbol(), subject, () => {
      if (schema.schemaType === 'AVRO') return this.#avro(parseAvro(schema))
      if (schema.schemaType === 'PROTOBUF') return this.#message(new CompiledFile(schema).writer(message).type)
      const model = new JsonSchemaModel(schema)
      return this.#json(model.root, model)
    })
  }

  toString(): string {
    return [...this.#declarations].map(([name, body]) => `export type ${name} = ${body}\n`).join('\n')
  }

  #declare(key: unknown, wanted: string, describe: () => string): string {
    const known = this.#names.get(key)
    if (known !== undefined) return known
    const words = wanted.replace(/(?:^|[^A-Za-z0-9]+)([A-Za-z0-9]?)/g, (_, first) => first.toUpperCase())
    const base = /^[A-Z]/.test(words) ? words : `Type${words}`
    let name = base
    for (let count = 2; this.#declarations.has(name) || TAKEN.includes(name); count++) name = `${base}${count}`
    this.#names.set(key, name)
    this.#declarations.set(name, '')
    const body = describe()
    const isUsed = [body, ...this.#declarations.values()].some((text) => new RegExp(`\\b${name}\\b`).test(text))
    const isRepeated = name !== base && !isUsed && typeof key !== 'symbol' && this.#declarations.get(base) === body
    if (isRepeated) {
      this.#declarations.delete(name)
      this.#names.set(key, base)
    } else this.#declarations.set(name, body)
    return isRepeated ? base : name
  }

  #avro(type: AvroType): string {
    const { kind, fields, inner, properties } = type
    const name = shortName(type.fullName ?? '')
    switch (kind) {
      case 'record':
        return this.#declare(type, name, () =>
          members(fields.map((field) => `${property(field.name)}: ${this.#avro(field.type)}`))
        )
      case 'enum':
        return this.#declare(type, name, () => union(strings(properties.symbols).map(quoted)))
      case 'array':
        return list(this.#avro(inner[0]))
      case 'map':
        return `{ [key: string]: ${this.#avro(inner[0])} }`
      case 'union': {
        const hasKeys = isWrapped(type, 'number')
        return union(
          inner.map((each) =>
            hasKeys && each.kind !== 'null' ? `{ ${property(branchKey(each))}: ${this.#avro(each)} }` : this.#avro(each)
          )
        )
      }
      case 'bytes':
      case 'fixed':
        return 'Buffer'
      default:
        return ['null', 'boolean', 'string'].includes(kind) ? kind : 'number'
    }
  }

  #message(type: protobufjs.Type): string {
    return this.#declare(type, type.name, () =>
      members([
        ...type.fieldsArray.map((field) => {
          const one = this.#field(field)
          if (field.map) return `${property(field.name)}: { [key: string]: ${one} }`
          if (field.repeated) return `${property(field.name)}: ${list(one)}`
          if (field.partOf !== null) return `${property(field.name)}?: ${one}`
          return `${property(field.name)}: ${one}${field.resolvedType instanceof protobufjs.Type ? ' | null' : ''}`
        }),
        ...type.oneofsArray.map(({ name, oneof }) => `${property(name)}?: ${union(oneof.map(quoted))}`)
      ])
    )
  }

  #field({ resolvedType, type }: protobufjs.Field): string {
    if (resolvedType instanceof protobufjs.Type) return this.#message(resolvedType)
    // A value that a newer writer has added is read as its number.
    if (resolvedType !== null)
      return this.#declare(resolvedType, resolvedType.name, () =>
        union([...Object.keys(resolvedType.values).map(quoted), 'number'])
      )
    if (type.endsWith('64')) return 'bigint'
    return type === 'bytes' ? 'Buffer' : type === 'bool' ? 'boolean' : type === 'string' ? 'string' : 'number'
  }

  /** What TypeScript cannot express, such as `not` or a pattern, is left to the serde's validation. */
  #json(schema: unknown, model: JsonSchemaModel): string {
    if (!(schema instanceof Object)) return schema === false ? 'never' : 'unknown'
    const { $ref, anyOf, oneOf, allOf, enum: values, type, properties, items } = schema as Json
    if ('const' in schema) return quoted(schema.const)
    if (Array.isArray(values)) return union(values.map(quoted))
    const inner = (each: unknown) => this.#json(each, model)
    const kinds = type === undefined ? (properties ? ['object'] : items ? ['array'] : []) : [type].flat()
    const parts = [
      ...(typeof $ref === 'string' ? [this.#reference(schema as Json, model)] : []),
      ...(kinds.length > 0 ? [union(kinds.map((kind) => this.#jsonKind(kind, schema as Json, model)))] : []),
      ...[anyOf, oneOf].filter(Array.isArray).map((each) => union(each.map(inner))),
      ...(Array.isArray(allOf) ? allOf.map(inner) : [])
    ]
    return parts.length === 1 ? parts[0] : parts.map((part) => `(${part})`).join(' & ') || 'unknown'
  }

  #jsonKind(kind: unknown, schema: Json, model: JsonSchemaModel): string {
    const { properties = {}, required, additionalProperties, patternProperties, items, prefixItems } = schema
    if (kind === 'array') return list(Array.isArray(items) || prefixItems ? 'unknown' : this.#json(items, model))
    if (kind === 'integer') return 'number'
    if (kind !== 'object')
      return ['null', 'boolean', 'string', 'number'].includes(String(kind)) ? String(kind) : 'unknown'
    const lines = Object.entries(properties as Json).map(([name, each]) => {
      const isRequired = Array.isArray(required) && required.includes(name)
      return `${property(name)}${isRequired ? '' : '?'}: ${this.#json(each, model)}`
    })
    if (lines.length > 0 || (additionalProperties === false && !patternProperties)) return members(lines)
    return `{ [key: string]: ${patternProperties ? 'unknown' : this.#json(additionalProperties, model)} }`
  }

  #reference(schema: Json, model: JsonSchemaModel): string {
    const target = model.resolve(schema)
    if (!(target instanceof Object)) return this.#json(target, model)
    const [document, pointer = ''] = String(schema.$ref).split('#')
    const step = decodeURIComponent(pointer).split('/').at(-1)
    const name = step || String((target as Json).title ?? (document.replace(/^.*\/|\..*$/g, '') || 'Root'))
    return this.#declare(target, name, () => this.#json(target, model))
  }
}
