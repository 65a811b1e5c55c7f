// A .proto file as its descriptor in plain objects, from a text or from the base64 that some clients send. Names of types stay as they
// were written until `resolveNames`.
import protobufjs from 'protobufjs'
import descriptors from 'protobufjs/ext/descriptor.js'

export type Options = Record<string, unknown>

export interface Field {
  name: string
  number: number
  label: string
  type?: string
  typeName?: string
  defaultValue?: string
  jsonName?: string
  oneofIndex?: number
  proto3Optional?: boolean
  options?: Options | null
}

interface Declaration {
  name: string
  options?: Options | null
  reservedRange: { start: number; end: number }[]
  reservedName: string[]
}

export interface Enum extends Declaration {
  value: { name: string; number: number; options?: Options | null }[]
}

export interface Message extends Declaration {
  field: Field[]
  nestedType: Message[]
  enumType: Enum[]
  oneofDecl: { name: string }[]
}

export interface Method {
  name: string
  inputType: string
  outputType: string
  clientStreaming?: boolean
  serverStreaming?: boolean
}

export interface File {
  name?: string
  syntax?: string
  package?: string
  dependency: string[]
  publicDependency: number[]
  messageType: Message[]
  enumType: Enum[]
  service: { name: string; method: Method[] }[]
  options?: Options | null
}

export type Symbols = Map<string, Message | Enum>

const SCALARS = /^(double|float|bool|string|bytes|[us]?int(32|64)|s?fixed(32|64))$/
const DEPTH_MAX = 64
const Descriptor = descriptors.FileDescriptorProto

