// Decodes records whose format nobody has named: by the registry where they have a schema's id, and else as JSON.

import { Lru } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import {
  DataError,
  isJsonObject,
  type Json,
  JsonConverter,
  NumberText,
  parseJson,
  RetriableError,
  type SchemaAndValue
} from '@odradek/connect'
import type { SchemaRegistry } from '@odradek/schema-registry'
import { hasSchemaId, type SchemaId, unframe, withSchemaIdHeader } from '@odradek/schema-registry/wire-format'
import { type Format, ONE_OF } from '../../converters/format.ts'

const READERS_MAX = 1000
const WITH_SCHEMA = /^\{\s*"schema":\s*(null,\s*"payload"|\{\s*"type")/

type Reader = (payload: Buffer) => SchemaAndValue

/** Nothing here has to equal Confluent's converters, so the formats keep what those lose. */
async function loadFormat(type: Format['schemaType']): Promise<Format> {
  const settings = { 'ignore.default.for.nullables': 'true' }
  if (type === 'AVRO') return (await import('../../converters/avro.ts')).avroFormat(settings)
  if (type === 'JSON')
    return (await import('../../converters/json-schema.ts')).jsonSchemaFormat(settings, { keepsUndeclared: true })
  const { protobufFormat, protobufOptions } = await import('../../converters/protobuf.ts')
  const { parseProtobufFile } = await import('@odradek/schema-registry')
  return protobufFormat({ ...protobufOptions(settings), isExact: true }, parseProtobufFile)
}

/** Converters of JSON keep the low 64 bits of a greater integer, as Java does. */
function refuseOverflow(json: Json, read: unknown, path: readonly string[] = []): void {
  const isChoice = Object.hasOwn(Object(read), `${ONE_OF}.field.0`)
  const value = isChoice ? Object.values(Object(read)).find((chosen) => chosen !== null) : read
  if (json instanceof NumberText) {
    const low = json.isFloat ? undefined : BigInt.asIntN(64, BigInt(json.text))
    if (low !== undefined && low !== BigInt(json.text) && String(value) === String(low))
      throw new DataError(`Field ${path.join('.')} is an integer that does not fit the type long`)
  } else if (typeof json === 'object' && json !== null)
    for (const [name, item] of Object.entries(json)) refuseOverflow(item, Object(value)[name], [...path, name])
}

function readJson(read: Reader, bytes: Buffer, { hasEnvelope = false } = {}): SchemaAndValue {
  const found = read(bytes)
  const json = /\d{19}/.test(bytes.toString('latin1')) ? parseJson(bytes) : null
  refuseOverflow(hasEnvelope && isJsonObject(json) ? json.payload : json, found.value)
  return found
}

export class Decoder {
  readonly #openRegistry: () => Promise<SchemaRegistry>
  readonly #plain = new JsonConverter({ 'schemas.enable': 'false' })
  readonly #withSchema = new JsonConverter({ 'replace.null.with.default': 'false' })
  readonly #readers = new Lru<SchemaId, Reader>(READERS_MAX)
  #registry: SchemaRegistry | undefined

  constructor(openRegistry: () => Promise<SchemaRegistry>) {
    this.#openRegistry = openRegistry
  }

  decode(record: ConsumerRecord, part: 'key' | 'value'): SchemaAndValue | Promise<SchemaAndValue> {
    const raw = part === 'key' ? record.rawKey : record.rawValue
    if (raw === null) return { schema: null, value: null }
    const bytes = withSchemaIdHeader(raw, record.headers, part)
    if (hasSchemaId(bytes)) {
      const { id, payload } = unframe(bytes)
      return this.#readers.get(id)?.(payload) ?? this.#load(id, `${record.topic}-${part}`).then((read) => read(payload))
    }
    const start = bytes.toString('latin1', 0, 40)
    if (part === 'key' && !/^[{"]/.test(start)) return { schema: null, value: bytes.toString() }
    try {
      const hasEnvelope = WITH_SCHEMA.test(start) && bytes.includes('"payload"')
      return readJson((text) => (hasEnvelope ? this.#withSchema : this.#plain).toConnect(text), bytes, { hasEnvelope })
    } catch (error) {
      // The converter has Apache's message, which names no cause.
      const { cause } = error as Error
      if (!(cause instanceof SyntaxError)) throw error
      throw new DataError(`The ${part} has no schema's id, and is not JSON: ${cause.message}`, { cause })
    }
  }

  async #load(id: SchemaId, subject: string): Promise<Reader> {
    this.#registry ??= await this.#openRegistry()
    const schema = await this.#registry.getById(id, { subject }).catch((error) => {
      if (error.errorCode === 40403) throw new DataError(`The registry has no schema with the id ${id}`)
      throw error.retriable ? new RetriableError(error.message, { cause: error }) : error
    })
    const format = await loadFormat(schema.schemaType)
    const read = format.reader(await this.#registry.resolve(schema), undefined)
    const reader: Reader = schema.schemaType === 'JSON' ? (bytes) => readJson(read, bytes) : read
    this.#readers.set(id, reader)
    return reader
  }
}
