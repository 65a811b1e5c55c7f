// Checks whether a reader's Protobuf file decodes what a writer's file encodes. Fields are matched by number, and
// messages by name.
import {
  type Field,
  hasFlag,
  isMessage,
  listSymbols,
  type Message,
  type ProtobufModel,
  packagePrefix
} from '@odradek/schema-registry/protobuf-model'
import { type FormatOptions, Pairs, type Reason } from './format.ts'

/** The types in one group have the same encoding. */
const SCALAR_GROUPS = [/^(U?INT..|BOOL|ENUM)$/, /^SINT/, /^(STRING|BYTES)$/, /FIXED32/, /FIXED64/, /FLOAT/, /DOUBLE/]

type Pair<T> = { readonly reader: T; readonly writer: T }

export const compareFiles = (pair: Pair<ProtobufModel>, options: FormatOptions = {}): Reason[] =>
  new Comparison(pair).files(options)

class Comparison {
  readonly #pairs = new Pairs<Message>()
  readonly #reader: ProtobufModel
  readonly #writer: ProtobufModel
  /** The names of types without their packages. */
  readonly #localNames = new Map<string, string>()

  constructor({ reader, writer }: Pair<ProtobufModel>) {
    this.#reader = reader
    this.#writer = writer
    for (const file of [...writer.files.values(), ...reader.files.values()]) {
      for (const [name] of listSymbols(file)) this.#localNames.set(name, name.slice(packagePrefix(file).length + 1))
    }
  }

  files({ ignoresImportedMessages }: FormatOptions): Reason[] {
    const writer = this.#writer
    const read = this.#reader.file.package ?? ''
    const written = writer.file.package ?? ''
    if (read !== written)
      return [{ errorType: 'PACKAGE_CHANGED', description: `The package '${written}' is now '${read}'` }]
    // Confluent's registry does not look for a message in the reader's imports.
    const symbols = ignoresImportedMessages ? new Map(listSymbols(this.#reader.file)) : this.#reader.symbols
    return [...listSymbols(writer.file)].flatMap(([name, old]) => {
      if (!isMessage(old) || hasFlag(old, 'map_entry')) return []
      const next = symbols.get(name)
      if (isMessage(next)) return this.#compare({ reader: next, writer: old })
      return { errorType: 'MESSAGE_REMOVED', description: `The reader lacks the message ${name.slice(1)}` }
    })
  }

  #compare(pair: { reader: Message; writer: Message }): Reason[] {
    const { reader, writer } = pair
    return this.#pairs.compare(pair, () => {
      this.#pairs.step(reader.field.length + writer.field.length)
      const [read, written] = [reader, writer].map(({ field }) => new Map(field.map((each) => [each.number, each])))
      // A reader would take a oneof for unset if it lacks the field. Without the oneof, it only skips that field.
      const isInOneof = (field: Field | undefined) => field !== undefined && oneofName(reader, field) !== undefined
      const keptOneofs = new Set(
        writer.field.filter(({ number }) => isInOneof(read.get(number))).map((each) => oneofName(writer, each))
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
        const change = this.#typeChange(field, old)
        if (change !== undefined) add(change, field, `is ${describe(field)}, and the writer's is ${describe(old)}`)
        else if (field.label === 'LABEL_REQUIRED' && old.label !== field.label)
          add('REQUIRED_FIELD_ADDED', field, 'is required, and the writer may omit it')
        const next = this.#reader.symbols.get(field.typeName ?? '')
        const previous = this.#writer.symbols.get(old.typeName ?? '')
        if (change === undefined && isMessage(next) && isMessage(previous))
          reasons.push(...this.#compare({ reader: next, writer: previous }))
      }
      return reasons
    })
  }

  #typeChange(field: Field, old: Field): string | undefined {
    const [group, oldGroup] = [field, old].map(({ type = '' }) =>
      SCALAR_GROUPS.findIndex((each) => each.test(type.slice(5)))
    )
    if (group === -1 || oldGroup === -1) {
      if (field.type !== old.type) return 'FIELD_KIND_CHANGED'
      const name = (schema: ProtobufModel, { typeName = '' }: Field) =>
        hasFlag(schema.symbols.get(typeName), 'map_entry') ? 'a map' : this.#localNames.get(typeName)
      return name(this.#reader, field) === name(this.#writer, old) ? undefined : 'FIELD_NAMED_TYPE_CHANGED'
    }
    if (group !== oldGroup) return 'FIELD_SCALAR_KIND_CHANGED'
    // Repeated numbers may be packed, which only a repeated field can read.
    const mayBePacked = old.label === 'LABEL_REPEATED' && !/STRING|BYTES/.test(field.type ?? '')
    return mayBePacked && field.label !== old.label ? 'FIELD_NUMERIC_LABEL_CHANGED' : undefined
  }
}

const oneofName = ({ oneofDecl }: Message, { oneofIndex, proto3Optional }: Field): string | undefined =>
  oneofIndex === undefined || proto3Optional ? undefined : oneofDecl[oneofIndex]?.name

const describe = ({ label, type = '', typeName }: Field): string =>
  `${label.slice(6).toLowerCase()} ${typeName?.slice(1) || type.slice(5).toLowerCase()}`
