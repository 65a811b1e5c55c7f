import { configInvalid, messageOf, parsing, schemaInvalid } from '../errors.ts'
import { isBytes } from '../fields.ts'
import { createSerde, type SchemaFormat, type SchemaSerde, type SerdeOptions } from '../schema-serde.ts'
import type { ResolvedSchema } from '../types.ts'
import { findDecimalConversion } from './conversions.ts'
import { AvroModel, type AvroType } from './model.ts'
import { compileReader } from './reader.ts'
import { validateAvro } from './validation.ts'
import { compileWriter } from './writer.ts'

export interface AvroOptions extends SerdeOptions {
  /**
   * Avro: the JavaScript type of a long, `number` or `bigint`. With `number` (default), a value beyond ±2^53 is an
   * error. A logical type (timestamp-millis, decimal, …) is its underlying value; such a long is a `bigint` only beyond
   * ±2^53. A time can also be written from a `Date` or a Temporal value.
   */
  readonly longs?: 'number' | 'bigint'
}

/**
 * Values are objects for records, Buffers for bytes, and for a union its value (`{ name: value }`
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
    const type = parseAvro(schema)
    // Java's serializer writes bare bytes without their length.
    if (type.kind === 'bytes') return (value) => [requireBytes(value)]
    const write = parsing('an Avro schema', () => compileWriter(type, this.#longs))
    return (value) => [write(value)]
  }

  createReader(schema: ResolvedSchema, own: ResolvedSchema | undefined): (payload: Buffer) => T {
    const written = parseAvro(schema)
    const wanted = own === undefined ? written : parseAvro(own)
    if (written.kind === 'bytes') {
      const convert = findDecimalConversion({
        written,
        wanted: wanted.inner.find(({ kind }) => kind === 'bytes') ?? wanted
      })
      return (payload) => (convert?.(payload) ?? payload) as T
    }
    try {
      return compileReader({ written, wanted }, this.#longs) as (payload: Buffer) => T
    } catch (error) {
      throw schemaInvalid(
        `The schema of this program cannot read what was written with another version: ${messageOf(error)}`,
        error
      )
    }
  }
}

export function parseAvro(schema: ResolvedSchema): AvroType {
  return parsing('an Avro schema', () => {
    const { root } = new AvroModel(schema, { isLenient: true })
    validateAvro(root, { isStrict: false })
    return root
  })
}

function requireBytes(value: unknown): Uint8Array {
  if (!isBytes(value)) throw new Error(`bytes must be a Uint8Array, not a ${typeof value}`)
  return value
}
