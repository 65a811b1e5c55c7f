// Protobuf schemas, and Confluent's rules for their changes: fields are matched by number, and messages by name.
import { addWellKnown, knownText } from '@odradek/schema-registry/protobuf-files'
import protobufjs from 'protobufjs'
import { type Import, Pairs, type Parsed, type Reason } from './format.ts'
import {
  decodeFile,
  describeScope,
  type Enum,
  encodeFile,
  type Field,
  type File,
  isBase64,
  listSymbols,
  type Message,
  packagePrefix,
  parseFile,
  resolveNames,
  type Symbols,
  tokens
} from './protobuf-model.ts'
import { printFile } from './protobuf-text.ts'

const FIELD_NUMBER_MAX = 2 ** 29 - 1
/** The types in one group have the same encoding. */
const SCALAR_GROUPS = [/^(U?INT..|BOOL|ENUM)$/, /^SINT/, /^(STRING|BYTES)$/, /FIXED32/, /FIXED64/, /FLOAT/, /DOUBLE/]

export const parse = (schema: string, imports: readonly Import[]): Parsed => new ProtobufSchema(schema, imports)

const readFile = (schema: string): File => (isBase64(schema) ? decodeFile(schema).file : parseFile(schema))

function knownFile(name: string): File {
  const text = knownText(name)
  if (text !== undefined) return parseFile(text)
  const root = new protobufjs.Root()
  if (!addWellKnown(root, name)) throw new Error(`its import ${name} is not among its references`)
  return { ...describeScope(root.define('google.protobuf')), package: 'google.protobuf' }
}

class ProtobufSchema implements Parsed {
  readonly #text: string
  /** With full names. */
  readonly #file: File
  readonly #symbols: Symbols = new Map()
  /** The names of types without their packages. */
  readonly #localNames = new Map<string, string>()

