// JSON as UTF-8, optionally with a schema that validates sent and received values.
import {
  describeJsonLoss,
  errorText,
  hasLongDigits,
  parseLossless,
  stringifyLossless,
  stringifyWithBigints
} from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { rejectUnknownNames } from '@odradek/world'
import { KafkaError } from '../errors.ts'
import { isLost, isPlainJson, isSameValue, withFieldsOf } from './json-values.ts'
import { readParsed, validate } from './schema-reader.ts'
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

/** What Streams needs to know of a serde from `json`. */
export interface JsonDetails {
  readonly schema: StandardSchema | undefined
}

const DETAILS = Symbol.for('odradek.json')

let isWritingValue = false

/**
 * Creates a JSON serde. It rejects a value that JSON would lose data of, such as a Map or NaN, and reads an integer
 * that a number would change as a bigint.
 *
 * Without a schema, values are not validated. With a schema, a value is sent only if the schema
 * accepts its JSON form. A record's value is sent with the schema's defaults filled in and without the fields that the
 * schema strips, unless `options` disable that. A key is sent unchanged. The schema's transformations apply when a
 * value is received. The schema must be synchronous.
 */
export function json<T = unknown>(): Serde<T>
export function json<S extends StandardSchema>(schema: S, options?: JsonOptions): Serde<SchemaOutput<S>, SchemaInput<S>>
export function json(schema?: StandardSchema, options: JsonOptions = {}): Serde<unknown> {
  checkOptions(options)
  const serde = schema === undefined ? { serialize, deserialize: parsed } : withSchema(schema, options)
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

function withSchema(schema: StandardSchema, options: JsonOptions): Serde<unknown> {
  const writer = new SchemaWriter(schema, options)
  const choose = (input: unknown, output: unknown): unknown =>
    !isWritingValue || isSameValue(input, output) ? input : writer.choose({ input, output })

  return {
    serialize(value, topic) {
      const wanted = requireValid(validate(schema, value), 'A value for', topic)
      if (isPlainJson(value)) return printed(choose(value, wanted), topic, stringifyWithBigints)

      const text = printed(value, topic, stringifyWithBigints)
      const read = readParsed(schema, parseLossless(text))
      if (read.issues !== undefined) requireNoLoss(value, topic)

      const output = requireValid(read, 'Once it is JSON, a value for', topic)
      const written = choose(parseLossless(text), output)
      // A field that the schema strips is not lost, whatever it holds.
      requireNoLoss(withFieldsOf(value, written), topic)
      if (isLost(value, wanted, output)) {
        throw serializationError(
          `The schema of ${topic} would lose a Date or Buffer: change it to accept their JSON form`
        )
      }
      return printed(written, topic, stringifyWithBigints)
    },
    deserialize: (bytes, topic) => requireValid(readParsed(schema, parsed(bytes, topic)), 'A value of', topic)
  }
}

function serialize(value: unknown, topic: string): string {
  return printed(value, topic, stringifyLossless)
}

function requireNoLoss(value: unknown, topic: string): void {
  const loss = describeJsonLoss(value)
  if (loss !== undefined) throw serializationError(`JSON cannot represent a value for ${topic}: ${loss}`)
}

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

function parsed(bytes: Buffer, topic: string): unknown {
  try {
    // Producers in .NET often write a byte order mark, which Java's JSON parsers skip too.
    const hasMark = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf
    const text = bytes.toString('utf8', hasMark ? 3 : 0)
    return hasLongDigits(bytes) ? parseLossless(text) : JSON.parse(text)
  } catch (error) {
    throw serializationError(`A value of ${topic} (${bytes.length} bytes) is not JSON`, error)
  }
}

function requireValid(result: SchemaResult<unknown>, what: string, topic: string): unknown {
  if (result.issues === undefined) return result.value
  throw serializationError(`${what} ${topic} does not fit its schema: ${issuesText(result.issues)}`)
}
