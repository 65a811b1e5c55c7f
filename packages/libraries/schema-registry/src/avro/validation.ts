// The rules of Avro's specification that a model can break. Confluent's readers accept any string as a name, so only
// the registry checks names, in new schemas.
import { type AvroType, strings } from './model.ts'

const PRIMITIVE = /^(null|boolean|int|long|float|double|bytes|string)$/
const ORDER = /^(ascending|descending|ignore)$/i

/** Java's Avro accepts the letters and digits of every script. It tests UTF-16 units, which excludes surrogate pairs. */
export function isAvroName(name: unknown): boolean {
  return typeof name === 'string' && /^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name) && !/[\ud800-\udfff]/.test(name)
}

/** Throws for the first broken rule. `isStrict` adds the rules that do not affect the encoding. */
export function validateAvro(root: AvroType, { isStrict }: { isStrict: boolean }): void {
  const types = new Set([root])
  // The loop also visits the types that it adds.
  for (const type of types) {
    validateEncoding(type)
    if (isStrict) validateAttributes(type)
    for (const inner of type.inner) types.add(inner)
    for (const field of type.fields) types.add(field.type)
  }
  refuseDuplicate(
    'type name',
    [...types].flatMap(({ fullName }) => fullName ?? [])
  )
}

function validateEncoding({ kind, fullName, fields, inner, properties: { symbols, size } }: AvroType): void {
  if (PRIMITIVE.test(fullName ?? '')) throw new Error(`invalid name: ${fullName} is a primitive type`)
  refuseDuplicate(
    'field name',
    fields.map(({ name }) => name)
  )
  if (kind === 'union') {
    if (inner.length === 0) throw new Error('a union has no branches')
    if (inner.some((branch) => branch.kind === 'union')) throw new Error('a union is a branch of another union')
    refuseDuplicate(
      'union branch',
      inner.map((branch) => branch.fullName ?? branch.kind)
    )
  }
  if (kind === 'enum') {
    const isValid = Array.isArray(symbols) && symbols.length > 0 && symbols.every((each) => typeof each === 'string')
    if (!isValid) throw new Error(`invalid symbols in ${fullName ?? 'an enum'}`)
    refuseDuplicate('symbol', symbols)
  }
  if (kind === 'fixed' && !(typeof size === 'number' && size === (size | 0) && size >= 0))
    throw new Error(`invalid size of ${fullName ?? 'a fixed'}`)
}

function validateAttributes({ kind, fullName, fields, properties }: AvroType): void {
  const symbols = kind === 'enum' ? strings(properties.symbols) : []
  const names = [...(fullName?.split('.') ?? []), ...fields.map(({ name }) => name), ...symbols]
  const invalid = names.find((name) => !isAvroName(name))
  if (invalid !== undefined) throw new Error(`invalid name: ${JSON.stringify(invalid)}`)
  if (kind === 'enum' && 'default' in properties && !symbols.includes(properties.default as string))
    throw new Error(`invalid default of ${fullName}: it is not one of the symbols`)
  const unordered = fields.find((field) => !ORDER.test(String(field.properties.order ?? 'ascending')))
  if (unordered !== undefined) throw new Error(`invalid order of ${fullName}.${unordered.name}`)
}

function refuseDuplicate(what: string, names: readonly string[]): void {
  const seen = new Set<string>()
  for (const name of names) {
    if (seen.has(name)) throw new Error(`duplicate ${what}: ${JSON.stringify(name)}`)
    seen.add(name)
  }
}