  constructor(schema: string, imports: readonly Import[]) {
    this.#text = schema
    this.#file = readFile(schema)
    const files = new Map(imports.map(({ name, schema }) => [name, readFile(schema)])).set('', this.#file)
    // The loop also visits the files that it adds.
    for (const file of files.values()) {
      for (const name of file.dependency) if (!files.has(name)) files.set(name, knownFile(name))
      for (const [name, declaration] of listSymbols(file)) {
        this.#symbols.set(name, declaration)
        this.#localNames.set(name, name.slice(packagePrefix(file).length + 1))
      }
    }
    for (const file of files.values()) resolveNames(file, this.#symbols)
  }

  /** A schema that cannot be printed without a loss, such as one with custom options, stays as it was given. */
  canonical({ normalize }: { normalize: boolean }): string {
    const text = this.#text
    if (isBase64(text)) return decodeFile(text).isComplete ? printFile(this.#file, { isSorted: normalize }) : text
    const printed = printFile(parseFile(text), { isSorted: false })
    const words = (each: string) =>
      tokens(each)
        .filter((word) => !/^([;,]|reserved)$/.test(word))
        .sort()
        .join(' ')
    if (words(printed) !== words(text)) return text
    return normalize ? printFile(this.#file, { isSorted: true }) : printed
  }

  formatted(format: string): string | undefined {
    if (format !== 'serialized' || isBase64(this.#text)) return undefined
    if (this.#file.syntax === 'editions') throw new Error('a text with an edition cannot be serialized')
    return encodeFile({ ...this.#file, name: 'default' })
  }

  validate(): void {
    for (const [name, declaration] of listSymbols(this.#file))
      for (const { number } of 'field' in declaration ? declaration.field : [])
        if (number < 1 || number > FIELD_NUMBER_MAX || (number >= 19000 && number <= 19999))
          throw new Error(`${name.slice(1)} has a field with the invalid number ${number}`)
  }

  reasonsNotToRead(writer: this): Reason[] {
    const read = this.#file.package ?? ''
    const written = writer.#file.package ?? ''
    if (read !== written)
      return [{ errorType: 'PACKAGE_CHANGED', description: `The package '${written}' is now '${read}'` }]
    const pairs = new Pairs<Message>()
    return [...listSymbols(writer.#file)].flatMap(([name, old]) => {
      if (!isMessage(old) || old.options?.mapEntry) return []
      const next = this.#symbols.get(name)
      if (isMessage(next)) return this.#compare({ reader: next, writer: old }, writer, pairs)
      return { errorType: 'MESSAGE_REMOVED', description: `The reader lacks the message ${name.slice(1)}` }
    })
  }

  #compare(pair: { reader: Message; writer: Message }, other: this, pairs: Pairs<Message>): Reason[] {
    const { reader, writer } = pair
    return pairs.compare(pair, () => {
      pairs.step(reader.field.length + writer.field.length)
      const [read, written] = [reader, writer].map(({ field }) => new Map(field.map((each) => [each.number, each])))
      const keptOneofs = new Set(
        writer.field.filter(({ number }) => read.has(number)).map((each) => oneofName(writer, each))
      )
      for (const { name } of reader.oneofDecl) keptOneofs.add(name)
      const reasons: Reason[] = []
      const add = (errorType: string, { name, number }: Field, text: string) =>
        reasons.push({ errorType, description: `The field ${reader.name}.${name} (${number}) ${text}` })
      for (const old of writer.field.filter(({ number }) => !read.has(number))) {
        const oneof = oneofName(writer, old)
        if (old.label === 'LABEL_REQUIRED') add('REQUIRED_FIELD_REMOVED', old, 'is required, and the reader lacks it')
        if (oneof !== undefined && keptOneofs.has(oneof))
          add('ONEOF_FIELD_REMOVED', old, `is missing in the reader's ${oneof}`)
      }
      // A oneof keeps one value, so it must not join fields that the writer may set together.
      const origins = new Map<string, string | number>()
      for (const field of reader.field) {
        const old = written.get(field.number)
        const oneof = oneofName(reader, field)
        if (old === undefined) {
          if (field.label === 'LABEL_REQUIRED')
            add('REQUIRED_FIELD_ADDED', field, 'is required, and the writer lacks it')
          continue
        }
        const origin = oneofName(writer, old) ?? old.number
        if (oneof !== undefined && (origins.get(oneof) ?? origin) !== origin)
          add('MULTIPLE_FIELDS_MOVED_TO_ONEOF', field, `shares ${oneof} with a field that the writer may set too`)
        if (oneof !== undefined) origins.set(oneof, origin)
        const change = this.#typeChange(field, old, other)
        if (change !== undefined) add(change, field, `is ${describe(field)}, and the writer's is ${describe(old)}`)
        const next = this.#symbols.get(field.typeName ?? '')
        const previous = other.#symbols.get(old.typeName ?? '')
        if (change === undefined && isMessage(next) && isMessage(previous))
          reasons.push(...this.#compare({ reader: next, writer: previous }, other, pairs))
      }
      return reasons
    })
  }

  #typeChange(field: Field, old: Field, other: this): string | undefined {
    const [group, oldGroup] = [field, old].map(({ type = '' }) =>
      SCALAR_GROUPS.findIndex((each) => each.test(type.slice(5)))
    )
    if (group === -1 || oldGroup === -1) {
      if (field.type !== old.type) return 'FIELD_KIND_CHANGED'
      const name = (schema: this, { typeName = '' }: Field) =>
        schema.#symbols.get(typeName)?.options?.mapEntry ? 'a map' : schema.#localNames.get(typeName)
      return name(this, field) === name(other, old) ? undefined : 'FIELD_NAMED_TYPE_CHANGED'
    }
    if (group !== oldGroup) return 'FIELD_SCALAR_KIND_CHANGED'
    return field.label === old.label || /STRING|BYTES/.test(field.type ?? '')
      ? undefined
      : 'FIELD_NUMERIC_LABEL_CHANGED'
  }
}

const isMessage = (declaration: Message | Enum | undefined): declaration is Message => 'field' in (declaration ?? {})

const oneofName = ({ oneofDecl }: Message, { oneofIndex, proto3Optional }: Field): string | undefined =>
  oneofIndex === undefined || proto3Optional ? undefined : oneofDecl[oneofIndex]?.name

const describe = ({ label, type = '', typeName }: Field): string =>
  `${label.slice(6).toLowerCase()} ${typeName?.slice(1) || type.slice(5).toLowerCase()}`
