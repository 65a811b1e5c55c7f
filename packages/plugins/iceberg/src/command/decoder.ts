// Detects the format of records: a schema id selects the registry, and anything else is parsed as JSON. Unlike
// Connect's converters, the decoder need not match Java, so it preserves full precision.

import { isUtf8 } from 'node:buffer'
import { errorText, hasReason, Lru } from '@odradek/base'
import type { ConsumerRecord } from '@odradek/client'
import {
  DataError,
  integer,
  isJsonObject,
  type Json,
  JsonConverter,
  parseExactly,
  RetriableError,
  type SchemaAndValue,
  ServiceError
} from '@odradek/connect'
import { importAvro, importJsonSchema, importProtobuf } from '@odradek/connectors/shared'
import type { ResolvedSchema, SchemaRegistry } from '@odradek/schema-registry'
import { hasSchemaId, type SchemaId, unframe, withSchemaIdHeader } from '@odradek/schema-registry/wire-format'

const READERS_MAX = 1000
const SCHEMA_NOT_FOUND = 40403
const CONNECT_TYPE = /^(?:struct|map|array|string|bytes|boolean|float|double|int(?:8|16|32|64))$/

type Reader = (payload: Buffer) => SchemaAndValue
type Part = 'key' | 'value'
export type SchemaLookup = Pick<SchemaRegistry, 'getById' | 'lookup' | 'resolve' | 'subjectsById'>
export type EncodedRecord = Pick<ConsumerRecord, 'topic' | 'rawKey' | 'rawValue' | 'headers'>

const plain = new JsonConverter({ 'schemas.enable': 'false' }, { isExact: true })

async function loadReader(registered: ResolvedSchema, type: string, version: number | undefined): Promise<Reader> {
  const settings = { 'ignore.default.for.nullables': 'true' }
  const exact = { isExact: true }
  if (type === 'AVRO') return (await importAvro()).avroFormat(settings, exact).reader(registered, version)

  if (type === 'JSON') {
    const { jsonSchemaFormat } = await importJsonSchema()
    try {
      return jsonSchemaFormat(settings, exact).reader(registered, undefined)
    } catch (error) {
      // The records of a schema that has no form in Connect are still JSON.
      if (error instanceof ServiceError) return (payload) => plain.toConnect(payload)
      throw error
    }
  }

  const { protobufFormat, protobufOptions } = await importProtobuf()
  const { parseProtobufFile } = await import('@odradek/schema-registry/internal')
  const options = protobufOptions(settings, { readsExactTypes: true, readsMicroseconds: true })
  return protobufFormat(options, parseProtobufFile).reader(registered, version)
}

/** Whether the JSON is that of the JsonConverter with `schemas.enable`. */
function isEnvelope(json: Json): boolean {
  if (!isJsonObject(json) || json.payload === undefined || Object.keys(json).length !== 2) return false
  return json.schema === null || (isJsonObject(json.schema) && CONNECT_TYPE.test(String(json.schema.type)))
}

/** Java's serializers write a long in 8 bytes and an int in 4. No text begins with the bytes of a small one. */
function readNumberKey(bytes: Buffer): SchemaAndValue | undefined {
  const startsAsNumber = bytes[0] < 0x09 || !isUtf8(bytes)
  if (bytes.length === 8 && startsAsNumber) return { schema: LONG_KEY, value: integer(bytes.readBigInt64BE()) }
  if (bytes.length === 4 && startsAsNumber) return { schema: INT_KEY, value: bytes.readInt32BE() }
  return undefined
}

const LONG_KEY = { type: 'INT64', optional: true } as const
const INT_KEY = { type: 'INT32', optional: true } as const

export class Decoder {
  readonly #openRegistry: () => Promise<SchemaLookup>
  readonly #withSchema = new JsonConverter({ 'replace.null.with.default': 'false' }, { isExact: true })
  readonly #readers = new Lru<SchemaId, Reader>(READERS_MAX)
  readonly #isKeyId = new Lru<SchemaId, boolean>(READERS_MAX)
  #registry: SchemaLookup | undefined

  constructor(openRegistry: () => Promise<SchemaLookup>) {
    this.#openRegistry = openRegistry
  }

  decodeValue(record: EncodedRecord): SchemaAndValue | Promise<SchemaAndValue> {
    if (record.rawValue === null) return { schema: null, value: null }
    const bytes = withSchemaIdHeader(record.rawValue, record.headers, 'value')
    return hasSchemaId(bytes) ? this.#readRegistered(bytes, record.topic, 'value') : this.#readJson(bytes, 'value')
  }

