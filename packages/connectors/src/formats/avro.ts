// Avro container files. avsc encodes each record when it arrives; its own writer of containers would need the values until the file ends.

import { hash } from 'node:crypto'
import { isDeepStrictEqual, promisify } from 'node:util'
import { crc32, deflateRaw, zstdCompress } from 'node:zlib'
import type { Settings } from '@odradek/connect'
import { DATE, DECIMAL, type Schema, TIME, TIMESTAMP } from '@odradek/connect'
import { compress } from '@odradek/protocol'
import { importOptional } from '../optional-package.ts'
import { s3Settings } from '../s3/settings.ts'
import { type Encoder, type Format, rowOfBytes } from './format.ts'
import { type Dialect, decimalDigits, encodersBySchema, known, mapKeySchema, plainValue } from './typed-values.ts'

interface Avsc {
  readonly Type: { forSchema(schema: unknown, options?: object): { toBuffer(value: unknown): Buffer } }
  readonly types: { readonly LongType: { __with(methods: object): unknown } }
}

const MAGIC = Buffer.from('Obj\x01')
const BLOCK_BYTES = 64 * 1024
const XERIAL_HEADER_BYTES = 16
const CODECS: Readonly<Record<string, (block: Buffer) => Buffer | Promise<Buffer>>> = {
  null: (block) => block,
  deflate: promisify(deflateRaw),
  snappy: snappyBlock,
  zstandard: promisify(zstdCompress)
}
const PRIMITIVES = {
  INT8: 'int',
  INT16: 'int',
  INT32: 'int',
  INT64: 'long',
  FLOAT32: 'float',
  FLOAT64: 'double',
  BOOLEAN: 'boolean',
  STRING: 'string',
  BYTES: 'bytes'
}
const LOGICAL_TYPES = new Map([
  [DATE, 'date'],
  [TIME, 'time-millis'],
  [TIMESTAMP, 'timestamp-millis']
])

const dialect: Dialect = {
  decimal: (value) => value.toBytes(),
  bytes: (value) => Buffer.from(value),
  map: (entries, { keys }) =>
    keys?.type === 'STRING' ? Object.fromEntries(entries.map(({ key, value }) => [key, value])) : entries
}

/** The `long` of avsc ends at 2^53. */
const bigLong = {
  toBuffer: (value: bigint) => {
    const bytes = Buffer.alloc(8)
    bytes.writeBigInt64LE(value)
    return bytes
  },
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toJSON: Number,
  fromJSON: BigInt,
  isValid: (value: unknown) => typeof value === 'bigint',
  compare: (a: bigint, b: bigint) => Math.sign(Number(a - b))
}

export async function avroFormat(settings: Settings): Promise<Format> {
  const { default: avsc } = await importOptional<{ default: Avsc }>('avsc', { neededBy: 'AvroFormat' })
  const long = avsc.types.LongType.__with(bigLong)
  const typeHook = (schema: { type?: unknown } | string): unknown =>
    (typeof schema === 'string' ? schema : schema.type) === 'long' ? long : undefined
  const create = (schema: Schema): Encoder<string> => {
    const avro = requiredType(schema, new Map())
    const type = avsc.Type.forSchema(avro, { typeHook, omitRecordMethods: true })
    return {
      row: (value) => rowOfBytes(type.toBuffer(plainValue(schema, value, dialect))),
      file: (rows) =>
        container(
          avsc,
          { 'avro.schema': JSON.stringify(avro), 'avro.codec': s3Settings.get(settings, 'avro.codec') },
          rows
        )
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

async function container({ Type }: Avsc, metadata: Settings, rows: readonly string[]): Promise<Buffer> {
  const long = Type.forSchema('long')
  const marker = hash('md5', `${rows.length} ${rows[0]}`, 'buffer')
  const parts = [MAGIC, Type.forSchema({ type: 'map', values: 'string' }).toBuffer(metadata), marker]
  for (let at = 0; at < rows.length; ) {
    const first = at
    let text = ''
    while (at < rows.length && text.length < BLOCK_BYTES) text += rows[at++]
    const block = await CODECS[metadata['avro.codec']](Buffer.from(text, 'latin1'))
    parts.push(long.toBuffer(at - first), long.toBuffer(block.length), block, marker)
  }
  return Buffer.concat(parts)
}

/** The fields of the records that are defined so far, by full name: Avro defines a name once, and refers to it afterwards. */
type Defined = Map<string, Schema['fields']>

function toAvroType(schema: Schema, defined: Defined): unknown {
  return schema.optional ? ['null', requiredType(schema, defined)] : requiredType(schema, defined)
}

function requiredType(schema: Schema, defined: Defined): unknown {
  if (schema.name === DECIMAL) return { type: 'bytes', logicalType: 'decimal', ...decimalDigits(schema) }
  if (schema.type === 'STRUCT') return recordType(schema, defined)
  if (schema.type === 'ARRAY') return { type: 'array', items: toAvroType(known(schema.values), defined) }
  if (schema.type === 'MAP') {
    if (schema.keys?.type === 'STRING') return { type: 'map', values: toAvroType(known(schema.values), defined) }
    const fields = [
      { name: 'key', schema: mapKeySchema(schema) },
      { name: 'value', schema: known(schema.values) }
    ]
    return { type: 'array', items: recordType({ type: 'STRUCT', name: 'MapEntry', fields }, defined) }
  }
  const logicalType = LOGICAL_TYPES.get(schema.name ?? '')
  return logicalType === undefined ? PRIMITIVES[schema.type] : { type: PRIMITIVES[schema.type], logicalType }
}

function recordType({ name: given = 'ConnectDefault', fields = [], doc }: Schema, defined: Defined): unknown {
  // A name without a namespace would inherit that of the record around it.
  const wanted = (given.includes('.') ? given : `connect.${given}`).replace(/[^\w.]|(?<=^|\.)(?=\d)/g, '_')
  if (isDeepStrictEqual(defined.get(wanted), fields)) return wanted
  const name = defined.has(wanted) ? `${wanted}_${defined.size}` : wanted
  defined.set(name, fields)
  const typed = fields.map(({ name, schema }) => ({
    name,
    type: toAvroType(schema, defined),
    ...(schema.optional && { default: null })
  }))
  return { type: 'record', name, doc, fields: typed }
}
