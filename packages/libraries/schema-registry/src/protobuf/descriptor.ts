// Converts a File to and from its base64 descriptor, which the Python, Go, .NET and JavaScript clients send and
// request. Options are encoded according to their declarations, because those clients apply rules to fields that are
// tagged in options.
import protobufjs from 'protobufjs'
import {
  DEPTH_MAX,
  type Enum,
  type Field,
  type File,
  forEachOwner,
  mergeOptions,
  type Option,
  parseInteger,
  quote,
  typeText,
  unquote
} from './file.ts'
import { addWellKnown } from './known-files.ts'

export interface Declarations {
  /** The field or extension of a message, by its number or its name in an option. An extension is named `(a.b)`. */
  findField(message: string, key: string | number): Field | undefined
  enumValues(name: string): Enum['value']
}

/** A descriptor stores the `default` and `json_name` options as fields. */
type Described = Field & { defaultValue?: string; jsonName?: string }
/** The reader and the writer of protobufjs have a method for each scalar type. */
type Scalar = 'int64'

const LENGTH_DELIMITED = 2
export const optionsMessage = (kind: string): string => `.google.protobuf.${kind}Options`
const scalarName = (field: Field) => (field.type === 'TYPE_ENUM' ? 'int32' : typeText(field)) as Scalar
const wireType = (field: Field): number => protobufjs.types.basic[scalarName(field)] ?? LENGTH_DELIMITED

/** The FileDescriptorProto type, with its options left as undecoded bytes. */
const Descriptor = (() => {
  const root = new protobufjs.Root()
  addWellKnown(root, 'google/protobuf/descriptor.proto')
  const json = JSON.stringify(root).replace(/"type":"\w+Options"/g, '"type":"bytes"')
  return protobufjs.Root.fromJSON(JSON.parse(json)).lookupType('google.protobuf.FileDescriptorProto')
})()

/** The source of a .proto file always contains characters that base64 does not. */
export const isDescriptor = (schema: string): boolean => /^[A-Za-z0-9+/]+={0,2}$/.test(schema.trim())

/** Call `readOptions` once all declarations are known. It returns whether .proto source can express the whole file. */
export function decodeFile(schema: string): { file: File; readOptions(declarations: Declarations): boolean } {
  const bytes = Buffer.from(schema, 'base64')
  const file = Descriptor.toObject(Descriptor.decode(bytes), { enums: String, arrays: true }) as File
  let isComplete = Descriptor.encode(Descriptor.fromObject(file)).finish().length === bytes.length
  const encoded = new Map<object, unknown>()
  forEachOwner(file, (owner, kind) => {
    encoded.set(owner, owner.options)
    owner.options = []
    if (kind !== 'Field') return
    const field = owner as Described
    const { type, defaultValue, jsonName } = field
    field.label ??= 'LABEL_OPTIONAL'
    // A group has an index among the messages only in a descriptor.
    if (type === 'TYPE_GROUP') isComplete = false
    if (jsonName !== undefined) owner.options.push({ name: 'json_name', value: quote(jsonName) })
    if (defaultValue === undefined) return
    const literal = type === 'TYPE_BYTES' ? `"${defaultValue}"` : defaultValue
    owner.options.push({ name: 'default', value: type === 'TYPE_STRING' ? quote(defaultValue) : literal })
  })
  const readOptions = (declarations: Declarations): boolean => {
    const decode = (message: string, given: Uint8Array, depth: number): Option[] => {
      if (depth > DEPTH_MAX) throw new Error(`an option is nested deeper than ${DEPTH_MAX} levels`)
      const options: Option[] = []
      for (const reader = protobufjs.Reader.create(given); reader.pos < reader.len;) {
        const tag = reader.uint32()
        const field = declarations.findField(message, tag >>> 3)
        if (field === undefined || wireType(field) !== (tag & 7)) {
          isComplete = false
          reader.skipType(tag & 7)
          continue
        }
        const value =
          field.type === 'TYPE_MESSAGE'
            ? decode(typeText(field), reader.bytes(), depth + 1)
            : readLiteral(reader, field, declarations)
        options.push({ name: field.name, value, isItem: field.label === 'LABEL_REPEATED' })
      }
      return options
    }
    forEachOwner(file, (owner, kind) => {
      const given = encoded.get(owner)
      if (given instanceof Uint8Array) owner.options = owner.options.concat(decode(optionsMessage(kind), given, 0))
    })
    return isComplete
  }
  return { file, readOptions }
}

function readLiteral(reader: protobufjs.Reader, field: Field, declarations: Declarations): string {
  if (wireType(field) === LENGTH_DELIMITED) return quote(reader.bytes())
  const value: unknown = reader[scalarName(field)]()
  const text = Object.is(value, -0) ? '-0' : String(value).replace('Infinity', 'inf').toLowerCase()
  return declarations.enumValues(typeText(field)).find(({ number }) => String(number) === text)?.name ?? text
}

export function encodeFile(file: File, declarations: Declarations): string {
  const copy = structuredClone(file)
  forEachOwner(copy, (owner, kind) => {
    const field = owner as Described
    for (const { name, value } of kind === 'Field' ? owner.options : []) {
      if (name === 'json_name') field.jsonName = String(unquote(String(value)))
      if (name !== 'default' || typeof value !== 'string') continue
      field.defaultValue =
        field.type === 'TYPE_BYTES' ? quote(unquote(value)).slice(1, -1) : String(parseInteger(value) ?? unquote(value))
    }
    const bytes = encodeOptions(optionsMessage(kind), mergeOptions(owner.options), declarations)
    Object.assign(owner, { options: bytes.length === 0 ? undefined : bytes })
  })
  return Buffer.from(Descriptor.encode(Descriptor.fromObject({ ...copy, name: 'default' })).finish()).toString('base64')
}

function encodeOptions(message: string, options: Option[], declarations: Declarations): Uint8Array {
  const writer = protobufjs.Writer.create()
  for (const { name, value } of options) {
    const field = declarations.findField(message, name)
    // An option that no file declares has no number.
    if (field === undefined) continue
    let encodable: unknown
    if (typeof value === 'string') encodable = parseLiteral(value, field, declarations)
    else if (field.type === 'TYPE_MESSAGE') encodable = encodeOptions(typeText(field), value, declarations)
    if (encodable === undefined) throw new Error(`the value of the option ${name} is not a ${typeText(field)}`)
    writer.uint32(field.number * 8 + wireType(field))
    if (encodable instanceof Uint8Array) writer.bytes(encodable)
    else writer[scalarName(field)](encodable as number)
  }
  return writer.finish()
}

/** The value of a literal for a field; undefined if it has none. */
export function parseLiteral(literal: string, field: Field, declarations: Declarations): unknown {
  const type: string = scalarName(field)
  if (type === 'string' || type === 'bytes') return unquote(literal)
  if (wireType(field) === LENGTH_DELIMITED) return undefined
  const text = String(unquote(literal))
  if (type === 'bool') return /^(true|t|1)$/i.test(text)
  if (type === 'float' || type === 'double')
    return Number(parseInteger(text) || text.replace(/inf(inity)?/i, 'Infinity').replace(/f$/i, ''))
  const whole = declarations.enumValues(typeText(field)).find(({ name }) => name === text)?.number ?? parseInteger(text)
  return whole === undefined ? undefined : (type.endsWith('64') ? String : Number)(whole)
}
