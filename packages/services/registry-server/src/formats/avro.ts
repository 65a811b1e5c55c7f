// Avro schemas, and the resolution rules of the specification.
import {
  AvroModel,
  type AvroType,
  aliases,
  avroIdentity,
  isDefault,
  printAvro,
  printConfluentAvro,
  shortName,
  strings,
  validateAvro
} from '@odradek/schema-registry/avro-model'
import { sortKeys } from '../json.ts'
import { type Import, Pairs, type Parse, type Parsed, type Reason, type TextOptions } from './format.ts'

const PROMOTIONS: Readonly<Record<string, readonly string[]>> = {
  long: ['int'],
  float: ['int', 'long'],
  double: ['int', 'long', 'float'],
  bytes: ['string'],
  string: ['bytes']
}

export const parse: Parse = (schema, imports, options) => new AvroSchema(schema, imports, options)

class AvroSchema extends AvroModel implements Parsed {
  readonly #ignoresPropertyOrder: boolean

  constructor(schema: string, imports: readonly Import[], { ignoresAvroPropertyOrder = false } = {}) {
    super({ schema, imports })
    this.#ignoresPropertyOrder = ignoresAvroPropertyOrder
  }

  canonical({ normalize, form = 'own' }: TextOptions): string {
    const sort = normalize ? sortKeys : undefined
    return form === 'own' ? printAvro(this.root, this.imported, sort) : printConfluentAvro(this, form, sort)
  }

  /** In Confluent's registry, the order of properties never matters. */
  identity({ normalize }: { normalize: boolean }): string {
    return avroIdentity(this.root, normalize || this.#ignoresPropertyOrder ? sortKeys : undefined)
  }

  formatted(format: string): string | undefined {
    return format === 'resolved' ? printAvro(this.root, []) : undefined
  }

  validate({ isLenient = false } = {}): void {
    validateAvro(this.root, { isStrict: !isLenient })
    if (isLenient) return
    const budget = { steps: 0 }
    for (const { fullName, fields } of this.named.values()) {
      for (const { name, type, properties } of fields) {
        if ('default' in properties && !isDefault(type, properties.default, budget)) {
          throw new Error(`the default of ${fullName}.${name} is not a value of its type`)
        }
      }
    }
  }

  reasonsNotToRead(writer: this): Reason[] {
    return compare(this.root, writer.root, '', new Pairs())
  }
}

function compare(reader: AvroType, writer: AvroType, path: string, pairs: Pairs<AvroType>): Reason[] {
  const reason = (errorType: string, text: string): Reason[] => [
    { errorType, description: `At path '${path || '/'}' ${text}` }
  ]
  const read = reader.fullName ?? reader.kind
  const written = writer.fullName ?? writer.kind
  return pairs.compare({ reader, writer }, () => {
    if (writer.kind === 'union') return writer.inner.flatMap((branch) => compare(reader, branch, path, pairs))
    if (reader.kind === 'union') {
      const canRead = findCandidates(reader, writer).some((branch) => compare(branch, writer, path, pairs).length === 0)
      return canRead ? [] : reason('MISSING_UNION_BRANCH', `no branch of the reader's union reads ${written}`)
    }
    if (reader.kind !== writer.kind)
      return PROMOTIONS[reader.kind]?.includes(writer.kind)
        ? []
        : reason('TYPE_MISMATCH', `${read} cannot read ${written}`)
    if (shortName(read) !== shortName(written) && !aliases(reader).includes(written))
      return reason('NAME_MISMATCH', `the reader's ${read} has neither the name nor the alias ${written}`)
    if (reader.kind === 'fixed' && reader.properties.size !== writer.properties.size)
      return reason(
        'FIXED_SIZE_MISMATCH',
        `the size is ${reader.properties.size}, and the writer's ${writer.properties.size}`
      )
    if (reader.kind === 'enum') {
      const symbols = new Set<unknown>(strings(reader.properties.symbols))
      const missing = strings(writer.properties.symbols).filter((symbol) => !symbols.has(symbol))
      if (missing.length === 0 || symbols.has(reader.properties.default)) return []
      return reason('MISSING_ENUM_SYMBOLS', `the reader's ${read} has no default and lacks ${missing.join(', ')}`)
    }
    if (reader.kind === 'record') return compareFields(reader, writer, path, pairs)
    const step = reader.kind === 'map' ? 'values' : 'items'
    return reader.inner.flatMap((child) => compare(child, writer.inner[0], `${path}/${step}`, pairs))
  })
}

const branchesByUnion = new WeakMap<AvroType, ReadonlyMap<string, readonly AvroType[]>>()

/** The branches that may read the writer: those with its name or alias, and those without a name. */
function findCandidates(union: AvroType, { fullName }: AvroType): AvroType[] {
  const byName = branchesByUnion.getOrInsertComputed(union, () => indexBranches(union))
  const names = fullName === undefined ? [''] : [shortName(fullName), fullName, '']
  return names.flatMap((name) => byName.get(name) ?? [])
}

function indexBranches(union: AvroType): Map<string, AvroType[]> {
  const byName = new Map<string, AvroType[]>()
  for (const branch of union.inner) {
    const names = branch.fullName === undefined ? [''] : [shortName(branch.fullName), ...aliases(branch)]
    for (const name of names) {
      byName.getOrInsert(name, []).push(branch)
    }
  }
  return byName
}

function compareFields(reader: AvroType, writer: AvroType, path: string, pairs: Pairs<AvroType>): Reason[] {
  pairs.step(reader.fields.length + writer.fields.length)
  const written = new Map(writer.fields.map((field) => [field.name, field]))
  return reader.fields.flatMap(({ name, type, properties }, index) => {
    const at = `${path}/fields/${index}`
    const sources = [...new Set([name, ...strings(properties.aliases)])].flatMap((each) => written.get(each) ?? [])
    if (sources.length === 1) return compare(type, sources[0].type, `${at}/type`, pairs)
    const field = `The field '${name}' at path '${at}'`
    if (sources.length > 1)
      return { errorType: 'AMBIGUOUS_ALIAS', description: `${field} matches several fields of the writer` }
    if ('default' in properties) return []
    const description = `${field} has no default value, and the writer does not have it`
    return { errorType: 'READER_FIELD_MISSING_DEFAULT_VALUE', description }
  })
}
