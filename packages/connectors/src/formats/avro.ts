// Avro container files, with the bytes of the AvroConverter, and with its schemas or plain ones.

import { hash } from 'node:crypto'
import { promisify } from 'node:util'
import { crc32, deflateRaw, zstdCompress } from 'node:zlib'
import type { ConnectValue, Schema, Settings } from '@odradek/connect'
import { compress } from '@odradek/protocol'
import { AvroModel, encodeItems, encodeLong, encodeSized } from '@odradek/schema-registry/avro-model'
import { AvroWriter } from '../converters/avro-binary.ts'
import { AvroSchemaBuilder } from '../converters/avro-from-connect.ts'
import { s3Settings } from '../s3/settings.ts'
import { type Encoder, type Format, rowOfBytes } from './format.ts'
import { plainAvroSchema } from './plain-avro-schema.ts'
import { TIME_TYPES } from './time-types.ts'
import { DEFAULT_PRECISION, type Dialect, encodersBySchema, plainValue } from './typed-values.ts'

const MAGIC = Buffer.from('Obj\x01')
const BLOCK_BYTES = 64 * 1024
const XERIAL_HEADER_BYTES = 16
const CODECS: Readonly<Record<string, (block: Buffer) => Buffer | Promise<Buffer>>> = {
  null: (block) => block,
  deflate: promisify(deflateRaw),
  snappy: snappyBlock,
  zstandard: promisify(zstdCompress)
}

/** The values stay those of Connect. */
const dialect: Dialect = {
  keepsDates: true,
  decimal: (value) => value,
  bytes: (value) => value,
  map: (entries) => new Map(entries.map(({ key, value }) => [key, value]))
}

const plainDialect: Dialect = {
  ...dialect,
  map: (entries, schema) => (schema.keys?.type === 'STRING' ? dialect.map(entries, schema) : entries)
}

export function avroFormat(settings: Settings): Format {
  const isPlain = s3Settings.get(settings, 'odradek.avro.schemas') === 'plain'
  const hasTimeTypes = s3Settings.get(settings, TIME_TYPES)
  const rowDialect = isPlain ? { ...plainDialect, hasTimeTypes } : dialect
  const options = {
    hasMetadata: s3Settings.get(settings, 'connect.meta.data'),
    isEnhanced: s3Settings.get(settings, 'enhanced.avro.schema.support'),
    scrubsNames: true,
    renamesTypes: true,
    hasNoNullKeys: true,
    usesDefaults: false,
    precision: DEFAULT_PRECISION
  }
  const create = (given: Schema): Encoder<string> => {
    // A record without a value has no row.
    const schema = { ...given, optional: false }
    const text = JSON.stringify(
      isPlain ? plainAvroSchema(schema, { hasTimeTypes }) : new AvroSchemaBuilder(options).type(schema)
    )
    // The writer would want Dates for the logical types of times, whose numbers have the same bytes.
    const written = isPlain ? JSON.stringify(plainAvroSchema(schema)) : text
    const { root } = new AvroModel({ schema: written, imports: [] })
    return {
      row(value) {
        const writer = new AvroWriter(options)
        writer.write(root, isPlain ? null : schema, plainValue(schema, value, rowDialect) as ConnectValue)
        return rowOfBytes(writer.finish())
      },
      file: (rows) => container({ 'avro.schema': text, 'avro.codec': s3Settings.get(settings, 'avro.codec') }, rows)
    }
  }
  return { extension: '.avro', encoderFor: encodersBySchema(create) }
}

/** Avro wants one raw block and a checksum. Kafka's framing has several blocks, which refer to no bytes of each other and so can be joined. */
function snappyBlock(block: Buffer): Buffer {
  const length: number[] = []
  for (let rest = block.length; length.length === 0 || rest > 0; rest >>>= 7)
    length.push(rest > 127 ? (rest & 127) | 128 : rest)
  const parts: Buffer[] = [Buffer.from(length)]
  const framed = compress('snappy', block)
  for (let at = XERIAL_HEADER_BYTES; at < framed.length; ) {
    const chunk = framed.subarray(at + 4, at + 4 + framed.readInt32BE(at))
    parts.push(chunk.subarray(chunk.findIndex((byte) => byte < 128) + 1))
    at += 4 + chunk.length
  }
  const checksum = Buffer.alloc(4)
  checksum.writeUInt32BE(crc32(block))
  return Buffer.concat([...parts, checksum])
}

async function container(metadata: Settings, rows: readonly string[]): Promise<Buffer> {
  const entries = Object.entries(metadata).map((entry) =>
    Buffer.concat(entry.map((text) => encodeSized(Buffer.from(text))))
  )
  const marker = hash('md5', `${rows.length} ${rows[0]}`, 'buffer')
  const parts = [MAGIC, encodeItems(entries), marker]
  for (let at = 0; at < rows.length; ) {
    const first = at
    let text = ''
    while (at < rows.length && text.length < BLOCK_BYTES) text += rows[at++]
    const block = await CODECS[metadata['avro.codec']](Buffer.from(text, 'latin1'))
    parts.push(encodeLong(at - first), encodeLong(block.length), block, marker)
  }
  return Buffer.concat(parts)
}
