// Builds the .proto file that Confluent's converter registers for a Connect schema.

import { DATE, DECIMAL, type Field, type Schema, TIME, TIMESTAMP } from '@odradek/connect'
import { checkName, enumSymbols, itemSchema, PRECISION, scrubName, unsupported } from './format.ts'

export const NAMESPACE = 'io.confluent.connect.protobuf'
export const UNION = `${NAMESPACE}.Union.`
export const ENUM = `${NAMESPACE}.Enum`
export const TAG = `${NAMESPACE}.Tag`
export const TYPE = `${NAMESPACE}.Type`

export interface ProtobufOptions {
  readonly isEnhanced: boolean
  readonly scrubsNames: boolean
  readonly usesDefaults: boolean
  /** A wrapper such as StringValue is read as its value, and not as a struct. */
  readonly unwraps: boolean
  /** How to distinguish a null primitive from its zero value. */
  readonly nullables: 'none' | 'optional' | 'wrapper'
  /** Uses Confluent's spelling of type names and options. */
  readonly usesConfluentNames?: boolean
  /** A key or value that is only a primitive is a message of the file of all wrappers. */
  readonly usesWrappersFile?: boolean
  /** A 64-bit zero is omitted, as in Java. */
  readonly omitsLongZero?: boolean
  /** Reads a uint64 as a decimal, and a Struct as JSON. */
  readonly isExact?: boolean
  /** Default: `isExact`. */
  readonly readsMicroseconds?: boolean
  /**
   * Reads a uint64 of 2^63 or more as its true value, although that exceeds INT64. Confluent's converter makes it
   * negative.
   */
  readonly keepsValues?: boolean
}

/** Whether an INT64 field may have values up to 2^64. */
export function isUnsigned(schema: Schema | null): boolean {
  const type = schema?.parameters?.[TYPE]
  return type === 'uint64' || type === 'fixed64'
}

/** The Protobuf message and import file for each logical type. */
export const LOGICAL: Readonly<Record<string, readonly [string, string]>> = {
  [DECIMAL]: ['confluent.type.Decimal', 'confluent/type/decimal.proto'],
  [DATE]: ['google.type.Date', 'google/type/date.proto'],
  [TIME]: ['google.type.TimeOfDay', 'google/type/timeofday.proto'],
  [TIMESTAMP]: ['google.protobuf.Timestamp', 'google/protobuf/timestamp.proto']
}
const SCALARS: Readonly<Record<string, string>> = {
  INT8: 'int32',
  INT16: 'int32',
  INT32: 'int32',
  INT64: 'int64',
  FLOAT32: 'float',
  FLOAT64: 'double',
  BOOLEAN: 'bool',
  STRING: 'string',
  BYTES: 'bytes'
}

export const protobufName = (name: string, { scrubsNames }: ProtobufOptions): string =>
  scrubsNames ? scrubName(name, /^[\d_]/) : name

const capitalized = (name: string): string => name.replace(/(?:^|_)(.)/g, (_, letter: string) => letter.toUpperCase())

const confluentEntryName = (name: string): string => (name.includes('_') ? capitalized(name.toLowerCase()) : name)

/** The messages of google/protobuf/wrappers.proto, in the order of that file. */
const WRAPPERS = ['Double', 'Float', 'Int64', 'UInt64', 'Int32', 'UInt32', 'Bool', 'String', 'Bytes']
const WRAPPERS_FILE = [
  'syntax = "proto3";',
  'package google.protobuf;',
  'option java_package = "com.google.protobuf";',
  'option java_outer_classname = "WrappersProto";',
  'option java_multiple_files = true;',
  'option go_package = "google.golang.org/protobuf/types/known/wrapperspb";',
  'option cc_enable_arenas = true;',
  'option objc_class_prefix = "GPB";',
  'option csharp_namespace = "Google.Protobuf.WellKnownTypes";',
  ...WRAPPERS.map((name) => `message ${name}Value { ${name.toLowerCase()} value = 1 [json_name = "value"]; }`)
].join('\n')

/** The encoded message indexes that select the message for `schema` in its file. */
export function messageIndexes({ type }: Schema, { usesWrappersFile }: ProtobufOptions): Buffer {
  const index = usesWrappersFile && type !== 'STRUCT' ? WRAPPERS.indexOf(capitalized(SCALARS[type])) : 0
  // A count and an index as zigzag varints, or a single 0 for the first message.
  return index === 0 ? Buffer.of(0) : Buffer.of(2, index * 2)
}

/** Use one instance per schema. */
export class ProtoFileBuilder {
  readonly #options: ProtobufOptions
  readonly #imports = new Set<string>()
  #defaultNames = 0

  constructor(options: ProtobufOptions) {
    this.#options = options
  }

