import {
  findLongIntegers,
  type JsonObject,
  mayHoldBytes,
  parseWithBigints,
  restoreBytes,
  stringifyLossless
} from '@odradek/base'
import { configInvalid, parsing } from '../errors.ts'
import { createSerde, type SchemaFormat, type SchemaSerde, type SerdeOptions } from '../schema-serde.ts'
import type { ResolvedSchema } from '../types.ts'
import { JsonSchemaModel } from './model.ts'
import { compileValidator } from './validator.ts'
import { isOwnJson, Subschemas, toWritten, withDeclaredNumbers } from './values.ts'

export interface JsonSchemaOptions extends SerdeOptions {
  /** False reads records that do not fit their schema, which Confluent's serializers write by default. Default true. */
  readonly validateOnRead?: boolean
}

/**
 * Values are JSON, with a bigint for an integer beyond 2^53 that is not declared as a `number`. They are validated on
 * write and on read, against the given schema or else the writer's schema.
 */
export function jsonSchema<T, In = T>(options: JsonSchemaOptions): Promise<SchemaSerde<T, In>> {
  return createSerde(new JsonSchemaFormat<T, In>(options.validateOnRead ?? true, options.isKey), options)
}

export class JsonSchemaFormat<T, In> implements SchemaFormat<T, In> {
  readonly schemaType = 'JSON'
  readonly #validatesOnRead: boolean
  readonly #isKey: boolean

  constructor(validatesOnRead: boolean, isKey = false) {
    this.#isKey = isKey
    this.#validatesOnRead = validatesOnRead
  }

  recordName(schema: ResolvedSchema): string {
    const { title } = parsing('a JSON Schema', () => new JsonSchemaModel(schema)).root as JsonObject
    if (typeof title !== 'string') throw configInvalid('Only a JSON Schema with a title can name a subject')
    return title
  }

  createWriter(schema: ResolvedSchema): (value: In) => readonly Uint8Array[] {
    // Ajv's types for TypeScript demand `nullable` of each optional property.
    const validate = createValidator(schema, { followsNullable: true })
    const subschemas = findSubschemas(schema)
    return (value) => {
      const isJson = isOwnJson(value)
      const text = isJson
        ? JSON.stringify(value)
        : stringifyLossless(toWritten(value, subschemas, this.#isKey), this.#isKey)
      if (text === undefined) throw new Error(`${typeof value} is not JSON`)
      // The serialized form is checked, in which a Date is already a string.
      validate(isJson ? value : JSON.parse(text))
      return [Buffer.from(text)]
    }
  }

  createReader(written: ResolvedSchema): (payload: Buffer) => T {
    return this.createOwnReader(written)
  }

  createOwnReader(own: ResolvedSchema): (payload: Buffer) => T {
    return jsonReader(
      this.#validatesOnRead ? createValidator(own, { followsNullable: true }) : undefined,
      findSubschemas(own)
    )
  }
}

export function jsonReader<T>(
  validate: ((value: unknown) => void) | undefined,
  subschemas?: Subschemas
): (payload: Buffer) => T {
  return (payload) => {
    const text = payload.toString('utf8')
    // The validator knows no bigints, so it gets the rounded numbers.
    const rounded: unknown = JSON.parse(text)
    validate?.(rounded)
    const longs = findLongIntegers(text)
    const exact = longs.length === 0 ? rounded : parseWithBigints(text, longs)
    const value = mayHoldBytes(text, exact) ? restoreBytes(exact) : exact
    return (longs.length === 0 ? value : withDeclaredNumbers(value, subschemas)) as T
  }
}

const findSubschemas = (schema: ResolvedSchema) =>
  parsing('a JSON Schema', () => Subschemas.ofRoot(new JsonSchemaModel(schema)))

export const createValidator = (schema: ResolvedSchema, options?: { followsNullable: boolean }) =>
  parsing('a JSON Schema', () => compileValidator(new JsonSchemaModel(schema), options))
