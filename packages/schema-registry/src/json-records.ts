// Keys and values of any format to and from JSON, for people.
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
/** Stands for the schemas of a registry that does not respond. */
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
  /** Each text is an object with the cells of a table's row, which get their types from the schema. */
  readonly isRow?: boolean
  /** A string needs no quotes. */
  readonly isKey?: boolean
}

/** Returns a function from a JSON text to the bytes of a record, which throws for a text that does not fit. */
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
  /** Only for a search, and only where the schema knows more than the text. */
  readonly find?: (path: readonly string[]) => FoundValue[]
}

/** The function rejects with the reason why the bytes are not decoded. The subject decides the context of their id. */
export function jsonDecoder(
  registry: SchemaRegistry,
  monotonicMs: () => number,
  options?: MappingOptions
): (bytes: Buffer, subject?: string, use?: { readonly isSearched?: boolean }) => Promise<Decoded> {
  const schemas = new Lru<string, NamedMapping>(CACHED_MAX)
  const failures = new Lru<string, { readonly error: Error; readonly untilMs: number }>(CACHED_MAX)
  // Without this memory each record of a list would cost a request or a timeout.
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
      const error = new Error(`the registry does not provide it: ${message}`)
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
