// JSON as UTF-8, optionally with a schema that validates sent and received values.
import {
  errorText,
  findLongIntegers,
  mayHoldBytes,
  parseLossless,
  parseWithBigints,
  restoreBytes,
  stringifyConverted,
  stringifyLossless,
  stringifyWithBigints
} from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { rejectUnknownNames } from '@odradek/world'
import { KafkaError } from '../errors.ts'
import { isExactJson, isPlainJson, isSameValue } from './json-values.ts'
import { findChange, NamedParts, withFieldsOf } from './schema-forms.ts'
import { readJson, validate } from './schema-reader.ts'
import { type JsonOptions, SchemaWriter } from './schema-writer.ts'
import { described, type Serde, type Serialized, type Serializer, serializationError } from './serde.ts'
import {
  issuesText,
  type SchemaInput,
  type SchemaOutput,
  type SchemaResult,
  type StandardSchema
} from './standard-schema.ts'

export type { JsonOptions }

export interface PlainJsonOptions {
  /** The type in which integers beyond 2^53 are read. `number` rounds them, as `JSON.parse` does. Default `bigint`. */
  readonly longs?: 'bigint' | 'number'
}

/** What Streams needs to know of a serde from `json`. */
export interface JsonDetails {
  readonly schema: StandardSchema | undefined
}

const DETAILS = Symbol.for('odradek.json')

let isWritingValue = false

/**
 * Creates a JSON serde. It rejects a value that JSON would lose data of, such as a Map or NaN, and reads an integer
 * beyond 2^53 as a bigint.
 *
 * Without a schema, values are not validated. With a schema, a value is sent only if the schema
 * accepts its JSON form. A record's value is sent with the schema's defaults filled in and without the fields that the
 * schema strips, unless `options` disable that. A key is sent unchanged. The schema's transformations apply when a
 * value is received. The schema must be synchronous.
 */
export function json<T = unknown>(options?: PlainJsonOptions): Serde<T>
export function json<S extends StandardSchema>(schema: S, options?: JsonOptions): Serde<SchemaOutput<S>, SchemaInput<S>>
export function json(first?: StandardSchema | PlainJsonOptions, options: JsonOptions = {}): Serde<unknown> {
  checkOptions(options)
  const schema = '~standard' in Object(first) ? (first as StandardSchema) : undefined
  const serde = schema === undefined ? withoutSchema(first as PlainJsonOptions) : withSchema(schema, options)
  const details: JsonDetails = { schema }

  // The details are not enumerable, so that an application's `{ ...json(), serialize }` counts as a custom serde.
  return Object.defineProperty(serde, DETAILS, { value: details })
}

function checkOptions(options: JsonOptions): void {
  const names = ['strip', 'defaults'] as const
  rejectUnknownNames('json()', options, names)

  const invalid = names.find((name) => options[name] !== undefined && typeof options[name] !== 'boolean')
  if (invalid !== undefined)
    throw new KafkaError(ErrorCode.INVALID_CONFIG, { message: `The option ${invalid} of json() must be true or false` })
}

/** undefined for other serdes. */
export function jsonDetails(serde: Serializer<never> & { readonly [DETAILS]?: JsonDetails }): JsonDetails | undefined {
  return serde[DETAILS]
}

/**
 * Serializes a record's value. `json(schema)` fills in and strips fields only during this call, even if a custom serde
 * wraps it. Any other call may be for a key, whose bytes determine the partition and must never change.
 */
export function serializeValue<T>(serializer: Serializer<T>, value: T, topic: string): Serialized {
  const wasWritingValue = isWritingValue
  isWritingValue = true
  try {
    return serializer.serialize(value, topic)
  } finally {
    isWritingValue = wasWritingValue
  }
}

function withoutSchema(options: PlainJsonOptions = {}): Serde<unknown> {
  rejectUnknownNames('json()', options, ['longs'])
  const { longs = 'bigint' } = options
  if (longs !== 'bigint' && longs !== 'number') {
    throw new KafkaError(ErrorCode.INVALID_CONFIG, {
      message: "The option longs of json() must be 'bigint' or 'number'"
    })
  }
  return { serialize, deserialize: longs === 'bigint' ? deserialize : deserializeRounded }
}

