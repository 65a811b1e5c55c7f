// Protobuf schemas: their stored text, their identity, and what makes a new one valid.
import type { Fidelity } from '@odradek/schema-registry/confluent-form'
import {
  type Enum,
  encodeFile,
  FIELD_NUMBER_MAX,
  hasFlag,
  isDescriptor,
  isMessage,
  listSymbols,
  type Message,
  ProtobufModel,
  parseFile,
  printConfluentFile,
  printFile,
  protobufIdentity
} from '@odradek/schema-registry/protobuf-model'
import { encodeConfluentDescriptor } from './confluent-descriptor.ts'
import { type FormatOptions, type Import, Pairs, type Parsed, type Reason, type TextOptions } from './format.ts'
import { compareFiles } from './protobuf-rules.ts'

export const parse = (schema: string, imports: readonly Import[]): Parsed => new ProtobufSchema(schema, imports)

class ProtobufSchema extends ProtobufModel implements Parsed {
  readonly #text: string

  constructor(schema: string, imports: readonly Import[]) {
    super({ schema, imports })
    this.#text = schema
  }

  canonical({ normalize, foldsMaps, form = 'own' }: TextOptions): string {
    const isDescribed = isDescriptor(this.#text)
    const file = normalize || isDescribed ? this.file : parseFile(this.#text)
    const foldsAllMaps = normalize && foldsMaps
    if (form !== 'own' && this.#hasConfluentText(form))
      return printConfluentFile(file, this, { fidelity: form, isDescriptor: isDescribed, normalize, foldsAllMaps })
    return this.isPrintable ? printFile(file, { isSorted: normalize, foldsAllMaps }) : this.#text
  }

  /** Confluent refuses editions. From a descriptor it drops undeclared options, and turns groups into messages. */
  #hasConfluentText(fidelity: Fidelity): boolean {
    if (this.file.syntax === 'editions' || this.file.isPartial) return false
    if (this.isPrintable || fidelity === 'exact') return true
    const fields = listSymbols(this.file).flatMap(([, each]) => (isMessage(each) ? [each.field, each.extension] : []))
    return fidelity === 'stored' && ![this.file.extension, ...fields].flat().some(({ type }) => type === 'TYPE_GROUP')
  }

  /** Files whose messages have other indexes are never the same. */
  identity({ normalize }: { normalize: boolean }): string {
    return this.isPrintable ? protobufIdentity(this.file, this, { isSorted: normalize }) : this.#text
  }

  formatted(format: string, { hasConfluentDescriptors }: FormatOptions = {}): string | undefined {
    if (format !== 'serialized' || isDescriptor(this.#text)) return undefined
    return hasConfluentDescriptors ? encodeConfluentDescriptor(this.#text, this) : encodeFile(this.file, this)
  }

  validate(): void {
    const { messageType, enumType, service, extension } = this.file
    requireUnique('the file', [...messageType, ...enumType, ...service, ...extension], 'name')
    const budget = new Pairs()
    for (const [name, declaration] of listSymbols(this.file)) validateDeclaration(name.slice(1), declaration, budget)
  }

  reasonsNotToRead(writer: this, options?: FormatOptions): Reason[] {
    return compareFiles({ reader: this, writer }, options)
  }
}

function validateDeclaration(owner: string, declaration: Message | Enum, budget: Pairs<unknown>): void {
  const hasFields = isMessage(declaration)
  const members = hasFields ? declaration.field : declaration.value
  const others = hasFields ? [...declaration.nestedType, ...declaration.enumType, ...declaration.oneofDecl] : []
  requireUnique(owner, [...members, ...others], 'name')
  if (hasFields || !hasFlag(declaration, 'allow_alias')) requireUnique(owner, members, 'number')
  const { reservedRange } = declaration
  const reservedNames = new Set(declaration.reservedName)
  budget.step((members.length * reservedRange.length) / 10)
  for (const { name, number } of members) {
    if (hasFields && (number < 1 || number > FIELD_NUMBER_MAX || (number >= 19000 && number <= 19999)))
      throw new Error(`${owner} has a field with the invalid number ${number}`)
    const isReserved = reservedRange.some(({ start, end }) => number >= start && number <= end - Number(hasFields))
    if (isReserved || reservedNames.has(name)) throw new Error(`${name} = ${number} is reserved in ${owner}`)
  }
}

function requireUnique<T>(owner: string, members: readonly T[], key: keyof T & string): void {
  for (const [value, same] of Map.groupBy(members, (each) => each[key])) {
    if (same.length > 1) throw new Error(`${owner} has the duplicate ${key} ${value}`)
  }
}