export const jsonName = (name: string): string => name.replace(/_+(.?)/g, (_, letter) => letter.toUpperCase())
export const tokens = (text: string): string[] =>
  (text.match(/\/\/.*|\/\*[\s\S]*?(?:\*\/|$)|"(?:[^"\\\n]|\\.)*"?|'(?:[^'\\\n]|\\.)*'?|[\w.+-]+|\S/g) ?? []).filter(
    (token) => !/^\/[/*]/.test(token)
  )

export const isBase64 = (schema: string): boolean => /^[A-Za-z0-9+/]+={0,2}$/.test(schema.trim())

/** `isComplete` is false if the descriptor has more than a File can say, such as custom options. */
export function decodeFile(schema: string): { file: File; isComplete: boolean } {
  const bytes = Buffer.from(schema, 'base64')
  const file = Descriptor.toObject(Descriptor.decode(bytes), { enums: String, longs: String, arrays: true }) as File
  const hasMore = /"(extension|extensionRange|weakDependency)":\[[^\]]|"TYPE_GROUP"|"syntax":"editions"/.test(
    JSON.stringify(file)
  )
  return { file, isComplete: !hasMore && Buffer.byteLength(encodeFile(file), 'base64') === bytes.length }
}

export const encodeFile = (file: File): string =>
  Buffer.from(Descriptor.encode(Descriptor.fromObject(file)).finish()).toString('base64')

export function parseFile(text: string): File {
  const words = tokens(text)
  let depth = 0
  for (const word of words) {
    depth += Number(word === '{') - Number(word === '}')
    if (depth > DEPTH_MAX) throw new Error(`it is nested deeper than ${DEPTH_MAX} levels`)
  }
  const parsed = protobufjs.parse(text, new protobufjs.Root(), { keepCase: true })
  const dependency = [...(parsed.imports ?? []), ...(parsed.weakImports ?? [])]
  const isPublic = (name: string) => words.some((word, at) => word === 'public' && words[at + 1]?.slice(1, -1) === name)
  return {
    ...describeScope(parsed.package ? parsed.root.define(parsed.package) : parsed.root),
    syntax: words[0] === 'syntax' ? words[2].slice(1, -1) : words[0] === 'edition' ? 'editions' : undefined,
    package: parsed.package ?? undefined,
    dependency,
    publicDependency: words.includes('public') ? dependency.flatMap((name, at) => (isPublic(name) ? at : [])) : []
  }
}

export function describeScope(scope: protobufjs.Namespace): File {
  const services = scope.nestedArray.filter((each) => each instanceof protobufjs.Service)
  const { nestedType: messageType, enumType } = describeNested(scope)
  const service = services.map(({ name, methodsArray }) => ({
    name,
    method: methodsArray.map((method) => ({
      name: method.name,
      inputType: method.requestType,
      outputType: method.responseType,
      clientStreaming: method.requestStream,
      serverStreaming: method.responseStream
    }))
  }))
  return {
    dependency: [],
    publicDependency: [],
    messageType,
    enumType,
    service,
    options: describeOptions(scope.options)
  }
}

/** The options of Protobuf itself, by the names of their fields. */
function describeOptions(options: Options | undefined): Options | undefined {
  const isPlain = (name: string) => /^\w+$/.test(name) && !/^(default|json_name|proto3_optional|features)$/.test(name)
  const entries = Object.entries(options ?? {}).filter(([name]) => isPlain(name))
  return entries.length === 0 ? undefined : Object.fromEntries(entries.map(([name, value]) => [jsonName(name), value]))
}

/** The end of a range is exclusive in a message, and inclusive in an enum. */
function describeDeclaration(source: protobufjs.Type | protobufjs.Enum, beyond: number): Declaration {
  const reserved = source.reserved ?? []
  return {
    name: source.name,
    options: describeOptions(source.options),
    reservedName: reserved.filter((each) => typeof each === 'string'),
    reservedRange: reserved
      .filter((each) => typeof each !== 'string')
      .map(([start, end]) => ({ start, end: end + beyond }))
  }
}

function describeNested({ nestedArray }: protobufjs.NamespaceBase): Pick<Message, 'nestedType' | 'enumType'> {
  const describeEnum = (source: protobufjs.Enum): Enum => ({
    ...describeDeclaration(source, 0),
    value: Object.entries(source.values).map(([name, number]) => ({
      name,
      number,
      options: describeOptions(source.valuesOptions?.[name])
    }))
  })
  return {
    nestedType: nestedArray.filter((each) => each instanceof protobufjs.Type).map(describeMessage),
    enumType: nestedArray.filter((each) => each instanceof protobufjs.Enum).map(describeEnum)
  }
}

const describeType = (type: string): Pick<Field, 'type' | 'typeName'> =>
  SCALARS.test(type) ? { type: `TYPE_${type.toUpperCase()}` } : { typeName: type }

function describeMessage(source: protobufjs.Type): Message {
  const { nestedType, enumType } = describeNested(source)
  const isSynthetic = (oneof: protobufjs.OneOf) => Number(oneof.fieldsArray[0]?.options?.proto3_optional === true)
  const oneofs = source.oneofsArray.toSorted((a, b) => isSynthetic(a) - isSynthetic(b))
  const field = source.fieldsArray.map((each): Field => {
    const { name, id: number, options, partOf } = each
    const { rule } = each as { rule?: string }
    const described = {
      name,
      number,
      label: `LABEL_${(rule ?? 'optional').toUpperCase()}`,
      ...describeType(each.type),
      ...((source.get(each.type) as { group?: boolean } | null)?.group && { type: 'TYPE_GROUP' }),
      defaultValue: options?.default === undefined ? undefined : String(options.default),
      jsonName: options?.json_name,
      oneofIndex: partOf ? oneofs.indexOf(partOf) : undefined,
      proto3Optional: options?.proto3_optional,
      options: describeOptions(options)
    }
    if (!(each instanceof protobufjs.MapField)) return described
    const entry = `${jsonName(`_${name}`)}Entry`
    const pair = [each.keyType, each.type].map((type, at) => ({
      name: at === 0 ? 'key' : 'value',
      number: at + 1,
      label: 'LABEL_OPTIONAL',
      ...describeType(type)
    }))
    const empty = { nestedType: [], enumType: [], oneofDecl: [], reservedName: [], reservedRange: [] }
    nestedType.push({ ...empty, name: entry, field: pair, options: { mapEntry: true } })
    return { ...described, label: 'LABEL_REPEATED', type: undefined, typeName: entry }
  })
  return {
    ...describeDeclaration(source, 1),
    field,
    nestedType,
    enumType,
    oneofDecl: oneofs.map(({ name }) => ({ name }))
  }
}

export const packagePrefix = (file: File): string => (file.package ? `.${file.package}` : '')

/** The messages and enums of a file by their full names, which start with a dot. */
export function listSymbols(file: File): Symbols {
  const symbols: Symbols = new Map()
  const add = (prefix: string, declarations: (Message | Enum)[]): void => {
    for (const each of declarations) {
      symbols.set(`${prefix}.${each.name}`, each)
      if ('field' in each) add(`${prefix}.${each.name}`, [...each.nestedType, ...each.enumType])
    }
  }
  add(packagePrefix(file), [...file.messageType, ...file.enumType])
  return symbols
}

/** Gives each named type its full name and its kind. The innermost scope is searched first. */
export function resolveNames(file: File, symbols: Symbols): void {
  const resolve = (name: string, { scope }: { scope: string }): string => {
    const scopes = scope.split('.').map((_, at, parts) => parts.slice(0, parts.length - at).join('.'))
    const found = (name.startsWith('.') ? [name] : scopes.map((each) => `${each}.${name}`)).find((each) =>
      symbols.has(each)
    )
    if (found === undefined) throw new Error(`the type ${name} is not defined`)
    return found
  }
  for (const [scope, declaration] of listSymbols(file))
    for (const field of 'field' in declaration ? declaration.field : []) {
      if (!field.typeName) continue
      field.typeName = resolve(field.typeName, { scope })
      field.type ??= 'field' in (symbols.get(field.typeName) ?? {}) ? 'TYPE_MESSAGE' : 'TYPE_ENUM'
    }
  for (const method of file.service.flatMap((service) => service.method))
    for (const side of ['inputType', 'outputType'] as const)
      method[side] = resolve(method[side], { scope: packagePrefix(file) })
}
