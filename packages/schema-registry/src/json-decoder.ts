// Decodes keys and values of any format to JSON, for people.
import { Lru, type OdradekError } from '@odradek/base'
import { type CompiledSchema, compileSchema } from './compiled-schema.ts'
import { valueToJson } from './json-values.ts'
import type { SchemaRegistry } from './schema-registry.ts'
import { type SchemaId, unframe } from './wire-format.ts'

const FORMATS = { AVRO: 'Avro', PROTOBUF: 'Protobuf', JSON: 'JSON Schema' }
const FAILURE_MS = 10_000
const CACHED_MAX = 1000
/** Stands for the schemas of a registry that does not respond. */
const EVERY_ID = ''

/** The function rejects with the reason why the bytes are not decoded. */
export function jsonDecoder(
  registry: SchemaRegistry,
  monotonicMs: () => number
): (bytes: Buffer) => Promise<{ readonly format: string; readonly text: string }> {
  const schemas = new Lru<SchemaId, CompiledSchema>(CACHED_MAX)
  const failures = new Lru<SchemaId, { readonly error: Error; readonly untilMs: number }>(CACHED_MAX)
  // Without this memory each record of a list would cost a request or a timeout.
  const load = async (id: SchemaId): Promise<CompiledSchema> => {
    const failure = [failures.get(id), failures.get(EVERY_ID)].find((one) => one && one.untilMs > monotonicMs())
    if (failure !== undefined) throw failure.error
    try {
      const resolved = await registry.resolve(await registry.getById(id))
      const schema = schemas.get(id) ?? compileSchema(resolved)
      schemas.set(id, schema)
      return schema
    } catch (cause) {
      const { code, message } = cause as OdradekError
      const error = new Error(`the registry does not provide it: ${message}`)
      failures.set(code === 'REGISTRY_UNREACHABLE' ? EVERY_ID : id, { error, untilMs: monotonicMs() + FAILURE_MS })
      throw error
    }
  }
  return async (bytes) => {
    const { id, payload } = unframe(bytes)
    const { schemaType, decode } = schemas.get(id) ?? (await load(id))
    try {
      const value = decode(payload)
      const isOneLine = schemaType === 'JSON' && !payload.includes('\n')
      return {
        format: `${FORMATS[schemaType]}, schema ${id}`,
        text: isOneLine ? payload.toString() : valueToJson(value)
      }
    } catch (error) {
      throw new Error(`they do not fit it: ${(error as Error).message}`)
    }
  }
}
