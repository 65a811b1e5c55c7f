// Groovy's semantics for truthiness, comparison and field access. Any operation that is not implemented here is an
// error.

import { Decimal } from '../../data/decimal.ts'
import { DataError, findField, type Schema } from '../../data/schema.ts'
import { type ConnectValue, describeKind, isObject } from '../../data/value.ts'
import { type Content, type Defaulted, ownField, valueOrDefault } from '../transform.ts'

export const plain = (value: ConnectValue): Content => ({ schema: null, value })

function fail(operation: string, ...operands: Content[]): never {
  throw new DataError(
    `The expression cannot ${operation} ${operands.map(({ value }) => describeKind(value)).join(' and ')}`
  )
}

const isNumeric = (value: ConnectValue): value is number | bigint | Decimal =>
  typeof value === 'number' || typeof value === 'bigint' || value instanceof Decimal

function isFloat({ schema, value }: Content): boolean {
  return schema?.type.startsWith('FLOAT') || (typeof value === 'number' && !Number.isInteger(value))
}

function toDouble({ schema, value }: Content): number {
  const double = value instanceof Decimal ? value.toNumber() : Number(value)
  return schema?.type === 'FLOAT32' ? Math.fround(double) : double
}

const order = <T>(left: T, right: T): number => (left < right ? -1 : left > right ? 1 : 0)

/** Null is less than every value. */
export function compare(left: Content, right: Content): number {
  const [a, b] = [left.value, right.value]
  if (a === null || b === null) return order(a !== null, b !== null)
  if (typeof a === typeof b && (typeof a === 'string' || typeof a === 'boolean')) return order(a, b)
  if (!isNumeric(a) || !isNumeric(b)) return fail('compare', left, right)
  if (isFloat(left) || isFloat(right)) return order(toDouble(left), toDouble(right))
  const [x, y] = [a, b].map((number) => (number instanceof Decimal ? number : Decimal.of(number)))
  const scale = Math.max(x.scale, y.scale)
  return order(x.unscaled * 10n ** BigInt(scale - x.scale), y.unscaled * 10n ** BigInt(scale - y.scale))
}

export function isEqual(left: Content, right: Content): boolean {
  const [a, b] = [left.value, right.value]
  if (isNumeric(a) && isNumeric(b)) return compare(left, right) === 0
  if (a !== null && b !== null && typeof a === 'object' && typeof b === 'object') return fail('compare', left, right)
  return a === b
}

export function isTrue(content: Content): boolean {
  const { schema, value } = content
  if (isNumeric(value)) return toDouble(content) !== 0
  if (Array.isArray(value) || value instanceof Uint8Array) return value.length > 0
  if (isObject(value)) return schema?.type === 'STRUCT' || Object.keys(value).length > 0
  return Boolean(value)
}

export function contains(list: Content, item: Content): boolean {
  if (!Array.isArray(list.value)) return fail('search in', list)
  return list.value.some((value: ConnectValue) => isEqual({ schema: list.schema?.values ?? null, value }, item))
}

function toText(content: Content): string {
  const { value } = content
  if (isFloat(content) || (typeof value === 'object' && value !== null && !(value instanceof Decimal)))
    return fail('make a string from', content)
  return String(value)
}

export function concatenate(left: Content, right: Content): Content {
  return typeof left.value === 'string' ? plain(left.value + toText(right)) : fail('add', left, right)
}

/** The fields that are read from it inherit `defaulted`. */
export interface Readable extends Content {
  readonly defaulted?: Defaulted
}

/** Reading an unknown field of a struct is an error, whereas a missing map key yields null. */
export function readField(content: Readable, name: string): Readable {
  const { schema, value, defaulted = 'all' } = content
  if (!isObject(value)) return fail(`read ${name} of`, content)
  if (schema?.type !== 'STRUCT') return { schema: schema?.values ?? null, value: ownField(value, name), defaulted }
  const field: Schema | undefined = findField(schema, name)?.schema
  if (field === undefined) throw new DataError(`${name} is not a valid field name`)
  return { schema: field, value: valueOrDefault(field, ownField(value, name), defaulted), defaulted }
}

function text(content: Content): string {
  return typeof content.value === 'string' ? content.value : fail('use as a string', content)
}

/** A schema or a field is a struct with only a name, so that reading anything else is an error. */
const NAMED: Schema = { type: 'STRUCT', fields: [{ name: 'name', schema: { type: 'STRING', optional: true } }] }
const schemas = new WeakMap<object, Schema>()

export function schemaObject(schema: Schema | null): Content {
  if (schema === null) return plain(null)
  const value = { name: schema.name ?? null }
  schemas.set(value, schema)
  return { schema: NAMED, value }
}

function structSchema(target: Content): Content {
  const isStruct = isObject(target.value) && target.schema?.type === 'STRUCT' && target.schema !== NAMED
  return isStruct ? schemaObject(target.schema) : fail('read the schema of', target)
}

function schemaField(target: Content, name: Content): Content {
  const schema = isObject(target.value) ? schemas.get(target.value) : undefined
  if (schema?.type !== 'STRUCT') return fail('find a field in', target)
  return findField(schema, text(name)) === undefined ? plain(null) : { schema: NAMED, value: { name: name.value } }
}

type Method = (target: Content, ...args: Content[]) => Content
const getter: Method = (target, name) => readField(target, text(name))

/** A method's argument count is its function's `length` minus one, for the target. */
export const METHODS: ReadonlyMap<string, Method> = new Map<string, Method>([
  ...['', 'String', 'Struct', 'Boolean', 'Int32', 'Int64'].map((type): [string, Method] => [`get${type}`, getter]),
  ['schema', structSchema],
  ['field', schemaField],
  ['name', (target) => (target.schema === NAMED ? readField(target, 'name') : fail('read the name of', target))],
  ['startsWith', (target, start) => plain(text(target).startsWith(text(start)))],
  ['endsWith', (target, end) => plain(text(target).endsWith(text(end)))],
  [
    'contains',
    (target, item) => plain(Array.isArray(target.value) ? contains(target, item) : text(target).includes(text(item)))
  ],
  ['equals', (target, other) => plain(target.value === null ? other.value === null : text(target) === other.value)],
  [
    'equalsIgnoreCase',
    (target, other) => plain(text(target).toLowerCase() === (other.value === null ? null : text(other).toLowerCase()))
  ],
  ['toLowerCase', (target) => plain(text(target).toLowerCase())],
  ['toUpperCase', (target) => plain(text(target).toUpperCase())],
  ['toString', (target: Content) => plain(toText(target))]
])