  file(schema: Schema): { text: string; name: string } {
    if (schema.type !== 'STRUCT') {
      const scalar = SCALARS[schema.type]
      if (scalar === undefined || LOGICAL[schema.name ?? ''])
        throw unsupported(`A whole key or value of the type ${schema.name ?? schema.type}`)
      const name = `${capitalized(scalar)}Value`
      const alone = `syntax = "proto3";\npackage google.protobuf;\n\nmessage ${name} {\n  ${scalar} value = 1;\n}\n`
      return { text: this.#options.usesWrappersFile ? WRAPPERS_FILE : alone, name: `google.protobuf.${name}` }
    }
    const parts = this.#nameParts(schema)
    const message = this.#message(parts.at(-1) as string, schema.fields ?? [])
    const head = parts.length > 1 ? [`package ${parts.slice(0, -1).join('.')};`] : []
    const lines = [
      'syntax = "proto3";',
      ...head,
      ...[...this.#imports].map((file) => `import "${file}";`),
      '',
      ...message,
      ''
    ]
    return { text: lines.join('\n'), name: parts.join('.') }
  }

  #nameParts({ name }: Schema): string[] {
    return (name || `ConnectDefault${++this.#defaultNames}`).split('.').map((given, at, all) => {
      const part = protobufName(given, this.#options)
      // Confluent's converter keeps a dash in a package, although protoc cannot compile such a file.
      const mayHaveDashes = this.#options.usesConfluentNames && at < all.length - 1
      return mayHaveDashes && /^[A-Za-z_][\w-]*$/.test(part) ? part : checkName(part)
    })
  }

  #message(name: string, fields: readonly Field[]): string[] {
    const nested = new Map<string, string[]>()
    let next = 1
    const tag = ({ schema }: Field): number => Number(schema.parameters?.[TAG] ?? next++)
    const lines = fields.flatMap((field) => {
      if (!field.schema.name?.startsWith(UNION)) return [this.#field(field, tag(field), nested, false)]
      const members = (field.schema.fields ?? []).map((member) => `  ${this.#field(member, tag(member), nested, true)}`)
      return [`oneof ${this.#nameParts(field.schema).at(-1)} {`, ...members, '}']
    })
    return [`message ${name} {`, ...[...lines, ...[...nested.values()].flat()].map((line) => `  ${line}`), '}']
  }

  #field(field: Field, tag: number, nested: Map<string, string[]>, isMember: boolean): string {
    const name = checkName(protobufName(field.name, this.#options))
    const isRepeated = field.schema.type === 'ARRAY' || field.schema.type === 'MAP'
    const schema = field.schema.type === 'ARRAY' ? itemSchema(field.schema.values) : field.schema
    if (schema !== field.schema && (schema.type === 'ARRAY' || schema.type === 'MAP'))
      throw unsupported('An array of arrays or maps')
    const nullables = isMember || schema.optional !== true ? 'none' : this.#options.nullables
    const label = isRepeated ? 'repeated ' : nullables === 'optional' ? 'optional ' : ''
    const { [PRECISION]: precision, scale } =
      schema.name === DECIMAL ? (schema.parameters ?? {}) : ({} as Record<string, string>)
    const small = schema.type === 'INT8' || schema.type === 'INT16' ? schema.type.toLowerCase() : undefined
    const params = Object.entries({ precision, scale, 'connect.type': small }).flatMap(([key, value]) => {
      const members = [`key: "${key}"`, `value: ${JSON.stringify(value)}`]
      if (this.#options.usesConfluentNames && schema.name === DECIMAL) members.reverse()
      return value === undefined ? [] : [`{ ${members.join(', ')} }`]
    })
    const meta = params.length === 0 ? '' : ` [(confluent.field_meta) = { params: [${params.join(', ')}] }]`
    return `${label}${this.#type({ name, schema }, nested, nullables === 'wrapper')} ${name} = ${tag}${meta};`
  }

  #type({ name: fieldName, schema }: Field, nested: Map<string, string[]>, isWrapped: boolean): string {
    const imported = (type: string, file: string): string => {
      this.#imports.add(file)
      return this.#options.usesConfluentNames ? type : `.${type}`
    }
    const define = (name: string, lines: string[]): string => {
      if (String(nested.get(name) ?? lines) !== String(lines))
        throw unsupported(`A second, different type with the name ${name}`)
      nested.set(name, lines)
      return name
    }
    const logical = LOGICAL[schema.name ?? '']
    if (logical !== undefined) return imported(...logical)
    if (schema.type === 'STRUCT' || schema.type === 'MAP') {
      const own = this.#nameParts(schema).at(-1) as string
      const entryName = this.#options.usesConfluentNames ? confluentEntryName(own) : capitalized(own)
      const name = schema.type === 'MAP' ? `${entryName}Entry` : own === fieldName ? `${own}Message` : own
      const entry = (): Field[] => [
        { name: 'key', schema: itemSchema(schema.keys) },
        { name: 'value', schema: itemSchema(schema.values) }
      ]
      return define(name, this.#message(name, schema.fields ?? entry()))
    }
    const enumName = schema.parameters?.[ENUM]
    if (enumName !== undefined)
      return define(checkName(enumName), [
        `enum ${enumName} {`,
        ...enumSymbols(schema, ENUM).map(([symbol, tag]) => `  ${checkName(symbol)} = ${Number(tag)};`),
        '}'
      ])
    const scalar = checkName(schema.parameters?.[TYPE] ?? SCALARS[schema.type])
    if (!isWrapped) return scalar
    const wrapper = capitalized(scalar.replace(/^(?:uint|fixed)/, 'UInt').replace(/^s(?:int|fixed)/, 'int'))
    return imported(`google.protobuf.${wrapper}Value`, 'google/protobuf/wrappers.proto')
  }
}
