// Avro container files with plain values: a record is an object, a union is null or its other branch, a long is a
// number where that is exact. The header has the schema as it was given, because readers need its `field-id`
// properties.

import { inflateRawSync, zstdDecompressSync } from 'node:zlib'
import { Lru } from '@odradek/base'
import type { Settings } from '@odradek/connect'
import { AVRO_MAGIC, AVRO_MARKER_BYTES, type AvroBlock, writeAvroContainer } from '@odradek/connectors/shared'
import { decompress } from '@odradek/protocol'
import {
  AvroInput,
  AvroModel,
  type AvroType,
  encodeFloat,
  encodeItems,
  encodeLong,
  encodeSized
} from '@odradek/schema-registry/avro-model'
import type { Pause } from '@odradek/world'

const SCHEMAS_MAX = 16
const BLOCK_RECORDS = 200
const BLOCK_BYTES_MAX = 256 * 1024 * 1024
const CODECS = new Map<string, (block: Buffer) => Buffer>([
  ['null', (block) => block],
  ['deflate', (block) => inflateRawSync(block, { maxOutputLength: BLOCK_BYTES_MAX })],
  ['zstandard', (block) => zstdDecompressSync(block, { maxOutputLength: BLOCK_BYTES_MAX })],
  ['snappy', (block) => decompress('snappy', block.subarray(0, -4), { outputBytesMax: BLOCK_BYTES_MAX })]
])

/** The manifests of a table share few schemas, and parsing one costs more than reading a small manifest. */
export class AvroSchemas {
  readonly #parsed = new Lru<string, AvroType>(SCHEMAS_MAX)

  parse(schema: string): AvroType {
    const type = this.#parsed.get(schema) ?? new AvroModel({ schema, imports: [] }).root
    this.#parsed.set(schema, type)
    return type
  }
}

interface Owner {
  readonly avroSchemas: AvroSchemas
  slices(): Pause
}

export function readAvro(type: AvroType, input: AvroInput): unknown {
  switch (type.kind) {
    case 'null':
      return null
    case 'boolean':
      return input.boolean()
    case 'float':
      return input.float()
    case 'double':
      return input.double()
    case 'string':
      return input.string()
    case 'bytes':
      return input.take()
    case 'fixed':
      return input.take(Number(type.properties.size))
    case 'union':
      return readAvro(input.choice(type.inner), input)
    case 'array':
      return input.items(() => readAvro(type.inner[0], input))
    case 'map':
      return input.items(() => ({ key: input.string(), value: readAvro(type.inner[0], input) }))
    case 'record':
      return Object.fromEntries(type.fields.map((field) => [field.name, readAvro(field.type, input)]))
    default:
      return input.long()
  }
}

/** A record may also be an array in the order of its fields. */
function encodeAvro(type: AvroType, value: unknown): Buffer {
  switch (type.kind) {
    case 'boolean':
      return Buffer.of(value ? 1 : 0)
    case 'float':
    case 'double':
      return encodeFloat(value as number, type.kind)
    case 'string':
    case 'bytes':
      return encodeSized(Buffer.from(value as string))
    case 'fixed':
      return value as Buffer
    case 'union':
      return (value ?? null) === null ? encodeLong(0) : Buffer.concat([encodeLong(1), encodeAvro(type.inner[1], value)])
    case 'array':
      return encodeItems((value as unknown[]).map((item) => encodeAvro(type.inner[0], item)))
    case 'record': {
      const values = Array.isArray(value) ? value : type.fields.map(({ name }) => Reflect.get(value as object, name))
      return Buffer.concat(type.fields.map((field, i) => encodeAvro(field.type, values[i])))
    }
    default:
      return encodeLong(value as number)
  }
}

export async function readAvroFile<T>(bytes: Buffer, owner: Owner): Promise<T[]> {
  const pause = owner.slices()
  const input = new AvroInput(bytes)
  if (!input.take(AVRO_MAGIC.length).equals(AVRO_MAGIC)) throw new Error('a manifest of the table is not an Avro file')
  const header = new Map(input.items(() => [input.take().toString(), input.take().toString()]))
  const marker = input.take(AVRO_MARKER_BYTES)
  const inflate = CODECS.get(header.get('avro.codec') ?? 'null')
  if (inflate === undefined) throw new Error(`manifests with the codec ${header.get('avro.codec')} are not supported`)
  const type = owner.avroSchemas.parse(header.get('avro.schema') ?? '')
  const records: T[] = []
  while (!input.isAtEnd) {
    const count = Number(input.long())
    const block = new AvroInput(inflate(input.take()))
    if (!input.take(AVRO_MARKER_BYTES).equals(marker)) throw new Error('a manifest of the table is damaged')
    for (let i = 0; i < count; i++) records.push(readAvro(type, block) as T)
    await pause()
  }
  return records
}

export function writeAvroFile(
  { schema, header, records }: { schema: object; header: Settings; records: readonly object[] },
  owner: Owner
): Promise<Buffer> {
  const text = JSON.stringify(schema)
  const blocks = encodeBlocks(owner.avroSchemas.parse(text), records)
  return writeAvroContainer({ ...header, 'avro.schema': text, 'avro.codec': 'deflate' }, blocks, owner.slices())
}

function* encodeBlocks(type: AvroType, records: readonly object[]): Generator<AvroBlock> {
  for (let at = 0; at < records.length; at += BLOCK_RECORDS) {
    const encoded = records.slice(at, at + BLOCK_RECORDS).map((record) => encodeAvro(type, record))
    yield { recordCount: encoded.length, bytes: Buffer.concat(encoded) }
  }
}