function serialize(value: unknown, topic: string): string {
  return printed(value, topic, stringifyChecked)
}

const stringifyChecked = (value: unknown): string | undefined => stringifyLossless(value, !isWritingValue)

function deserialize(bytes: Buffer, topic: string): unknown {
  return parsed(decode(bytes), parseLossless, bytes, topic)
}

function deserializeRounded(bytes: Buffer, topic: string): unknown {
  const text = decode(bytes)
  const value = parsed(text, JSON.parse, bytes, topic)
  return mayHoldBytes(text, value) ? restoreBytes(value) : value
}

function withSchema(schema: StandardSchema, options: JsonOptions): Serde<unknown> {
  const writer = new SchemaWriter(schema, options)
  const choose = (input: unknown, output: unknown): unknown =>
    !isWritingValue || isSameValue(input, output) ? input : writer.choose({ input, output })

  return {
    serialize(value, topic) {
      const wanted = requireValid(validate(schema, value), 'A value for', topic)
      if (isPlainJson(value)) return printed(choose(value, wanted), topic, stringifyWithBigints)
      // A reader gets this very value, which the schema has just accepted unchanged.
      if (isExactJson(value) && isSameValue(value, wanted)) return printed(value, topic, stringifyConverted)

      const parts = new NamedParts(schema, { value, wanted }, (form, stringify) => printed(form, topic, stringify))
      const { form, text, read } = parts.write()
      if (read.issues !== undefined) serialize(form, topic)

      const output = requireValid(read, 'Once it is JSON, a value for', topic)
      const input = isWritingValue ? parseWithBigints(text) : undefined
      const written = isWritingValue ? choose(input, output) : undefined
      // A field that the schema strips is not lost, whatever it holds.
      if (parts.mayLoseData) printed(written === input ? form : withFieldsOf(form, written), topic, stringifyValue)

      const change = findChange(value, wanted, output) ?? parts.findGetterChange(output)
      if (change !== undefined) throw serializationError(`The schema of ${topic} would lose ${change}`)
      if (!isWritingValue && parts.changesKey()) {
        throw serializationError(
          `A key for ${topic} has a getter or a Uint8Array, which existing keys hold in another form or not at all: pass a plain object with the fields to write`
        )
      }
      return written === input ? text : printed(written, topic, stringifyConverted)
    },
    deserialize(bytes, topic) {
      const text = decode(bytes)
      const longs = findLongIntegers(text)
      const value = parsed(text, (json) => parseWithBigints(json, longs), bytes, topic)
      return requireValid(readJson(schema, text, value, longs.length > 0), 'A value of', topic)
    }
  }
}

const stringifyValue = (value: unknown): string | undefined => stringifyLossless(value)

function printed(value: unknown, topic: string, stringify: (value: unknown) => string | undefined): string {
  let text: string | undefined
  try {
    text = stringify(value)
  } catch (error) {
    throw serializationError(`JSON cannot represent a value for ${topic}: ${errorText(error)}`, error)
  }
  if (text === undefined) throw serializationError(`JSON cannot represent ${described(value)}`)
  return text
}

/** Producers in .NET often write a byte order mark, which Java's JSON parsers skip too. */
function decode(bytes: Buffer): string {
  return bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf ? bytes.toString('utf8', 3) : bytes.toString()
}

function parsed(text: string, parse: (text: string) => unknown, bytes: Buffer, topic: string): unknown {
  try {
    return parse(text)
  } catch (error) {
    throw serializationError(`A value of ${topic} (${bytes.length} bytes) is not JSON`, error)
  }
}

function requireValid(result: SchemaResult<unknown>, what: string, topic: string): unknown {
  if (result.issues === undefined) return result.value
  throw serializationError(`${what} ${topic} does not fit its schema: ${issuesText(result.issues)}`)
}
