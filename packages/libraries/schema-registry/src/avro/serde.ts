import { configInvalid, messageOf, parsing, schemaInvalid } from '../errors.ts'
import { createSerde, type SchemaFormat, type SchemaSerde, type SerdeOptions } from '../schema-serde.ts'
import type { ResolvedSchema } from '../types.ts'
import { avsc } from './avsc.ts'
import { createCountsChecker } from './counts.ts'
import { LibrarySchema, type SchemaRole } from './library-schema.ts'
import { AvroModel } from './model.ts'
import { translateNames } from './names.ts'
import { createConverter } from './resolution.ts'
import { createTypeHook } from './values.ts'

export interface AvroOptions extends SerdeOptions {
  /**
   * Avro: the JavaScript type of a long, `number` or `bigint`. With `number` (default), a value beyond ±2^53 is an
   * error. A logical type (timestamp-millis, decimal, …) is its underlying value; such a long is a `bigint` only beyond
   * ±2^53. A timestamp can also be written from a `Date`.
   */
  readonly longs?: 'number' | 'bigint'
}

/**
 * Uses the value types of avsc: objects for records, Buffers for bytes, and for a union its value (`{ name: value }`
 * when the value does not determine the branch).
 */
export function avro<T, In = T>(options: AvroOptions): Promise<SchemaSerde<T, In>> {
  return createSerde(new AvroFormat<T, In>(options.longs ?? 'number'), options)
}

export class AvroFormat<T, In> implements SchemaFormat<T, In> {
  readonly schemaType = 'AVRO'
  readonly #longs: 'number' | 'bigint'

  constructor(longs: 'number' | 'bigint') {
    this.#longs = longs
  }

  recordName(schema: ResolvedSchema): string {
    const name = parsing('an Avro schema', () => new AvroModel(schema, { isLenient: true })).root.fullName
    if (name === undefined) throw configInvalid('Only a named Avro schema (a record) can name a subject')
    return name
  }

  createWriter(schema: ResolvedSchema): (value: In) => readonly Uint8Array[] {
    const { type, hasEscaped } = parseAvro(schema, 'writer', this.#longs)
    if (isBytes(type)) return (value) => [requireBytes(value)]
    if (hasEscaped) return (value) => [type.toBuffer(translateNames(type, value, 'escaped'))]
    return (value) => [type.toBuffer(value)]
  }

  createReader(written: ResolvedSchema, own: ResolvedSchema | undefined): (payload: Buffer) => T {
    const source = parseAvro(written, 'written', this.#longs)
    const writer = source.type
    // Java's serializer writes bare bytes without their length.
    if (isBytes(writer)) return (payload) => payload as T
    const check = hasCounts(written) ? createCountsChecker(writer) : undefined
    const { type: reader, hasEscaped } = own ? parseAvro(own, 'reader', this.#longs) : source
    const read = own ? createResolvedReader<T>(writer, reader) : (payload: Buffer): T => writer.fromBuffer(payload)
    return (payload) => {
      check?.(payload)
      return hasEscaped ? (translateNames(reader, read(payload), 'original') as T) : read(payload)
    }
  }
}

export function parseAvro(
  schema: ResolvedSchema,
  role: SchemaRole,
  longs: 'number' | 'bigint'
): { type: avsc.Type; hasEscaped: boolean } {
  const registry: Record<string, avsc.Type> = longs === 'bigint' ? { long: bigintLong } : {}
  const options = { registry, omitRecordMethods: true, wrapUnions: 'auto' as const, typeHook: createTypeHook(longs) }
  return parsing('an Avro schema', () => {
    const { json, hasEscaped } = new LibrarySchema(new AvroModel(schema, { isLenient: true }).root, role)
    const type = avsc.Type.forSchema(json as avsc.Schema, options)
    makePlain(type, new Set())
    return { type, hasEscaped }
  })
}

/** Makes avsc decode records to plain objects. Instances of its own classes would fail deep-equality assertions. */
function makePlain(type: avsc.Type, seen: Set<avsc.Type>): void {
  if (seen.has(type)) return
  seen.add(type)
  const { recordConstructor, fields, types, itemsType, valuesType } = type as Partial<
    avsc.types.RecordType & avsc.types.WrappedUnionType
  > &
    Partial<avsc.types.ArrayType & avsc.types.MapType>
  if (recordConstructor !== undefined) recordConstructor.prototype = Object.prototype
  for (const branch of types ?? []) {
    const wrapper = branch.wrap(null)?.constructor
    if (wrapper !== undefined && wrapper !== Object) wrapper.prototype = Object.prototype
  }
  const parts = [...(fields ?? []).map((field) => field.type), ...(types ?? []), itemsType, valuesType]
  for (const part of parts) {
    if (part !== undefined) makePlain(part, seen)
  }
}

function createResolvedReader<T>(writer: avsc.Type, reader: avsc.Type): (payload: Buffer) => T {
  try {
    const resolver = reader.createResolver(writer)
    return (payload) => reader.fromBuffer(payload, resolver)
  } catch {
    // avsc requires that the whole schema matches; the code below checks only each value.
  }
  try {
    const convert = createConverter(writer, reader)
    return (payload) => convert(writer.fromBuffer(payload)) as T
  } catch (error) {
    throw schemaInvalid(
      `The schema of this program cannot read what was written with another version: ${messageOf(error)}`,
      error
    )
  }
}

function hasCounts({ schema, imports }: ResolvedSchema): boolean {
  return [schema, ...imports.map((each) => each.schema)].some((text) => /"(array|map)"/.test(text))
}

function isBytes(type: avsc.Type): boolean {
  return type.typeName === 'bytes'
}

function requireBytes(value: unknown): Uint8Array {
  if (!(value instanceof Uint8Array)) throw new Error(`bytes must be a Uint8Array, not a ${typeof value}`)
  return value
}

const bigintLong = avsc.types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer: (value: bigint) => {
    const bytes = Buffer.alloc(8)
    bytes.writeBigInt64LE(value)
    return bytes
  },
  fromJSON: (value: number | string) => BigInt(value),
  toJSON: (value: bigint) => Number(value),
  isValid: (value: unknown) => typeof value === 'bigint' && BigInt.asIntN(64, value) === value,
  compare: (a: bigint, b: bigint) => (a === b ? 0 : a < b ? -1 : 1)
})
