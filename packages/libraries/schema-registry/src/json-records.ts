// Converts keys and values of any format to and from human-readable JSON.
import { Lru, type OdradekError } from '@odradek/base'
import { avroMapping } from './avro/json.ts'
import { compileSchema } from './compiled-schema.ts'
import { parsing } from './errors.ts'
import { jsonSchemaMapping } from './json-schema/json.ts'
import { type FoundValue, type JsonMapping, type MappingOptions, printRaw } from './json-values.ts'
import { protobufMapping } from './protobuf/json.ts'
import type { SchemaRegistry } from './schema-registry.ts'
import type { ResolvedSchema } from './types.ts'
import { frame, type SchemaId, unframe } from './wire-format.ts'

const FORMATS = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' }
const FAILURE_MS = 10_000
const CACHED_MAX = 1000
/** The failure cache key that covers all schemas when the registry does not respond. */
const EVERY_ID = ''

const MAPPINGS = { AVRO: avroMapping, PROTOBUF: protobufMapping, JSON: jsonSchemaMapping }

type NamedMapping = JsonMapping & { readonly format: string }

export function jsonMapping(schema: ResolvedSchema, options: MappingOptions = {}): NamedMapping {
  const format = FORMATS[schema.schemaType]
  const mapping = { format, ...parsing(`valid ${format}`, () => MAPPINGS[schema.schemaType](schema, options)) }
  if (options.form !== 'raw' || schema.schemaType === 'JSON') return mapping
  const { decode } = compileSchema(schema)
  return { ...mapping, print: (payload) => printRaw(decode(payload)) }
}

interface EncoderOptions extends MappingOptions {
  readonly id: number
  /** Each input is an object with the cells of a table row. The schema determines their types. */
  readonly isRow?: boolean
  /** A string needs no quotes. */
  readonly isKey?: boolean
}

/** Returns a function that encodes JSON as a record's bytes, and throws if the JSON does not match the schema. */
export function jsonEncoder(
  schema: ResolvedSchema,
  { id, isRow, isKey, ...options }: EncoderOptions
): (text: string) => Buffer {
  const { encode, readCell } = jsonMapping(schema, options)
  const typed = (row: Record<string, string>) =>
    Object.fromEntries(Object.entries(row).map(([field, cell]) => [field, readCell(field, cell)]))
  return (text) => {
    try {
      return frame(id, encode(isRow ? JSON.stringify(typed(JSON.parse(text))) : text))
    } catch (error) {
      if (!isKey || /^\s*[[{"]/.test(text)) throw error
      return frame(id, encode(JSON.stringify(text)))
    }
  }
}

interface Decoded {
  readonly format: string
  readonly text: string
  /** Present only for searches, and only if the schema has information that the JSON lacks. */
  readonly find?: (path: readonly string[]) => FoundValue[]
}

/** The returned function rejects if the bytes cannot be decoded. The subject selects the context of the schema id. */
export function jsonDecoder(
  registry: SchemaRegistry,
  monotonicMs: () => number,
  options?: MappingOptions
): (bytes: Buffer, subject?: string, use?: { readonly isSearched?: boolean }) => Promise<Decoded> {
  const schemas = new Lru<string, NamedMapping>(CACHED_MAX)
  const failures = new Lru<string, { readonly error: Error; readonly untilMs: number }>(CACHED_MAX)
  // Cache failures, or each record in a list would cost a request or a timeout.
  const load = async (id: SchemaId, subject?: string): Promise<NamedMapping> => {
    const key = `${id} ${subject}`
    const known = schemas.get(key)
    if (known !== undefined) return known
    const failure = [failures.get(key), failures.get(EVERY_ID)].find((one) => one && one.untilMs > monotonicMs())
    if (failure !== undefined) throw failure.error
    try {
      const resolved = await registry.resolve(await registry.getById(id, { subject }), { subject })
      const schema = schemas.get(key) ?? jsonMapping(resolved, options)
      schemas.set(key, schema)
      return schema
    } catch (cause) {
      const { code, message } = cause as OdradekError
      const error = new Error(`the registry does not provide it: ${message}`, { cause })
      failures.set(code === 'REGISTRY_UNREACHABLE' ? EVERY_ID : key, { error, untilMs: monotonicMs() + FAILURE_MS })
      throw error
    }
  }
  return async (bytes, subject, { isSearched } = {}) => {
    const { id, payload } = unframe(bytes)
    const { format, print, find } = await load(id, subject)
    try {
      const decoded = { format: `${format}, schema ${id}`, text: print(payload) }
      return isSearched && find ? { ...decoded, find: (path) => find(payload, path) } : decoded
    } catch (error) {
      throw new Error(`they do not fit it: ${(error as Error).message}`)
    }
  }
}