  /** A key may also be a string, a Java int or long, or raw bytes. */
  async decodeKey(record: EncodedRecord): Promise<SchemaAndValue> {
    const { rawKey } = record
    if (rawKey === null) return { schema: null, value: null }
    const bytes = withSchemaIdHeader(rawKey, record.headers, 'key')
    const number = bytes === rawKey ? readNumberKey(bytes) : undefined

    if (hasSchemaId(bytes)) {
      const isNumber = number !== undefined && !(await this.#isKeySchema(bytes.readInt32BE(1)))
      return isNumber ? number : await this.#readRegistered(bytes, record.topic, 'key')
    }
    if (number !== undefined) return number
    if (!isUtf8(bytes)) return { schema: null, value: bytes }
    return /^[{"]/.test(bytes.toString('latin1', 0, 1))
      ? this.#readJson(bytes, 'key')
      : { schema: null, value: bytes.toString() }
  }

  #readJson(bytes: Buffer, part: Part): SchemaAndValue {
    if (bytes.length === 0) return { schema: null, value: null }
    try {
      const json = parseExactly(bytes)
      return (isEnvelope(json) ? this.#withSchema : plain).readDocument(json)
    } catch (error) {
      if (error instanceof RangeError) throw new DataError(`The ${part} has too many levels`)
      // The converter has Apache's message, which names no cause.
      const { cause } = error as Error
      if (!(cause instanceof Error)) throw error
      const problem = isUtf8(bytes) ? cause.message : 'its bytes are not UTF-8'
      throw new DataError(`The ${part} has no schema id, and is not JSON: ${problem}`, { cause })
    }
  }

  #readRegistered(bytes: Buffer, topic: string, part: Part): SchemaAndValue | Promise<SchemaAndValue> {
    const { id, payload } = unframe(bytes)
    return this.#readers.get(id)?.(payload) ?? this.#load(id, `${topic}-${part}`).then((read) => read(payload))
  }

  async #load(id: SchemaId, subject: string): Promise<Reader> {
    this.#registry ??= await this.#openRegistry()
    const schema = await this.#registry.getById(id, { subject }).catch((error) => {
      if (error.errorCode === SCHEMA_NOT_FOUND) throw new DataError(`The registry has no schema with the id ${id}`)
      throw asRetriable(error)
    })

    // The version distinguishes fields that reuse a name or number. A schema of another subject has no version here.
    const found = await this.#registry.lookup(subject, schema, { deleted: true }).catch((error) => {
      if (error.retriable) throw asRetriable(error)
    })

    const resolved = await this.#registry.resolve(schema)
    const reader = blamingRecord(await loadReader(resolved, schema.schemaType, found?.version))
    this.#readers.set(id, reader)
    return reader
  }

  /** A long looks like the id of a schema and three bytes. Below 2^24 that id is 0. */
  async #isKeySchema(id: number): Promise<boolean> {
    const known = id <= 0 ? false : this.#isKeyId.get(id)
    if (known !== undefined) return known

    // Without a registry no key has a schema.
    this.#registry ??= await this.#openRegistry().catch((error) => {
      if (error.code !== 'USAGE') throw asRetriable(error)
      return undefined
    })
    const subjects = await this.#registry?.subjectsById(id).catch((error) => {
      if (error.errorCode !== SCHEMA_NOT_FOUND) throw asRetriable(error)
      return []
    })

    const isKey = subjects?.some((subject) => !/(?:-value|\.proto)$/.test(subject)) === true
    this.#isKeyId.set(id, isKey)
    return isKey
  }
}

/** Bytes that do not match their schema are the fault of their record, whichever library finds it. */
function blamingRecord(read: Reader): Reader {
  return (payload) => {
    try {
      return read(payload)
    } catch (error) {
      if (error instanceof ServiceError) throw error
      const problem = hasReason(error, 'JSON_MALFORMED') ? error.details.problem : undefined
      if (error instanceof DataError && problem === undefined) throw error
      throw new DataError(`The record does not match its schema: ${problem ?? errorText(error)}`, { cause: error })
    }
  }
}

const asRetriable = (error: Error & { retriable?: boolean }): Error =>
  error.retriable ? new RetriableError(error.message, { cause: error }) : error
